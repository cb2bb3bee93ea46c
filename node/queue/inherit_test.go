package queue

import (
	"bytes"
	"encoding/json"
	"reflect"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/codec"
	"github.com/postroad/postroad/node/queue/ondisk"
	"github.com/postroad/postroad/node/queue/schedule"
	"github.com/postroad/postroad/store/spool"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func (g *rig) progress(id mail.ID) []byte { return must(Progress(must(g.store.Load(spool.ID(id))))) }

// adopt takes a message over. It is planned from the store, as after a crash.
func (g *rig) adopt(was *mail.Envelope, progress, orders []byte, rules ...Rule) *mail.Envelope {
	env := must(codec.DecodeEnvelope(codec.EncodeEnvelope(was)))
	from := Owner{Server: mail.GUID{1}, Keeper: mail.GUID{2}, Orders: orders, Rules: rules, Hop: g.router.Hop}
	g.router.set("server:"+from.Server.String(), mail.Hop{Kind: mail.HopNode, Name: "owner", Server: from.Server})
	g.Inherit(env, strings.NewReader("Subject: audit\r\n\r\n"), progress, from)
	env.ID[15]++
	g.store.accept(env)
	g.Enqueue(env.ID, nil)
	pass(time.Second)
	return env
}

// deferring delivers to done@ alone.
func deferring() *rig {
	g := newRig()
	g.agent.answer = func(_ mail.Hop, _ *mail.Transaction, to mail.Target) mail.Outcome {
		if to.Address.Local == "done" {
			return delivered
		}
		return mail.FromReply(mail.Reply{Code: 450}, "x")
	}
	return g
}

func addressed(address string) func(Item) bool {
	return func(it Item) bool { return it.Recipient() == address }
}

func TestTakeoverGoesOnWhereTheOwnerWas(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		owner := deferring().start()
		defer owner.stop()
		env := owner.send(1, "done@x", "open@x", "cold@x", "sent@y", "box@here", "nobody@here")
		pass(time.Second)
		owner.act(t, Selection{Match: addressed("cold@x")}, byHand)
		owner.act(t, Selection{Match: addressed("sent@y")}, Action{Verb: VerbRedirect, To: RouteOverride{Host: "other:25"}})
		progress := owner.progress(env.ID)
		pass(20 * time.Minute)
		if !bytes.Equal(progress, owner.progress(env.ID)) {
			t.Error("retries have changed the progress")
		}
		keeper := deferring().start()
		defer keeper.stop()
		first := keeper.adopt(env, progress, nil)
		if _, to, err := Waiting(spool.Stored{Envelope: codec.EncodeEnvelope(first)}); len(to) != 4 {
			t.Errorf("before it is planned it waits for %v, %v", to, err)
		}
		for _, progress := range [][]byte{nil, keeper.progress(first.ID)} {
			g := newRig().start(func(c *Config) { c.Rules = []Rule{journalRule("all", env.From, 0)} })
			g.adopt(first, progress, nil)
			equal(t, "delivered", g.agent.got(), []string{"other:25 sent@y", "owner box@here", "x open@x"})
			g.act(t, Selection{}, letGo)
			pass(time.Second)
			equal(t, "thawed", g.agent.got(), []string{"other:25 sent@y", "owner box@here", "x cold@x", "x open@x"})
			equal(t, "reports", g.reporter.got(), nil)
			g.stop()
		}
	})
}

// What is inherited is the progress of the new message.
func TestStandingSurvives(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := deferring().start()
		defer g.stop()
		env := envelope(1, "list@here")
		env.Quarantine, env.DeliverBy.Deadline = "of some", time.Now().Add(time.Hour)
		want := &mail.Progress{Planned: true, Sender: mail.NewSender([]uint64{7})}
		for i, s := range []mail.Standing{
			{}, {Paused: 5000, Exempt: true, Released: true}, {Notified: true}, {NotifiedLate: true}, {Via: "h:25"},
			{Hold: ondisk.HoldByHand, Note: mail.Note{By: "ada", Reason: "why", At: 5}},
			{Hold: ondisk.HoldByHand, Note: mail.Note{By: byQuarantine, Reason: "virus", At: 6}, Caught: true},
			{Hold: ondisk.HoldByHand, Note: mail.Note{By: byQuarantine, Reason: "it is down", At: 7}, Caught: true, Unfiltered: true},
			{Exempt: true, Excused: true}, {Connector: mail.GUID{9}, Pinned: true},
		} {
			to := mail.Target{Address: mail.Address{Local: string(rune('a' + i)), Domain: "x"}, Destination: mail.Destination{Place: mail.PlaceForeign, Type: "SMTP", Domain: "x"}}
			want.Parts = append(want.Parts, mail.Part{Targets: []mail.Target{to}, Indexes: []int{i}, Standing: s})
		}
		got := must(codec.DecodeProgress(g.progress(g.adopt(env, codec.EncodeProgress(want), nil).ID)))
		for i := range want.Parts {
			want.Parts[i].Targets[0].Recipient = i
			want.Parts[i].Targets[0].Destination.Connector = want.Parts[i].Connector
		}
		if !reflect.DeepEqual(got, want) {
			t.Errorf("\n got %+v\nwant %+v", got, want)
		}
	})
}

func queueTo(domain string) string {
	return ondisk.Key{Destination: mail.Destination{Place: mail.PlaceForeign, Type: "SMTP", Domain: domain}}.Name()
}

func TestWhatStoodStillArrivesFrozen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		owner := deferring().start()
		defer owner.stop()
		env := owner.send(1, "a@x", "b@y")
		pass(time.Second)
		id := env.ID.String()
		note := NoteOf("ada", "why", time.Now())
		told := owner.progress(env.ID)
		both := []string{"x a@x", "y b@y"}
		y := []string{"y b@y"}
		for name, c := range map[string]struct {
			orders        any
			rules         []Rule
			without, with []string // delivered, by whether there is progress
		}{
			"nothing":    {controlData{}, nil, both, both},
			"queue":      {controlData{Frozen: map[string]ondisk.Note{queueTo("x"): note}}, nil, y, y},
			"pattern":    {controlData{Patterns: []schedule.FreezePattern{{Pattern: schedule.QueuePattern{NextHop: "x"}, Note: note}}}, nil, y, y},
			"outbound":   {controlData{Outbound: &note}, nil, nil, nil},
			"stage":      {controlData{Stages: map[string]ondisk.Note{schedule.IDRouting: note}}, nil, nil, both},
			"unrouted":   {controlData{Unrouted: map[string]unroutedAction{id: {Note: note}}}, nil, nil, both},
			"in flight":  {controlData{Pending: []pendingAction{{ID: id, Targets: []int{0}, Verb: VerbFreeze, Note: note}}}, nil, nil, y},
			"own rule":   {controlData{}, []Rule{{Action: Action{Verb: VerbDelete, Diverts: true, Note: note, Match: addressed("a@x")}}}, y, both},
			"unreadable": {"?", nil, nil, nil},
		} {
			for i, progress := range [][]byte{nil, told} {
				g := newRig().start()
				taken := g.adopt(env, progress, must(json.Marshal(c.orders)), c.rules...)
				want := [][]string{c.without, c.with}[i]
				pass(time.Minute)
				equal(t, name, g.agent.got(), want)
				if len(want) < 2 && name != "unreadable" && !bytes.Contains(g.progress(taken.ID), []byte("ada")) {
					t.Errorf("%s: the note is lost", name)
				}
				g.act(t, Selection{}, letGo)
				pass(time.Second)
				equal(t, name+", thawed", g.agent.got(), both)
				g.stop()
			}
		}
	})
}

func TestBadProgressLosesNoMail(t *testing.T) {
	for _, progress := range [][]byte{
		[]byte("?"),
		codec.EncodeProgress(&mail.Progress{Planned: true}),
		codec.EncodeProgress(&mail.Progress{Planned: true, Parts: []mail.Part{{Targets: []mail.Target{{Recipient: 1}}}}}),
	} {
		synctest.Test(t, func(t *testing.T) {
			g := newRig().start()
			defer g.stop()
			g.adopt(envelope(1, "a@x"), progress, nil)
			equal(t, "at first", g.agent.got(), nil)
			g.act(t, Selection{}, letGo)
			pass(time.Second)
			equal(t, "thawed", g.agent.got(), []string{"x a@x"})
		})
	}
}

func TestRestoreOrders(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := deferring().start()
		g.send(1, "a@x", "b@y", "c@z")
		pass(time.Second)
		g.stop()
		note := NoteOf("ada", "", time.Now())
		pattern := schedule.QueuePattern{NextHop: "y"}
		record := must(json.Marshal(controlData{
			Frozen: map[string]ondisk.Note{queueTo("x"): note}, Stages: map[string]ondisk.Note{schedule.IDRouting: note},
			Patterns: []schedule.FreezePattern{{Pattern: pattern, Note: note}}, Outbound: &note,
		}))
		g = g.again()
		g.Runner = New(g.config())
		for range 2 { // before the spool is read
			if err := g.RestoreOrders(record); err != nil || !bytes.Equal(must(g.store.Control()), record) {
				t.Fatalf("%v: %s", err, must(g.store.Control()))
			}
		}
		if g.RestoreOrders([]byte("?")) == nil {
			t.Error("no error for what is no record")
		}
		go g.Run(t.Context())
		g.send(2, "d@here")
		for n, thaw := range []func(){
			func() {},
			func() { g.SetOutbound(nil) },
			func() { g.ThawQueues([]string{queueTo("x")}) },
			func() { g.ThawMatching(pattern) },
			func() { g.ThawStages([]string{schedule.IDRouting}) },
		} {
			thaw()
			pass(2 * time.Minute)
			if len(g.agent.got()) != n {
				t.Errorf("step %d: %q", n, g.agent.got())
			}
		}
	})
}

func TestAKeeperThatMayLackARequireRuleFreezesTheMail(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig().start()
		defer g.stop()
		for _, c := range []struct {
			owners         uint64
			cutOff, frozen bool
		}{{7, true, true}, {7, false, false}, {0, true, false}} {
			env := envelope(1, "a@x")
			orders := must(json.Marshal(controlData{Requirements: c.owners}))
			g.Inherit(env, strings.NewReader(""), nil, Owner{Orders: orders, KeeperCutOff: c.cutOff, Hop: g.router.Hop})
			if frozen := env.Inherited.Parts[0].Hold != ""; frozen != c.frozen {
				t.Errorf("%+v: got the opposite", c)
			}
		}
	})
}
