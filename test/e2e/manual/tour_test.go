//go:build integration

package manual

import (
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/postroad/postroad/test/e2e/harness"
)

// TestTourOfAPathThatHalfWorks runs the commands of that step of docs/tour.md against the demo. A command below which the
// page shows lines is repeated until it prints them, where "…" stands for any text.
func TestTourOfAPathThatHalfWorks(t *testing.T) {
	t.Parallel()
	harness.Program(t, "swaks")
	demo := harness.Up(t, harness.Demo(t), "--demo")
	_, step, _ := strings.Cut(harness.ReadFile(t, filepath.Join(harness.Root(t), "docs/tour.md")), "\n## Fail over to a backup smart host\n")
	step, _, _ = strings.Cut(step, "\n## ")
	ctl := "POSTROAD_CONFIG=/dev/null POSTROAD_CONTEXT= " + harness.Binary(t, "postroadctl") + " --data " + demo.Data
	here := strings.NewReplacer("bin/postroadctl", ctl, "data/", demo.Data+"/", "127.0.0.1:2501", demo.Node("paris-1").SMTP)
	// A command goes on in lines that are indented by four spaces. Its output ends at the next command, or with the block.
	examples := regexp.MustCompile("(?m)^\\$ (.*\n(?:    .*\n)*)((?:[^$`\n].*\n)*)").FindAllStringSubmatch(step, -1)
	if len(examples) == 0 {
		t.Fatal("the tour has no such step")
	}
	times := regexp.MustCompile(`(?m)^[0-9:.]+ +\+[0-9.]+ m?s`)
	for _, example := range examples {
		command, shown := example[1], harness.OneLine(times.ReplaceAllString(example[2], "…"))
		if shown == "" {
			harness.Command(t, "", "sh", "-c", here.Replace(command)).OK(t)
			demo.Settle()
			continue
		}
		pattern := "^" + regexp.MustCompile(` ?… ?`).ReplaceAllString(regexp.QuoteMeta(shown), ".*") + "$"
		harness.Eventually(t, 2*within, func() error {
			result := harness.Command(t, "", "sh", "-c", "exec 2>&1; "+here.Replace(command)) // a terminal shows both streams
			if result.Code != 0 || harness.Matches(harness.OneLine(result.Stdout), pattern) != nil {
				return fmt.Errorf("%sprints\n%s%s\nbut the page shows\n%s", command, result.Stdout, result.Stderr, example[2])
			}
			return nil
		})
	}
	for folder, want := range map[string]int{"provider": 0, "spare": 1} {
		if files, err := filepath.Glob(filepath.Join(demo.Data, folder, "*.eml")); len(files) != want {
			t.Errorf("the folder %s has the messages %q (%v), want %d", folder, files, err, want)
		}
	}
}
