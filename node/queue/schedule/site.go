package schedule

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/postroad/postroad/node/mail"
)

// A site is all the links of a virtual server that lead to the same mail hosts. If there are site rules, a link first looks
// up the names of its hosts. The lookup is treated as a connection, so it is limited, watched and retried like one.
//
// A site is one more connection limit, which also counts as full during the pause between two messages. Links therefore wait
// for the message rate as they wait for a connection: in turn, with their mail still in its queues. The first message of a
// connection counts against the rate as soon as it is dialled or woken. Otherwise thousands of links would dial for a single
// turn.

// AnyMX is the pattern of the rule for hosts that no other rule names.
const AnyMX = "*"

// SiteRule limits the mail to a site. Zero fields set no limit.
type SiteRule struct {
	// MX is a host or "*.domain", in lower case. All matching hosts form one site. With AnyMX, each set of hosts is a site of its own.
	MX          string
	Connections int
	PerHour     int   // messages per hour
	Bandwidth   int64 // octets a second
}

func (r SiteRule) matches(host string) bool {
	if suffix, wild := strings.CutPrefix(r.MX, "*"); wild {
		return strings.HasSuffix(host, suffix)
	}
	return host == r.MX
}

// ruleFor finds the most specific rule that matches one of the hosts.
func ruleFor(rules []SiteRule, hosts []string) (best SiteRule, ok bool) {
	for _, r := range rules {
		switch {
		case !slices.ContainsFunc(hosts, r.matches):
		case !strings.HasPrefix(r.MX, "*"):
			return r, true
		case len(r.MX) > len(best.MX):
			best, ok = r, true
		}
	}
	return best, ok
}

const (
	// hostsFor is how long (ms) a link keeps the names of its hosts from one connection to the next.
	hostsFor = int64(5 * time.Minute / time.Millisecond)
	// lingerFor is how long (ms) a connection may stay open to wait for the end of its site's pause.
	lingerFor = int64(5 * time.Second / time.Millisecond)
)

type site struct {
	throttle
	name     string
	rule     SiteRule
	by       *sender
	messages budget
	slowdown slowdown
	timer    timer // ends the pause between two messages
	// account is set, and by is not, if the site stands for an account at a provider.
	account *account
}

// hostNames is the result of a link's lookup.
type hostNames struct {
	names []string // sorted; nil before the lookup
	at    int64    // Unix ms
}

func (h *hostNames) set(names []string, now int64) {
	h.names, h.at = slices.Compact(slices.Sorted(slices.Values(names))), now
}

func (h *hostNames) outdated(now int64) bool { return now-h.at >= hostsFor }

func (h *hostNames) forget() { h.names = nil }

// needsLookup reports whether a link must find out its hosts before it dials.
func (l *link) needsLookup() bool {
	return len(l.by.Sites) > 0 && l.lookedUp.names == nil && l.verdict == nil && (l.hop.Kind == mail.HopMX || l.hop.Kind == mail.HopSmartHost)
}

// sends reports whether the link's next connection will really send mail, rather than look up hosts or apply a verdict.
func (l *link) sends() bool { return l.verdict == nil && !l.needsLookup() }

// pausedBy returns the link's site or account if that is paused, or else nil.
func (l *link) pausedBy() *site {
	for st := range l.sites {
		if st.limit.paused && l.sends() {
			return st
		}
	}
	return nil
}

func (l *link) paused() bool { return l.pausedBy() != nil }

// paused reports whether the connection has to wait for its site's next message.
func (c *conn) paused() bool { return c.link.paused() && !c.paid && !c.handedOver }

// miscounted reports whether a connection was opened under other rules, and so is not counted in a limit that now applies to its link.
func (c *conn) miscounted() bool {
	l := c.link
	return !c.handedOver && (c.throttling != l.throttling || l.needsLookup())
}

// siteOf finds or makes the site of a link; nil: no rule is for its hosts.
func (s *Scheduler) siteOf(l *link, now int64) *site {
	rule, ok := ruleFor(l.by.Sites, l.lookedUp.names)
	if !ok {
		return nil
	}
	name := rule.MX
	if name == AnyMX {
		name = strings.Join(l.lookedUp.names, ",")
	}
	key := rule.MX + " " + name
	st := l.by.sites[key]
	if st == nil {
		st = &site{name: name, rule: rule, by: l.by}
		st.timer = timer{index: -1, site: st}
		l.by.sites[key] = st
		s.applyRule(st, now)
	}
	return st
}

// noteHosts stores the result of a lookup. When a link's last connection ends, it drops names that may be outdated, because
// a lookup at the link's next turn would cost it that turn.
func (s *Scheduler) noteHosts(c *conn, end Ending, now int64) {
	l := c.link
	switch {
	case len(end.Hosts) > 0:
		l.lookedUp.set(end.Hosts, now)
		l.site = s.siteOf(l, now)
	case c.lookup:
		l.lastTry = now
	case len(l.conns) == 0 && (end.Err != "" || l.lookedUp.outdated(now)):
		l.lookedUp.forget()
	}
}

// perHour returns the current message rate, or 0 for no limit.
func (st *site) perHour() int { return st.slowdown.rate(st.rule.PerHour) }

// interval is the time between two messages.
func (st *site) interval() time.Duration {
	if n := st.perHour(); n > 0 {
		return time.Hour / time.Duration(n)
	}
	return 0
}

// applyRule sets the limits of a site from its rule and from how far it is slowed.
func (s *Scheduler) applyRule(st *site, now int64) {
	most := st.rule.Connections
	if most == 0 && st.account == nil {
		// Hosts that hang must leave connections for other sites.
		most = min(st.by.Limits.PerDomain, (lesser(st.by.all.max, s.node.max)+1)/2)
	}
	st.set(st.rule.Bandwidth, st.slowdown.connections(most))
	st.messages.owesAtMost(st.interval(), now)
	if st.limit.paused {
		s.pause(st, now)
	}
}

// pay counts a message of a link against the rates of its sites.
func (p *policies) pay(l *link, now int64) (paid bool) {
	for st := range l.sites {
		if paid = l.sends(); !paid {
			break
		}
		if st.account != nil {
			st.rule.PerHour = 60 * st.account.rate(now)
		}
		st.slowdown.count(now)
		st.messages.spend(st.interval(), now)
		if st.messages.free() > now {
			p.pause(st, now)
		}
	}
	return paid
}

func (p *policies) pause(st *site, now int64) {
	st.limit.paused = true
	until := now
	if st.account != nil {
		until = st.account.free(now)
	}
	p.timers.set(&st.timer, max(st.messages.free(), until))
}

// resume ends the pause of a site. The next message goes to a link without a connection, or else to the longest-waiting link
// with an idle connection, or else to a link that wants a further connection.
func (s *Scheduler) resume(st *site, now int64) {
	if st.account != nil && st.account.hindrance(now) != unhindered {
		s.pause(st, now)
		return
	}
	b := &st.limit
	b.paused = false
	if b.unserved > 0 {
		s.serveWaitLists([]*connLimit{b}, now)
	}
	for !b.paused && b.asleep > 0 {
		var next *link
		for _, l := range b.waitList {
			if l.sleeper(now) != nil && (next == nil || l.arrival < next.arrival) {
				next = l
			}
		}
		if next == nil {
			break
		}
		next = b.nextLink(next, func(l *link) bool { return l.sleeper(now) != nil }, now)
		s.leaveWaitList(next)
		s.connect(next, now)
	}
	s.serveWaitLists([]*connLimit{b}, now)
}

// allSites lists the sites in a fixed order.
func (p *policies) allSites() (all []*site) {
	for _, g := range sortedGUIDs(p.by) {
		sites := p.by[g].sites
		for _, k := range slices.Sorted(maps.Keys(sites)) {
			all = append(all, sites[k])
		}
	}
	return all
}

// setThrottles applies new site rules and bandwidths. A site whose rule still exists keeps its usage and its slowdown.
func (s *Scheduler) setThrottles(now int64) {
	s.setShapers()
	s.setAccounts(now)
	for _, st := range s.allSites() {
		if i := slices.IndexFunc(st.by.Sites, func(r SiteRule) bool { return r.MX == st.rule.MX }); i >= 0 {
			st.rule = st.by.Sites[i]
			s.applyRule(st, now)
		} else {
			s.dropSite(st)
		}
	}
	for _, k := range slices.Sorted(maps.Keys(s.links)) {
		l := s.links[k]
		if t := (throttling{s.siteOf(l, now), s.accountFor(l.hop), s.shapers[l.hop.Connector]}); t != l.throttling {
			s.leaveWaitList(l)
			l.throttling = t
		}
		for _, c := range slices.Clone(l.asleep) {
			if c.miscounted() {
				s.hangUp(c)
			}
		}
	}
}

func (p *policies) dropSite(st *site) {
	p.timers.set(&st.timer, 0)
	delete(st.by.sites, st.rule.MX+" "+st.name)
}

// sweepSites ends outdated slowdowns, and drops sites that are unused, not paused and not slowed.
func (s *Scheduler) sweepSites(now int64) {
	used := map[*site]bool{}
	for _, l := range s.links {
		used[l.site] = true
	}
	for _, st := range s.allSites() {
		if st.slowdown.lapse(now) {
			s.changeSpeed(st, true, now)
		}
		if !used[st] && !st.limit.paused && st.slowdown.steps == 0 {
			s.dropSite(st)
		}
	}
}

// awaitedSite returns the site that a link waits for, or nil.
func (l *link) awaitedSite() *site {
	for st := range l.sites {
		if l.waitsAt == &st.limit {
			return st
		}
	}
	return nil
}

// waitText says which of the site's limits is reached.
func (st *site) waitText(now int64) string {
	switch a := st.account; {
	case a != nil && st.limit.paused:
		return a.waitText(st.timer.at, now)
	case a != nil:
		return fmt.Sprintf("a free connection: all %d that this server may open with %s are in use", st.limit.max, st.name)
	case st.limit.paused:
		return fmt.Sprintf("its turn at site %s (messages an hour: %d)", st.name, st.perHour())
	}
	return fmt.Sprintf("a free connection: all %d to site %s are in use", st.limit.max, st.name)
}

// SiteInfo is a site as an operator sees it.
type SiteInfo struct {
	Name string
	Rule string // the MX pattern of its rule
	// Connections and PerHour are the current limits. A PerHour of 0 means no limit.
	Connections, PerHour int
	Slowed               int    // how often the limits were halved
	SlowedBy             string // the latest reply that asked us to slow down
	Waiting              int    // links that are waiting for the site
}

func (st *site) info() SiteInfo {
	return SiteInfo{
		Name: st.name, Rule: st.rule.MX, Connections: st.limit.max, PerHour: st.perHour(),
		Slowed: st.slowdown.steps, SlowedBy: st.slowdown.reason, Waiting: len(st.limit.waitList),
	}
}

// Sites describes the sites that have mail or are slowed.
func (p *policies) Sites() (all []SiteInfo) {
	for _, st := range p.allSites() {
		all = append(all, st.info())
	}
	return all
}

// explain adds the site, and any slowdown, to the description of a queue.
func (st *site) explain(i *Info) {
	info := st.info()
	i.Site = &info
	if info.Slowed == 0 {
		return
	}
	if i.WaitingFor != "" {
		i.WaitingFor += "; "
	}
	if st.account == nil {
		i.WaitingFor += "site "
	}
	i.WaitingFor += fmt.Sprintf("%s is slowed to 1/%d (messages an hour: %d, connections: %d)", info.Name, 1<<info.Slowed, info.PerHour, info.Connections)
	if i.LastError == "" {
		i.WaitingFor += " by " + info.SlowedBy
	}
}
