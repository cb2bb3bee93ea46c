package queue

import (
	"context"
	"errors"
	"time"

	"go.uber.org/zap"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/codec"
	"github.com/postroad/postroad/store/spool"
)

// planner takes messages from the intake, has their recipients resolved, and puts them into their queues. It has no state.
type planner struct {
	c             *Config
	log           *zap.Logger
	cache         *cache
	intake        *intake
	dispatcher    *dispatcher
	controlRecord *controlRecord
	quarantine    *quarantine
	committer     *committer
	ruleSet       *ruleSet
}

// worker categorizes messages until ctx ends.
func (pl *planner) worker(ctx context.Context) {
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	for ctx.Err() == nil {
		it, ok, wait := pl.intake.next(pl.c.now())
		spilled := !ok && pl.intake.wantsSpool()
		switch {
		case ok:
			pl.process(it)
			continue
		case spilled:
			if n, err := pl.intake.read(pl.c.Store.Submitted); err != nil {
				pl.log.Error("spool_unreadable", zap.Error(err))
			} else if n > 0 {
				continue
			}
		}
		d := time.Hour
		if wait != 0 {
			d = time.Duration(wait-pl.c.now()) * time.Millisecond
		}
		if spilled {
			d = min(d, time.Second)
		}
		timer.Reset(d)
		select {
		case <-ctx.Done():
		case <-pl.intake.work:
		case <-timer.C:
		}
	}
}

// process takes one message from the intake to its queues.
func (pl *planner) process(it item) {
	it.poison = false
	it.crashed = false
	it.unread = 0
	if it.env == nil {
		st, err := pl.c.Store.Load(spool.ID(it.id))
		if errors.Is(err, spool.ErrNotFound) || err == nil && st.Plan != nil {
			pl.intake.done(it.id) // it was planned or removed after the spool was listed
			return
		}
		if err == nil {
			it.env, err = codec.DecodeEnvelope(st.Envelope)
		}
		if err != nil {
			it.poison = true
			if !pl.intake.gate(it.id, stagePoison) {
				pl.unplanned(it, err)
			}
			return
		}
	}
	if pl.intake.gate(it.id, stageOf(it.env)) || pl.intake.gate(it.id, stageDirectory) {
		return
	}
	plan, err := pl.resolve(it.env)
	if err = pl.controlRecord.countCrash(it.id, err); crashed(err) {
		pl.unplanned(it, err)
		return
	}
	if err != nil {
		if end, now := pl.dispatcher.endsUnrouted(it.env, pl.controlRecord.begins(it.env)); now < end {
			pl.postpone(it, err)
			return
		}
		plan = pl.unresolved(it.env, err)
	}
	if pl.intake.gate(it.id, stageRouting) {
		return
	}
	if err := pl.plan(it, plan); errors.Is(err, errSlow) {
		pl.intake.demote(it)
		return
	} else if err != nil {
		pl.unplanned(it, pl.controlRecord.countCrash(it.id, err))
		return
	}
	pl.controlRecord.routed(it.id)
	pl.intake.done(it.id)
}

// unplanned handles a message that could not be planned: it is quarantined if it is damaged, and otherwise retried later.
func (pl *planner) unplanned(it item, err error) {
	it.unread, err = pl.quarantine.failedReads.count(it.id, err)
	if damaged(err) {
		pl.quarantine.mu.Lock()
		e := pl.quarantine.isolate(it.id, it.env, err)
		if e == nil {
			pl.intake.done(it.id) // under the lock, or a release could find it still in the intake and it would never be retried
		}
		pl.quarantine.mu.Unlock()
		if e == nil {
			return
		}
	}
	it.crashed = crashed(err)
	it.poison = it.poison || it.crashed || it.unread > 0
	pl.postpone(it, err)
}

// resolve calls the categorizer, and turns a panic into an error.
func (pl *planner) resolve(env *mail.Envelope) (p Plan, err error) {
	defer pl.c.caught("categorizer", env.ID, &err)
	return pl.c.Categorizer.Resolve(env)
}

// unresolved fails all recipients of a message that expired while the directory gave no
// answer.
func (pl *planner) unresolved(env *mail.Envelope, err error) Plan {
	var p Plan
	status := mail.StatusDirectory
	if s := (interface{ Status() mail.Status })(nil); errors.As(err, &s) {
		status = s.Status()
	}
	o := expired(pl.dispatcher.retryPolicy(mail.Hop{}).Of(env.Priority, false), mail.Defer(status, err.Error()))
	for i, rcpt := range env.Recipients {
		t := mail.Target{Address: rcpt.Address, Original: rcpt.Original, Recipient: i, Notify: rcpt.Notify}
		p.Failed = append(p.Failed, Failure{Target: t, Outcome: o})
	}
	return p
}

func (pl *planner) postpone(it item, err error) {
	pl.intake.postpone(it, err.Error(), pl.c.DirectoryRetry, pl.c.now())
	pl.log.Warn("message_not_categorized", zap.Stringer("id", it.id), zap.Error(err), zap.Bool("poison", it.poison))
}
