package review

import (
	"slices"
	"strings"
	"testing"

	"github.com/postroad/postroad/node/mail"
	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
	"github.com/postroad/postroad/store/directory"
)

func ruleFor(name, match, rest string) string {
	return "{kind: MailRule, name: " + name + ", spec: {match: '" + match + "', action: " + rest + "}}\n"
}

func gateway(name, more string) string {
	return connector(name, `addressSpaces: ["SMTP:*;90"], smartHosts: [`+name+`.test]`+more)
}

func TestWeakeningARequireRuleIsALoss(t *testing.T) {
	const match = "sender = @a.test and recipient != @b.test"
	rule := func(match, fields string) string { return ruleFor("finance", match, "require, "+fields) }
	const both = "connectors: [dlp, ams], tls: verified"
	for change, want := range map[string]string{
		"delete MailRule finance":                                                     "ends MailRule/finance, so its mail no longer needs connector dlp or ams and tls verified",
		ruleFor("finance", match, "hold"):                                             "ends MailRule/finance, so its mail no longer needs connector dlp or ams and tls verified",
		rule(match, "connectors: [dlp, ams], tls: required"):                          "weakens MailRule/finance: its mail no longer needs tls verified",
		rule(match, "connectors: [dlp, ams]"):                                         "weakens MailRule/finance: its mail no longer needs tls verified",
		rule(match, "tls: verified"):                                                  "weakens MailRule/finance: its mail may take any connector",
		rule(match, "connectors: [dlp, internet], tls: verified"):                     "weakens MailRule/finance: its mail may also take connector internet",
		rule(match+" and size > 1000", both):                                          "weakens MailRule/finance: its new match may leave mail out",
		rule("sender = @c.test and recipient != @b.test", both):                       "weakens MailRule/finance: its new match may leave mail out",
		rule("sender = @c.test", "tls: verified"):                                     "weakens MailRule/finance: its mail may take any connector, and its new match may leave mail out",
		rule(match, "connectors: [dlp], tls: verified"):                               "",
		rule(match, both+", reason: audit"):                                           "",
		rule("sender = @a.test", both):                                                "",
		rule("("+match+") or sender = @c.test", both):                                 "",
		rule("recipient != @b.test and sender = @a.test", both):                       "",
		rule("(sender = @a.test or sender = @c.test) and recipient != @b.test", both): "",
		"delete MailRule finance\n" + ruleFor("renamed", match, "require, "+both):     "",
	} {
		stored := objects{}
		stored.apply(t, relay+"\n"+gateway("dlp", "")+gateway("ams", "")+rule(match, both))
		got := marked(review(t.Context(), Request{Stored: stored.inMemory(), Changes: stored.apply(t, change)}, []check{{run: (*comparison).weakenedRules}}))
		if want == "" && got != nil || want != "" && !slices.Equal(got, []string{"!this change " + want}) {
			t.Errorf("%s: got %q, want %q", change, got, want)
		}
	}
}

func TestARuleThatNoConnectorCanSatisfyIsNamed(t *testing.T) {
	rule := ruleFor("finance", "recipient = @bank.test", "require, connectors: [dlp]")
	narrow := connector("dlp", `addressSpaces: ["SMTP:other.test"], smartHosts: [dlp.test]`)
	for _, c := range []struct {
		setup, change string
		named         bool
	}{{narrow, rule, true}, {gateway("dlp", "") + rule, narrow, true}, {gateway("dlp", "") + rule, gateway("dlp", ", disabled: true"), true}, {gateway("dlp", ""), rule, false}} {
		stored := objects{}
		stored.apply(t, relay+"\n"+c.setup)
		got := strings.Join(Of(t.Context(), Request{Stored: stored.inMemory(), Changes: stored.apply(t, c.change)}).Texts(), "\n")
		if strings.Contains(strings.ToLower(got), "mailrule/finance: connectors: no connector can satisfy") != c.named {
			t.Errorf("%s: got %q", c.change, got)
		}
	}
}

// The queued message and the recent client's mail are both 2 MiB from ada@example.test to pat@partner.test.
func TestTheExitsThatMailMayTake(t *testing.T) {
	const (
		ada     = "sender = ada@example.test"
		secret  = "header.subject ~ *secret*"
		dlpDown = " during the present outage (SMTPConnector/dlp is down)"
		waits   = "!this change holds the mail of 1 recent client: 10.0.0.7, because it has no permitted route that works"
		tls     = `addressSpaces: ["SMTP:partner.test"], smartHosts: [mx.partner.test], tls: verified`
	)
	var (
		dlp, ams = gateway("dlp", ""), connector("ams", `addressSpaces: ["SMTP:*;95"], smartHosts: [ams.test]`)
		finance  = ruleFor("finance", ada, "require, connectors: [dlp]")
		either   = ruleFor("finance", ada, "require, connectors: [dlp, ams]")
		scan     = ruleFor("scan", ada, "redirect, to: 'connector:dlp'")
		partner  = connector("partner", tls)
		small    = ", restrictions: {maxMessageSize: 1MiB}"
	)
	for name, c := range map[string]struct {
		setup, change string
		links         []string
		on            string
		rule, pinned  string // the require rule and the redirect of the queue
		byHand        bool
		passed        string
		want          []string
	}{
		"a new rule": {setup: dlp + partner, change: finance, on: "branch",
			want: []string{"this change sends 1 queued message through SMTPConnector/dlp instead of SMTPConnector/partner"}},
		"a rule for other mail": {setup: dlp, change: ruleFor("finance", "sender = @other.test", "require, connectors: [dlp]")},
		"a rule for TLS":        {change: ruleFor("finance", ada, "require, tls: verified")},
		"mail that it moves meets the other rules again": {setup: ruleFor("old", "age > 1h", "bounce"), change: ruleFor("finance", ada, "require, tls: verified"),
			want: []string{"!this change bounces 1 queued message by MailRule/old"}},
		"other mail does not":      {setup: ruleFor("old", "age > 1h", "bounce"), change: ruleFor("finance", "sender = @other.test", "require, tls: verified")},
		"mail that has passed dlp": {setup: dlp, change: finance, passed: "dlp"},
		"a rule whose exit is down": {setup: dlp, links: []string{"down dlp"}, change: finance,
			want: []string{waits + dlpDown + " (MailRule/finance)", "!this change holds 1 queued message under MailRule/finance without a working route" + dlpDown,
				"this change may send 1 queued message through SMTPConnector/dlp instead of SMTPConnector/internet once all connectors work again"}},
		"a rule whose exit is too small": {setup: gateway("dlp", small), change: finance,
			want: []string{waits + " (MailRule/finance)", "!this change holds 1 queued message under MailRule/finance without a working route"}},
		"two rules without a common exit": {setup: dlp + ams + finance, rule: "finance", change: ruleFor("legal", ada, "require, connectors: [ams]"),
			want: []string{waits + " (MailRule/finance and MailRule/legal)", "!this change holds 1 queued message under MailRule/finance and MailRule/legal without a working route"}},
		"the rule is deleted": {setup: dlp + finance, rule: "finance", links: []string{"down dlp"}, change: "delete MailRule finance",
			want: []string{"!this change sends 1 queued message through SMTPConnector/internet instead of SMTPConnector/dlp"}},
		"a partner takes no protected mail": {setup: dlp + finance, rule: "finance", change: partner},
		"a backup takes no protected mail":  {setup: dlp + finance, rule: "finance", change: ams},
		"a second exit is permitted": {setup: dlp + ams + finance, rule: "finance", change: either,
			want: []string{"this change may send 1 queued message through SMTPConnector/ams if SMTPConnector/dlp fails"}},
		"the working exit is drained": {setup: dlp + ams + either, rule: "finance", links: []string{"down dlp"},
			change: connector("ams", `addressSpaces: ["SMTP:*;95"], smartHosts: [ams.test], drain: hard`),
			want:   []string{waits + dlpDown + " (MailRule/finance)", "!this change holds 1 queued message under MailRule/finance without a working route" + dlpDown}},
		"the queue knows a rule for headers": {setup: dlp + ruleFor("finance", secret, "require, connectors: [dlp]"), rule: "finance", on: "branch",
			change: gateway("dlp", ", drain: hard"), want: []string{"this change holds 1 queued message under MailRule/finance until a drain ends"}},
		"a new rule for headers": {setup: dlp, change: ruleFor("finance", secret, "require, connectors: [dlp]"),
			want: []string{"MailRule/finance may also act on queued mail, but it tests something that a review does not read"}},

		"the gateway of a redirect is drained": {setup: dlp + scan, pinned: "dlp", change: gateway("dlp", ", drain: hard"),
			want: []string{waits + " (MailRule/scan)", "this change holds 1 queued message until a drain ends"}},
		"a redirect to a gateway that is down": {setup: dlp, links: []string{"down dlp"}, change: scan, on: "branch",
			want: []string{waits + dlpDown + " (MailRule/scan)", "!this change holds 1 queued message without a working route" + dlpDown,
				"this change may send 1 queued message through SMTPConnector/dlp instead of SMTPConnector/internet once all connectors work again"}},
		"the redirect is deleted": {setup: dlp + scan, pinned: "dlp", change: "delete MailRule scan", on: "branch",
			want: []string{"!this change sends 1 queued message through SMTPConnector/internet instead of SMTPConnector/dlp"}},
		"it no longer matches": {setup: dlp + scan, pinned: "dlp", change: ruleFor("scan", "sender = @other.test", "redirect, to: 'connector:dlp'"),
			want: []string{"!this change sends 1 queued message through SMTPConnector/internet instead of SMTPConnector/dlp"}},
		"it still matches":                  {setup: dlp + scan, pinned: "dlp", change: ruleFor("scan", "sender = @example.test", "redirect, to: 'connector:dlp'")},
		"an administrator's redirect stays": {setup: dlp + scan, pinned: "dlp", byHand: true, change: "delete MailRule scan"},
		"a redirect has no backup":          {setup: dlp + scan, pinned: "dlp", change: ams},
		"a size limit of a partner with TLS": {setup: partner, change: connector("partner", tls+small),
			want: []string{"!this change refuses 1 recent client: 10.0.0.7, with 552", "!this change holds 1 queued message without a working route"}},
		"the same with fallback": {setup: partner, change: connector("partner", tls+small+", fallback: less-specific"),
			want: []string{"!this change sends 1 queued message through SMTPConnector/internet instead of SMTPConnector/partner"}},
		"the connector of a relay is deleted": {setup: clientsMX("relay: {networks: [10.0.0.0/24], only: true}"), change: "delete SMTPConnector internet",
			want: []string{"!this change holds 1 queued message without a working route"}},
		"it gets another": {setup: clientsMX("relay: {networks: [10.0.0.0/24], only: true}") + "delete SMTPConnector internet", change: dlp,
			want: []string{"this change sends 1 queued message through SMTPConnector/dlp instead of waiting for a route"}},
		"a staging rule after a redirect": {setup: dlp + scan, pinned: "dlp", change: ruleFor("staging", ada, "redirect, to: qa@far.test"),
			want: []string{"!this change redirects 1 queued message to qa@far.test by MailRule/staging"}},
	} {
		t.Run(name, func(t *testing.T) {
			stored := objects{}
			stored.apply(t, relay+"\n"+clientsMX(officeRelay)+c.setup)
			queues := queueUp(t, stored, []waiting{{on: c.on, adjust: func(_ *mail.Envelope, q *queuev1.SampledQueue, _ *queuev1.SampledEntry) {
				q.RequireRules, q.PassedConnectors = strings.Fields(c.rule), strings.Fields(c.passed)
				if c.pinned != "" {
					connector, redirected, byRule := stored.guid(t, directory.KindSMTPConnector, c.pinned), mail.NoDetour(), mail.ByRule()
					q.Connector, q.Visited = connector[:], [][]byte{redirected[:]}
					if !c.byHand {
						q.Visited = append(q.Visited, byRule[:])
					}
				}
			}}})
			clients := sessionsAtMail(sessionFrom("10.0.0.7", func(s *trackingv1.ClientSession) {
				s.Sender, s.Recipients = "ada@example.test", []*trackingv1.SessionRecipient{{Address: "pat@partner.test", Size: 2 << 20}}
			}))
			clients.Nodes = &queuedOn{queues: queues}
			req := Request{Stored: stored.inMemory(), Links: stored.linkState(t, c.links...), Nodes: clients, Changes: stored.apply(t, c.change), Undo: func() string { return "" }}
			got := marked(review(t.Context(), req, []check{{run: (*comparison).recentClients}, {run: (*comparison).queuedMail}}))
			if !slices.EqualFunc(got, c.want, strings.HasPrefix) {
				t.Errorf("got  %q\nwant %q", got, c.want)
			}
		})
	}
}
