package stories

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/internal/testsize"
)

var (
	backlogs     = flag.Int("backlogs", 40, "how many random backlogs to hold to the retry budget")
	backlogLasts = flag.Duration("backlog-lasts", 25*time.Minute, "how long the fault of each random backlog lasts")
)

// backlog is a scenario in which hundreds of messages meet a lasting fault.
type backlog struct {
	scenario
	stage stage
	does  reaction
	// perSecond is how many messages a throttling host lets pass, and onlyBacklog says that a host accepts all later mail.
	perSecond   int
	onlyBacklog bool
	failing     int // the number of exits with the fault, from the first

	healthyMail, size, domains int
	newMailEvery               time.Duration // or 0
	lastExitRecovers           bool          // after half the time
}

func (b *backlog) String() string {
	return fmt.Sprintf("%s\n%d of %d exits at %s: %+v; %d pass a second, only the backlog fails: %v, the last exit recovers: %v\n"+
		"%d healthy messages, then %d to %d domains, and one every %v", strings.Join(b.settings(), "\n"), b.failing, len(b.faults), b.stage,
		b.does, b.perSecond, b.onlyBacklog, b.lastExitRecovers, b.healthyMail, b.size, b.domains, b.newMailEvery)
}

const (
	knownThrottling = "4.7.0 Too many messages, slow down"
	ownError        = "4.3.0 Queue file write error"
	unknownWords    = "4.0.0 Come back in a while"
)

func drawBacklog(seed int) *backlog {
	r := rand.New(rand.NewPCG(uint64(seed), 121))
	b := &backlog{
		scenario: scenario{layout: pick(r, pool, smartHosts, smartHosts, connectors, connectors, connectors, otherSite, byMX)},
		stage:    pick(r, atMail, atRcpt, atDot, atDot), healthyMail: pick(r, 0, 0, 300), size: 150 + r.IntN(200), domains: pick(r, 1, 40),
		newMailEvery: pick(r, 0, 10*time.Second, 10*time.Second, 45*time.Second),
	}
	b.faults = make([]*fault, pick(r, 1, 2, 2))
	if b.layout == otherSite {
		b.faults = make([]*fault, 2)
	}
	if b.layout == byMX { // each domain is a next hop of its own
		b.domains = 1
	}
	b.failing = pick(r, 1, len(b.faults), len(b.faults))
	b.lastExitRecovers = b.failing > 1 && r.IntN(3) == 0
	b.does.reply = pick(r, "421 ", "421 ", "451 ") + pick(r, ownError, ownError, unknownWords, knownThrottling)
	switch r.IntN(4) {
	case 0:
		b.perSecond = pick(r, 1, 5)
	case 1:
		b.onlyBacklog, b.newMailEvery = true, 45*time.Second
	}
	switch kind := r.IntN(8); {
	case kind == 0 && b.stage != atDot:
		b.does = reaction{disconnects: true}
	case kind == 1 && !b.onlyBacklog:
		b.does.wait = pick(r, 2*time.Second, 50*time.Second)
	case kind == 2 && !b.onlyBacklog:
		b.stage, b.does.reply = atGreeting, "421"+b.does.reply[3:]
	}
	return b
}

// rule is the fault at one host.
func (b *backlog) rule() rule {
	var second time.Time
	passed := 0
	return func(at stage, about string) reaction {
		if at != b.stage || b.onlyBacklog && !strings.Contains(about, "<backlog") {
			return reaction{}
		}
		if now := time.Now().Truncate(time.Second); now != second {
			second, passed = now, 0
		}
		if passed++; passed <= b.perSecond {
			return reaction{}
		}
		return b.does
	}
}

// allowance is a token bucket. Its figures are those of docs/queues.md, with room for the probes and for one failover of each attempt.
type allowance struct {
	left float64
	at   time.Time
}

const (
	// burst has the ten tokens, and three logins for each of 20 connections that are open when a fault begins.
	burst          = 70
	every10Seconds = 4
	eachAccepted   = 2
	// An attempt has two transactions at a host, and begins anew after scheduledRetry. A reused connection may cost a third.
	eachAttempt    = 3
	scheduledRetry = 9 * time.Minute
)

// add changes the allowance, and reports whether it has sufficed.
func (a *allowance) add(n float64) bool {
	if a.at.IsZero() {
		a.left, a.at = burst, time.Now()
	}
	a.left = min(a.left+every10Seconds*time.Since(a.at).Seconds()/10+n, burst)
	a.at = time.Now()
	return a.left >= 0
}

// hostRecord holds what a host sees to the retry budget. It knows nothing of the relay's state.
type hostRecord struct {
	allowances map[stage]*allowance
	seen       map[string][]time.Time // the regular attempts, by stage and sender
	counts     map[stage]int
	exceeded   string
}

var senderIn = regexp.MustCompile(`[a-z]+\d+@example\.com`)

// record lets a host follow a rule, and counts its logins, transactions and uploads.
func (w *world) record(h *host, fault rule) *hostRecord {
	r := &hostRecord{allowances: map[stage]*allowance{atGreeting: {}, atMail: {}, atDot: {}}, seen: map[string][]time.Time{}, counts: map[stage]int{}}
	h.follow(func(at stage, about string) reaction {
		does := fault(at, about)
		a := r.allowances[at]
		if a == nil {
			return does
		}
		r.counts[at]++
		key := string(at) + senderIn.FindString(about)
		r.seen[key] = slices.DeleteFunc(r.seen[key], func(t time.Time) bool { return time.Since(t) > scheduledRetry })
		if at != atGreeting && len(r.seen[key]) < eachAttempt {
			r.seen[key] = append(r.seen[key], time.Now())
		} else if !a.add(-1) && r.exceeded == "" {
			r.exceeded = fmt.Sprintf("%s is flooded at %s after %s s", h.name, at, seconds(time.Since(w.journal.start)))
		}
		if at == atDot && does == (reaction{}) {
			for _, a := range r.allowances {
				a.add(eachAccepted)
			}
		}
		return does
	})
	return r
}

func TestABacklogKeepsToTheRetryBudget(t *testing.T) {
	all := map[string]*backlog{
		"all exits defer, and new mail keeps coming": {
			scenario: scenario{layout: connectors, faults: make([]*fault, 2)}, failing: 2, stage: atDot, does: reaction{reply: "451 " + ownError},
			size: 300, domains: 1, newMailEvery: 10 * time.Second,
		},
		"a host throttles in unknown words": {
			scenario: scenario{layout: connectors, faults: make([]*fault, 1)}, failing: 1, stage: atMail, does: reaction{reply: "421 " + ownError},
			perSecond: 5, size: 600, domains: 1,
		},
		"bad mail ends each connection": {
			scenario: scenario{layout: connectors, faults: make([]*fault, 1)}, failing: 1, stage: atDot, does: reaction{reply: "421 " + ownError},
			onlyBacklog: true, size: 1100, domains: 1, newMailEvery: 5 * time.Second, // more than a queue keeps in memory
		},
	}
	// These seeds have found faults that the first few miss.
	for _, seed := range []int{1, 3, 18, 25, 37} {
		all[fmt.Sprint("seed-", seed)] = drawBacklog(seed)
	}
	for seed := range testsize.Cases(*backlogs) {
		all[fmt.Sprint("seed-", seed)] = drawBacklog(seed)
	}
	for name, b := range all {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) { b.play(newWorld(t)) })
		})
	}
}

func (b *backlog) play(w *world) {
	for _, line := range b.settings() {
		w.do(line)
	}
	w.start()
	send := func(kind string, pause time.Duration) string {
		defer w.wait(pause)
		return w.send(fmt.Sprint(kind, w.sent, "@example.com"), fmt.Sprintf("ann@d%d.example", w.sent%b.domains))
	}
	for range b.healthyMail {
		send("healthy", 20*time.Millisecond)
	}
	w.wait(time.Second)
	var records []*hostRecord
	for x := range b.faults {
		fault, recovers := b.rule(), time.Now().Add(*backlogLasts)
		if x == b.failing-1 && b.lastExitRecovers {
			recovers = time.Now().Add(*backlogLasts / 2)
		}
		records = append(records, w.record(w.host(exitName(x)), func(at stage, about string) reaction {
			if x >= b.failing || time.Now().After(recovers) {
				return reaction{}
			}
			return fault(at, about)
		}))
	}
	end, later := time.Now().Add(*backlogLasts), map[string]bool{}
	for range b.size {
		send("backlog", time.Millisecond)
	}
	// New mail comes for some minutes in four hours, or a day's backlog would be thousands.
	for began := time.Now(); b.newMailEvery > 0 && time.Until(end) > b.newMailEvery; {
		if time.Since(began)%(4*time.Hour) < 15*time.Minute {
			later[send("later", 0)] = true
		}
		w.wait(b.newMailEvery)
	}
	w.wait(time.Until(end))
	for time.Since(end) < retryInterval && w.hasQueuedMail() {
		w.wait(10 * time.Second)
	}
	b.judge(w, records, later, end.Sub(w.journal.start))
}

// fullSpeed is how long a backlog may take once its first message has left. It allows for a trial, and for mail that waits at another node.
const fullSpeed = 90 * time.Second

func (b *backlog) judge(w *world, records []*hostRecord, later map[string]bool, recovery time.Duration) {
	var faults []string
	for x, r := range records {
		h := w.host(exitName(x))
		h.mu.Lock()
		w.t.Logf("%s has %d logins, %d transactions and %d uploads", h.name, r.counts[atGreeting], r.counts[atMail], r.counts[atDot])
		if r.exceeded != "" {
			faults = append(faults, r.exceeded)
		}
		h.mu.Unlock()
	}
	events, goodMailWaits := w.news(), 35*time.Second
	if strings.Contains(b.does.reply, knownThrottling) { // The host has asked us to wait, so each turn takes a retry interval.
		goodMailWaits = 2 * retryInterval
	}
	if i := slices.IndexFunc(events, func(e event) bool {
		blocked := e.kind == delivery && b.onlyBacklog && later[e.subject] && e.delay > goodMailWaits
		return blocked || e.kind == bounce || e.kind == duplicate
	}); i >= 0 {
		faults = append(faults, lineOf(events[i:i+1]))
	}
	// Mail waits for its own retry if the host has accepted other mail meanwhile, or may have meant only that message.
	outage := strings.Contains(b.does.reply, ownError) && b.does.wait == 0 && b.perSecond == 0 && !b.onlyBacklog
	late := slices.DeleteFunc(slices.Clone(events), func(e event) bool { return e.kind != delivery || e.at < recovery })
	if outage && len(late) > 0 && late[len(late)-1].at > late[0].at+fullSpeed {
		faults = append(faults, "the backlog leaves slowly: "+lineOf(late))
	}
	if b.perSecond > 0 && strings.HasPrefix(b.does.reply, "421") && !strings.Contains(b.does.reply, knownThrottling) && b.stage != atGreeting && b.does.wait == 0 {
		// The relay should use a third of the rate that a host allows. A tenth of the mail may have met the limit too often.
		deliveries := slices.DeleteFunc(slices.Clone(events), func(e event) bool { return e.kind != delivery })[b.healthyMail:]
		if most := b.size * 9 / 10; len(deliveries) > most && deliveries[most].at > deliveries[0].at+time.Duration(3*most/b.perSecond)*time.Second {
			faults = append(faults, "the host's rate is not used: "+lineOf(deliveries[:most]))
		}
	}
	if left := w.journal.pending(); len(left) > 0 {
		faults = append(faults, "still queued: "+ranges(left))
	}
	if faults != nil {
		w.t.Errorf("%s\n%s", strings.Join(faults, "\n"), b)
	}
	if *showLog {
		w.t.Log(strings.Join(transcribe(events), "\n"))
	}
}
