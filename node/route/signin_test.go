package route

import (
	"testing"

	"github.com/postroad/postroad/node/mail"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

func TestTokensAndCertificatesRaiseTLS(t *testing.T) {
	hosts := []string{"mx.example.net"}
	token := &directoryv1.OutboundCredentials{User: "a", Oauth: &directoryv1.OAuth{ServiceAccountFile: "/a"}}
	certificate := &directoryv1.ClientCertificate{AcmeName: "a.example"}
	plain := mail.Hop{Kind: mail.HopSmartHost}
	for s, want := range map[*directoryv1.SMTPConnector]mail.TLSPolicy{
		{SmartHosts: hosts, Credentials: token}:                                                 mail.TLSVerified,
		{SmartHosts: hosts, Credentials: token, Tls: directoryv1.TLSPolicy_TLS_POLICY_REQUIRED}: mail.TLSRequired,
		{SmartHosts: hosts, ClientCertificate: certificate}:                                     mail.TLSRequired,
		{ClientCertificate: certificate}:                                                        mail.TLSOpportunistic,
	} {
		h := mail.Hop{Kind: mail.HopSmartHost, Options: new(outboundSettings).optionsFor(s)}
		plain.Options = h.Options
		plain.Options.OAuth, plain.Options.Certificate = nil, nil
		if h.Options.TLS != want || h.Key() == plain.Key() {
			t.Errorf("%v: TLS policy %d, want %d; key %s", s, h.Options.TLS, want, h.Key())
		}
	}
}

// Only the connector itself can let a token go to a host that is not verified.
func TestTokenIgnoresThePolicyOfTheVirtualServer(t *testing.T) {
	s := &directoryv1.SMTPConnector{SmartHosts: []string{"mx.example.net"}, Credentials: &directoryv1.OutboundCredentials{User: "a", Oauth: &directoryv1.OAuth{}}}
	for _, policy := range []mail.TLSPolicy{mail.TLSNone, mail.TLSRequired} {
		if got := (&outboundSettings{options: mail.HopOptions{TLS: policy}}).optionsFor(s).TLS; got != mail.TLSVerified {
			t.Errorf("outbound.tls %d gives the TLS policy %d", policy, got)
		}
	}
}
