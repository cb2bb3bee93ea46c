package linkstate

import (
	"slices"
	"time"
)

// link is the state of one connector over which this server sends. A glitch is a failure that further
// attempts have not confirmed yet.
//
//	up ──failure──> glitch ──GlitchRetries more, GlitchInterval apart──> down
//	 ^                 │                                                  │
//	 └────success──────┴──────────success (mail or probe)─────────────────┘
//
// A link that flaps is suppressed: see [Damping]. It is still probed and its flaps are counted, but it
// stays down in this server's record until the suppression ends.
//
// The first failure is enough if there is a second, independent sign: the gossip stream to the remote
// bridgehead is broken, or another bridgehead reports the connector down.
//
// When one bridgehead reports a change, the others probe at once. A link that has gone down is first
// probed after GlitchInterval. The pause then doubles up to ProbeInterval.
//
// A connector can wait for its schedule to open, or for the far end to fetch its mail. It then keeps its
// state. It is not probed unless Detection.IdleProbe is set, because a probe is a connection that the
// schedule forbids.
type link struct {
	info ConnectorInfo

	down   bool // the published state, like since and reason
	since  int64
	reason string

	maxSize     int64 // see ConnectorState.MaxSize
	degradation degradation

	works   bool          // the result of connections; a suppressed link can work and be down
	fails   int           // the failures in a row during a glitch
	counted time.Time     // when the last of them was counted
	tried   time.Time     // when its attempt began
	used    time.Time     // the start of the idle time: the last result, or the end of a wait
	next    time.Time     // next probe; zero: none is due
	pause   time.Duration // between probes while it does not work; it grows
	probing bool          // a probe is out, its result not yet in
	begun   time.Time     // when the last probe began
	broken  bool          // gossip with the remote end was lost, and no connection has worked since
	warned  bool          // another bridgehead says that it is down, and no connection has worked since
	waiting bool
	flaps   flaps
}

func newLink(c ConnectorInfo, now time.Time) *link {
	return &link{info: c, works: true, since: now.UnixMilli(), used: now}
}

func (l *link) state() ConnectorState {
	return l.degrade(ConnectorState{
		Connector: l.info.GUID, Down: l.down, Since: l.since, Reason: l.reason, SuppressedUntil: l.flaps.millis(),
		MaxSize: l.maxSize,
	})
}

// only returns the remote bridgehead if there is exactly one, and otherwise zero.
func (l *link) only() GUID {
	if len(l.info.Remote) == 1 {
		return l.info.Remote[0]
	}
	return GUID{}
}

func (m *Machine) link(connector GUID) *link {
	i, ok := slices.BinarySearchFunc(m.links, connector, func(l *link, g GUID) int { return l.info.GUID.Compare(g) })
	if !ok {
		return nil
	}
	return m.links[i]
}

// LinkResult takes the result of a connection over a connector. For a Probe, prefer [Machine.ProbeResult].
// The result is ignored unless this server sends over the connector.
func (m *Machine) LinkResult(connector GUID, ok bool, reason string, now time.Time) []Effect {
	return m.result(connector, ok, reason, time.Time{}, now)
}

// ProbeResult takes the result of a Probe. The glitch interval counts from the start of the probe, so the
// next probe follows at once if this one took long to fail.
func (m *Machine) ProbeResult(connector GUID, ok bool, reason string, now time.Time) []Effect {
	l := m.link(connector)
	if l == nil {
		return nil
	}
	if l.waiting && !ok && l.info.Detection.IdleProbe <= 0 {
		l.probing = false // a waiting connector keeps its state
		return nil
	}
	return m.result(connector, ok, reason, l.begun, now)
}

func (m *Machine) result(connector GUID, ok bool, reason string, began, now time.Time) []Effect {
	l := m.link(connector)
	if l == nil {
		return nil
	}
	l.probing = false
	if ok {
		l.succeed(now)
	} else {
		l.fail(reason, began, now)
	}
	m.publish(now)
	m.tickLink(l, now)
	return m.flush()
}

// Look probes a connector now. The runner calls it on a hint that proves nothing, such as a stalled
// connection, or one of several remote bridgeheads that fails or returns.
func (m *Machine) Look(connector GUID, now time.Time) []Effect {
	if l := m.link(connector); l != nil && !l.info.Detection.SuppressStateChanges {
		m.probe(l, now)
	}
	return m.flush()
}

// SetMaxSize publishes the size limit that the hosts behind a connector announce; 0 withdraws it.
// It is ignored unless this server is a bridgehead of the connector.
func (m *Machine) SetMaxSize(connector GUID, size int64, now time.Time) []Effect {
	if l := m.link(connector); l != nil && l.maxSize != size {
		l.maxSize = size
		m.publish(now)
	}
	return m.flush()
}

func (l *link) succeed(now time.Time) {
	l.fails = 0
	l.next = time.Time{}
	l.broken = false
	l.warned = false
	l.works, l.used = true, now
	switch {
	case l.down && l.flaps.suppressed(now):
		l.next = now.Add(min(l.info.Detection.ProbeInterval, l.flaps.until.Sub(now)))
	case l.down:
		l.rise(now)
	}
}

func (l *link) rise(now time.Time) {
	l.works = true
	l.down = false
	l.since = now.UnixMilli()
	l.reason = ""
	l.flaps.free()
}

// fail counts a failure. began is when the attempt began; zero: not known.
func (l *link) fail(reason string, began, now time.Time) {
	d := l.info.Detection
	l.used = now
	sure := l.broken || l.warned
	switch {
	case d.SuppressStateChanges:
		return
	case !l.works:
		// The first reason stays, because a new text would flood a record through the organisation.
		if l.next.IsZero() {
			l.next = now.Add(l.pause)
		}
		return
	case l.fails > 0 && !sure && !l.isNewFailure(began, now):
		return // many connections that fail together are one failure
	}
	if began.IsZero() {
		began = now
	}
	l.fails++
	l.counted, l.tried = now, began
	if !sure && l.fails <= d.GlitchRetries {
		l.next = later(now, began.Add(d.GlitchInterval))
		return
	}
	l.fails = 0
	l.works = false
	l.pause = min(d.GlitchInterval, d.ProbeInterval)
	l.next = now.Add(l.pause)
	l.flaps.note(d.Damping, now)
	if !l.down {
		l.down, l.degradation = true, degradation{}
		l.since = now.UnixMilli()
		l.reason = Brief(reason)
		l.flaps.publish()
	}
}

// isNewFailure reports whether a failure counts. Attempts count only if they begin GlitchInterval apart,
// so that parallel connections do not count one outage several times.
func (l *link) isNewFailure(began, now time.Time) bool {
	if began.IsZero() {
		return now.Sub(l.counted) >= l.info.Detection.GlitchInterval
	}
	return began.Sub(l.tried) >= l.info.Detection.GlitchInterval
}

func (m *Machine) tickLink(l *link, now time.Time) {
	if l.down && l.flaps.overdue(now) {
		l.flaps.publish()
		m.publish(now)
	}
	if !l.due(now) {
		return
	}
	wait := l.info.Detection.ProbeInterval
	if !l.works {
		l.pause = min(2*max(l.pause, l.info.Detection.GlitchInterval), wait)
		wait = l.pause
	}
	// Spread by a tenth, so that probes of many bridgeheads do not march in step.
	l.next = now.Add(wait + time.Duration(m.random(int(wait/10))))
	m.probe(l, now)
}

// due says whether it is time for a probe.
func (l *link) due(now time.Time) bool {
	idle := l.info.Detection.IdleProbe
	switch {
	case l.probing, l.info.Detection.SuppressStateChanges:
		return false
	case !l.next.IsZero():
		return !now.Before(l.next)
	}
	return idle > 0 && now.Sub(l.used) >= idle
}

// probe starts a probe, unless one is running or the connector waits.
func (m *Machine) probe(l *link, now time.Time) {
	if l.probing || l.waiting && l.info.Detection.IdleProbe <= 0 {
		return
	}
	l.probing, l.begun = true, now
	m.emit(Probe{l.info.GUID, l.only()})
}

// SetWaiting names all connectors that now wait for their schedule, or for the far end to fetch mail. A
// link that does not work is probed when its wait ends.
func (m *Machine) SetWaiting(connectors []GUID, now time.Time) []Effect {
	m.waiting = slices.Clone(connectors)
	for _, l := range m.links {
		m.setWaiting(l, now)
	}
	return m.flush()
}

func (m *Machine) setWaiting(l *link, now time.Time) {
	waited := l.waiting
	l.waiting = slices.Contains(m.waiting, l.info.GUID)
	if l.waiting == waited {
		return
	}
	l.used = now // a link that could not be used was not idle
	if !l.waiting && !l.works {
		l.next = now
	}
}

func (m *Machine) random(n int) int {
	if n <= 0 || m.conf.Random == nil {
		return 0
	}
	return m.conf.Random(n)
}

// remoteLost probes a link at once when the last gossip stream to its remote bridgeheads has broken.
func (m *Machine) remoteLost(l *link, server GUID, now time.Time) {
	if !slices.Contains(l.info.Remote, server) || slices.ContainsFunc(l.info.Remote, m.connected) {
		return
	}
	l.broken = true
	if l.works {
		m.probe(l, now)
	}
}

// remoteReached probes a failing link when a gossip stream to a remote bridgehead opens, because mail may
// work again too.
func (m *Machine) remoteReached(l *link, server GUID, now time.Time) {
	if !slices.Contains(l.info.Remote, server) {
		return
	}
	l.broken = false
	if !l.works || l.fails > 0 {
		m.probe(l, now)
	}
}

// noteLinks probes our links whose state another bridgehead has just changed to the opposite of ours.
func (m *Machine) noteLinks(before, after *Record, now time.Time) {
	for _, l := range m.links {
		is, said := after.Connector(l.info.GUID)
		was, _ := before.Connector(l.info.GUID)
		if !said || is.IsDown() == was.IsDown() || l.info.Detection.SuppressStateChanges {
			continue
		}
		l.warned = is.IsDown()
		if l.works == is.IsDown() {
			m.probe(l, now)
		}
	}
}

func (m *Machine) connected(server GUID) bool {
	p := m.peer(server)
	return p != nil && p.connected
}
