package custody

import (
	"time"

	"github.com/postroad/postroad/node/mail"
)

// ward is what is kept for one owner. This file follows serve.go, keeper.go and takeover.go of
// package secondcopy.
type ward struct {
	core    *Keeper
	stream  *stream
	writing bool // a takeover has the lock of the disk

	// For the oracle.
	spool           Spool // of the last stream
	heard           time.Duration
	silent, ordered bool // since the last stream
}

func (p *process) openShelf() {
	for i := range p.nodes {
		p.wards[i] = &ward{core: NewKeeper(), heard: p.now}
	}
	for id, c := range p.disk.taken {
		p.wards[c.owner.index].core.Took(id, c.Spool, p.time())
	}
	for id, c := range p.disk.copies {
		if core := p.wards[c.owner.index].core; core.HasTaken(id) {
			p.saw("crash within a takeover")
			delete(p.disk.copies, id)
		} else {
			core.Stored(id, c.Copy)
		}
	}
}

// awaitDisk takes as long as the disk does.
func (p *process) awaitDisk(w *ward) {
	if p.now < p.slow {
		p.sleep(min(p.delay, p.slow-p.now))
	}
	for p.sync(); w.writing; {
		p.sync()
	}
}

// serve answers a stream. blank has what all its copies share.
func (p *process) serve(s *stream, blank shelved) {
	w := p.wards[blank.owner.index]
	if k := p.peers[blank.owner.index]; k != nil {
		p.ring(&k.redial)
	}
	for p.awaitDisk(w); w.stream != nil && !s.broken; p.awaitDisk(w) {
		p.hangUp(w.stream, p.pace)
	}
	if w.stream != nil {
		return
	}
	w.stream = s
	w.spool = blank.Spool
	w.silent = false
	w.ordered = false
	w.heard = p.now - tickEvery // the next tick counts in full
	ids := w.core.Connected(blank.Spool)
	listed := false
	for req := (&frame{}); req != nil; req = p.receive(&s.requests) {
		res := &frame{}
		if listed {
			p.awaitDisk(w)
			p.perform(w, blank, req, res)
		}
		res.taken = w.core.Unreported(p.page)
		res.full = p.now < p.full
		for ; len(ids) > 0 && len(res.held) < p.page; ids = ids[1:] {
			c, _ := w.core.Copy(ids[0])
			res.held = append(res.held, item{ids[0], letter{settled: c.Digest}, c.Mark})
		}
		listed = listed || len(ids) == 0 && len(res.taken) < p.page
		res.listed = listed
		if len(res.held) > 0 {
			p.breathe()
		}
		p.send(s, &s.responses, res)
	}
	p.hangUp(s, deadAfter)
	w.core.Disconnected()
	w.stream = nil
}

func (p *process) perform(w *ward, blank shelved, req, res *frame) {
	store := func(it item) {
		p.log("%v keeps %d, settled %b", p.node, number(it.id), it.settled)
		c := blank
		c.to = it.to
		c.Digest = it.settled
		c.Mark = req.mark
		p.disk.copies[it.id] = c
		w.core.Stored(it.id, c.Copy)
	}
	for _, it := range req.updates {
		if _, has := w.core.Copy(it.id); has {
			store(it)
		}
	}
	for _, it := range req.copies {
		if _, has := w.core.Copy(it.id); !has && p.now >= p.full {
			store(it)
			p.fate(it.id).copied = p.now
		}
	}
	for _, id := range req.Drop {
		p.log("%v drops %d", p.node, number(id))
		delete(p.disk.copies, id)
		w.core.Dropped(id)
	}
	for _, id := range req.Lost {
		w.core.Lost(id)
	}
	for _, id := range req.Damaged {
		w.core.Damaged(id)
	}
	for _, id := range req.Relinquished {
		delete(p.disk.taken, id)
		w.core.Forgot(id)
	}
	for _, it := range req.copies {
		if c, has := w.core.Copy(it.id); has {
			res.held = append(res.held, item{id: it.id, letter: letter{settled: c.Digest}})
		} else {
			res.refused = append(res.refused, it.id)
		}
	}
}

// attend takes over what is due, and reminds owners that do not call.
func (p *process) attend() {
	for round := time.Duration(1); ; round++ {
		p.sleep(tickEvery)
		for i, owner := range p.nodes {
			w, alive := p.wards[i], p.reaches(p.node, owner)
			if alive || w.stream != nil {
				w.heard = p.now
			}
			w.silent = w.silent || p.now-w.heard >= takeOverAfter
			w.core.Tick(tickEvery, !alive, func(mail.GUID) time.Duration { return takeOverAfter })
			for p.now >= p.full && p.takeSome(w) {
				p.breathe()
			}
			if round%(remindEvery/tickEvery) == 0 && p.reaches(p.node, owner) && w.core.Holding().NeedsReminder() {
				owner.process.meet(p.node)
			}
		}
	}
}

func (p *process) takeSome(w *ward) bool {
	due := w.core.Due(p.page)
	if len(due) == 0 {
		return false
	}
	w.writing = true
	p.tempt(p.node)
	p.sync()
	var own []mail.ID
	for _, t := range due {
		id := p.newID()
		c := p.disk.copies[t.ID]
		p.log("%v takes %d over as %d: %s", p.node, number(t.ID), number(id), t.Why)
		p.tookOver(w, t.ID, c)
		l := c.letter()
		l.child = l.to[0].depth > 0
		p.disk.messages[id] = l
		p.disk.taken[t.ID] = c
		own = append(own, id)
	}
	for i, t := range due {
		p.breathe()
		p.change(func() { p.core.Add(own[i], Late) })
		p.queued = append(p.queued, own[i])
		w.core.Took(t.ID, t.Spool, p.time())
	}
	p.sync()
	for _, t := range due {
		delete(p.disk.copies, t.ID)
	}
	w.writing = false
	return true
}
