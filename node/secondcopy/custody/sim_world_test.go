package custody

import (
	"encoding/binary"
	"fmt"
	"maps"
	"math/rand/v2"
	"time"

	"github.com/postroad/postroad/node/mail"
)

// As in package secondcopy, but for the last, which is a setting.
const (
	tellEvery     = 100 * time.Millisecond
	tickEvery     = 250 * time.Millisecond
	heartbeat     = time.Second
	deadAfter     = 10 * time.Second
	dialLimit     = 3 * time.Second
	clientWaits   = 5 * time.Second
	remindEvery   = 5 * time.Second
	window        = 2 // as with full requests
	takeOverAfter = 25 * time.Second
)

const mostNodes = 4

// world is a cluster, its mail and its bad luck.
type world struct {
	clock
	oracle
	rand  *rand.Rand
	nodes []*node
	pace  time.Duration // the longest that a sync or the way to another node takes
	page  int
	ids   int

	fuse    int // so many breaths until the next accident
	victim  *node
	blown   bell
	changed time.Duration // when the last accident began or ended
	flush   bool          // all recipients can be reached
	logf    func(string, ...any)
}

// node is what outlasts a process.
type node struct {
	index   int
	guid    mail.GUID
	keepers []mail.GUID
	disk    *disk
	backups []*disk
	era     int      // how often the disk was lost or set back
	process *process // nil: down

	// Until when.
	full, slow time.Duration
	cut        [mostNodes]time.Duration
	delay      time.Duration // of each answer, while it is slow
}

type disk struct {
	spool    Spool
	marks    map[uint64]uint64
	messages map[mail.ID]letter
	copies   map[mail.ID]shelved
	taken    map[mail.ID]shelved
	keepers  [mostNodes]bool
}

// letter is a message on a disk.
type letter struct {
	to             []*recipient
	settled        uint64 // a bit for each of to; also the digest
	child, damaged bool
}

type shelved struct {
	Copy
	to    []*recipient
	owner *node
	// For the oracle: when it was written.
	ownerEra, keeperEra int
}

func (c shelved) letter() letter { return letter{to: c.to, settled: c.Digest} }

func (w *world) newID() mail.ID {
	w.ids++
	return nth(w.ids)
}

func number(id mail.ID) uint64 { return binary.BigEndian.Uint64(id[8:]) }

func (w *world) newDisk() *disk {
	return &disk{spool: Spool(w.newID()), marks: map[uint64]uint64{}, messages: map[mail.ID]letter{}, copies: map[mail.ID]shelved{}, taken: map[mail.ID]shelved{}}
}

func (d *disk) clone() *disk {
	return &disk{d.spool, maps.Clone(d.marks), maps.Clone(d.messages), maps.Clone(d.copies), maps.Clone(d.taken), d.keepers}
}

func (d *disk) passed(m Mark) bool { return d.marks[m.Run] >= max(m.Number, 1) }

func (n *node) String() string { return string(rune('A' + n.index)) }

func (w *world) nodeOf(g mail.GUID) *node { return w.nodes[g[0]-1] }

func (w *world) reaches(a, b *node) bool {
	return a.process != nil && b.process != nil && w.now >= a.cut[b.index]
}

func (w *world) oneIn(n int) bool { return w.rand.IntN(n) == 0 }

func (w *world) upTo(d time.Duration) time.Duration { return time.Duration(w.rand.Int64N(int64(d))) }

func pick[T any](w *world, of ...T) T { return of[w.rand.IntN(len(of))] }

// aWhile is on either side of each limit of the protocol.
func (w *world) aWhile() time.Duration {
	return w.upTo(pick(w, 2*tellEvery, Stall, 3*Stall, 2*takeOverAfter))
}

// breathe stands where the runner holds no lock: others run, and accidents happen.
func (w *world) breathe() { w.busy(w.pace / 4) }

func (w *world) sync() { w.busy(w.pace) }

func (w *world) busy(most time.Duration) {
	if w.fuse--; w.fuse == 0 {
		w.ring(&w.blown)
	}
	w.sleep(w.upTo(most))
}

// tempt has the next accident come very soon, now and then. It stands before what is rare and short.
func (w *world) tempt(n *node) {
	if w.fuse > 10 && w.oneIn(3) {
		w.fuse = 1 + w.rand.IntN(10)
		w.victim = n
	}
}

func (w *world) log(format string, args ...any) {
	if w.logf != nil {
		w.logf("%9.4f %s", w.now.Seconds(), fmt.Sprintf(format, args...))
	}
}

// story is the life of a world.
func (w *world) story() {
	w.pace, w.page = pick(w, time.Millisecond, time.Millisecond, 20*time.Millisecond), pick(w, 2, 4, 1000)
	for i := range 2 + w.rand.IntN(mostNodes-1) {
		w.nodes = append(w.nodes, &node{index: i, guid: mail.GUID{byte(i + 1)}, disk: w.newDisk()})
	}
	for _, n := range w.nodes {
		w.chooseKeepers(n)
		w.start(n)
	}
	// Each world has few kinds of accidents, so that these meet often, and others excuse nothing.
	var kinds []func(*node)
	for range 2 + w.rand.IntN(4) {
		kinds = append(kinds, pick(w, w.crash, w.loseDisk, w.setBack, w.partition, w.resetStreams, w.slowDown, w.fill, w.chooseKeepers, w.damage, w.order))
	}
	for range 3 + w.rand.IntN(20) {
		n := pick(w, w.nodes[0], pick(w, w.nodes...))
		for range w.rand.IntN(4) {
			if p := n.process; p != nil {
				w.spawn(p, p.accept)
			}
		}
		w.fuse = 1 + w.rand.IntN(pick(w, 20, 100, 1000))
		w.victim = n
		w.blown = bell{}
		w.wait(&w.blown, w.aWhile())
		w.fuse = 0
		w.audit()
		if w.oneIn(3) {
			n.backups = append(n.backups, n.disk.clone())
		}
		pick(w, kinds...)(pick(w, w.victim, pick(w, w.nodes...)))
		w.changed = w.now
		if w.oneIn(4) {
			w.watch(w.aWhile())
		}
	}
	w.watch(w.healed - w.now)
	w.watch(time.Minute)
	w.checkQuiet()
	w.flush = true
	w.watch(3 * time.Second)
	w.checkQuiet()
	w.checkDelivered()
}

// watch lets time pass, and looks most often at its beginning.
func (w *world) watch(d time.Duration) {
	for end, step := w.now+d, tellEvery; w.now < end; step += step / 2 {
		w.sleep(min(step, end-w.now))
		w.audit()
	}
}

// lasts gives the time at which an accident ends, and sees to that.
func (w *world) lasts(d time.Duration, end func()) time.Duration {
	w.healed = max(w.healed, w.now+d)
	w.spawn(nil, func() {
		w.sleep(d)
		w.changed = w.now
		end()
	})
	return w.now + d
}

func (w *world) crash(n *node) {
	if n.process == nil {
		return
	}
	w.log("%v crashes", n)
	for _, other := range w.nodes {
		w.sever(n, other, pick(w, w.pace, deadAfter))
	}
	w.crashed(n.process)
	w.kill(n.process)
	n.process = nil
	w.lasts(w.aWhile(), func() { w.start(n) })
}

func (w *world) loseDisk(n *node) {
	n.backups = append(n.backups, n.disk) // it may only not be mounted
	w.swapDisk(n, w.newDisk())
}

func (w *world) setBack(n *node) {
	if len(n.backups) > 0 {
		w.swapDisk(n, pick(w, n.backups...).clone())
	}
}

func (w *world) swapDisk(n *node, d *disk) {
	w.crash(n)
	w.log("%v gets a disk with %v and copies %v", n, numbers(sortedIDs(d.messages)), numbers(sortedIDs(d.copies)))
	w.swapped(n.disk, d)
	n.disk = d
	n.era++
}

func (w *world) partition(n *node) {
	until := w.lasts(w.aWhile(), func() {})
	all := w.oneIn(2)
	for _, other := range w.nodes {
		if other != n && (all || w.oneIn(2)) {
			w.log("%v is cut from %v until %v", n, other, until)
			n.cut[other.index], other.cut[n.index] = until, until
			w.sever(n, other, deadAfter)
		}
	}
}

func (w *world) resetStreams(n *node) {
	w.log("the streams of %v are reset", n)
	for _, other := range w.nodes {
		w.sever(n, other, w.pace)
	}
}

func (w *world) slowDown(n *node) {
	n.slow, n.delay = max(n.slow, w.lasts(w.aWhile(), func() {})), w.upTo(pick(w, 2*Stall, 2*deadAfter))
	w.log("%v takes %v until %v", n, n.delay, n.slow)
}

func (w *world) fill(n *node) {
	n.full = w.lasts(w.aWhile(), func() {})
	w.log("%v is full until %v", n, n.full)
}

func (w *world) chooseKeepers(n *node) {
	n.keepers = nil
	for _, i := range w.rand.Perm(len(w.nodes)) {
		if i != n.index && (n.keepers == nil || w.oneIn(2)) {
			n.keepers = append(n.keepers, w.nodes[i].guid)
			w.log("%v has keeper %d: %v", n, len(n.keepers), w.nodes[i])
		}
	}
	if n.process != nil {
		n.process.configure()
	}
}

func (w *world) damage(n *node) {
	p := n.process
	if p == nil || len(p.queued) == 0 {
		return
	}
	id := pick(w, p.queued...)
	if l, ok := n.disk.messages[id]; ok && !l.damaged && p.sending[id] == 0 {
		w.log("%v finds %d damaged", n, number(id))
		w.damaged(id, l)
		l.damaged = true
		n.disk.messages[id] = l
		p.change(func() { p.core.Damaged(id) })
	}
}

// order is an administrator's, who may be wrong about the owner.
func (w *world) order(owner *node) {
	for _, n := range w.nodes {
		if p := n.process; p != nil && n != owner {
			if ward := p.wards[owner.index]; !ward.writing && ward.core.TakeAll("by order") {
				w.log("%v is to take over from %v", n, owner)
				ward.ordered = ward.stream == nil
			}
		}
	}
}

func numbers(ids []mail.ID) (list []uint64) {
	for _, id := range ids {
		list = append(list, number(id))
	}
	return list
}
