package exchange_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/migration/convert"
	"github.com/postroad/postroad/node/mail/recode"
	"github.com/postroad/postroad/store/directory"
)

// message is a record of "field=value" pairs; header fields have a capital.
type message []string

func (m message) get(name string) (values []string) {
	for _, pair := range m {
		if value, ok := strings.CutPrefix(pair, name+"="); ok {
			values = append(values, value)
		}
	}
	return values
}

func (m message) Text(f filter.Field) ([]string, bool) { return m.get(f.String()), true }
func (m message) Number(filter.Field) (int64, bool)    { return 1 << 20, true }

func (m message) JudgeHeader(c filter.Compare) filter.Verdict {
	if c.Holds(m.get(c.Name)) {
		return filter.Yes
	}
	return filter.No
}

func TestConditions(t *testing.T) {
	for _, c := range []struct {
		rule    []string
		yes, no []message
	}{
		{[]string{"From=pay@corp.example|b@corp.example"},
			[]message{{"From=Pay <PAY@corp.example>"}, {"From=b@corp.example"}, {"From=b@corp.example (Cron Daemon)"}},
			[]message{{`From="<pay@corp.example>" <x@evil.example>`}, {"From=repay@corp.example"}, {`From="<b@corp.example> (" <x@evil.example> ()`},
				{"sender=pay@corp.example", "From=x@y.example"}}},
		{[]string{"SenderDomainIs=corp.example", "SenderAddressLocation=HeaderOrEnvelope"},
			[]message{{"sender=a@x.corp.example"}, {"From=A <a@corp.example>"}}, []message{{"sender=a@mycorp.example"}}},
		{[]string{"SubjectContainsWords=payslip|salary list", "SentToScope=NotInOrganization", "ExceptIfFrom=pay@corp.example"},
			[]message{{"Subject=Your Payslip!", "recipient=a@example.net"}, {"Subject=salary list", "recipient=a@sold.example"}},
			[]message{{"Subject=payslips", "recipient=a@example.net"}, {"Subject=payslip", "recipient=a@x.branch.example"},
				{"Subject=payslip", "recipient=a@example.net", "From=pay@corp.example"}}},
		{[]string{"FromScope=NotInOrganization"},
			[]message{{"submitter=relay", "From=a@corp.example"}, {"submitter=user", "From=a@example.net"}},
			[]message{{"submitter=user", "From=a@corp.example"}, {"submitter=relay", "virtualserver=ex1-erp", "From=a@corp.example"}}},
		{[]string{"SenderIpRanges=10.0.0.3-10.0.0.5", "ExceptIfHeaderMatchesMessageHeader=X-Job", `ExceptIfHeaderMatchesPatterns=^\d+$`},
			[]message{{"client=10.0.0.3"}, {"client=10.0.0.5", "X-Job=a1"}}, []message{{"client=10.0.0.6"}, {"client=10.0.0.4", "X-Job=12"}}},
		{[]string{"MessageSizeOver=1 MB (1,048,576 bytes)", "ExceptIfRecipientDomainIs=corp.example"},
			[]message{{"recipient=a@example.net"}}, []message{{"recipient=a@corp.example"}}},
	} {
		r, conf := applied(t, receive("all"), receive("ERP", "RemoteIPRanges=10.9.0.1", "AuthMechanism=ExternalAuthoritative", "PermissionGroups=ExchangeServers"), send("out"),
			accepted("corp.example", "Authoritative"), accepted("*.branch.example", "InternalRelay"), accepted("sold.example", "ExternalRelay"),
			rule(append(c.rule, "DeleteMessage=true")...))
		if len(conf.MailRules()) != 1 {
			t.Fatalf("%v was not converted:\n%s", c.rule, r.Report())
		}
		f, err := directory.RuleFilter(conf.MailRules()[0].Spec)
		if err != nil {
			t.Fatal(err)
		}
		for i, m := range append(c.yes, c.no...) {
			if want := i < len(c.yes); f.Match(m) != want {
				t.Errorf("%v: %s should be %v for %v", c.rule, f, want, m)
			}
		}
	}
}

func TestActions(t *testing.T) {
	r, conf := applied(t,
		rule("Name=Z first", "Priority=2", "SentTo=a@x.example", "RejectMessageReasonText=Not by\nmail", "RejectMessageEnhancedStatusCode=5.7.1", "StopRuleProcessing=true"),
		rule("Name=A last", "Priority=10", "RedirectMessageTo=b@x.example", "ExpiryDate=2027-01-01T00:00:00+01:00"),
		rule("Name=Mark", "Priority=3", "PrependSubject=[$1] ", "SetHeaderName=X-Site", "SetHeaderValue=Paris", "RemoveHeader=X-Mailer",
			"SetAuditSeverity=Low", "Actions=a|b|c|d"))
	wantIn(t, findings(r, convert.NotNeeded), "SetAuditSeverity")
	wantIn(t, r.File(), "action: bounce\n  reason: Not by mail", "action: redirect\n  to: b@x.example\n  expires:",
		`{replace: Subject, pattern: ^(.*)$, value: '[$$1] ${1}'}`, "{add: Subject, value: '[$1]'}", "{remove: X-Site}", "{add: X-Site, value: Paris}", "{remove: X-Mailer}")
	var names []string
	for _, rule := range conf.MailRules() {
		names = append(names, rule.Name)
	}
	if got := strings.Join(names, " "); got != "exchange-002-z-first exchange-003-mark exchange-010-a-last" {
		t.Errorf("the rules apply in the order %s", got)
	}
}

func TestARuleIsWholeOrAbsent(t *testing.T) {
	for why, properties := range map[string][]string{
		"It is disabled":            {"State=Disabled", "DeleteMessage=true"},
		"test mode":                 {"Mode=AuditAndNotify", "DeleteMessage=true"},
		"expired":                   {"ExpiryDate=2020-01-01T00:00:00Z", "DeleteMessage=true"},
		"not in force before":       {"ActivationDate=2030-01-01T00:00:00Z", "DeleteMessage=true"},
		"ExceptIfFromMemberOf":      {"ExceptIfFromMemberOf=board@corp.example", "DeleteMessage=true"},
		"AttachmentIsUnsupported":   {"AttachmentIsUnsupported=true", "DeleteMessage=true"},
		"BlindCopyTo":               {"BlindCopyTo=a@corp.example", "PrependSubject=x"},
		"StopRuleProcessing":        {"StopRuleProcessing=true", "PrependSubject=x"},
		"several actions":           {"RedirectMessageTo=a@corp.example|b@corp.example"},
		"some recipients only":      {"SentTo=a@corp.example", "PrependSubject=x"},
		"in SubjectMatchesPatterns": {"SubjectMatchesPatterns=a(?!b)", "DeleteMessage=true"},
		"no mail address":           {"From=Ada Lovelace", "DeleteMessage=true"},
		"envelope's sender":         {"FromAddressContainsWords=shop", "DeleteMessage=true"},
		"accepted domains":          {"FromScope=InOrganization", "DeleteMessage=true"},
		"does not spell out":        {"Conditions=SclOverPredicate", "DeleteMessage=true"},
	} {
		r, conf := applied(t, rule(properties...))
		if len(conf.MailRules()) != 0 {
			t.Errorf("%v was converted:\n%s", properties, r.File())
		}
		wantIn(t, findings(r, convert.NotNeeded)+findings(r, convert.NotPossible), why)
	}
}

func TestBlindCopiesBecomeJournalRules(t *testing.T) {
	r, conf := applied(t, rule("SentTo=sales@corp.example", "BlindCopyTo=a@corp.example|b@corp.example", "Actions=BlindCopyToAction"))
	var got []string
	for _, rule := range conf.MailRules() {
		got = append(got, fmt.Sprint(rule.Spec.GetAction(), " ", rule.Spec.GetTo(), " ", rule.Spec.GetMatch()))
	}
	const match = ` recipient =~ "^sales@corp\.example$"`
	want := []string{"MAIL_RULE_ACTION_JOURNAL a@corp.example" + match, "MAIL_RULE_ACTION_JOURNAL b@corp.example" + match}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	wantIn(t, findings(r, convert.Converted), "journal report with the message attached")
}

func TestRulesThatOvertakeADeletionAreReported(t *testing.T) {
	deletes := rule("Name=first", "Priority=1", "SentTo=a@x.example", "DeleteMessage=true")
	copies := rule("Name=second", "Priority=2", "BlindCopyTo=c@x.example")
	redirects := rule("Name=third", "Priority=3", "AttachmentExtensionMatchesWords=exe", "RedirectMessageTo=d@x.example")
	r, _ := applied(t, receive("all"), deletes, copies, redirects)
	wantIn(t, strings.Join(r.Differences, " "), `"second" sends its copy even if`, `"third" is now a check`, `"first"`)
	if r, _ := applied(t, receive("all"), copies, redirects); r.Differences != nil {
		t.Errorf("without a deletion: %q", r.Differences)
	}
}

func TestAttachmentRuleBecomesACheck(t *testing.T) {
	r, conf := applied(t, receive("all"), receive("b", "Bindings=0.0.0.0:2526"), rule("Name=No programs", "AttachmentExtensionMatchesWords=exe|com",
		"ExceptIfSenderIpRanges=10.0.0.1", "RejectMessageReasonText=No programs, please", "Conditions=a", "Exceptions=b", "StopRuleProcessing=true"))
	wantIn(t, findings(r, convert.NotPossible), `files in archives, for the transport rule "No programs"`)
	servers := conf.VirtualServersOf("ex1")
	if len(servers) != 2 || len(conf.MailRules()) != 0 {
		t.Fatal(r.File())
	}
	for _, v := range servers {
		if checks := v.Spec.GetChecks(); len(checks) != 1 || checks[0].GetAction() != "REJECT No programs, please" {
			t.Fatal(r.File())
		}
	}
	f, err := directory.CheckFilter(servers[0].Spec.GetChecks()[0])
	if err != nil {
		t.Fatal(err)
	}
	for field, want := range map[string]bool{
		`Content-Disposition: attachment; filename="a b.EXE"; size=5`:      true,
		"Content-Type: application/octet-stream;\r\n\tname=a.exe":          true,
		`Content-Disposition: attachment; filename*=UTF-8''%C3%A4.pdf.com`: true,
		`Content-Type: application/x; name="=?UTF-8?Q?=C3=A4.exe?="`:       true,
		`Content-Disposition: attachment; filename="shop.com invoice.pdf"`: false,
		`Content-Disposition: attachment; filename="a.exe.txt"`:            false,
		`Content-Type: image/png; name=a.png; x-source=shop.com`:           false,
		`Content-Description: name=shop.com`:                               false,
	} {
		var m message
		text := "Content-Type: multipart/mixed; boundary=b\r\n\r\n--b\r\n" + field + "\r\n\r\nx\r\n--b--\r\n"
		if err := recode.MIMEFields(strings.NewReader(text), func(line string) { m = append(m, "mime-header="+line) }); err != nil {
			t.Fatal(err)
		}
		if got := f.Match(append(m, "client=10.0.0.2")); got != want || f.Match(append(m, "client=10.0.0.1")) {
			t.Errorf("%s: %s gives %v, or ignores its exception", field, f, got)
		}
	}
}

func TestRulesThatAreLeftOutNameTheirCounterparts(t *testing.T) {
	const exe = "AttachmentExtensionMatchesWords=exe"
	diverts := rule("Name=first", "SentTo=a@x.example", "RedirectMessageTo=b@x.example", "StopRuleProcessing=true")
	for _, c := range []struct {
		rule          []string
		earlier       string
		why, whatElse string
	}{
		{rule: []string{"SubjectOrBodyContainsWords=payslip", "DeleteMessage=true"}, why: "SubjectOrBodyContainsWords", whatElse: "body-line"},
		{rule: []string{"AttachmentNameMatchesPatterns=^scan", "DeleteMessage=true"}, why: "AttachmentNameMatchesPatterns", whatElse: "mime-header"},
		{rule: []string{"AttachmentHasExecutableContent=true", "DeleteMessage=true"}, why: "ExecutableContent", whatElse: "looks into attachments"},
		{rule: []string{"ExceptIfAttachmentExtensionMatchesWords=pdf", "DeleteMessage=true"}, why: "ExceptIfAttachment", whatElse: "mime-header"},
		{rule: []string{exe, "From=a@x.example", "DeleteMessage=true"}, why: "cannot test From", whatElse: "mime-header"},
		{rule: []string{exe, "SentTo=a@x.example", "DeleteMessage=true"}, why: "some recipients only", whatElse: "mime-header"},
		{rule: []string{exe, "PrependSubject=x"}, why: "change the header", whatElse: "mime-header"},
		{rule: []string{exe, "DeleteMessage=true", "ExpiryDate=2030-01-01T00:00:00Z"}, why: "cannot expire", whatElse: "mime-header"},
		{rule: []string{exe, "DeleteMessage=true"}, earlier: diverts, why: `"first" keeps`, whatElse: "mime-header"},
		{rule: []string{"BlindCopyTo=c@x.example"}, earlier: diverts, why: `"first" keeps`, whatElse: "action journal"},
		{rule: []string{"BlindCopyTo=c@x.example", "StopRuleProcessing=true"}, why: "StopRuleProcessing", whatElse: "action BCC"},
		{rule: []string{"BlindCopyTo=Ada Lovelace"}, why: "no mail address", whatElse: "action journal"},
	} {
		r, _ := applied(t, receive("all"), c.earlier, rule(append(c.rule, "Priority=1", "AttachmentIsUnsupported=false")...))
		if strings.Contains(r.File(), "checks:") || strings.Contains(r.File(), "name: ex1-001") {
			t.Errorf("%v was converted:\n%s", c.rule, r.File())
		}
		wantIn(t, strings.Join(strings.Fields(r.Report()), " "), c.why, c.whatElse)
	}
}

// A rule that lets a partner's mail pass protects that mail from the rules after it.
func TestRulesAfterALostStopAreLeftOut(t *testing.T) {
	for action, want := range map[string]int{"SetSCL=-1": 1, "DeleteMessage=true": 2} {
		r, conf := applied(t, rule("Name=before", "SentTo=a@x.example", "DeleteMessage=true"),
			rule("Name=partners", "Priority=1", "FromMemberOf=partners", action, "StopRuleProcessing=true"),
			rule("Name=after", "Priority=2", "SubjectContainsWords=invoice", "DeleteMessage=true"))
		if len(conf.MailRules()) != want || want == 1 && !strings.Contains(findings(r, convert.NotPossible), `rule "partners" keeps`) {
			t.Errorf("%s: want %d rules:\n%s", action, want, r.File())
		}
	}
}
