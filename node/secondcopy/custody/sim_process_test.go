package custody

import (
	"slices"
	"time"

	"github.com/postroad/postroad/node/mail"
)

// process is one run of a node. This file follows owner.go and store.go of package secondcopy.
type process struct {
	*world
	*node
	core    *Owner
	mark    Mark
	peers   [mostNodes]*peer
	wards   [mostNodes]*ward
	waiting []client

	queued  []mail.ID
	sending map[mail.ID]uint64 // recipients, until their step is over

	// For the oracle.
	parent   map[mail.ID]mail.ID       // zero: the child was found at the start
	young    []mail.ID                 // children that are not finished
	heldBack map[mail.ID]time.Duration // when a descendant last had no copy
}

type client struct {
	id mail.ID
	*bell
}

func (w *world) start(n *node) {
	w.log("%v starts", n)
	p := &process{
		world: w, node: n, core: NewOwner(), mark: Mark{Run: w.rand.Uint64()}, queued: sortedIDs(n.disk.messages),
		sending: map[mail.ID]uint64{}, parent: map[mail.ID]mail.ID{}, heldBack: map[mail.ID]time.Duration{},
	}
	n.process = p
	for _, k := range w.nodes {
		if n.disk.keepers[k.index] {
			p.meet(k)
		}
	}
	p.configure()
	for _, id := range p.queued {
		if n.disk.messages[id].child {
			p.core.Add(id, FoundChild)
			p.born(mail.ID{}, id)
		} else {
			p.core.Add(id, Found)
		}
		if n.disk.messages[id].damaged {
			p.core.Damaged(id)
		}
	}
	p.openShelf()
	w.spawn(p, p.attend)
	w.spawn(p, func() {
		for {
			p.dispatch()
			p.sleep(tickEvery)
			p.change(func() { p.core.Tick(p.time()) })
		}
	})
}

func (p *process) configure() {
	p.change(func() {
		for _, k := range p.keepers {
			p.meet(p.nodeOf(k))
		}
		p.core.SetKeepers(p.keepers, p.time())
	})
}

func (p *process) change(f func()) {
	p.noteHeldBack()
	f()
	chosen := p.core.Chosen()
	for _, k := range p.peers {
		if k != nil && (k.guid == chosen && p.core.Queued() || k.idle && p.core.KeeperState(k.guid).Pending > 0) {
			p.ring(&k.wake)
		}
	}
	if len(p.waiting) > 0 && !p.core.Available() {
		for _, c := range p.waiting {
			p.ring(c.bell)
		}
	}
}

func (p *process) answer(id mail.ID) {
	for _, c := range p.waiting {
		if c.id == id {
			p.ring(c.bell)
		}
	}
}

func (p *process) setMark() {
	p.mark.Number++
	p.disk.marks[p.mark.Run] = p.mark.Number
}

// accept is the dialog with a client.
func (p *process) accept() {
	required := p.oneIn(2)
	p.sync()
	if required && !p.core.Available() {
		return
	}
	c := client{p.newID(), &bell{}}
	l := letter{to: p.newRecipients(0)}
	p.log("%v stores %d for %v", p.node, number(c.id), l.to)
	p.disk.messages[c.id] = l
	p.setMark()
	p.breathe()
	began := p.now
	p.waiting = append(p.waiting, c)
	p.change(func() { p.core.Add(c.id, Awaited) })
	p.wait(c.bell, clientWaits)
	p.breathe()
	p.waiting = slices.DeleteFunc(p.waiting, func(d client) bool { return d == c })
	keeper, wanted := p.core.KeeperOf(c.id)
	without := wanted && keeper.IsZero()
	if without {
		p.checkNobodyCould(began)
		p.change(func() { p.core.ClientStoppedWaiting(c.id) })
	}
	if without && required {
		p.saw("withdrawn")
		p.remove(c.id)
		return
	}
	p.acknowledged(l, without)
	p.queued = append(p.queued, c.id)
	p.dispatch()
}

func (p *process) remove(id mail.ID) {
	p.sync()
	delete(p.disk.messages, id)
	p.fate(id).stepped = p.now
	p.breathe()
	p.change(func() { p.core.Finished(id) })
}

// look says whether deliveries have to wait.
func (p *process) look() (paused bool) {
	for _, k := range p.peers {
		if k == nil {
			continue
		}
		was := k.alive
		if k.alive = p.reaches(p.node, k.node); k.alive && !was && !p.core.KeeperState(k.guid).Listed {
			k.doubted = true
			p.ring(&k.redial)
		}
		paused = paused || k.doubted
	}
	return paused || p.core.Paused()
}

// dispatch begins the deliveries that are due.
func (p *process) dispatch() {
	if p.look() {
		return
	}
	p.queued = slices.DeleteFunc(p.queued, func(id mail.ID) bool {
		l, ok := p.disk.messages[id]
		for i, r := range l.to {
			if (p.flush || p.now >= r.reachable) && !l.damaged && l.settled&(1<<i) == 0 && p.sending[id]&(1<<i) == 0 {
				p.sending[id] |= 1 << i
				p.delivered(id, i, r)
				p.spawn(p, func() { p.settle(id, i, r) })
			}
		}
		return !ok
	})
}

func (p *process) settle(id mail.ID, i int, r *recipient) {
	p.sync()
	child := p.newID()
	if r.next != nil {
		p.change(func() { p.core.Expect(id, child) })
		p.breathe()
		p.log("%v makes %d of %d for %v", p.node, number(child), number(id), r.next)
		p.disk.messages[child] = letter{to: r.next, child: true}
		p.born(id, child)
	}
	l := p.disk.messages[id]
	l.settled |= 1 << i
	p.disk.messages[id] = l
	finished := l.settled == 1<<len(l.to)-1
	if finished {
		delete(p.disk.messages, id)
	}
	p.sync()
	p.change(func() {
		if r.next != nil {
			p.core.Add(child, Late)
			p.queued = append(p.queued, child)
		}
		if finished {
			p.core.Finished(id)
		} else {
			p.core.Changed(id)
		}
	})
	p.sending[id] &^= 1 << i
	p.dispatch()
}
