package custody

import (
	"math/bits"
	"slices"
	"time"

	"github.com/postroad/postroad/node/mail"
)

// repairTakes is the longest from an accident to new copies, if there is a keeper for them.
const repairTakes = 33 * time.Second

// moments is how long news may take: a tick, and the way with its syncs and the requests before it.
func (w *world) moments() time.Duration { return tellEvery + 20*w.pace }

// audit comes before each accident, and often between them.
func (w *world) audit() {
	for _, r := range w.recipients {
		r.disks = 0
	}
	for _, n := range w.nodes {
		n.disk.owed(func(r *recipient) { r.disks |= 1 << n.index })
		if p := n.process; p != nil {
			p.noteHeldBack()
			p.checkClaims()
			p.checkTakenInTime()
			for _, k := range w.nodes {
				p.checkNews(k)
			}
		}
	}
	for _, r := range w.recipients {
		if n := bits.OnesCount(r.disks); n < 2 && r.acknowledged && r.deliveries == 0 && r.exposed == "" {
			w.failf("%v is on %d disks without a reason", r, n)
		}
	}
}

// inTouch says whether a keeper has been connected and quick since then.
func (p *process) inTouch(k *node, since time.Duration) bool {
	s := p.streamTo(k)
	return s != nil && s.listed && !s.broken && max(s.since, k.slow) <= since
}

// couldCopy says whether some keeper would have taken copies since then.
func (p *process) couldCopy(since time.Duration) bool {
	return slices.ContainsFunc(p.keepers, func(g mail.GUID) bool {
		return p.inTouch(p.nodeOf(g), since) && p.nodeOf(g).full <= max(since-2*heartbeat, 0)
	})
}

// checkNobodyCould comes when a client has waited in vain. Its time is enough to pass one keeper over.
func (p *process) checkNobodyCould(began time.Duration) {
	if len(p.keepers) <= 2 && p.changed < began && p.couldCopy(began-p.moments()) {
		p.failf("%v gets no copy for a client, though a keeper is well", p.node)
	}
}

// checkClaims holds KeeperOf and Count against the disks. What has a copy has no excuse any more.
func (p *process) checkClaims() {
	if slices.ContainsFunc(p.peers[:], func(k *peer) bool { return k != nil && k.stream != nil && k.stream.broken }) {
		return // it cannot know yet
	}
	var copied, without int
	for id := range p.core.messages {
		g, _ := p.core.KeeperOf(id)
		l, f := p.disk.messages[id], p.fate(id)
		if g.IsZero() || !p.inTouch(p.nodeOf(g), never) {
			without++
			if p.now-p.changed > repairTakes && p.couldCopy(p.now-heartbeat) && !l.damaged && p.now-f.made > 2*Stall+heartbeat {
				p.failf("%v has no copy of %d, though a keeper is well", p.node, number(id))
			}
			continue
		}
		copied++
		if len(f.takers) > 0 {
			continue
		}
		if _, has := p.nodeOf(g).disk.copies[id]; !has {
			p.failf("%v says that %v has %d, which it has not", p.node, p.nodeOf(g), number(id))
		}
		l.owed(func(r *recipient) { r.exposed, r.forfeit = "", "" })
	}
	if c, w := p.core.Count(); c != copied || w != without {
		p.failf("%v counts %d with a copy and %d without, not %d and %d", p.node, c, w, copied, without)
	}
}

// checkNews bounds the doubles of a takeover, if one came now: a copy that is behind, or spare, needs a reason.
func (p *process) checkNews(k *node) {
	lately := p.now - p.moments()
	for id, c := range k.disk.copies {
		if c.owner != p.node || c.ownerEra != p.era {
			continue
		}
		f := p.fate(id)
		l, waits := p.disk.messages[id]
		keeper, _ := p.core.KeeperOf(id)
		why := &f.behind[k.index]
		switch {
		case waits && l.settled == c.Digest && keeper == k.guid && p.sending[id] == 0, l.damaged:
			*why = ""
		case !p.inTouch(k, lately):
			*why = outOfTouch
		case max(f.stepped, f.copied, f.named) > lately:
			*why = lastMoments
		case max(p.heldBack[id], p.heldBack[mail.ID{}]) > lately:
			*why = childWaited
		default:
			p.failf("the copy of %d at %v is spare or behind for more than %v", number(id), k, p.moments())
		}
	}
}

// checkTakenInTime is for owners that never return; in the stories all do.
func (p *process) checkTakenInTime() {
	for id, c := range p.disk.copies {
		if p.now > max(p.wards[c.owner.index].heard+takeOverAfter, p.full)+5*time.Second {
			p.failf("%v does not take %d over, though %v is silent", p.node, number(id), c.owner)
		}
	}
}

// checkQuiet wants one copy of all that waits, and nothing else, on disk and in memory.
func (w *world) checkQuiet() {
	copies := map[mail.ID]int{}
	for _, n := range w.nodes {
		for id, c := range n.disk.copies {
			copies[id]++
			l, waits := c.owner.disk.messages[id]
			if !waits || l.damaged || l.settled != c.Digest || !c.owner.disk.passed(c.Mark) || !slices.Contains(c.owner.keepers, n.guid) {
				w.failf("%v is left with a copy of %d: %+v of %+v", n, number(id), c, l)
			}
		}
		for id, c := range n.disk.taken {
			// Those of a spool that the keeper has seen replaced stay for Remember.
			if last := n.process.wards[c.owner.index].spool; last == c.Spool || last == (Spool{}) {
				w.failf("%v is left with the note of %d", n, number(id))
			}
		}
		n.process.checkOwnerTidy()
		n.process.checkKeepersTidy()
	}
	for _, n := range w.nodes {
		for id, l := range n.disk.messages {
			if !l.damaged && (copies[id] != 1 || w.flush) {
				w.failf("%d waits at %v with %d copies", number(id), n, copies[id])
			}
		}
	}
}

func left(lines ...fifo) (n int) {
	for _, l := range lines {
		n += l.len() + len(l.order)
	}
	return n
}

func (p *process) checkOwnerTidy() {
	o := p.core
	if len(o.messages) != len(p.disk.messages) || len(o.partners) != len(p.keepers) || len(o.parentOf)+len(o.uncopiedChildren)+left(o.urgent, o.backlog) > 0 {
		p.failf("%v is left with %+v", p.node, o)
	}
	for _, k := range o.partners {
		if !k.takesCopies() || left(k.inFlight, k.lost, k.relinquished)+k.changed.len()+k.maybeStale.len()+k.drop.len()+k.damaged.len() > 0 {
			p.failf("%v is left with %+v", p.node, k)
		}
	}
}

func (p *process) checkKeepersTidy() {
	var copies, notes int
	for _, w := range p.wards[:len(p.nodes)] {
		k := w.core
		if len(k.reasons)+left(k.scheduled, k.unreported) > 0 || len(k.copiesByVirtualServer) != min(len(k.copies), 1) || k.Holding().NeedsReminder() {
			p.failf("%v is left with %+v", p.node, k)
		}
		copies = copies + len(k.copies)
		notes = notes + len(k.Expired(p.time().Add(Remember)))
	}
	if copies != len(p.disk.copies) || notes != len(p.disk.taken) {
		p.failf("%v knows of %d copies and %d notes, and has %d and %d", p.node, copies, notes, len(p.disk.copies), len(p.disk.taken))
	}
}
