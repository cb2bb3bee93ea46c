//go:build integration

package setup

import (
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

// The first host is replaced by later ones, and no file is edited: a node that was told only of the
// first member of etcd goes on with the second, also after a restart.
func TestFirstHostIsRemoved(t *testing.T) {
	t.Parallel()
	hosts := newHosts(t, "paris-1", "paris-2", "oslo-1")
	first := hosts["paris-1"]
	second := hosts["paris-2"]
	oslo := hosts["oslo-1"]
	first.start("sudo postroad init --foreground --domain example.test --hostname paris-1.example.test --group paris").says(setUp)
	harness.Must(t, first.run("postroadctl node add paris-2 --group pairs").Says(3, "did you mean paris?"))
	harness.Must(t, first.run("postroadctl node add oslo-1 --group oslo --dry-run").Says(0, "RoutingGroupConnector/paris-oslo created (dry run)", "noBasic: true"))
	outdated := first.joinLine("postroadctl node add oslo-1 --group oslo")
	joinOslo := first.joinLine("postroadctl node add oslo-1 --group oslo")
	oslo.refuses(outdated, "refuses")
	running := oslo.start(joinOslo).says(setUp)

	t.Log("a server that has not joined takes no mail away, and the one that has is no open relay")
	joinSecond := first.joinLine("postroadctl node add paris-2 --group paris --etcd")
	harness.Must(t, first.run("postroadctl node add paris-0 --group paris").Says(0, "postroad join "))
	harness.Must(t, first.send(oslo, "pat@partner.test", "ada@example.test", "early@partner.test"))
	first.receives("ada@example.test", "early")
	for sender, recipient := range map[string]string{"pat@partner.test": "kim@elsewhere.test", "ada@example.test": "ada@example.test"} {
		if err := first.send(oslo, sender, recipient, "forged@partner.test"); err == nil {
			t.Errorf("a stranger may send from %s to %s", sender, recipient)
		}
	}
	harness.Must(t, first.run("postroadctl node remove paris-0").Says(5, "--lost"))
	harness.Must(t, first.run("postroadctl node remove paris-0 --lost --yes").Says(0, "Server/paris-0 deleted"))
	harness.Must(t, first.run("postroadctl node remove paris-1").Says(4, "Recipient/ada", "ca issuer", "only member of etcd"))

	second.start(joinSecond).says(setUp)
	harness.Must(t, first.run("postroadctl doctor --check etcd-no-spare-vote").Says(0, "no safer than one"))
	first.write("/home/ada/ada.yaml", "{kind: Recipient, name: ada, spec: {addresses: [ada@example.test], mailbox: {homeServer: paris-2}}}")
	first.run("postroadctl apply -f /home/ada/ada.yaml").OK(t)
	first.run("postroadctl group bridgeheads paris paris-2 --connector internet").OK(t)
	harness.Eventually(t, time.Minute, func() error { // paris-1 pauses before it dials paris-2 again
		return first.run("postroadctl node list").Err()
	})
	first.run("sudo postroadctl ca issuer paris-2").OK(t)
	harness.Eventually(t, time.Minute, func() error {
		return harness.Contains(oslo.read("/var/lib/postroad/etcd-members.json"), "paris-2")
	})
	const there = "postroadctl --endpoint paris-2.example.test:6910 "
	harness.Must(t, first.run(there+"node remove paris-1").Says(0, "etcd member paris-1 removed", "certificates of paris-1 withdrawn", "Server/paris-1 deleted"))

	running.stop().OK(t)
	oslo.start(joinOslo).says("already set up")
	first.run(there + "group add lyon --connect oslo").OK(t)
	harness.Eventually(t, time.Minute, func() error {
		return harness.Contains(oslo.run("sudo postroadctl topology show").Stdout, "lyon")
	})
	harness.Must(t, second.send(oslo, "pat@partner.test", "ada@example.test", "late@partner.test"))
	second.receives("ada@example.test", "late")
}
