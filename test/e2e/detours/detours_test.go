//go:build integration

// Package detours checks that mail goes round a path that half works, and only where it may. Each test has an organisation that
// `postroad init` and `postroad join` have made, with default timers. The usual exit is in paris, and the spare one in berlin.
// The tests assert facts; BenchmarkDetours in test/bench measures the times.
package detours

import (
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
	"github.com/postroad/postroad/test/e2e/sickhost"
	"github.com/postroad/postroad/test/e2e/wan"
)

const (
	small = 1000
	// within ends before the first retry of a message, and long before a smart host counts as down.
	within = 45 * time.Second
	// toGiveUp is the deadline for the verdict on a host that hangs. Such a host may only be slow, so it first gets 36 s.
	toGiveUp = time.Minute
	// toReturn is the deadline for a link that rests and passes its trials first.
	toReturn = 3 * time.Minute
)

// The tests mostly wait, so all run at once. With t.Parallel only one would run for each processor.
func TestDetours(t *testing.T) {
	var wg sync.WaitGroup
	for name, test := range map[string]func(*testing.T){
		"DeferringHost": deferringHost,
		"HangingHost":   hangingHost,
		"LossyLine":     lossyLine,
		"RefusingSpare": refusingSpare,
		"HeldConnector": heldConnector,
		"NoSoundWay":    noSoundWay,
		"ChangedHost":   changedHost,
	} {
		wg.Go(func() { t.Run(name, test) })
	}
	wg.Wait()
}

// world is an organisation as one test sees it.
type world struct {
	*sickhost.Sites
	t *testing.T
}

// start returns an organisation whose sites have both sent a message by the usual exit.
func start(t *testing.T, links ...sickhost.Link) world {
	t.Helper()
	w := world{sickhost.NewSites(t, sickhost.Plan{Links: links}), t}
	w.passes(w.Usual, "before")
	return w
}

func (w world) send(site, name string) { w.Send(site, name+"@partner.test", small) }

func (w world) arrives(h *sickhost.Host, within time.Duration, names ...string) {
	w.t.Helper()
	harness.Eventually(w.t, within, func() error {
		for _, name := range names {
			if len(h.Record().Arrivals[name]) == 0 {
				return fmt.Errorf("the message %s has not arrived at this host; both hosts have %v", name, w.Arrivals())
			}
		}
		return nil
	})
}

// passes sends a message from both sites, and waits until a host has them.
func (w world) passes(h *sickhost.Host, name string) {
	w.t.Helper()
	w.send("paris", name+"-paris")
	w.send("berlin", name+"-berlin")
	w.arrives(h, within, name+"-paris", name+"-berlin")
}

// degrades sends mail to new domains until `route explain` at both sites has all parts. A good probe soon ends each suspension, but
// the pauses grow. It returns the names of the messages.
func (w world) degrades(parts ...string) (names []string) {
	w.t.Helper()
	for _, site := range w.Names() {
		harness.Shows(w.t, toGiveUp, func() string {
			names = append(names, fmt.Sprint("deferred-", len(names)))
			w.Send("berlin", fmt.Sprintf("%s@partner%d.test", names[len(names)-1], len(names)), small)
			time.Sleep(500 * time.Millisecond)
			return harness.OneLine(w.Ctl(site, "route explain pat@partner.test").Stdout)
		}, append(parts, "connector internet is degraded at paris-1")...)
	}
	return names
}

// explains waits until `route explain` at a site has all parts.
func (w world) explains(site string, within time.Duration, parts ...string) {
	w.t.Helper()
	harness.Shows(w.t, within, func() string { return harness.OneLine(w.Ctl(site, "route explain pat@partner.test").Stdout) }, parts...)
}

func (w world) logs(event string) {
	w.t.Helper()
	harness.Eventually(w.t, within, func() error {
		if len(w.Logged(event)) == 0 {
			return errors.New("no node has logged " + event)
		}
		return nil
	})
}

func (w world) patch(object string) {
	w.t.Helper()
	w.Ctl("paris", "patch "+object).OK(w.t)
	w.Settle()
}

func (w world) nothingTwice() {
	w.t.Helper()
	for name, times := range w.Arrivals() {
		if len(times) > 1 {
			w.t.Errorf("the message %s has arrived %d times", name, len(times))
		}
	}
}

func (w world) spareIsUnused() {
	w.t.Helper()
	if offers := w.Spare.Record().Offers; len(offers) > 0 {
		w.t.Errorf("the spare host was offered %v", offers)
	}
}

func defers(b *sickhost.Behaviour) { b.Rcpt = sickhost.Always(sickhost.OwnTrouble) }

func accepts(b *sickhost.Behaviour) { b.Rcpt = nil }

// The mail of both sites leaves a host that answers every recipient with 451, and returns when the host is cured.
func deferringHost(t *testing.T) {
	w := start(t)
	w.Usual.Change(defers)
	w.passes(w.Spare, "first")
	w.passes(w.Spare, "second")
	status := func() string { return harness.OneLine(w.Ctl("paris", "status").Stdout) }
	harness.Shows(t, within, status, "Mail is using the backup connector spare", "451 4.3.0")
	w.arrives(w.Spare, within, w.degrades("451 4.3.0", "mail fails over to a healthy route")...)
	harness.Shows(t, within, func() string {
		return harness.OneLine(w.Ctl("paris", "track follow "+sickhost.MessageID("second-paris")).Stdout)
	}, "failed over from connector internet")
	w.Usual.Change(accepts)
	for _, site := range w.Names() {
		w.explains(site, toReturn, "the next message probes it")
	}
	harness.Has(t, status(), "451 4.3.0")
	w.passes(w.Usual, "after")
	harness.Shows(t, within, status, "!degraded")
	w.nothingTwice()
}

// A verdict is about the hosts that had the mail. A link that hung would otherwise rest for minutes after the cure.
func changedHost(t *testing.T) {
	w := start(t)
	w.Usual.Change(func(b *sickhost.Behaviour) { b.Hangs = true })
	w.send("paris", "kept")
	w.explains("paris", toGiveUp, "connector internet is degraded at paris-1")
	w.patch("SMTPConnector internet smartHosts=[" + w.Address("spare") + "]:25")
	w.explains("paris", within, "internet", "!degraded")
	w.passes(w.Spare, "after")
}

// A message that a hanging host may deliver waits for its reply, while later mail takes the spare exit.
func hangingHost(t *testing.T) {
	w := start(t)
	w.Usual.Change(func(b *sickhost.Behaviour) { b.Hangs = true })
	began := time.Now()
	w.send("paris", "kept")
	w.arrives(w.Usual, within, "kept")
	for _, site := range w.Names() {
		w.explains(site, toGiveUp, "connector internet is degraded at paris-1", "no reply to the end of a message")
	}
	if waited := time.Since(began); waited < 35*time.Second {
		t.Errorf("the link was degraded after %v, but a slow host must get 35 s", waited)
	}
	w.passes(w.Spare, "later")
	harness.Has(t, harness.OneLine(w.Ctl("paris", "message show "+sickhost.MessageID("kept")).Stdout), "the reply to")
	w.nothingTwice()
}

// Mail between two sites goes through a third while their line loses packets.
func lossyLine(t *testing.T) {
	w := start(t, sickhost.Triangle...)
	w.Network.Between("paris", "berlin", wan.Path{Delay: sickhost.Near.Delay, Loss: 0.3})
	var names []string
	// A message can be lucky, and the link can go down instead. So mail flows until some has taken the other way.
	harness.Eventually(t, within, func() error {
		names = append(names, fmt.Sprint("letter-", len(names)))
		w.Send("berlin", names[len(names)-1]+"@partner.test", 20*small)
		time.Sleep(time.Second)
		if len(harness.With(w.Logged(`"node":"oslo-1"`), "letter-")) == 0 {
			return errors.New("no message has passed oslo")
		}
		return nil
	})
	w.logs("link_degraded")
	w.arrives(w.Usual, within, names...)
	w.spareIsUnused()
}

// Mail that the spare exit refuses does not bounce. It waits for the usual exit, and leaves there after the cure.
func refusingSpare(t *testing.T) {
	w := start(t)
	w.Spare.Change(func(b *sickhost.Behaviour) { b.Rcpt = sickhost.Always("550 5.7.1 Relaying denied") })
	w.Usual.Change(defers)
	names := []string{"from-paris", "from-berlin"}
	w.send("paris", names[0])
	w.send("berlin", names[1])
	harness.Eventually(t, within, func() error {
		usual, spare := w.Usual.Record().Offers, w.Spare.Record().Offers
		for _, name := range names {
			if len(spare[name]) == 0 {
				return fmt.Errorf("the spare has not refused %s; the usual host was offered %v", name, usual)
			}
		}
		return nil
	})
	w.logs("spare_refused")
	w.Usual.Change(accepts)
	w.arrives(w.Usual, toReturn, names...)
	for _, name := range names {
		harness.Has(t, w.Ctl("paris", "track follow "+sickhost.MessageID(name)).OK(t).Stdout, "!FAIL", "!DSN")
		if n := len(w.Spare.Record().Offers[name]); n != 1 {
			t.Errorf("the spare host was offered %s %d times, want once", name, n)
		}
	}
	w.nothingTwice()
}

// A connector with onLinkDown: hold is reported as degraded, and keeps its mail.
func heldConnector(t *testing.T) {
	w := start(t)
	w.patch("SMTPConnector internet onLinkDown=hold")
	w.staysOnUsual("failover is turned off for it")
}

// Without a sound way, mail still uses the degraded one.
func noSoundWay(t *testing.T) {
	w := start(t)
	w.patch("SMTPConnector spare disabled=true")
	w.staysOnUsual("there is no healthy route, so Postroad keeps trying it and mail may be deferred")
}

// staysOnUsual lets the usual host defer all mail but two messages, which must reach it although the link is degraded.
func (w world) staysOnUsual(why string) {
	w.Usual.Change(func(b *sickhost.Behaviour) {
		b.Rcpt = func(name string) string {
			if name == "lucky-paris" || name == "lucky-berlin" {
				return ""
			}
			return sickhost.OwnTrouble
		}
	})
	deferred := w.degrades(why)
	w.passes(w.Usual, "lucky")
	w.Usual.Change(accepts)
	w.passes(w.Usual, "after")
	w.arrives(w.Usual, toReturn, deferred...)
	w.spareIsUnused()
	w.nothingTwice()
}
