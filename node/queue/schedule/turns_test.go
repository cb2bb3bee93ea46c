package schedule

import (
	"encoding/binary"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/postroad/postroad/internal/testsize"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/fair"
	"github.com/postroad/postroad/node/queue/ondisk"
	"github.com/postroad/postroad/node/queue/quota"
)

// limitedConnector is a scheduler with one limited connector, its disk and its connections, in virtual time.
type limitedConnector struct {
	t     rapid.TB
	terms Senders
	mx    bool // each domain is a next hop of its own
	shut  bool // the smart host has to ask for its mail, and never does
	s     *Scheduler
	now   int64
	n     uint64

	disk       map[string][]Ref
	recipients map[quota.Client]int // of each message of a client; the default is 1
	identities map[quota.Client]quota.Identity
	refused    int // messages that Admit has sent back
	expired    int
	busy       map[ConnID]transfer
	sent       func(queue string, r Ref)
	noticed    func(r Ref)
	read       int // entries that fills have read
	mostHeld   int
}

type transfer struct {
	Taken
	recipients int
	ends       int64
}

const transferTime = 300

// kindsOfLimit has each limit of a connector. A message takes one turn of two seconds at most, until the day's limit is reached.
func kindsOfLimit() map[string]Senders {
	account := func(a quota.Account) Senders {
		a.Key = "account"
		a.Connectors = []mail.GUID{worldConnector}
		return Senders{Accounts: []quota.Account{a}}
	}
	return map[string]Senders{
		"minute":      account(quota.Account{MessagesPerMinute: 30}),
		"connections": account(quota.Account{Connections: 1}),
		"messages":    account(quota.Account{MessagesPerDay: 50}),
		"recipients":  account(quota.Account{RecipientsPerDay: 50}),
		"bandwidth":   {Bandwidths: map[mail.GUID]int64{worldConnector: 50 << 10}},
	}
}

func newLimitedConnector(t rapid.TB, terms Senders, mx bool, limits Limits) *limitedConnector {
	terms.Default = Terms{Limits: limits, Retry: RetryPolicy{Expiration: 1000 * 24 * time.Hour}}
	c := &limitedConnector{t: t, terms: terms, mx: mx, now: 1_000_000, disk: map[string][]Ref{}, sent: func(string, Ref) {}}
	c.restart()
	return c
}

// restart forgets all but the disk and the counts of the account.
func (c *limitedConnector) restart() {
	c.landAll()
	var m Memory
	if c.s != nil {
		m = c.s.Memory(c.now)
	}
	c.restartWith(m)
}

func (c *limitedConnector) landAll() {
	for _, id := range slices.Sorted(maps.Keys(c.busy)) {
		c.land(id)
	}
}

func (c *limitedConnector) restartWith(m Memory) {
	c.landAll()
	c.s = NewScheduler(c.terms)
	c.busy = map[ConnID]transfer{}
	c.s.Remember(m, c.now)
	c.s.Start(c.now)
	for _, name := range slices.Sorted(maps.Keys(c.disk)) {
		k, _ := ondisk.ParseName(name)
		c.s.AddQueue(k, c.hop(k), true, c.now)
	}
	c.perform()
}

func (c *limitedConnector) hop(k ondisk.Key) mail.Hop {
	if c.mx {
		return mail.Hop{Kind: mail.HopMX, Domain: k.Destination.Domain, Connector: worldConnector}
	}
	return mail.Hop{Kind: mail.HopSmartHost, Hosts: []string{"provider"}, Connector: worldConnector, Options: mail.HopOptions{Remote: c.shut}}
}

// add queues a message, but performs no effect.
func (c *limitedConnector) add(client quota.Client, domain int) Taken {
	c.n++
	k := ondisk.KeyOf(mail.Destination{Place: mail.PlaceForeign, Type: "SMTP", Domain: "d" + strconv.Itoa(domain)}, mail.Class{}, nil)
	r := Ref{Due: c.now, Created: c.now, Client: client}
	name := k.Name()
	binary.BigEndian.PutUint64(r.ID[8:], c.n)
	c.s.AddQueue(k, c.hop(k), false, c.now)
	c.s.Reserve(name, r.ID)
	i, _ := c.find(name, r.Position())
	c.disk[name] = slices.Insert(c.disk[name], i, r)
	c.s.Commit(name, r, c.now)
	return Taken{Queue: name, Ref: r}
}

func (c *limitedConnector) find(queue string, p Position) (int, bool) {
	return slices.BinarySearchFunc(c.disk[queue], p, func(r Ref, p Position) int { return r.Position().Compare(p) })
}

// perform carries out all effects. The disk is faster than the network, so fills come first.
func (c *limitedConnector) perform() {
	var later []Effect
	for {
		c.mostHeld = max(c.mostHeld, c.s.held)
		if effects := c.s.Effects(); len(effects) > 0 {
			for _, e := range effects {
				if e.Kind == EffectFill {
					c.fill(e)
				} else {
					later = append(later, e)
				}
			}
			continue
		}
		if len(later) == 0 {
			return
		}
		switch e := later[0]; e.Kind {
		case EffectDial, EffectWake:
			c.take(e.Conn)
		case EffectHangUp:
			c.s.Closed(e.Conn, Ending{}, c.now)
		case EffectExpire:
			c.expired++
		case EffectDelay:
			i, _ := c.find(e.Queue, e.Ref.Position())
			c.disk[e.Queue][i].Notified = true
			c.noticed(e.Ref)
			c.s.Requeued(e.Queue, c.disk[e.Queue][i], "", c.now)
		}
		later = later[1:]
	}
}

func (c *limitedConnector) fill(e Effect) {
	from, found := c.find(e.Queue, e.After)
	if found {
		from++
	}
	page := c.disk[e.Queue][from:]
	page = slices.Clone(page[:min(e.Limit, len(page))])
	c.read += len(page)
	if !c.s.Stale(e) {
		c.s.Filled(e.Queue, page, len(page) < e.Limit, c.now)
	}
}

func (c *limitedConnector) take(id ConnID) {
	if taken := c.s.Take(id, c.now); taken != nil {
		tr := transfer{taken[0], max(c.recipients[taken[0].Ref.Client], 1), c.now + transferTime}
		if !c.s.Limited(id) || c.s.Admit(id, c.identities[tr.Ref.Client], tr.recipients, c.now) > 0 {
			if c.s.Paced(id) {
				_, at := c.s.Pace(id, 5<<10, c.now)
				tr.ends = at + transferTime
			}
			c.busy[id] = tr
			c.sent(tr.Queue, tr.Ref)
			return
		}
		c.refused++
		c.s.Return(tr.Queue, tr.Ref.ID, false, c.now)
	}
	switch c.s.Idle(id, c.now) {
	case RestAgain:
		c.take(id)
	case RestClose:
		c.s.Closed(id, Ending{}, c.now)
	}
}

func (c *limitedConnector) land(id ConnID) {
	tr := c.busy[id]
	delete(c.busy, id)
	i, found := c.find(tr.Queue, tr.Ref.Position())
	if !found {
		c.t.Fatalf("%s was sent twice", tr.Ref.ID)
	}
	c.disk[tr.Queue] = slices.Delete(c.disk[tr.Queue], i, i+1)
	if c.s.Limited(id) {
		c.s.Spent(id, c.identities[tr.Ref.Client], tr.recipients, tr.recipients, c.now)
	}
	c.s.worked(id, c.now)
	c.s.Gone(tr.Queue, tr.Ref.ID, c.now)
}

// run lets time pass, but stops early when done says so.
func (c *limitedConnector) run(ms int64, done func() bool) {
	c.perform()
	for until := c.now + ms; c.now < until && (done == nil || !done()); {
		next := until
		if at := c.s.Next(); at != 0 {
			next = min(next, at)
		}
		for _, tr := range c.busy {
			next = min(next, tr.ends)
		}
		c.now = max(c.now, next)
		c.s.Tick(c.now)
		c.perform()
		for _, id := range slices.Sorted(maps.Keys(c.busy)) {
			if c.busy[id].ends <= c.now {
				c.land(id)
				c.perform()
				c.take(id)
				c.perform()
			}
		}
	}
}

// wait queues a message and returns how long it waits (ms), and how many others are sent meanwhile.
func (c *limitedConnector) wait(client quota.Client, domain int, meanwhile func()) (ms int64, others int) {
	alarm := c.add(client, domain).Ref
	began := c.now
	left := false
	c.sent = func(_ string, r Ref) {
		if r.ID == alarm.ID {
			left = true
			ms = c.now - began
		} else if !left {
			others++
		}
	}
	meanwhile()
	c.run(30*day, func() bool { return left })
	if !left {
		c.t.Fatalf("the message never left")
	}
	return ms, others
}

// turnOracle knows all waiting mail, and judges each message that leaves.
type turnOracle struct {
	t       rapid.TB
	waiting map[quota.Client][]Taken
	mx      bool
	// passed counts, for each waiting client, the messages of each other client since it came or last sent.
	passed map[quota.Client]map[quota.Client]int
}

func (o *turnOracle) sent(queue string, r Ref) {
	own := o.waiting[r.Client]
	i := slices.IndexFunc(own, func(t Taken) bool { return !o.mx || t.Queue == queue }) // the order holds for each next hop
	if i < 0 || own[i].Ref.ID != r.ID {
		o.t.Fatalf("client %d sends %s, which is not the oldest of its %d messages", r.Client, r.ID, len(own))
	}
	o.waiting[r.Client] = slices.Delete(own, i, i+1)
	most := 1
	if o.mx {
		most = 2 // a link's own round robin may overrule the choice of the link
	}
	delete(o.passed, r.Client)
	for other, list := range o.waiting {
		if other == r.Client || len(list) == 0 {
			continue
		}
		if o.passed[other][r.Client] == most {
			o.t.Fatalf("client %d sends %d messages while client %d waits", r.Client, most+1, other)
		}
		if o.passed[other] == nil {
			o.passed[other] = map[quota.Client]int{}
		}
		o.passed[other][r.Client]++
	}
}

func TestClientsTakeTurnsAndKeepTheirOrder(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		kind := rapid.SampledFrom(slices.Sorted(maps.Keys(kindsOfLimit()))).Draw(t, "limit")
		mx := kind == "minute" && rapid.Bool().Draw(t, "mx") // under other limits a link sends several messages in its turn
		c := newLimitedConnector(t, kindsOfLimit()[kind], mx, Limits{Window: rapid.SampledFrom([]int{4, 16, 1000}).Draw(t, "window")})
		o := &turnOracle{t, map[quota.Client][]Taken{}, mx, map[quota.Client]map[quota.Client]int{}}
		c.sent = o.sent
		t.Repeat(map[string]func(*rapid.T){
			"mail": func(t *rapid.T) {
				client := quota.Client(rapid.IntRange(2, 7).Draw(t, "client"))
				domains := rapid.IntRange(1, 4).Draw(t, "domains")
				for i := range rapid.SampledFrom([]int{1, 1, 3, 40}).Draw(t, "messages") {
					o.waiting[client] = append(o.waiting[client], c.add(client, (i+int(client))%domains))
				}
				c.perform()
			},
			"time": func(t *rapid.T) { c.run(rapid.SampledFrom([]int64{1, 700, 5000, 30_000, day}).Draw(t, "ms"), nil) },
			"restart": func(*rapid.T) {
				clear(o.passed) // a restart begins a new round
				c.restart()
			},
		})
		c.run(900*day, func() bool { return len(c.s.queues) == 0 })
		for client, list := range o.waiting {
			if len(list) > 0 {
				t.Fatalf("%d messages of client %d never leave", len(list), client)
			}
		}
	})
}

func TestTurnsCarryOverToTheLastWaitingLink(t *testing.T) {
	const scanner, monitor, printer = 2, 3, 4
	c := newLimitedConnector(t, kindsOfLimit()["minute"], true, Limits{})
	var order []quota.Client
	c.sent = func(_ string, r Ref) { order = append(order, r.Client) }
	for domain := range 3 {
		c.add(scanner, domain)
	}
	c.add(monitor, 2)
	c.add(printer, 2)
	c.run(minute, nil)
	if len(order) != 5 || order[4] != scanner {
		t.Errorf("the clients send in the order %v, but the third scan must be last", order)
	}
}

func TestMailToOtherDomainsStarvesNoClientOfABusyLink(t *testing.T) {
	const first, second, newsletter = 2, 3, 4
	for _, perMinute := range []int{30, 300, 600} {
		terms := Senders{Accounts: []quota.Account{{Key: "account", Connectors: []mail.GUID{worldConnector}, MessagesPerMinute: perMinute}}}
		for turns := int64(2); turns <= 4; turns++ {
			c := newLimitedConnector(t, terms, true, Limits{})
			sent := map[quota.Client]int{}
			c.sent = func(_ string, r Ref) { sent[r.Client]++ }
			for range 200 {
				c.add(first, 0)
				c.add(second, 0)
			}
			for domain := range 60 {
				c.add(newsletter, domain+1)
				c.run(turns*minute/int64(perMinute), nil)
			}
			if a, b := sent[first], sent[second]; a == 0 || max(a-b, b-a) > 2 {
				t.Errorf("%d a minute, a new domain every %d turns: the clients send %v", perMinute, turns, sent)
			}
		}
	}
}

func TestAClientsOtherMailDoesNotStarveItsMessageOnABusyLink(t *testing.T) {
	const newsletter = 2
	const perMinute = 1200 // Transfers outlast a turn, so the link always has a connection.
	terms := Senders{Accounts: []quota.Account{{Key: "account", Connectors: []mail.GUID{worldConnector}, MessagesPerMinute: perMinute}}}
	for turns := int64(2); turns <= 4; turns++ {
		c := newLimitedConnector(t, terms, true, Limits{})
		for i := range 400 {
			c.add(quota.Client(newsletter+1+i%5), 0)
		}
		c.run(5000, nil)
		oldest, left := c.add(newsletter, 0).Ref, false
		c.sent = func(_ string, r Ref) { left = left || r.ID == oldest.ID }
		for domain := range 20 {
			c.add(newsletter, domain+1)
			c.run(turns*minute/perMinute, nil)
		}
		if !left {
			t.Errorf("a new domain every %d turns: the client's oldest message is still queued", turns)
		}
	}
}

// In these batches, the round robins of two links overrule a choice for the same client in the same round.
func TestAClientGetsOneExtraTurnInARound(t *testing.T) {
	c := newLimitedConnector(t, kindsOfLimit()["minute"], true, Limits{Window: 4})
	o := &turnOracle{t, map[quota.Client][]Taken{}, true, map[quota.Client]map[quota.Client]int{}}
	c.sent = o.sent
	for _, batch := range []struct {
		client            quota.Client
		domains, messages int
		restart           bool
		ms                int64
	}{
		{2, 1, 1, true, 0}, {7, 3, 40, true, 0}, {2, 3, 40, false, 0}, {4, 1, 40, false, 0}, {4, 3, 40, true, 0},
		{5, 4, 40, true, 35_000}, {3, 2, 1, false, 0}, {6, 1, 40, false, 30_000}, {restart: true, ms: day},
	} {
		for i := range batch.messages {
			o.waiting[batch.client] = append(o.waiting[batch.client], c.add(batch.client, (i+int(batch.client))%batch.domains))
		}
		c.perform()
		if batch.restart {
			clear(o.passed)
			c.restart()
		}
		c.run(batch.ms, nil)
	}
	if len(c.s.queues) > 0 {
		t.Errorf("%d queues still have mail", len(c.s.queues))
	}
}

func TestAnAlarmPassesTheScans(t *testing.T) {
	const scanner, monitor = 2, 3
	for kind, terms := range kindsOfLimit() {
		for _, mx := range []bool{false, true} {
			for _, to := range []struct{ scans, alarm int }{{1, 0}, {1, 1}, {400, 399}, {400, 400}} {
				for _, restart := range []bool{false, true} {
					c := newLimitedConnector(t, terms, mx, Limits{Window: 50, Connections: 20})
					for i := range 2000 {
						c.add(scanner, i%to.scans)
					}
					c.run(2500, nil)
					ms, others := c.wait(monitor, to.alarm, func() {
						if restart {
							c.restart()
						}
					})
					// A daily limit that is used up lets nothing pass. When it has room again, the alarm is among the first.
					if daily := kind == "messages" || kind == "recipients"; ms >= 10_000 && !(daily && others <= 2) {
						t.Errorf("limit %s, MX %v, domains %v, restart %v: the alarm waits %d ms, behind %d scans", kind, mx, to, restart, ms, others)
					}
				}
			}
		}
	}
}

func TestAClientsMailboxesShareOneTurn(t *testing.T) {
	const monitor, application quota.Client = 2, 3
	for _, mx := range []bool{false, true} {
		c := newLimitedConnector(t, kindsOfLimit()["minute"], mx, Limits{Connections: 20})
		for i := range 300 {
			c.add(application.Through(quota.Mailbox(1+i%100)), i%7)
		}
		c.run(2500, nil)
		for domain := range 8 {
			if _, others := c.wait(monitor, domain, func() {}); others > 2 {
				t.Errorf("MX %v, domain %d: the alarm waits behind %d messages of one client", mx, domain, others)
			}
		}
	}
}

func TestTurnsNeedLittleMemory(t *testing.T) {
	waiting := testsize.Of(100_000, 30_000)
	for _, row := range []struct{ clients, mostHeld int }{{1, 1100}, {3000, 20_000}} {
		c := newLimitedConnector(t, kindsOfLimit()["minute"], false, Limits{})
		for i := range waiting {
			c.add(quota.Client(3+i%row.clients), 0)
		}
		for _, meanwhile := range []func(){func() {}, c.restart} {
			c.read = 0
			if _, others := c.wait(2, 0, meanwhile); others > row.clients {
				t.Errorf("%d clients send %d messages before the alarm", row.clients, others)
			}
			if c.mostHeld > row.mostHeld || c.read > 2*waiting {
				t.Errorf("%d clients: %d entries were in memory, and %d were read", row.clients, c.mostHeld, c.read)
			}
		}
	}
}

// Clients for which no lane is free wait on disk in the order of their arrival.
func TestMoreClientsThanLanes(t *testing.T) {
	const held = 500
	c := newLimitedConnector(t, kindsOfLimit()["connections"], false, Limits{Held: held})
	for i := range 6000 {
		c.add(quota.Client(3+i%2000), 0)
	}
	last := map[quota.Client]mail.ID{}
	c.sent = func(_ string, r Ref) {
		if r.ID.Compare(last[r.Client]) <= 0 {
			t.Fatalf("client %d sends %s after %s", r.Client, r.ID, last[r.Client])
		}
		last[r.Client] = r.ID
	}
	c.run(day, nil)
	if len(c.s.queues) > 0 || c.mostHeld > held {
		t.Errorf("%d queues are left, and %d entries were in memory", len(c.s.queues), c.mostHeld)
	}
}

func TestManyRecipientsDoNotStarve(t *testing.T) {
	const scanner, list = 2, 3
	for _, mx := range []bool{false, true} {
		c := newLimitedConnector(t, kindsOfLimit()["recipients"], mx, Limits{})
		c.recipients = map[quota.Client]int{list: 40}
		for range 48 { // room will come back one recipient at a time
			c.add(scanner, 0)
			c.run(day/50, nil)
		}
		for range 1000 {
			c.add(scanner, 0)
		}
		if ms, others := c.wait(list, 1, func() {}); others > 3 {
			t.Errorf("MX %v: the message waits %d ms, behind %d others", mx, ms, others)
		}
	}
}

func TestALimitThatIsAddedAppliesToWaitingMail(t *testing.T) {
	c := newLimitedConnector(t, Senders{}, false, Limits{Window: 50, PerLink: 1})
	for range 2000 {
		c.add(2, 0)
	}
	_, others := c.wait(3, 0, func() {
		c.terms.Accounts = kindsOfLimit()["minute"].Accounts
		c.s.SetSenders(c.terms, c.now)
	})
	if others > 1 {
		t.Errorf("the alarm waits behind %d scans", others)
	}
}

// Only entries in memory get their delay notices on time, so a queue that fits its window must stay there whole.
func TestDelayNoticesBehindAShutLink(t *testing.T) {
	const clients, batch, notice = 100, 50, 4 * time.Hour
	for _, row := range []struct {
		limit   string
		restart bool
	}{{"minute", false}, {"minute", true}, {"none", false}, {"none", true}} {
		c := newLimitedConnector(t, kindsOfLimit()[row.limit], false, Limits{})
		c.shut = true
		c.terms.Default.Retry.DelayNotice = notice
		c.restart()
		for i := range clients + batch {
			c.add(quota.Client(2+min(i, clients)), 0)
			c.run(minute, nil)
		}
		if row.restart {
			c.restart()
		}
		onTime := 0
		c.noticed = func(r Ref) {
			if c.now == r.Created+notice.Milliseconds() {
				onTime++
			}
		}
		c.run(day, nil)
		if onTime != clients+batch {
			t.Errorf("%+v: %d of %d delay notices are on time", row, onTime, clients+batch)
		}
	}
}

// Each choice looks at all waiting links, so a choice for each link that another limit stops would take quadratic time.
func TestClientsChooseOnlyLinksThatCanConnect(t *testing.T) {
	c := newLimitedConnector(t, kindsOfLimit()["minute"], true, Limits{Connections: 1})
	for i := range 500 {
		c.add(quota.Client(2+i%3), i)
	}
	// The first message never ends, so it keeps the only connection of the virtual server while the account has room again.
	c.s.Tick(c.now + minute)
	if a := c.s.accounts[0].limit.arbiter; !reflect.DeepEqual(a, fair.NewArbiter[*link]()) {
		t.Errorf("the clients have chosen, although no link can connect: %+v", a)
	}
}

// `queue retry ID` opens a shut connector until its mail has left, although the limits make its connections close in between.
func TestRetryEmptiesALimitedQueue(t *testing.T) {
	for _, bandwidths := range []map[mail.GUID]int64{nil, kindsOfLimit()["bandwidth"].Bandwidths} {
		terms := kindsOfLimit()["minute"]
		terms.Accounts[0].MessagesPerMinute = 2
		terms.Bandwidths = bandwidths
		c := newLimitedConnector(t, terms, false, Limits{})
		c.shut = true
		var queue string
		for range 10 {
			queue = c.add(2, 0).Queue
		}
		c.s.Retry([]string{queue}, false, c.now)
		c.run(day, nil)
		if len(c.disk[queue]) > 0 {
			t.Errorf("bandwidths %v: %d messages are left", bandwidths, len(c.disk[queue]))
		}
	}
}

func TestTurnsAfterAClockStep(t *testing.T) {
	for _, by := range []int64{-day, day} {
		c := newLimitedConnector(t, kindsOfLimit()["minute"], false, Limits{Window: 16})
		c.now += day
		for range 2 {
			for i := range 100 {
				c.add(quota.Client(2+i%3), 0)
			}
			c.now += by / 2
			c.s.ClockStep(by/2, c.now)
		}
		if _, others := c.wait(9, 0, func() {}); others > 3 {
			t.Errorf("step of %d ms: the alarm waits behind %d messages", by, others)
		}
		c.run(10*minute, nil)
		if len(c.s.queues) > 0 {
			t.Errorf("step of %d ms: mail is left", by)
		}
	}
}

func TestWhoIsOneClient(t *testing.T) {
	node := mail.GUID{1}
	groups := [][]mail.Envelope{
		{{ClientHost: "192.0.2.1"}, {FromNode: node, ClientHost: "192.0.2.9", Entry: mail.Source{Client: "192.0.2.1"}}},
		{{ClientHost: "192.0.2.2"}},
		{{ClientHost: "192.0.2.1", Account: "ann"}, {ClientHost: "192.0.2.2", Account: "ann"}, {FromNode: node, Account: "ann"}},
		{{Account: "192.0.2.1"}},
		{{System: true}, {System: true, Account: "ann"}},
		{{Local: true}, {Local: true, FromNode: node, ClientHost: "192.0.2.9"}},
	}
	for i, group := range groups {
		for j, others := range groups {
			for _, env := range group {
				if same := quota.ClientOf(&env) == quota.ClientOf(&others[0]); same != (i == j) {
					t.Errorf("groups %d and %d are one client: %v", i, j, same)
				}
			}
		}
	}
}
