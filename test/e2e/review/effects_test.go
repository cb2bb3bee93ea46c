//go:build integration

package review

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/postroad/postroad/store/directory"
)

// This file compares two observations.

// With the losses, these are the verbs of the warnings.
const (
	refuses   = "refuses"
	sends     = "sends"
	redirects = "redirects"
)

// affected has the clients, probes or messages that have met one effect, each with the evidence.
type affected[K comparable] struct {
	// certain must be announced. A review is also right to announce those in arguable.
	certain, arguable map[K]string
}

func (a *affected[K]) add(key K, certain bool, format string, args ...any) {
	if a.certain == nil {
		a.certain, a.arguable = map[K]string{}, map[K]string{}
	}
	a.arguable[key] = fmt.Sprintf(format, args...)
	if certain {
		a.certain[key] = a.arguable[key]
	}
}

// effects are the differences that a change has made.
type effects struct {
	// clients has addresses by verb.
	clients map[string]*affected[string]
	relay   affected[probe]
	// queued has entries by verb.
	queued map[string]*affected[entry]
	// moves has the old and the new place of each entry that was seen to move.
	moves map[entry][2]place
	// onHold has the entries that were queued before the change, and are on hold after it.
	onHold map[entry]string
}

func effectsOf(clients []client, before, after observation) effects {
	e := effects{
		clients: map[string]*affected[string]{refuses: {}, bounces: {}, discards: {}, holds: {}},
		queued:  map[string]*affected[entry]{sends: {}, redirects: {}, bounces: {}, discards: {}, holds: {}},
		moves:   map[entry][2]place{},
		onHold:  map[entry]string{},
	}
	for i, c := range clients {
		e.compareClient(c, before.outcomes[i], after.outcomes[i])
	}
	for p, was := range before.probes {
		e.compareProbe(p, was, after.probes[p])
	}
	for _, f := range after.failures {
		if _, wasQueued := before.queued[f.entry]; wasQueued {
			e.queued[f.loss].add(f.entry, true, "%s for %s", f.messageID, f.recipient)
		}
	}
	for key, was := range before.queued {
		if is, stays := after.queued[key]; stays {
			e.compareEntry(key, was, is)
		} else if !slices.ContainsFunc(after.failures, func(f failure) bool { return f.entry == key }) {
			e.queued[redirects].add(key, false, "%s for %s has gone to another address", was.messageID, key.recipient)
		}
	}
	return e
}

var (
	temporary = regexp.MustCompile(`^\w+: 4\d\d `)
	permanent = regexp.MustCompile(`^\w+: 5\d\d `)
)

// compareClient asks for no warning about a host of the Internet, of which no node keeps a record.
func (e *effects) compareClient(c client, was, is outcome) {
	wasAccepted, allAccepted := false, true
	for _, to := range c.to {
		wasAccepted = wasAccepted || accepted(was.replies[to])
		allAccepted = allAccepted && accepted(was.replies[to])
		if accepted(was.replies[to]) && !accepted(is.replies[to]) {
			// Mail that was lost anyway is no worse off.
			certain := was.recent && len(was.losses[bounces])+len(was.losses[discards]) == 0
			e.clients[refuses].add(c.address, certain, "%v gets %q", c, is.replies[to])
		}
		// A client keeps mail that is deferred, as by a milter that is down. It loses that mail to a refusal.
		if temporary.MatchString(was.replies[to]) && permanent.MatchString(is.replies[to]) {
			e.clients[refuses].add(c.address, false, "%v gets %q", c, is.replies[to])
		}
	}
	for loss, recipients := range is.losses {
		for _, to := range recipients {
			if wasAccepted && !slices.Contains(was.losses[loss], to) {
				e.clients[loss].add(c.address, was.recent && len(was.losses) == 0 && allAccepted, "%v", c)
			}
		}
	}
}

// untrusted matches the replies that a client gets because it has no right to relay. Other refusals, such as that of a
// mail rule, also hit a client that has the right.
var untrusted = regexp.MustCompile(`^connect: [^4]|Unable to relay|^\w+: 530 `)

// compareProbe asks for no warning if a client that may relay gets one more port.
func (e *effects) compareProbe(p probe, was, is []string) {
	mayHaveRight := func(reply string) bool { return !untrusted.MatchString(reply) }
	for i := range was {
		if !accepted(was[i]) && mayHaveRight(is[i]) && was[i] != is[i] {
			certain := !slices.ContainsFunc(was, mayHaveRight) && accepted(is[i])
			e.relay.add(p, certain, "%s to %s got %q, and gets %q", p.address, p.domain, was, is)
		}
	}
}

// excuseOwnDomains asks for no warning about a domain that a change makes the organisation's own. To accept its mail is no relaying.
func (e *effects) excuseOwnDomains(applied []*directory.Object) {
	for _, o := range applied {
		for _, own := range o.GetRecipientPolicy().GetDomains() {
			maps.DeleteFunc(e.relay.certain, func(p probe, _ string) bool { return p.domain == own.GetDomain() })
		}
	}
}

// testsSubject reports whether one of the objects is a rule that singles out urgent mail. Nodes record no headers, so
// the review assumes that such a rule lets a client's mail pass.
func testsSubject(objects []*directory.Object) bool {
	return slices.ContainsFunc(objects, func(o *directory.Object) bool {
		return strings.Contains(o.GetMailRule().GetMatch(), urgentSubject)
	})
}

// reachedContent reports whether a reply came late enough for a rule to have read the header.
func reachedContent(reply string) bool { return accepted(reply) || strings.HasPrefix(reply, "DATA: ") }

// excuseNewSubjectRule allows a warning of a loss that the new rule forestalls, because the client's message is urgent.
func (e *effects) excuseNewSubjectRule(clients []client, after observation) {
	for i, c := range clients {
		if c.subject != urgent || !slices.ContainsFunc(slices.Collect(maps.Values(after.outcomes[i].replies)), reachedContent) {
			continue
		}
		for _, loss := range []string{bounces, discards, holds} {
			e.clients[loss].add(c.address, false, "%v", c)
		}
	}
}

// excuseOldSubjectRule allows a warning about a client whose urgent message the old rule had stopped already.
func (e *effects) excuseOldSubjectRule(clients []client, before, after observation) {
	for i, c := range clients {
		if c.subject != urgent {
			continue
		}
		passed := outcome{replies: maps.Clone(before.outcomes[i].replies)}
		for to, reply := range passed.replies {
			if reachedContent(reply) {
				passed.replies[to] = "250"
			}
		}
		e.compareClient(c, passed, after.outcomes[i]) // passed.recent is false, so no warning is required.
	}
}

func (e *effects) compareEntry(key entry, was, is place) {
	evidence := fmt.Sprintf("for %s: %+v, then %+v", key.recipient, was, is)
	if is.held {
		e.onHold[key] = evidence
	}
	if was.held && is.held {
		// While outbound mail is disabled, the node releases no mail, so the test cannot see what follows the end of a hold.
		for _, a := range e.queued {
			a.add(key, false, "%s", evidence)
		}
		return
	}
	if is.held && !was.held || was.routed && !is.routed {
		e.queued[holds].add(key, !was.held, "%s", evidence)
	}
	if was.connector != is.connector || was.nextHop != is.nextHop || was.held != is.held {
		// Mail without a route names the connector that it waits for, if there is one.
		moved := was.connector != is.connector && (was.routed || was.connector != "")
		e.queued[sends].add(key, moved && is.routed && !is.held && !was.held, "%s", evidence)
		e.moves[key] = [2]place{was, is}
	}
}

// kinds names the effects that had to be announced.
func (e effects) kinds() (all []string) {
	for verb, a := range e.clients {
		if len(a.certain) > 0 {
			all = append(all, "clients: "+verb)
		}
	}
	for verb, a := range e.queued {
		if len(a.certain) > 0 {
			all = append(all, "queued: "+verb)
		}
	}
	if len(e.relay.certain) > 0 {
		all = append(all, "relay")
	}
	if len(all) == 0 {
		return []string{"none"}
	}
	return all
}

func evidenceOf[K comparable](m map[K]string) string {
	return strings.Join(slices.Sorted(maps.Values(m)), "\n      ")
}
