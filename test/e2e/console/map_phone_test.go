//go:build integration

package console

import (
	"fmt"
	"strings"
	"testing"

	"github.com/postroad/postroad/test/e2e/harness"
)

// mapIsWhole is the condition that every site and exit lies inside the visible part of the map.
const mapIsWhole = `[...document.querySelectorAll(".map :is(.site, .exit)")].every(e => {
	const box = e.getBoundingClientRect(), map = e.closest(".map").getBoundingClientRect()
	return box.left >= map.left && box.right <= map.right && box.top >= map.top && box.bottom <= map.bottom })`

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
		tab.Resize(390, 844)
		tab.Press("Enlarge")
		tab.Wait("!" + mapIsWhole + " && " + fitsTheScreen)
		tab.Press("Fit")
		tab.Wait(mapIsWhole + " && " + fitsTheScreen)
	}
}
