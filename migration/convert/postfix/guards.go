package postfix

import (
	"slices"
	"strings"

	"github.com/postroad/postroad/filter"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// This file keeps conditions from repeating a list of networks. Where it can, a condition refers to relay.networks by
// the field submitter. That field does not tell where a user has signed in, so checks share such a list instead.

// networkCount is the number of networks that a condition names.
func (c condition) networkCount() int {
	return strings.Count(c.text, filter.Client.String()+" = ")
}

// shortest returns the first of the conditions that name the fewest networks.
func shortest(choices ...condition) condition {
	return slices.MinFunc(choices, func(a, b condition) int { return a.networkCount() - b.networkCount() })
}

// describe tells an audience from the other clients of the listener.
func (w *walk) describe(a audience) condition {
	user, stranger := is(filter.Submitter, "user"), is(filter.Submitter, "stranger")
	anonymous, signedIn := a.anonymous.condition(w.all), a.signedIn.condition(w.all)
	notSignedIn := always
	byAddress := anonymous
	if w.signIn {
		notSignedIn = not(user)
		if anonymous != signedIn {
			byAddress = or(and(notSignedIn, anonymous), and(user, signedIn))
		}
	}
	untrusted := and(stranger, a.anonymous.condition(w.all.minus(w.relaying)))
	users := and(user, signedIn)
	if w.namedPassed { // any address may have one of those names, so only the listed ones count among the trusted clients
		return or(untrusted, and(not(stranger), notSignedIn, or(a.anonymous.within(w.relaying).alternatives()...)), users)
	}
	bySubmitter := or(untrusted, and(not(stranger), notSignedIn, a.anonymous.condition(w.relaying)), users)
	onlyStrangers := a.anonymous.equal(w.all.minus(w.relaying)) && !a.anonymous.empty()
	switch {
	case byAddress == always, len(w.spec.GetRelay().GetDomains()) > 0:
		return byAddress
	case onlyStrangers && anonymous != signedIn:
		return bySubmitter
	}
	return shortest(byAddress, bySubmitter)
}

// trustedCondition holds for the mail from some networks and host names. It lists the networks only if other clients may relay.
func (l *listener) trustedCondition(set clients, names []string) condition {
	listed := set.condition(everybody())
	relay := l.spec.GetRelay()
	sameClients := slices.Equal(set.within(l.all).networks(), relay.GetNetworks()) && slices.Equal(names, relay.GetDomains())
	if !sameClients {
		for _, name := range names {
			l.leaveNameOut(l.label("mynetworks")+", "+name, name, "Rules cannot select clients by host name, so their header fields are not rewritten.")
		}
		return listed
	}
	trusted := is(filter.Submitter, "relay")
	hasUsers := slices.ContainsFunc(l.listeners, func(other *listener) bool { return other.signIn })
	switch {
	case len(names) == 0 && (hasUsers || listed.networkCount() == 0):
		return listed
	case hasUsers:
		return or(trusted, listed)
	}
	return trusted
}

// repeatsNetworks says whether several checks have a list of networks that shareGuards could take out.
func repeatsNetworks(checks []checkDraft) bool {
	return len(slices.DeleteFunc(slices.Clone(checks), func(d checkDraft) bool { return !d.sharable() })) > 1
}

func (d checkDraft) sharable() bool { return d.wholeScope && d.guard.networkCount() > 0 }

// shareGuards replaces the list of networks that several checks repeat by one check that lets those networks pass.
func shareGuards(checks []checkDraft) (shared []checkDraft) {
	for start := 0; start < len(checks); {
		first := checks[start]
		run := slices.Clone(checks[start:sharingEnd(checks, start)])
		freed := 0
		for i, d := range run {
			if d.guard == first.guard && d.spec.Stage == first.spec.Stage {
				run[i].guard = always
				freed++
			}
		}
		if freed < 2 {
			shared = append(shared, first)
			start++
			continue
		}
		list := first.spec.List
		if last := run[len(run)-1].spec.List; last != list {
			list += "-to-" + last
		}
		shared = append(shared, checkDraft{spec: &directoryv1.Check{Action: "OK", List: list, Stage: first.spec.Stage}, guard: not(first.guard)})
		for _, d := range run {
			d.spec.List = list
		}
		shared = append(shared, run...)
		start += len(run)
	}
	return shared
}

// sharingEnd is the end of the checks from start on that one OK can skip for the clients outside the first one's guard.
// Those are the rest of its restriction list. The next list joins them if it begins with the same guard, and if no check
// would then act on more checks than before.
func sharingEnd(checks []checkDraft, start int) int {
	first := checks[start]
	if !first.sharable() || first.spec.List == "" { // without the names of lists, an OK would skip the checks of all lists
		return start
	}
	bound := slices.ContainsFunc(checks[:start], func(d checkDraft) bool { return d.spec.List == first.spec.List && d.actsOnList() })
	for i := start + 1; i < len(checks); i++ {
		d := checks[i]
		bound = bound || checks[i-1].actsOnList()
		beginsAlike := d.wholeScope && d.guard == first.guard && d.spec.Stage == first.spec.Stage
		if d.spec.List != checks[i-1].spec.List && (bound || !beginsAlike) {
			return i
		}
	}
	return len(checks)
}

// actsOnList says whether a check may change what the later checks of its list do.
func (d checkDraft) actsOnList() bool {
	word, _ := cutWord(strings.ToUpper(d.spec.Action))
	return d.spec.PolicyService != nil || slices.Contains([]string{"OK", "DISCARD", "DEFER_IF_REJECT"}, word)
}
