//go:build integration

package previous

import (
	"strings"
	"testing"

	"github.com/postroad/postroad/test/e2e/harness"
)

// An upgraded node names the node that would ignore a setting of this release.
func settingsOfThisRelease(t *testing.T, p pair) {
	for field, object := range map[string]string{
		"forwarding=true": "Organization example",
		"senderPolicy.replaceWith=devices@example.com": "SMTPConnector internet",
	} {
		r := p.ask(p.here, "patch %s %s --dry-run", object, field)
		if p.here.release == current {
			harness.Must(t, r.Matches(0, `does not work on these nodes.*`+p.there.Name))
		} else if r.Err() == nil || !strings.Contains(r.Stderr, "has no field") {
			t.Errorf("the previous postroadctl does not refuse %s as unknown:\n%s%s", field, r.Stdout, r.Stderr)
		}
	}
}

// A member of etcd of either release renames a routing group, and all nodes follow.
func renamedGroup(t *testing.T, p pair) {
	p.ctl(p.there.release, p.here, "", "group rename berlin potsdam").OK(t)
	p.settle()
	p.shows(p.far, "group list", "potsdam")
	id := p.name("renamed") + "@desk.test"
	p.send(p.there, id, p.far.mailbox())
	p.receives(p.far, id)
	p.ctl(current, p.here, "", "group rename potsdam berlin").OK(t)
	p.settle()
}
