//go:build integration

package console

import (
	"flag"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

var manualPictures = flag.String("screenshot", "", "write the pictures for the README and the manual into this folder")

// illustrate saves the top of the page as a picture of the manual, if the flag asks for pictures.
func illustrate(tab *harness.Tab, file string, width, height int) {
	if *manualPictures == "" {
		return
	}
	tab.Resize(width, height)
	tab.Eval("window.scrollTo(0, 0)", nil)
	tab.Screenshot(filepath.Join(*manualPictures, file))
}

const picturedOffice = `
---
{kind: Device, name: hall-mfp, spec: {addresses: [127.0.9.11], owner: Facilities}}
---
{kind: Recipient, name: nora, spec: {displayName: Nora Lind, addresses: [nora@example.test, orders@example.test],
  person: {department: Sales, title: Buyer}, mailbox: {homeServer: mail}}}
---
{kind: Account, name: nora, spec: {password: plum-Tree-4711-fog}}
---
{kind: Recipient, name: sales, spec: {addresses: [sales@example.test], group: {members: [nora]}}}
`

// TestTheTasksOfTheManual does the tasks that docs/console.md has pictures of, on one relay.
func TestTheTasksOfTheManual(t *testing.T) {
	const width, refused = 1100, "127.0.9.40"
	provider := harness.StartOutside(t)
	organization := strings.Replace(fmt.Sprintf(relayOrganization, provider.Host), `["SMTP:*"]`, `["SMTP:*"], limits: {maxMessagesPerDay: 50}`, 1)
	d := demo{harness.Up(t, organization+picturedOffice, "--console", "mail"), harness.Chromium(t)}
	relay := d.Node("mail").SMTP
	for i, to := range []string{"pat@partner.example", "nora@example.test", "kim@shop.example"} {
		harness.Must(t, scan(relay, "127.0.9.11", fmt.Sprint(i, "@mfp3.local"), to))
	}
	provider.Wait("pat@partner.example", "0@mfp3.local")
	d.WaitMail(time.Minute, "mail", "nora@example.test", "1@mfp3.local")
	provider.Wait("kim@shop.example", "2@mfp3.local")
	refusedWith(t, "Unable to relay", func() error { return scan(relay, refused, "", "pat@partner.example") })

	k := desk{d.person(t, "admin", "ada"), t, new(int)}
	k.See("accepting mail", "2 of 50 messages", "1 client was refused", "Checked 1 node")
	illustrate(k.Tab, "pictures/console-overview.png", width, 650)

	harness.Shows(t, time.Minute, d.Prints("track", "find", "hall-mfp"), "kim@shop.example", "delivered") // the page does not renew itself
	k.Press("Find a message")
	k.Fill("main [name=q]", "hall-mfp")
	k.Press("Search")
	k.See("kim@shop.example", "Delivered", "3 results")
	illustrate(k.Tab, "pictures/console-find.png", width, 780)

	k.Press("People")
	k.Press("Nora Lind")
	k.See("orders@example.test", "sales@example.test", "scan@mfp3.local")
	illustrate(k.Tab, "pictures/console-person.png", width, 650)

	k.Press("Devices")
	k.See(refused+" calls itself", "hall-mfp")
	k.Fill("[autofocus]", "scanner-2")
	illustrate(k.Tab, "pictures/console-devices.png", width, 650)

	k.Press("Allow " + refused)
	k.See("scanner-2 may send from " + refused)
	illustrate(k.Tab, "pictures/console-review.png", width, 650)
	k.apply()
	scanWhenAllowed(t, relay, refused, "allowed@mfp3.local", "pat@partner.example")
	provider.Wait("pat@partner.example", "allowed@mfp3.local")
}
