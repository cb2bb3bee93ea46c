package view

import (
	"fmt"
	"strings"
	"testing"

	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
)

func outcomeAtProvider(state trackingv1.State, reply string, recipients ...string) *trackingv1.Outcome {
	return &trackingv1.Outcome{State: state, Event: &trackingv1.Event{Node: "oslo-1", Peer: "mx.test", Connector: "ses", Detail: reply, Recipients: recipients}}
}

func TestOutcomeOfEachRecipient(t *testing.T) {
	long := "550 5.7.60 " + strings.Repeat("denied ", 100) + "end"
	silent := &trackingv1.Gap{Node: "rome-1", Reason: trackingv1.GapReason_GAP_REASON_NODE_SILENT}
	unknown := outcomeAtProvider(trackingv1.State_STATE_UNKNOWN, "250 handed over", "c@x.test")
	unknown.Gap = silent
	got := RecipientOutcomes([]*trackingv1.MessageSummary{
		{OriginId: "B", Outcomes: []*trackingv1.Outcome{outcomeAtProvider(trackingv1.State_STATE_SENT, "250 ok", "ada@x.test")}},
		{OriginId: "A", Gap: silent, Outcomes: []*trackingv1.Outcome{
			outcomeAtProvider(trackingv1.State_STATE_FAILED, long, "a@x.test"),
			outcomeAtProvider(trackingv1.State_STATE_DEFERRED, "451 later\nb@x.test: sent", "b@x.test"),
			unknown,
			outcomeAtProvider(trackingv1.State_STATE_SENT, "250 ok", "d@x.test", "e@x.test"),
		}},
	}, []*trackingv1.Event{{OriginId: "A"}, {OriginId: "B", Kind: trackingv1.EventKind_EVENT_KIND_DSN}})
	want := "a@x.test: failed on oslo-1 (next hop mx.test, connector ses): " + long + `
b@x.test: deferred on oslo-1 (next hop mx.test, connector ses): 451 later b@x.test: sent
c@x.test: unknown, last seen on oslo-1: rome-1 did not answer
d@x.test: sent from oslo-1 to mx.test by connector ses: 250 ok
e@x.test: sent from oslo-1 to mx.test by connector ses: 250 ok
a part of the record is missing, so the message may have other recipients: rome-1 did not answer
Bounce or delivery report:
  ada@x.test: sent from oslo-1 to mx.test by connector ses: 250 ok
`
	if got != want {
		t.Errorf("got:\n%s\nwant:\n%s", got, want)
	}
}

func TestOutcomesOfManyRecipientsAreCounted(t *testing.T) {
	sent := outcomeAtProvider(trackingv1.State_STATE_SENT, "250 ok")
	for i := range 9999 {
		sent.Event.Recipients = append(sent.Event.Recipients, fmt.Sprint(i, "@x.test"))
	}
	failed := outcomeAtProvider(trackingv1.State_STATE_FAILED, "550 no", "gone@x.test")
	got := RecipientOutcomes([]*trackingv1.MessageSummary{{OriginId: "A", Outcomes: []*trackingv1.Outcome{failed, sent}}}, nil)
	if strings.Count(got, "\n") != 51 || !strings.HasPrefix(got, "gone@x.test: failed") || !strings.Contains(got, "of 10000 recipients (1 failed, 9999 sent)") {
		t.Error(got)
	}
}

func TestOutcomesOfMessagesThatShareAnID(t *testing.T) {
	sent := []*trackingv1.Outcome{outcomeAtProvider(trackingv1.State_STATE_SENT, "250 ok", "a@x.test")}
	got := RecipientOutcomes([]*trackingv1.MessageSummary{{OriginId: "A", Outcomes: sent}, {OriginId: "B", Outcomes: sent}},
		[]*trackingv1.Event{{OriginId: "A"}, {OriginId: "B"}, {OriginId: "C"}})
	for _, want := range []string{"Message A:\n  a@x.test: sent", "Message B:\n  a@x.test: sent", "1 more message"} {
		if !strings.Contains(got, want) {
			t.Errorf("no %q in:\n%s", want, got)
		}
	}
}
