package stories

import (
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/internal/testsize"
)

var (
	seeds = flag.Int("seeds", 2*len(habits), "how many healthy hosts to simulate")
	days  = flag.Float64("days", 0.05, "for how many simulated days each healthy host gets mail")
)

// A host that accepts mail is healthy, however slow or odd it is.
func TestHealthyHostsKeepTheirMail(t *testing.T) {
	// The first seeds have one habit each, and only the others are mixtures.
	for seed := range min(*seeds, len(habits)+testsize.Cases(*seeds-len(habits))) {
		t.Run(fmt.Sprint("seed-", seed), func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				s := newSimulation(t, seed)
				for end := time.Now().Add(time.Duration(*days * 24 * float64(time.Hour))); time.Now().Before(end); {
					s.sendForAWhile()
				}
				s.awaitGoodMail()
			})
		})
	}
}

// simulation sends random mail to the healthy host gw.
type simulation struct {
	*world
	random *rand.Rand
	// badRecipients are those that the host refuses or defers, and bad has the messages to them.
	badRecipients []string
	bad           map[string]bool
	recent        []event
	deferrals     []event
	// upset says that the host has accepted nothing since a message for its filter was sent.
	upset bool
}

// newSimulation gives the first seeds one habit each, so that their failures are easy to read. Later seeds mix habits.
func newSimulation(t *testing.T, seed int) *simulation {
	s := &simulation{world: newWorld(t), random: rand.New(rand.NewPCG(uint64(seed), 0)), bad: map[string]bool{}}
	mixed := seed >= len(habits)
	s.connectors = []connector{{"primary", "smartHosts: [gw.example]"}}
	if !mixed || s.random.IntN(4) > 0 {
		s.connectors = append(s.connectors, connector{"backup", "smartHosts: [backup.example]"})
	}
	gw := s.host("gw")
	for i, h := range habits {
		if i == seed%len(habits) || mixed && s.random.IntN(4) == 0 {
			t.Log("the host", h.name)
			gw.follow(h.draw(gw, rand.New(rand.NewPCG(uint64(seed), uint64(i+1)))))
			s.badRecipients = append(s.badRecipients, h.badRecipients...)
		}
	}
	s.start()
	return s
}

// sendForAWhile keeps to one rate between ten messages an hour and ten a second.
func (s *simulation) sendForAWhile() {
	const longest, mostMessages = 40 * time.Minute, 100
	gap := float64(100*time.Millisecond) * math.Pow(3600, s.random.Float64())
	began := time.Now()
	for n := 0; n < mostMessages && time.Since(began) < longest; n++ {
		// Deferred messages stay for days, so they get rarer as they add up.
		if len(s.badRecipients) > 0 && s.random.IntN(5+10*len(s.bad)) == 0 {
			s.sendBad(pick(s.random, s.badRecipients...))
		} else {
			s.send(usualSender)
		}
		s.wait(time.Millisecond + time.Duration(s.random.ExpFloat64()*gap))
		s.check()
	}
}

// sendBad never upsets the filter twice in a row. That looks like a failed host, and is reported.
func (s *simulation) sendBad(recipient string) {
	upsets := strings.HasPrefix(recipient, "odd@")
	if upsets && s.upset {
		return
	}
	s.upset = s.upset || upsets
	s.bad[s.send(usualSender, recipient)] = true
}

// awaitGoodMail waits while the queue shrinks, because a slow host may have a long backlog.
func (s *simulation) awaitGoodMail() {
	for before := math.MaxInt; ; {
		s.wait(20 * time.Minute)
		s.check()
		left := slices.DeleteFunc(s.journal.pending(), func(name string) bool { return s.bad[name] })
		if len(left) == 0 {
			return
		}
		if len(left) == before {
			s.fail("good mail stays queued: " + ranges(left))
		}
		before = len(left)
	}
}

func (s *simulation) check() {
	const shownEvents = 30
	for _, e := range s.news() {
		s.recent = append(s.recent[max(0, len(s.recent)-shownEvents):], e)
		switch {
		case e.kind == state:
			s.fail("a healthy host is blamed")
		case e.kind == duplicate:
			s.fail("a message arrives twice")
		case e.kind == dialogue && strings.HasPrefix(e.text, "gw replies 4"):
			s.deferrals = append(s.deferrals, e)
		case s.bad[e.subject]:
		case e.kind == bounce:
			s.fail("a good message bounces")
		case e.kind == delivery && !strings.HasPrefix(e.text, "gw "):
			if s.deferralsOf(e) < 2 {
				s.fail("a good message takes another connector")
			}
		case e.kind == delivery:
			s.upset = false
		}
	}
}

// deferralsOf counts how often the host deferred a message before its delivery. Two rare errors can hit both its tries, and the failover
// rule then demands the backup. A reply to MAIL names no message, so it counts for all queued messages.
func (s *simulation) deferralsOf(delivered event) (n int) {
	for _, e := range s.deferrals {
		name, _, _ := strings.Cut(e.subject, "@")
		atSender := e.subject == usualSender && e.at >= delivered.at-delivered.delay
		if name == delivered.subject || atSender {
			n++
		}
	}
	return n
}

func (s *simulation) fail(why string) {
	s.t.Fatalf("%s; the last events:\n%s", why, strings.Join(transcribe(s.recent), "\n"))
}
