package replay

import (
	"strings"
	"testing"

	"github.com/postroad/postroad/migration/maillog"
)

func TestNoCureOpensARelay(t *testing.T) {
	const stranger, router, from, to = "203.0.113.9", "172.17.0.1", "deals@example.org", "kim@shop.test"
	mailbox := maillog.Result{Fate: maillog.Delivered}
	inside := sent("inside.example.test", 25)
	smtp := func(spec string) string {
		return "{kind: VirtualServer, name: smtp, spec: {server: relay, " + spec + "}}"
	}
	for name, c := range map[string]struct {
		change  string
		log     []*maillog.Message
		says    string
		devices int
	}{
		"a mailbox":       {"", []*maillog.Message{logOf(stranger, from, to, mailbox)}, "shop.test (1)", 0},
		"an inside host":  {"", []*maillog.Message{logOf(stranger, from, to, inside)}, "Add the domains that you receive mail for", 0},
		"a private host":  {"", []*maillog.Message{logOf(router, from, to, mailbox)}, "Add the domains to a RecipientPolicy", 1},
		"preset relay":    {smtp("preset: relay, relay: {networks: [10.1.0.0/16]}"), []*maillog.Message{logOf(stranger, from, to, inside)}, "needs a virtual server", 0},
		"clients":         {smtp("clients: [10.1.0.0/16]"), []*maillog.Message{logOf(stranger, from, to, inside)}, "needs a virtual server", 0},
		"relay.only":      {smtp("relay: {only: true, networks: [10.1.0.0/16]}"), []*maillog.Message{logOf(stranger, from, "ada@example.test", mailbox)}, "remove relay.only", 0},
		"behind a router": {"", []*maillog.Message{logOf(router, from, to, inside), logOf(router, from, "x@example.com", refused("554 5.7.1 Relay access denied"))}, "Do not let 172.17.0.1 relay", 1},
	} {
		org := organization(t)
		if c.change != "" {
			org = organization(t, c.change)
		}
		r := start(t, org, Options{Port: 25})
		for _, m := range c.log {
			r.Add(t.Context(), m)
		}
		report := r.Report(maillog.Summary{})
		text := report.Text(true)
		if report.Different != 1 || !strings.Contains(text, c.says) || strings.Contains(text, "relay.networks") || strings.Contains(text, "Add the clients") ||
			len(report.Devices) != c.devices || report.ProposedDevices(org.Config()) != nil {
			t.Errorf("%s: want %q and %d devices, got %d:\n%s", name, c.says, c.devices, len(report.Devices), text)
		}
	}
}

func TestHopsOfAFilterAreNoDifferences(t *testing.T) {
	scanning := organization(t, `{kind: MailRule, name: amavis, spec: {match: "submitter != scanner", action: redirect, to: "127.0.0.1:10024", servers: [relay]}}`,
		`{kind: VirtualServer, name: back, spec: {server: relay, bindings: ["127.0.0.1:10025"], preset: relay, relay: {networks: [127.0.0.0/8], scanner: inbound}}}`)
	filtered := func(r maillog.Result) maillog.Result {
		r.Filter = "127.0.0.1:10024"
		return r
	}
	provider := sent("smtp.provider.example", 587)
	for name, c := range map[string]struct {
		org        *Organization
		old        maillog.Result
		want       string
		unfiltered bool
	}{
		"both filter":            {scanning, filtered(provider), "same", false},
		"only the old server":    {organization(t), filtered(provider), "same", true},
		"only Postroad":          {scanning, provider, "same", false},
		"another host behind it": {scanning, filtered(sent("old.example", 587)), "elsewhere host", false},
		"the log ends there":     {scanning, sent("127.0.0.1", 10024), "same", false},
		"the filter kept it":     {scanning, filtered(maillog.Result{}), "not_judged filter", false},
	} {
		r := start(t, c.org, Options{})
		r.Add(t.Context(), logOf("10.1.0.1", "a@example.test", "x@example.com", c.old))
		report := r.Report(maillog.Summary{})
		if got, _ := verdictOf(report); got != c.want || strings.Contains(report.Text(true), "Content filter: ") != c.unfiltered {
			t.Errorf("%s: %s, want %s:\n%s", name, got, c.want, report.Text(true))
		}
	}
}
