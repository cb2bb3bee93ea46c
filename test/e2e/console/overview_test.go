//go:build integration

package console

import "testing"

func (d demo) TestOverviewFollowsWaitingMail(t *testing.T) {
	tab := d.as(t, "viewer", "wall-screen")
	tab.Open("/")
	tab.See("Last 24 hours", "Checked 5 nodes")
	d.Ctl("queue", "freeze", "local", "--node", "oslo-1", "--yes", "--reason", "new disk").OK(t)
	t.Cleanup(func() { d.Ctl("queue", "thaw", "local", "--node", "oslo-1", "--yes") })
	d.writeToOlav(t, "patient@example.net", "waits-on-the-overview")
	tab.Wait(`document.querySelector("#verdict").innerText.includes("frozen")`)
	tab.Click("#oldest tbody a")
	tab.See("patient@example.net")
}
