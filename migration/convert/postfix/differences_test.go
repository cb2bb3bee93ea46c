package postfix

import (
	"fmt"
	"strings"
	"testing"

	"github.com/postroad/postroad/migration/convert"
	"github.com/postroad/postroad/store/directory/document"
)

func TestDifferencesHaveKnownTraits(t *testing.T) {
	c := &converter{source: &source{}, Result: &convert.Result{}}
	c.main = view{converter: c}
	known := c.traits()
	if _, err := logicalLines(differencesFile); err != nil || len(differences()) == 0 {
		t.Fatal(err)
	}
	for _, d := range differences() {
		for _, trait := range d.traits {
			if _, ok := known[trait]; !ok || !strings.HasSuffix(d.text, ".") {
				t.Errorf("malformed row: %+v", d)
			}
		}
	}
}

// Each site has the text in its report, and loses it with the further lines.
func TestReportHasTheDifferencesOfItsSite(t *testing.T) {
	const tls = "smtpd_tls_security_level = may\n"
	for _, c := range []struct{ text, with, without string }{
		{"TLS 1.0 or 1.1", tls, "smtpd_tls_protocols = >=TLSv1.2"},
		{"TLS 1.0 or 1.1", tls + "smtpd_tls_protocols = >=TLSv1", "smtpd_tls_security_level = none"},
		{"TLS 1.0 or 1.1", "smtpd_tls_security_level = encrypt\nsmtpd_tls_protocols = >=TLSv1.2", "smtpd_tls_mandatory_protocols = !TLSv1, !TLSv1.1"},
		{"smtpd_tls_protocols → TLS 1.2 and 1.3 only", tls + "smtpd_tls_protocols = >=TLSv1", "smtpd_tls_protocols = >=TLSv1.2"},
		{"host: /etc/a.key, /etc/a.pem.", tls + "smtpd_tls_cert_file = /etc/a.pem\nsmtpd_tls_key_file = /etc/a.key", "smtpd_tls_cert_file = " + snakeOil},
		{"host: /etc/c.pem.", "relayhost = [a.test]\nsmtp_tls_cert_file = /etc/c.pem", "smtp_tls_cert_file ="},
		{"refused for good, where", "", "smtpd_relay_restrictions = permit_mynetworks reject_unauth_destination"},
		{"although Postfix had no smtp_tls", "", "smtp_tls_security_level = may"},
		{"leaves only with TLS 1.2", "smtp_tls_security_level = may", "smtp_tls_protocols = >=TLSv1.2"},
		{"journal report", "always_bcc = a@a.test", "always_bcc ="},
		{"change neither the null sender", "smtp_generic_maps = inline:{a@a.test=b@a.test}", "smtp_generic_maps ="},
		{"routes and passwords by sender", "sender_dependent_relayhost_maps = inline:{@a.test=[b.test]}", "inet_interfaces = loopback-only"},
		{"route and the login of that sender", "sender_dependent_relayhost_maps = inline:{@a.test=[b.test]}", "sender_dependent_relayhost_maps ="},
		{"no recipient policy lists", "recipient_delimiter = +\nvirtual_alias_maps = inline:{a@a.test=b@b.test}", "relay_domains = a.test"},
		{"+ always begins a tag", "virtual_alias_maps = inline:{a@relay.example.test=b@b.test}", "recipient_delimiter = +"},
		{"MAILER-DAEMON", "mydestination = localhost", "mydestination ="},
		{"accepted and bounced", "mydestination = localhost\nlocal_recipient_maps =", "local_recipient_maps = $alias_maps"},
		{"subdomains of the host's name", "compatibility_level = 0\nmydestination = $myhostname", "compatibility_level = 2"},
		{"pickup/bad", "non_smtpd_milters = inet:127.0.0.1:8891", "non_smtpd_milters ="},
		{"Received fields are changed", "header_checks = regexp:{{/^Received:/ IGNORE}}", "header_checks = regexp:{{/^X-Mailer:/ IGNORE}}"},
		{"act on single recipients", "header_checks = regexp:{{/^Subject: a/ HOLD}}", "header_checks = regexp:{{/^Subject: a/ REJECT}}"},
		{"sends by IPv6", "inet_protocols = ipv4", "inet_protocols = all"},
		{"where Postfix passed it on", "", `message_reject_characters = \0`},
	} {
		for source, want := range map[string]bool{c.with: true, c.with + "\n" + c.without: false} {
			report := converted(t, folderOf(t, usual+source+"\n")).Report()
			if strings.Contains(strings.Join(strings.Fields(report), " "), c.text) != want {
				t.Errorf("%q: expected %v for %q in:\n%s", source, want, c.text, report)
			}
		}
	}
}

// afterInit converts for an organisation like that of `postroad init --type relay`.
func afterInit(t *testing.T, source string, edits ...string) *convert.Result {
	t.Helper()
	text, _, _ := strings.Cut(fmt.Sprintf(organization, true), "---\n{kind: Recipient,")
	text = strings.NewReplacer(edits...).Replace(strings.Replace(text, "maxMessageSize", "security: strict, maxMessageSize", 1))
	existing, err := document.DecodeYAML(strings.NewReader(text), "organization")
	must(t, err)
	r, err := Convert(folderOf(t, usual+source+"\n"), convert.Target{Existing: existing})
	must(t, err)
	must(t, r.Finish())
	return r
}

func TestStrictOrganizationIsReported(t *testing.T) {
	const cure = "`localSenders: [{user: www-data, sendAs: [shop@corp.example.test]}]`"
	if r := afterInit(t, "myorigin = corp.example.test"); !strings.Contains(fmt.Sprint(r.Steps), cure) {
		t.Errorf("the steps are %q", r.Steps)
	}
	if r := afterInit(t, "", "security: strict, ", ""); strings.Contains(r.Report(), "localSenders") {
		t.Errorf("an organisation that is not strict gets:\n%s", r.Report())
	}
}

func TestSeparatorInTheDomainOfInit(t *testing.T) {
	const route = "transport_maps = inline:{tickets@corp.example.test=smtp:[desk.test]}\n"
	for source, want := range map[string]string{
		route: "none",
		route + "relay_domains = corp.example.test": "none",
		route + "recipient_delimiter = -":           "-",
		route + "recipient_delimiter = +":           "",
		"relay_domains = corp.example.test":         "",
	} {
		got := ""
		r := afterInit(t, source)
		for _, o := range r.Objects() {
			if p := o.GetRecipientPolicy(); p != nil && o.GetMetadata().GetName() == "default" && p.Domains[0].Shared {
				got = p.TagSeparator
			}
		}
		if got != want || strings.Contains(r.File(), "relay access denied") == strings.Contains(source, "relay_domains") {
			t.Errorf("%q: the separator is %q, expected %q, or strangers fare otherwise:\n%s", source, got, want, r.File())
		}
	}
	if r := afterInit(t, route, "shared: true", "shared: false"); !strings.Contains(fmt.Sprint(r.Differences), "tagSeparator + for corp.example.test") {
		t.Errorf("a domain with mailboxes gets %q", r.Differences)
	}
}

// The aliases are converted even if no mail is stored and master.cf lacks the local program, so their differences apply too.
func TestAliasesDifferWhateverMasterLists(t *testing.T) {
	const source = "mydestination = $myhostname, localhost\nalias_maps = inline:{job=ada@a.test}\n" +
		"transport_maps = inline:{.example.test=smtp:[mbx.test]}\n-- master.cf --\nsmtp inet n - y - - smtpd\nsmtp unix - - y - - smtp\n"
	report := converted(t, folderOf(t, usual+source)).Report()
	if !strings.Contains(strings.Join(strings.Fields(report), " "), "gets no Delivered-To field") {
		t.Errorf("the report lacks the difference of aliases:\n%s", report)
	}
}
