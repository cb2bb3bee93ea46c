//go:build integration

package console

import (
	"fmt"
	"strings"
	"testing"

	"github.com/postroad/postroad/test/e2e/harness"
)

// mapIsWhole is the condition that the map shows sites, and that it needs no scrolling sideways.
const mapIsWhole = `[...document.querySelectorAll(".map :is(.site, .narrow-site)")].some(e => e.getClientRects().length) &&
	[...document.querySelectorAll(".map")].every(map => map.scrollWidth <= map.clientWidth)`

// mapIsLegible is the condition that no visible text of the map is smaller than 11 pixels on the screen.
const mapIsLegible = `[...document.querySelectorAll(".map :is(text, .narrow *)")].filter(e => e.getClientRects().length).every(e =>
	parseFloat(getComputedStyle(e).fontSize) * (e.ownerSVGElement?.getScreenCTM().a ?? 1) >= 11)`

func TestTheMapFitsAPhone(t *testing.T) {
	d := demo{harness.Up(t, harness.Demo(t), "--console", consoleNode), harness.Chromium(t)}
	tab := d.admin(t)
	for _, branches := range []int{1, 30} { // the second map is drawn in the compact style
		var objects strings.Builder
		for i := range branches {
			fmt.Fprintf(&objects, "---\n{kind: RoutingGroup, name: branch-%d}\n", i)
		}
		d.Apply(objects.String()).OK(t)
		tab.Open("/map")
		tab.Wait(fmt.Sprintf(`document.querySelectorAll(".map .site").length === %d`, 3+branches))
		(&searcher{Tab: tab, t: t}).picture(fmt.Sprint("map-", branches))
		tab.Resize(360, 780)
		tab.Press("Enlarge")
		tab.Wait("!(" + mapIsWhole + ") && " + mapIsLegible + " && " + fitsTheScreen)
		tab.Press("Fit")
		tab.Wait(mapIsWhole + " && " + mapIsLegible + " && " + fitsTheScreen)
	}
}
