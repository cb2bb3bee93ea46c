package setup

import (
	"strings"
	"testing"
)

func TestAnotherProviderKeepsThePermittedSenders(t *testing.T) {
	const exemption = " and sender != @example.com"
	f, m := gmailRelay(t)
	noError(t, m.patch("SMTPConnector", connectorName, "senderPolicy.allow+=@example.com"),
		m.patch("MailRule", senderRule, "match=connector = internet"+exemption))
	f.restart(t, onRelay(Answers{Provider: "google-relay", Sender: devices}))
	reports(t, f.host, "")
	if got := m.field("SMTPConnector", connectorName, "senderPolicy.allow"); got != `["@example.com"]` {
		t.Errorf("the policy allows %s", got)
	}
	if got := m.field("MailRule", senderRule, "match"); !strings.Contains(got, "submitter != user") || !strings.HasSuffix(got, exemption) {
		t.Errorf("the rule matches %s", got)
	}
}

func TestANewSenderIsNotSilentlyOverridden(t *testing.T) {
	f, m := gmailRelay(t)
	noError(t, m.patch("SMTPConnector", connectorName, "senderPolicy.replaceWith=own@example.com"))
	given := f.given
	given.Sender = "scans@example.com"
	f.restart(t, given)
	reports(t, f.host, "SMTPConnector/internet: senderPolicy.replaceWith has been set to own@example.com")
}

func TestThePolicyFollowsANewSender(t *testing.T) {
	const scans = "scans@example.com"
	for stored, overwrite := range map[string]bool{devices: false, "Devices@example.com": false, scans: false, "own@example.com": true} {
		f, m := gmailRelay(t)
		noError(t, m.patch("SMTPConnector", connectorName, "senderPolicy.replaceWith="+stored))
		given := f.given
		given.Sender = scans
		c := change{host: f.host, store: m, progress: &f.progress, overwrite: overwrite}
		_, err := c.follow(t.Context(), given)
		if got := m.field("SMTPConnector", connectorName, "senderPolicy.replaceWith"); err != nil || got != scans {
			t.Errorf("%s has become %q (%v)", stored, got, err)
		}
	}
}
