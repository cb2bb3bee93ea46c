//go:build integration

package console

import (
	"fmt"
	"syscall"
	"testing"

	"github.com/postroad/postroad/test/e2e/harness"
)

// laneIs is the condition that the map draws a connector with a class.
func laneIs(connector, class string) string {
	return fmt.Sprintf(`!!document.querySelector('.lane.%s[data-connector="%s"]')`, class, connector)
}

// mapIsWell leaves out the connector to the Internet, whose smart host does not run in the demo.
const mapIsWell = `document.querySelectorAll('.site.good, .lane.good:not([data-connector="internet"])').length === 3 + 6`

func (d demo) TestMapAnswersAWhatIfAndARoute(t *testing.T) {
	tab := d.as(t, "viewer", "planner")
	tab.Open("/map")
	tab.Wait(mapIsWell)

	tab.Fill("#map-what-if select", "link/berlin-paris")
	tab.Submit("#map-what-if select")
	tab.See("routes would change", "30: paris → oslo")
	tab.Wait(laneIs("paris-berlin", "bad") + " && " + laneIs("paris-oslo", "lit"))
	tab.Fill("#map-what-if select", "link/berlin-oslo")
	tab.Submit("#map-what-if select")
	tab.See("berlin could neither be reached nor send")

	tab.Fill("[name=address]", "olav@example.test")
	tab.Submit("[name=address]")
	tab.See("paris → berlin → oslo")
	tab.Wait(laneIs("paris-berlin", "lit") + " && " + laneIs("berlin-oslo", "lit") + " && " + laneIs("paris-oslo", "lost"))
}

func (d demo) TestMapShowsALinkGoDown(t *testing.T) {
	tab := d.admin(t)
	tab.Open("/map")
	tab.Wait(mapIsWell)
	tab.Fill("[name=address]", "half typed")

	// While postroad up is suspended, it cannot restart the node before the browser has seen it down.
	up := d.Endpoints().PID
	d.Signal(up, syscall.SIGSTOP)
	defer d.Signal(up, syscall.SIGCONT)
	harness.Must(t, syscall.Kill(d.Node("oslo-1").PID, syscall.SIGKILL))
	tab.Wait(laneIs("berlin-oslo", "bad"))
	tab.Wait(`document.activeElement.value === "half typed"`)
	var then string
	tab.Eval(`document.querySelector(".map-changes a").getAttribute("href")`, &then)

	d.Signal(up, syscall.SIGCONT)
	tab.Wait(mapIsWell)
	tab.Open(then)
	tab.See("As it was on")
	tab.Wait(laneIs("berlin-oslo", "bad") + " && " + laneIs("paris-berlin", "good"))
}
