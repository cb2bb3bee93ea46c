package deliver

import (
	"crypto/x509"
	"strings"
	"testing"

	"github.com/postroad/postroad/node/mail"
)

func TestCertificateNames(t *testing.T) {
	for _, c := range []struct {
		names, smartHost, certificate string
		want                          bool
	}{
		{"nexthop dot-nexthop", "", "insurer.test", true},
		{"nexthop dot-nexthop", "", "MX.eu.insurer.test", true},
		{"nexthop dot-nexthop", "", "mx.hoster.test", false},
		{"nexthop dot-nexthop", "", "notinsurer.test", false},
		{"nexthop", "", "mx.insurer.test", false},
		{"hostname", "", "*.hoster.test", true},
		{"nexthop", "[out.isp.test]:587", "*.isp.test", true},
		{"nexthop", "isp.test", "insurer.test", false},
		{".other.test", "", "a.other.test", true},
	} {
		p := &peer{receiver: receiver{at: endpoint{host: "mx.hoster.test.", listed: c.smartHost}}}
		p.hop = mail.Hop{Domain: "insurer.test", Options: mail.HopOptions{CertificateNames: strings.Fields(c.names)}}
		if got := matchingName(&x509.Certificate{DNSNames: []string{c.certificate}}, wantedNames(p)) != ""; got != c.want {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}
