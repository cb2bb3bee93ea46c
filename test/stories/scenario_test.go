package stories

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"
)

// layout says how the exits of a scenario are configured.
type layout int

const (
	pool layout = iota // addresses of one name
	smartHosts
	connectors
	otherSite // connectors, of which the second is at another site
	graphFirst
	byMX
)

// scope says which mail a fault strikes.
type scope string

const (
	always     scope = ""
	once       scope = "once"
	oneMessage scope = "for odd"
)

var failures = []failure{
	{does: "stops", effect: passesOn, takes: quickly, ofConnection: true, inShortRun: true},
	{does: "at connect hangs", effect: passesOn, takes: unreached, ofConnection: true, hangs: true},
	{does: "at greeting % replies 421 4.3.2 Service not available", effect: passesOn, takes: quickly, ofConnection: true},
	{does: "at greeting replies 554 5.3.2 No service here", effect: passesOn, takes: quickly, ofConnection: true},
	{does: "at greeting hangs", effect: passesOn, takes: patience, ofConnection: true, hangs: true},
	{does: "at EHLO % disconnects", effect: passesOn, takes: quickly, ofConnection: true},
	{does: "at AUTH replies 535 5.7.8 Authentication failed", effect: locksOut, takes: quickly, ofConnection: true},
	{does: "at MAIL replies 452 4.3.1 Insufficient system storage", effect: passesOn, takes: quickly},
	{does: "at MAIL replies 421 4.3.2 Service not available", effect: passesOn, takes: quickly},
	{does: "at RCPT % replies 451 4.3.0 Temporary lookup failure", effect: passesOn, takes: quickly, inShortRun: true},
	{does: "at RCPT replies 450 4.1.8 Sender address rejected: Domain not found", effect: passesOn, takes: quickly},
	{does: "at RCPT % replies 450 4.2.0 Greylisted", effect: asksToWait},
	{does: "at RCPT % hangs", effect: passesOn, takes: patience, hangs: true, inShortRun: true},
	{does: "at dot % replies 451 4.3.0 Queue file write error", effect: passesOn, takes: quickly, afterReading: true, inShortRun: true},
	{does: "at dot % replies 451 4.7.0 Temporary server error", effect: passesOn, takes: quickly, afterReading: true},
	{does: "at dot % replies 421 4.3.0 Filter crashed", effect: passesOn, takes: quickly, afterReading: true},
	{does: "at dot % accepts and disconnects", effect: losesReply, takes: quickly},
	{does: "at dot % hangs", effect: owesReply, hangs: true},
	{does: "at dot % waits 20s", effect: delaysIt, takes: 20 * time.Second},
	{does: "at greeting waits 20s", effect: delaysIt, takes: 20 * time.Second, ofConnection: true},
}

var (
	graphUnavailable = failure{does: "replies 503 ServiceUnavailable always", effect: passesOn, takes: quickly}
	staleBackup      = failure{does: "at RCPT replies 554 5.7.1 Relay access denied", effect: passesOn, takes: quickly}
)

// fault is a failure of one exit for some time.
type fault struct {
	failure
	scope        scope
	since, until time.Duration
	first        bool // it is at the first exit, so the odd message is the first to meet it
}

// strikes reports whether a message may meet the fault.
func (f *fault) strikes(m letter) bool {
	return f.since <= m.at && m.at < f.until && (f.scope == always || m.odd || f.scope == once && (!f.first || m.inBacklog))
}

// letter is a message of a scenario. The odd one is the first after the faults have begun.
type letter struct {
	at             time.Duration
	to             string
	odd, inBacklog bool
}

// scenario is a random story.
type scenario struct {
	layout  layout
	faults  []*fault // one for each exit, or nil
	mail    []letter
	backlog bool
	restart time.Duration // or 0
}

func drawScenario(seed int) *scenario {
	r := rand.New(rand.NewPCG(uint64(seed), 99))
	between := func(least, most int) time.Duration { return time.Duration(least+r.IntN(most-least)) * time.Second }
	s := &scenario{layout: pick(r, pool, smartHosts, smartHosts, connectors, connectors, otherSite, graphFirst, byMX), backlog: r.IntN(5) == 0}
	s.faults = make([]*fault, pick(r, 1, 2, 2, 2, 3, 3))
	const begins = time.Minute
	for x := range min(pick(r, 1, 1, 2), len(s.faults)) {
		f := &fault{failure: s.drawFailure(r, x), since: begins, until: begins + between(100, 400), first: x == 0}
		if strings.Contains(f.does, "%") {
			f.scope = pick(r, always, always, once, oneMessage)
		}
		if f.ofConnection && f.scope == oneMessage {
			f.scope = once
		}
		s.faults[x] = f
	}
	s.mail = []letter{{to: "ann@a.example"}, {at: begins + time.Second, to: "odd@a.example", odd: true}}
	recipients := pick(r, []string{"ann@a.example"}, []string{"ann@a.example", "bob@b.example", "ann@a.example,cy@a.example"})
	for n := 1; s.backlog && n <= 12; n++ {
		s.mail = append(s.mail, letter{at: s.mail[1].at + time.Duration(n)*20*time.Millisecond, to: pick(r, recipients...), inBacklog: true})
	}
	longestPause := pick(r, 60, 200)
	for at := begins + between(40, 90); at < s.lastRecovery()+4*time.Minute; at += between(35, longestPause) {
		s.mail = append(s.mail, letter{at: at + 300*time.Millisecond, to: pick(r, recipients...)})
	}
	// A restart that cuts off a reply may double a message, whatever the rule.
	if !slices.ContainsFunc(s.faults, func(f *fault) bool { return f != nil && f.takes != quickly }) && r.IntN(3) == 0 {
		s.restart = pick(r, s.mail[1:]...).at + 25*time.Second
	}
	return s
}

func (s *scenario) drawFailure(r *rand.Rand, exit int) failure {
	switch f := pick(r, failures...); {
	case s.layout == graphFirst && exit == 0:
		return graphUnavailable
	case exit > 0 && !s.oneHost() && r.IntN(6) == 0:
		return staleBackup
	case f.effect == locksOut && s.layout == byMX:
		return s.drawFailure(r, exit)
	case f.does == "at RCPT % hangs" && s.layout == byMX: // the content follows the envelope without a pause
		f.effect = owesReply
		return f
	default:
		return f
	}
}

func (s *scenario) lastRecovery() (at time.Duration) {
	for _, f := range s.faults {
		if f != nil {
			at = max(at, f.until)
		}
	}
	return at
}

func (s *scenario) hasLogin() bool {
	return slices.ContainsFunc(s.faults, func(f *fault) bool { return f != nil && f.effect == locksOut })
}

func exitName(x int) string { return fmt.Sprint("exit", x) }

// settings returns the first lines of the story.
func (s *scenario) settings() (lines []string) {
	port, login := "", ""
	if s.hasLogin() {
		port, login = ":587", ", tls: verified, credentials: $password"
	}
	connector := func(name string, hosts ...string) string {
		return fmt.Sprintf(`connector %s smartHosts: ["%s.example%s"]%s`, name, strings.Join(hosts, ".example"+port+`", "`), port, login)
	}
	var names []string
	for x := range s.faults {
		names, lines = append(names, exitName(x)), append(lines, connector(exitName(x), exitName(x)))
	}
	switch s.layout {
	case pool:
		return []string{"dns pool.example " + strings.Join(names, " "), connector("out", "pool")}
	case smartHosts:
		return []string{connector("out", names...)}
	case byMX:
		return []string{"mx " + strings.Join(names, " "), "connector out"}
	case otherSite:
		lines = append(lines, "site "+exitName(1))
	case graphFirst:
		lines[0] = "connector exit0 preset: microsoft365-graph, credentials: $oauth"
	}
	return lines
}

// step is a line of the story with its time.
type step struct {
	at   time.Duration
	line string
}

func (s *scenario) steps() (steps []step) {
	for x, f := range s.faults {
		if f == nil {
			continue
		}
		who := "host " + exitName(x) + " "
		if f.failure == graphUnavailable {
			who = "graph "
		}
		steps = append(steps, step{f.since, who + strings.Replace(f.does, "%", string(f.scope), 1)}, step{f.until, who + "recovers"})
	}
	for _, m := range s.mail {
		steps = append(steps, step{m.at, "mail 1 every 1ms to " + m.to})
	}
	if s.restart != 0 {
		steps = append(steps, step{s.restart, "restart"})
	}
	slices.SortStableFunc(steps, func(a, b step) int { return cmp.Compare(a.at, b.at) })
	return steps
}
