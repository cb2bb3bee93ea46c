package schedule

import (
	"maps"
	"slices"
	"strconv"
	"time"

	"pgregory.net/rapid"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/ondisk"
	"github.com/postroad/postroad/node/queue/quota"
)

// world is a disk and a network around a scheduler, for property tests: the
// naive truth that the scheduler's bookkeeping is compared with.
type world struct {
	t   *rapid.T
	s   *Scheduler
	now int64
	n   int

	hops map[int]mail.Hop // by destination
	disk map[string]map[mail.ID]Ref

	reserved map[string][]Ref
	fills    []Effect
	conns    []ConnID
	hung     []ConnID // told to hang up
	broken   []ConnID // told to break
	idle     map[ConnID]bool
	flight   []Taken // with connections
	owner    map[string]ConnID
	overdue  []Effect
	gone     map[string]bool // "queue id" that left for good
	next     map[string]int64
	hurried  map[string]bool // deferred messages that an administrator wants tried now

	asked    map[string]bool // queues whose mail somebody asked for, until the asking is over
	orders   []Effect        // EffectAction and EffectRelease that wait to be carried out
	frozen   map[string]bool
	outbound bool
	like     bool
	limited  bool // worldConnector has or had a limit, so windows may be longer
	ending   bool // nobody freezes any more
	rule     bool // the rule that holds is in force
	// copies counts the entries that were made, but for those that came of
	// another's move, and ended those that left for good: delivered, expired or
	// deleted.
	copies, ended int
	// given has the orders, and how often each was carried out or came to nothing:
	// twice if its entry parted meanwhile.
	given map[*worldOrder]int

	toNodes bool // the next hops are nodes, and not MX hosts
}

const destinations = 4

func newWorld(t *rapid.T) *world {
	w := &world{
		t: t, now: 1_000_000, hops: map[int]mail.Hop{}, disk: map[string]map[mail.ID]Ref{}, reserved: map[string][]Ref{},
		idle: map[ConnID]bool{}, owner: map[string]ConnID{}, gone: map[string]bool{}, next: map[string]int64{}, hurried: map[string]bool{},
		asked: map[string]bool{}, frozen: map[string]bool{}, given: map[*worldOrder]int{},
	}
	all := alone(Limits{Window: 4, Connections: 5, PerLink: 3, Held: rapid.SampledFrom([]int{8, 16, 1000}).Draw(t, "held")}, testPolicy)
	w.s = NewScheduler(all)
	w.limit()
	w.s.least = rapid.IntRange(1, 4).Draw(t, "least")
	w.toNodes = rapid.Bool().Draw(t, "to nodes")
	if w.toNodes {
		for n := range 3 { // Few runs last until a first reply, and no batch forms before it.
			w.s.estimates.of(w.hop(n)).learn(w.quickReply(), 0, true)
		}
	}
	for d := range destinations {
		w.hops[d] = w.hop(d % 2)
	}
	return w
}

var worldConnector = mail.GUID{0xc}

// limit gives worldConnector a bandwidth, an account, both or neither.
func (w *world) limit() {
	all := w.s.senders
	all.Bandwidths, all.Accounts = nil, nil
	if rapid.IntRange(0, 2).Draw(w.t, "bandwidth") == 0 {
		all.Bandwidths = map[mail.GUID]int64{worldConnector: 1 << 20}
		w.limited = true
	}
	if rapid.IntRange(0, 2).Draw(w.t, "account") == 0 {
		all.Accounts = []quota.Account{{Key: "account", Connectors: []mail.GUID{worldConnector}, Connections: 2, MessagesPerMinute: 30}}
		w.limited = true
	}
	w.s.SetSenders(all, w.now)
	w.effects()
}

// worldHop is one of three next hops. The first two lie behind a connector that may be limited.
func worldHop(n int) mail.Hop {
	h := mail.Hop{Kind: mail.HopMX, Domain: "link" + strconv.Itoa(n)}
	if n < 2 {
		h.Connector = worldConnector
	}
	return h
}

// hop is worldHop, or a node in its place. Neither has a Name: a new name makes deferred mail due, which the checks of order and of
// retry times do not expect.
func (w *world) hop(n int) mail.Hop {
	h := worldHop(n)
	if w.toNodes {
		h.Kind, h.Server = mail.HopNode, mail.GUID{byte(n + 1)}
	}
	return h
}

// worldClient gives three messages in four to one client, so that its lanes overflow.
func worldClient(id mail.ID) quota.Client {
	if id[14]%4 != 0 {
		return 2
	}
	return quota.Client(3 + id[14]/4%3)
}

func keyFor(d int) ondisk.Key {
	return ondisk.KeyOf(mail.Destination{Place: mail.PlaceForeign, Type: "SMTP", Domain: "d" + strconv.Itoa(d)}, mail.Class{Priority: mail.Priority(d%3 - 1)}, nil)
}

func (w *world) hopOf(k ondisk.Key) mail.Hop {
	d, _ := strconv.Atoi(k.Destination.Domain[1:])
	return w.hops[d]
}

func entryName(queue string, id mail.ID) string { return queue + " " + id.String() }

// effects performs what the scheduler asked for, or leaves it for later steps.
func (w *world) effects() {
	for _, e := range w.s.Effects() {
		switch e.Kind {
		case EffectDial:
			if e.Hop.Kind == mail.HopUnreachable || e.Hop.Kind == mail.HopFrozen {
				w.t.Fatalf("dialled an unreachable or frozen hop")
			}
			if next := w.next[e.Hop.Key()]; w.now < next {
				w.t.Fatalf("dialled %s at %d, before its retry at %d", e.Hop.Key(), w.now, next)
			}
			w.conns = append(w.conns, e.Conn)
			if len(w.conns) > 5 {
				w.t.Fatalf("%d connections, limit 5", len(w.conns))
			}
		case EffectWake, EffectHangUp:
			if !w.idle[e.Conn] {
				w.t.Fatalf("woke connection %d, which is not idle", e.Conn)
			}
			delete(w.idle, e.Conn)
			if e.Kind == EffectHangUp {
				w.hung = append(w.hung, e.Conn)
			}
		case EffectBreak:
			if !slices.Contains(w.conns, e.Conn) || slices.Contains(w.broken, e.Conn) || w.idle[e.Conn] {
				w.t.Fatalf("connection %d is broken, but is not there, was broken before, or sleeps", e.Conn)
			}
			w.broken = append(w.broken, e.Conn)
		case EffectFill:
			w.fills = append(w.fills, e)
		case EffectDelay, EffectExpire:
			w.giveOut(Taken{Queue: e.Queue, Ref: e.Ref})
			w.overdue = append(w.overdue, e)
			if keyNamed(w.t, e.Queue).Hold != "" {
				w.t.Fatalf("%s is overdue, though its time stands still", e.Ref.ID)
			}
		case EffectRelease:
			w.giveOut(Taken{Queue: e.Queue, Ref: e.Ref})
			w.orders = append(w.orders, e)
		case EffectAction:
			w.orders = append(w.orders, e)
		case EffectVoid:
			w.given[e.Action.(*worldOrder)]++
		}
	}
}

// giveOut checks that an entry may leave the scheduler: it is on disk, as the
// scheduler believes, and nobody else has it.
func (w *world) giveOut(t Taken) {
	name := entryName(t.Queue, t.Ref.ID)
	if w.gone[name] {
		w.t.Fatalf("%s was given out after it had gone", name)
	}
	if _, twice := w.owner[name]; twice {
		w.t.Fatalf("%s is in flight twice", name)
	}
	ref, ok := w.disk[t.Queue][t.Ref.ID]
	if !ok || ref.Due != t.Ref.Due {
		w.t.Fatalf("%s was given out with due %d, on disk is %+v", name, t.Ref.Due, ref)
	}
	w.owner[name] = 0
}

func (w *world) reserve() {
	w.n++
	id := mail.NewID(time.UnixMilli(w.now), [10]byte{0, 0, 0, 0, 0, 0, byte(w.n >> 16), byte(w.n >> 8), byte(w.n)})
	first := rapid.IntRange(0, destinations-1).Draw(w.t, "destination")
	dests := []int{first}
	if rapid.Bool().Draw(w.t, "two queues") {
		dests = append(dests, (first+1+rapid.IntRange(0, destinations-2).Draw(w.t, "second"))%destinations)
	}
	for _, d := range dests {
		k := keyFor(d)
		if !w.s.Has(k.Name()) {
			w.s.AddQueue(k, w.hopOf(k), false, w.now)
		}
		if !w.s.Reserve(k.Name(), id) {
			w.t.Fatalf("the reservation of a new message was refused")
		}
		ref := Ref{ID: id, Due: w.now, Created: w.now, Multi: len(dests) > 1, Client: worldClient(id)}
		w.reserved[k.Name()] = append(w.reserved[k.Name()], ref)
		w.copies++
	}
	if rapid.Bool().Draw(w.t, "written at once") {
		w.write(id)
	}
	if rapid.IntRange(0, 9).Draw(w.t, "confirmed") > 1 {
		w.confirm()
	}
}

// write puts the reserved entries on disk (all: "") before the scheduler hears of it.
func (w *world) write(id mail.ID) {
	for name, refs := range w.reserved {
		for _, r := range refs {
			if w.disk[name] == nil {
				w.disk[name] = map[mail.ID]Ref{}
			}
			if r.ID == id || id.IsZero() {
				w.disk[name][r.ID] = r
			}
		}
	}
}

func (w *world) confirm() {
	w.write(mail.ID{})
	for d := range destinations {
		name := keyFor(d).Name()
		for _, r := range w.reserved[name] {
			w.s.Commit(name, r, w.now)
		}
		delete(w.reserved, name)
	}
	w.effects()
}

// read answers a fill with what is on disk now; the answer may be told later.
func (w *world) read(e Effect) (refs []Ref, end bool) {
	for _, r := range w.disk[e.Queue] {
		if r.Position().Compare(e.After) > 0 {
			r.Client = 0
			if e.Clients {
				r.Client = worldClient(r.ID)
			}
			refs = append(refs, r)
		}
	}
	slices.SortFunc(refs, func(a, b Ref) int { return a.Position().Compare(b.Position()) })
	if len(refs) > e.Limit {
		return refs[:e.Limit], false
	}
	return refs, len(refs) < e.Limit
}

func (w *world) fill() {
	if len(w.fills) == 0 {
		return
	}
	i := rapid.IntRange(0, len(w.fills)-1).Draw(w.t, "fill")
	e := w.fills[i]
	w.fills = slices.Delete(w.fills, i, i+1)
	if rapid.IntRange(0, 9).Draw(w.t, "unreadable") == 0 && !w.s.Stale(e) {
		w.s.FillFailed(e.Queue, w.now, 1000)
		w.effects()
		return
	}
	refs, end := w.read(e)
	// Other things happen between reading and telling.
	for range rapid.IntRange(0, 2).Draw(w.t, "meanwhile") {
		w.reserve()
		w.settle()
	}
	if !w.s.Stale(e) {
		w.s.Filled(e.Queue, refs, end, w.now)
	}
	w.effects()
}

// rebuild is what the watchdog does with a queue that it does not trust.
func (w *world) rebuild() {
	if qs := w.s.queues.sorted(); len(qs) > 0 {
		w.s.rebuild(rapid.SampledFrom(qs).Draw(w.t, "rebuilt"), w.now)
		w.effects()
	}
}

func (w *world) take() {
	if len(w.conns) == 0 {
		return
	}
	c := rapid.SampledFrom(w.conns).Draw(w.t, "connection")
	if w.idle[c] {
		return
	}
	taken := w.s.Take(c, w.now)
	if len(taken) > 0 && w.s.conns[c].doubt != "" {
		w.t.Fatalf("mail for connection %d, whose host is gone", c)
	}
	for _, t := range taken {
		w.giveOut(t)
		w.mayGo(t.Queue)
		if w.hopOf(keyNamed(w.t, t.Queue)).Options.Remote && !w.asked[t.Queue] {
			w.t.Fatalf("%s was given out, and nobody asked for it", t.Queue)
		}
		w.owner[entryName(t.Queue, t.Ref.ID)] = c
		w.flight = append(w.flight, t)
		if t.Ref.ID != taken[0].Ref.ID {
			w.t.Fatalf("one transaction has two messages")
		}
		if t.Ref.Due > w.now && !w.hurried[entryName(t.Queue, t.Ref.ID)] {
			w.t.Fatalf("given out %d ms before it is due", t.Ref.Due-w.now)
		}
	}
	if taken == nil && w.s.Idle(c, w.now) == RestSleep {
		w.idle[c] = true
	}
	w.effects()
}

// settle ends one entry in flight in any of the ways there are.
func (w *world) settle() {
	if len(w.flight) == 0 {
		return
	}
	i := rapid.IntRange(0, len(w.flight)-1).Draw(w.t, "in flight")
	t := w.flight[i]
	w.flight = slices.Delete(w.flight, i, i+1)
	w.end(t)
}

func (w *world) end(t Taken) {
	name := entryName(t.Queue, t.Ref.ID)
	c := w.owner[name]
	delete(w.owner, name)
	switch rapid.IntRange(0, 3).Draw(w.t, "ending") {
	case 0:
		if w.s.Return(t.Queue, t.Ref.ID, rapid.Bool().Draw(w.t, "broke"), w.now) {
			break
		}
		w.requeue(t)
	case 1:
		w.requeue(t)
	default:
		w.s.worked(c, w.now)
		if w.toNodes {
			w.s.ended(t.Queue, t.Ref.ID, w.quickReply(), w.now)
		}
		w.leave(t.Queue, t.Ref.ID)
		// Sometimes others run between the commit and the news of it.
		w.s.Gone(t.Queue, t.Ref.ID, w.now)
	}
	w.effects()
}

// quickReply has the measures of a node for which a link gathers batches. The depth is low, so that batches also fill up.
func (w *world) quickReply() *mail.Transfer {
	began := time.UnixMilli(w.now - 2)
	return &mail.Transfer{Began: began, Sent: began, Answered: time.UnixMilli(w.now), RoundTrip: span(2), Depth: 3, Node: true}
}

func (w *world) requeue(t Taken) {
	ref := t.Ref
	ref.Attempts++
	delete(w.hurried, entryName(t.Queue, ref.ID))
	ref.Due = w.now + rapid.Int64Range(0, 100_000).Draw(w.t, "deferred")
	w.disk[t.Queue][ref.ID] = ref
	w.s.Requeued(t.Queue, ref, "deferred", w.now)
}

func (w *world) settleOverdue() {
	for _, e := range w.overdue {
		name := entryName(e.Queue, e.Ref.ID)
		delete(w.owner, name)
		switch {
		case rapid.IntRange(0, 4).Draw(w.t, "no report") == 0:
			w.s.Postpone(e.Queue, e.Ref.ID, "", w.now+60_000, w.now)
		case e.Kind == EffectDelay:
			if e.Ref.Notified {
				w.t.Fatalf("%s: a second delay notice", name)
			}
			ref := e.Ref
			ref.Notified = true
			w.disk[e.Queue][ref.ID] = ref
			w.s.Requeued(e.Queue, ref, "", w.now)
		default:
			if w.now < e.Ref.Created+testPolicy.Expiration.Milliseconds() {
				w.t.Fatalf("%s expired early", name)
			}
			w.leave(e.Queue, e.Ref.ID)
			w.s.Gone(e.Queue, e.Ref.ID, w.now)
		}
	}
	w.overdue = nil
	w.effects()
}

func (w *world) close(fails bool) {
	if len(w.conns) == 0 {
		return
	}
	i := rapid.IntRange(0, len(w.conns)-1).Draw(w.t, "closing")
	w.closeConn(i, fails)
}

func (w *world) closeConn(i int, fails bool) {
	c := w.conns[i]
	w.conns = slices.Delete(w.conns, i, i+1)
	if w.idle[c] {
		w.s.Unidle(c)
		delete(w.idle, c)
	}
	var end Ending
	if fails {
		end.Err = "lost"
	}
	l := w.s.conns[c].link
	before := l.nextTry
	w.s.Closed(c, end, w.now)
	if l.nextTry != before && l.nextTry <= w.now {
		w.t.Fatalf("a failed link retries at %d, now is %d", l.nextTry, w.now)
	}
	if l.nextTry < before && before > w.now {
		w.t.Fatalf("the retry time of %s went back from %d to %d", l.key, before, l.nextTry)
	}
	if l.triggered && len(l.conns) == 0 {
		if len(l.queues) > 0 {
			w.t.Fatalf("the asking is over, and %d queues stay on %s", len(l.queues), l.key)
		}
		for name := range w.asked {
			if q := w.s.queues[name]; q == nil || q.trigger == "" {
				delete(w.asked, name)
			}
		}
	}
	if l.nextTry > w.now && w.s.links[l.key] == l {
		w.next[l.key] = l.nextTry
	} else {
		delete(w.next, l.key)
	}
	w.effects()
}

func (w *world) reroute() {
	d := rapid.IntRange(0, destinations-1).Draw(w.t, "rerouted")
	switch rapid.IntRange(0, 4).Draw(w.t, "way") {
	case 0:
		w.hops[d] = mail.Hop{Kind: mail.HopUnreachable}
	case 1:
		w.hops[d] = mail.Hop{Kind: mail.HopSmartHost, Hosts: []string{"branch"}, Options: mail.HopOptions{Remote: true}}
	default:
		w.hops[d] = w.hop(rapid.IntRange(0, 2).Draw(w.t, "link"))
	}
	before := map[string][]mail.ID{}
	for name, q := range w.s.queues {
		if q.lanes == nil || !q.more { // otherwise it is read again if it loses its lanes
			before[name] = order(q)
		}
	}
	w.forgetClocks()
	w.s.Reroute(w.hopOf, w.now)
	for name, ids := range before {
		if q := w.s.queues[name]; q == nil && len(ids) > 0 || q != nil && !slices.Equal(order(q), ids) {
			w.t.Fatalf("queue %s lost its order when it moved", name)
		}
	}
	w.effects()
}

// ask has the other side ask for the mail of one destination.
func (w *world) ask() {
	d := rapid.IntRange(0, destinations-1).Draw(w.t, "asked for")
	w.forgetClocks()
	for _, name := range w.s.Trigger(func(k ondisk.Key, h mail.Hop) bool { return h.Options.Remote && k.Destination == keyFor(d).Destination }, w.now) {
		w.asked[name] = true
		for id := range w.disk[name] {
			w.hurried[entryName(name, id)] = true
		}
	}
	w.effects()
}

// doubt has the map say that the host of one link, or of none, is gone.
func (w *world) doubt() {
	gone := w.hop(rapid.IntRange(0, 3).Draw(w.t, "gone")).Key()
	w.s.Doubt(func(h mail.Hop) string {
		if h.Key() == gone {
			return "gone"
		}
		return ""
	}, w.now)
	w.effects()
}

// forgetClocks: the map, or an administrator, ended the waits.
func (w *world) forgetClocks() { clear(w.next) }

func order(q *queue) []mail.ID {
	var ids []mail.ID
	for _, e := range q.window.all() {
		ids = append(ids, e.ID)
	}
	return ids
}

func (w *world) advance(ms int64) {
	w.now += ms
	w.s.Tick(w.now)
	w.effects()
	if next := w.s.Next(); next != 0 && next <= w.now {
		w.t.Fatalf("Tick at %d left an alarm at %d", w.now, next)
	}
}

// What an administrator does in the world of the property tests.

var worldRule = ondisk.RuleHold("r")

func keyNamed(t *rapid.T, name string) ondisk.Key {
	k, err := ondisk.ParseName(name)
	if err != nil {
		t.Fatal(err)
	}
	return k
}

// leave says that an entry left for good.
func (w *world) leave(queue string, id mail.ID) {
	if _, there := w.disk[queue][id]; !there {
		w.t.Fatalf("%s left twice", entryName(queue, id))
	}
	delete(w.disk[queue], id)
	w.gone[entryName(queue, id)] = true
	w.ended++
}

// mayGo fails if what was given to a connection is stopped.
func (w *world) mayGo(queue string) {
	switch k := keyNamed(w.t, queue); {
	case w.like && keyNamed(w.t, queue).Class.Priority == mail.PriorityHigh:
		w.t.Fatalf("given out of %s, which is like those that are frozen", queue)
	case w.frozen[queue]:
		w.t.Fatalf("given out of the frozen queue %s", queue)
	case k.Hold != "":
		w.t.Fatalf("given out of the hold %s", queue)
	case w.outbound:
		w.t.Fatalf("given out of %s, though outbound mail is disabled", queue)
	}
}

// pick draws a queue of those on disk, or one that may be empty.
func (w *world) pick() string {
	names := []string{keyFor(0).Name()}
	for name := range w.disk {
		names = append(names, name)
	}
	slices.Sort(names)
	return rapid.SampledFrom(names).Draw(w.t, "queue")
}

func (w *world) freeze() {
	name := w.pick()
	k := keyNamed(w.t, name)
	w.frozen[name] = true
	w.s.Freeze(k, w.hopOf(k), ondisk.Note{By: "test"}, w.now)
	w.effects()
}

func (w *world) thaw() {
	if len(w.frozen) == 0 {
		return
	}
	name := slices.Min(slices.Collect(maps.Keys(w.frozen)))
	delete(w.frozen, name)
	w.forgetClocks()
	if !w.s.Thaw(name, w.now) {
		w.t.Fatalf("queue %s was not frozen", name)
	}
	w.effects()
}

func (w *world) setOutbound() {
	w.outbound = !w.outbound
	w.forgetClocks()
	var stop *ondisk.Note
	if w.outbound {
		stop = &ondisk.Note{By: "test"}
	}
	w.s.SetOutbound(stop, w.now)
	w.effects()
}

// setLike stops the queues of high priority, those to come included.
func (w *world) setLike() {
	w.like = !w.like
	w.forgetClocks()
	var list []FreezePattern
	if w.like {
		list = []FreezePattern{{Match: func(k ondisk.Key, _ mail.Hop) bool { return k.Class.Priority == mail.PriorityHigh }}}
	}
	w.s.SetFreezePatterns(list, w.now)
	w.effects()
}

func (w *world) setRule() {
	w.rule = !w.rule
	holds := map[string]int64{}
	if w.rule {
		holds[worldRule] = w.now + rapid.SampledFrom([]int64{-w.now, 50_000, 5_000_000}).Draw(w.t, "until")
	}
	w.s.SetRules(holds, w.now)
	w.effects()
}

// worldOrder is an administrator's order for one entry.
type worldOrder struct{ verb, hold, host string }

func (o *worldOrder) Revocable() bool { return o.verb == "freeze" && o.hold == ondisk.HoldByHand }

// to is the queue of the entry afterwards.
func (o *worldOrder) to(k ondisk.Key) ondisk.Key {
	switch o.verb {
	case "freeze":
		if k.Hold == "" {
			k.Hold = o.hold
		}
	case "thaw":
		k.Hold = ""
	case "redirect":
		k.Via = o.host
		k.Part = 0
	}
	return k
}

// order gives an order on an entry of the disk, or one that is there no more.
func (w *world) order() {
	name := w.pick()
	ids := slices.SortedFunc(maps.Keys(w.disk[name]), mail.ID.Compare)
	ids = append(ids, mail.ID{1})
	id := rapid.SampledFrom(ids).Draw(w.t, "message")
	o := &worldOrder{
		verb: rapid.SampledFrom([]string{"freeze", "thaw", "delete", "redirect"}).Draw(w.t, "verb"),
		hold: rapid.SampledFrom([]string{ondisk.HoldByHand, worldRule}).Draw(w.t, "hold"),
	}
	if rapid.Bool().Draw(w.t, "host") {
		o.host = "other.example:25"
	}
	ref := w.disk[name][id]
	ref.ID = id
	w.given[o] = 0
	if w.s.Act(name, ref, o, w.now) == ActionVoid {
		w.given[o]++
	}
	w.effects()
}

// carryOut does what a runner does for EffectAction and EffectRelease.
func (w *world) carryOut(i int) {
	e := w.orders[i]
	w.orders = slices.Delete(w.orders, i, i+1)
	from := keyNamed(w.t, e.Queue)
	to := from
	var order *worldOrder
	if e.Action == nil {
		delete(w.owner, entryName(e.Queue, e.Ref.ID))
		to.Hold = ""
	} else {
		order = e.Action.(*worldOrder)
		w.given[order]++
		if !w.ending || order.verb != "freeze" {
			to = order.to(from)
		}
	}
	name := entryName(e.Queue, e.Ref.ID)
	if _, busy := w.owner[name]; busy {
		w.t.Fatalf("an order for %s, which is in flight", name)
	}
	ref, there := w.disk[e.Queue][e.Ref.ID]
	switch {
	case !there:
		w.s.Gone(e.Queue, e.Ref.ID, w.now)
	case order != nil && order.verb == "delete":
		w.leave(e.Queue, ref.ID)
		w.s.Gone(e.Queue, ref.ID, w.now)
	case rapid.IntRange(0, 5).Draw(w.t, "not now") == 0:
		w.s.Postpone(e.Queue, ref.ID, "", w.now+60_000, w.now)
	case to.Name() == from.Name():
		w.s.Learn(e.Queue, ref)
		w.s.Requeued(e.Queue, ref, "", w.now)
	default:
		w.s.Learn(e.Queue, ref)
		w.move(e.Queue, to, ref)
	}
	w.effects()
}

// move puts an entry into another queue, sometimes only a part of it.
func (w *world) move(from string, to ondisk.Key, ref Ref) {
	for {
		w.s.AddQueue(to, w.hopOf(to), false, w.now)
		if w.s.Reserve(to.Name(), ref.ID) {
			if _, there := w.disk[to.Name()][ref.ID]; !there {
				break
			}
			w.s.Abandon(to.Name(), ref.ID, w.now)
		}
		to.Part++
	}
	next := ref
	if keyNamed(w.t, from).Hold != "" && to.Hold == "" {
		next.Created = w.now
	}
	var rest *Ref
	delete(w.disk[from], ref.ID)
	if rapid.Bool().Draw(w.t, "parts") {
		next.Multi = true
		left := ref
		left.Multi = true
		rest = &left
		w.disk[from][ref.ID] = left
		w.copies++
	}
	if w.disk[to.Name()] == nil {
		w.disk[to.Name()] = map[mail.ID]Ref{}
	}
	w.disk[to.Name()][ref.ID] = next
	delete(w.gone, entryName(to.Name(), ref.ID))
	w.s.Moved(from, to.Name(), next, rest, w.now)
}

// letGo takes away everything that stops mail.
func (w *world) letGo() {
	w.ending = true
	for len(w.frozen) > 0 {
		w.thaw()
	}
	if w.outbound {
		w.setOutbound()
	}
	if w.like {
		w.setLike()
	}
	for len(w.orders) > 0 {
		w.carryOut(0)
	}
	w.s.SetRules(nil, w.now)
	w.effects()
	// Those that were frozen one by one, wherever they are.
	for _, name := range slices.Sorted(maps.Keys(w.disk)) {
		if keyNamed(w.t, name).Hold != ondisk.HoldByHand {
			continue
		}
		for _, id := range slices.SortedFunc(maps.Keys(w.disk[name]), mail.ID.Compare) {
			if w.s.Act(name, w.disk[name][id], &worldOrder{verb: "delete"}, w.now) == ActionVoid {
				w.t.Fatalf("%s is on disk, and an order does not find it", entryName(name, id))
			}
		}
	}
	w.effects()
}

// check compares the bookkeeping with the truth on disk.
func (w *world) check() {
	for name, entries := range w.disk {
		q := w.s.queues[name]
		if q == nil {
			if len(entries) > 0 {
				w.t.Fatalf("queue %s vanished with %d entries on disk", name, len(entries))
			}
			continue
		}
		for id, ref := range entries {
			e := q.refs[id]
			if e == nil && !willBeRead(q, ref.Position(), worldClient(id)) {
				w.t.Fatalf("entry %s of %s is on disk, not in memory, and will not be read", id, name)
			}
		}
	}
	held := 0
	for name, q := range w.s.queues {
		oldest := int64(0)
		for _, e := range q.refs {
			held++
			if e.state != reserved && e.Created != 0 && (oldest == 0 || e.Created < oldest) {
				oldest = e.Created
			}
		}
		if got := q.since(); got != oldest {
			w.t.Fatalf("queue %s is said to be waiting since %d, not %d", name, got, oldest)
		}
		w.checkLanes(q)
		if !w.limited && q.window.len() > 2*w.s.limits.Window+len(w.flight)+8 {
			w.t.Fatalf("window of %s has %d entries", name, q.window.len())
		}
		if !slices.IsSortedFunc(q.window.all(), compareEntries) {
			w.t.Fatalf("window of %s is out of order", name)
		}
	}
	if held != w.s.held {
		w.t.Fatalf("%d entries in memory, counted %d", held, w.s.held)
	}
	for _, l := range w.s.links {
		n := 0
		for _, ring := range l.rings {
			for q := ring.first; q != nil; q = q.next {
				n += q.window.len()
				if q.next == ring.first {
					break
				}
			}
		}
		if n != l.backlog {
			w.t.Fatalf("link %s has backlog %d, counted %d", l.key, l.backlog, n)
		}
	}
}

func willBeRead(q *queue, p Position, c quota.Client) bool {
	if q.lanes == nil {
		return q.more && p.Compare(q.cursor) > 0
	}
	within := func(s stretch) bool { return s.covers(p) && p.Compare(s.last) <= 0 }
	return q.more && (within(q.lanes.unsorted) || q.lanes.of[c] != nil && within(q.lanes.of[c].onDisk))
}

// checkLanes sees that the lanes have exactly the entries of the window, and stand in the round robin of the queue's link.
func (w *world) checkLanes(q *queue) {
	if (q.lanes != nil) != q.link.limited() {
		w.t.Fatalf("queue %s: its link is limited: %v, but its lanes are %v", q.name, q.link.limited(), q.lanes)
	}
	if q.lanes == nil {
		return
	}
	var all []*entry
	for c, ln := range q.lanes.of {
		all = append(all, ln.waiting.all()...)
		if ln.waiting.len() == 0 && !ln.listed {
			w.t.Fatalf("an empty lane of %s waits for no fill", q.name)
		}
		placed, inTurn := len(slices.Collect(ln.place.Lanes)) > 0, false
		for client, oldest := range q.link.clients[rank(q.key.Class.Priority)].All {
			inTurn = inTurn || client == c && slices.Contains(slices.Collect(oldest.place.Lanes), ln)
		}
		if hasMail := ln.waiting.len() > 0; placed != hasMail || inTurn != hasMail {
			w.t.Fatalf("a lane of %s with %d entries has a place: %v, and on its link: %v", q.name, ln.waiting.len(), placed, inTurn)
		}
	}
	slices.SortFunc(all, compareEntries)
	if !slices.Equal(all, q.window.all()) {
		w.t.Fatalf("the lanes of %s have %d entries, and its window has %d", q.name, len(all), q.window.len())
	}
}

// finish lets everything through and sees that nothing stays behind.
func (w *world) finish() {
	for d := range destinations {
		w.hops[d] = mail.Hop{Kind: mail.HopMX, Domain: "end" + strconv.Itoa(d%2), Connector: w.hops[d].Connector}
		if w.toNodes {
			w.hops[d] = w.hop(d % 2) // The remaining mail must also get through in batches.
		}
	}
	w.forgetClocks()
	w.confirm()
	w.letGo()
	w.s.Reroute(w.hopOf, w.now)
	w.s.Doubt(func(mail.Hop) string { return "" }, w.now)
	w.effects()
	for range 10_000 {
		for _, t := range w.flight {
			name := entryName(t.Queue, t.Ref.ID)
			delete(w.owner, name)
			w.leave(t.Queue, t.Ref.ID)
			w.s.Gone(t.Queue, t.Ref.ID, w.now)
		}
		w.flight = nil
		w.settleOverdue()
		for len(w.orders) > 0 {
			w.carryOut(0)
		}
		for len(w.fills) > 0 {
			e := w.fills[0]
			w.fills = w.fills[1:]
			refs, end := w.read(e)
			if !w.s.Stale(e) {
				w.s.Filled(e.Queue, refs, end, w.now)
			}
			w.effects()
		}
		for _, c := range slices.Clone(w.conns) {
			if w.idle[c] {
				continue
			}
			taken := w.s.Take(c, w.now)
			for _, t := range taken {
				w.giveOut(t)
				w.mayGo(t.Queue)
				w.flight = append(w.flight, t)
			}
			if taken == nil && w.s.Idle(c, w.now) == RestSleep {
				w.idle[c] = true
			}
			w.effects()
		}
		for _, c := range slices.Concat(w.hung, w.broken) {
			if i := slices.Index(w.conns, c); i >= 0 {
				w.closeConn(i, false)
			}
		}
		w.hung = nil
		if len(w.flight) == 0 && len(w.fills) == 0 && len(w.orders) == 0 {
			if len(w.s.queues) == 0 {
				break
			}
			w.advance(max(0, w.s.Next()-w.now))
		}
	}
	left := 0
	for _, entries := range w.disk {
		left += len(entries)
	}
	if left > 0 || len(w.s.queues) > 0 {
		w.t.Fatalf("%d entries and %d queues stay for ever", left, len(w.s.queues))
	}
	if w.copies != w.ended {
		w.t.Fatalf("%d copies came in, %d were delivered, expired or deleted", w.copies, w.ended)
	}
	for o, n := range w.given {
		if n == 0 {
			w.t.Fatalf("the order %s was never carried out, and did not come to nothing", o.verb)
		}
	}
	for len(w.conns) > 0 {
		w.closeConn(0, false)
	}
	for w.s.Next() != 0 {
		w.advance(max(0, w.s.Next()-w.now))
	}
	if len(w.s.links) > 0 || len(w.s.multi) > 0 || len(w.s.timers) > 0 || w.s.laneCount != 0 {
		w.t.Fatalf("left over: %d links, %d messages, %d timers, %d lanes", len(w.s.links), len(w.s.multi), len(w.s.timers), w.s.laneCount)
	}
}
