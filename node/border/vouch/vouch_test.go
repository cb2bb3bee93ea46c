package vouch

import (
	"cmp"
	"regexp"
	"testing"
	"time"

	"github.com/postroad/postroad/internal/testnode"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/store/directory"
)

func forwarder(t *testing.T, border string) *directory.Configuration {
	t.Helper()
	return testnode.Configuration(t, `{kind: Organization, name: example, spec: {}}
---
{kind: RoutingGroup, name: first, spec: {}}
---
{kind: Server, name: mx, spec: {routingGroup: first, fqdn: mx.hosts.test}}
---
{kind: VirtualServer, name: mx, spec: {server: mx, `+border+`}}
---
{kind: RecipientPolicy, name: default, spec: {domains: [{domain: mail.example.co.uk}, {domain: shared.test, shared: true}]}}
---
{kind: SRS, name: srs, spec: {domain: mail.example.co.uk, secrets: [correct-horse-battery-staple]}}
`)
}

func TestForWhomWeVouch(t *testing.T) {
	const (
		ann, ada             = "ann@far.test", "ada@mail.example.co.uk"
		srs, disowned        = `SRS0=.*@mail.example.co.uk`, ada + ".invalid"
		passed, failed       = "spf=fail dkim=pass dmarc=pass", "spf=pass dkim=none dmarc=fail"
		noRecord             = "spf=pass dkim=none dmarc=none"
		other                = "Authentication-Results: far.test; dkim=none; dmarc=fail\r\n"
		ourField             = "Authentication-Results: example; spf=pass; dkim=none;\r\n dmarc=fail header.from="
		adaFailed, annFailed = ourField + "mail.example.co.uk\r\n", ourField + "far.test\r\n"
	)
	address := func(s string) mail.Address { a, _ := mail.ParseAddress(s); return a }
	checking, open := forwarder(t, "senderAuthentication: {}"), forwarder(t, "")
	for name, k := range map[string]struct {
		env                           mail.Envelope
		conf                          *directory.Configuration
		sender, fields, from, to, out string
		signed                        bool
	}{
		"stranger":                 {sender: ann, from: ann, env: mail.Envelope{Authentication: noRecord}, out: srs},
		"same public suffix":       {sender: ann, from: "a@far.co.uk", env: mail.Envelope{Authentication: noRecord}, out: srs},
		"nobody checks":            {sender: ann, from: ann, conf: open, out: srs},
		"fails DMARC":              {sender: ann, from: ann, env: mail.Envelope{Authentication: failed}, out: ann},
		"fails SPF":                {sender: ann, from: ann, env: mail.Envelope{Authentication: "spf=fail dkim=none dmarc=none"}, out: ann},
		"our From, proven":         {sender: ann, from: ada, env: mail.Envelope{Authentication: passed}, out: srs},
		"our From, no record":      {sender: ann, from: ada, env: mail.Envelope{Authentication: noRecord}, out: ann},
		"our From, unchecked":      {sender: ann, from: ada, conf: open, out: ann},
		"aligned From":             {sender: ann, from: "a@x.example.co.uk", conf: open, out: ann},
		"hidden From":              {sender: ann, from: ann + "\r\nFrom: <" + ada + "\u200e>", conf: open, out: ann},
		"our sender and From":      {sender: ada, from: ada, env: mail.Envelope{Authentication: failed}, out: disowned},
		"our sender alone":         {sender: ada, from: ann, env: mail.Envelope{Authentication: "spf=fail dkim=none dmarc=none"}, out: disowned},
		"our sender, signed":       {sender: ada, from: ada, env: mail.Envelope{Authentication: passed}, out: ada},
		"our sender, by SPF":       {sender: ada, from: ada, env: mail.Envelope{Authentication: noRecord}, out: ada},
		"our sender, unchecked":    {sender: ada, from: ada, conf: open, out: ada},
		"to the shared domain":     {sender: ada, from: ada, to: "bo@shared.test", env: mail.Envelope{Authentication: failed}, out: ada},
		"null sender, our From":    {from: "a@hosts.test", env: mail.Envelope{Authentication: failed}, out: "MAILER-DAEMON@mx.hosts.test.invalid"},
		"null sender":              {from: ann, env: mail.Envelope{Authentication: failed}},
		"list":                     {sender: ada, from: ann, env: mail.Envelope{Author: address(ann), Authentication: "spf=fail dkim=none dmarc=fail"}, out: ada},
		"list, our From":           {sender: ada, from: ada, env: mail.Envelope{Author: address(ann), Authentication: noRecord}, out: disowned},
		"user":                     {sender: ada, from: ada, env: mail.Envelope{Account: "ada"}, out: ada, signed: true},
		"relay network":            {sender: ada, fields: other, from: ada, env: mail.Envelope{Trusted: true}, out: ada, signed: true},
		"forged, by relay network": {sender: ada, fields: adaFailed, from: ada, env: mail.Envelope{Trusted: true}, out: disowned},
		"a list has replaced From": {sender: ada, fields: annFailed, from: ada, env: mail.Envelope{Trusted: true}, out: ada, signed: true},
		"forged, by a program":     {sender: ann, fields: adaFailed, from: ada, env: mail.Envelope{Local: true}, out: ann},
		"failed, by a scanner":     {sender: ann, fields: annFailed, from: ann, env: mail.Envelope{Scanned: true}, out: ann},
	} {
		conf := cmp.Or(k.conf, checking)
		content := testnode.Content(k.fields + "From: " + k.from + "\r\n\r\ntext\r\n")
		k.env.From = address(k.sender)
		k.env.Received = time.Now()
		to := mail.Target{Address: address(cmp.Or(k.to, "bo@home.test")), Original: address("bo@mail.example.co.uk").Original()}
		out, _ := reversePath(conf, mail.Hop{}, "mx.hosts.test", &mail.Transaction{Envelope: &k.env, Content: content, Targets: []mail.Target{to}})
		signed, err := maySign(conf, &k.env, content)
		if !regexp.MustCompile("^"+k.out+"$").MatchString(out.String()) || signed != k.signed || err != nil {
			t.Errorf("%s: the sender is %q, want %s; signed: %v (%v)", name, out, k.out, signed, err)
		}
	}
}
