//go:build integration

package console

import "testing"

func (d demo) TestDrainAndUndrain(t *testing.T) {
	t.Cleanup(func() { d.Ctl("node", "undrain", "berlin-2") })
	tab := d.admin(t)
	tab.Open("/nodes")
	tab.Press("berlin-2")
	tab.Press("Drain")
	tab.See("What would happen", "not drained → drained hard")
	tab.Fill("#reason", "new disks")
	tab.Press("Drain berlin-2")
	tab.See("drained hard", "The node is drained")
	tab.Open("/")
	tab.See("berlin-2 is drained")

	tab.Open("/nodes/berlin-2")
	tab.Press("Undrain")
	tab.See("drained hard → not drained")
	tab.Fill("#reason", "the disks are in")
	tab.Press("Undrain berlin-2")
	tab.Wait(`document.querySelector("#node-state").textContent === "up"`)
	tab.Open("/")
	tab.Wait(`!document.querySelector("#verdict").textContent.match(/drained|down/)`)
}

func (d demo) TestSendProbes(t *testing.T) {
	tab := d.admin(t)
	tab.Open("/traffic")
	tab.Press("Probes")
	tab.Press("Send probes")
	tab.See("Probes arrived on 9 of 9 ways.")
}
