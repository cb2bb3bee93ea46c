package pipeline

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/deploy/scenarios"
	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/internal/testnode"
	"github.com/postroad/postroad/node/border/mailrule"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue"
	"github.com/postroad/postroad/node/queue/schedule"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/document"
)

const someRules = `
kind: MailRule
name: elsewhere
spec: {match: 'sender = a@b', action: hold, servers: [oslo-1]}
---
kind: MailRule
name: bounce
spec: {match: 'recipient = olav@example.test', action: bounce, reason: why}
---
kind: MailRule
name: divert
spec: {match: 'size > 1M', action: redirect, to: 'connector:internet'}
---
kind: MailRule
name: gone
spec: {match: 'size > 1M', action: redirect, to: 'connector:gone'}
---
kind: MailRule
name: over
spec: {match: 'sender = x@y', action: hold, expires: '2001-01-01T00:00:00Z'}
---
kind: MailRule
name: wait
spec: {match: 'sender ~ *@shop.example', action: hold}
`

// The rules that this server follows are those of the directory, without what names
// other servers or cannot be followed.
func TestRulesOfTheDirectory(t *testing.T) {
	p := newPipeline(t)
	objs, err := document.DecodeYAML(strings.NewReader(someRules), "rules.yaml")
	if err != nil {
		t.Fatal(err)
	}
	for i, o := range objs {
		o.GetMetadata().Guid = strings.Replace("00000000-0000-4000-8000-00000000000x", "x", string(rune('a'+i)), 1)
	}
	conf, err := directory.NewConfiguration(9, append(testnode.ThreeSites(t), objs...))
	if err != nil {
		t.Fatal(err)
	}
	p.Rules.applyRules(conf, p.Queues)
	names := ""
	for _, r := range p.Queues.Rules() {
		names += r.Name + " "
	}
	if want := "bounce divert over wait "; names != want {
		t.Errorf("rules %swant %s", names, want)
	}
}

func TestAnOrderCannotNameASocket(t *testing.T) {
	if way, err := newPipeline(t).Rules.Way("unix:/run/postroad-local/lmtp"); err == nil {
		t.Errorf("the mail may go to %+v", way)
	}
}

// The rule stays among those that `route explain` names, and the rule behind it applies.
func TestNoRedirectOverARoutingGroupConnector(t *testing.T) {
	p := pipelineOf(t, string(scenarios.ThreeSites)+`
---
{kind: MailRule, name: a, spec: {match: size > 0, action: redirect, to: "connector:paris-berlin"}}
---
{kind: MailRule, name: b, spec: {match: size > 0, action: hold}}
`)
	const why = "paris-berlin is a RoutingGroupConnector"
	if _, err := p.Rules.Way("connector:paris-berlin"); !strings.Contains(fmt.Sprint(err), why) {
		t.Errorf("an order gets %v", err)
	}
	var met []mailrule.Met
	question := mailrule.Question{Envelope: &mail.Envelope{}, Met: &met}
	chosen, _ := mailrule.Choose(p.Queues.Rules(), question, func(*queue.Rule) filter.Verdict { return filter.Yes }, nil)
	if chosen.Name != "b" || !strings.Contains(fmt.Sprint(met[0].Obstacle), why) {
		t.Errorf("rule %s is chosen after %+v", chosen.Name, met)
	}
}

// A filter means what `queue messages` shows: the message as a whole, and of its
// recipients those that it names.
func TestMatcher(t *testing.T) {
	p := newPipeline(t)
	to := func(local string) mail.Target { return mail.Target{Address: mail.Address{Local: local, Domain: "b"}} }
	env := &mail.Envelope{From: mail.Address{Local: "s", Domain: "shop.example"}, Size: 2 << 20, Priority: mail.PriorityHigh, MessageID: "m@x"}
	for text, want := range map[string]string{
		"recipient = x@b":                         "x",
		"recipient != x@b":                        "", // the message is not shown
		"recipient != z@b":                        "xy",
		"sender ~ *@shop.example and size > 1M":   "xy",
		"priority = high and message-id = <m@x>":  "xy",
		"state = frozen":                          "",
		"state = retry":                           "xy", // it waits by itself
		"nexthop = relay and connector = k":       "xy",
		"age > 1h and attempts >= 2":              "xy",
		"error ~ *full*":                          "x", // each has an error of its own
		"error ~ *busy* or error = disk":          "y",
		"error != \"disk full\"":                  "", // the message is not shown
		"node = paris-1 and queue = q and kind=r": "xy",
	} {
		f, err := filter.Parse(filter.Messages, text)
		if err != nil {
			t.Fatal(err)
		}
		match := p.Rules.Match(f)
		got := ""
		for _, local := range []string{"x", "y"} {
			it := queue.Item{Envelope: env, Target: to(local), Recipients: []string{"x@b", "y@b"}, Attempts: 2, LastErr: map[string]string{"x": "disk full", "y": "busy"}[local], Errors: []string{"disk full", "busy"},
				Created: time.Now().Add(-2 * time.Hour).UnixMilli(), Due: time.Now().Add(time.Hour).UnixMilli(),
				Queue: schedule.Info{ID: "q", Kind: "r", NextHop: "relay", Connector: "k"}}
			if match(it) {
				got += local
			}
		}
		if got != want {
			t.Errorf("%s: means %q, want %q", text, got, want)
		}
	}
	if p.Rules.Match(nil) != nil {
		t.Error("no filter means all")
	}
}

func TestDestination(t *testing.T) {
	p := newPipeline(t)
	conf := p.Catalog.Config()
	oslo, _ := conf.Server("oslo-1")
	internet, _ := conf.SMTPConnector("internet")
	for want, q := range map[string]schedule.Info{
		"":                                     {Kind: schedule.KindUnreachable},
		"local":                                {Kind: schedule.KindLocal},
		"oslo-1":                               {Kind: schedule.KindRemote, Destination: mail.Destination{Place: mail.PlaceServer, Server: oslo.GUID}},
		"00000000-0000-0000-0000-0000000000ff": {Kind: schedule.KindRemote, Destination: mail.Destination{Place: mail.PlaceServer, Server: mail.GUID{15: 255}}},
		"SMTP:example.net":                     {Kind: schedule.KindRemote, Destination: mail.Destination{Place: mail.PlaceForeign, Type: "SMTP", Domain: "example.net"}},
		"SMTP:example.net over internet": {Kind: schedule.KindRemote, Destination: mail.Destination{
			Place: mail.PlaceForeign, Type: "SMTP", Domain: "example.net", Connector: internet.GUID}},
	} {
		if got := p.Rules.Destination(q); got != want {
			t.Errorf("%+v is called %q, want %q", q, got, want)
		}
	}
}
