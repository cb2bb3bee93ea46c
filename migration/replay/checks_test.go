package replay

import (
	"strings"
	"testing"

	"github.com/postroad/postroad/migration/maillog"
)

func TestChecks(t *testing.T) {
	const client, from, to = "10.1.0.1", "a@example.test", "x@example.com"
	org := organization(t, `{kind: VirtualServer, name: smtp, spec: {server: relay, defaultSender: true, relay: {networks: [10.1.0.0/16]},
  checks: [{refuse: [non-fqdn-helo, non-fqdn-sender, unknown-sender-domain]}, {policyService: {address: "127.0.0.1:10023"}}]}}`)
	provider := sent("smtp.provider.example", 587)
	for _, c := range []struct {
		m    *maillog.Message
		want string
	}{
		{logOf(client, from, to, provider), "same"},
		{logOf(client, "root@db1", to, provider), " check"},
		{logOf(client, "root@db1", to, refused("504 5.5.2 Sender address rejected: need fully-qualified address")), "same"},
		{logOf(client, "a@gone.example", to, refused("450 4.1.8 Sender address rejected: Domain not found")), "not_judged name_check"},
		{logOf(client, from, to, refused("450 4.1.2 Recipient address rejected: Domain not found")), "let_through name_check"},
		{logOf(client, from, to, refused("550 5.7.23 Recipient address rejected: SPF fail")), "not_judged policy_service"},
	} {
		r := start(t, org, Options{})
		r.Add(t.Context(), c.m)
		report := r.Report(maillog.Summary{})
		if got, _ := verdictOf(report); !strings.HasSuffix(got, c.want) || !strings.Contains(strings.Join(report.Unchecked, " "), "policy services") {
			t.Errorf("%s, want %s:\n%s", got, c.want, report.Text(true))
		}
	}
}

func TestChecksThatALogCannotSettle(t *testing.T) {
	const client, from, to = "10.1.0.1", "a@partner.example", "x@example.com"
	org := organization(t, `{kind: VirtualServer, name: smtp, spec: {server: relay, defaultSender: true, relay: {networks: [10.1.0.0/16]},
  checks: [{refuse: [pregreet, unlisted-sender, unverified-recipient]}, {match: reverse-name = dsl.test, action: REJECT},
  {refuse: [listed-client], zones: [{zone: bl.test}]}, {match: sender-mx = 10.0.0.0/8, action: REJECT}]}}`)
	provider := sent("smtp.provider.example", 587)
	for _, c := range []struct {
		m    *maillog.Message
		want string
	}{
		{logOf(client, from, to, provider), "same"},
		{logOf(client, "typo@example.test", to, provider), " check"},
		{logOf(client, "typo@example.test", to, refused("550 5.1.0 Sender address rejected: User unknown")), "same"},
		{logOf(client, from, to, refused("550 5.1.1 Recipient address rejected: undeliverable address: User unknown")), "not_judged address_verification"},
		{logOf(client, from, to, refused("554 5.7.1 Unverified Client host rejected: Access denied")), "not_judged reverse_name"},
		{logOf(client, from, to, refused("550 5.5.1 Protocol error")), "not_judged pregreet"},
		{logOf(client, from, to, refused("550 5.7.1 Service unavailable; client [10.1.0.1] blocked using bl.test")), "not_judged block_list"},
		{logOf(client, from, to, refused("554 5.7.1 Sender address rejected: bad MX")), "not_judged sender_mx"},
	} {
		r := start(t, org, Options{})
		r.Add(t.Context(), c.m)
		report := r.Report(maillog.Summary{})
		if got, _ := verdictOf(report); !strings.HasSuffix(got, c.want) {
			t.Errorf("%s, want %s:\n%s", got, c.want, report.Text(true))
		}
	}
}

func TestChecksThatAreLeftOutAreNamed(t *testing.T) {
	for check, want := range map[string]string{
		"refuse: [unverified-recipient]":                       "The address verification of VirtualServer/smtp",
		"refuse: [unverified-sender]":                          "The address verification of VirtualServer/smtp",
		"stage: end, match: body-line ~ pills, action: REJECT": "body lines of VirtualServer/smtp",
		"stage: end, match: mime-header ~ exe, action: REJECT": "The checks of attachments",
	} {
		r := start(t, organization(t, "{kind: VirtualServer, name: smtp, spec: {server: relay, defaultSender: true, checks: [{"+check+"}]}}"), Options{})
		r.Add(t.Context(), logOf("10.1.0.1", "a@example.test", "x@example.com", sent("smtp.provider.example", 587)))
		if got := strings.Join(r.Report(maillog.Summary{}).Unchecked, " "); !strings.Contains(got, want) {
			t.Errorf("%s: the report has %q, want %q", check, got, want)
		}
	}
}
