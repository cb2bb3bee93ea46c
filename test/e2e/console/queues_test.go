//go:build integration

package console

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

// writeToOlav sends a message from Paris to Oslo, with the Message-ID id@example.test.
func (d demo) writeToOlav(t *testing.T, from, id string) {
	t.Helper()
	text := "From: " + from + "\r\nTo: olav@example.test\r\nMessage-ID: <" + id + "@example.test>\r\nSubject: " + id + "\r\n\r\nHello\r\n"
	harness.Must(t, harness.Send(t, d.Node("paris-1").SMTP, from, text, "olav@example.test"))
}

// reloadUntil loads a page that is not live until it shows the text.
func reloadUntil(t *testing.T, tab *harness.Tab, address, text string) {
	t.Helper()
	harness.Eventually(t, time.Minute, func() error {
		var shown bool
		tab.Open(address)
		tab.Eval("document.body.innerText.includes(`"+text+"`)", &shown)
		if !shown {
			return fmt.Errorf("%s does not show %q", address, text)
		}
		return nil
	})
}

func (d demo) TestFindAMessage(t *testing.T) {
	d.writeToOlav(t, "finder@example.net", "find-me")
	tab := d.as(t, "viewer", "helpdesk")
	reloadUntil(t, tab, "/find?q=find-me@example.test", "Delivered")
	for _, text := range []string{"olav@example.test", "example.net", "<find-me@example.test>", "Finder <finder@example.net>"} {
		tab.Fill("[name=q]", text)
		tab.Submit("[name=q]")
		tab.Wait(`document.querySelector("#found")?.innerText.includes("finder@example.net")`)
	}
	tab.Press("finder@example.net")
	tab.See("Delivered", "put into the mailbox on oslo-1", "find-me@example.test", "stored in the mailbox")
	tab.Wait(`(nodes => nodes[0] == "paris-1" && nodes.at(-1) == "oslo-1")([...document.querySelectorAll(".hops b")].map(b => b.innerText))`)
}

func (d demo) TestFreezeAndThawByFilter(t *testing.T) {
	// The frozen queue keeps the messages in Oslo until the console has acted on them.
	d.Ctl("queue", "freeze", "local", "--node", "oslo-1", "--yes", "--reason", "new disk").OK(t)
	t.Cleanup(func() { d.Ctl("queue", "thaw", "local", "--node", "oslo-1", "--yes") })
	d.writeToOlav(t, "shop@example.net", "offer-1")
	d.writeToOlav(t, "shop@example.net", "offer-2")
	d.writeToOlav(t, "friend@example.net", "letter")
	tab := d.as(t, "operator", "night-shift")
	list := func(path, filter, rows string) {
		tab.Open(path)
		tab.Fill("[type=search]", filter)
		tab.Submit("[type=search]")
		tab.Wait(`document.querySelectorAll("#list tbody tr").length == ` + rows)
	}
	act := func(verb, count string) {
		tab.Press(verb)
		tab.See("This will", count)
		tab.Fill("[name=reason]", "looks like spam")
		tab.Press(verb)
		tab.See("You have", strings.TrimPrefix(count, strings.ToLower(verb)))
	}
	list("/queues/messages", "node = oslo-1 and state = frozen", "3")
	list("/queues/messages", "sender = shop@example.net", "2")
	tab.Fill("[name=scope]", "all")
	act("Freeze", "freeze 2 messages")
	tab.Press("Back to the list")
	tab.See("frozen by night-shift", "looks like spam")
	tab.Press("shop@example.net")
	tab.See("frozen on oslo-1", "Why it is queued on oslo-1")

	d.Ctl("queue", "thaw", "local", "--node", "oslo-1", "--yes").OK(t)
	d.WaitMail(time.Minute, "oslo-1", "olav@example.test", "Subject: letter")
	list("/queues", "node = oslo-1 and messages = 2", "1")
	list("/queues/messages", "hold = hand", "2")
	tab.Fill("[name=scope]", "all")
	act("Thaw", "thaw 2 messages")
	d.WaitMail(time.Minute, "oslo-1", "olav@example.test", "Subject: offer-1")
	d.WaitMail(time.Minute, "oslo-1", "olav@example.test", "Subject: offer-2")

	// Every node has a queue with the ID routing, and a selection means only one of them.
	list("/queues", "queue = routing", "5")
	tab.Click(`[value="oslo-1/routing"]`)
	act("Freeze", "freeze 1 queue with 0 messages on 1 node")
	list("/queues", "state = frozen", "1")
	tab.Fill("[name=scope]", "all")
	act("Thaw", "thaw 1 queue")
	tab.Press("Back to the list")
	tab.See("No queue matches the filter")
}
