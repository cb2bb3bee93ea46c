package setup

import (
	"strings"
	"testing"

	"github.com/postroad/postroad/internal/testnode"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/header"
	"github.com/postroad/postroad/node/mail/rewrite"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

func TestANewRelayLeavesSignedMailAlone(t *testing.T) {
	const (
		shop  = "shop@example.com"
		dkim  = "DKIM-Signature: v=1; d=example.com"
		smime = "Content-Type: Multipart/Signed;\r\n protocol=\"application/pkcs7-signature\""
	)
	connector := Answers{Provider: "microsoft365-connector", SparesSigned: true}
	ses := Answers{Provider: "amazon-ses", ProviderRegion: "eu-west-1", ProviderUser: "AKIA", ProviderSecretFile: secretIn(t, "hush"), SparesSigned: true}
	for name, c := range map[string]struct {
		flags               Answers
		sender, from, field string
		stays               bool
	}{
		"DKIM":                  {connector, shop, shop, dkim, true},
		"S/MIME":                {connector, shop, shop, smime, true},
		"opaque S/MIME":         {connector, shop, shop, "Content-Type: application/x-pkcs7-mime; smime-type=signed-data", true},
		"another author":        {connector, shop, "shop@example.org", dkim, true},
		"unsigned":              {connector, shop, shop, "Content-Type: multipart/mixed", false},
		"a refused sender":      {connector, "scan@mfp3.local", shop, smime, false},
		"Amazon SES":            {ses, shop, shop, smime, true},
		"an unverified author":  {ses, shop, "shop@example.org", smime, false},
		"one mailbox":           {Answers{Provider: "gmail", ProviderSecretFile: secretIn(t, "hush"), SparesSigned: true}, shop, shop, smime, false},
		"a relay that is older": {Answers{Provider: "microsoft365-connector"}, shop, shop, smime, false},
	} {
		a := onRelay(c.flags)
		a.Sender = devices
		noError(t, new(prompter).complete(t.Context(), &a))
		text, err := a.organization("/e/" + organizationFile)
		noError(t, err)
		sender, err := mail.ParseAddress(c.sender)
		noError(t, err)
		res := testnode.Configuration(t, string(text)).Rewrites().Apply(rewrite.Departure, rewrite.Message{
			Envelope: &mail.Envelope{From: sender, Trusted: true}, Sender: sender, Connector: "internet",
			Header: header.Fields{header.RawField("From: Shop <" + c.from + ">\r\n"), header.RawField(c.field + "\r\n")},
		})
		if stays := len(res.Steps) == 0; stays != c.stays || len(res.Open) > 0 {
			t.Errorf("%s: the steps are %q, and %d rules are undecided", name, res.Summary(), len(res.Open))
		}
	}
}

// A recovered host has lost its answers, and an administrator may have given an older relay the newer settings.
func TestChangedFlagKeepsTheDefaultsOfTheStoredObjects(t *testing.T) {
	for _, isNew := range []bool{true, false} {
		f, d := newFollower(t)
		f.host.File = ""
		f.progress.Init.Sender = devices
		stored := *f.progress.Init
		stored.SparesSigned = isNew
		stored.ReservesQuota = isNew
		objs, err := stored.objects(organizationFile)
		noError(t, err)
		_, _, _, err = d.Apply(t.Context(), objs, false)
		noError(t, err)

		f.restart(t, Answers{Sender: "scans@example.com", SmartHost: "192.0.2.9"})
		rule, err := find(t.Context(), d, objectOf(t, "MailRule", senderRule, ""))
		noError(t, err)
		connector, err := find(t.Context(), d, objectOf(t, "SMTPConnector", "internet", ""))
		noError(t, err)
		followed := strings.Contains(rule.String(), "scans@") && strings.Contains(connector.String(), "192.0.2.9")
		if !followed || sparesSigned(rule) != isNew || connector.GetSmtpConnector().GetReserveQuota() != isNew {
			t.Errorf("new %t: the rule is %v, and the connector is %v", isNew, rule, connector)
		}
	}
}

func TestOnlyANewReleaseGetsTheNewerDefaults(t *testing.T) {
	older := onRelay(Answers{Provider: "google-relay", Sender: devices})
	noError(t, new(prompter).complete(t.Context(), &older))
	olderObjects, err := older.objects(organizationFile)
	noError(t, err)
	for isNew, stored := range map[bool][]*directoryv1.Object{true: nil, false: olderObjects} {
		for range 2 { // The second round is the next upgrade.
			a := onRelay(Answers{Provider: "google-relay", Sender: devices})
			stored, err = a.RelayObjects(t.Context(), stored)
			noError(t, err)
			reserves := counterpart(stored, objectOf(t, "SMTPConnector", "internet", "")).GetSmtpConnector().GetReserveQuota()
			if spares := sparesSigned(counterpart(stored, objectOf(t, "MailRule", senderRule, ""))); spares != isNew || reserves != isNew {
				t.Errorf("new %t: signed mail is spared: %t; the quota is reserved: %t", isNew, spares, reserves)
			}
		}
	}
}
