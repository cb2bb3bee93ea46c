package view

import (
	"fmt"
	"strings"
	"testing"

	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
)

// Clocks that differ are named, and no event comes before the first.
func TestTrackWithClocksApart(t *testing.T) {
	ahead := map[string]int64{"oslo-1": -600_000_000, "rome-1": 3_600_000_000}
	for _, want := range []string{"the clock of oslo-1 is 10m0s behind: ", "the clock of rome-1 is 1h0m0s ahead: "} {
		if got := ClocksApart(ahead); !strings.Contains(got, want) {
			t.Errorf("%q is not in %q", want, got)
		}
	}
	text := fmt.Sprint(Trace([]*trackingv1.Event{
		{Node: "paris-1", TimeUnixUs: 1_000_000_000}, {Node: "oslo-1", TimeUnixUs: 402_000_000}, {Node: "rome-1", TimeUnixUs: 4_603_000_000},
	}, ahead).Rows)
	if strings.Contains(text, "+-") || !strings.Contains(text, "+2.0 s") || !strings.Contains(text, "+3.0 s") {
		t.Error(text)
	}
}

func TestEventDetail(t *testing.T) {
	for want, e := range map[string]*trackingv1.Event{
		"250 2.6.0 Queued":             {Status: "2.6.0", Detail: "250 2.6.0 Queued"},
		"2.1.5 stored in the mailbox":  {Status: "2.1.5", Detail: "stored in the mailbox"},
		"this server is a bridgehead":  {Detail: "this server is a bridgehead"},
		"4.4.1 the host is not there.": {Status: "4.4.1", Detail: "the host is not there."},
	} {
		if got := eventDetail(e); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}

func TestLongDelays(t *testing.T) {
	for want, d := range map[string]*trackingv1.Delays{
		"": {ConnectingMs: 300, ReplyMs: 100},
		"; waiting 10m0s, connecting 0.3s, sending 1m21s, reply 0.6s": {WaitingMs: 600_020, ConnectingMs: 310, SendingMs: 81_200, ReplyMs: 560},
	} {
		if got := longDelays(d); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}

func TestLater(t *testing.T) {
	for us, want := range map[int64]string{0: "+0.0 ms", 1234: "+1.2 ms", 1_500_000: "+1.5 s", 90_000_000: "+1m30s"} {
		if got := later(us); got != want {
			t.Errorf("%d µs is %q, want %q", us, got, want)
		}
	}
}

// A message can be delivered twice after a keeper has taken it over.
func TestASummaryNamesEachRecipientOnce(t *testing.T) {
	outcome := func(state trackingv1.State, recipients ...string) *trackingv1.Outcome {
		return &trackingv1.Outcome{State: state, Event: &trackingv1.Event{Recipients: recipients, Detail: "reply"}}
	}
	const failed, sent = trackingv1.State_STATE_FAILED, trackingv1.State_STATE_SENT
	for want, outcomes := range map[string][]*trackingv1.Outcome{
		"x; sent; for x: reply":                {outcome(sent, "x"), outcome(sent, "x")},
		"y, x; 1 failed, 1 sent; for y: reply": {outcome(failed, "y"), outcome(sent, "x"), outcome(sent, "x")},
		"x; 1 failed, 1 sent; for x: reply":    {outcome(failed, "x"), outcome(sent, "x")},
	} {
		row := Summaries([]*trackingv1.MessageSummary{{Outcomes: outcomes}}).Rows[0]
		if got := row[2] + "; " + row[3] + "; " + row[6]; got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}

// The last reply before a gap is often the 250 of a hand-over, which would look like success.
func TestAnUnknownStateShowsItsReasonAndNoReply(t *testing.T) {
	o := &trackingv1.Outcome{
		State: trackingv1.State_STATE_UNKNOWN, Event: &trackingv1.Event{Node: "paris-1", Recipients: []string{"x"}, Detail: "250 queued"},
		Gap: &trackingv1.Gap{Reason: trackingv1.GapReason_GAP_REASON_NODE_REMOVED, Node: "oslo-1"},
	}
	messages := []*trackingv1.MessageSummary{{
		Outcomes: []*trackingv1.Outcome{o}, Gap: &trackingv1.Gap{Reason: trackingv1.GapReason_GAP_REASON_NODE_SILENT, Node: "rome-1"},
	}}
	table := fmt.Sprint(Summaries(messages).Rows)
	file := string(SummariesCSV(messages, nil))
	for _, text := range []string{table, file, fmt.Sprint(WhereIs(o))} {
		if !strings.Contains(text, "oslo-1 has been removed") || strings.Contains(text, "250 queued") {
			t.Error(text)
		}
	}
	for _, text := range []string{table, file} {
		if !strings.Contains(text, "may have other recipients: rome-1 did not answer") {
			t.Error(text)
		}
	}
}
