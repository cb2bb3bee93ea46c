package replay

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/postroad/postroad/migration/maillog"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/document"
)

// organization is testdata/sites.yaml with some objects laid over it.
func organization(t testing.TB, changes ...string) *Organization {
	t.Helper()
	base, _, err := document.DecodeFiles([]string{"testdata/sites.yaml"}, nil)
	if err != nil {
		t.Fatal(err)
	}
	var more []*directory.Object
	if len(changes) > 0 {
		if more, _, err = document.DecodeFiles([]string{"-"}, strings.NewReader(strings.Join(changes, "\n---\n"))); err != nil {
			t.Fatal(err)
		}
	}
	all, err := Complete(base, more)
	if err != nil {
		t.Fatal(err)
	}
	org, err := NewOrganization(all)
	if err != nil {
		t.Fatal(err)
	}
	return org
}

func start(t testing.TB, org *Organization, o Options) *Replay {
	t.Helper()
	o.Server = "relay"
	r, err := New(org, o)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func sent(host string, port int) maillog.Result {
	return maillog.Result{Fate: maillog.Sent, Host: host, Addr: netip.MustParseAddr("192.0.2.7"), Port: port}
}

func refused(text string) maillog.Result { return maillog.Result{Fate: maillog.Refused, Text: text} }

func as(final string, r maillog.Result) maillog.Result {
	r.Final = final
	return r
}

// logOf is one message for one recipient. An empty client is a local program.
func logOf(client, from, to string, results ...maillog.Result) *maillog.Message {
	m := &maillog.Message{Sender: from, Size: 1000, Complete: true}
	m.Client.Addr, _ = netip.ParseAddr(client)
	for _, r := range results {
		r.Recipient = to
		if r.Final == "" {
			r.Final = to
		}
		m.Results = append(m.Results, r)
	}
	return m
}

func with(m *maillog.Message, change func(*maillog.Message)) *maillog.Message {
	change(m)
	return m
}

// verdictOf is "same", or the kind and code of the only cause.
func verdictOf(r *Report) (string, *Cause) {
	for _, c := range slices.Concat(r.Differences, r.Open) {
		return fmt.Sprint(c.Kind, " ", c.Code), c
	}
	return "same", &Cause{}
}

func TestVerdicts(t *testing.T) {
	const lan, stranger, from, to = "10.1.0.1", "203.0.113.9", "a@example.test", "x@example.com"
	provider := sent("SMTP.provider.example", 587)
	mailbox := maillog.Result{Fate: maillog.Delivered}
	account := func(name string, tls maillog.Answer) func(*maillog.Message) {
		return func(m *maillog.Message) {
			m.Client.Account = name
			m.Client.SignedIn = true
			m.Client.Port = 587
			m.Client.TLS = tls
		}
	}
	port := func(n int) func(*maillog.Message) { return func(m *maillog.Message) { m.Client.Port = n } }
	size := func(n int64) func(*maillog.Message) { return func(m *maillog.Message) { m.Size = n } }
	org := organization(t)
	for name, c := range map[string]struct {
		m          *maillog.Message
		want, says string
	}{
		"over two servers":         {logOf(lan, from, to, provider), "same", ""},
		"relay":                    {logOf("10.9.0.1", from, to, provider), "stopped relay", "relay.networks of VirtualServer/smtp"},
		"refused by both":          {logOf(stranger, from, to, refused("454 4.7.1 Relay access denied")), "same", ""},
		"relays now":               {logOf(lan, from, to, refused("454 4.7.1 Relay access denied")), "let_through relay", "out of relay.networks"},
		"routing by a stranger":    {logOf(stranger, from, "ada+x%y.test@example.test", mailbox), "stopped sender_routing", "Recipient"},
		"routing refused by both":  {logOf(stranger, from, "ada+x%y.test@example.test", refused("454 4.7.1 Relay access denied")), "same", ""},
		"another host":             {logOf(lan, from, to, sent("old.example", 587)), "elsewhere host", `["old.example:587"]`},
		"another port":             {logOf(lan, from, to, sent("smtp.provider.example", 25)), "elsewhere host", ""},
		"only an address":          {logOf(lan, from, to, sent("", 587)), "not_judged dns", ""},
		"MX":                       {logOf(lan, from, "x@partner.example", sent("mx.partner.example", 25)), "not_judged dns", "--dns"},
		"MX is never a literal":    {logOf(lan, from, "x@partner.example", sent("192.0.2.7", 25)), "elsewhere host", ""},
		"connector by sender":      {logOf(lan, "a@shop.example", to, sent("any.example", 25)), "same", ""},
		"sender is rewritten":      {logOf(lan, "a@old.example", to, sent("any.example", 25)), "same", ""},
		"recipient is rewritten":   {logOf(lan, from, "x@old.example", as("x@shop.example", provider)), "same", ""},
		"alias is missing":         {logOf(lan, from, to, as("y@example.com", provider)), "elsewhere address", ""},
		"group":                    {logOf(stranger, from, "team@example.test", as("bob@example.com", provider), as("ada@old", mailbox)), "same", ""},
		"group has grown":          {logOf(stranger, from, "team@example.test", as("ada@example.test", mailbox)), "elsewhere additional_address", ""},
		"unknown recipient":        {logOf(stranger, from, "eve@example.test", mailbox), "stopped unknown_recipient", "import"},
		"bounced, now refused":     {logOf(lan, from, "eve@example.test", maillog.Result{Fate: maillog.Bounced}), "same", ""},
		"shared port":              {logOf("10.2.0.9", "scanner", to, provider), "same", ""},
		"sender without a domain":  {logOf(lan, "scanner", to, provider), "stopped syntax", "oldDevices.senderDomain"},
		"nobody listens":           {with(logOf(lan, from, to, provider), port(465)), "stopped no_listener", `":465"`},
		"not among the clients":    {with(logOf(lan, from, to, provider), port(2525)), "stopped clients", ""},
		"port is not in the log":   {logOf("10.3.0.1", from, to, provider), "not_judged port", "--port"},
		"port is in the log":       {with(logOf("10.3.0.1", from, to, provider), port(25)), "stopped relay", ""},
		"account":                  {with(logOf(stranger, "erp@example.test", to, provider), account(`CORP\erp`, maillog.Yes)), "same", ""},
		"account is missing":       {with(logOf(stranger, from, to, provider), account("crm", maillog.Yes)), "stopped auth_failed", "Create an Account"},
		"send as":                  {with(logOf(stranger, from, to, provider), account("erp", maillog.Yes)), "stopped send_as", "sendAs"},
		"no TLS":                   {with(logOf(stranger, from, to, provider), account("erp", maillog.No)), "stopped tls_required", ""},
		"account is not named":     {with(logOf(stranger, from, to, refused("554 5.7.1 Access denied")), account("", maillog.Yes)), "not_judged account", ""},
		"too large":                {with(logOf(lan, from, to, provider), size(2<<20)), "stopped size", ""},
		"rule after the content":   {with(logOf(lan, from, to, provider), size(600<<10)), "stopped mail_rule", "MailRule/big"},
		"rule at MAIL":             {logOf(lan, "junk@example.org", to, provider), "stopped mail_rule", "MailRule/junk"},
		"rule and local program":   {logOf("", "junk@example.org", to, provider), "stopped mail_rule", "bounced"},
		"rule of a later server":   {logOf(lan, from, "late@example.com", provider), "stopped mail_rule", "held"},
		"rule with an address":     {logOf(lan, from, "moved@example.com", provider), "elsewhere address", "MailRule/moved"},
		"rule with a host":         {logOf(lan, from, "scan@example.com", sent("scanner.example.test", 10025)), "same", ""},
		"discarded by both":        {logOf(lan, from, "void@example.com", maillog.Result{Fate: maillog.Discarded}), "same", ""},
		"no longer discarded":      {logOf(lan, from, to, maillog.Result{Fate: maillog.Discarded}), "let_through not_delivered", "action: discard"},
		"root of the host":         {logOf("", "root@relay.example.test", "root", mailbox), "same", ""},
		"block list":               {logOf(stranger, from, "ada@example.test", refused("554 5.7.1 Client host blocked using list.example")), "not_judged block_list", ""},
		"no block list":            {logOf("10.2.0.9", from, to, refused("554 5.7.1 Client host blocked using list.example")), "let_through block_list", ""},
		"content":                  {logOf(lan, from, to, maillog.Result{Fate: maillog.Refused, ByContent: true}), "not_judged content", ""},
		"greylisting":              {logOf(lan, from, to, refused("450 4.2.0 Greylisted")), "not_judged temporary", ""},
		"refused before RCPT":      {logOf(lan, "", "", refused("554 5.7.1 Access denied")), "not_judged no_recipient", ""},
		"both refuse before RCPT":  {logOf(lan, "junk@example.org", "", refused("554 5.7.1 Access denied")), "same", ""},
		"log without the next hop": {logOf(lan, from, to, maillog.Result{}), "not_judged no_next_hop", ""},
	} {
		r := start(t, org, Options{})
		r.Add(t.Context(), c.m)
		r.Add(t.Context(), c.m) // above the rate limit
		report := r.Report(maillog.Summary{})
		got, cause := verdictOf(report)
		if got != c.want || !strings.Contains(cause.Text+cause.Cure, c.says) || max(report.Same, cause.Recipients) != 2 {
			t.Errorf("%s: %s, want %s with %q:\n%s", name, got, c.want, c.says, report.Text(true))
		}
	}
}

func TestForgottenSmartHost(t *testing.T) {
	org := organization(t, `{kind: SMTPConnector, name: provider, spec: {routingGroup: dmz, addressSpaces: ["*"]}}`)
	for deliveries, want := range map[string]string{
		"a.example=isp b.example=isp c.example=isp":              "elsewhere host",
		"a.example=mx b.example=mx c.example=mx d.example=other": "not_judged dns",
		"a.example=mx x.a.example=mx y.a.example=mx":             "not_judged dns",
	} {
		r := start(t, org, Options{})
		for delivery := range strings.FieldsSeq(deliveries) {
			domain, host, _ := strings.Cut(delivery, "=")
			r.Add(t.Context(), logOf("10.1.0.1", "a@example.test", "x@"+domain, sent(host+".example.net", 25)))
		}
		r.Report(maillog.Summary{}) // changes nothing
		report := r.Report(maillog.Summary{})
		if got, _ := verdictOf(report); got != want || report.Different+report.NotJudged != report.Recipients ||
			(report.Different > 0) != (want == "elsewhere host") || report.Devices[0].Different != report.Different {
			t.Errorf("%s: %s, want %s:\n%s", deliveries, got, want, report.Text(true))
		}
	}
}

func TestPresetsNameTheirHosts(t *testing.T) {
	const gmail, connector = "preset: gmail, credentials: {user: a@example.test, passwordFile: /p}", "preset: microsoft365-connector, tenantDomain: example.test"
	for _, c := range []struct {
		spec string
		old  maillog.Result
		want string
	}{
		{gmail, sent("smtp.gmail.com", 587), "same"},
		{gmail, sent("smtp.office365.com", 587), "elsewhere host"},
		{connector, sent("example-test.mail.protection.outlook.com", 25), "same"},
		{connector, sent("smtp.office365.com", 587), "elsewhere host"},
	} {
		r := start(t, organization(t, `{kind: SMTPConnector, name: provider, spec: {routingGroup: dmz, addressSpaces: ["*"], `+c.spec+`}}`), Options{})
		r.Add(t.Context(), logOf("10.1.0.1", "a@example.test", "x@example.com", c.old))
		report := r.Report(maillog.Summary{})
		if got, _ := verdictOf(report); got != c.want {
			t.Errorf("%s: %s, want %s:\n%s", c.spec, got, c.want, report.Text(true))
		}
	}
}

func TestUncheckedIsNamed(t *testing.T) {
	r := start(t, organization(t), Options{})
	r.Add(t.Context(), logOf("10.1.0.1", "a@example.test", "x@example.com", sent("smtp.provider.example", 587)))
	got := strings.Join(r.Report(maillog.Summary{}).Unchecked, "\n")
	for _, want := range []string{"MailRule/lottery", "block lists of VirtualServer/smtp", "rate limits of VirtualServer/smtp"} {
		if !strings.Contains(got, want) {
			t.Errorf("no %q in\n%s", want, got)
		}
	}
}

// With two configurations, the log's own outcome does not count.
func TestChange(t *testing.T) {
	before := organization(t)
	for change, want := range map[string]string{
		`{kind: MailRule, name: other, spec: {match: "sender = b@example.test", action: hold}}`:                                "same",
		`{kind: VirtualServer, name: smtp, spec: {server: relay, senderPolicy: {refuseOwnDomains: false}}}`:                    "stopped relay",
		`{kind: SMTPConnector, name: provider, spec: {routingGroup: dmz, addressSpaces: ["*"]}}`:                               "elsewhere host",
		`{kind: MailRule, name: out, spec: {action: rewrite, stage: departure, addresses: [{to: devices@example.test}]}}`:      "elsewhere sender",
		`{kind: MailRule, name: over, spec: {match: "sender = a@example.test", action: redirect, to: "connector:direct"}}`:     "stopped no_route", // the rule binds mail outside its address space too
		`{kind: SMTPConnector, name: provider, spec: {routingGroup: dmz, addressSpaces: [example.org], smartHosts: [a.test]}}`: "elsewhere host",
	} {
		r := start(t, organization(t, change), Options{Before: before})
		r.Add(t.Context(), logOf("10.1.0.1", "a@example.test", "x@example.com", maillog.Result{Fate: maillog.Bounced}))
		report := r.Report(maillog.Summary{})
		if got, _ := verdictOf(report); got != want {
			t.Errorf("%s: %s, want %s:\n%s", change, got, want, report.Text(true))
		}
	}
}

// The queues deliver a message as it is if its first rule would redirect it to its own recipient.
func TestSpentRedirectionEndsTheSearch(t *testing.T) {
	r := start(t, organization(t,
		`{kind: MailRule, name: a1, spec: {match: "sender = a@example.test", action: redirect, to: x@example.com}}`,
		`{kind: MailRule, name: a2, spec: {match: "sender = a@example.test", action: hold}}`), Options{Before: organization(t)})
	r.Add(t.Context(), logOf("10.1.0.1", "a@example.test", "x@example.com", maillog.Result{Fate: maillog.Bounced}))
	report := r.Report(maillog.Summary{})
	if got, _ := verdictOf(report); got != "same" {
		t.Error(report.Text(true))
	}
}

func TestReportIsBounded(t *testing.T) {
	const n = 3 * maxSubjects
	r := start(t, organization(t), Options{})
	for i := range n {
		r.Add(t.Context(), logOf("10.1.0.1", "a@example.test", "x@example.com", sent(fmt.Sprint("host", i), 26)))
		r.Add(t.Context(), logOf("10.1.0.1", "a@example.test", fmt.Sprintf("u%d@example.test", i), maillog.Result{Fate: maillog.Delivered}))
		if i%10 == 0 {
			r.Add(t.Context(), logOf("10.1.0.1", "a@example.test", "often@example.test", maillog.Result{Fate: maillog.Delivered}))
		}
	}
	report := r.Report(maillog.Summary{})
	sum := int64(0)
	for _, c := range report.Differences {
		sum += c.Recipients
	}
	first := report.Differences[0]
	if len(report.Differences) > maxCauses+1 || sum != report.Different || len(first.counts) > maxSubjects || !first.More || first.Most[0] != (Count{"often@example.test", n / 10}) {
		t.Errorf("%d causes with %d of %d recipients; the first has %v", len(report.Differences), sum, report.Different, first.Most[:3])
	}
}

func BenchmarkAdd(b *testing.B) {
	r := start(b, organization(b), Options{})
	m := logOf("10.1.0.1", "a@example.test", "x@example.com", sent("smtp.provider.example", 587))
	for b.Loop() {
		r.Add(b.Context(), m)
	}
}
