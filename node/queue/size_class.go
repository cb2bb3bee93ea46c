package queue

import (
	"context"
	"slices"

	"go.uber.org/zap"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/ondisk"
)

// A message's size class is derived from the connectors' size limits when the message arrives. Removing a limit leaves the
// classes valid. A new limit may split a class, so the queued messages of such classes are classified again.

// sizesLoop calls resize after each change of the routing table.
func (r *Runner) sizesLoop(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-r.sized:
		}
		if err := r.resize(ctx); err != nil && ctx.Err() == nil {
			r.log.Error("sizes_not_applied", zap.Error(err), zap.String("cure", "what waits keeps the size class that it came with until the next change"))
		}
	}
}

// resize reclassifies queued messages if a size limit was added.
func (r *Runner) resize(ctx context.Context) error {
	r.ruleSet.mu.Lock() // Plans that have used older limits are in their queues once this lock is free.
	limits := r.c.SizeLimits()
	r.ruleSet.mu.Unlock()
	known := r.controlRecord.current().Sizes
	if slices.Equal(limits, known) {
		return nil
	}
	var added []int64
	for _, l := range limits {
		if !slices.Contains(known, l) {
			added = append(added, l)
		}
	}
	if len(added) > 0 {
		if err := r.reclass(ctx, limits, added[0]); err != nil {
			return err
		}
	}
	r.controlRecord.mu.Lock()
	defer r.controlRecord.mu.Unlock()
	return r.controlRecord.update(func(d *controlData) { d.Sizes = slices.Clone(limits) })
}

// reclass classifies mail for other hosts again if its queue has no size class, or one above least, the smallest new limit.
func (r *Runner) reclass(ctx context.Context, limits []int64, least int64) error {
	var ids []string
	for _, q := range r.List() {
		if q.Name == "" || q.Messages == 0 {
			continue
		}
		k, err := ondisk.ParseName(q.Name)
		if err != nil || k.Destination.Place == mail.PlaceLocal {
			continue
		}
		if k.Class.Size == 0 || k.Class.Size > least {
			ids = append(ids, q.ID)
		}
	}
	if len(ids) == 0 {
		return nil
	}
	o := resizeAction(limits)
	misplaced := func(it Item) bool { return o.class(it) != it.Key.Class }
	tally, err := r.Act(ctx, Selection{Queues: ids, ByRule: true, Match: misplaced}, *o, false)
	if tally.Messages > 0 {
		r.log.Info("size_classes_changed", zap.Int("messages", tally.Messages), zap.Int64s("limits", limits))
	}
	return err
}

// resizeAction moves an entry to the queue for its size.
func resizeAction(limits []int64) *Action {
	return &Action{Verb: verbClass, class: func(it Item) mail.Class {
		it.Key.Class.Size = mail.SizeBound(it.Envelope.JudgedSize(), limits)
		return it.Key.Class
	}}
}

// checkSize reports whether the queues of a message are routed for its size. A queue gets its new route before resize has
// reached its mail, so a message that fits under a new limit would be sent over another connector. Such a message
// is given back and moved.
func (f *connection) checkSize(d *delivery) bool {
	limits := f.dispatcher.c.SizeLimits()
	bound := mail.SizeBound(d.Envelope.JudgedSize(), limits)
	if !slices.Contains(limits, bound) {
		return true
	}
	var misplaced []part
	for _, p := range d.parts {
		if key, _ := ondisk.ParseName(p.queue); key.Class.Size > bound { // the scheduler has made the name
			misplaced = append(misplaced, p)
		}
	}
	if misplaced == nil {
		return true
	}
	f.giveBack(d, misplaced, resizeAction(limits))
	return false
}
