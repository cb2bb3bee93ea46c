package queue

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/postroad/postroad/node/mail"
)

func TestRemainingHasOnlyTheRecipientsThatWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig()
		g.agent.answer = func(_ mail.Hop, _ *mail.Transaction, to mail.Target) mail.Outcome {
			if to.Address.Local == "full" {
				return mail.FromReply(mail.Reply{Code: 452, Status: mail.Status{Class: 4, Subject: 2, Detail: 2}}, "mx")
			}
			return delivered
		}
		defer g.start().stop()
		partly := g.send(1, "b@x", "full@x")
		gone := g.send(2, "b@x")
		suspect := envelope(3, "b@x")
		suspect.Quarantine = "a virus"
		g.store.accept(suspect)
		g.Enqueue(suspect.ID, suspect)
		pass(10 * time.Minute)
		for env, want := range map[*mail.Envelope]string{partly: "&{[full@x] [] false}", gone: "<nil>", suspect: "&{[] [b@x] false}"} {
			if got := fmt.Sprint(must(g.Remaining(env.ID))); got != want {
				t.Errorf("%v: %s, want %s", env.Recipients, got, want)
			}
		}
	})
}

func TestAPlanListsItsRecipientsIfTheyAreNew(t *testing.T) {
	env := envelope(1, "a@x", "b@x")
	targets := func(addresses ...string) []mail.Target { return unresolved(envelope(1, addresses...).Recipients) }
	for name, c := range map[string]struct {
		plan Plan
		want string
	}{
		"the same addresses": {Plan{Targets: targets("a@x", "b@x")}, "[]"},
		"one target":         {Plan{Targets: targets("c@x")}, "[]"},
		"an alias":           {Plan{Targets: targets("a@x", "c@x")}, "[a@x c@x]"},
		"one has failed":     {Plan{Targets: targets("a@x"), Failed: []Failure{{Target: targets("c@x")[0]}}}, "[a@x c@x]"},
		"a list":             {Plan{Events: []mail.Event{{Kind: mail.EventExpand}}, Copies: []*mail.Envelope{envelope(2, "c@x")}}, "[c@x]"},
	} {
		if got := fmt.Sprint(c.plan.resolved(env)); got != c.want {
			t.Errorf("%s: %s, want %s", name, got, c.want)
		}
	}
}
