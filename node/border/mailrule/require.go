package mailrule

import (
	"fmt"
	"hash/fnv"
	"slices"
	"sync/atomic"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/rewrite"
	"github.com/postroad/postroad/store/directory"
)

// Requirements are the require rules of a configuration. The zero value has none.
type Requirements struct {
	Rules []Rule
	// Version is equal on all nodes that have the same rules.
	Version uint64
}

// RequirementsOf reads the require rules. A rule whose filter cannot be read, such as one of a newer version, matches all mail.
func RequirementsOf(conf *directory.Configuration) (rs Requirements) {
	digest := fnv.New64a()
	for _, r := range conf.MailRules() {
		if !directory.Requires(r.Spec) {
			continue
		}
		rule := Rule{Name: r.Name, Reason: r.Spec.GetReason(), Effect: Require, Demands: directory.Demands(r.Spec)}
		if f, err := directory.RuleFilter(r.Spec); err == nil {
			rule.Filter = f
		}
		rs.Rules = append(rs.Rules, rule)
		fmt.Fprintf(digest, "%q %q %q %d\n", r.Name, r.Spec.GetMatch(), r.Spec.GetConnectors(), r.Spec.GetTls())
		rs.Version = digest.Sum64()
	}
	return rs
}

// RequirementsCache remembers the require rules of the latest configuration, so that a message does not parse them again.
// The zero value is ready, and it is safe for concurrent use.
type RequirementsCache struct {
	last atomic.Pointer[parsedRequirements]
}

type parsedRequirements struct {
	of *directory.Configuration
	Requirements
}

// Of is [RequirementsOf]. The caller must not change the result.
func (c *RequirementsCache) Of(conf *directory.Configuration) Requirements {
	last := c.last.Load()
	if last == nil || last.of != conf {
		last = &parsedRequirements{conf, RequirementsOf(conf)}
		c.last.Store(last)
	}
	return last.Requirements
}

// Judge evaluates the filter of a rule for a message with this envelope and this one recipient.
type Judge func(r *Rule, env *mail.Envelope, recipient string) filter.Verdict

// For names the rules that are certain to apply to a target. Only q.Envelope and q.Met count.
//
// A rule applies if it matches any sender and any recipient that the mail has had, so that no rewriting, list, alias or forwarding
// address takes mail out of it.
func (rs Requirements) For(q Question, t mail.Target, judge Judge) mail.Names {
	env := q.Envelope
	if len(rs.Rules) == 0 {
		return ""
	}
	var names []string
	if env.Required == mail.TooManyNames {
		return env.Required
	}
	senders, recipients := asEachSender(env), []string{t.Address.String(), env.OriginalTo(t).String()}
	if t.Foreign != "" {
		recipients[0] = t.Foreign
	}
	for i := range rs.Rules {
		r, verdict := &rs.Rules[i], filter.No
		if env.Required.Has(r.Name) {
			verdict = filter.Yes
		} else if !AboveRules(env) {
			verdict = r.judgeEach(senders, slices.Compact(recipients[:2:2]), judge)
		}
		if verdict != filter.No && q.meet(r, verdict, nil) {
			names = append(names, r.Name)
		}
	}
	return mail.NewNames(names...)
}

func (r *Rule) judgeEach(senders []*mail.Envelope, recipients []string, judge Judge) filter.Verdict {
	best := filter.No
	for _, env := range senders {
		for _, to := range recipients {
			switch judge(r, env, to) {
			case filter.Yes:
				return filter.Yes
			case filter.Unknown:
				best = filter.Unknown
			}
		}
	}
	return best
}

// HiddenBy names the rules that may have matched a message before its header was rewritten. The queues see only the new header.
func (rs Requirements) HiddenBy(m rewrite.Message, res rewrite.Result) (names mail.Names) {
	for _, r := range rs.Rules {
		if m.Hides(res, r.Filter) {
			names = names.With(mail.Names(r.Name))
		}
	}
	return names
}

// Lost reports whether a require rule cannot know a field, because only the scanner that has returned the message is known.
func Lost(env *mail.Envelope, f filter.Field) bool {
	ofOrigin := []filter.Field{filter.Account, filter.Client, filter.VirtualServer, filter.Submitter, filter.Authentication}
	return slices.Contains(ofOrigin, f) && env.Required.Has(string(mail.LostOrigin))
}

// asEachSender returns an envelope for the present sender, for the author of a list's copy, and for the sender that the client gave.
func asEachSender(env *mail.Envelope) (all []*mail.Envelope) {
	senders := []mail.Address{env.From, env.SentBy()}
	if original, known := rewrite.OriginalSender(env); known {
		senders = append(senders, original)
	}
	for _, from := range slices.Compact(senders) {
		e := *env
		e.From, e.Author = from, mail.Address{}
		all = append(all, &e)
	}
	return all
}

// Reach reports whether require rules apply to mail for a destination. via is the host to which the mail is redirected, or "".
// Mail for the organisation's mailboxes is exempt, unless a redirect takes it out of the organisation.
func Reach(dest mail.Destination, via string) bool {
	return dest.Place == mail.PlaceForeign || via != "" && !directory.IsSocket(via)
}
