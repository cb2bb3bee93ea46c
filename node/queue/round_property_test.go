package queue

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/store/spool"
)

// drawnRecipient says how a host treats an address.
type drawnRecipient struct {
	Message, Domain int
	Deferrals       int
	Overflows       bool // its deferrals say that the transaction is full
	Fails           bool
	Takes           time.Duration
}

// The first domains are special, and the others have working MX hosts.
const (
	domainDown = iota
	domainMissing
	domainUnroutable
	domainRelayed // and the next one
	lastDomain    = 7
)

const deferredForever = 1 << 20

func (r drawnRecipient) bounces() bool {
	return r.Fails || r.Deferrals == deferredForever || r.Domain <= domainUnroutable
}

func drawRecipient(t *rapid.T) drawnRecipient {
	return drawnRecipient{
		Message:   rapid.IntRange(0, 2).Draw(t, "message"),
		Domain:    lastDomain - rapid.IntRange(0, lastDomain).Draw(t, "domain"),
		Deferrals: rapid.SampledFrom([]int{0, 0, 1, 2, deferredForever}).Draw(t, "deferrals"),
		Overflows: rapid.Bool().Draw(t, "overflows"),
		Fails:     rapid.Bool().Draw(t, "fails"),
		Takes:     rapid.SampledFrom([]time.Duration{0, 0, time.Second, 20 * time.Second, 3 * time.Minute}).Draw(t, "takes"),
	}
}

// lifetime is a node from its start to its crash. What it does after the crash has no effect.
type lifetime struct {
	*fakeStore
	*fakeReporter

	guard   sync.Mutex
	commits int        // it crashes in place of the commit after so many
	left    *fakeStore // the spool at the crash
	drafts  map[spool.ID][]string
	stored  map[string]int // counts the stored reports, by kind and recipient
}

func (l *lifetime) Report(kind ReportKind, env *mail.Envelope, to []mail.Target, o []mail.Outcome, c mail.Content) ([]spool.Incoming, error) {
	list, err := l.fakeReporter.Report(kind, env, to, o, c)
	l.guard.Lock()
	defer l.guard.Unlock()
	for _, in := range list {
		for _, t := range to {
			l.drafts[in.ID] = append(l.drafts[in.ID], fmt.Sprint(kind, t.Address))
		}
	}
	return list, err
}

func (l *lifetime) Settle(list ...spool.Settlement) ([]bool, error) {
	l.guard.Lock()
	defer l.guard.Unlock()
	if l.commits--; l.commits < 0 {
		l.crash()
		return l.fakeStore.Settle(list...)
	}
	for _, s := range list {
		for _, in := range s.Reports {
			for _, named := range l.drafts[in.ID] {
				l.stored[named]++
			}
		}
	}
	return l.fakeStore.Settle(list...)
}

func (l *lifetime) crash() {
	if l.left != nil {
		return
	}
	l.fakeStore.mu.Lock()
	defer l.fakeStore.mu.Unlock()
	l.left, l.commits = l.afterCrash(), 0
}

// drawnHosts is a rig whose hosts follow the drawn recipients.
func drawnHosts(t *testing.T, all map[string]drawnRecipient) *rig {
	g := newRig()
	g.router.set(fmt.Sprint("SMTP:d", domainUnroutable), mail.Hop{Kind: mail.HopUnreachable, Status: mail.StatusNoRoute})
	for i := range 2 {
		g.router.set(fmt.Sprint("SMTP:d", domainRelayed+i), g.router.Via("relay:25", mail.Class{}))
	}
	g.agent.dial = func(h mail.Hop) error {
		return map[string]error{fmt.Sprint("d", domainDown): errAway, fmt.Sprint("d", domainMissing): &RejectError{userUnknown}}[h.Name]
	}
	var mu sync.Mutex
	tries := map[mail.Address]int{}
	g.agent.answer = func(_ mail.Hop, _ *mail.Transaction, to mail.Target) mail.Outcome {
		r := all[to.Address.String()]
		select {
		case <-time.After(r.Takes):
		case <-t.Context().Done():
		}
		mu.Lock()
		defer mu.Unlock()
		tries[to.Address]++
		o := mail.FromReply(mail.Reply{Code: 452, Status: mail.Status{Class: 4, Subject: 2, Detail: 2}}, "mx")
		switch deferred := tries[to.Address] <= r.Deferrals; {
		case deferred && r.Overflows:
			o.Status = mail.StatusOverflow
		case deferred:
		case r.Fails:
			o = userUnknown
		default:
			return delivered
		}
		o.Command = mail.CommandRcpt
		return o
	}
	return g
}

type drawnCrash struct{ Seconds, Commits int } // whichever comes first

func drawCrash(t *rapid.T) drawnCrash {
	return drawnCrash{rapid.IntRange(0, 300).Draw(t, "seconds"), rapid.IntRange(0, 30).Draw(t, "commits")}
}

// A round of this size fits into one commit, so not even a crash doubles its report.
func TestRoundsNameEachFailureOnce(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		all := map[string]drawnRecipient{}
		for i, r := range rapid.SliceOfN(rapid.Custom(drawRecipient), 4, 20).Draw(rt, "recipients") {
			all[fmt.Sprintf("r%d@d%d", i, r.Domain)] = r
		}
		crashes := rapid.SliceOfN(rapid.Custom(drawCrash), 0, 3).Draw(rt, "crashes")
		window := rapid.SampledFrom([]int{1, 100}).Draw(rt, "window")
		var g *rig
		stored := map[string]int{}
		synctest.Test(t, func(t *testing.T) { g = playCrashes(t, all, crashes, window, stored) })
		deliveries := strings.Join(g.agent.got(), " ")
		for address, r := range all {
			bounced, warned := stored[fmt.Sprint(ReportFailure, " ", address)], stored[fmt.Sprint(ReportDelay, " ", address)]
			arrived := strings.Count(deliveries, address)
			if (bounced > 0) != r.bounces() || (arrived > 0) == r.bounces() || bounced > 1 || warned > 1 || arrived > 1+len(crashes) {
				rt.Errorf("%s: %d bounces, %d delay notices, %d deliveries", address, bounced, warned, arrived)
			}
		}
		if g.store.len() > 0 || g.Stalls("queue") > 0 {
			rt.Errorf("%d messages are left, and %d queues have stalled", g.store.len(), g.Stalls("queue"))
		}
	})
}

func playCrashes(t *testing.T, all map[string]drawnRecipient, crashes []drawnCrash, window int, stored map[string]int) *rig {
	g := drawnHosts(t, all)
	messages := map[int][]string{}
	for _, address := range slices.Sorted(maps.Keys(all)) {
		messages[all[address].Message] = append(messages[all[address].Message], address)
	}
	for n, to := range messages {
		g.store.accept(envelope(n, to...))
	}
	for _, crash := range append(crashes, drawnCrash{6 * 3600, 1 << 30}) {
		l := &lifetime{fakeStore: g.store, fakeReporter: g.reporter, commits: crash.Commits, drafts: map[spool.ID][]string{}, stored: stored}
		g.start(func(c *Config) { c.Store, c.Reporter, c.Limits.Window = l, l, window })
		pass(time.Duration(crash.Seconds) * time.Second)
		l.guard.Lock()
		l.crash()
		l.guard.Unlock()
		g.stop()
		g.store = l.left
	}
	return g
}
