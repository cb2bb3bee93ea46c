package pipeline

import (
	"io"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/postroad/postroad/internal/testnode"
	"github.com/postroad/postroad/node/border/mailrule"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/codec"
	"github.com/postroad/postroad/node/mail/rewrite"
	"github.com/postroad/postroad/node/outbound/deliver"
	"github.com/postroad/postroad/node/outbound/dsn"
)

const reportingOrganization = `
{kind: Organization, name: example, spec: {postmaster: chief@example.test}}
---
{kind: RecipientPolicy, name: default, spec: {domains: [{domain: example.test, shared: true}, {domain: own.test}, {domain: all.test}]}}
---
{kind: RoutingGroup, name: paris}
---
{kind: Server, name: paris-1, spec: {routingGroup: paris, fqdn: paris-1.example.test}}
---
{kind: VirtualServer, name: smtp, spec: {server: paris-1, bindings: ["127.0.0.1:2525"]}}
---
{kind: SMTPConnector, name: provider, spec: {routingGroup: paris, addressSpaces: ["SMTP:*"], smartHosts: [smtp.provider.test]}}
---
{kind: MailRule, name: one-sender, spec: {match: connector = provider, action: rewrite, addresses: [{to: devices@example.test}], reportsTo: desk@example.test}}
---
{kind: Recipient, name: scans, spec: {addresses: [scans@own.test], contact: {targetAddress: desk@example.test}}}
---
{kind: Recipient, name: cron, spec: {addresses: [cron@own.test], contact: {targetAddress: chief@example.test}}}
---
{kind: Recipient, name: rest, spec: {addresses: ["*@all.test"], contact: {targetAddress: office@example.test}}}
`

const salary = "The salary is high."

// sentReport is a report as the spool has it.
type sentReport struct {
	env  *mail.Envelope
	text string
}

func textOf(t *testing.T, r io.ReadCloser, err error) string {
	t.Helper()
	closed(t, err)
	defer r.Close()
	text, err := io.ReadAll(r)
	closed(t, err)
	return string(text)
}

// reportsOf returns the reports about some targets, by addressee.
func reportsOf(t *testing.T, p *Pipeline, kind dsn.Kind, env *mail.Envelope, text string, o mail.Outcome, targets ...mail.Target) map[string]sentReport {
	t.Helper()
	outcomes := make([]mail.Outcome, len(targets))
	for i := range outcomes {
		outcomes[i] = o
	}
	all, err := p.Reports.Report(kind, env, targets, outcomes, testnode.Content(text))
	closed(t, err)
	closed(t, p.Spool.Accept(all...))
	reports := map[string]sentReport{}
	for _, in := range all {
		e, err := codec.DecodeEnvelope(in.Envelope)
		closed(t, err)
		body, err := p.Spool.OpenBody(in.ID)
		to := e.Recipients[0].Address.String()
		if _, twice := reports[to]; twice {
			t.Errorf("%s gets two reports", to)
		}
		reports[to] = sentReport{e, textOf(t, body, err)}
	}
	return reports
}

func refusedAt(remote, reply string) mail.Outcome {
	r, _ := mail.ParseReply(reply)
	o := mail.FromReply(r, remote)
	o.Exit = "provider"
	return o
}

func TestWhoSeesTheTextOfABouncedScan(t *testing.T) {
	p := pipelineOf(t, reportingOrganization)
	address := func(s string) mail.Address { return target(t, s).Address }
	const bo, desk = "bo@example.test", "desk@example.test"
	from := func(s string) mail.Envelope { return mail.Envelope{From: address(s), Trusted: true} }
	atArrival := func(original, reportsTo string) mail.Envelope {
		e := from("devices@example.test")
		e.ReportsTo, _ = mail.ParseAddress(reportsTo)
		if original != "" {
			e.RewriteTrail = (&rewrite.Result{Sender: e.From, Steps: make([]rewrite.Step, 1)}).Trail(rewrite.Message{Sender: address(original)})
		}
		return e
	}
	type sees = map[string]bool
	for name, c := range map[string]struct {
		env  mail.Envelope
		want sees
	}{
		"a colleague":                   {from(bo), sees{bo: true, desk: false}},
		"a colleague, at arrival":       {atArrival(bo, desk), sees{bo: true, desk: false}},
		"the sender is forgotten":       {atArrival("", desk), sees{desk: false}},
		"a rule without reportsTo":      {atArrival("scan@mfp3.local", ""), sees{"devices@example.test": false}},
		"a device":                      {from("scan@mfp3.local"), sees{desk: false}},
		"a device without a mailbox":    {from("scan@own.test"), sees{desk: false}},
		"a device in a catch-all":       {from("scan@all.test"), sees{desk: false}},
		"an alias of the administrator": {from("scans@own.test"), sees{desk: false}},
		"an alias of the postmaster":    {from("cron@own.test"), sees{"cron@own.test": false, desk: false}},
		"the administrator's own scan":  {from(desk), sees{desk: true}},
		"a device without a sender":     {mail.Envelope{Trusted: true}, sees{"chief@example.test": false}},
	} {
		got := sees{}
		for to, r := range reportsOf(t, p, dsn.Failure, &c.env, "Subject: Payslip\r\n\r\n"+salary+"\r\n", refusedAt("", "550 5.1.1 No"), target(t, "typo@far.test")) {
			got[to] = strings.Contains(r.text, salary)
			if !strings.Contains(r.text, "Subject: Payslip") {
				t.Errorf("%s: %s gets no header", name, to)
			}
		}
		if !maps.Equal(got, c.want) {
			t.Errorf("%s: %v see the text, want %v", name, got, c.want)
		}
	}
}

// In a shared domain, only the provider knows that a device's sender has no mailbox.
func TestARefusedReportEndsIfTheAdministratorHasItsCopy(t *testing.T) {
	p := pipelineOf(t, reportingOrganization)
	const device = "scan@example.test"
	refused := refusedAt("", "550 5.1.1 No")
	for _, kind := range []dsn.Kind{dsn.Failure, dsn.Delay} {
		env := &mail.Envelope{From: target(t, device).Address, Trusted: true}
		first := reportsOf(t, p, kind, env, "Subject: Payslip\r\n\r\n"+salary+"\r\n", refused, target(t, "typo@far.test"))
		if len(first) != 2 {
			t.Fatalf("%s: %d reports, want 2", kind, len(first))
		}
		if notify := first[device].env.Recipients[0].Notify; notify != mail.NotifyNever {
			t.Errorf("%s: NOTIFY is %v, so the provider may return the report to the shared mailbox", kind, notify)
		}
		for to := range reportsOf(t, p, dsn.Failure, first[device].env, first[device].text, refused, target(t, device)) {
			t.Errorf("%s: %s hears that the report was refused", kind, to)
		}
	}
}

func TestThePostmasterSeesTheReasonsOfARefusedBounceButNoText(t *testing.T) {
	p := pipelineOf(t, reportingOrganization)
	ann := target(t, "ann@far.test")
	bounce := reportsOf(t, p, dsn.Failure, &mail.Envelope{From: ann.Address}, "Subject: Payslip\r\n\r\n"+salary+"\r\n",
		refusedAt("", "550 5.1.1 First reason"), target(t, "typo@far.test"))["ann@far.test"]
	notice := reportsOf(t, p, dsn.Failure, bounce.env, bounce.text, refusedAt("", "550 5.1.1 Second reason"), ann)["chief@example.test"].text
	for part, want := range map[string]bool{"First reason": true, "Second reason": true, "\r\nSubject: Payslip": true, salary: false} {
		if !strings.Contains(bounce.text, salary) || strings.Contains(notice, part) != want {
			t.Errorf("%q is shown: %v\n%s", part, !want, notice)
		}
	}
}

func TestAnUntrustedSenderSeesOnlyTheAddressThatItWroteTo(t *testing.T) {
	p := pipelineOf(t, reportingOrganization)
	ann, public, private := target(t, "ann@far.test").Address, target(t, "bob@own.test").Address, target(t, "hidden@home.test")
	private.Original, private.Notify = public.Original(), mail.NotifySuccess|mail.NotifyFailure|mail.NotifyDelay
	other := private
	other.Address.Local = "hidden2"
	accepted := []mail.Recipient{{Address: public}}
	passedOn := []mail.Recipient{{Address: private.Address, Original: private.Original}}
	redirected := mailrule.Redirection(&mail.Envelope{From: ann, Recipients: accepted}, mail.Target{Address: public}, private.Address)
	const text = "Received: from a by b\r\n\tfor <hidden@home.test>; Sat, 9 Jan 2027 12:00:00 +0000\r\nX-Envelope-To: hidden@home.test\r\n" +
		"To: hidden@home.test\r\nSubject: Offer\r\nMessage-ID: <1@far.test>\r\n\r\nHello\r\n"
	o := refusedAt("mx.home.test [192.0.2.7]:25", "550 5.2.2 <hidden@home.test> is full")
	o.Connector, o.Exit, o.Relayed = "to-home.test", "partner", true // No rule rewrites the sender at that exit.
	for name, c := range map[string]struct {
		env    mail.Envelope
		detail bool
	}{
		"accepted here": {env: mail.Envelope{From: ann, Recipients: accepted}},
		"accepted by another node": {env: mail.Envelope{From: ann, FromNode: mail.GUID{1},
			Recipients: []mail.Recipient{{Address: private.Address, Original: private.Original, OriginalTo: public}}}},
		"back from a scanner":  {env: mail.Envelope{From: ann, Scanned: true, Recipients: passedOn}},
		"redirected by a rule": {env: *redirected},
		"behind a gateway":     {env: mail.Envelope{From: ann, Trusted: true, Recipients: accepted}},
		"a forged colleague":   {env: mail.Envelope{From: target(t, "bo@example.test").Address, Recipients: accepted}},
		"a colleague":          {mail.Envelope{From: target(t, "cron@own.test").Address, Trusted: true, Recipients: accepted}, true},
		"an account":           {mail.Envelope{From: ann, Account: "ann", Recipients: accepted}, true},
		"the owner of a list":  {mail.Envelope{From: target(t, "cron@own.test").Address, Author: ann, Recipients: accepted}, true},
		"not forwarded":        {mail.Envelope{From: ann, Recipients: []mail.Recipient{{Address: private.Address}}}, true},
	} {
		targets := []mail.Target{private, other}
		if c.detail {
			targets = targets[:1]
		}
		for _, kind := range []dsn.Kind{dsn.Failure, dsn.Delay, dsn.Success} {
			got := reportsOf(t, p, kind, &c.env, text, o, targets...)[c.env.From.String()].text
			for _, word := range []string{"hidden", "home.test", "192.0.2.7"} {
				if strings.Contains(got, word) != c.detail {
					t.Errorf("%s, %s: %q is shown: %v\n%s", name, kind, word, !c.detail, got)
					break
				}
			}
			named := strings.Count(got, "Final-Recipient: rfc822; bob@own.test") == 1 && strings.Contains(got, "Message-ID: <1@far.test>")
			if !c.detail && (!named || kind == dsn.Failure && !strings.Contains(got, "Status: 5.2.2")) {
				t.Errorf("%s, %s: the report does not say what has happened to which mail:\n%s", name, kind, got)
			}
		}
	}
}

func departed(t *testing.T, p *Pipeline, env *mail.Envelope, to mail.Target, text string) (deliver.Outgoing, string) {
	t.Helper()
	out, err := p.settings(mail.Hop{Kind: mail.HopMX}).Rewrite(env, deliver.Outgoing{From: env.From, Targets: []mail.Target{to}, Content: testnode.Content(text)})
	closed(t, err)
	r, err := out.Content.Open()
	return out, textOf(t, r, err)
}

func TestTheNextHostConfirmsNoForwardedMailToAnUntrustedSender(t *testing.T) {
	p := pipelineOf(t, reportingOrganization)
	to := target(t, "hidden@home.test")
	to.Notify = mail.NotifySuccess | mail.NotifyFailure | mail.NotifyDelay
	ann, public := target(t, "ann@far.test").Address, []mail.Recipient{{Address: target(t, "bob@own.test").Address}}
	for _, c := range []struct {
		env  mail.Envelope
		want mail.Notify
	}{
		{mail.Envelope{From: ann, Recipients: public}, mail.NotifyFailure},
		{mail.Envelope{From: ann, Recipients: public, Account: "ann"}, to.Notify},
		{mail.Envelope{From: ann, Recipients: []mail.Recipient{{Address: to.Address}}}, to.Notify},
	} {
		if out, _ := departed(t, p, &c.env, to, "Subject: a\r\n\r\n"); out.Targets[0].Notify != c.want {
			t.Errorf("%+v: NOTIFY is %v, want %v", c.env, out.Targets[0].Notify, c.want)
		}
	}
}

func TestABounceToAnSRSAddressNamesNoPrivateAddress(t *testing.T) {
	p := pipelineOf(t, reportingOrganization)
	const returned = "Received: by mx.home.test for <hidden@home.test>; x\nReceived: by paris-1\n\tfor <bob@own.test>; x\nSubject: Offer\nMessage-ID: <1@far.test>\n\nHi\n"
	standard := func(fields string) string {
		return "From: mailer@home.test\nContent-Type: multipart/report; report-type=delivery-status; boundary=b\n\n--b\n\nhidden@home.test is full\n" +
			"--b\nContent-Type: message/delivery-status\n\nReporting-MTA: dns; mx.home.test\nOriginal-Envelope-Id: 4711\n\n" +
			"Final-Recipient: rfc822; hidden@home.test\n" + fields + "\n--b\nContent-Type: message/rfc822\n\n" + returned + "--b--\n"
	}
	const bob, id = "Final-Recipient: rfc822; bob@own.test", "Message-ID: <1@far.test>"
	const unclear = "may be a bounce"
	env := &mail.Envelope{From: target(t, "postmaster@home.test").Address, Recipients: []mail.Recipient{{Address: target(t, "SRS0=abcd=AB=far.test=ann@own.test").Address}}}
	for text, wants := range map[string][]string{
		standard("Original-Recipient: rfc822;team@own.test\nAction: failed\nStatus: 5.2.2\n"): {
			"Final-Recipient: rfc822; team@own.test", id, "Action: failed", "Status: 5.2.2", "Original-Envelope-Id: 4711"},
		standard("Original-Recipient: rfc822;hidden@home.test\nAction: delayed\nStatus: 4.4.1 (mx.home.test)\n"): {bob, id, "Action: delayed", "Status: 4.4.1"},
		"From: MAILER-DAEMON@home.test\n\n<hidden@home.test>: no mailbox\n\n--- Below is a copy.\n\n" + returned: {"bob@own.test", "<1@far.test>", unclear},
		"From: postmaster@home.test\n\nMail for hidden@home.test is delayed.\n":                                  {unclear},
		standard("Status: 4.4.1\n"): {unclear},
		standard("Action: delayed\nStatus: 4.4.1\n\nStatus: 5.2.2\nAction: Failed (full)\n\nAction: delivered\nStatus: 2.0.0\n"): {"Action: failed", "Status: 5.2.2"},
		"From: a@home.test\nX-Failed-Recipients: hidden@home.test\n\nNo.\n":                                                      {"Action: failed", "undisclosed"},
	} {
		out, got := departed(t, p, env, target(t, "ann@far.test"), strings.ReplaceAll(text, "\n", "\r\n"))
		if !out.From.IsZero() || strings.Contains(got, "Offer") {
			t.Errorf("the report has the sender %q, or the subject of what may be spam:\n%s", out.From, got)
		}
		if slices.Contains(wants, unclear) && strings.Contains(got, "Action:") {
			t.Errorf("the report claims a result:\n%s", got)
		}
		if strings.Contains(got, "hidden") || strings.Contains(got, "home.test") {
			t.Errorf("the address is shown in\n%s", got)
		}
		for _, want := range wants {
			if !strings.Contains(got, want) {
				t.Errorf("%q is missing in\n%s", want, got)
			}
		}
	}
	const reply = "From: hidden@home.test\r\nAuto-Submitted: auto-replied\r\n\r\nI am away.\r\n"
	if _, got := departed(t, p, env, target(t, "ann@far.test"), reply); got != reply {
		t.Errorf("a person's own reply has become\n%s", got)
	}
}

func TestTheNextHostConfirmsNoRewrittenRecipientToAnUntrustedSender(t *testing.T) {
	p := pipelineOf(t, reportingOrganization+`---
{kind: MailRule, name: moved, spec: {stage: departure, action: rewrite, fields: [recipient], addresses: [{address: bob@example.test, to: hidden@home.test}]}}
`)
	to := target(t, "bob@example.test")
	to.Notify = mail.NotifySuccess | mail.NotifyFailure
	env := &mail.Envelope{From: target(t, "ann@far.test").Address, Recipients: []mail.Recipient{{Address: to.Address}}}
	if out, _ := departed(t, p, env, to, "Subject: a\r\n\r\n"); out.Targets[0].Address.Local != "hidden" || out.Targets[0].Notify != mail.NotifyFailure {
		t.Errorf("the host gets %+v", out.Targets[0])
	}
}

func TestARefusalNamesOnlyTheAddressThatTheClientWrote(t *testing.T) {
	p := pipelineOf(t, reportingOrganization+`---
{kind: Recipient, name: old, spec: {addresses: [old@own.test], contact: {targetAddress: hidden@own.test}}}
---
{kind: Recipient, name: team, spec: {addresses: [team@own.test], group: {members: [old]}}}
`)
	for _, address := range []string{"old@own.test", "team@own.test", "nobody@own.test"} {
		to := target(t, address).Address
		atRcpt := p.precheck.Begin(&mail.Envelope{From: target(t, "ann@far.test").Address}, 0).Recipient(to)
		for _, o := range []*mail.Outcome{atRcpt, new(p.callOut(t.Context(), to))} {
			if o == nil || o.Status != mail.StatusUnknownUser || strings.Contains(o.Text, "hidden") || !strings.Contains(o.Text, address) {
				t.Errorf("%s: %+v", address, o)
			}
		}
	}
}
