//go:build integration

package previous

import (
	"strings"
	"testing"

	"github.com/postroad/postroad/test/e2e/harness"
)

// An upgraded node names the node that would ignore a setting of this release.
func settingsOfThisRelease(t *testing.T, p pair) {
	mx := "mx" // This is the virtual server for port 25 of the other node.
	if p.there != p.hosts[0] {
		mx = p.there.Name + "-mx"
	}
	for field, object := range map[string]string{
		"distrustOwnAddress=true":                      "Organization example",
		"forwarding=true":                              "Organization example",
		"reserveQuota=true":                            "SMTPConnector internet",
		"senderPolicy.replaceWith=devices@example.com": "SMTPConnector internet",
		"completeAddresses=true":                       "VirtualServer " + mx,
		"tls.hiddenFrom=192.0.2.7":                     "VirtualServer " + mx,
	} {
		r := p.ask(p.here, "patch %s %s --dry-run", object, field)
		if p.here.release == current {
			harness.Must(t, r.Matches(0, `does not work on these nodes.*`+p.there.Name))
		} else if r.Err() == nil || !strings.Contains(r.Stderr, "has no field") {
			t.Errorf("the previous postroadctl does not refuse %s as unknown:\n%s%s", field, r.Stdout, r.Stderr)
		}
	}
}

// A routing group is renamed only if the member of etcd is upgraded. The older node then follows.
func renamedGroup(t *testing.T, p pair) {
	r := p.ctl(current, p.here, "", "group rename berlin potsdam")
	if p.member() == previous {
		harness.Must(t, r.Says(4, "nothing was changed", "too old to rename"))
		return
	}
	r.OK(t)
	p.settle()
	p.shows(p.far, "group list", "potsdam")
	id := p.name("renamed") + "@desk.test"
	p.send(p.there, id, p.far.mailbox())
	p.receives(p.far, id)
	p.ctl(current, p.here, "", "group rename potsdam berlin").OK(t)
	p.settle()
}
