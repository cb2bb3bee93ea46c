package schedule

import (
	"testing"

	"github.com/postroad/postroad/node/mail"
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
	}.run(t)
}
