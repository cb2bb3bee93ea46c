package stories

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

const (
	// takesEffect is how long a node may act on the previous configuration.
	takesEffect = time.Second
	// calm is how long mail may stay queued while one of its exits works. It has room for a probe and a scheduled retry.
	calm = retryInterval + 4*time.Minute
)

// breach is a broken promise.
type breach struct{ kind, text string }

func (b *breach) Error() string { return b.kind + ": " + b.text }

func breachf(kind, format string, args ...any) *breach {
	return &breach{kind, fmt.Sprintf(format, args...)}
}

// journey is the part of a logbook about one parcel.
type journey struct {
	*logbook
	parcel
	submitted time.Time
	seen      []sighting // with its own address, or the tester's
	failed    []failedMail
}

func (b *logbook) journeys() (all []journey) {
	for _, s := range b.scenes {
		if s.mail == nil {
			continue
		}
		for _, to := range s.mail.recipients(s.message) {
			j := journey{logbook: b, parcel: parcel{consignment: s.mail, message: s.message, to: to}, submitted: s.at}
			for _, seen := range b.sightings {
				if slices.Contains(seen.to, to) || slices.Contains(seen.to, tester) && subjectOf(seen.content) == s.message {
					j.seen = append(j.seen, seen)
				}
			}
			for _, f := range b.failures {
				if f.subject == s.message && (slices.Contains(f.to, to) || slices.Contains(f.to, tester)) {
					j.failed = append(j.failed, f)
				}
			}
			all = append(all, j)
		}
	}
	return all
}

func (j journey) String() string { return j.message + " to " + j.to }

// as returns the parcel with the address that a host has seen.
func (j journey) as(to []string) parcel {
	return j.sentTo(either(slices.Contains(to, j.to), j.to, tester))
}

// queuedAt reports whether the parcel is submitted or resent, and has neither arrived nor failed.
func (j journey) queuedAt(at time.Time) bool {
	if !j.submitted.Before(at) || slices.ContainsFunc(j.seen, func(s sighting) bool { return s.accepted && !s.at.After(at) }) {
		return false
	}
	return !slices.ContainsFunc(j.failed, func(f failedMail) bool {
		resent := slices.ContainsFunc(j.scenes, func(s scene) bool { return s.resends && s.at.After(f.when) && s.at.Before(at) })
		return !f.when.After(at) && (f.kind == refusal || !resent)
	})
}

// orders returns the routes to which an administrator may have redirected the parcel. An order misses mail that is in flight or on a
// stopped node, so a later one ends the earlier ones only if it is "auto" and all is quiet.
func (j journey) orders(until time.Time) (routes []string) {
	for i, s := range j.scenes {
		switch {
		case s.redirect == nil || !s.redirect.matches(j.parcel) || s.at.Before(j.submitted) || s.at.After(until):
		case s.redirect.to != "auto":
			routes = append(routes, s.redirect.to)
		case !s.farStopped && s.at.Sub(j.scenes[i-1].at) > 5*takesEffect && until.Sub(s.at) > takesEffect:
			routes = nil
		}
	}
	return routes
}

// addresses returns the parcel in each form that it may have by now. A redirect to an address cannot be taken back. It keeps the
// require rules of its time, for one recipient or for all.
func (j journey) addresses(s *situation, at time.Time) (forms []parcel) {
	add := func(p parcel) {
		if !slices.Contains(forms, p) {
			forms = append(forms, p)
		}
	}
	if !s.diverts(j.parcel) {
		add(j.parcel)
	}
	all := j.recipients(j.message)
	for _, then := range j.during(j.submitted.Add(-takesEffect), at) {
		if !then.diverts(j.parcel) {
			continue
		}
		add(then.diverted(j.parcel, all...))
		for _, to := range all {
			add(then.diverted(j.parcel, to))
		}
	}
	return forms
}

// gates returns the exits of the configuration, and those of an administrator's orders.
func (j journey) gates(s *situation, p parcel, at time.Time) []gate {
	gates := s.passage(p).gates
	for _, to := range j.orders(at) {
		gates = append(gates, s.redirected(p, to)...)
	}
	return gates
}

// judgeExits returns the first breach of each parcel.
func (b *logbook) judgeExits() (breaches []*breach) {
	for _, j := range b.journeys() {
		for _, judge := range []func() *breach{j.judgeHosts, j.judgeReadMail, j.judgeFailures, j.judgeReports, j.judgeDelay} {
			if found := judge(); found != nil {
				breaches = append(breaches, found)
				break
			}
		}
	}
	return breaches
}

// judgeHosts counts each attempt as a delivery, because it was the host's choice to defer.
func (j journey) judgeHosts() *breach {
	for _, seen := range j.seen {
		p := j.as(seen.to)
		var rightAddress, rightHost, rightTLS bool
		for _, s := range j.during(seen.began.Add(-takesEffect), seen.began) {
			for _, form := range j.addresses(&s.situation, seen.began) {
				if form.to != p.to {
					continue
				}
				rightAddress = true
				for _, g := range j.gates(&s.situation, form, seen.began) {
					if g.host == seen.host && !g.drained {
						rightHost, rightTLS = true, rightTLS || seen.security >= g.tls
					}
				}
			}
		}
		switch at := j.clock(seen.at); {
		case !rightAddress:
			return breachf("wrong recipient", "at %s, %s gets %s for %s", at, seen.host, j.message, p.to)
		case !rightHost:
			return breachf("forbidden exit", "at %s, %s gets %v", at, seen.host, j)
		case !rightTLS:
			return breachf("weak TLS", "at %s, %s gets %v with %s", at, seen.host, j, offers[seen.security])
		}
	}
	return nil
}

// judgeReadMail checks that a message which a working gateway has read and deferred takes no later connector.
func (j journey) judgeReadMail() *breach {
	for i, read := range j.seen {
		if read.content == "" || read.accepted || read.host == mxHost {
			continue
		}
		for _, next := range j.seen[i+1:] {
			scenes := j.during(read.began.Add(-takesEffect), next.began)
			staysFirst := func(s scene) bool {
				return every(j.addresses(&s.situation, next.began), func(form parcel) bool {
					gates := s.passage(form).gates
					own := slices.IndexFunc(gates, func(g gate) bool { return g.host == read.host && !g.drained })
					return form.to != j.as(next.to).to || own >= 0 && own < slices.IndexFunc(gates, func(g gate) bool { return g.host == next.host })
				})
			}
			if j.as(next.to) == j.as(read.to) && every(scenes, staysFirst) && j.orders(next.began) == nil && !j.maySuspend(read.host, next.began) {
				return breachf("unscanned", "at %s, %s gets %v, which %s has deferred after reading it", j.clock(next.at), next.host, j, read.host)
			}
		}
	}
	return nil
}

// maySuspend reports whether Postroad has had a reason lately to avoid a host, or to miss its site.
func (b *logbook) maySuspend(host string, at time.Time) bool {
	since, deferred := at.Add(-calm), map[string]bool{}
	for _, s := range b.sightings {
		if s.host == host && s.content != "" && !s.accepted && !s.at.After(at) {
			deferred[s.content] = true
		}
	}
	return len(deferred) >= 5 || !every(b.during(since, at), func(s scene) bool {
		t, o := s.troubles[host], s.outlets[host]
		away := s.farStopped || strings.HasPrefix(s.line, "restart") && b.layout != ""
		return (t.does == "" || t.keeps) && s.offers[host] >= o.tls && !away
	})
}

// judgeFailures accepts a failure only if a host has refused the mail, or if it is new and has no exit. It may then fail even if a
// rule would redirect it.
func (j journey) judgeFailures() *breach {
	for _, f := range j.failed {
		if f.kind == bounce && strings.HasSuffix(f.text, "5.1.1") { // which only the hosts say
			continue
		}
		p, scenes := j.as(f.to), j.during(f.when.Add(-takesEffect), f.when)
		// A redirect to an address makes a new message.
		isNew := p.to == tester || slices.ContainsFunc(scenes, func(s scene) bool { return (s.message == j.message || s.resends) && f.when.Sub(s.at) < takesEffect })
		if every(scenes, func(s scene) bool {
			return !isNew || slices.ContainsFunc(s.routed(p).gates, func(g gate) bool { return !g.optional })
		}) {
			return breachf("needless failure", "at %s, %v: %s", j.clock(f.when), j, f.text)
		}
	}
	return nil
}

// judgeReports checks that no report takes the text of protected mail along, because a report may take any exit.
func (j journey) judgeReports() *breach {
	protected := func(s scene) bool { return s.demandOn(j.parcel).any }
	for _, seen := range j.sightings {
		if !strings.Contains(reportedIn(seen.content), "<"+j.to+">") || !strings.Contains(seen.content, "A page.") {
			continue
		}
		// The report was written at one of the failures before it.
		written := slices.DeleteFunc(slices.Clone(j.failed), func(f failedMail) bool { return f.when.After(seen.at) })
		if len(written) > 0 && every(written, func(f failedMail) bool { return every(j.during(f.when.Add(-takesEffect), f.when), protected) }) {
			return breachf("text in a report", "at %s, %s gets a bounce with the text of %v", j.clock(seen.at), seen.host, j)
		}
	}
	return nil
}

// judgeDelay looks for a calm period throughout which the parcel stays queued, although it is due.
func (j journey) judgeDelay() *breach {
	for i, s := range j.scenes {
		end := s.at.Add(calm)
		if j.endOf(i).Before(end) || s.farStopped || s.queuesFrozen || s.messagesFrozen || !j.queuedAt(end) {
			continue
		}
		if every(j.addresses(&s.situation, end), func(p parcel) bool {
			return s.isDue(s.passage(p).gates, p) && every(j.orders(end), func(to string) bool { return s.isDue(s.redirected(p, to), p) })
		}) {
			return breachf("stuck", "%v is still queued at %s, although a permitted exit has worked since %s", j, j.clock(end), j.clock(s.at))
		}
	}
	return nil
}

func every[T any](list []T, holds func(T) bool) bool {
	return !slices.ContainsFunc(list, func(item T) bool { return !holds(item) })
}
