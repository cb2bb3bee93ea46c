//go:build integration

package manual

import (
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

const within = time.Minute

// TestGRPCPage runs each command of docs/reference/api.md against the demo. The command must print the lines that
// the page shows below it, where "..." stands for any text.
func TestGRPCPage(t *testing.T) {
	t.Parallel()
	demo := harness.Up(t, harness.Demo(t))
	harness.Binary(t, "tools/grpcurl")
	page := harness.ReadFile(t, filepath.Join(harness.Root(t), "docs/reference/api.md"))
	variables := regexp.MustCompile("(?s)```sh\n(.*?)```").FindStringSubmatch(page)[1]
	variables = strings.NewReplacer("$PWD/data", demo.Data, "$PWD", harness.Root(t)).Replace(variables)
	// A command goes on in the next line after a backslash or a pipe.
	examples := regexp.MustCompile("(?ms)^```\n\\$ (.*?[^\\\\|])\n(.*?)^```").FindAllStringSubmatch(page, -1)
	if len(examples) == 0 || len(examples) != strings.Count(page, "\n$ ") {
		t.Fatalf("%d of the page's commands stand first in a block of their own, want all", len(examples))
	}
	for _, example := range examples {
		command, shown := example[1], harness.OneLine(example[2])
		pattern := "^" + regexp.MustCompile(` ?\\\.\\\.\\\. ?`).ReplaceAllString(regexp.QuoteMeta(shown), ".*") + "$"
		harness.Eventually(t, within, func() error {
			result := harness.Command(t, "", "sh", "-c", variables+command)
			if result.Code != 0 || harness.Matches(harness.OneLine(result.Stdout), pattern) != nil {
				return fmt.Errorf("%s\nprints\n%s%s\nbut the page shows\n%s", command, result.Stdout, result.Stderr, example[2])
			}
			return nil
		})
	}
	for command, want := range map[string]string{
		`grpcurl -plaintext -unix -connect-timeout 1 $SOCKET.gone list`:                                         "Failed to dial target host",
		`grpcurl -plaintext -unix -d '{"kind": "Nonsense"}' $SOCKET postroad.directory.v1.DirectoryService/Get`: "InvalidArgument",
	} {
		harness.Has(t, page, want)
		harness.Has(t, harness.Command(t, "", "sh", "-c", variables+command).Stderr, want)
	}
}
