package rewrite_test

import (
	"testing"
	"time"

	"github.com/postroad/postroad/node/mail/rewrite"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// withPolicy returns the rule of a relay with more settings, and the policy of a connector.
func withPolicy(t *testing.T, more string, c rewrite.Connector, allow ...string) rewrite.Set {
	t.Helper()
	base, bad := compile(t, rewrite.SenderRule, `match: "connector = internet" keep_in_reply_to: true reports_to: "desk@example.test" `+more+oneAddress)
	policy, worse := rewrite.Set{base}.CompilePolicy(&directoryv1.ConnectorSenderPolicy{Allow: allow}, c)
	if bad != nil || policy == nil {
		t.Fatal(bad, worse)
	}
	return rewrite.Set{base, policy}
}

func TestASenderPolicy(t *testing.T) {
	const (
		devices, billing, php = "devices@example.test", "billing@example.test", "www-data@web1.local"
		own, other            = "From: <" + billing + ">\n", "From: <" + php + ">\n"
		replaced, signature   = "From: <" + devices + ">\n", "DKIM-Signature: v=1\n"
		toOwn, toOther        = "Reply-To: <" + billing + ">\n", "Reply-To: <" + php + ">\n"
	)
	internet := rewrite.Connector{Name: "internet", Mailbox: "login@example.test"}
	open := withPolicy(t, "", internet, "@Example.test", "@*.apps.test")
	edited := withPolicy(t, `addresses {address: "root@db.local" to: "dba@example.test"} `, internet, "@example.test")
	ses := withPolicy(t, "", rewrite.Connector{Name: "ses", AcceptsDomain: true, VerifiesFrom: true})
	google := withPolicy(t, "", rewrite.Connector{Name: "google", AcceptsDomain: true})
	shop := withPolicy(t, "", rewrite.Connector{Name: "shop", Mailbox: "a@shop.test", Reserved: true})
	for name, c := range map[string]struct {
		set                                       rewrite.Set
		client, from, head, sender, want, mailbox string
	}{
		"only From is permitted":         {open, "", php, own, devices, own, billing},
		"only the envelope is permitted": {open, "", billing, other, billing, replaced + toOther, devices},
		"a subdomain":                    {open, "", "a@x.y.apps.test", own, "a@x.y.apps.test", own, billing},
		"the parent of subdomains":       {open, "", "a@apps.test", own, devices, own, billing},
		"a broken From":                  {open, "", billing, "From: a@b.local <" + billing + ">\n", billing, `From: "a@b.local" <` + billing + ">\n", billing},
		"no From":                        {open, "", billing, "Subject: a\n", billing, "Subject: a\n" + own, billing},
		"an untrusted client":            {open, "untrusted", php, own, php, own, ""},
		"a user at a mailbox":            {open, "user", php, other, devices, replaced + toOther, devices},
		"another entry of the rule":      {edited, "", "root@db.local", own, "dba@example.test", own, billing},
		"a backup":                       {ses, "", billing, own, devices, replaced + toOwn, devices},
		"a user at a backup":             {ses, "user", billing, own, billing, own, ""},
		"a device account at a backup":   {ses, "user", php, other, devices, replaced + toOther, devices},
		"a bounce":                       {ses, "system", "", replaced, devices, replaced, devices},
		"signed mail":                    {ses, "", billing, signature + own, billing, signature + own, ""},
		"signed, and From is verified":   {ses, "", billing, signature + other, billing, signature + replaced + toOther, devices},
		"signed, and From is free":       {google, "", billing, signature + other, billing, signature + other, ""},
		"signed in another domain":       {google, "", php, signature + other, devices, signature + replaced + toOther, devices},
		"a second tenant":                {shop, "", php, own, "a@shop.test", "From: <a@shop.test>\n" + toOwn, "a@shop.test"},
	} {
		m := message(t, c.from, c.head, "pat@partner.test")
		m.Connector = c.set[1].Policy.Connector
		m.Envelope.Trusted = c.client == ""
		m.Envelope.System = c.client == "system"
		if c.client == "user" {
			m.Envelope.Account = "app"
		}
		res := c.set.Apply(rewrite.Departure, m)
		if res.Sender.String() != c.sender || text(res.Header) != c.want || res.Mailbox.String() != c.mailbox {
			t.Errorf("%s: got <%s>, %q and the mailbox <%s>", name, res.Sender, text(res.Header), res.Mailbox)
		}
		if res.HeaderChanged() != (c.head != c.want) || res.ReportsTo.IsZero() != (c.from == c.sender || m.Connector == "shop") {
			t.Errorf("%s: bounces go to <%s> after the steps %v", name, res.ReportsTo, res.Steps)
		}
		m.Connector = "partner"
		if steps := c.set.Apply(rewrite.Departure, m).Steps; steps != nil {
			t.Errorf("%s: on another connector, the steps are %v", name, steps)
		}
	}
}

func TestASecondTenantDoesNotBorrowTheAddressOfTheFirst(t *testing.T) {
	set := withPolicy(t, "", rewrite.Connector{Name: "internet"})
	if rule, _ := set.CompilePolicy(nil, rewrite.Connector{Name: "shop", Reserved: true}); rule != nil {
		t.Errorf("the policy %s", rule.Policy)
	}
}

func TestFaultsOfASenderPolicy(t *testing.T) {
	for _, spec := range []*directoryv1.ConnectorSenderPolicy{
		{ReplaceWith: "@example.test"}, {ReplaceWith: "postmaster"}, {ReportsTo: "a b"},
		{Allow: []string{"example.test"}}, {Allow: []string{"*"}}, {Allow: []string{""}}, {Allow: []string{"@"}}, {Allow: []string{"@*."}},
	} {
		if rule, bad := rewrite.Set(nil).CompilePolicy(spec, rewrite.Connector{Mailbox: "a@example.test"}); rule != nil || len(bad) != 1 {
			t.Errorf("%v has the faults %v", spec, bad)
		}
	}
}

func TestAPolicyKeepsTheEditsOfTheSenderRule(t *testing.T) {
	const own, devices = "app@apps.test", "devices@example.test"
	const all = `match: "connector = internet" `
	for name, c := range map[string]struct {
		rule, connector, replaceWith, sender, author string
	}{
		"exempt sender":        {`match: "connector = internet and sender != @apps.test" `, "internet", devices, own, own},
		"other sender":         {`match: "connector = internet and sender != @other.test" `, "internet", "", devices, devices},
		"exempt client":        {`match: "connector = internet and client = 203.0.113.9" `, "internet", "", own, own},
		"only the envelope":    {all + `fields: "sender" `, "internet", "", devices, own},
		"another server":       {all + `servers: "elsewhere" `, "internet", "", own, own},
		"expired":              {all, "internet", "", own, own},
		"expired, own address": {all, "internet", devices, devices, devices},
		"backup":               {`match: "connector = internet and sender != @apps.test" `, "ses", "", devices, devices},
		"backup, users spared": {`match: "connector = internet and submitter != user" `, "ses", "", own, own},
	} {
		m := message(t, own, "From: <"+own+">\n", "pat@partner.test")
		m.Connector = c.connector
		m.Envelope.Account = "app"
		m.Now = time.Unix(1e9, 0)
		base, bad := compile(t, rewrite.SenderRule, c.rule+oneAddress)
		if c.rule == all {
			base.Until = m.Now
		}
		spec := &directoryv1.ConnectorSenderPolicy{ReplaceWith: c.replaceWith}
		policy, worse := rewrite.Set{base}.CompilePolicy(spec, rewrite.Connector{Name: c.connector, AcceptsDomain: true})
		if bad != nil || policy == nil {
			t.Fatal(name, bad, worse)
		}
		res := rewrite.Set{base, policy}.Apply(rewrite.Departure, m)
		if res.Sender.String() != c.sender || text(res.Header[:1]) != "From: <"+c.author+">\n" {
			t.Errorf("%s: got <%s> and %q", name, res.Sender, text(res.Header))
		}
	}
}

func TestAReservedConnectorInheritsReportsToOnlyIfTheRuleNamesIt(t *testing.T) {
	for name, want := range map[string]string{"internet": "desk@example.test", "shop": ""} {
		set := withPolicy(t, "", rewrite.Connector{Name: name, Mailbox: "a@shop.test", Reserved: true})
		if got := set.PolicyOf(name).ReportsTo.String(); got != want {
			t.Errorf("%s: bounces go to <%s>, want <%s>", name, got, want)
		}
	}
}
