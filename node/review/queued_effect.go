package review

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/simulate"
	"github.com/postroad/postroad/store/directory"
)

// queueEffect is one thing that a change does to queued mail. verb and rest stand around the number of messages.
type queueEffect struct {
	verb, rest string
	// lost is false for mail that only prefers another route, or waits for the end of a drain.
	lost bool
	// unroutable says that the mail bounces, now or when it expires, for want of a route or a recipient, which no rule or expiration has asked for.
	unroutable bool
}

// follower follows one queued recipient in a cluster from before or after the change. It is redirected to connector, unless that is zero.
type follower func(_ *simulate.Cluster, changed bool, connector mail.GUID) simulate.Prospect

func (f follower) before(c *simulate.Cluster) simulate.Prospect { return f(c, false, mail.GUID{}) }
func (f follower) after(c *simulate.Cluster) simulate.Prospect  { return f(c, true, mail.GUID{}) }

// fateEffect compares the two prospects of a queued recipient. It is zero if they are alike.
func (c *comparison) fateEffect(was, is simulate.Prospect, on follower) queueEffect {
	rule := ""
	if is.Rule != "" {
		rule = " by " + directory.Key{Kind: directory.KindMailRule, Name: is.Rule}.String()
	}
	released := ""
	if is.OnHold {
		released = " on release from hold"
	}
	// Mail that was safe only while it was on hold meets its fate now.
	alike := was.Fate == is.Fate && (is.OnHold || !was.OnHold)
	switch {
	case is.Fate == simulate.Bounced && !alike && is.Rule == "":
		return queueEffect{verb: "bounces", rest: released, lost: true, unroutable: true}
	case is.Fate == simulate.Bounced && !alike:
		return queueEffect{verb: "bounces", rest: rule + released, lost: true}
	case is.Fate == simulate.Discarded && !alike:
		return queueEffect{verb: "discards", rest: rule + released, lost: true}
	case was.Fate == simulate.Bounced && is.Fate == simulate.Sent:
		return queueEffect{verb: "sends", rest: " " + c.after.wayOut(is.Outcome) + " instead of bouncing" + released}
	case is.Fate == simulate.Bounced, is.Fate == simulate.Discarded, was.Fate == simulate.Bounced, was.Fate == simulate.Discarded:
	case is.Reason == simulate.ReasonRule:
		if was.Reason != simulate.ReasonRule && !was.OnHold {
			return queueEffect{verb: "holds", rest: rule, lost: true}
		}
	case is.Rule != "" && is.Rule != was.Rule && is.Final != was.Final:
		return queueEffect{verb: "redirects", rest: " to " + oneLine(is.Final) + rule + released, lost: true}
	case is.Hop.RefusesNew && !was.Hop.RefusesNew: // also if it has waited for an outage so far
		return queueEffect{verb: "holds", rest: " without a working route" + released, lost: true, unroutable: true}
	case is.Fate == simulate.Held && was.Fate.Arrives():
		if was.OnHold {
			break
		}
		under := ""
		if is.Hop.Rules != "" {
			under = " under " + ruleKeys(is.Hop.Rules)
		}
		if on.after(c.after.cluster).Fate.Arrives() {
			return queueEffect{verb: "holds", rest: under + " without a working route" + c.outage.during, lost: true}
		}
		if on.after(c.after.undrained).Fate.Arrives() {
			return queueEffect{verb: "holds", rest: under + " until a drain ends"}
		}
		return queueEffect{verb: "holds", rest: under + " without a working route", lost: true}
	default:
		e := c.exitEffect(was, is, on)
		if e.verb != "" && is.Rule != "" {
			e.rest += released
		}
		return e
	}
	return queueEffect{}
}

// exitEffect is for mail that leaves by another way. That is a loss if its own connector no longer takes it, because the
// other may have another account, or lack a protection. So it is if a require rule no longer applies.
func (c *comparison) exitEffect(was, is simulate.Prospect, on follower) queueEffect {
	from, to := c.before.wayOut(was.Outcome), c.after.wayOut(is.Outcome)
	if (from == to || from == "") && was.Reason == simulate.ReasonNoRoute && !on.before(c.before.undrained).Fate.Arrives() {
		from = "waiting for a route"
	}
	if from == to || from == "" || to == "" {
		return queueEffect{}
	}
	if is.Fate == simulate.Held && !on.after(c.after.undrained).Fate.Arrives() { // It will never leave that way.
		return queueEffect{}
	}
	e := queueEffect{verb: "sends"}
	if strings.HasPrefix(to, "through ") {
		from = strings.TrimPrefix(from, "through ")
	}
	e.rest = " " + to + " instead of " + from
	if was.Hop.Exit != "" && is.Rule == "" {
		connector, exists := c.after.exitConnector(was.Hop.Exit)
		e.lost = !exists
		if exists {
			kept := on(c.after.undrained, true, connector)
			e.lost = !kept.Fate.Arrives() || kept.Hop.Exit != was.Hop.Exit
		}
	}
	if was.Hop.Rules != is.Hop.Rules {
		e.lost = slices.ContainsFunc(was.Hop.Rules.List(), func(rule string) bool { return !is.Hop.Rules.Has(rule) })
	}
	return e
}

// later words an effect that the mail meets only if it is still queued when an outage or a drain ends.
func (e queueEffect) later() queueEffect {
	if e.verb == "sends" {
		e.verb = "may send"
	}
	e.rest += " once all connectors work again"
	return e
}

// backupEffects is for mail that gets a new backup connector, or reaches one sooner. present has the exits that it may take anyway.
func (c *comparison) backupEffects(was, is simulate.Outcome, present []string) (effects []queueEffect) {
	for i, backup := range is.Backups {
		if before := slices.Index(was.Backups, backup); (before < 0 || before > i) && backup != was.Hop.Exit && !slices.Contains(present, backup) {
			effects = append(effects, queueEffect{verb: "may send", rest: " through " + c.after.exitKey(backup) + " if " + c.after.exitKey(is.Hop.Exit) + " fails"})
		}
	}
	return effects
}

// tieEffect is for mail whose connector depends on the GUID that a new connector has yet to get.
func (c *comparison) tieEffect(was simulate.Prospect, tied, unsettled []string) queueEffect {
	i := slices.IndexFunc(tied, func(name string) bool { return slices.Contains(unsettled, name) })
	from := c.before.wayOut(was.Outcome)
	if i < 0 || from == "" {
		return queueEffect{}
	}
	return queueEffect{verb: "may send", rest: " through " + c.after.exitKey(tied[i]) + " instead of " + strings.TrimPrefix(from, "through ") + " (connectors of equal cost share the mail)"}
}

// wayOut completes "the mail leaves ...". It is empty for mail that stays in the organisation, or has no way out.
func (s *side) wayOut(o simulate.Outcome) string {
	switch {
	case o.Hop.ByHand && len(o.Hop.Hosts) > 0:
		return "through the host " + oneLine(o.Hop.Hosts[0])
	case o.Hop.Exit != "":
		return "through " + s.exitKey(o.Hop.Exit)
	case o.Fate != simulate.Sent:
		return ""
	case o.Hop.Kind == mail.HopMX:
		return "directly to the recipient's domain"
	}
	return "through the smart host of a virtual server"
}

// exitKey is the kind and name of an SMTP or foreign connector.
func (s *side) exitKey(name string) string {
	if _, isSMTP := s.conf.SMTPConnector(name); isSMTP {
		return directory.Key{Kind: directory.KindSMTPConnector, Name: name}.String()
	}
	return directory.Key{Kind: directory.KindForeignConnector, Name: name}.String()
}

func (s *side) exitConnector(name string) (mail.GUID, bool) {
	if c, ok := s.conf.SMTPConnector(name); ok {
		return c.GUID, true
	}
	c, ok := s.conf.ForeignConnector(name)
	return c.GUID, ok
}

// expiryEffect is for mail that the change makes too old. A node tries such mail once more if its route works.
func expiryEffect(was, is simulate.Prospect) queueEffect {
	ends := is.Fate == simulate.Bounced || is.Fate == simulate.Discarded || is.Reason == simulate.ReasonRule
	if is.Expiration == 0 || was.Expiration != 0 || ends {
		return queueEffect{}
	}
	rest := fmt.Sprintf(" older than the expiration of %s, unless a last attempt succeeds", syntax.FormatTime(is.Expiration))
	return queueEffect{verb: "bounces", rest: rest, lost: true}
}

// compare puts the worst effects first.
func (e queueEffect) compare(o queueEffect) int {
	order := []string{"bounces", "discards", "redirects", "holds", "sends", "may send"}
	return cmp.Or(cmp.Compare(slices.Index(order, e.verb), slices.Index(order, o.verb)), cmp.Compare(e.rest, o.rest))
}
