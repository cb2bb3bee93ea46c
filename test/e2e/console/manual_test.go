//go:build integration

package console

import "testing"

// fitsTheScreen is the condition that the page does not scroll sideways.
const fitsTheScreen = `document.documentElement.scrollWidth <= document.documentElement.clientWidth`

func (d demo) TestAViewerReadsTheManual(t *testing.T) {
	tab := d.as(t, "viewer", "reader-of-manuals")
	tab.Press("Manual")
	tab.Press("Web console")
	tab.Wait(`document.querySelector(".manual img").naturalWidth > 0`)
	(&searcher{Tab: tab, t: t}).picture("manual")
	tab.Press("its key")
	tab.Wait(`document.querySelector(":target").textContent === "Secrets"`)
	tab.Resize(390, 844)
	tab.Open("/manual/reference/node-yaml.md")
	tab.Wait(fitsTheScreen)
}
