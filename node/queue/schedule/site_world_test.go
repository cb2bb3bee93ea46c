package schedule

import (
	"fmt"
	"slices"
	"sort"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/ondisk"
	"github.com/postroad/postroad/node/queue/quota"
)

// internet runs the connections of a scheduler and notes what the hosts see. The domain
// "x.a" has the mail host "mx.a".
type internet struct {
	t rapid.TB
	*Scheduler
	now    int64
	events []sharedEvent
	delay  func() int64 // of a lookup, a dial, a message
	reply  string       // to each message
	hop    mail.Hop

	queued, dials int
	open          map[ConnID]string // the domain
	idle          map[ConnID]int64  // since
	peak          map[string]int    // connections, by host
	got           []arrival
	others        []Effect
}

type arrival struct {
	at     int64
	domain string
}

func mxOf(domain string) string { return "mx" + domain[strings.Index(domain, "."):] }

func withSites(rules ...SiteRule) Senders { return Senders{Default: Terms{Sites: rules}} }

func newInternet(t rapid.TB, all Senders) *internet {
	return &internet{
		t: t, Scheduler: NewScheduler(all), now: 1e12, delay: func() int64 { return 20 }, reply: "250 ok",
		open: map[ConnID]string{}, idle: map[ConnID]int64{}, peak: map[string]int{},
	}
}

func (w *internet) mail(domain string, n int) (queue string) {
	key := ondisk.KeyOf(mail.Destination{Place: mail.PlaceForeign, Type: "SMTP", Domain: domain}, mail.Class{}, nil)
	w.hop.Kind = mail.HopMX
	w.hop.Domain = domain
	for range n {
		w.queued++
		id := mail.ID{byte(w.queued >> 16), byte(w.queued >> 8), byte(w.queued)}
		w.AddQueue(key, w.hop, false, w.now)
		w.Reserve(key.Name(), id)
		w.Commit(key.Name(), Ref{ID: id, Due: w.now, Created: w.now, Client: quota.NoClient}, w.now)
	}
	return key.Name()
}

func (w *internet) after(ms int64, do func()) {
	i := sort.Search(len(w.events), func(i int) bool { return w.events[i].at > w.now+ms })
	w.events = slices.Insert(w.events, i, sharedEvent{w.now + ms, do})
}

// pass lets time go by, with the watchdog looking on.
func (w *internet) pass(ms int64) {
	for end := w.now + ms; ; {
		w.perform()
		watch := (w.now/minute + 1) * minute
		next := min(end, watch)
		if len(w.events) > 0 {
			next = min(next, w.events[0].at)
		}
		if at := w.Next(); at != 0 {
			next = min(next, at)
		}
		if w.now = max(w.now, next); w.now == watch {
			if stalls := w.Watch(false, w.now); len(stalls) > 0 {
				w.t.Fatalf("the watchdog: %v", stalls)
			}
		}
		w.Tick(w.now)
		w.perform()
		if len(w.events) > 0 && w.events[0].at <= w.now {
			e := w.events[0]
			w.events = w.events[1:]
			e.do()
		} else if w.now == end {
			return
		}
	}
}

func (w *internet) perform() {
	for _, e := range w.Effects() {
		switch e.Kind {
		case EffectLookUp:
			w.after(w.delay(), func() { w.Closed(e.Conn, Ending{Hosts: []string{mxOf(e.Hop.Domain)}}, w.now) })
		case EffectDial:
			w.dials++
			w.open[e.Conn] = e.Hop.Domain
			host := mxOf(e.Hop.Domain)
			n := 0
			for _, d := range w.open {
				if mxOf(d) == host {
					n++
				}
			}
			w.peak[host] = max(w.peak[host], n)
			w.after(w.delay(), func() { w.take(e.Conn) })
		case EffectWake:
			delete(w.idle, e.Conn)
			w.after(0, func() { w.take(e.Conn) })
		case EffectHangUp:
			delete(w.idle, e.Conn)
			w.after(0, func() { w.hangUp(e.Conn) })
		default:
			w.others = append(w.others, e)
		}
	}
}

func (w *internet) hangUp(c ConnID) {
	delete(w.open, c)
	w.Closed(c, Ending{}, w.now)
}

func (w *internet) take(c ConnID) {
	if taken := w.Take(c, w.now); taken != nil {
		w.got = append(w.got, arrival{w.now, w.open[c]})
		w.after(w.delay(), func() {
			w.worked(c, w.now)
			w.say(c, mxOf(w.open[c]), "somebody", w.reply)
			w.Gone(taken[0].Queue, taken[0].Ref.ID, w.now)
			w.take(c)
		})
		return
	}
	switch w.Idle(c, w.now) {
	case RestAgain:
		w.t.Fatalf("connection %d gets nothing and may not rest", c)
	case RestClose:
		w.hangUp(c)
	case RestSleep:
		since := w.now
		w.idle[c] = since
		w.after(30_000, func() {
			if w.idle[c] == since {
				delete(w.idle, c)
				w.hangUp(c)
			}
		})
	}
}

func (w *internet) say(c ConnID, host, recipient, reply string) {
	r, _ := mail.ParseReply(reply)
	a := &Attempt{Targets: []mail.Target{{Address: mail.Address{Local: recipient, Domain: "x"}}}, Outcomes: []mail.Outcome{mail.FromReply(r, host+" [192.0.2.1]:25")}}
	if open := w.conns[c]; open != nil {
		w.replied(open, a, open.faultsOf(a.Outcomes), w.now)
	}
}

// times are those at which a domain or a host got messages.
func (w *internet) times(name string) (at []int64) {
	for _, a := range w.got {
		if a.domain == name || mxOf(a.domain) == name {
			at = append(at, a.at)
		}
	}
	return at
}

// finish lets all mail leave, after which nothing may be left of sites and their counts.
func (w *internet) finish(ms int64) {
	w.pass(ms)
	if len(w.got) != w.queued {
		w.t.Fatalf("%d of %d messages left: %+v", len(w.got), w.queued, w.List(w.now))
	}
	limits := w.allLimits()
	w.pass(2 * slowedFor)
	for _, b := range limits {
		if b.open|b.idle|b.links|b.unserved|b.yielding|len(b.waitList) != 0 {
			w.t.Fatalf("a limit is left with %+v", b)
		}
	}
	if len(w.Sites()) > 0 || w.Next() != 0 {
		w.t.Fatalf("left over: sites %v, a timer at %d", w.Sites(), w.Next())
	}
}

const slowestStep = 400

func drawRule(t *rapid.T, mx string) SiteRule {
	return SiteRule{MX: mx, Connections: rapid.IntRange(1, 4).Draw(t, "connections"), PerHour: rapid.SampledFrom([]int{0, 6, 600, 3600, 100_000}).Draw(t, "rate")}
}

func (w *internet) drawMail(t *rapid.T) {
	w.delay = func() int64 { return rapid.Int64Range(1, slowestStep).Draw(t, "delay") }
	w.mail(fmt.Sprintf("%d.%c", rapid.IntRange(0, 4).Draw(t, "domain"), 'a'+rapid.IntRange(0, 2).Draw(t, "site")), rapid.IntRange(1, 20).Draw(t, "messages"))
	w.pass(rapid.Int64Range(0, 40_000).Draw(t, "pause"))
}

// The oracle looks at every pair of messages that a host got.
func TestSitesKeepTheirLimits(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		named := drawRule(t, "*.a")
		rest := drawRule(t, AnyMX)
		all := withSites(rest, named)
		all.Connections = rapid.IntRange(0, 6).Draw(t, "node")
		w := newInternet(t, all)
		for range rapid.IntRange(1, 12).Draw(t, "batches") {
			w.drawMail(t)
		}
		slowest := 3 * int64(slowestStep)
		if rate := lesser(named.PerHour, rest.PerHour); rate > 0 {
			slowest += 60 * minute / int64(rate)
		}
		w.finish(int64(w.queued+2) * slowest)
		for host, rule := range map[string]SiteRule{"mx.a": named, "mx.b": rest, "mx.c": rest} {
			if w.peak[host] > rule.Connections {
				t.Fatalf("%s had %d connections", host, w.peak[host])
			}
			at := w.times(host)
			for j := range at {
				for i := range j {
					if rule.PerHour > 0 && int64(j-i)*60*minute > (at[j]-at[i]+burst+slowestStep)*int64(rule.PerHour) {
						t.Fatalf("%s got %d messages in %d ms", host, j-i+1, at[j]-at[i])
					}
				}
			}
		}
	})
}

func TestNoMailIsStrandedByChanges(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := newInternet(t, Senders{})
		w.hop.Connector = mail.GUID{1}
		for range rapid.IntRange(1, 12).Draw(t, "changes") {
			all := Senders{Connections: rapid.IntRange(0, 6).Draw(t, "node")}
			for _, mx := range []string{AnyMX, "*.a", "mx.a"} {
				if rapid.Bool().Draw(t, mx) {
					all.Default.Sites = append(all.Default.Sites, drawRule(t, mx))
				}
			}
			if rapid.Bool().Draw(t, "line") {
				all.Bandwidths = map[mail.GUID]int64{w.hop.Connector: 1000}
			}
			w.SetSenders(all, w.now)
			w.reply = rapid.SampledFrom([]string{"250 ok", "451 4.7.500 busy"}).Draw(t, "reply")
			w.drawMail(t)
		}
		w.finish(int64(w.queued+2) * 11 * minute)
	})
}
