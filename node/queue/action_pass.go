package queue

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/ondisk"
	"github.com/postroad/postroad/node/queue/schedule"
	"github.com/postroad/postroad/store/spool"
)

// This file finds the entries that an action has to look at: by their IDs, queue by queue, or by a scan of the spool.

// wantsUnrouted reports whether the selection can contain messages that are not routed yet.
func (a *actionRun) wantsUnrouted() bool {
	return !a.sel.ByRule && (a.sel.Queues == nil || slices.ContainsFunc(a.sel.Queues, func(id string) bool { _, ok := stageNamed(id); return ok }))
}

func (a *actionRun) info() {
	list := a.dispatcher.queues()
	a.infos = map[string]schedule.Info{}
	a.each = map[string]*Action{}
	var chosen, all int64
	named := schedule.NewQueueIDs(a.sel.Queues)
	for _, q := range list {
		all += q.Messages
		if a.sel.Queues == nil || named.Has(q) {
			a.infos[q.Name] = q
			chosen += q.Messages
		}
	}
	a.few = few(len(a.infos), chosen, all)
}

// queues applies the action to the selected queues.
func (a *actionRun) queues() error {
	if a.wantsUnrouted() {
		if err := a.unrouted(); err != nil {
			return err
		}
	}
	a.info() // only now, so that a message routed meanwhile is found in its queue
	if !a.few {
		// If the walk meets a corrupt block, the remaining messages are looked up one by one.
		if err := a.walk(); !errors.Is(err, spool.ErrCorrupt) {
			return err
		}
	}
	for _, name := range slices.Sorted(maps.Keys(a.infos)) {
		for e, err := range entries(a.c.Store, name) {
			if err != nil {
				return fmt.Errorf("queue %s: %w", ondisk.QueueID(name), err)
			}
			if err := a.ctx.Err(); err != nil {
				return err
			}
			if mail.ID(e.ID).Compare(a.walked) <= 0 {
				continue
			}
			if err := a.entry(name, e); err != nil {
				return err
			}
		}
	}
	return nil
}

// walkTargets is the number of recipients that a walk collects before it applies the action. The walk is interrupted for
// that, because the spool must keep a snapshot while it runs.
const walkTargets = 4096

// walk applies the action to the selected queues by scanning all messages, which costs much less than a lookup for each.
func (a *actionRun) walk() error {
	for more := true; more; {
		more = false
		var chosen [][]chosenEntry // by message
		targets := 0
		err := a.c.Store.Walk(spool.ID(a.walked), func(at spool.ID, st *spool.Stored) (bool, error) {
			id := mail.ID(at)
			switch {
			case id.Compare(a.walked) <= 0 || a.quarantined[id]:
				return true, nil
			case targets >= walkTargets:
				more = true
				return false, nil
			}
			list, err := a.chooseAll(id, st)
			if err != nil {
				return false, err
			}
			for _, c := range list {
				targets += len(c.targets)
			}
			if len(list) > 0 {
				chosen = append(chosen, list)
			}
			a.walked = id
			return true, a.ctx.Err()
		})
		for _, list := range chosen {
			if err := a.give(list...); err != nil {
				return err
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// messages applies the action to the named messages. Those without a plan come last, so that they share a write of the
// control record.
func (a *actionRun) messages(ids []mail.ID) error {
	unrouted, err := a.namedWithPlan(ids)
	if err != nil {
		return err
	}
	slices.SortFunc(unrouted, mail.ID.Compare)
	for batch := range slices.Chunk(slices.Compact(unrouted), pageSize) { // a message cannot be claimed twice
		routed, err := a.beforeRouting(batch)
		if err == nil && len(routed) > 0 {
			_, err = a.namedWithPlan(routed)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// namedWithPlan applies the action to those of the messages that have a plan, and returns the others.
func (a *actionRun) namedWithPlan(ids []mail.ID) (unrouted []mail.ID, _ error) {
	a.info()
	for _, id := range ids {
		st, err := a.c.Store.Load(spool.ID(id))
		switch {
		case errors.Is(err, spool.ErrNotFound):
			a.tally.Unknown = append(a.tally.Unknown, id)
		case err != nil:
			return nil, fmt.Errorf("message %s: %w", id, err)
		case a.quarantined[id]:
			a.refuse(errQuarantined)
		case st.Plan == nil:
			unrouted = append(unrouted, id)
		default:
			if err := a.planned(id, st); err != nil {
				return nil, err
			}
		}
	}
	return unrouted, nil
}

// planned applies the action to all entries of a message.
func (a *actionRun) planned(id mail.ID, st spool.Stored) error {
	list, err := a.chooseAll(id, &st)
	if err != nil {
		return err
	}
	return a.give(list...)
}

// entry applies the action to one entry, or only counts it in a dry run.
func (a *actionRun) entry(name string, e spool.QueueEntry) error {
	if a.handled[e.ID] {
		return nil
	}
	id := mail.ID(e.ID)
	if a.takesWhole(name, e) {
		if st, err := a.c.Store.Load(e.ID); err == nil {
			a.handled[e.ID] = true
			return a.planned(id, st)
		}
	}
	list, err := a.chooseParts(nil, name, e, &candidate{details: details{c: a.c, id: id}})
	if err != nil || len(list) == 0 {
		return err
	}
	return a.give(list...)
}

// takesWhole reports whether an entry is handled together with those of its message in the other selected queues. They then
// share one read, and their bounce.
func (a *actionRun) takesWhole(name string, e spool.QueueEntry) bool {
	t, err := ondisk.DecodeTag(e.Tag, false)
	if err != nil || !t.Multi {
		return false
	}
	if a.quarantined[mail.ID(e.ID)] { // the message still lists the entries that have left their queues
		return a.action.bounces() && !a.dry
	}
	key, err := ondisk.ParseName(name)
	return err == nil && !a.action.idle(key)
}
