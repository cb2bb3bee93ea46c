package custody

import (
	"slices"

	"github.com/postroad/postroad/node/mail"
)

// peer is a keeper to call. This file follows call.go and request.go of package secondcopy.
type peer struct {
	*node
	stream                 *stream
	wake, redial           bell
	alive, doubted, failed bool
	idle                   bool // ticks that would find no news are left out, for speed
	work                   int  // tasks of the stream
}

func (p *process) meet(n *node) {
	if p.peers[n.index] == nil {
		k := &peer{node: n}
		p.peers[n.index] = k
		p.core.Ask(n.guid, p.time())
		p.spawn(p, func() { p.keepCalling(k) })
	}
}

func (p *process) keepCalling(k *peer) {
	for {
		spent := p.call(k)
		if spent {
			p.disk.keepers[k.index] = false
		}
		p.breathe()
		k.stream, k.failed = nil, true
		p.change(func() { p.core.Disconnected(k.guid, p.time()) })
		if spent && !p.core.KeeperState(k.guid).Wanted {
			p.saw("keeper forgotten")
			p.peers[k.index] = nil
			p.change(func() { p.core.Forget(k.guid) })
			return
		}
		p.sleep(tellEvery)
		p.wait(&k.redial, heartbeat)
	}
}

func (p *process) call(k *peer) (spent bool) {
	if k.doubted {
		p.core.Ask(k.guid, p.time())
		k.doubted, k.failed = false, false
	}
	p.sync()
	if !p.reaches(p.node, k.node) {
		p.sleep(pick(p.world, 0, dialLimit))
		return false
	}
	s := &stream{requests: pipe{ends: never}, responses: pipe{ends: never}}
	k.stream = s
	other := k.process
	spool := p.disk.spool
	era := p.era
	p.spawn(other, func() {
		other.serve(s, shelved{Copy: Copy{Spool: spool}, owner: p.node, ownerEra: era, keeperEra: k.era})
	})
	if p.list(k) {
		s.listed = true
		s.since = p.now
		k.failed = false
		k.doubted = false
		p.beside(k, func() { p.listen(k) })
		spent = p.request(k)
	}
	for p.hangUp(s, p.pace); k.work > 0; {
		p.sync()
	}
	p.log("%v has no stream to %v", p.node, k.node)
	return spent
}

func (p *process) beside(k *peer, f func()) {
	k.work++
	p.spawn(p, func() {
		f()
		k.work--
	})
}

func (p *process) list(k *peer) bool {
	p.change(func() { p.core.Connected(k.guid) })
	p.core.Receipts(k.guid).Connected()
	for s := k.stream; ; p.send(s, &s.requests, &frame{}) {
		res := p.receive(&s.responses)
		if res == nil {
			return false
		}
		p.cede(k, res.taken)
		if len(res.held) > 0 {
			p.tempt(p.node)
		}
		for _, h := range res.held {
			p.breathe()
			p.log("%v hears that %v holds %d", p.node, k.node, number(h.id))
			p.fate(h.id).named = p.now
			disowned := h.mark.Run == p.mark.Run && p.core.Receipts(k.guid).NeverSent(h.id, h.mark.Number)
			p.change(func() { p.core.Holds(k.guid, h.id, h.settled, p.disk.passed(h.mark) && !disowned) })
		}
		if res.listed {
			p.disk.keepers[k.index] = true
			p.sync()
			p.log("%v has the list of %v", p.node, k.node)
			p.change(func() { p.core.Listed(k.guid, res.full) })
			for _, c := range p.waiting {
				if keeper, _ := p.core.KeeperOf(c.id); !keeper.IsZero() {
					p.ring(c.bell)
				}
			}
			return true
		}
	}
}

func (p *process) cede(k *peer, ids []mail.ID) {
	for _, id := range ids {
		p.queued = slices.DeleteFunc(p.queued, func(q mail.ID) bool { return q == id })
		for p.sending[id] != 0 {
			p.sync()
		}
		p.log("%v cedes %d to %v", p.node, number(id), k.node)
		p.saw("ceded")
		p.tempt(k.node)
		p.remove(id)
	}
	for _, id := range ids {
		p.change(func() { p.core.Relinquished(k.guid, id) })
	}
}

func (p *process) listen(k *peer) {
	s := k.stream
	for res := p.receive(&s.responses); res != nil; res = p.receive(&s.responses) {
		p.change(func() {
			p.core.Answered(k.guid, res.full, p.time())
			p.core.Receipts(k.guid).Answered()
			for _, h := range res.held {
				p.log("%v hears that %v has kept %d", p.node, k.node, number(h.id))
				p.fate(h.id).named = p.now
				p.core.Kept(k.guid, h.id, h.settled)
				p.answer(h.id)
			}
			for _, id := range res.refused {
				p.saw("copy refused")
				p.core.NotKept(k.guid, id)
			}
		})
		p.ring(&k.wake)
		if len(res.taken) > 0 {
			p.beside(k, func() { p.cede(k, res.taken) })
		}
	}
	p.hangUp(s, p.pace)
	s.responses.ends = p.now
	p.ring(&k.wake)
}

// request fills a stream until it ends.
func (p *process) request(k *peer) (spent bool) {
	var large []item // others overtake them
	s := k.stream
	sent := -never
	tick := p.now
	newsDue := true
	unmarked := true
	for p.now < s.responses.ends {
		state := p.core.KeeperState(k.guid)
		if spent && state.Unanswered == 0 {
			return true
		}
		for ; tick <= p.now; tick += tellEvery {
			newsDue = newsDue || !k.idle
		}
		k.idle = false
		if spent || state.Unanswered >= window {
			p.wait(&k.wake, never)
			continue
		}
		req := &frame{copies: large}
		large = nil
		for range p.page {
			id, awaited, ok := p.core.NextCopy(k.guid)
			if !ok {
				break
			}
			unmarked = unmarked || !awaited
			if it, ok := p.read(id); !ok {
				p.change(func() { p.core.NotKept(k.guid, id) })
				p.answer(id)
			} else if p.oneIn(5) {
				large = append(large, it)
			} else {
				req.copies = append(req.copies, it)
			}
		}
		things := len(req.copies) + len(large)
		if things > 0 || newsDue {
			named := p.addNews(k, req)
			things = things + named + len(req.updates)
			newsDue = named+len(req.Changed) >= p.page/2
		}
		spent = state.Drained()
		if unmarked {
			p.sync()
			p.setMark()
			unmarked = false
		}
		if things > 0 || spent || p.now-sent >= heartbeat {
			req.mark = p.mark
			sent = p.now
			p.change(func() { p.core.Sent(k.guid, p.time()) })
			var marked []mail.ID
			for _, it := range slices.Concat(req.copies, req.updates) {
				marked = append(marked, it.id)
			}
			p.core.Receipts(k.guid).Sent(req.mark.Number, marked)
			p.send(s, &s.requests, req)
		}
		if newsDue || len(large) > 0 {
			p.breathe()
		} else if k.idle = p.core.KeeperState(k.guid).Pending == 0; k.idle {
			p.wait(&k.wake, sent+heartbeat-p.now)
		} else {
			p.wait(&k.wake, tick-p.now)
		}
	}
	return false
}

func (p *process) addNews(k *peer, req *frame) (named int) {
	p.change(func() { req.News = p.core.News(k.guid, p.page) })
	for _, id := range req.Changed {
		it, ok := p.read(id)
		p.change(func() {
			if ok && p.core.ShouldUpdate(k.guid, id, it.settled) {
				req.updates = append(req.updates, it)
			}
		})
	}
	return len(req.Drop) + len(req.Lost) + len(req.Damaged) + len(req.Relinquished)
}

// read tells the core if a message cannot be read.
func (p *process) read(id mail.ID) (item, bool) {
	p.breathe()
	l, ok := p.disk.messages[id]
	p.breathe()
	if !ok {
		p.change(func() { p.core.Finished(id) })
	} else if l.damaged {
		p.change(func() { p.core.Damaged(id) })
	}
	return item{id: id, letter: l}, ok && !l.damaged
}
