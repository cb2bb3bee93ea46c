package doctor

import (
	"fmt"
	"strings"
	"testing"

	nodev1 "github.com/postroad/postroad/proto/postroad/node/v1"
)

func TestOnlyRepeatedKillsAreAFailure(t *testing.T) {
	for kills, want := range map[int]string{0: "", 1: "", 2: "", 3: "FAIL node-killed Server/a a", 8: "FAIL node-killed Server/a a"} {
		found := Status(&nodev1.StatusResponse{Name: "a", UncleanEndsUnixMs: make([]int64, kills)}, nil)
		if got := foldedLines(found...); got != want {
			t.Errorf("%d kills: got %q, want %q", kills, got, want)
		} else if want != "" && !strings.Contains(found[0].Text, fmt.Sprintf("The node a was killed or has crashed %d times", kills)) {
			t.Errorf("%d kills: %s", kills, found[0].Text)
		}
	}
}
