package journey

import (
	"fmt"
	"strings"
	"testing"

	"github.com/postroad/postroad/node/mail"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
)

// peers has the texts that stand for a peer in a script. Any other text is the peer itself.
var peers = map[string]string{
	"none":     "",
	"mx":       "mx.example.net [192.0.2.1]:25",
	"old:b":    "b b.example.com [192.0.2.2]:25",
	"old:gone": "gone gone.example.com [192.0.2.3]:25",
	"ip:gone":  "gone [192.0.2.3]:25",
}

// eventsOf reads "node/queueID KIND[/SOURCE] recipients [peer] [linked]; ...". The peer ">b" is a hand-over to b.
func eventsOf(script string) (events []*trackingv1.Event) {
	for i, line := range strings.Split(script, "; ") {
		f := append(strings.Fields(line), "", "")
		e := &trackingv1.Event{TimeUnixUs: int64(i), OriginId: "1", Recipients: strings.Split(f[2], ","), Peer: f[3], LinkedId: f[4]}
		if text, ok := peers[f[3]]; ok {
			e.Peer = text
		}
		if next, ok := strings.CutPrefix(f[3], ">"); ok {
			e.Peer = peers["mx"]
			e.NextNode = next
		}
		e.Node, e.QueueId, _ = strings.Cut(f[0], "/")
		kind, source, _ := strings.Cut(f[1], "/")
		e.Kind = trackingv1.EventKind(trackingv1.EventKind_value["EVENT_KIND_"+kind])
		e.Source = source
		events = append(events, e)
	}
	return events
}

// sourcesOf reads what waits in the queues: "node/queueID recipient ...", where !x is frozen and ? is damage.
func sourcesOf(queues string) Sources {
	s := Sources{
		Nodes:  []string{"a", "b", "c", "mute"},
		Gaps:   map[string]trackingv1.GapReason{"mute": trackingv1.GapReason_GAP_REASON_NODE_SILENT},
		Queues: map[string]*trackingv1.WaitingResponse{},
	}
	m := &trackingv1.WaitingMessage{}
	for word := range strings.FieldsSeq(queues) {
		if node, id, ok := strings.Cut(word, "/"); ok {
			s.Queues[node] = &trackingv1.WaitingResponse{Messages: map[string]*trackingv1.WaitingMessage{id: m}}
		} else if held, ok := strings.CutPrefix(word, "!"); ok {
			m.HeldRecipients = append(m.HeldRecipients, held)
		} else if word == "?" {
			m.Damaged = true
		} else {
			m.Recipients = append(m.Recipients, word)
		}
	}
	return s
}

func gapWords(gap *trackingv1.Gap) string {
	if gap == nil {
		return ""
	}
	return " (" + strings.TrimSpace(strings.TrimPrefix(gap.GetReason().String(), "GAP_REASON_")+" "+gap.GetNode()) + ")"
}

func stateWord(o *trackingv1.Outcome) string {
	return strings.TrimPrefix(o.GetState().String(), "STATE_")
}

func summaryWords(m *trackingv1.MessageSummary) string {
	var got []string
	for _, o := range m.GetOutcomes() {
		got = append(got, fmt.Sprint(stateWord(o), " ", o.GetEvent().GetNode(), " ", strings.Join(o.GetEvent().GetRecipients(), ","), gapWords(o.GetGap())))
	}
	if m.GetGap() != nil {
		got = append(got, "others"+gapWords(m.GetGap()))
	}
	return strings.Join(got, "; ")
}

func TestSummaries(t *testing.T) {
	const (
		routed = "a/1 RECEIVE x,y; a/1 ROUTE x,y; "
		one    = "a/1 RECEIVE x; a/1 ROUTE x; "
		onB    = "b/2 RECEIVE x a; b/2 ROUTE x; "
		group  = "a/1 RECEIVE all; a/1 EXPAND/CATEGORIZER all; a/1 RESOLVE/CATEGORIZER x,y; "
	)
	for name, c := range map[string]struct{ events, queues, want string }{
		"just accepted":            {"a/1 RECEIVE x", "a/1 x", "QUEUED a x"},
		"mixed":                    {routed + "a/1 SEND x mx; a/1 FAIL y mx", "", "FAILED a y; SENT a x"},
		"deferred, then one sent":  {routed + "a/1 DEFER x,y mx; a/1 SEND x mx", "a/1 y", "DEFERRED a y; SENT a x"},
		"over two nodes":           {routed + "a/1 SEND x,y >b; b/2 RECEIVE x,y a; b/2 ROUTE x,y; b/2 DELIVER x", "b/2 y", "QUEUED b y; DELIVERED b x"},
		"the next clock is behind": {onB + "b/2 FAIL x; " + one + "a/1 SEND x >b", "", "FAILED b x"},
		"a clock set back":         {"a/1 DELIVER x; a/1 RECEIVE x; a/1 ROUTE x", "", "DELIVERED a x"},
		"a bounce":                 {"a/2 DSN/DSN x none 9; a/2 ROUTE x; a/2 FAIL/QUEUE x mx", "", "FAILED a x"},
		"an alias":                 {"a/1 RECEIVE info; a/1 ROUTE x; a/1 DELIVER x", "", "DELIVERED a x"},
		"a group":                  {group + "a/1 FAIL/CATEGORIZER y; a/1 ROUTE x; a/1 DELIVER x", "", "FAILED a y; DELIVERED a x"},
		"an empty group":           {"a/1 RECEIVE all; a/1 EXPAND/CATEGORIZER all", "", "UNKNOWN a all (NO_RECORD a)"},
		"a list":                   {group + "a/2 RECEIVE/CATEGORIZER x,y - 1; a/2 ROUTE x,y; a/2 SEND x,y mx", "", "SENT a x,y"},
		"removed by a milter":      {"a/1 RECEIVE x; a/1 FAIL/MILTER y; a/1 ROUTE x; a/1 DELIVER x", "", "FAILED a y; DELIVERED a x"},
		"dropped in the dialogue":  {"a/1 FAIL/MILTER x", "", "FAILED a x"},
		"rewritten on departure":   {one + "a/1 RESOLVE/REWRITE z; a/1 SEND x mx", "", "SENT a x"},
		"journaled":                {one + "a/1 REDIRECT/JOURNAL z; a/1 SEND x mx", "", "SENT a x"},
		"another case":             {"a/1 RECEIVE X; a/1 ROUTE x; a/1 SEND x mx", "", "SENT a X"},
		"frozen, one thawed":       {routed + "a/1 FREEZE x,y; a/1 THAW y", "a/1 !x y", "HELD a x; QUEUED a y"},
		"in quarantine":            {one + "a/1 DEFER x mx", "a/1 ?", "HELD a x"},
		"redirected by a rule":     {one + "a/1 REDIRECT/RULE x - 2; a/2 RECEIVE/RULE z - 1; a/2 ROUTE z", "a/2 z", "QUEUED a z"},
		"sent again": {routed + "a/1 FAIL x,y mx; a/1 REDIRECT/RESEND x - 2; a/2 RECEIVE/RESEND x - 1; a/2 ROUTE x; a/2 SEND x mx", "",
			"FAILED a y; SENT a x"},
		"taken over": {routed + "a/1 DELIVER y; a/1 DEFER x; b/2 TAKEOVER/KEEPER x a 1; b/2 ROUTE x; b/2 FAIL x mx", "",
			"FAILED b x; DELIVERED a y"},
		"delivered twice":        {one + "a/1 SEND x mx; b/2 TAKEOVER/KEEPER x a 1; b/2 ROUTE x; b/2 SEND x mx", "", "SENT a x"},
		"one of two copies left": {one + "a/1 FAIL x mx; b/2 TAKEOVER/KEEPER x a 1; b/2 ROUTE x", "b/2 x", "QUEUED b x"},

		"the next node is silent":          {routed + "a/1 SEND x >mute; a/1 DELIVER y", "", "UNKNOWN a x (NODE_SILENT mute); DELIVERED a y"},
		"the next node is removed":         {one + "a/1 SEND x >gone", "", "UNKNOWN a x (NODE_REMOVED gone)"},
		"an older node, the next removed":  {one + "a/1 SEND x old:gone", "", "UNKNOWN a x (NODE_REMOVED gone)"},
		"the same with an IP address":      {"a/1 RECEIVE x; a/1 ROUTE x gone; a/1 SEND x ip:gone", "", "UNKNOWN a x (NODE_REMOVED gone)"},
		"an older node's hand-over":        {one + "a/1 SEND x old:b; " + onB + "b/2 FAIL x", "", "FAILED b x"},
		"an older node's smart host":       {one + "a/1 SEND x mx; " + onB + "b/2 FAIL x", "", "FAILED b x"},
		"the first node is removed":        {"b/2 RECEIVE x gone; b/2 ROUTE x", "b/2 x", "QUEUED b x; others (NODE_REMOVED gone)"},
		"a node on the way is silent":      {one + "a/1 SEND x >mute; b/2 RECEIVE x mute; b/2 ROUTE x; b/2 DELIVER x", "", "DELIVERED b x; others (NODE_SILENT mute)"},
		"the next node knows only one":     {routed + "a/1 SEND x,y >b; " + onB + "b/2 DELIVER x", "", "UNKNOWN a y (NO_RECORD b); DELIVERED b x"},
		"the second visit is lost":         {one + "a/1 SEND x >b; " + onB + "b/2 SEND x >a; a/3 RECEIVE x b; a/3 ROUTE x; a/3 SEND x >b", "", "UNKNOWN a x (NO_RECORD b)"},
		"the last event is lost":           {routed + "a/1 DEFER x,y mx", "a/1 y", "DEFERRED a y; UNKNOWN a x (NO_RECORD a)"},
		"the SEND is lost":                 {one + onB + "b/2 FAIL x", "", "FAILED b x"},
		"the arrival is lost":              {one + "a/1 SEND x >b; b/2 FAIL/QUEUE x", "", "FAILED b x; others (NO_RECORD b)"},
		"a FREEZE and a THAW are lost":     {routed + "a/1 FREEZE y", "a/1 !x y", "HELD a x; QUEUED a y"},
		"half of a plan is lost":           {"a/1 RECEIVE x,y; a/1 ROUTE x; a/1 DELIVER x", "", "UNKNOWN a y (NO_RECORD a); DELIVERED a x"},
		"half of a group is lost":          {group + "a/1 ROUTE x; a/1 DELIVER x", "", "UNKNOWN a y (NO_RECORD a); DELIVERED a x"},
		"the redirected message is lost":   {one + "a/1 REDIRECT/RULE x - 2", "", "UNKNOWN a x (NO_RECORD a)"},
		"the keeper is silent":             {routed + "a/1 TAKEOVER/OWNER x,y mute", "", "UNKNOWN a x,y (NODE_SILENT mute)"},
		"the keeper got only one":          {routed + "b/2 TAKEOVER/KEEPER x a 1; b/2 ROUTE x; b/2 SEND x mx", "", "UNKNOWN a y (NO_RECORD a); SENT b x"},
		"one copy failed, one is not seen": {one + "a/1 SEND x >mute; b/2 TAKEOVER/KEEPER x a 1; b/2 ROUTE x; b/2 FAIL x", "", "UNKNOWN a x (NODE_SILENT mute)"},
	} {
		messages := Summaries(eventsOf(c.events), sourcesOf(c.queues))
		if got := summaryWords(messages[0]); len(messages) != 1 || got != c.want {
			t.Errorf("%s: %d messages, %q, want %q", name, len(messages), got, c.want)
		}
	}
}

func TestACutResultIsNamed(t *testing.T) {
	sources := Sources{Nodes: []string{"a", "b"}, Cut: true}
	const want = "SENT b x; others (SEARCH_INCOMPLETE a)"
	if got := summaryWords(Summaries(eventsOf("b/2 RECEIVE x a; b/2 ROUTE x; b/2 SEND x mx"), sources)[0]); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestAnAliasNeverGetsTheStateOfAnother(t *testing.T) {
	for _, c := range []struct{ given, events, want string }{
		{"sales,support", "a/1 ROUTE x,y; a/1 FAIL x; a/1 DELIVER y", "UNKNOWN (AMBIGUOUS), UNKNOWN (AMBIGUOUS)"},
		{"sales,support", "a/1 ROUTE x,y; a/1 SEND x mx; a/1 DELIVER y", "SENT, SENT"},
		{"sales,support", "a/1 ROUTE x,y; a/1 FAIL x,y", "FAILED, FAILED"},
		{"sales,Sales", "a/1 ROUTE x,y; a/1 FAIL x; a/1 DELIVER y", "FAILED, FAILED"},
		{"sales,y", "a/1 ROUTE x,y; a/1 FAIL x; a/1 DELIVER y", "FAILED, DELIVERED"},
		{"sales,y", "a/1 DUPLICATE/CATEGORIZER y; a/1 ROUTE x,y; a/1 DELIVER x; a/1 FAIL y", "UNKNOWN (AMBIGUOUS), FAILED"},
		{"sales", "a/1 ROUTE x,y; a/1 DELIVER x; a/1 SEND y >gone", "UNKNOWN (NODE_REMOVED gone)"},
	} {
		events := eventsOf("a/1 RECEIVE " + c.given + "; " + c.events)
		var got []string
		for _, o := range Addressed(strings.Split(c.given, ","), events, Summaries(events, sourcesOf(""))[0]) {
			got = append(got, stateWord(o)+gapWords(o.GetGap()))
		}
		if strings.Join(got, ", ") != c.want {
			t.Errorf("%s with %s: %q, want %q", c.given, c.events, got, c.want)
		}
	}
}

// Webhooks classify an attempt, and summaries its event. Both must come to the same step.
func TestAnEventMeansWhatItsAttemptMeant(t *testing.T) {
	taken := mail.Outcome{Result: mail.Delivered}
	for _, c := range []struct {
		outcome mail.Outcome
		hop     mail.HopKind
		step    Step
		webhook mail.DeliveryEventType
	}{
		{taken, mail.HopNode, HandedOver, ""},
		{mail.Outcome{Result: mail.Delivered, NextNode: "b"}, mail.HopSmartHost, HandedOver, ""},
		{taken, mail.HopSmartHost, Sent, mail.DeliveryDelivered},
		{taken, mail.HopLocal, Delivered, mail.DeliveryDelivered},
		{taken, mail.HopLMTP, Delivered, mail.DeliveryDelivered},
		{mail.Outcome{Result: mail.Deferred}, mail.HopNode, Deferred, mail.DeliveryDeferred},
		{mail.Outcome{Result: mail.Deferred, Quarantine: true}, mail.HopMX, Held, mail.DeliveryHeld},
		{mail.Outcome{Result: mail.Deferred, Follows: true}, mail.HopMX, NoStep, ""},
		{mail.Outcome{Result: mail.Failed}, mail.HopNode, Failed, mail.DeliveryBounced},
		{mail.Outcome{Result: mail.Failed, Quarantine: true}, mail.HopMX, Failed, mail.DeliveryBounced},
	} {
		hop := mail.Hop{Kind: c.hop, Name: "b"}
		step := StepOfAttempt(c.outcome, hop)
		recorded := stepOfEvent(&trackingv1.Event{Kind: trackingv1.EventKind(step.Kind()), NextNode: NextNode(c.outcome, hop)})
		if step != c.step || recorded != c.step || step.Webhook() != c.webhook {
			t.Errorf("%+v: the attempt is step %d with %q, and its event is step %d", c, step, step.Webhook(), recorded)
		}
	}
}
