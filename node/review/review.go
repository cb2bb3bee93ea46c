package review

import (
	"context"
	"fmt"
	"slices"

	"github.com/postroad/postroad/linkstate"
	"github.com/postroad/postroad/store/directory"
)

// Origin says where the objects of a change come from.
type Origin uint8

// These are the values of an Origin.
const (
	// Written objects are those of files, which may omit a field by mistake.
	Written Origin = iota
	// Edited objects start from the stored ones. A deletion and an import of recipients count as edits too.
	Edited
	// Restored objects are earlier versions, from a backup or the log.
	Restored
)

// Request is a change to be reviewed.
type Request struct {
	// Stored may have the changes already.
	Stored  Stored
	Changes []directory.Change
	Origin  Origin
	// Validated says that the store has returned the warnings of its validation, which are in Validation.
	Validated  bool
	Validation []directory.Problem
	// PendingFiles are written by the caller between the review and the change.
	PendingFiles []string
	// Redacted is for all roles but admin. It leaves out what the recorded sessions tell of senders, of recipients and of the
	// addresses of users, and hides from rules the addresses that errors quote.
	Redacted bool
	// Links is link state from before the change. If it is nil, all servers and connectors count as working.
	Links *linkstate.Table
	// Nodes is nil if no node can be asked.
	Nodes Nodes
	// Undo says how to take the change back, such as "run `postroadctl directory undo 7`". It is nil for a preview,
	// and is called only if something is lost.
	Undo func() string
}

// check is one part of a review.
type check struct {
	run func(*comparison, context.Context)
	// only is the origin to which the check is limited, or nil.
	only *Origin
	// instant says that the check reads only the changes, so that it is made even after a timeout.
	instant bool
}

// checks lists all parts of a review, and the only exceptions. Within losses and within other warnings, they print in this order.
func checks() []check {
	return []check{
		{run: (*comparison).weakenedRules, instant: true},
		{run: (*comparison).recentClients},
		{run: (*comparison).queuedMail},
		{run: (*comparison).takenAway},
		{run: (*comparison).routes},
		{run: (*comparison).forwarding},
		{run: (*comparison).access},
		{run: (*comparison).scannedMail},
		{run: (*comparison).shrunkParts},
		{run: (*comparison).validation},
		{run: (*comparison).missingFiles},
		{run: func(c *comparison, _ context.Context) { c.warnAll(directory.Resets(c.changes)) }, only: new(Written), instant: true},
		{run: func(c *comparison, _ context.Context) { c.warnAll(directory.Stranded(c.changes, c.before.serverSpec)) }},
		{run: func(c *comparison, _ context.Context) { c.warnAll(directory.Weakenings(c.changes)) }, instant: true},
		{run: (*comparison).accountsLeft},
		{run: (*comparison).ignoredStrictness},
		{run: (*comparison).unknownSettings},
	}
}

// comparison is the work for one request.
type comparison struct {
	findings
	request Request
	// changes are those of the request that change something.
	changes       []directory.Change
	before, after *side
	outage        outage
	nodes         Nodes
	// takenDomains are those of which [comparison.takenAway] has spoken as a whole.
	takenDomains map[string]bool
}

// Of reviews a change. It returns when ctx ends at the latest, because the change may have been made, and the caller must hear that.
func Of(ctx context.Context, req Request) Report { return review(ctx, req, checks()) }

func review(ctx context.Context, req Request, checks []check) Report {
	changes := slices.DeleteFunc(slices.Clone(req.Changes), func(ch directory.Change) bool { return !changesSomething(ch) })
	if len(changes) == 0 {
		return Report{Warnings: req.Validation}
	}
	checks = slices.DeleteFunc(checks, func(k check) bool { return k.only != nil && *k.only != req.Origin })
	progress := make(chan findings, len(checks)+1)
	go func() {
		defer close(progress)
		c := &comparison{request: req, changes: changes, nodes: req.Nodes}
		for _, k := range slices.Concat([]check{{run: (*comparison).compareSides}}, checks) {
			if ctx.Err() != nil {
				return
			}
			c.run(ctx, k)
			progress <- c.findings.clone()
		}
	}()
	late := &comparison{request: req, changes: changes}
	for range cap(progress) {
		select {
		case sofar, running := <-progress:
			if running {
				late.findings = sofar
				continue
			}
		case <-ctx.Done():
		}
		late.warnAll(req.Validation)
		for _, k := range checks {
			if k.instant {
				late.run(ctx, k)
			}
		}
		late.unfinished("it timed out")
		break
	}
	return late.report(req.Undo)
}

// run survives a panic, because a node reviews configurations that it would never run.
func (c *comparison) run(ctx context.Context, k check) {
	defer func() {
		if p := recover(); p != nil {
			c.unfinished(fmt.Sprintf("it met a bug in Postroad (%v)", p))
		}
	}()
	k.run(c, ctx)
}

func (c *comparison) unfinished(why string) {
	c.unknownf("the review of this change is incomplete, because %s; run `postroadctl doctor` afterwards", why)
	c.mayBounce = c.mayBounce || slices.ContainsFunc(c.changes, func(ch directory.Change) bool { return MovesQueuedMail(ch.Key().Kind) })
}

// compareSides lets the other checks run on a damaged configuration too, which must stay open to repair.
func (c *comparison) compareSides(context.Context) {
	if err := c.readSides(); err != nil {
		c.unknownf("the effect of this change on mail is not known, because the configuration cannot be read: %v; run `postroadctl doctor` afterwards", err)
	}
}

// touches reports whether the changes have an object of one of the kinds.
func (c *comparison) touches(kinds ...string) bool {
	return slices.ContainsFunc(c.changes, func(ch directory.Change) bool { return slices.Contains(kinds, ch.Key().Kind) })
}

// validation adds the warnings that the stored configuration did not have.
func (c *comparison) validation(context.Context) {
	c.warnAll(c.request.Validation)
	if !c.request.Validated {
		c.warnAll(directory.NewWarnings(c.before.objects, c.changes))
	}
}
