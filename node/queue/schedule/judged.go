package schedule

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/codes"
	"github.com/postroad/postroad/node/queue/health"
)

// All links over one connector share one verdict: that of a judge between nodes, and otherwise that of the addresses. It goes to link
// state, and routing then moves the queues.
// A connector that delivers by DNS is not judged, because one sick domain says nothing about it.

// judged is a connector with its judge.
type judged struct {
	health.Judge
	*hosts
	hop   mail.Hop // of its latest link
	links map[*link]struct{}
	timer timer
	told  health.Verdict // what the last EffectVerdict said
	gated bool           // a link has held its mail back for a trial or a token
	// estimate is that of its latest link, by which trials get their time.
	estimate *estimate
	// confirmedAt is the second (Unix time) in which link state was last told of an accepted message.
	confirmedAt int64
	// lastErr is the error of the latest probe or overdue connection, until the host answers; see lasterror.go.
	lastErr string

	probes map[string]probe // by entry of the smart hosts
	// askedAt is the time of the last probe or dial, and demandAt that of the probe that new mail wants (Unix ms), or 0.
	askedAt, demandAt int64
	// stranded says that the demand comes from mail whose other exits are failing.
	stranded bool
	// dropped says that no connection has opened since link state ended the verdict, and spared that the last one failed for our
	// login or rate.
	dropped, spared bool
	tookAt          int64 // when a message was last accepted (Unix ms)
	deferring       DeferringHost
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

// judgeWithoutLink is like judgeOf for a hop that may have had no mail yet.
func (s *Scheduler) judgeWithoutLink(h mail.Hop) *judged {
	j := s.judgeOf(h)
	if j != nil {
		j.setPause(&link{hop: h, by: s.sender(h)})
	}
	return j
}

// outside reports whether the addresses give the verdict. That includes a smart host that proves to be a node.
func (j *judged) outside() bool { return j.estimate != nil && j.hop.Kind != mail.HopNode }

func (cs *connections) judgeAt(connector mail.GUID) *judged {
	j := cs.judges[connector]
	if j == nil {
		j = &judged{hosts: newHosts(), probes: map[string]probe{}, links: map[*link]struct{}{}}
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

// publish must follow each change of a connector's health. It sets the timer, and announces a new verdict. j may be nil.
func (cs *connections) publish(j *judged) {
	if j == nil {
		return
	}
	v, next := j.Verdict(), j.Next()
	if j.outside() {
		v, next = j.verdict(), j.nextProbe()
	}
	cs.timers.set(&j.timer, next)
	if v.Cause != j.told.Cause { // each new reason would be flooded through the organisation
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

// owedReplies counts the connections that await the reply to the end of a message at an address, which is nil for a node.
func (j *judged) owedReplies(at *health.Record) (n int) {
	for c := range j.conns {
		if c.at.Record == at && len(c.underway) > 0 && c.underway[0].progress.Ended {
			n++
		}
	}
	return n
}

// tickJudge runs the timer of a connector.
func (s *Scheduler) tickJudge(j *judged, now int64) {
	if s.closed {
		return
	}
	if j.outside() {
		s.probeHosts(j, now)
	} else if w, ok := j.Tick(j.owedReplies(nil) > 0, now); ok {
		s.startTrial(j, w, now)
	}
	s.publish(j)
}

func (s *Scheduler) startTrial(j *judged, w health.Wanted, now int64) {
	w.Within = j.estimate.openingLimit(j.hop, w.Warned)
	w.Within = max(w.Within, min(w.Within<<w.Late, slowestStandard)) // the host may have become slower for good
	w.Within, w.Delay = w.Within+2*s.crowding(j.hop, now), s.Delay(j.hop, now)
	s.effect(Effect{Kind: EffectTrial, Hop: j.hop, Trial: &w.Trial})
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
		j.drop(now)
		return
	}
	var found *health.Verdict
	f := s.faultOfProbe(j, r.Failure)
	switch {
	case r.Failure == nil, j.told.Cause == mail.Sound && r.Failure.Reply == nil && s.Moves(j.hop, now):
		j.lastErr = ""
	case r.Late:
		found, j.lastErr = &health.Verdict{Cause: mail.Silent, Reason: "does not answer in time"}, cmp.Or(j.lastErr, "the probe timed out")
	case f.culprit == codes.TheHost || j.outside() && f.step != stays:
		found, j.lastErr = &health.Verdict{Cause: mail.Refusing, Reason: reasonOf(r.Failure)}, replyText(r.Failure)
	}
	if found != nil && j.told.Cause > mail.Silent {
		s.effect(Effect{Kind: EffectSilent, Hop: j.hop}) // without mail, link state would never learn that the link is down
	}
	j.Tried(found, r.Line, now)
	s.hostProbed(j, r, found, f, now)
	if j.outside() && !j.verdict().Avoided() && r.Listed != "" {
		j.lastErr = "" // mail does not wait for that host
	}
	// Mail without another way need not wait for its next retry if an address has been restored, or has become its last resort.
	changed := j.outside() && j.told.Avoided() != j.verdict().Avoided()
	opens := changed && slices.ContainsFunc(j.all(), func(a address) bool { return a.Recovery <= health.ByMessage })
	at := now
	if r.Failure != nil {
		at += firstRetry // link state may find it a better one
	}
	for _, l := range j.sortedLinks() {
		if early := r.Failure == nil && l.earlyAt != 0 || opens && l.retriesEarly(); early && l.nextTry > at {
			l.backoff.waitUntil(at)
			s.timers.set(&l.timer, at)
		}
	}
}

func (s *Scheduler) faultOfProbe(j *judged, failure *mail.Outcome) fault {
	l := &link{hop: j.hop, by: s.sender(j.hop), throttling: throttling{account: s.accountFor(j.hop)}}
	return l.connectionFault(failure)
}

// Probed takes the result of a probe that link state has asked for. failure is nil if it has passed.
func (s *Scheduler) Probed(h mail.Hop, failure *mail.Outcome, now int64) {
	s.holds.Probed(s.smartHost(&h, nil), failure == nil, now)
	j := s.judges[h.Connector]
	if j == nil { // A connector that has been down since the start has had no link. New mail needs its judge to ask for a probe.
		if j = s.judgeWithoutLink(h); j == nil {
			return
		}
		j.dropped = true
	}
	j.lastErr, j.askedAt = "", now
	if failure != nil {
		j.lastErr, j.spared = replyText(failure), !s.faultOfProbe(j, failure).mayHurry(failure)
	}
	j.dropped = j.dropped && failure != nil
	for _, a := range j.all() {
		switch {
		case a.Recovery <= health.ByMessage:
		case failure == nil: // another address may have answered, and a failed probe here asks link state for its next
			a.Hurry(max(now, a.FailedAt+redialPause))
		case a.Recovery == health.ByLogin:
			a.Postpone(now)
		}
	}
	s.publish(j)
}

// Hurry probes a degraded connector now, because an administrator wants its mail tried.
func (s *Scheduler) Hurry(connector mail.GUID, now int64) {
	if j := s.judges[connector]; j != nil {
		j.Hurry(now)
		for _, a := range j.all() {
			a.Hurry(now)
		}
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
		j.drop(now)
		s.publish(j)
		if !j.dropped {
			s.restored(connector, now)
		}
	}
}

func (j *judged) drop(now int64) {
	j.Drop(now)
	j.dropped = j.told.Avoided() || j.lastErr != ""
	clear(j.probes)
	for _, a := range append(j.unresolved[:], j.resolved...) {
		a.Restore()
		a.MovedAt = now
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
			l.judged, l.former, l.addresses = nil, true, newHosts()
			delete(j.links, l)
		}
	}
	s.DropVerdict(connector, now)
	s.timers.refill(&j.budget, now)
	j.resolved, j.deferring = nil, DeferringHost{}
}

// joinJudge lets the mail of a link count for the verdict on its connector.
func (cs *connections) joinJudge(l *link) {
	l.judged, l.former = cs.judgeOf(l.hop), false
	if l.judged != nil {
		l.judged.links[l], l.addresses = struct{}{}, l.judged.hosts
	} else {
		l.addresses = newHosts()
	}
}

// Warn records that another bridgehead has found the connector of a hop degraded.
func (s *Scheduler) Warn(h mail.Hop, cause mail.Degradation, now int64) {
	j := s.judgeWithoutLink(h)
	if j == nil || s.closed {
		return
	}
	defer s.publish(j)
	if !j.outside() {
		j.Warned(now)
		return
	}
	if cause == mail.Mute && span(now-j.tookAt) > mail.HostPatience {
		j.muteAt = now
	}
	for _, a := range j.all() {
		if cause != mail.Deferring && j.LeastPause == 0 {
			a.Warned(now)
		}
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
	if l.judged == nil || l.judged.told.Cause != mail.OnTrial {
		return false
	}
	for c := range l.judged.conns {
		if len(c.underway) == 0 || c.bulk > 0 {
			continue
		}
		limit := firstHostLimit
		if t := &c.underway[0]; l.outside() && (t.entry.isNew() || t.progress.Ended) { // which gets its verdict by then
			limit = muteLimit
		}
		if span(now-c.underway[0].takenAt) < limit+2*time.Second {
			l.judged.gated = true
			return true
		}
	}
	return false
}
