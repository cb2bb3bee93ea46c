package schedule

import (
	"cmp"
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
	hop    mail.Hop // of its latest link
	links  map[*link]struct{}
	timer  timer
	told   health.Verdict // what the last EffectVerdict said
	blamed bool           // it has had a verdict of deferrals since the host last accepted a message
	gated  bool           // a link has held its mail back for a trial
	// estimate is that of its latest link, by which trials get their time.
	estimate *estimate
	// confirmedAt is the second (Unix time) in which link state was last told of an accepted message.
	confirmedAt int64
	// lastErr is the error of the latest probe or overdue connection, until the host answers; see lasterror.go.
	lastErr string
}

// judgeOf returns the judge for a hop, or nil if its link is not judged.
func (cs *connections) judgeOf(h mail.Hop) *judged {
	fixed := h.Kind == mail.HopNode || h.Kind == mail.HopSmartHost || h.Kind == mail.HopLMTP
	if !fixed || h.Connector.IsZero() || h.Options.Remote {
		return nil
	}
	j := cs.judgeAt(h.Connector)
	j.hop, j.estimate = h, cs.estimates.of(h)
	j.Outside = j.estimate.outside(h)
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
		j.told, j.blamed = v, j.blamed || v.Cause == mail.Deferring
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

func (j *judged) traffic() (t health.Traffic) {
	for c := range j.conns {
		since := c.dialledAt
		if len(c.underway) > 0 {
			t.Unanswered = t.Unanswered || c.underway[0].progress.Ended
			if c.worked {
				since = c.underway[0].takenAt
			}
		} else if c.opened {
			continue
		}
		t.BusySince = min(cmp.Or(t.BusySince, since), since)
	}
	return t
}

// connected reports whether a connection for mail is open and not waiting for an overdue reply.
func (j *judged) connected(now int64) bool {
	for c := range j.conns {
		if c.worked && (len(c.underway) == 0 || now < c.overdueAt()) {
			return true
		}
	}
	return false
}

// tickJudge runs the timer of a judge.
func (s *Scheduler) tickJudge(j *judged, now int64) {
	if s.closed {
		return
	}
	if w, ok := j.Tick(j.traffic(), now); ok {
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
	sound := j.Verdict().Cause == mail.Sound
	fault := s.faultOfProbe(j, r)
	switch {
	case fault == nil || !sound:
	case r.Failure.Reply == nil && s.Moves(j.hop, now):
		fault = nil
	case j.Outside && fault.Cause != mail.Deferring && j.connected(now):
		j.Crowded(now)
		return
	}
	if was := j.Verdict().Cause; fault != nil && fault.Cause <= mail.Silent && was > mail.Silent {
		s.effect(Effect{Kind: EffectSilent, Hop: j.hop}) // without mail, link state would never learn that the link is down
	}
	switch {
	case fault == nil:
		j.lastErr = ""
	case r.Late:
		j.lastErr = cmp.Or(j.lastErr, "the probe timed out")
	default:
		j.lastErr = replyText(r.Failure)
	}
	j.Tried(fault, r.Line, now)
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

// faultOfProbe returns what a probe has found against the host, or nil.
func (s *Scheduler) faultOfProbe(j *judged, r *mail.TrialResult) *health.Fault {
	if r.Late {
		return &health.Fault{Verdict: health.Verdict{Cause: mail.Silent, Reason: "does not answer in time"}}
	}
	l := &link{hop: j.hop, by: s.sender(j.hop), account: s.accountFor(j.hop)}
	kind, counts := l.evidence(l.connectionFault(r.Failure, ""))
	if !counts {
		return nil
	}
	cause := mail.Refusing
	if r.Failure.Command != 0 && r.Failure.Reply.Code != 421 {
		cause = mail.Deferring
	}
	return &health.Fault{Verdict: health.Verdict{Cause: cause, Reason: reasonOf(r.Failure)}, Kind: kind}
}

// Probed takes the result of a probe that link state has asked for. failure is nil if it has passed.
func (s *Scheduler) Probed(h mail.Hop, failure *mail.Outcome, now int64) {
	s.followProbe(h, failure == nil, now)
	switch j := s.judges[h.Connector]; {
	case j == nil:
	case failure != nil:
		j.lastErr = replyText(failure)
	default:
		j.lastErr = ""
		j.Authenticated(now)
		s.publish(j)
	}
}

// Hurry probes a degraded connector now, because an administrator wants its mail tried.
func (s *Scheduler) Hurry(connector mail.GUID, now int64) {
	if j := s.judges[connector]; j != nil {
		j.Hurry(now)
		s.publish(j)
	}
}

// reasonOf is the host's reply, or else our own words for a failure.
func reasonOf(o *mail.Outcome) string {
	if o.Reply != nil {
		return o.Reply.String()
	}
	return o.Text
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
	j.lastErr = ""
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
func (s *Scheduler) Warn(h mail.Hop, cause mail.Degradation, now int64) {
	if j := s.judgeOf(h); j != nil && !s.closed {
		j.setPause(&link{hop: h, by: s.sender(h)})
		j.Warned(cause, now)
		s.publish(j)
	}
}

// resumeHalfOpen lets the links of a connector that is on trial, or just was, look for their connections again.
func (s *Scheduler) resumeHalfOpen(l *link, now int64) {
	if j := l.judged; j != nil && j.gated {
		j.gated = false
		for _, other := range j.sortedLinks() {
			s.connect(other, now)
		}
	}
}

// heldHalfOpen reports whether a link must hold its mail back, because one message is testing a connector that is on trial.
func (l *link) heldHalfOpen(now int64) bool {
	if l.judged == nil || l.judged.Verdict().Cause != mail.OnTrial {
		return false
	}
	for c := range l.judged.conns {
		if len(c.underway) == 0 || c.bulk > 0 {
			continue
		}
		limit := firstHostLimit
		if l.outside() && c.carriesNewMail() { // which gets its verdict by then
			limit = muteLimit
		}
		if span(now-c.underway[0].takenAt) < limit+2*time.Second {
			l.judged.gated = true
			return true
		}
	}
	return false
}
