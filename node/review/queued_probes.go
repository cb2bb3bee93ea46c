package review

import (
	"slices"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/simulate"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// mayBounceOn warns if made-up mail loses its route on one of the servers whose queues are not known.
func (c *comparison) mayBounceOn(servers []directory.Server, because string) {
	if c.changesProbes(servers, losesRoute) {
		c.mayBounce = true // when it expires
		c.lossf("this change may leave queued mail waiting, because it takes a route away and %s", because)
	}
}

// changesProbes reports whether differs holds for some made-up mail. It tries each address space and kind of sender with each
// priority, and just above each size limit. If it finds nothing in a mere sample of the servers, the report says so.
func (c *comparison) changesProbes(servers []directory.Server, differs func(was, is []simulate.Outcome) bool) bool {
	if len(servers) == 0 || !c.touches(routingKinds()...) {
		return false
	}
	targets, senders := slices.Concat(c.outsideTargets(), groupTargets(c.lastingServers()), c.unresolvedTargets()), c.probeSenders()
	envelopes := []mail.Envelope{{}, {Priority: mail.PriorityLow}, {Priority: mail.PriorityHigh}, {System: true}}
	for _, limit := range c.after.cluster.Server(servers[0].GUID).Routes.SizeLimits() {
		envelopes = append(envelopes, mail.Envelope{Size: limit + 1})
	}
	withoutRules := !slices.ContainsFunc(c.before.objects, mayDivertInsideMail) && !slices.ContainsFunc(c.after.objects, mayDivertInsideMail)
	tried := everyNth(servers, maxRouteProbes/(len(targets)*len(senders)*len(envelopes)))
	for _, s := range tried {
		before, after := c.before.cluster.Server(s.GUID), c.after.cluster.Server(s.GUID)
		for _, from := range senders {
			was, is := from.in(c.before), from.in(c.after)
			for _, to := range targets {
				if slices.ContainsFunc(envelopes, func(env mail.Envelope) bool {
					home, isInside := to.Destination.Server, to.Destination.Place == mail.PlaceServer
					if withoutRules && isInside && before.Reaches(env, was, home) && after.Reaches(env, is, home) {
						return false
					}
					env.From = mail.Address{Local: unknownLocalPart, Domain: anyDomain}
					return differs(before.Route(env, was, to.Target), after.Route(env, is, to.Target))
				}) {
					return true
				}
			}
		}
	}
	if len(tried) < len(servers) {
		c.unknownf("this change may affect queued mail that could not be read; its routes were checked from a sample of %d of %d servers", len(tried), len(servers))
	}
	return false
}

// mayDivertInsideMail reports whether an object is a rule that can keep mail from its mailbox.
func mayDivertInsideMail(o *directory.Object) bool {
	return stopsMail(o) && !directory.Requires(o.GetMailRule()) && o.GetMailRule().GetAction() != directoryv1.MailRuleAction_MAIL_RULE_ACTION_JOURNAL
}

func losesRoute(was, is []simulate.Outcome) bool { return hasNoRoute(is) && !hasNoRoute(was) }

func takesOtherExits(was, is []simulate.Outcome) bool {
	return !slices.EqualFunc(was, is, func(a, b simulate.Outcome) bool {
		return a.Fate == b.Fate && a.Hop.Exit == b.Hop.Exit && slices.Equal(a.Backups, b.Backups)
	})
}

func hasNoRoute(outcomes []simulate.Outcome) bool {
	return slices.ContainsFunc(outcomes, func(o simulate.Outcome) bool { return o.Hop.Kind == mail.HopFail || o.Hop.RefusesNew })
}

// unresolvedTargets has an unknown recipient for each virtual server that passes such mail on.
func (c *comparison) unresolvedTargets() (targets []probeTarget) {
	for _, s := range c.before.conf.Servers() {
		for _, v := range c.before.conf.VirtualServersOf(s.Name) {
			if v.Spec.GetUnresolvedHost() != "" {
				dest := mail.Destination{Place: mail.PlaceForeign, Type: mail.TypeUnresolved, Domain: anyDomain, Connector: v.GUID}
				targets = append(targets, probeTarget{Target: mail.Target{Address: mail.Address{Local: unknownLocalPart, Domain: anyDomain}, Destination: dest}})
			}
		}
	}
	return targets
}
