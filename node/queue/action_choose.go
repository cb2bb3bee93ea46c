package queue

import (
	"bytes"
	"errors"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/ondisk"
	"github.com/postroad/postroad/node/queue/schedule"
	"github.com/postroad/postroad/store/spool"
)

// This file decides which recipients of an entry an action applies to.

// chooseAll returns the selected entries of a message.
func (a *actionRun) chooseAll(id mail.ID, st *spool.Stored) (list []chosenEntry, err error) {
	m := &candidate{stored: st, details: details{c: a.c, id: id}}
	for _, e := range st.Entries {
		list, err = a.chooseParts(list, e.Queue, spool.QueueEntry{ID: spool.ID(id), Due: e.Due, Tag: bytes.Clone(e.Tag)}, m)
		if err != nil {
			return nil, err
		}
	}
	return list, nil
}

// actionFor returns the action for one queue. Its Match sees the queue as it was when Act began, so that the selection and
// the later change agree.
func (a *actionRun) actionFor(name string) *Action {
	if o := a.each[name]; o != nil {
		return o
	}
	o := a.action
	info := a.infos[name]
	match := a.sel.Match
	if match != nil {
		o.Match = func(it Item) bool {
			it.Queue = info
			it.Due = info.Ready(schedule.Ref{Due: it.Due, Attempts: it.Attempts, Failed: it.failed}, a.c.now())
			it.fillErrors(info.LastError)
			return match(it)
		}
	}
	a.each[name] = &o
	return &o
}

// candidate is a message whose entries are being selected. It is loaded and decoded when the first entry needs it.
type candidate struct {
	stored  *spool.Stored // nil until it is loaded
	decoded *message
	err     error
	details details
}

func (m *candidate) read(s Store) (*message, error) {
	if m.stored == nil {
		m.stored = new(spool.Stored)
		*m.stored, m.err = s.Load(spool.ID(m.details.id))
	}
	if m.decoded == nil && m.err == nil {
		m.decoded, m.err = decodeMessage(*m.stored)
	}
	return m.decoded, m.err
}

// chosenEntry is a selected entry and its selected targets.
type chosenEntry struct {
	queue   string
	ref     schedule.Ref
	targets []int
	action  *Action
	run     *actionRun // counts the result
}

// choose appends an entry to a list if the action applies to some of its targets. A dry run only counts them.
func (a *actionRun) choose(list []chosenEntry, name string, e spool.QueueEntry, of *candidate) ([]chosenEntry, error) {
	info, chosen := a.infos[name]
	if !chosen {
		return list, nil
	}
	key, err := ondisk.ParseName(name)
	if err != nil {
		return nil, err
	}
	o := a.actionFor(name)
	id := mail.ID(e.ID)
	if o.idle(key) {
		a.recall(name, id)
		return list, nil
	}
	t, err := ondisk.DecodeTag(e.Tag, true)
	if err != nil {
		a.refuse(err)
		return list, nil
	}
	ref := schedule.RefOf(id, e.Due, t, e.Tag)
	targets, octets, err := a.look(key, info, o, ref, t.Note, of)
	switch {
	case errors.Is(err, spool.ErrNotFound) || err == nil && len(targets) == 0:
		return list, nil
	case err != nil:
		a.refuse(err)
		return list, nil
	}
	if err := a.c.refuses(o, key); err != nil {
		a.refuse(err)
		return list, nil
	}
	if o.Verb == VerbThaw && suspect(t.Note) && a.sel.IDs == nil && !a.sel.releases(t.Note) {
		a.refuse(errSuspect)
		return list, nil
	}
	if a.dry {
		a.count(ref, len(targets), octets)
		return list, nil
	}
	return append(list, chosenEntry{name, ref, targets, o, a}), nil
}

// recall cancels a pending freeze of a message in flight, if the message is thawed by its ID.
func (a *actionRun) recall(name string, id mail.ID) {
	if a.action.Verb != VerbThaw || a.sel.IDs == nil {
		return
	}
	n := 0
	a.dispatcher.do(func(int64) { n = a.dispatcher.sched.Recall(name, id, a.dry) })
	if n > 0 {
		a.mu.Lock()
		a.tally.count(id, 0, 0)
		a.mu.Unlock()
	}
}

// look returns the targets of an entry that the action matches, and the size of the message.
func (a *actionRun) look(key ondisk.Key, info schedule.Info, o *Action, ref schedule.Ref,
	note *ondisk.Note, of *candidate) (mine []int, octets int64, err error) {
	m, err := of.read(a.c.Store)
	if err != nil {
		return nil, 0, err
	}
	targets, err := targetsOf(ref, len(m.targets))
	if err != nil {
		return nil, 0, err
	}
	it := itemOf(key, mail.Hop{Name: info.NextHop, ConnectorName: info.Connector}, m, ref, note)
	it.setRecipients(shown(m, targets), lastErrors(of.stored.Outcomes, targets))
	it.details = &of.details
	for n, i := range targets {
		it.Target = m.targets[i]
		it.LastErr = it.Errors[n]
		if o.Match == nil || o.Match(it) {
			mine = append(mine, i)
		}
	}
	return mine, m.env.Size, of.details.err
}

// itemOf describes an entry, without any of its recipients.
func itemOf(key ondisk.Key, hop mail.Hop, m *message, ref schedule.Ref, note *ondisk.Note) Item {
	return Item{
		Key: key, Hop: hop, Envelope: m.env, Created: ref.Created, Attempts: ref.Attempts, Due: ref.Due, Exempt: ref.Exempt, note: note, failed: ref.Failed,
	}
}
