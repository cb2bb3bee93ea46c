package schedule

import (
	"fmt"
	"testing"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/quota"
)

func TestWhichConnectionsAreReportedAndCounted(t *testing.T) {
	for name, c := range map[string]struct {
		hop                   mail.Hop
		reports, judges, open int
	}{
		"the smart host of a connector":    {mail.Hop{Kind: mail.HopSmartHost, Connector: worldConnector}, 1, 1, 1},
		"a smart host without a connector": {mail.Hop{Kind: mail.HopSmartHost}, 0, 0, 1},
		"an MX host":                       {mail.Hop{Kind: mail.HopMX, Connector: worldConnector}, 0, 0, 1},
		"a mailbox":                        {hop: mail.Hop{Kind: mail.HopLocal}},
		"a drop folder":                    {hop: mail.Hop{Kind: mail.HopDrop}},
	} {
		t.Run(name, func(t *testing.T) {
			o := newOutbox(t)
			o.hop = c.hop
			o.begin(Ref{})
			o.wantEffects(EffectLink, c.reports)
			o.want(len(o.judges), c.judges)
			o.want(o.Connections().Open, c.open)
		})
	}
}

func TestLinksAndTheirLimits(t *testing.T) {
	outboxCases{
		"another host's recovery does not end the backoff": func(o *outbox) {
			r := o.add(Ref{})
			o.failDial()
			o.Answers(func(mail.Hop) bool { return false }, o.now)
			o.wantBlocks(r, BlockLink)
		},
		"the limit of a domain is only for its MX hosts": func(o *outbox) {
			o.terms.Default.Limits.PerDomain = 1
			o.configure()
			for _, kind := range []mail.HopKind{mail.HopSmartHost, mail.HopMX, mail.HopNode} {
				o.key.Part++
				o.hop.Kind = kind
				o.add(Ref{})
			}
			o.wantEffects(EffectDial, 3)
		},
		"the limit that is reached is named": func(o *outbox) {
			o.terms.Connections = 1
			o.limitBandwidth()
			o.add(Ref{})
			o.switchDomain("example.org")
			o.add(Ref{})
			o.wantText(o.status().WaitingFor, "of this server")
		},
		"a lowered limit closes a busy connection after its message": func(o *outbox) {
			o.deliver()
			o.switchDomain("example.org")
			o.deliver()
			o.terms.Connections = 1
			o.configure()
			o.add(Ref{})
			o.want(len(o.take()), 0)
		},
		"a lowered limit closes its oldest idle connections": func(o *outbox) {
			o.hop.Kind = mail.HopLocal
			for n := range 9 {
				o.switchDomain(fmt.Sprint("d", n))
				o.deliver()
				o.Idle(o.conn(), o.now)
				o.hop.Kind = mail.HopMX
			}
			o.terms.Connections = 1
			o.configure()
			o.wantEffects(EffectHangUp, 7)
			for i, e := range o.emitted(EffectHangUp) {
				o.want(e.Conn, i+2)
			}
		},
		"a site without a bandwidth is not paced": func(o *outbox) {
			o.limitSites(SiteRule{})
			o.add(Ref{})
			o.resolve()
			o.want(o.Paced(o.conn()), false)
			o.want(o.Sites()[0].Connections, 100)
		},
		"a link with its fair share keeps its connections": func(o *outbox) {
			o.terms.Connections = 6
			o.configure()
			for range 4 {
				o.begin(Ref{Size: bulkySize})
			}
			o.switchDomain("example.org")
			o.begin(Ref{Size: bulkySize})
			o.begin(Ref{Size: bulkySize})
			o.switchDomain("example.net")
			o.add(Ref{})
			o.pass(turn)
			o.want(o.Idle(o.conn(), o.now), RestSleep)
		},
		"a link counts in a limit that was added beside its open connection": func(o *outbox) {
			o.begin(Ref{Size: bulkySize})
			o.limit(quota.Account{})
			o.add(Ref{})
			o.want(o.accounts[0].limit.links, 1)
		},
		"a link without a connection comes before a client's turn": func(o *outbox) {
			o.limit(quota.Account{Connections: 2})
			o.begin(Ref{})
			first := o.conn()
			o.switchDomain("example.org")
			o.begin(Ref{Size: bulkySize})
			o.add(Ref{})
			o.switchDomain("example.net")
			o.add(Ref{})
			o.Closed(first, Ending{}, o.now)
			o.want(o.last(EffectDial).Hop.Domain, "example.net")
		},
		"the longest wait wins across two limits": func(o *outbox) {
			o.terms.Connections, o.terms.Default.Limits.Connections = 1, 1
			o.configure()
			o.deliver()
			o.hop.VirtualServer = hasty
			o.switchDomain("example.org")
			o.add(Ref{})
			o.hop.VirtualServer = mail.GUID{}
			o.switchDomain("example.net")
			o.add(Ref{})
			o.disconnect()
			o.want(o.last(EffectDial).Hop.Domain, "example.org")
		},
		"a host that answers keeps the timer of its schedule": func(o *outbox) {
			o.openAt(2)
			o.add(Ref{Notified: true})
			o.Answers(func(mail.Hop) bool { return true }, o.now)
			o.pass(2 * sixtyMinutes)
			o.wantEffects(EffectDial, 1)
		},
	}.run(t)
}
