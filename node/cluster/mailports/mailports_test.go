package mailports

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/routing"
)

// port is the mail port of one node, and what became known of it.
type port struct {
	*Watcher
	began time.Time
	open  atomic.Bool
	takes time.Duration // to answer
	down  atomic.Bool   // by link state
	drain atomic.Bool

	noting sync.Mutex // of these
	probes []time.Duration
	told   []string
}

var berlin = mail.Hop{Kind: mail.HopNode, Name: "berlin-1", Server: mail.GUID{1}, Connector: mail.GUID{2}}

func newPort() *port {
	p := &port{Watcher: New(), began: time.Now()}
	note := func(what string) {
		p.noting.Lock()
		defer p.noting.Unlock()
		p.told = append(p.told, fmt.Sprint(time.Since(p.began), " ", what))
	}
	p.Hop = func(server, connector mail.GUID) (mail.Hop, bool) { return berlin, !p.down.Load() }
	p.Probe = func(ctx context.Context, _ mail.Hop) error {
		p.noting.Lock()
		p.probes = append(p.probes, time.Since(p.began))
		p.noting.Unlock()
		sleep(ctx, p.takes)
		if !p.open.Load() {
			return errors.New("refused")
		}
		return ctx.Err()
	}
	p.Changed = func() { note(map[bool]string{true: "closed", false: "open"}[p.mapped().Unheard]) }
	p.Answers = func(mail.GUID) { note("answers") }
	return p
}

// mapped makes a new map, as after each change of link state, and gives the node in it.
func (p *port) mapped() routing.Server {
	s := routing.Server{GUID: routing.GUID{1}, Up: !p.down.Load()}
	if p.drain.Load() {
		s.Drain = routing.DrainHard
	}
	return p.Mark(routing.Topology{Servers: []routing.Server{s, {GUID: routing.GUID{3}, Up: true}}}).Servers[0]
}

// within runs a story in simulated time, and ends the probes after it.
func within(t *testing.T, story func(ctx context.Context, p *port)) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		p := newPort()
		story(ctx, p)
		synctest.Wait()
		cancel()
		p.Wait()
	})
}

func (p *port) want(t *testing.T, told ...string) {
	t.Helper()
	if _, got := p.notes(); !slices.Equal(got, told) {
		t.Errorf("told %q, want %q", got, told)
	}
}

// notes are when it was probed so far, and what was told since the last look.
func (p *port) notes() (probes []time.Duration, told []string) {
	synctest.Wait()
	p.noting.Lock()
	defer p.noting.Unlock()
	told = p.told
	p.told = nil
	return slices.Clone(p.probes), told
}

// A node that restarts is missed for no longer than a second, by whatever waits for it.
func TestClosedMailPortIsWatched(t *testing.T) {
	within(t, func(ctx context.Context, p *port) {
		for range 100 {
			p.Result(ctx, berlin, false, "refused")
		}
		p.want(t, "0s closed")
		time.Sleep(3500 * time.Millisecond)
		p.open.Store(true)
		time.Sleep(time.Minute)
		p.want(t, "4s open", "4s answers")
		probes, _ := p.notes()
		if want := []time.Duration{time.Second, 2 * time.Second, 3 * time.Second, 4 * time.Second}; !slices.Equal(probes, want) {
			t.Errorf("probed at %v, want %v", probes, want)
		}
	})
}

// Whoever stays away is looked for less and less often, and no longer once link state
// says that the server is down.
func TestClosedMailPortIsNotStormed(t *testing.T) {
	within(t, func(ctx context.Context, p *port) {
		p.Result(ctx, berlin, false, "refused")
		p.want(t, "0s closed")
		time.Sleep(time.Hour)
		if probes, _ := p.notes(); len(probes) > 90 {
			t.Errorf("%d probes in an hour", len(probes))
		}
		p.down.Store(true)
		time.Sleep(2 * time.Minute)
		before, told := p.notes()
		if len(told) != 1 || !strings.HasSuffix(told[0], " open") {
			t.Errorf("told %q; link state knows better now, and nothing waits for an answer", told)
		}
		time.Sleep(time.Hour)
		if after, _ := p.notes(); len(after) != len(before) {
			t.Error("a server that is down is still probed")
		}
	})
}

// A node that takes connections but no mail is not tried each second for ever.
func TestMailPortThatRelapses(t *testing.T) {
	within(t, func(ctx context.Context, p *port) {
		p.open.Store(true)
		var tries atomic.Int64
		p.Answers = func(mail.GUID) {
			tries.Add(1)
			time.AfterFunc(time.Millisecond, func() { p.Result(ctx, berlin, false, "refused") })
		}
		p.Result(ctx, berlin, false, "refused")
		time.Sleep(time.Hour)
		if n := tries.Load(); n > 90 {
			t.Errorf("%d tries in an hour", n)
		}
	})
}

// One silent connection says nothing; a node that then does not answer is closed.
func TestSilentMailPort(t *testing.T) {
	for open, told := range map[bool][]string{true: nil, false: {"5s closed"}} {
		within(t, func(ctx context.Context, p *port) {
			p.open.Store(open)
			p.takes = 5 * time.Second
			p.Look(ctx, berlin)
			time.Sleep(5500 * time.Millisecond)
			p.want(t, told...)
			p.open.Store(true)
		})
	}
}

// A node that lives and takes no mail is a fault. One that starts, ends or is drained is none.
func TestMutedMailPort(t *testing.T) {
	muted := func(p *port) string {
		synctest.Wait()
		return p.Faults()[berlin.Server].Reason
	}
	set := func(p *port, state *atomic.Bool, on bool) {
		state.Store(on)
		p.mapped()
	}
	within(t, func(ctx context.Context, p *port) {
		p.Result(ctx, berlin, false, "refused")
		time.Sleep(faultAfter - time.Second)
		if got := muted(p); got != "" {
			t.Errorf("muted too early: %q", got)
		}
		time.Sleep(faultAfter)
		if got := muted(p); got != "refused" {
			t.Errorf("a node that takes no mail for a minute is not seen: %q", got)
		}
		set(p, &p.drain, true)
		if got := muted(p); got != "" {
			t.Errorf("muted while drained: %q", got)
		}
		set(p, &p.drain, false)
		time.Sleep(time.Hour)
		if got := muted(p); got != "refused" {
			t.Errorf("muted after the drain: %q", got)
		}
		// It is killed and comes back before anybody tries it again, and then it works.
		set(p, &p.down, true)
		time.Sleep(time.Second)
		p.open.Store(true)
		set(p, &p.down, false)
		for range 100 {
			time.Sleep(time.Second)
			if got := muted(p); got != "" {
				t.Fatalf("muted after a restart: %q", got)
			}
		}
	})
}

func sleep(ctx context.Context, d time.Duration) bool {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-ctx.Done():
		return false
	case <-t.C:
		return true
	}
}
