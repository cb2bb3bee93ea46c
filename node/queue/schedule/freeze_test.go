package schedule

import (
	"testing"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/ondisk"
)

func TestWhichQueuesAPatternSelects(t *testing.T) {
	hop := mail.Hop{Name: "relay", ConnectorName: "out"}
	for pattern, want := range map[QueuePattern]bool{
		{}:                           true,
		{Destination: "SMTP:*"}:      true,
		{Destination: "example.com"}: true,
		{Destination: "example.org"}: false,
		{NextHop: "rel*"}:            true,
		{NextHop: "other"}:           false,
		{Connector: "out"}:           true,
		{Connector: "other"}:         false,
	} {
		if pattern.Match(mail.Destination{Domain: "example.com"}, "SMTP:example.com", hop) != want {
			t.Errorf("%q: want %v", pattern, want)
		}
	}
}

func TestAFrozenQueueNamesItsCause(t *testing.T) {
	outboxCases{
		"a message that was frozen by hand": func(o *outbox) {
			o.key.Hold = ondisk.HoldByHand
			o.add(Ref{})
			o.want(o.status().WaitsFor(WaitMessage), true)
		},
		"the freeze of a queue comes before a rule": func(o *outbox) {
			o.key.Hold = worldRule
			o.freeze()
			o.add(Ref{})
			o.want(o.status().WaitsFor(WaitQueue), true)
		},
		"an empty queue stays listed": func(o *outbox) {
			o.freeze()
			o.configure()
			o.want(o.status().State, Frozen)
		},
	}.run(t)
}
