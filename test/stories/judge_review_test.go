package stories

import (
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// knownDown is when link state has learnt that a host refuses connections, if mail has tried it.
const knownDown = 4 * time.Minute

var announcement = regexp.MustCompile(`(?:sends?|redirects|releases) (?:about |at least )?(\d+) queued messages? (.*?)(?: instead of | if |, such as |$)`)

// announced counts the messages that a review sends to a host.
func announced(review []string, host string) (n int) {
	names := []string{"SMTPConnector/" + host, "the host " + host}
	switch host {
	case mxHost:
		names = []string{"SMTPConnector/" + byDNS, "directly"}
	case tester:
		names = []string{tester}
	}
	for _, text := range review {
		if m := announcement.FindStringSubmatch(text); m != nil && slices.ContainsFunc(names, func(name string) bool { return strings.Contains(m[2], name) }) {
			count, _ := strconv.Atoi(m[1])
			n += count
		}
	}
	return n
}

// judgeReviews compares the review of each change with the queued messages that hosts then got only because of it. A review cannot
// know which hosts will fail later, so it may name any exit that the change has opened.
func (b *logbook) judgeReviews() (breaches []*breach) {
	journeys := b.journeys()
	for i, s := range b.scenes {
		if !s.changes || s.farStopped {
			continue
		}
		moved := map[string][]string{} // the messages, by the list of their new exits
		for _, j := range journeys {
			if exits := strings.Join(j.newExits(i), " "); exits != "" && !slices.Contains(moved[exits], j.message) {
				moved[exits] = append(moved[exits], j.message)
			}
		}
		for _, exits := range slices.Sorted(maps.Keys(moved)) {
			count := 0
			for host := range strings.FieldsSeq(exits) {
				count += announced(s.review, host)
			}
			if count < len(moved[exits]) {
				breaches = append(breaches, breachf("not announced", "at %s, %q moves %v to [%s], and the review announces %d",
					b.clock(s.at), s.line, moved[exits], exits, count))
			}
		}
	}
	return breaches
}

// newExits returns the hosts that the review of a change may name for the parcel, or nil if the hosts have not seen it move.
func (j journey) newExits(change int) (hosts []string) {
	before, after := &j.scenes[change-1], &j.scenes[change]
	until := j.end
	if next := slices.IndexFunc(j.scenes[change+1:], func(s scene) bool { return s.changes || s.redirect != nil || s.resends }); next >= 0 {
		until = j.scenes[change+1+next].at
	}
	first := slices.IndexFunc(j.seen, func(s sighting) bool { return s.accepted && s.began.After(after.at) && s.began.Before(until) })
	// Mail that is on its way between nodes, or that the last change has yet to move, is in no queue that the review could read.
	if first < 0 || !j.queuedAt(after.at) || after.at.Sub(before.at) < takesEffect || j.orders(after.at) != nil {
		return nil
	}
	arrival, was := j.seen[first], j.addresses(&before.situation, after.at)
	p := j.as(arrival.to)
	if !slices.ContainsFunc(was, func(form parcel) bool { return form.to == p.to }) {
		return []string{p.to}
	}
	if len(was) > 1 {
		return nil
	}
	p = was[0]
	old := before.passage(p).gates
	hadIt := func(host string) bool { return slices.ContainsFunc(old, func(g gate) bool { return g.host == host }) }
	if hadIt(arrival.host) && !j.losesItsHost(change) {
		return nil
	}
	for _, g := range after.passage(p).gates {
		switch {
		case g.drained:
		case !hadIt(g.host) || j.losesItsHost(change):
			hosts = append(hosts, g.host)
		case hosts == nil && !j.isKnownDown(g.host, after.at): // The parcel stays for now, and fails over later.
			return nil
		}
	}
	return hosts
}

// losesItsHost reports whether a change closes the exit whose host has just told the parcel to wait.
func (j journey) losesItsHost(change int) bool {
	s := &j.scenes[change]
	var last sighting
	for _, seen := range j.seen {
		if seen.at.Before(s.at) {
			last = seen
		}
	}
	if last.host == "" {
		return false
	}
	p := j.as(last.to)
	isOpen := func(g gate) bool { return g.host == last.host && !g.drained }
	waitsThere := func(s scene) bool {
		gates := s.passage(p).gates
		return s.troubles[last.host] == greylists && len(gates) > 0 && isOpen(gates[0]) && !s.farStopped
	}
	since := j.during(last.began, j.scenes[change-1].at)
	return every(since, waitsThere) && !slices.ContainsFunc(s.passage(p).gates, isOpen)
}

// isKnownDown reports whether a smart host has refused the parcel's connections for so long that link state must have it.
func (j journey) isKnownDown(host string, at time.Time) bool {
	since := at.Add(-knownDown)
	return host != mxHost && j.queuedAt(since) && every(j.during(since, at.Add(-1)), func(s scene) bool {
		gates := s.passage(j.parcel).gates
		tries := len(gates) > 0 && gates[0].host == host && !gates[0].drained && !s.queuesFrozen && !s.messagesFrozen && !s.farStopped
		return tries && s.troubles[host] == hostStops && !strings.HasPrefix(s.line, "restart")
	})
}
