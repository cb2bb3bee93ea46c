package deliver

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/postroad/postroad/node/mail"
)

func TestMicrosoftKnowsUsByIPv4(t *testing.T) {
	const tenant = "example-com.mail.protection.outlook.com"
	both := ips("2001:db8::1", "192.0.2.1")
	book := &phoneBook{addrs: map[string][]netip.Addr{tenant: both, "other.example": both, "six.example": ips("2001:db8::1")}}
	for name, c := range map[string]struct {
		host    string
		options mail.HopOptions
		want    string
	}{
		"the preset":       {tenant, mail.HopOptions{IPv4Only: true}, "192.0.2.1:25"},
		"no preset":        {tenant, mail.HopOptions{}, "192.0.2.1:25 [2001:db8::1]:25"},
		"a certificate":    {tenant, mail.HopOptions{Certificate: &mail.ClientCertificate{}}, "[2001:db8::1]:25 192.0.2.1:25"},
		"another provider": {"other.example", mail.HopOptions{}, "[2001:db8::1]:25 192.0.2.1:25"},
		"no IPv4 address":  {"six.example", mail.HopOptions{IPv4Only: true}, ""},
	} {
		hop := mail.Hop{Kind: mail.HopSmartHost, Hosts: []string{c.host + ":25"}, Options: c.options}
		list, err := New(Options{Hostname: "me.example", Resolver: book}).endpoints(t.Context(), hop)
		var got []string
		for _, e := range list {
			got = append(got, e.address)
		}
		if strings.Join(got, " ") != c.want || (err != nil) != (c.want == "") || err != nil && !connectError(t, err).Temporary {
			t.Errorf("%s: %q, %v; want %q", name, got, err, c.want)
		}
	}
}

func TestAmazonSESGetsOneSignatureAtMost(t *testing.T) {
	const twice = "DKIM-Signature: a\r\nMIME-Version: 1.0\r\ndkim-signature: b\r\n\tfolded\r\nMime-Version: 1.0\r\n" +
		"From: a@a.example\r\n\r\nDKIM-Signature: text\r\n"
	const once = "DKIM-Signature: a\r\nMIME-Version: 1.0\r\nFrom: a@a.example\r\n\r\nDKIM-Signature: text\r\n"
	for name, c := range map[string]struct {
		host, hello, preset, want string
	}{
		"the preset":         {host: "smart.example", preset: "amazon-ses", want: once},
		"by name":            {host: "email-smtp.eu-west-1.amazonaws.com:587", want: once},
		"a private endpoint": {host: "smart.example", hello: "250 email-smtp.amazonaws.com", want: once},
		"another host":       {host: "ec2-192-0-2-1.compute.amazonaws.com", want: "signed\r\n"},
	} {
		f := &fake{script: func(verb, _ string) string { return map[string]string{"EHLO": c.hello}[verb] }}
		hop := mail.Hop{Kind: mail.HopSmartHost, Hosts: []string{c.host}, Options: mail.HopOptions{Preset: c.preset}}
		err := serveBy(t, &pipeDialer{server: f.serve}, hop, newFeed(t, message(twice, "u@x.example")), func(o *Options) {
			o.Sign = func(*mail.Envelope, mail.Content, bool) (mail.Content, error) { return inMemory("signed\r\n"), nil }
		})
		if err != nil || len(f.bodies) != 1 || f.bodies[0] != c.want {
			t.Errorf("%s: %q, %v; want %q", name, f.bodies, err, c.want)
		}
	}
}
