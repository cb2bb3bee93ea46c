package buildinfo

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

func TestABuildWithoutMakeKnowsItsVersion(t *testing.T) {
	if got := Version(""); !regexp.MustCompile(`^\d+\.\d+\.\d+(-dev)?$`).MatchString(got) {
		t.Errorf("the version is %q, and not a number such as 1.2.3 or 1.2.3-dev", got)
	}
}

func TestNumberAgreesWithTheChangelog(t *testing.T) {
	changelog, err := os.ReadFile("../../CHANGELOG.md")
	if err != nil {
		t.Fatal(err)
	}
	newest := string(regexp.MustCompile(`(?m)^## ([^,\n]+)`).FindSubmatch(changelog)[1])
	next, unreleased := strings.CutSuffix(Number, "-dev")
	want := Number
	if unreleased {
		want = "Unreleased"
	}
	if newest != want {
		t.Errorf("the version is %s, so the first section of the changelog must be %s, and not %s", Number, want, newest)
	}
	if unreleased && strings.Contains(string(changelog), "\n## "+next+",") {
		t.Errorf("%s is released already; give Number the number of the next release", next)
	}
}
