package schedule

import (
	"slices"
	"strings"
	"time"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/health"
)

// All links over one connector tell one judge how their mail fares. Its verdict goes to link state, and routing then moves the
// queues. A connector that delivers by DNS is not judged, because one sick domain says nothing about it.

// judged is a connector with its judge.
type judged struct {
	health.Judge
	hop   mail.Hop // of its latest link
	links map[*link]struct{}
	timer timer
	told  health.Verdict // what the last EffectVerdict said
	gated bool           // a link has held its mail back for a trial
	// estimate is that of its latest link, by which trials get their time.
	estimate *estimate
}

// judgeOf returns the judge for a hop, or nil if its link is not judged.
func (cs *connections) judgeOf(h mail.Hop) *judged {
	fixed := h.Kind == mail.HopNode || h.Kind == mail.HopSmartHost || h.Kind == mail.HopLMTP
	if !fixed || h.Connector.IsZero() || h.Options.Remote {
		return nil
	}
	j := cs.judgeAt(h.Connector)
	j.hop, j.estimate = h, cs.estimates.of(h)
	return j
}

func (cs *connections) judgeAt(connector mail.GUID) *judged {
	j := cs.judges[connector]
	if j == nil {
		j = &judged{links: map[*link]struct{}{}}
		j.timer = timer{index: -1, judged: j}
		cs.judges[connector] = j
	}
	return j
}

// setPause keeps trials as rare as the intervals that an administrator has chosen for a link. A virtual server's intervals spare
// foreign hosts. Between nodes they would only keep mail on its detour for minutes, so there the connector alone decides.
func (j *judged) setPause(l *link) {
	j.LeastPause = 0
	if l.hop.Options.GlitchChosen || !l.by.Retry.Early && l.hop.Kind != mail.HopNode {
		wait, _ := l.by.Retry.linkWait(mail.HopOptions{Glitch: 1, GlitchWait: l.hop.Options.GlitchWait}, 1)
		j.LeastPause = wait.Milliseconds()
	}
}

// publish must follow each input of a judge. It sets the judge's timer, and announces a new verdict.
func (cs *connections) publish(j *judged) {
	cs.timers.set(&j.timer, j.Next())
	if v := j.Verdict(); v != j.told {
		j.told = v
		cs.effect(Effect{Kind: EffectVerdict, Hop: j.hop, Cause: v.Cause, Reason: v.Reason})
	}
}

func (j *judged) sortedLinks() []*link {
	links := make([]*link, 0, len(j.links))
	for l := range j.links {
		links = append(links, l)
	}
	slices.SortFunc(links, func(a, b *link) int { return strings.Compare(a.key, b.key) })
	return links
}

// conns yields the open connections over the connector.
func (j *judged) conns(yield func(*conn) bool) {
	for l := range j.links {
		for _, c := range l.conns {
			if !yield(c) {
				return
			}
		}
	}
}

// tickJudge runs the timer of a judge.
func (s *Scheduler) tickJudge(j *judged, now int64) {
	if s.closed {
		return
	}
	unanswered := false
	for c := range j.conns {
		unanswered = unanswered || len(c.underway) > 0 && c.underway[0].progress.Ended
	}
	if w, ok := j.Tick(unanswered, now); ok {
		w.Within = j.estimate.openingLimit(j.hop, w.Warned)
		w.Within = max(w.Within, min(w.Within<<w.Late, slowestStandard)) // the host may have become slower for good
		w.Within, w.Delay = w.Within+2*s.crowding(j.hop, now), s.Delay(j.hop, now)
		s.effect(Effect{Kind: EffectTrial, Hop: j.hop, Trial: &w.Trial})
	}
	s.publish(j)
}

// Tried takes the result of an EffectTrial. r is nil if no trial could be made, because the connector is gone or closed.
func (s *Scheduler) Tried(connector mail.GUID, r *mail.TrialResult, now int64) {
	j := s.judges[connector]
	if j == nil {
		return
	}
	defer s.publish(j)
	if r == nil {
		j.Tried(nil, mail.Line{}, now)
		j.Drop(now)
		return
	}
	var fault *health.Verdict
	switch l := (&link{hop: j.hop, account: s.accountFor(j.hop)}); {
	case r.Failure != nil && r.Failure.Reply == nil && j.Verdict().Cause == mail.Sound && s.Moves(j.hop, now):
	case r.Late:
		fault = &health.Verdict{Cause: mail.Silent, Reason: "does not answer in time"}
	case l.setbackOf(r.Failure) != ownTrouble:
	case r.Failure.Command != 0 && r.Failure.Reply.Code != 421:
		fault = &health.Verdict{Cause: mail.Deferring, Reason: reasonOf(r.Failure)}
	default:
		fault = &health.Verdict{Cause: mail.Refusing, Reason: reasonOf(r.Failure)}
	}
	if was := j.Verdict().Cause; fault != nil && fault.Cause <= mail.Silent && was > mail.Silent {
		s.effect(Effect{Kind: EffectSilent, Hop: j.hop}) // without mail, link state would never learn that the link is down
	}
	j.Tried(fault, r.Line, now)
	for c := range j.conns {
		if what, since, limit := c.waits(); what == forHost && now >= since+limit {
			j.Overdue(since, now)
		}
	}
	if r.Failure != nil {
		return
	}
	for _, l := range j.sortedLinks() { // mail without another way need not wait for its next retry
		if l.nextTry > now && l.earlyAt != 0 {
			l.backoff.skip()
			s.timers.set(&l.timer, now)
		}
	}
}

// reasonOf is the host's reply, or else our own words for a failure.
func reasonOf(o *mail.Outcome) string {
	if o.Reply != nil {
		return o.Reply.String()
	}
	return o.Text
}

// judge tells the judge of a connection's connector how a transaction has ended. It must be called before Ended.
func (s *Scheduler) judge(id ConnID, env *mail.Envelope, targets []mail.Target, outcomes []mail.Outcome, t *mail.Transfer, now int64) {
	c := s.conns[id]
	if c == nil || c.link.judged == nil {
		return
	}
	l, j := c.link, c.link.judged
	defer s.publish(j)
	j.Measured(t.Line, now)
	if i := slices.IndexFunc(outcomes, func(o mail.Outcome) bool { return o.Result == mail.Delivered }); i >= 0 {
		j.Took(env.From, targets[i].Address, now)
		return
	}
	for i := range outcomes {
		o := &outcomes[i]
		d := health.Deferral{Message: env.ID, From: env.From, To: targets[i].Address}
		switch trouble := l.setbackOf(o) == ownTrouble && o.Status != mail.StatusDirectory; {
		case trouble && o.Unanswered && o.Status == mail.StatusDropped && !c.worked:
			c.lostEnd = true // this one message may break the host, so the failed connection proves nothing
			d.Reason, d.Late = "breaks off after a message", true
			j.Deferred(d, now)
		case trouble && o.Reply != nil:
			d.Reason, d.Late = reasonOf(o), l.hop.Kind == mail.HopNode || o.Command == 0 && o.Reply.Code != 421
			j.Deferred(d, now)
			if o.Command != mail.CommandRcpt { // one reply stands for all recipients
				return
			}
		case o.Reply != nil && !trouble:
			j.Answered(now)
			return
		}
	}
}

// LastConnection returns how the mail connections over a connector have fared.
func (cs *connections) LastConnection(connector mail.GUID) health.Connection {
	if j := cs.judges[connector]; j != nil {
		return j.LastConnection()
	}
	return health.Connection{}
}

// DropVerdict forgets the degradation of a connector, for example because it is down.
func (s *Scheduler) DropVerdict(connector mail.GUID, now int64) {
	if j := s.judges[connector]; j != nil {
		j.Drop(now)
		s.publish(j)
	}
}

// SetHosts tells the scheduler that a connector has other hosts now. Its verdict ends, and a connection that still waits for a former
// smart host no longer counts against it.
func (s *Scheduler) SetHosts(connector mail.GUID, hosts []string, now int64) {
	j := s.judges[connector]
	if j == nil {
		return
	}
	removed := func(host string) bool { return !slices.Contains(hosts, host) }
	for l := range j.links {
		if l.hop.Kind != mail.HopNode && slices.ContainsFunc(l.hop.Hosts, removed) {
			l.judged, l.former = nil, true
			delete(j.links, l)
		}
	}
	s.DropVerdict(connector, now)
}

// joinJudge lets the mail of a link count for the verdict on its connector.
func (cs *connections) joinJudge(l *link) {
	l.judged, l.former = cs.judgeOf(l.hop), false
	if l.judged != nil {
		l.judged.links[l] = struct{}{}
	}
}

// Warn records that another bridgehead has found the connector of a hop degraded.
func (s *Scheduler) Warn(h mail.Hop, now int64) {
	if j := s.judgeOf(h); j != nil && !s.closed {
		j.setPause(&link{hop: h, by: s.sender(h)})
		j.Warned(now)
		s.publish(j)
	}
}

// resumeAfterTrial lets the links of a connector that is on trial, or just was, look for their connections again.
func (s *Scheduler) resumeAfterTrial(l *link, now int64) {
	if j := l.judged; j != nil && j.gated {
		j.gated = false
		for _, other := range j.sortedLinks() {
			s.connect(other, now)
		}
	}
}

// awaitsTrial reports whether a link must hold its mail back, because one message is testing a connector that is on trial.
func (l *link) awaitsTrial(now int64) bool {
	if l.judged == nil || l.judged.Verdict().Cause != mail.OnTrial {
		return false
	}
	for c := range l.judged.conns {
		if len(c.underway) > 0 && c.bulk == 0 && span(now-c.underway[0].takenAt) < firstHostLimit+time.Second {
			l.judged.gated = true
			return true
		}
	}
	return false
}
