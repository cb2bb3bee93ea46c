package install

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/postroad/postroad/deploy/e2e/harness"
)

// Both dpkg and rpm rank the builds in the order in which they were made.
func TestVersionsRank(t *testing.T) {
	t.Parallel()
	var earlier string
	for _, described := range []string{
		"9f436889-dirty", "v0.4.0", "v0.4.0-dirty", "v0.4.0-9-gfff0000", "v0.4.0-9-gfff0000-dirty", "v0.4.0-10-g0123abc",
		"v1.0.0-beta.2", "v1.0.0-rc1", "v1.0.0-rc1-dirty", "v1.0.0-rc1-3-g1234567", "1.0.0-rc2", "v1.0.0-rc10",
		"v1.0.0", "v1.0.0-1-gabcdef0", "v1.0.1-rc1", "v1.0.1",
	} {
		version := strings.TrimSpace(harness.Command(t, "", filepath.Join(harness.Root(t), "deploy", "package", "version.sh"), described).OK(t).Stdout)
		if strings.Contains(version, "-") {
			t.Errorf("%s becomes %s, but both formats keep the hyphen for themselves", described, version)
		}
		if earlier != "" {
			if err := exec.Command("dpkg", "--compare-versions", earlier, "lt", version).Run(); err != nil {
				t.Errorf("dpkg does not rank %s below %s: %v", earlier, version, err)
			}
			r := harness.Command(t, "", "rpm", "--eval", fmt.Sprintf("%%{lua:print(rpm.vercmp(%q, %q))}", earlier, version)).OK(t)
			if strings.TrimSpace(r.Stdout) != "-1" {
				t.Errorf("rpm does not rank %s below %s: %s", earlier, version, r.Stdout)
			}
		}
		earlier = version
	}
}
