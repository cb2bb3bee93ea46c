//go:build integration

package install

import (
	"compress/gzip"
	"debug/elf"
	"io"
	"net/http"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

func TestProgramsAreStripped(t *testing.T) {
	for _, name := range []string{"postroad", "postroadctl"} {
		program, err := elf.Open(harness.Binary(t, name))
		harness.Must(t, err)
		for _, s := range program.Sections {
			if s.Type == elf.SHT_SYMTAB || strings.Contains(s.Name, "debug_") {
				t.Errorf("%s has the section %s of %d bytes", name, s.Name, s.FileSize)
			}
		}
		harness.Must(t, program.Close())
	}
}

// An administrator sends a trace or a profile without the program, so each must carry its own names.
func TestTracesAndProfilesNameFunctions(t *testing.T) {
	t.Parallel()
	const ours = "github.com/postroad/postroad/node"
	node := harness.Up(t, harness.Demo(t), "--pprof", "--no-restart", "--demo").Node("paris-1")
	for _, kind := range []string{"heap", "profile?seconds=1"} {
		// A short CPU profile may have no sample in our code.
		harness.Eventually(t, time.Minute, func() error {
			return harness.Contains(profile(t, "http://"+node.Metrics+"/debug/pprof/"+kind), ours)
		})
	}
	harness.Must(t, syscall.Kill(node.PID, syscall.SIGQUIT))
	harness.Shows(t, time.Minute, harness.File(node.Log), "SIGQUIT", "main.main()", "/cmd/postroad/main.go:", ours)
}

// profile returns an unpacked profile, in which the names of functions are plain text.
func profile(t *testing.T, url string) string {
	t.Helper()
	resp, err := http.Get(url)
	harness.Must(t, err)
	defer resp.Body.Close()
	unpacked, err := gzip.NewReader(resp.Body)
	harness.Must(t, err)
	text, err := io.ReadAll(unpacked)
	harness.Must(t, err)
	return string(text)
}
