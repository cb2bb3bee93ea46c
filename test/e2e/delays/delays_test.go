//go:build integration

// Package delays checks that no message waits behind another, and that none waits for a host that is back.
// Each test has a relay that `postroad init` has made, 50 ms from its smart hosts. The tests assert
// order and facts; BenchmarkDelays in test/bench measures the times.
package delays

import (
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
	"github.com/postroad/postroad/test/e2e/sickhost"
	"github.com/postroad/postroad/test/e2e/wan"
)

const (
	small  = 1000
	within = 20 * time.Second
	// beforeTheInterval ends before the first of the usual retry intervals, which is a minute.
	beforeTheInterval = 50 * time.Second
)

// The tests mostly wait, so all run at once. With t.Parallel only one would run for each processor.
func TestDelays(t *testing.T) {
	var wg sync.WaitGroup
	for name, test := range map[string]func(*testing.T){
		"SmallPassesLarge":       smallPassesLarge,
		"WithheldReply":          withheldReply,
		"BackAfter421":           backAfter421,
		"NextHost":               nextHost,
		"DeferredMailFollows":    deferredMailFollows,
		"TrackingSplitsTheDelay": trackingSplitsTheDelay,
		"OneUnansweredEnd":       oneUnansweredEnd,
	} {
		wg.Go(func() { t.Run(name, test) })
	}
	wg.Wait()
}

func start(t *testing.T) (*sickhost.Relay, *sickhost.Host) {
	t.Helper()
	r := sickhost.NewLine(t, 1, sickhost.Usual).Init()
	return r, r.Hosts[0]
}

// sees waits until a host's record has a fact. The text says what is missing otherwise.
func sees(t *testing.T, h *sickhost.Host, missing string, fact func(sickhost.Record) bool) {
	t.Helper()
	harness.Eventually(t, within, func() error {
		if !fact(h.Record()) {
			return errors.New(missing)
		}
		return nil
	})
}

func arrives(t *testing.T, h *sickhost.Host, name string) {
	t.Helper()
	sees(t, h, "the message "+name+" has not arrived", func(r sickhost.Record) bool { return len(r.Arrivals[name]) > 0 })
}

// prints waits until a command prints a match. The exit code of status and of queue list may tell of a trouble.
func prints(t *testing.T, r *sickhost.Relay, command, pattern string) {
	t.Helper()
	harness.ShowsMatch(t, within, func() string { return harness.OneLine(r.Ctl(command).Stdout) }, pattern)
}

// tracked waits until tracking has an event of a kind for a message, and returns all of the message's events as JSON.
func tracked(t *testing.T, r *sickhost.Relay, name, kind string) string {
	t.Helper()
	return harness.Shows(t, within, func() string { return r.Ctl("track follow -o json " + sickhost.MessageID(name)).Stdout }, kind+`"`)
}

// A small message arrives while a large one, which needs more than two minutes, crosses a thin line.
func smallPassesLarge(t *testing.T) {
	r, host := start(t)
	r.SetPath(wan.Path{Delay: sickhost.Usual.Delay, Rate: 500 * wan.Kbit})
	before := r.Carried()
	r.Send("scan", 8_000_000)
	sees(t, host, "the scan is not under way", func(sickhost.Record) bool { return r.Carried() > before+100_000 })
	r.Send("alarm", small)
	arrives(t, host, "alarm")
	if len(host.Record().Arrivals["scan"]) > 0 {
		t.Fatal("the alarm has waited for the scan")
	}
	const progress = `\d [KM]i?B of [\d.]+ Mi?B`
	prints(t, r, "message show "+sickhost.MessageID("scan"), progress)
	prints(t, r, "queue list", progress)
	r.SetPath(sickhost.Usual)
	arrives(t, host, "scan")
}

// A message arrives while the host withholds the reply to an earlier one. The commands say what that one waits for.
func withheldReply(t *testing.T) {
	const well = "All is well"
	r, host := start(t)
	prints(t, r, "status", well)
	release := host.Withhold("first")
	r.Send("first", small)
	arrives(t, host, "first")
	r.Send("second", small)
	arrives(t, host, "second")
	prints(t, r, "message show "+sickhost.MessageID("first"), "the reply to")
	prints(t, r, "queue list", "the reply to")

	time.Sleep(time.Until(host.Record().Arrivals["first"][0].Add(time.Minute)))
	harness.Shows(t, within, func() string { return r.Ctl("status").Stdout }, "!"+well, "Queued")
	release()
	prints(t, r, "status", well)
	if n := host.Record().Duplicates(); n > 0 {
		t.Errorf("%d messages have arrived twice", n)
	}
}

// After a few seconds of 421, the waiting mail arrives without a command and before the usual interval has passed.
func backAfter421(t *testing.T) {
	r, host := start(t)
	before := host.Record().Refusals
	host.Change(func(b *sickhost.Behaviour) { b.Unavailable = true })
	sent := r.Send("waiting", small)
	sees(t, host, "the relay has not tried", func(r sickhost.Record) bool { return r.Refusals > before })
	time.Sleep(3 * time.Second)
	host.Change(func(b *sickhost.Behaviour) { b.Unavailable = false })
	if _, ok := host.Await("waiting", sent.Add(beforeTheInterval)); !ok {
		t.Errorf("the message still waits, and the host has answered 421 %d times", host.Record().Refusals)
	}
}

// The second smart host gets the message in the attempt in which the first has deferred it.
func nextHost(t *testing.T) {
	r := sickhost.NewLine(t, 2, sickhost.Usual).Init()
	a, b := r.Hosts[0], r.Hosts[1]
	a.Change(func(b *sickhost.Behaviour) { b.Rcpt = sickhost.Always(sickhost.OwnTrouble) })
	r.Send("letter", small)
	arrives(t, b, "letter")
	if n := len(a.Record().Offers["letter"]); n != 1 {
		t.Errorf("the first host was asked %d times, want once", n)
	}
	harness.Has(t, tracked(t, r, "letter", "SEND"), `!DEFER"`)
}

// When the host takes a message again, the mail that it has deferred for its own trouble follows. Greylisted mail keeps its timer.
func deferredMailFollows(t *testing.T) {
	r, host := start(t)
	othersGet := func(reply string) {
		host.Change(func(b *sickhost.Behaviour) {
			b.Rcpt = func(name string) string {
				if name == "grey" {
					return sickhost.Greylisted
				}
				return reply
			}
		})
	}
	othersGet(sickhost.OwnTrouble)
	began := r.Send("grey", small)
	tracked(t, r, "grey", "DEFER")
	r.Send("deferred", small)
	tracked(t, r, "deferred", "DEFER")
	othersGet("")
	r.Send("fresh", small)
	arrives(t, host, "fresh")
	if _, ok := host.Await("deferred", began.Add(beforeTheInterval)); !ok {
		t.Fatal("the deferred message has not followed")
	}
	tracked(t, r, "deferred", "SEND")
	for _, offer := range host.Record().Offers["grey"][1:] {
		if offer.Before(began.Add(beforeTheInterval)) {
			t.Errorf("the greylisted message was offered again after %v", offer.Sub(began))
		}
	}
}

// The event SEND says how long the host has taken for its reply.
func trackingSplitsTheDelay(t *testing.T) {
	r, _ := start(t)
	r.Send("letter", small)
	text := tracked(t, r, "letter", "SEND")
	var answer any
	harness.Must(t, json.Unmarshal([]byte(text), &answer))
	delays, _ := eventOf(answer, "SEND")["delays"].(map[string]any)
	for part, value := range delays {
		// JSON has a number of 64 bits as a string.
		if ms, _ := strconv.ParseFloat(fmt.Sprint(value), 64); strings.HasPrefix(part, "reply") && ms > 0 {
			return
		}
	}
	t.Errorf("the event SEND has no delays with a time for the reply:\n%s", text)
}

// eventOf finds an event of a kind anywhere in decoded JSON, or returns nil.
func eventOf(value any, kind string) map[string]any {
	switch value := value.(type) {
	case map[string]any:
		if strings.HasSuffix(fmt.Sprint(value["kind"]), kind) {
			return value
		}
		for _, field := range value {
			if event := eventOf(field, kind); event != nil {
				return event
			}
		}
	case []any:
		for _, item := range value {
			if event := eventOf(item, kind); event != nil {
				return event
			}
		}
	}
	return nil
}

// A host that needs ten round trips for a message gains nothing from pipelining, and each unanswered end may become a duplicate.
func oneUnansweredEnd(t *testing.T) {
	const backlog = 40
	r, host := start(t)
	for i := range backlog {
		r.Send(fmt.Sprint("letter-", i), small)
	}
	sees(t, host, "a part of the backlog has not arrived", func(r sickhost.Record) bool { return len(r.Arrivals) == backlog })
	if record := host.Record(); record.MostUnanswered != 1 || record.Duplicates() > 0 {
		t.Errorf("a connection has held %d unanswered ends, and %d messages have arrived twice", record.MostUnanswered, record.Duplicates())
	}
}
