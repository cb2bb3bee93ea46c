package mailrule

import (
	"errors"
	"slices"
	"time"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/node/mail"
)

var errSpent = errors.New("a message is redirected to an address only once, and never to its own recipient")

// embeds lets a caller choose among its own structs, if they embed a Rule.
type embeds[R any] interface {
	*R
	rule() *Rule
}

func (r *Rule) rule() *Rule { return r }

// Question is the message and the recipient for which a rule is chosen.
type Question struct {
	Envelope  *mail.Envelope
	Recipient mail.Address
	Now       time.Time
	// Met, if not nil, collects the rules that match or may match, up to the chosen one.
	Met *[]Met
}

// The states of a rule that was met. They are those of a RuleEffect in the API.
const (
	Applies    = "applies"
	Depends    = "depends"     // its filter tests a field that is not known
	PassedOver = "passed over" // it matches, but has an obstacle
)

// Met is a rule whose filter matches a message, or may match it.
type Met struct {
	Rule     *Rule
	State    string
	Obstacle error // why the rule cannot be carried out, or nil
}

// meet records a rule whose verdict is not filter.No, and reports whether the rule applies.
func (q Question) meet(r *Rule, verdict filter.Verdict, obstacle error) bool {
	state := Applies
	if verdict == filter.Unknown {
		state = Depends
	} else if obstacle != nil {
		state = PassedOver
	}
	if q.Met != nil {
		*q.Met = append(*q.Met, Met{r, state, obstacle})
	}
	return state == Applies
}

// Choose returns the first rule that is certain to match a recipient, or nil. judge evaluates the
// filter of a rule. A rule is skipped if unusable, which may be nil, returns an error for its route.
// A rule that is [Rule.Spent] counts as the first, but does not apply.
//
// A redirect to an address and a redirect to a route both apply, whatever their names. The address comes first, and the route applies
// to the redirected message, for which the other rule is spent.
func Choose[R any, P embeds[R]](rules []R, q Question, judge func(*R) filter.Verdict, unusable func(*R) error) (first *R, applies bool) {
	if unusable == nil {
		unusable = func(*R) error { return nil }
	}
	for i := range rules {
		r := P(&rules[i]).rule()
		if r.Effect == Journal || r.Over(q.Now) || first != nil && !r.Follows(P(first).rule(), applies) {
			continue
		}
		switch verdict := judge(&rules[i]); {
		case verdict == filter.No:
		case r.Spent(q.Envelope, q.Recipient):
			q.meet(r, verdict, errSpent)
			if verdict == filter.Yes && first != nil {
				return first, applies
			} else if verdict == filter.Yes {
				first = &rules[i]
			}
		case r.Obstacle != nil:
			q.meet(r, verdict, r.Obstacle)
		case !q.meet(r, verdict, unusable(&rules[i])):
		case first != nil || r.Effect != Reroute:
			return &rules[i], true
		default:
			first, applies = &rules[i], true
		}
	}
	return first, applies
}

// Follows reports whether a rule that matches is chosen although an earlier one was, with this result of [Choose].
func (r *Rule) Follows(earlier *Rule, applies bool) bool {
	return r.Effect == Redirect && earlier.Effect == Reroute || r.Effect == Reroute && earlier.Effect == Redirect && !applies
}

// Journals returns the journal rules that are certain to match a message, one for each journal address.
func Journals[R any, P embeds[R]](rules []R, q Question, judge func(*R) filter.Verdict) (list []*R) {
	for i := range rules {
		switch r, to := P(&rules[i]).rule(), q.Envelope.Recipients; {
		case r.Effect != Journal || r.Over(q.Now):
		case len(to) == 1 && to[0].Address.Key() == r.Address.Key(): // such as a report that is sent again
		case slices.ContainsFunc(list, func(o *R) bool { return P(o).rule().Address.Key() == r.Address.Key() }):
		default:
			if verdict := judge(&rules[i]); verdict != filter.No && q.meet(r, verdict, nil) {
				list = append(list, &rules[i])
			}
		}
	}
	return list
}
