package schedule

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/postroad/postroad/internal/testsize"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/quota"
)

const (
	groupStep      = 250 // ms
	groupKeepalive = 5000
	groupSaves     = 10_000
)

// group is the bridgeheads of one routing group, and a provider that notes when each message arrives.
type group struct {
	t        *testing.T
	random   *rand.Rand
	limit    int
	now      int64 // by the provider's clock
	heads    []*head
	arrivals []int64
	// The network loses so many per cent of the reports, and delays the others by up to so many ms.
	loss, delay int64
	underway    []usageReport
}

type head struct {
	*limitedConnector
	ahead   int64 // its clock minus the provider's
	phase   int64 // of its keep-alives
	stopped bool
	deaf    bool // no report reaches it
	mute    bool // none of its reports arrives
	saved   Memory
	sentAt  []int64
	// released is set if it runs 0.9.0.
	released *fixedShare
}

type usageReport struct {
	from, to  int
	sent, due int64 // sent is by the sender's clock
	minute    quota.Uses
}

// fixedShare is the rule of 0.9.0: equal spacing within a fixed share, while the reported sum is below the limit.
type fixedShare struct {
	share, waiting int
	next           int64
	own            quota.Uses
	others         map[int]quota.Uses
}

func (f *fixedShare) sends(limit int, now int64) bool {
	own := f.own.Since(now - minute).Messages
	all := own
	for _, w := range f.others {
		all += w.Since(now - minute).Messages
	}
	if f.waiting == 0 || now < f.next || own >= f.share || all >= limit {
		return false
	}
	f.waiting--
	f.next = now + minute/int64(f.share)
	f.own = f.own.With(quota.Use{At: now + transferTime, Messages: 1}, minute, quota.MinuteGrain)
	return true
}

func newGroup(t *testing.T, seed uint64, limit, bridgeheads int) *group {
	g := &group{t: t, random: rand.New(rand.NewPCG(seed, 0)), limit: limit, now: 1_000_000}
	for i := range bridgeheads {
		a := quota.Account{
			Key: "account", Name: "the account", Connectors: []mail.GUID{worldConnector}, MessagesPerMinute: limit, Self: mail.GUID{byte(i + 1)},
			Senior: i, Silence: time.Minute, Keepalive: groupKeepalive * time.Millisecond,
		}
		for peer := range bridgeheads {
			if peer != i {
				a.Peers = append(a.Peers, mail.GUID{byte(peer + 1)})
			}
		}
		h := &head{limitedConnector: newLimitedConnector(t, Senders{Accounts: []quota.Account{a}}, false, Limits{Window: 8})}
		h.phase = groupStep * g.random.Int64N(groupKeepalive/groupStep)
		h.identities = map[quota.Client]quota.Identity{script.Client(): script, monitor.Client(): monitor}
		h.sent = func(string, Ref) { g.arrive(h, h.now-h.ahead) }
		g.heads = append(g.heads, h)
	}
	g.run(2 * groupKeepalive)
	return g
}

func (g *group) arrive(h *head, at int64) {
	h.sentAt = append(h.sentAt, at)
	g.arrivals = append(g.arrivals, at+g.random.Int64N(transferTime))
}

func (g *group) release(i int) {
	n := len(g.heads)
	g.heads[i].released = &fixedShare{share: (g.limit + n - 1 - i) / n, others: map[int]quota.Uses{}}
}

func (h *head) queue(messages int) {
	if h.released != nil {
		h.released.waiting += messages
	} else if !h.stopped {
		h.flood(script, messages)
	}
}

func (g *group) run(ms int64) {
	for until := g.now + ms; g.now < until; {
		g.now += groupStep
		for i, h := range g.heads {
			if !h.stopped {
				g.step(i, h)
			}
		}
		g.underway = slices.DeleteFunc(g.underway, func(l usageReport) bool {
			if l.due <= g.now {
				g.hear(l)
			}
			return l.due <= g.now
		})
	}
}

func (g *group) step(i int, h *head) {
	h.run(groupStep, nil)
	if h.released != nil && h.released.sends(g.limit, g.now) {
		g.arrive(h, g.now)
	}
	if (g.now+h.phase)%groupSaves == 0 {
		h.save()
	}
	if (g.now+h.phase)%minute == 0 {
		h.s.Watch(false, h.now)
	}
	for to := range g.heads {
		if (g.now+h.phase)%groupKeepalive == 0 && to != i && g.random.Int64N(100) >= g.loss {
			g.tell(i, to)
		}
	}
}

func (g *group) tell(from, to int) {
	h := g.heads[from]
	l := usageReport{from, to, h.now, g.now + g.random.Int64N(g.delay+1), h.s.UsageFor(mail.GUID{byte(to + 1)}, h.now)[0].Minute}
	if h.released != nil {
		l.minute = slices.Clone(h.released.own)
	}
	for _, earlier := range g.underway { // a stream keeps its order
		if earlier.from == from && earlier.to == to {
			l.due = max(l.due, earlier.due)
		}
	}
	g.underway = append(g.underway, l)
}

func (g *group) hear(l usageReport) {
	h := g.heads[l.to]
	if h.stopped || h.deaf || g.heads[l.from].mute {
		return
	}
	l.minute.Shift(h.now-l.sent, h.now) // a report has ages, not times
	if h.released != nil {
		h.released.others[l.from] = l.minute
		return
	}
	h.s.HearUsage(Report{Server: mail.GUID{byte(l.from + 1)}, Usage: []Usage{{Account: "account", Minute: l.minute}}}, h.now)
}

func (h *head) save() {
	h.saved = h.s.Memory(h.now)
	h.saved.Unsaved = groupSaves
}

// stop ends a process, which saves its usage unless it is killed.
func (h *head) stop(killed bool) {
	if !killed {
		h.saved = h.s.Memory(h.now)
	}
	h.stopped = true
}

// start begins a process. Its new streams carry a report at once.
func (g *group) start(i int) {
	h := g.heads[i]
	h.stopped, h.now = false, g.now+h.ahead
	h.restartWith(h.saved)
	h.save()
	for peer, p := range g.heads {
		if peer != i && !p.stopped {
			g.tell(i, peer)
			g.tell(peer, i)
		}
	}
}

func (h *head) stepClock(by int64) {
	h.now, h.ahead = h.now+by, h.ahead+by
	for id, tr := range h.busy {
		tr.ends += by
		h.busy[id] = tr
	}
	h.s.ClockStep(by, h.now)
	h.save()
}

// fullest returns the most messages that the provider has got in any minute, and the end of that minute.
func (g *group) fullest() (most int, at int64) {
	slices.Sort(g.arrivals)
	first := 0
	for i, t := range g.arrivals {
		for g.arrivals[first] <= t-minute {
			first++
		}
		if i-first+1 > most {
			most, at = i-first+1, t
		}
	}
	return most, at
}

// rates runs for five minutes, and returns the messages a minute of each bridgehead.
func (g *group) rates() (all []float64) {
	for _, h := range g.heads {
		h.sentAt = nil
	}
	g.run(5 * minute)
	for _, h := range g.heads {
		all = append(all, float64(len(h.sentAt))/5)
	}
	return all
}

// alarm queues one message of another client, and returns how long it waits (ms).
func (g *group) alarm(h *head) int64 {
	began, before := g.now, len(h.sentAt)
	if h.released != nil {
		h.queue(1)
	} else {
		h.add(monitor.Client(), 0)
	}
	for len(h.sentAt) == before && g.now < began+5*minute {
		g.run(groupStep)
	}
	return g.now - began
}

func TestBusyBridgeheadsUseWhatIdleOnesLeave(t *testing.T) {
	for _, c := range []struct {
		limit int
		want  []float64 // the least rate of each bridgehead; 0: it is idle
	}{
		{15, []float64{13, 0}},
		{15, []float64{0, 13}},
		{15, []float64{7.5, 6.5}},
		{30, []float64{27, 0}},
		{30, []float64{0, 26, 0}},
		{30, []float64{12, 0, 12}},
		{30, []float64{0, 0, 0, 0, 24}},
		{200, []float64{180, 0}},
		{2, []float64{0.8, 0}},
	} {
		t.Run(fmt.Sprint(c.limit, c.want), func(t *testing.T) {
			g := newGroup(t, 1, c.limit, len(c.want))
			for i, want := range c.want {
				if want > 0 {
					g.heads[i].queue(9 * c.limit)
				}
			}
			g.run(2 * minute)
			for i, rate := range g.rates() {
				h := g.heads[i]
				status := h.s.Accounts(Backlogs{"account": {script: {Messages: 1000}}}, h.now)[0]
				shown, forecast := float64(status.MessagesPerMinute.Limit), 1000/status.Clients[0].Needs.Minutes()
				honest := func(said float64) bool { return rate > 0.9*said-0.5 && rate < said+0.5 }
				if rate < c.want[i] || rate > 0 && !(honest(shown) && honest(forecast)) {
					t.Errorf("bridgehead %d sends %.1f a minute, want %.1f; it shows %.0f and forecasts %.1f", i, rate, c.want[i], shown, forecast)
				}
			}
			if most, _ := g.fullest(); most > c.limit {
				t.Errorf("the provider got %d messages in a minute", most)
			}
		})
	}
}

func TestPeersWakeUpWhileReportsAreLate(t *testing.T) {
	seeds := []uint64{339}
	for seed := range testsize.Cases(uint64(45)) {
		seeds = append(seeds, seed)
	}
	for _, seed := range seeds {
		g := randomGroup(t, seed)
		g.heads[0].queue(6 * g.limit)
		g.run(2 * minute)
		g.delay = []int64{5000, 15_000, 40_000}[seed%3]
		g.run(g.random.Int64N(minute))
		for _, h := range g.heads[1:] {
			h.queue(3 * g.limit)
		}
		g.run(2 * minute)
		allowed := g.limit
		if g.delay == groupKeepalive { // Such a delay can grow without a gap between two reports. The manual admits this excess.
			allowed += g.limit / 2 * (groupKeepalive - reportDelay) / int(minute)
		}
		if most, _ := g.fullest(); most > allowed {
			t.Errorf("seed %d: %d messages in a minute, of %d, with delays of up to %d ms", seed, most, g.limit, g.delay)
		}
	}
}

// A process of 0.9.0, or one with a new disk, reports less than it has sent.
func TestNobodyBorrowsFromAPeerThatHasForgottenItsMail(t *testing.T) {
	g := newGroup(t, 1, 30, 2)
	g.release(1)
	g.heads[0].queue(200)
	g.heads[1].queue(200)
	g.run(2 * minute)
	g.release(1)
	g.run(30_000)
	g.heads[1].queue(200)
	g.run(2 * minute)
	if most, _ := g.fullest(); most > g.limit {
		t.Errorf("the provider got %d messages in a minute", most)
	}
}

func TestBorrowingEndsWhenReportsStop(t *testing.T) {
	g := newGroup(t, 1, 30, 2)
	h := g.heads[0]
	h.queue(200)
	g.run(3 * minute)
	g.heads[1].mute = true
	g.run(minute - 2*groupKeepalive)
	if got := h.s.Accounts(nil, h.now)[0].MessagesPerMinute; got.Limit > 16 || got.Used > 17 {
		t.Errorf("the rate is %+v, want the share of 15", got)
	}
}

// Microsoft Graph limits each mailbox, and not the account.
func TestAMailboxBorrowsFromAnIdleBridgehead(t *testing.T) {
	for byPeer, want := range map[int]int{0: 28, 15: 15} {
		o := newOutbox(t)
		o.limit(quota.Account{Peers: []mail.GUID{{2}}, Keepalive: 5 * time.Second, Mailboxes: quota.Mailboxes{Own: "scan", MessagesPerMinute: 30}})
		o.HearUsage(Report{Server: mail.GUID{2}, Usage: []Usage{{Account: "plan", Minute: quota.Uses{{At: o.now, Messages: byPeer}}}}}, o.now)
		m := o.accounts[0].account.mailbox("scan", o.now)
		m.minute = quota.Uses{{At: o.now - 30_000, Messages: 15}}
		o.want(o.Accounts(nil, o.now)[0].Mailboxes[0].MessagesPerMinute.Limit, want)
		o.want(m.hindrance(o.now) == unhindered, byPeer == 0)
	}
}

func randomGroup(t *testing.T, seed uint64) *group {
	pick := rand.New(rand.NewPCG(seed, 1))
	g := newGroup(t, seed, []int{7, 15, 15, 30, 100}[pick.IntN(5)], []int{2, 2, 3, 4}[pick.IntN(4)])
	if pick.IntN(3) == 0 {
		g.release(pick.IntN(len(g.heads)))
	}
	return g
}

func TestABridgeheadThatWakesUpGetsItsShare(t *testing.T) {
	for seed := range testsize.Cases(uint64(30)) {
		g := randomGroup(t, seed)
		waking := g.heads[g.random.IntN(len(g.heads))]
		for _, h := range g.heads {
			if h != waking && g.random.IntN(4) > 0 {
				h.queue(12 * g.limit)
			}
		}
		g.run(2*minute + g.random.Int64N(minute))
		if ms := g.alarm(waking); ms > groupKeepalive {
			t.Errorf("seed %d: an alarm waits %d ms", seed, ms)
		}
		waking.queue(6 * g.limit)
		share := float64(g.limit / len(g.heads))
		if rate := g.rates()[slices.Index(g.heads, waking)]; rate < 0.9*share {
			t.Errorf("seed %d: %.1f messages a minute, of a share of %.0f", seed, rate, share)
		}
	}
}

// trouble causes one random event. No bridgehead stays unheard for a minute while it runs, because the others then take its share.
func (g *group) trouble() string {
	i := g.random.IntN(len(g.heads))
	h := g.heads[i]
	wake := func() { g.heads[g.random.IntN(len(g.heads))].queue(g.random.IntN(2 * g.limit)) }
	switch kind := g.random.IntN(9); {
	case kind == 0:
		h.deaf, h.mute = g.random.IntN(3) > 0, g.random.IntN(3) > 0
		wake()
		g.run(g.random.Int64N(45_000))
		h.deaf, h.mute = false, false
		return "cut"
	case kind == 1:
		g.loss = 50
		wake()
		g.run(45_000)
		g.loss = 0
		return "loss"
	case kind == 2:
		g.delay = []int64{0, 500, 2000}[g.random.IntN(3)]
		return "delay"
	case kind == 3 && h.released == nil:
		h.stepClock([]int64{-day, -30_000, 30_000, day}[g.random.IntN(4)])
		return "clock"
	case kind <= 5 && h.released == nil:
		h.stop(kind == 5)
		wake()
		g.run([]int64{1000, 5000, 30_000, 3 * minute}[g.random.IntN(4)])
		g.start(i)
		return []string{"stop", "kill"}[kind-4]
	}
	h.queue([]int{1, 3, g.limit, 4 * g.limit}[g.random.IntN(4)])
	return "mail"
}

func TestBridgeheadsNeverExceedTheMinute(t *testing.T) {
	// These seeds have failed: a killed process had lost its last messages, or one returned beside a peer that had the whole limit.
	seeds := []uint64{40, 41, 118, 184}
	for seed := range testsize.Cases(uint64(40)) {
		seeds = append(seeds, seed)
	}
	for _, seed := range seeds {
		g := randomGroup(t, seed)
		g.heads[g.random.IntN(len(g.heads))].queue(8 * g.limit)
		var story []string
		for range 12 {
			g.run(2*groupKeepalive + g.random.Int64N(minute))
			story = append(story, fmt.Sprint(g.now/1000, " s: ", g.trouble()))
		}
		g.run(2 * minute)
		if most, at := g.fullest(); most > g.limit {
			t.Errorf("seed %d: %d messages in the minute until %d s, of %d (%d heads); %q", seed, most, at/1000, g.limit, len(g.heads), story)
		}
	}
}
