package custody

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/postroad/postroad/node/mail"
)

// All the reasons for which a recipient may be on one disk only. It is lost only if that disk goes too.
const (
	acceptedWithout = "prefer has accepted it without a copy"
	otherDiskGone   = "its other disk is gone"
	justTakenOver   = "it was taken over, and has no new copy yet"
	childFound      = "a child without a copy after a restart, while a keeper is full"
	childDamaged    = "a child, damaged before it had a copy"
)

// All the reasons for which a recipient may get a message once more.
const (
	unsettled    = "the process died between delivering and writing that down"
	diskSetBack  = "it waits on a disk that was set back"
	lastMoments  = "taken over, and delivered in the owner's last moments"
	outOfTouch   = "taken over by a keeper that was away or slow since the delivery"
	childWaited  = "taken over while a child without a copy held the news back"
	takenTwice   = "taken over twice: a spare copy could not be dropped in time"
	couldNotAsk  = "taken over, and the owner runs but cannot ask that keeper"
	takerUnknown = "taken over, and a disk that knew of the other node is gone"
)

// oracle judges by disks, deliveries and accidents. This file has its books, the next its audits.
type oracle struct {
	recipients []*recipient
	fates      map[mail.ID]*fate
	healed     time.Duration // when the last accident ends
	seen       map[string]int
}

type recipient struct {
	number, depth int
	reachable     time.Duration
	next          []*recipient // of the child that its delivery makes

	acknowledged bool
	deliveries   int
	exposed      string   // why it may be on one disk
	forfeit      string   // why it may be lost
	doubles      []string // each excuses one more delivery
	disks        uint     // a bit for each node, in an audit
}

// fate is what has happened to the message of one ID.
type fate struct {
	sent          uint64 // recipients
	made, stepped time.Duration
	copied, named time.Duration // last: by a keeper, and to the owner
	damaged       bool
	behind        [mostNodes]string // why the copy there was, at the last audit
	takers        []taker
}

type taker struct {
	*node
	of shelved
}

func (r *recipient) String() string { return fmt.Sprint("r", r.number) }

func (w *world) failf(format string, args ...any) { panic(fmt.Sprintf(format, args...)) }

func (w *world) saw(what string) { w.seen[what]++ }

func (w *world) fate(id mail.ID) *fate {
	if w.fates[id] == nil {
		w.fates[id] = &fate{made: w.now}
	}
	return w.fates[id]
}

func (w *world) newRecipients(depth int) (to []*recipient) {
	for range 1 + w.rand.IntN(3-depth) {
		r := &recipient{number: len(w.recipients), depth: depth, reachable: w.now + pick(w, 0, w.aWhile(), w.aWhile(), never)}
		w.recipients = append(w.recipients, r)
		to = append(to, r)
		if depth < 2 && w.oneIn(4) {
			r.next = w.newRecipients(depth + 1)
		}
	}
	return to
}

// owed calls f for all whom a letter will reach, itself or by its descendants.
func (l letter) owed(f func(*recipient)) {
	for i, r := range l.to {
		if l.settled&(1<<i) == 0 && !l.damaged {
			f(r)
			letter{to: r.next}.owed(f)
		}
	}
}

func (d *disk) owed(f func(*recipient)) {
	for _, l := range d.messages {
		l.owed(f)
	}
	for _, c := range d.copies {
		c.letter().owed(f)
	}
}

func (l letter) expose(why string) {
	l.owed(func(r *recipient) { r.exposed = cmp.Or(r.exposed, why) })
}

func (l letter) mayDouble(why string) {
	l.owed(func(r *recipient) { r.doubles = append(r.doubles, why) })
}

func (w *world) acknowledged(l letter, without bool) {
	l.owed(func(r *recipient) { r.acknowledged = true })
	if without {
		l.expose(acceptedWithout)
	}
}

func destroyed(owed func(func(*recipient))) {
	owed(func(r *recipient) { r.forfeit = cmp.Or(r.exposed, r.forfeit) })
	owed(func(r *recipient) { r.exposed = otherDiskGone })
}

func (w *world) swapped(old, next *disk) {
	destroyed(old.owed)
	for _, l := range next.messages {
		l.mayDouble(diskSetBack)
	}
}

func (w *world) damaged(id mail.ID, l letter) {
	w.fate(id).damaged = true
	if l.child && w.fate(id).copied == 0 {
		l.expose(childDamaged)
	}
	destroyed(l.owed)
}

func (w *world) crashed(p *process) {
	for id, sending := range p.sending {
		l := p.disk.messages[id]
		for i, r := range l.to {
			if sending&^l.settled&(1<<i) != 0 {
				r.doubles = append(r.doubles, unsettled)
			}
		}
	}
}

func (p *process) born(parent, child mail.ID) {
	p.parent[child] = parent
	p.young = append(p.young, child)
}

// noteHeldBack comes before each change of the core. Audits check what KeeperOf says.
func (p *process) noteHeldBack() {
	p.young = slices.DeleteFunc(p.young, func(id mail.ID) bool {
		if keeper, _ := p.core.KeeperOf(id); !keeper.IsZero() {
			return false
		}
		l, ok := p.disk.messages[id]
		for up, is := p.parent[id]; is; up, is = p.parent[up] {
			p.heldBack[up] = p.now
			if up == (mail.ID{}) && slices.ContainsFunc(p.peers[:], func(k *peer) bool { return k != nil && p.core.KeeperState(k.guid).Full }) {
				l.expose(childFound)
			}
		}
		return !ok || l.damaged
	})
}

func (p *process) tookOver(w *ward, id mail.ID, c shelved) {
	f := p.fate(id)
	l := c.letter()
	switch {
	case w.ordered:
		p.saw("takeover: order")
	case w.silent:
		p.saw("takeover: silence")
	case f.damaged:
		p.saw("takeover: damage")
	case c.ownerEra != c.owner.era:
		p.saw("takeover: disk")
	default:
		p.failf("%v takes %d over without a cause", p.node, number(id))
	}
	l.expose(justTakenOver)
	if len(f.takers) == 0 {
		letter{to: l.to, settled: l.settled | ^f.sent}.mayDouble(cmp.Or(f.behind[p.index], outOfTouch))
	} else {
		l.mayDouble(takenTwice)
	}
	if c.keeperEra == p.era && slices.ContainsFunc(f.takers, func(t taker) bool { return t.node == p.node && t.of.Mark == c.Mark }) {
		p.failf("%v takes the same copy of %d over again", p.node, number(id))
	}
	f.takers = append(f.takers, taker{p.node, c})
}

func (p *process) delivered(id mail.ID, i int, r *recipient) {
	p.log("%v delivers %d to %v", p.node, number(id), r)
	f := p.fate(id)
	f.sent = f.sent | 1<<i
	f.stepped = p.now
	for _, t := range f.takers {
		k := p.peers[t.index]
		l := (letter{to: []*recipient{r}})
		switch {
		case k != nil && (k.failed || k.stream != nil && k.stream.broken):
			l.mayDouble(couldNotAsk)
		case t.of.keeperEra != t.era, t.of.ownerEra != p.era:
			l.mayDouble(takerUnknown)
		default:
			p.failf("%v delivers %d, and could know that %v has taken it over", p.node, number(id), t.node)
		}
	}
	if r.deliveries++; r.deliveries > 1+len(r.doubles) {
		p.failf("%v gets it %d times; excused: %q", r, r.deliveries, r.doubles)
	} else if r.deliveries > 1 {
		p.saw("double: " + r.doubles[r.deliveries-2])
	}
}

func (w *world) checkDelivered() {
	for _, r := range w.recipients {
		switch {
		case !r.acknowledged:
		case r.deliveries > 0:
			w.saw("delivered")
		case r.forfeit != "":
			w.saw("lost: " + r.forfeit)
		default:
			w.failf("%v is lost", r)
		}
	}
}
