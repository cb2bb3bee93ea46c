//go:build integration

package console

import (
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/postroad/postroad/test/e2e/harness"
)

const smallOffice = `
{kind: Organization, name: example, spec: {security: strict, postmaster: ann@example.test}}
---
{kind: RecipientPolicy, name: default, spec: {domains: [{domain: example.test}]}}
---
{kind: RoutingGroup, name: office}
---
{kind: Server, name: inner, spec: {routingGroup: office, fqdn: inner.example.test, signIn: true}}
---
{kind: VirtualServer, name: inner, spec: {server: inner}}
---
{kind: Recipient, name: ann, spec: {addresses: [ann@example.test], mailbox: {homeServer: inner}}}
---
{kind: Recipient, name: bob, spec: {addresses: [bob@example.test], displayName: Bob Berg, mailbox: {homeServer: inner}}}
---
{kind: Recipient, name: sales, spec: {addresses: [sales@example.test], group: {members: [ann]}}}
---
{kind: Recipient, name: audit, spec: {addresses: [audit@example.test], group: {members: [ann, bob]}}}
---
{kind: MailRule, name: journal, spec: {action: journal, to: audit@example.test}}
---
{kind: Account, name: shop, spec: {password: Kq7vX2mWp9LtR4zc, sendAs: ["@example.test"]}}
`

// The resend by the help desk is among the steps of withProvider.
func TestHelpDesk(t *testing.T) {
	browser := harness.Chromium(t)
	d := demo{harness.Up(t, smallOffice, "--console", "inner"), browser}
	relayPort(t, d.Cluster, "inner")
	k := desk{d.person(t, "helpdesk", "dana"), t, new(int)}
	k.ExpectStatus(http.StatusForbidden)
	stored := func(kind, name string) string { return d.Ctl("get", kind, name, "-o", "yaml").OK(t).Stdout }
	// A form looks names up in the node's own copy, which may be a moment behind.
	shows := func(page, text string) { reloadUntil(t, k.Tab, page, text) }

	k.Press("Tasks")
	k.picture()
	var offered []string
	k.Eval(`[...document.querySelectorAll(".tasks a")].map(a => a.pathname.replace("/tasks/", ""))`, &offered)
	want := strings.Fields("alias device dns group leaver lock outside-member password remove-alias remove-device unlock")
	slices.Sort(offered)
	if !slices.Equal(offered, want) {
		t.Errorf("the tasks are %v, want %v", offered, want)
	}

	k.do("Allow a device", "name", "scanner", "address", "10.1.0.40")
	harness.Has(t, stored("Device", "scanner"), "10.1.0.40")
	k.do("Remove a device", "name", "scanner")
	k.do("Add an alias", "recipient", "bob", "alias", "info")
	harness.Has(t, stored("Recipient", "bob"), "info@example.test")
	shows("/configuration?q=info", "bob")
	k.do("Remove an alias", "alias", "info@example.test")
	k.do("Change a distribution group", "group", "sales", "add", "Bob Berg")
	k.do("Add an outside member", "group", "sales", "address", "pat+news@partner.test", "fullName", "Pat Miller")
	harness.Has(t, stored("Recipient", "sales"), "bob", "partner.test")
	k.do("Set a password", "account", "bob", "password", consolePassword)
	k.do("Set a password", "account", "bob", "password", consolePassword+"-2")
	k.Open("/configuration/history")
	k.See("Account/bob (password changed)")
	k.Open("/configuration/history/" + strings.TrimSpace(d.Ctl("directory", "log", "--limit", "1", "-o", "name").OK(t).Stdout))
	k.See("# password changed")
	k.do("Lock an account", "account", "bob")
	harness.Has(t, stored("Account", "bob"), "disabled: true")
	k.do("Unlock an account", "account", "bob")
	shows("/configuration?q=bob", "sales")
	k.begin("Handle a leaver")
	k.review("person", "bob")
	k.See("bob stays in audit", "MailRule/journal sends mail to audit@example.test")
	k.do("Handle a leaver", "person", "bob")
	harness.Has(t, stored("Recipient", "audit"), "bob")
	harness.Has(t, stored("Account", "bob"), "disabled: true")
	if group := stored("Recipient", "sales"); strings.Contains(group, "bob") {
		t.Errorf("the leaver is still a member:\n%s", group)
	}
	harness.Must(t, harness.Matches(d.Ctl("directory", "log").OK(t).Stdout, "dana.*Allow the device scanner"))

	t.Log("the review shows a refusal, also in a session from a link")
	linked := desk{d.as(t, "helpdesk", "lin"), t, k.pictures}
	linked.ExpectStatus(http.StatusForbidden)
	linked.begin("Set a password")
	linked.review("account", "shop", "password", consolePassword)
	linked.See("may not set the password of Account/shop, because the account may send as @example.test")
	linked.begin("Allow a device")
	linked.review("name", "floor", "address", "10.1.0.0/24")
	linked.See("10.1.0.0/24 is not a single private address")
	linked.do("Lock an account", "account", "shop")

	k.offersNothingForbidden()
}

// offersNothingForbidden opens every link to a task or an action that the main pages have.
func (k desk) offersNothingForbidden() {
	var forbidden []string
	for _, page := range []string{
		"/", "/tasks", "/devices", "/queues", "/queues/messages", "/nodes", "/traffic", "/people", "/groups", "/domains", "/configuration",
		"/configuration/history", "/configuration/object?kind=Recipient&name=sales", "/configuration/object?kind=Account&name=bob",
		"/configuration/object?kind=RecipientPolicy&name=default", "/tasks/group?group=sales", "/people/person?name=bob", "/groups/group?name=sales",
	} {
		k.Open(page)
		k.Eval(`[...new Set([...document.querySelectorAll("main a[href^='/']")].map(a => a.getAttribute("href")))].filter(href => {
			const ask = new XMLHttpRequest(); ask.open("GET", href, false); ask.send(); return ask.status == 403 })`, &forbidden)
		if len(forbidden) > 0 {
			k.t.Errorf("%s offers %v", page, forbidden)
		}
	}
}
