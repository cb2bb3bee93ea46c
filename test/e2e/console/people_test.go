//go:build integration

package console

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

// oneServer has the mailboxes of example.test, and sends all other mail to a smart host.
const oneServer = `
{kind: RecipientPolicy, name: default, spec: {domains: [{domain: example.test}]}}
---
{kind: RoutingGroup, name: paris}
---
{kind: Server, name: mail, spec: {routingGroup: paris, fqdn: mail.example.test, smtpAddress: "127.0.0.1:2501", gossipAddress: "127.0.0.1:6901", adminAddress: "127.0.0.1:6951"}}
---
{kind: VirtualServer, name: mx, spec: {server: mail, bindings: ["127.0.0.1:2501"]}}
---
{kind: SMTPConnector, name: internet, spec: {routingGroup: paris, smartHosts: [%q], addressSpaces: ["SMTP:*"]}}
`

const officePeople = `
---
{kind: Recipient, name: nora, spec: {displayName: Nora Lind, addresses: [nora@example.test, n.lind@example.test, orders@example.test],
  person: {department: Sales, title: Buyer}, mailbox: {homeServer: mail}}}
---
{kind: Account, name: nora, spec: {password: plum-Tree-4711-fog}}
---
{kind: Recipient, name: olav, spec: {displayName: Olav van Dam, addresses: [olav@example.test, postmaster@example.test], mailbox: {homeServer: mail}}}
---
{kind: Account, name: olav, spec: {password: otter-Lamp-0815-sky}}
---
{kind: Recipient, name: oda, spec: {displayName: "Berg, Oda", addresses: [oda@example.test], mailbox: {homeServer: mail}}}
---
{kind: Recipient, name: lee, source: {name: hr}, spec: {displayName: Lee Norton, addresses: [lee@example.test, l.norton@example.test], mailbox: {homeServer: mail}}}
---
{kind: Recipient, name: helpers, spec: {addresses: [helpers@example.test], group: {members: [nora]}}}
---
{kind: Recipient, name: sales, spec: {addresses: [sales@example.test], group: {filter: department = Sales}}}
`

// key presses a key in the field that has the focus.
func (k desk) key(name string) {
	k.Eval(fmt.Sprintf(`document.activeElement.dispatchEvent(new KeyboardEvent("keydown", {key: %q, bubbles: true, cancelable: true}))`, name), nil)
}

// offered types into a field, and waits until it offers a name.
func (k desk) offered(field, typed, name string) (selector string) {
	k.t.Helper()
	selector = fmt.Sprintf("#offers-%s [data-value=%q]", field, name)
	k.Fill("#field-"+field, typed)
	k.Wait(fmt.Sprintf("document.querySelector(%q)", selector))
	return selector
}

func TestPeopleGroupsAndDomains(t *testing.T) {
	outside := harness.StartOutside(t)
	d := demo{harness.Up(t, fmt.Sprintf(oneServer, outside.Host)+officePeople, "--console", "mail"), harness.Chromium(t)}
	send := func(id, to string) error { return d.Send("mail", "kim@shop.example", id, id, to) }
	k := desk{d.person(t, "helpdesk", "desk"), t, new(int)}
	k.ExpectStatus(http.StatusBadRequest)

	k.Press("People")
	k.Press("Distribution groups")
	k.picture()
	k.Press("helpers")
	k.Press("Change the members")
	k.Click(k.offered("add", "Berg, Oda\nvan d", "olav@example.test"))
	k.Wait(`document.querySelector("#field-add").value == "Berg, Oda\nolav@example.test"`)
	k.review("add", "Berg, Oda\nOlav van Dam")
	k.apply()
	k.Press("Add an outside member")
	k.review("address", "pat@partner.example", "fullName", "Pat Miller")
	k.apply()
	k.See("Olav van Dam", "Berg, Oda", "Pat Miller")
	harness.Must(t, send("to-the-group", "helpers@example.test"))
	outside.Wait("pat@partner.example", "to-the-group")
	d.WaitMail(time.Minute, "mail", "oda@example.test", "to-the-group")
	refusedWith(t, "Unable to relay", func() error { return send("a-stranger-relays", "pat@partner.example") })
	k.Open("/groups/group?name=helpers")
	k.picture()

	harness.Must(t, send("an-order", "orders@example.test"))
	d.WaitMail(time.Minute, "mail", "nora@example.test", "an-order")
	k.Press("Nora Lind")
	k.See("orders@example.test", "By filter", "kim@shop.example", "Delivered")
	k.picture()
	k.begin("Remove an alias")
	k.offered("alias", "lind", "orders@example.test")
	k.picture()
	k.key("ArrowUp")
	k.key("Enter")
	k.review()
	k.See("Mail for orders@example.test then is refused")
	k.apply()
	refusedWith(t, "550", func() error { return send("too-late", "orders@example.test") })

	k.Press("Handle as a leaver")
	k.Wait(`!document.querySelector("[name=forward]")`)
	k.review()
	k.See("The account nora can no longer authenticate", "nora stays in sales")
	k.apply()
	k.See("Locked", "Unlock the account")
	k.Wait(`!document.querySelector("#groups").innerText.includes("helpers")`)
	k.picture()
	harness.Has(t, d.Ctl("get", "Account", "nora").OK(t).Stdout, "locked")
	k.Press("People")
	k.See("Locked", "Active")
	k.picture()

	admin := desk{d.person(t, "admin", "ada"), t, k.pictures}
	admin.do("Handle a leaver", "person", "Nora Lind", "forward", "Olav van Dam")
	harness.Must(t, send("for-the-successor", "n.lind@example.test"))
	d.WaitMail(time.Minute, "mail", "olav@example.test", "for-the-successor")
	admin.undo("undo it")
	admin.Open("/configuration/object?kind=Account&name=nora")
	admin.See("This account cannot authenticate")
	admin.picture()
	admin.Open("/people/person?name=lee")
	admin.See("imported from hr", "Imported alias")
	admin.picture()
	admin.Open("/domains")
	admin.picture()

	viewer := desk{d.person(t, "viewer", "val"), t, k.pictures}
	viewer.Open("/domains")
	viewer.Press("example.test")
	viewer.See("Their mail is refused", "kim@shop.example")
	viewer.picture()
	viewer.Press("Nora Lind")
	viewer.See("Locked")
	viewer.Wait(`!document.querySelector("main a[href^='/tasks/']")`)
}
