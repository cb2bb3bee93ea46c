package conventions

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// Each alert rule names a cure and a section of the manual.
func TestAlertsLeadToTheManual(t *testing.T) {
	atTop(t)
	file, err := os.ReadFile("deploy/monitoring/alerts.yml")
	if err != nil {
		t.Fatal(err)
	}
	all := pages(t)
	cure := regexp.MustCompile(`description: .+\n +manual: /usr/share/doc/postroad/([^#\s]+)#?(\S*)`)
	for _, rule := range strings.Split(string(file), "- alert: ")[1:] {
		name, _, _ := strings.Cut(rule, "\n")
		if m := cure.FindStringSubmatch(rule); m == nil {
			t.Errorf("%s needs the annotations description and manual", name)
		} else if page, ok := all["docs/"+m[1]]; !ok || m[2] != "" && !slices.Contains(anchors(page), m[2]) {
			t.Errorf("%s in deploy/monitoring/alerts.yml leads to %s#%s, which does not exist", name, m[1], m[2])
		}
	}
}
