package vserver

import (
	"fmt"
	"io"
	"net/netip"
	"strings"
	"testing"

	"github.com/postroad/postroad/node/inbound/smtpd"
	"github.com/postroad/postroad/node/mail"
)

// manySettings ask about every client, sender and recipient, and let the benchmark's message pass.
const manySettings = `, connectionControl: {networks: [203.0.113.0/24]}, relay: {networks: [10.0.0.0/8]},
  senderPolicy: {refuseOwnDomains: true}, recipientFilter: {refused: [all@example.test]}, checks: [{refuse: [non-fqdn-helo]}]}
---
kind: MailRule
name: closed
spec: {action: refuse, match: recipient = closed@example.test`

// sink is a Submitter that keeps nothing.
type sink struct{}

func (sink) Submit(_ *mail.Submission, content io.Reader) error {
	_, err := io.Copy(io.Discard, content)
	return err
}

// BenchmarkSession measures the decisions on one connection with one message, without a network and a spool.
func BenchmarkSession(b *testing.B) {
	for _, c := range []struct{ name, settings string }{{"defaults", ""}, {"many settings", manySettings}} {
		b.Run(c.name, func(b *testing.B) {
			dir := &book{}
			dir.set(b, base+fmt.Sprintf(anyVirtualServer, c.settings))
			deps := Deps{Self: guid(2), Directory: dir, Submitter: sink{}}
			v := newVirtual(deps.withDefaults(), newMetrics(nil, nil), nil, "default")
			apply, err := v.prepare(dir.conf.VirtualServers()[0], dir.conf)
			if err != nil {
				b.Fatal(err)
			}
			apply()
			client := netip.MustParseAddrPort("192.0.2.1:40000")
			local := netip.MustParseAddrPort("192.0.2.25:25")
			var d smtpd.Rehearsal
			b.ReportAllocs()
			for b.Loop() {
				accepted := v.engine.Rehearse(b.Context(), &d, client, local, smtpd.Forwarded{}, "mx.good.test") == nil &&
					d.Mail("ann@good.test", 0, false) == nil &&
					d.Rcpt("bob@example.test") == nil &&
					d.Rcpt("eve@mx.partner.test") == nil &&
					sessionOf(d.Conn()).Data(strings.NewReader("Subject: hello\r\n\r\ntext\r\n")) == nil
				if !accepted {
					b.Fatal("the message was refused")
				}
			}
		})
	}
}
