package schedule

import (
	"testing"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/health"
)

func TestWhenASecondMessageIsPipelined(t *testing.T) {
	for name, c := range map[string]struct {
		known estimate
		after int64
		taken int
	}{
		"to a node": {known: estimate{depth: 4, node: true}, taken: 1},
		"not to a foreign host without a backlog": {known: estimate{depth: 4}},
		"not before the extensions are known":     {known: estimate{node: true}},
		"not behind an overdue reply":             {known: estimate{depth: 4, node: true}, after: minute},
	} {
		t.Run(name, func(t *testing.T) {
			o := newOutbox(t)
			o.hop.Options.MaxConnections = 1
			*o.estimates.of(o.hop) = c.known
			o.begin(Ref{})
			o.pass(c.after)
			o.add(Ref{})
			o.want(len(o.take()), c.taken)
		})
	}
}

func TestTransactionsUnderWay(t *testing.T) {
	outboxCases{
		"a pipelined message does not measure an idle connection": func(o *outbox) {
			known := o.estimates.of(o.hop)
			known.depth, known.node = 4, true
			o.begin(Ref{})
			o.ended(o.name(), o.begin(Ref{}).ID, &mail.Transfer{}, o.now)
			o.want(known.alone.known, false)
		},
		"the first large message may continue": func(o *outbox) {
			o.want(o.Sized(o.name(), o.begin(Ref{}).ID, bulkySize, o.now), true)
		},
		"a local store takes all mail at once": func(o *outbox) {
			o.hop.Kind = mail.HopLocal
			o.begin(Ref{})
			o.begin(Ref{})
			o.wantEffects(EffectDial, 1)
		},
		"a connector on trial carries one message at a time": func(o *outbox) {
			o.hop.Kind = mail.HopSmartHost
			o.add(Ref{})
			j := o.judgeOf(o.hop)
			j.unresolved[0].Suspend(health.Verdict{Cause: mail.Deferring}, health.ByMessage, o.now, o.now)
			o.Tried(o.hop.Connector, &mail.TrialResult{}, o.now)
			o.want(j.told.Cause, mail.OnTrial)
			o.take()
			o.add(Ref{})
			o.pass(500)
			o.wantEffects(EffectDial, 1)
			o.turn()
			o.want(len(o.take()), 0)
			o.want(o.Idle(o.conn(), o.now), RestSleep)
		},
	}.run(t)
}

func TestWhichProgressCountsAsALongTransferToANode(t *testing.T) {
	for name, c := range map[string]struct {
		kind  mail.HopKind
		acked int64
		want  bool
	}{
		"a megabyte to a node":             {mail.HopNode, 1 << 20, true},
		"a few octets fit into any buffer": {mail.HopNode, 100, false},
		"a smart host is no node":          {mail.HopSmartHost, 1 << 20, false},
	} {
		t.Run(name, func(t *testing.T) {
			o := newOutbox(t)
			o.hop.Kind = c.kind
			r := o.begin(Ref{Size: bulkySize})
			o.Progressed(o.conn(), mail.TransferProgress{Message: r.ID, Size: r.Size, Acked: c.acked, Moved: true}, o.now)
			o.want(o.conns[o.conn()].carriedLong, c.want)
		})
	}
}

func TestOnlyTheStalledTransferIsBroken(t *testing.T) {
	o := newOutbox(t)
	o.hop.Kind = mail.HopNode
	*o.estimates.of(o.hop) = estimate{depth: 4, node: true}
	first, second := o.begin(Ref{}), o.begin(Ref{})
	conn := o.conn()
	stalled := mail.TransferProgress{Message: first.ID, Unacked: true}
	o.Progressed(conn, stalled, o.now)
	o.pass(minute)
	o.judgeOf(o.hop).Stalled(forAck.verdict(), 0, o.now)
	o.hop = worldHop(2)
	o.reroute()
	o.want(o.Progressed(conn, mail.TransferProgress{Message: second.ID}, o.now), false)
	o.want(o.Progressed(conn, mail.TransferProgress{Message: first.ID, Connecting: true}, o.now), false)
	o.want(o.Progressed(conn, stalled, o.now), true)
}
