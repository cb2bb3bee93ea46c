package queue

import (
	"encoding/json"
	"errors"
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

func exported(t *testing.T, f Freezes, st spool.Stored) *mail.Envelope {
	t.Helper()
	env, to, err := f.Export(st)
	if err != nil {
		t.Fatal(err)
	}
	env.Recipients, env.Inherited = to, nil
	return env
}

func TestMailFrozenByHandIsImportedFrozen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig()
		g.agent.answer = func(mail.Hop, *mail.Transaction, mail.Target) mail.Outcome {
			return mail.Defer(mail.StatusNotTaken, "later")
		}
		g.start()
		ids := []mail.ID{g.send(1, "frozen@x").ID, g.send(2, "deferred@x").ID}
		synctest.Wait()
		g.act(t, Selection{IDs: ids[:1]}, Action{Verb: VerbFreeze, Hold: ondisk.HoldByHand, Note: NoteOf("ada", "wrong price", time.Now())})
		g.stop()

		other := newRig()
		for _, id := range ids {
			st, err := g.store.Load(spool.ID(id))
			if err != nil {
				t.Fatal(err)
			}
			other.store.accept(exported(t, FreezesOf(g.store.Control()), st))
		}
		defer other.start().stop()
		pass(100 * time.Hour)
		equal(t, "delivered and reported", append(other.agent.got(), other.reporter.got()...), []string{"x deferred@x"})
		other.act(t, Selection{IDs: ids[:1]}, letGo)
		synctest.Wait()
		equal(t, "after the thaw", other.agent.got(), []string{"x deferred@x", "x frozen@x"})
	})
}

func TestExportFindsEveryFreeze(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig()
		g.agent.answer = func(mail.Hop, *mail.Transaction, mail.Target) mail.Outcome {
			return mail.Defer(mail.StatusNotTaken, "later")
		}
		defer g.start().stop()
		env := g.send(1, "b@x")
		synctest.Wait()
		routed, err := g.store.Load(spool.ID(env.ID))
		if err != nil {
			t.Fatal(err)
		}
		unrouted := spool.Stored{Envelope: routed.Envelope}
		note := ondisk.Note{By: "ada", Reason: "wrong price", At: 1}
		takenOver := *env
		takenOver.Inherited = &mail.Progress{Parts: []mail.Part{{Standing: mail.Standing{Hold: ondisk.HoldByHand, Note: mail.Note(note)}}}}
		pattern := func(p schedule.QueuePattern) controlData {
			return controlData{Patterns: []schedule.FreezePattern{{Pattern: p, Note: note}}}
		}
		pending := pendingAction{ID: env.ID.String(), Targets: []int{0}}
		pending.Verb, pending.Note = VerbFreeze, note
		for name, c := range map[string]struct {
			control controlData
			st      spool.Stored
			frozen  bool
		}{
			"no freeze":           {controlData{}, routed, false},
			"none before routing": {controlData{}, unrouted, false},
			"before routing":      {controlData{Unrouted: map[string]unroutedAction{env.ID.String(): {Note: note}}}, unrouted, true},
			"its stage":           {controlData{Stages: map[string]ondisk.Note{stageRouting.id(): note}}, unrouted, true},
			"a stage behind it":   {controlData{Stages: map[string]ondisk.Note{stageRouting.id(): note}}, routed, false},
			"before a takeover":   {controlData{}, spool.Stored{Envelope: codec.EncodeEnvelope(&takenOver)}, true},
			"in flight":           {controlData{Pending: []pendingAction{pending}}, routed, true},
			"its queue":           {controlData{Frozen: map[string]ondisk.Note{routed.Entries[0].Queue: note}}, routed, true},
			"another queue":       {controlData{Frozen: map[string]ondisk.Note{"other": note}}, routed, false},
			"its destination":     {pattern(schedule.QueuePattern{Destination: "SMTP:x"}), routed, true},
			"another destination": {pattern(schedule.QueuePattern{Destination: "y"}), routed, false},
			"local delivery":      {pattern(schedule.QueuePattern{Kind: schedule.IDLocal}), routed, false},
			"some connector":      {pattern(schedule.QueuePattern{Connector: "internet"}), routed, true},
			"outbound mail":       {controlData{Outbound: &note}, routed, true},
			"on its way there":    {controlData{Outbound: &note}, unrouted, true},
		} {
			got := exported(t, FreezesOf(json.Marshal(c.control)), c.st).Quarantine
			if (got != "") != c.frozen || c.frozen && !strings.Contains(got, "frozen by ada: wrong price") {
				t.Errorf("%s: the reason is %q", name, got)
			}
		}
		for _, f := range []Freezes{FreezesOf(nil, errors.New("bad block")), FreezesOf([]byte("{"), nil)} {
			if exported(t, f, routed).Quarantine == "" {
				t.Error("mail is sent although the freezes cannot be read")
			}
		}
	})
}
