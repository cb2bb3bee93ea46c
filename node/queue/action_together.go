package queue

import (
	"context"
	"slices"
	"sync"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/store/spool"
)

// actTogether applies the actions of rules or blocks to all routed mail in one pass, and returns a tally for each. pick returns the
// indexes of the actions that may apply to a recipient, and their Match then decides.
func (r *Runner) actTogether(ctx context.Context, actions []Action, pick func(Item) []int) ([]Tally, error) {
	tallies := make([]Tally, len(actions))
	if len(actions) == 0 {
		return tallies, nil
	}
	// The pass is the dry run of a deletion, which looks at every entry. It selects nothing itself.
	a := r.actionRun(ctx, Selection{ByRule: true}, Action{Verb: VerbDelete}, true)
	a.sel.Match = func(it Item) bool {
		a.picked = append(a.picked, pick(it)...)
		return false
	}
	for _, o := range actions {
		o.Note.At = r.c.now()
		a.parts = append(a.parts, r.actionRun(ctx, Selection{ByRule: true, Match: o.Match}, o, false))
	}
	err := r.forget()
	if err == nil {
		err = a.prepare()
	}
	if err == nil {
		err = a.queues()
	}
	a.wait()
	var waiting sync.WaitGroup // at once, or the waits for stalled deliveries would add up
	for i, part := range a.parts {
		waiting.Go(func() {
			part.wait()
			tallies[i] = part.result()
		})
	}
	waiting.Wait()
	return tallies, err
}

// chooseParts appends the choices in an entry to a list: that of the run itself, or those of the parts that were picked.
func (a *actionRun) chooseParts(list []chosenEntry, name string, e spool.QueueEntry, of *candidate) ([]chosenEntry, error) {
	a.picked = a.picked[:0]
	list, err := a.choose(list, name, e, of)
	if err != nil {
		return nil, err
	}
	// Bounces go last, because an action that waits behind one ends the collection of the message's report.
	place := func(i int) int {
		if a.parts[i].action.Report {
			return len(a.parts) + i
		}
		return i
	}
	slices.SortFunc(a.picked, func(i, j int) int { return place(i) - place(j) })
	for _, i := range slices.Compact(a.picked) {
		part := a.parts[i]
		part.infos = a.infos
		// The details are its own, so that a header that another rule could not read does not stop it.
		m := &candidate{stored: of.stored, decoded: of.decoded, details: details{c: a.c, id: mail.ID(e.ID)}}
		if list, err = part.choose(list, name, e, m); err != nil {
			return nil, err
		}
	}
	return list, nil
}
