package schedule

import (
	"cmp"
	"slices"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/health"
)

// A failing smart host gets one probe at a time for all its addresses, because each probe costs a login.

// redialPause is the least time (ms) between the connections and probes that waiting mail costs a failing host.
const redialPause = 10_000

// probe is the state of the probes for one entry of the smart hosts.
type probe struct {
	startedAt int64 // Unix ms; 0 while none runs
	failures  int
}

// nextProbe is when probeHosts must be called, or 0.
func (j *judged) nextProbe() int64 {
	next := j.demandAt
	for _, a := range j.all() {
		if at := a.Next(j.LeastPause); at != 0 && j.probes[a.Listed].startedAt == 0 {
			next = min(cmp.Or(next, at), at)
		}
	}
	return next
}

func (s *Scheduler) probeHosts(j *judged, now int64) {
	if j.demandAt != 0 && now >= j.demandAt {
		s.meetDemand(j, now)
	}
	for _, due := range j.all() {
		p := j.probes[due.Listed]
		if p.startedAt != 0 || !due.Tick(j.LeastPause, now) {
			continue
		}
		if due.Recovery == health.ByLogin && !j.told.Avoided() && j.failures == 0 {
			due.Restore() // mail tests it, so that an idle relay causes no failed logins
			continue
		}
		if !j.mayProbe(due) {
			due.Postpone(now)
			continue
		}
		w := health.Wanted{Trial: mail.Trial{Listed: due.Listed, Turn: p.failures}, Warned: due.FailedAt == 0, Late: min(p.failures/2, 3)}
		for _, a := range j.all() {
			if a.Listed == due.Listed && j.mayProbe(a) {
				w.Padded = w.Padded || a.NeedsPackets()
				a.Postpone(now)
			} else if a.Listed == due.Listed {
				w.Skip = append(w.Skip, a.Address)
			}
		}
		j.probes[due.Listed], j.askedAt = probe{now, p.failures}, now
		s.startTrial(j, w, now)
	}
}

// meetDemand tests the suspended addresses of a connector now, because new mail has no other exit.
func (s *Scheduler) meetDemand(j *judged, now int64) {
	j.demandAt, j.askedAt = 0, now
	if j.isDown() {
		s.effect(Effect{Kind: EffectSilent, Hop: j.hop})
	}
	for _, a := range j.all() {
		switch {
		case j.stranded && a.Cause == mail.Hanging && j.owedReplies(a.Record) == 1:
			// That message may be the cause, which only a second can show.
			a.Passed(mail.Line{}, now)
			s.publish(j)
			s.restored(j.hop.Connector, now)
		case a.Recovery != health.ByLogin && a.Cause != mail.Forbidden:
			a.Hurry(now)
		}
	}
}

// mayProbe reports whether a probe can say anything about an address. It cannot while a message hangs there.
func (j *judged) mayProbe(a address) bool {
	return a.Failing() && a.Cause != mail.Forbidden && (a.Cause != mail.Hanging || j.owedReplies(a.Record) == 0)
}

func (h *hosts) inPool(a address) bool {
	return slices.ContainsFunc(h.resolved, func(o address) bool { return o.Listed == a.Listed && o.Record != a.Record })
}

// isDown reports whether link state has taken over the probes.
func (j *judged) isDown() bool { return j.dropped && !j.told.Avoided() }

// hostProbed takes the result of a probe. found is nil if it has passed.
func (s *Scheduler) hostProbed(j *judged, r *mail.TrialResult, found *health.Verdict, f fault, now int64) {
	p := j.probes[r.Listed]
	j.probes[r.Listed] = (probe{failures: p.failures})
	if found != nil {
		j.probes[r.Listed] = probe{failures: p.failures + 1}
	}
	// If another address has answered, DNS has changed and the records are out of date.
	known := slices.ContainsFunc(j.all(), func(a address) bool { return a.Address == r.Address })
	for _, a := range j.all() {
		switch {
		case a.Listed != r.Listed || !j.mayProbe(a) || known && a.Address != r.Address:
		case found == nil && r.Failure != nil && a.Avoided(): // throttling shows nothing
		case r.Late && a.FailedAt == 0 && j.inPool(a): // another address may have used up the time
		case found == nil || !a.Avoided() && (&link{judged: j}).worksAt(a, nil, false):
			wasSuspended := a.Avoided()
			j.muteAt, j.timeouts = 0, 0
			a.Passed(r.Line, now)
			if wasSuspended && a.Cause == mail.Sound {
				delete(j.probes, r.Listed)
				s.restored(j.hop.Connector, now)
			}
		default:
			a.Suspend(*found, f.recovery(r.Failure), now, min(cmp.Or(p.startedAt, now), now))
		}
	}
}

// restored retries the mail that was deferred while an address of a connector was suspended.
func (s *Scheduler) restored(connector mail.GUID, now int64) {
	for _, q := range s.queues.sorted() {
		returns := q.hop.Around == connector && q.hop.AroundIsDown // routing is about to move it, and a retry now would go to the backup
		if slices.Contains(q.missed, connector) && q.link.retriesEarly() && !returns {
			q.missed = nil
			q.retryElsewhere(now)
			s.refresh(q, now)
		}
	}
}

// arrived lets new mail bring the next connection or probe forward, if it would wait for a failed host outside the cluster.
func (s *Scheduler) arrived(q *queue, now int64) {
	l := q.link
	l.arrivedAt = now
	if l.nextTry > now && l.mayHurry {
		s.timers.await(l, now)
	}
	if q.hop.Kind == mail.HopUnreachable || l.judged != nil && l.judged.told.Avoided() {
		s.demandProbes(q, l.judged, true, now)
	}
}

// demandProbes brings forward the probes of a queue's exits, except for one that its mail tests.
func (s *Scheduler) demandProbes(q *queue, except *judged, stranded bool, now int64) {
	own := ownExit(&q.hop)
	for connector, j := range s.judges {
		if q.hop.Kind == mail.HopUnreachable && j.hop.ConnectorName == q.hop.ConnectorName {
			own = connector
		}
	}
	for _, exit := range s.exits(q, own) {
		j := s.judges[exit]
		if j == nil || !j.outside() || j == except && len(j.resolved) < 2 {
			continue
		}
		if j.LeastPause == 0 && !j.spared {
			j.stranded = stranded || j.stranded && j.demandAt != 0
			j.demandAt = max(now, j.askedAt+redialPause)
			s.publish(j)
		}
	}
}
