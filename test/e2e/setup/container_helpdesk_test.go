//go:build integration

package setup

import (
	"testing"

	"github.com/postroad/postroad/test/e2e/harness"
)

// The limits of the role must leave it its ordinary tasks in a relay as `postroad init` makes it.
func TestHelpDeskOfANewRelay(t *testing.T) {
	t.Parallel()
	c := newContained(t)
	const file = volume + "/accounts.yaml"
	c.write(file, `
- {kind: Account, name: left, spec: {password: Kq7vX2mWp9LtR4zc, disabled: true}}
- {kind: Account, name: ann, spec: {password: Kq7vX2mWp9LtR4zc}}
`)
	c.launch("postroad init --file "+file, "POSTROAD_DOMAIN=example.test", "POSTROAD_HOSTNAME=relay.example.test", "POSTROAD_ADMIN=ada",
		"POSTROAD_TYPE=relay", "POSTROAD_RELAY_NETWORKS=10.77.1.0/24").says(setUp)
	c.ctl("user add dana --role helpdesk --file " + volume + "/dana.context").OK(t)
	c.write("/dana.context", c.read(volume+"/dana.context"))
	c.run("postroadctl context import /dana.context").OK(t)
	for _, task := range []string{
		"device allow scanner 10.77.2.40", "device allow printer 10.77.1.40", "device remove scanner",
		"patch Account ann disabled=true", "patch Account ann disabled=false",
	} {
		c.run("postroadctl " + task).OK(t)
	}
	harness.Must(t, c.run("postroadctl patch Account left disabled=false").Says(1, "the help desk may not", file+" disables it"))
}
