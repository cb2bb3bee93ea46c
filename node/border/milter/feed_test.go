package milter

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	mt "github.com/postroad/postroad/node/border/milter/miltertest"
	"github.com/postroad/postroad/node/inbound/submit"
	"github.com/postroad/postroad/node/mail"
)

// queue notes outcomes in words.
type queue struct {
	mail.Feed
	words map[*mail.Transaction][]string
}

func (q queue) Done(t *mail.Transaction, outcomes []mail.Outcome) {
	for _, o := range outcomes {
		word := strings.TrimSpace(fmt.Sprint(o.Result, " ", o.Status))
		if o.Discarded {
			word = "discarded"
		} else if o.Quarantine && o.Result == mail.Deferred {
			word = "frozen"
		}
		q.words[t] = append(q.words[t], word)
	}
}

func (r *rig) outbound() *Outbound { return &Outbound{Set: r.set, Survey: submit.Survey} }

func (r *rig) transaction() *mail.Transaction {
	return &mail.Transaction{
		Envelope: &mail.Envelope{From: at("s"), BodyHash: []byte{1}, Connector: connector},
		Targets:  []mail.Target{{Address: at("p")}, {Address: at("q")}}, Content: r.draft(letter),
	}
}

// deliver plays a host that takes everything.
func (r *rig) deliver(o *Outbound, t *mail.Transaction) (outcomes string, sent *mail.Transaction) {
	q := queue{words: map[*mail.Transaction][]string{}}
	f := o.Feed(r.Context(), mail.Hop{Connector: connector}, q)
	for sent = t; sent != nil && f.NeedsFilter(sent); {
		sent = f.Filter(sent)
	}
	if sent != nil {
		var all []mail.Outcome
		for range sent.Targets {
			all = append(all, mail.Outcome{Result: mail.Delivered})
		}
		f.Done(sent, all)
	}
	return strings.Join(q.words[t], ", "), sent
}

func (r *rig) delivers(o *Outbound, t *mail.Transaction, want string) {
	r.Helper()
	got, _ := r.deliver(o, t)
	r.is(got, want)
}

func TestOutboundOutcomes(t *testing.T) {
	for want, s := range map[string]script{
		"failed 5.1.1, delivered":        {"R<p": {"y550 5.1.1 no|"}},
		"deferred 4.7.1, deferred 4.7.1": {"M": {"y421 4.4.2 bye|"}},
		"deferred 4.7.1, discarded":      {"R<p": {"t"}, "E": {"d"}},
		"discarded, delivered":           {"E": {"-p@x.test|", "a"}},
		"frozen, frozen":                 {"E": {"qvirus|", "+n@x.test|", "a"}},
	} {
		run(t, s, func(r *rig) {
			tx := r.transaction()
			r.delivers(r.outbound(), tx, want)
			tx.Envelope.System = true
			r.delivers(r.outbound(), tx, "delivered, delivered")
		})
	}
}

// Bound on content that outbound milters judge: 256 KiB of the body and a header of 2 MiB, which claims nothing. Beyond the
// bound, the rest of the body is in a file.
func TestOutboundChangesACopy(t *testing.T) {
	run(t, script{"E": {"qagain|", "b" + strings.Repeat("é", 600), "eo@x.test|", "a"}}, func(r *rig) {
		tx := r.transaction()
		tx.Released = true
		_, sent := r.deliver(r.outbound(), tx)
		e := sent.Envelope
		r.is([]any{e.From, e.Body, e.LongLines, e.BodyHash, e.Size}, []any{at("o"), mail.Body8BitMIME, true, "[]", len(textOf(sent.Content))})
		r.is(tx.Envelope, r.transaction().Envelope)
		r.is(textOf(tx.Content), letter)
	})
}

func TestExcusedMailIsStillJudged(t *testing.T) {
	run(t, script{"E": {mt.Close}}, func(r *rig) {
		r.configure("quarantine")
		tx := r.transaction()
		r.delivers(r.outbound(), tx, "frozen, frozen")
		tx.Excused = true
		r.delivers(r.outbound(), tx, "delivered, delivered")
		r.b.Follow(script{"E": {"qvirus|", "a"}})
		r.delivers(r.outbound(), tx, "frozen, frozen")
		r.a.Follow(nil)
		r.delivers(r.outbound(), tx, "frozen, frozen")
	})
}

func TestOnlyOurMailComesFromLocalhost(t *testing.T) {
	for want, e := range map[string]mail.Envelope{
		"127.0.0.1": {Account: "alice", ClientHost: "192.0.2.1"},
		"192.0.2.1": {FromNode: mail.GUID{1}, ClientHost: "127.0.0.1", Entry: mail.Source{Client: "192.0.2.1"}},
		"0.0.0.0":   {FromNode: mail.GUID{1}, ClientHost: "127.0.0.1"},
	} {
		run(t, nil, func(r *rig) {
			tx := r.transaction()
			tx.Envelope = &e
			r.deliver(r.outbound(), tx)
			r.heard(&r.a, "|4||"+want+"|", 1)
		})
	}
}

func TestAddedRecipientGetsOneCopy(t *testing.T) {
	run(t, script{"E": {"-p@x.test|", "+n@x.test|", "a"}}, func(r *rig) {
		o, tx := r.outbound(), r.transaction()
		o.Copy = func(*mail.Envelope, mail.Content) error { return errors.New("full") }
		r.delivers(o, tx, "deferred 4.3.0, deferred 4.3.0")
		var copies []*mail.Envelope
		o.Copy = func(e *mail.Envelope, _ mail.Content) error { copies = append(copies, e); return nil }
		r.delivers(o, tx, "discarded, delivered")
		r.delivers(o, tx, "discarded, delivered")
		r.is(len(copies), 1)
		r.is(copies[0].Recipients, []mail.Recipient{{Address: at("n")}})
		r.is(copies[0].Connector.IsZero(), true)
		tx.Envelope = copies[0]
		r.delivers(o, tx, "delivered, delivered")
	})
}

func TestHangingFilterHoldsFewConnections(t *testing.T) {
	for step, waiting := range map[string]int{"O": 0, "E": maxWaiting} {
		run(t, script{step: {mt.Hang}}, func(r *rig) {
			o := r.outbound()
			r.deliver(o, r.transaction())
			r.is(strings.HasPrefix(r.faults()[0], "milter a of SMTPConnector/out: no answer"), true)
			for range waiting {
				go r.deliver(o, r.transaction())
			}
			synctest.Wait()
			began := time.Now()
			r.delivers(o, r.transaction(), "deferred 4.7.1, deferred 4.7.1")
			r.is(time.Since(began), "0s")

			r.a.Follow(nil)
			go r.set.Run(r.Context())
			time.Sleep(2 * defaultContent)
			r.delivers(o, r.transaction(), "delivered, delivered")
		})
	}
}
