//go:build integration

package install

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/postroad/postroad/test/e2e/harness"
)

// Both dpkg and rpm rank the builds in the order in which they were made.
func TestVersionsRank(t *testing.T) {
	t.Parallel()
	earlier := "0~20261229120000.e52ecf7e" // Until 0.5.0, a package that was built without a tag had such a version.
	for _, described := range []string{
		"0.4.0", "0.5.0", "0.6.0-dev", "0.6.0-dev+410cb7a9", "0.6.0-dev+410cb7a9-dirty", "0.6.0",
		"1.0.0-beta.2", "1.0.0-dev+0123abc", "v1.0.0-rc1", "1.0.0-rc2", "1.0.0-rc10", "1.0.0", "1.0.1-dev+abcdef0", "v1.0.1",
	} {
		version := strings.TrimSpace(harness.Command(t, "", filepath.Join(harness.Root(t), "deploy", "package", "version.sh"), described).OK(t).Stdout)
		if strings.Contains(version, "-") {
			t.Errorf("%s becomes %s, but both formats keep the hyphen for themselves", described, version)
		}
		if err := exec.Command("dpkg", "--compare-versions", earlier, "lt", version).Run(); err != nil {
			t.Errorf("dpkg does not rank %s below %s: %v", earlier, version, err)
		}
		r := harness.Command(t, "", "rpm", "--eval", fmt.Sprintf("%%{lua:print(rpm.vercmp(%q, %q))}", earlier, version)).OK(t)
		if strings.TrimSpace(r.Stdout) != "-1" {
			t.Errorf("rpm does not rank %s below %s: %s", earlier, version, r.Stdout)
		}
		earlier = version
	}
}
