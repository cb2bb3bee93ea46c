package postfix

import (
	"slices"
	"strings"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/migration/convert"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// convertRestrictions finds the clients that may relay, and drafts the rules that refuse mail.
func (l *listener) convertRestrictions(d *drafts) {
	lists := l.restrictionLists()
	relaying := l.relaying(lists)
	networks, err := convert.Relay(l.relaySetting(), &relaying.anonymous.set)
	if err != nil {
		l.fail(err)
		return
	}
	relay := &directoryv1.RelayPolicy{Networks: networks, Domains: l.relayDomains(lists), AuthenticatedMayNot: l.signIn && !relaying.signedIn.equal(l.all)}
	if relay.AuthenticatedMayNot && !relaying.signedIn.minus(relaying.anonymous).empty() {
		l.notPossible("smtpd_relay_restrictions", "Users could relay from some networks only. Now signing in gives no user the right to relay.",
			"Remove relay.authenticatedMayNot, and refuse the other networks with a MailRule or with connectionControl.")
	}
	l.spec.Relay = orNil(relay)
	for _, list := range lists {
		w := walk{listener: l, name: list.name, drafts: d, relaying: relaying.anonymous, left: l.everybody()}
		for _, s := range list.steps {
			w.take(s)
		}
		if slices.ContainsFunc(list.steps, func(s step) bool { return s.effect == rejectForeign }) {
			l.converted(list.name, "relay; other clients that try to relay are refused for good")
		}
	}
	l.finishChecks()
	if name := "smtpd_forbid_unauth_pipelining"; l.changed(name) && l.yes(name) {
		l.spec.Checks = append(l.spec.Checks, &directoryv1.Check{List: "pipelining", Stage: directoryv1.CheckStage_CHECK_STAGE_DATA,
			Refuse: []directoryv1.Defect{directoryv1.Defect_DEFECT_UNAUTH_PIPELINING}})
		l.converted(name, "checks, which refuse such a client at DATA and do not hang up")
	}
	if l.spec.OldDevices != nil && l.yes("smtpd_helo_required") {
		l.spec.OldDevices.RequireHello = true
		l.converted("smtpd_helo_required", "oldDevices.requireHello")
	}
}

// relaySetting names the likely cause of an open relay.
func (l *listener) relaySetting() string {
	if l.setting("mynetworks") != nil && isOpen(l.myNetworks()) {
		return l.label("mynetworks")
	}
	return l.label("smtpd_relay_restrictions") + ", together with smtpd_recipient_restrictions,"
}

func isOpen(c clients) bool {
	_, err := convert.Relay("", &c.set)
	return err != nil
}

// passage is the clients that pass one restriction list with a foreign recipient.
//
// A refusal that depends on the sender or the recipient takes no client away, because it becomes a
// rule. A permission that depends on them adds no client, because relay.networks cannot.
type passage struct {
	audience
	// byRule also pass, but only with certain senders or recipients. The rule that a later plain
	// "reject" becomes lets just that mail through.
	byRule clients
	// exceptions are those permissions, with the clients that the list stops without them.
	exceptions []step
	doubts     []step // checks that may stop clients for reasons unknown, with the clients that reach them
}

func (l *listener) passage(list restrictionList) passage {
	p := passage{audience: l.everybody()}
	left := l.everybody()
	var permissions []step
	var permitted clients
	stop := func(stopped clients) {
		for _, s := range permissions {
			p.exceptions = append(p.exceptions, s.narrowed(stopped))
		}
	}
	for _, s := range list.steps {
		switch {
		case s.effect == mayReject:
			p.doubts = append(p.doubts, s.narrowed(left.meeting(s).anonymous))
		case s.effect == rejectForeign:
			met := left.meeting(s)
			p.audience = p.minus(met)
			left = left.minus(met)
			stop(met.anonymous)
		case s.effect == permit && s.conditional():
			permissions = append(permissions, s)
			if s.clients != nil || !permitted.equal(l.all) {
				permitted = permitted.plus(l.everybody().meeting(s).anonymous)
			}
		case s.conditional():
		case s.effect == permit || s.effect == permitSignedIn:
			left = left.minus(left.meeting(s))
		case s.effect == act && s.verdict.action == actionRefuse:
			met := left.meeting(s)
			p.anonymous = p.anonymous.minus(met.anonymous)
			left = left.minus(met)
			p.byRule = p.byRule.plus(met.anonymous.within(permitted))
			stop(met.anonymous)
		}
	}
	return p
}

// relaying is the clients that pass all lists with a foreign recipient.
func (l *listener) relaying(lists []restrictionList) audience {
	var passages []passage
	allowed := l.everybody()
	strictly := l.all
	for _, list := range lists {
		p := l.passage(list)
		passages = append(passages, p)
		allowed = audience{allowed.anonymous.within(p.anonymous.plus(p.byRule)), allowed.signedIn.within(p.signedIn)}
		strictly = strictly.within(p.anonymous)
	}
	if isOpen(allowed.anonymous) { // no rule should be all that stands between the Internet and a relay
		allowed.anonymous = strictly
	}
	for i, p := range passages {
		lost := l.all.minus(allowed.anonymous)
		for _, other := range slices.Delete(slices.Clone(passages), i, i+1) {
			lost = lost.within(other.anonymous.plus(other.byRule))
		}
		l.reportExceptions(p.exceptions, lost)
	}
	for _, p := range passages {
		for _, s := range p.doubts {
			if lost := s.clients.within(allowed.anonymous); !lost.empty() && !isOpen(lost) {
				allowed.anonymous = allowed.anonymous.minus(lost)
				l.NotPossible(s.setting, "The check may have stopped some of the trusted clients, so these networks are left out of relay.networks: "+
					strings.Join(lost.networks(), ", ")+".",
					"Add the networks that may relay.")
			}
		}
	}
	return allowed
}

// reportExceptions reports the entries of access tables that let some of the lost clients relay.
func (l *listener) reportExceptions(exceptions []step, lost clients) {
	for _, e := range exceptions {
		switch met := e.clients.within(lost); {
		case met.empty(), e.key.field == filter.Recipient && e.key.domain != "" && l.classes.of(e.key.domain) != foreign:
		case namesClient(e.key.field):
			l.NotPossible(e.setting, "Its OK entries let clients relay by their host names or by a pattern. Those clients may not relay now.",
				"List the names in relay.domains, or the addresses in relay.networks of the virtual server.")
		case isOpen(met) && !strings.Contains(e.when.text, "recipient "):
			l.fail(&convert.OpenRelayError{Setting: e.setting, Reason: "lets any client relay that claims one of its sender addresses or HELO names"})
		default:
			l.NotPossible(e.setting, "Its OK entries let clients relay for some senders or recipients only. Those clients may not relay now.",
				"Add the clients to relay.networks and limit them with a MailRule, or set allowRelay on a connector for the recipients' domain.")
		}
	}
}
