package replay

import (
	"encoding/json"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/postroad/postroad/migration/maillog"
)

// damaged repeats the lines of a log, some of them cut, spliced or with a stray character.
func damaged(random *rand.Rand, log string, n int) string {
	const stray = "<>[]\":,;= @+\\\x00\xff%"
	lines := strings.Split(log, "\n")
	var out strings.Builder
	for i := range n {
		line, other := lines[i%len(lines)], lines[random.IntN(len(lines))]
		at := random.IntN(len(line) + 1)
		switch how := random.IntN(12); {
		case strings.HasPrefix(line, "#") || strings.HasPrefix(other, "#"):
		case how == 0:
			line = line[:at]
		case how == 1:
			line = line[:at] + other[random.IntN(len(other)+1):]
		case how == 2:
			line = line[:at] + stray[random.IntN(len(stray)):][:1] + line[at:]
		case how == 3:
			line = line[:at] + line[min(len(line), at+random.IntN(20)):]
		case how == 4:
			line = other
		}
		out.WriteString(line + "\n")
	}
	return out.String()
}

// Whatever a log has, each recipient is counted once and the report can be printed.
func TestDamagedLogs(t *testing.T) {
	const lines = 20_000
	paths, _ := filepath.Glob("../maillog/testdata/*.log")
	if len(paths) == 0 {
		t.Fatal("no samples")
	}
	org := organization(t)
	for seed, path := range paths {
		sample, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		r := start(t, org, Options{})
		log := damaged(rand.New(rand.NewPCG(uint64(seed), 1)), string(sample), lines)
		summary, err := maillog.Read(t.Context(), maillog.Input{Paths: []string{"-"}, Stdin: strings.NewReader(log)}, func(m *maillog.Message) { r.Add(t.Context(), m) })
		report := r.Report(summary)
		_, unprintable := json.Marshal(report)
		foundNothing := report.Messages == 0 && len(summary.Clients) == 0
		if err != nil || unprintable != nil || foundNothing || report.Recipients != report.Same+report.Different+report.NotJudged {
			t.Errorf("%s: %v, %v\n%s", path, err, unprintable, report.Text(false))
		}
	}
}
