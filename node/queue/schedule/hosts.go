package schedule

import (
	"maps"
	"math"
	"slices"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/health"
)

// address is an address outside the cluster with its health. rank is above 0 for a later entry of the smart hosts.
type address struct {
	mail.HostAddress
	*health.Record
	rank int
}

// host is the same for all addresses of one name.
func (a address) host() string { return a.Listed + " " + a.Name }

// hosts has the addresses of a judged connector, or else of one link.
type hosts struct {
	resolved []address
	// unresolved has one record for the whole hop. It counts while DNS fails, and for Microsoft Graph.
	unresolved [1]address
	// muteAt is when an address or another bridgehead has used up [mail.HostPatience] (Unix ms), and timeouts counts the addresses
	// that have timed out in a row. Without them, each would add its wait to the delay of the mail.
	muteAt   int64
	timeouts int
	failures int // new messages in a row that have failed
	budget   retryBudget
}

func newHosts() *hosts {
	h := &hosts{unresolved: [1]address{{Record: &health.Record{}}}}
	h.budget.timer = timer{index: -1, budget: &h.budget}
	return h
}

func (h *hosts) all() []address {
	if len(h.resolved) == 0 || h.unresolved[0].Failing() {
		return h.unresolved[:]
	}
	return h.resolved
}

// verdict is that of the healthiest address. Of suspended ones, the highest cause explains most.
func (h *hosts) verdict() (v health.Verdict) {
	for _, a := range h.all() {
		switch {
		case a.Cause == mail.Sound:
			return health.Verdict{}
		case v.Cause != mail.OnTrial && (a.Cause == mail.OnTrial || a.Cause > v.Cause):
			v = a.Verdict
		}
	}
	return v
}

// suspendHost suspends all addresses of one name.
func (h *hosts) suspendHost(at address, v health.Verdict, recovery health.Recovery, since, now int64) {
	for _, a := range append([]address{at}, h.resolved...) {
		if a.host() == at.host() {
			a.Suspend(v, recovery, since, now)
		}
	}
	at.FailedAt++ // so the others come first as a last resort
}

// candidates has the addresses that a connection may dial. It is zero unless the connection leads outside the cluster.
type candidates struct {
	at        address // the one in use
	addresses []address
	passed    []bool // marks those that it has dialled or must not dial
}

func (c *candidates) hasLaterHost() bool {
	return slices.ContainsFunc(c.addresses, func(a address) bool { return a.rank > c.at.rank })
}

// passLaterHosts rules out the backups of the address in use, or all addresses.
func (c *candidates) passLaterHosts(all bool) {
	for i, a := range c.addresses {
		c.passed[i] = c.passed[i] || a.rank > c.at.rank || all
	}
}

// hasAddress reports whether the connection leads outside the cluster, so that failover applies to it.
func (c *candidates) hasAddress() bool { return c.at.Record != nil }

// Resolved implements [mail.Chooser].
func (s *Scheduler) Resolved(id ConnID, list []mail.HostAddress, now int64) bool {
	c := s.conns[id]
	if c == nil || !c.hasAddress() {
		return false
	}
	l := c.link
	c.addresses, c.passed = make([]address, len(list)), make([]bool, len(list))
	c.beginSession(now)
	for i, found := range list {
		a := address{HostAddress: found}
		if known := slices.IndexFunc(l.addresses.resolved, func(a address) bool { return a.HostAddress == found }); known >= 0 {
			a.Record = l.addresses.resolved[known].Record
		} else {
			a.Record = s.records.of(l.hop.ConnectorName + " " + a.host() + " " + a.Address)
			for _, old := range l.addresses.resolved { // a lockout concerns the whole name
				if old.host() == a.host() && (old.Recovery == health.ByLogin || old.Cause == mail.Forbidden) {
					a.Suspend(old.Verdict, old.Recovery, old.FailedAt, old.FailedAt)
				}
			}
		}
		if l.judged == nil {
			a.Lapse(now)
		}
		if l.toSmartHost() && len(l.hop.Options.Shares) == 0 {
			a.rank = max(slices.Index(l.hop.Hosts, a.Listed), 0)
		}
		c.addresses[i] = a
	}
	l.addresses.resolved = c.addresses
	l.addresses.unresolved[0].Restore()
	return true
}

// NextAddress implements [mail.Chooser].
func (s *Scheduler) NextAddress(id ConnID, failure *mail.Outcome, now int64) int {
	c := s.conns[id]
	if c == nil {
		return -1
	}
	l, e, first := c.link, c.dialsFor(), !slices.Contains(c.passed, true)
	if len(c.underway) > 0 && !first {
		e.failover.skip(c.at.Address)
	}
	if failure != nil {
		c.failedToOpen(failure, l.connectionFault(failure), now)
	}
	// Probes test a suspended smart host, so mail does only if it has no other.
	lastResort, best := l.judged == nil || l.addresses.verdict().Avoided(), -1
	for i, a := range c.addresses {
		spared := a.Avoided() && !first && (!lastResort || a.Recovery == health.ByLogin)
		if !c.passed[i] && !spared && (best < 0 || c.compare(e, a, c.addresses[best], now) < 0) {
			best = i
		}
	}
	if best >= 0 {
		c.at, c.passed[best], c.movedAt = c.addresses[best], true, now
		s.watchStall(c, now)
		s.publish(l.judged)
	} else {
		c.worked = false // if it has worked before, that was in an earlier session
	}
	return best
}

// dialsFor returns the message for which a connection is being opened, or nil.
func (c *conn) dialsFor() *entry {
	if len(c.underway) > 0 {
		return c.underway[0].entry
	}
	if e := c.meantFor; e != nil && e.state == waiting {
		return e
	}
	return c.link.head()
}

// failedToOpen holds a failed connection against its address.
func (c *conn) failedToOpen(o *mail.Outcome, f fault, now int64) {
	l := c.link
	v, since := health.Verdict{Cause: mail.Refusing, Reason: reasonOf(o)}, max(c.dialledAt, c.movedAt)
	if o.Reply != nil || span(now-since) < leastAckLimit { // only a timeout shows by itself that the failure lasts
		since = now
	}
	// A connection of another link may date from other credentials or TLS settings.
	ofSettings := f.step == nextHost || o.Status.Subject == mail.StatusNoPermission.Subject && !Broken(*o)
	switch {
	case f.step == stays || l.worksAt(c.at, c, ofSettings): // the host limits us, which is no reason for a backup
		c.passLaterHosts(f.step == nextHost)
	case c.at.MovedAt > since: // it has outlasted the fault
	case f.step == nextHost:
		l.addresses.suspendHost(c.at, v, health.ByLogin, now, now)
	case !l.demandsMore(o):
		c.at.Refused(v, f.recovery(o), since, now)
	}
}

// demandsMore reports whether a connection has failed on a demand for security that the connector's other mail does not make.
func (l *link) demandsMore(o *mail.Outcome) bool {
	ofSecurity := o != nil && o.Status.Subject == mail.StatusNoPermission.Subject && o.Status != statusCredentials && !Broken(*o)
	return ofSecurity && (l.hop.Options.RequireTLS || l.hop.Options.Stricter)
}

// worksAt reports whether a connection other than c is open to an address, and has not stalled.
func (l *link) worksAt(a address, c *conn, sameLink bool) bool {
	for o := range l.siblings {
		if sameLink && o.link != l {
			continue
		}
		stuck := len(o.underway) > 0 && (o.underway[0].progress.Connecting || o.told >= o.underway[0].movedAt)
		if works := o.opened && !stuck && !o.replaced; works && o != c && o.at.Record == a.Record {
			return true
		}
	}
	return false
}

// siblings yields the connections that share the addresses of a link.
func (l *link) siblings(yield func(*conn) bool) {
	if l.judged != nil {
		l.judged.conns(yield)
		return
	}
	maps.Values(l.conns)(yield)
}

// standing is 0 for an address that should get mail, and higher the worse it is as a last resort.
func (c *conn) standing(a address) health.Recovery {
	if a.Listed != "" && !c.link.configured() { // a smart host behind the MX hosts is only for those that do not answer
		return max(a.Recovery, health.ByMessage)
	}
	if a.Cause != mail.OnTrial {
		return a.Recovery
	}
	for o := range c.link.siblings {
		if o != c && o.at.Record == a.Record && len(o.underway) > 0 && o.underway[0].takenAt > a.FailedAt { // one message at a time tests it
			return health.ByMessage
		}
	}
	return 0
}

// compare orders two addresses for a message, which may be nil.
func (c *conn) compare(e *entry, a, b address, now int64) int {
	place := func(a address) []int64 {
		var barred, spared, failedAt int64
		if e != nil && !c.link.mayTry(e.failover, a) {
			barred = 1
		}
		if a.isSpared(e, now) {
			spared = 1
		}
		if a.Listed != "" && !c.link.configured() {
			failedAt = math.MaxInt64
		} else if a.Avoided() || e != nil && !e.isNew() { // so retries reach a third address
			failedAt = a.FailedAt
		}
		return []int64{barred, int64(c.standing(a)), spared, int64(a.rank), failedAt}
	}
	return slices.Compare(place(a), place(b))
}

// needsRedial reports whether a message should go to another address than that of the connection.
func (c *conn) needsRedial(e *entry, now int64) bool {
	l := c.link
	if c.addresses == nil {
		return false
	}
	barred, unwell := !l.mayTry(e.failover, c.at), c.standing(c.at) > 0
	return slices.ContainsFunc(l.addresses.resolved, func(a address) bool {
		better := (unwell || a.rank < c.at.rank) && !a.Failing() && c.standing(a) == 0 && !a.isSpared(e, now)
		return (barred || better) && a.Record != c.at.Record && l.mayTry(e.failover, a)
	})
}

// hasHealthyAddress reports whether the address of a connection is suspended, and one that it has not tried is not. A message
// returns to an address at which it has failed only after the full wait for a mute one.
func (c *conn) hasHealthyAddress(now int64) bool {
	if !c.hasAddress() || !c.at.Avoided() {
		return false
	}
	e := c.dialsFor()
	anyWillDo := e == nil || c.at.Cause != mail.Mute || span(now-c.movedAt) >= muteLimit
	for i, a := range c.addresses {
		if untried := !c.passed[i] || a.FailedAt == 0 && c.opened; untried && !a.Avoided() && (anyWillDo || c.link.mayTry(e.failover, a)) {
			return true
		}
	}
	return false
}

// backup says whether the connection stands in for earlier smart hosts. They count as down only if none can be asked at all.
func (c *candidates) backup() mail.Backup {
	switch {
	case c.at.rank == 0:
		return mail.NoBackup
	case slices.ContainsFunc(c.addresses, func(a address) bool {
		return a.rank < c.at.rank && (a.Recovery <= health.ByMessage || a.Cause == mail.Lossy)
	}):
		return mail.BackupOfFailing
	}
	return mail.BackupOfDown
}
