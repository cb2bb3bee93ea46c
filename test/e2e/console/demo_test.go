//go:build integration

package console

import (
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

// TestFirstMinute does what a newcomer does: it opens the link of `postroad up --demo`, stops
// Berlin, and sees mail go round it.
func TestFirstMinute(t *testing.T) {
	browser := harness.Chromium(t)
	// Other tests rely on silence at the demo's usual smart host.
	c := harness.Up(t, strings.ReplaceAll(harness.DemoWithoutCopies(t), ":2599", fmt.Sprint(":", harness.Ports(t, 1))), "--demo", "--no-restart", "--quiet=false")
	var link string
	harness.Eventually(t, time.Minute, func() error {
		if link = regexp.MustCompile(`http://\S+/sign-in/\w+`).FindString(c.Output()); link == "" {
			return fmt.Errorf("no link in:\n%s", c.Output())
		}
		return nil
	})
	tab := browser.Tab(t)
	tab.Open(link)
	tab.Press("Sign in as")
	tab.See("All is well.", "The health checks found no problems.")
	(&searcher{Tab: tab, t: t}).picture("demo")
	harness.Must(t, harness.SendLetter(t, c.Node("paris-1").SMTP, "alice@example.test", "outside", "for the partner", "pat@example.test"))
	harness.Shows(t, time.Minute, func() (all string) {
		files, _ := filepath.Glob(filepath.Join(c.Data, "provider", "*.eml")) // It fails only for a bad pattern.
		for _, file := range files {
			all += harness.ReadFile(t, file)
		}
		return all
	}, "Delivered-To: pat@partner.example", "for the partner")
	tab.Open("/map")
	tab.See("berlin", "oslo", "paris")
	if *manualPictures != "" {
		time.Sleep(45 * time.Second) // the lines get their widths from the traffic
		tab.Open("/map?address=olav@example.test&from=paris-1")
		illustrate(tab, "console.png", 1280, 650)
	}

	c.Kill("berlin-1")
	c.Kill("berlin-2")
	tab.Wait(`document.querySelector(".site.bad")`)
	harness.Eventually(t, time.Minute, func() error {
		for _, m := range append(c.Mailbox("oslo-1", "oda@example.test"), c.Mailbox("paris-2", "antoine@example.test")...) {
			if !strings.Contains(m, "berlin") {
				return nil
			}
		}
		return fmt.Errorf("no letter has gone round Berlin")
	})
}
