package deliver

import (
	"slices"

	"go.uber.org/zap"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/codes"
)

// When a host defers mail for a trouble of its own, the next host of the list or of the MX set gets that mail in the same
// attempt. An attempt has at most two such sessions, like Postfix's smtp_mx_session_limit. The next address of a smart host
// gets only one such message until mail is accepted again, because a provider that keeps deferring must not be asked twice for each.

// firstHost is the host that has deferred a delivery, and what it said.
type firstHost struct {
	at       endpoint
	sameName bool                 // another address of its name may be tried
	outcomes map[int]mail.Outcome // by target
}

// standsIn reports whether an endpoint may take the mail that another has deferred. The smart hosts behind a domain's MX
// hosts do not, because they are meant for a domain that does not answer. sameName allows another address of the same smart host.
func (e endpoint) standsIn(other endpoint, sameName bool) bool {
	otherName := e.listed != other.listed || e.host != other.host
	return e.smart == other.smart && e.address != other.address && (otherName || sameName)
}

// standIns returns the endpoints of a list that may be asked now for the mail that another has deferred.
func (a *Agent) standIns(hop mail.Hop, list []endpoint, first *firstHost) []endpoint {
	return slices.DeleteFunc(slices.Clone(list), func(e endpoint) bool {
		return !e.standsIn(first.at, first.sameName) || a.unreliable.resting(hop.Name, e.address, a.opts.Clock())
	})
}

// culprit classifies the peer's reply to a command. r may be nil.
func (s *session) culprit(r *mail.Reply, to mail.Command) codes.Culprit {
	if r == nil {
		return codes.Nobody
	}
	return codes.Read(*r, to).Culprit(s.peer.at.smart, s.peer.hop.Kind != mail.HopMX || s.peer.at.smart)
}

// ownTrouble reports whether the peer's reply to a command may defer mail for a trouble of its own.
func (s *session) ownTrouble(r *mail.Reply, to mail.Command) bool {
	if r == nil || r.Code/100 != 4 {
		return false
	}
	culprit := s.culprit(r, to)
	return culprit == codes.TheHost || culprit == codes.Unexplained && s.peer.at.smart
}

// noteTrouble makes the hop's next connections prefer another host, if an outcome shows a trouble of this one. mu is held.
func (s *session) noteTrouble(o *mail.Outcome) {
	if s.ownTrouble(o.Reply, o.Command) {
		s.hostInTrouble = true
		s.agent.unreliable.troubled(s.peer.hop.Name, s.peer.at.address, s.agent.opts.Clock())
	}
}

// offerNextHost carries the targets of a complete delivery over to another host, if this one has deferred them for a trouble
// of its own. mu is held.
func (s *session) offerNextHost(d *delivery) {
	if len(s.peer.others) < 2 || d.first != nil {
		return
	}
	for i, o := range d.outcomes {
		troubled := d.decided[i] && !o.Unanswered && s.ownTrouble(o.Reply, o.Command)
		if !troubled || d.t.Limited && o.Reply.Code == 421 {
			continue
		}
		if d.first == nil {
			tried, now := s.agent.unreliable.nextAddress, s.agent.opts.Clock()
			first := &firstHost{at: s.peer.at, outcomes: map[int]mail.Outcome{}}
			first.sameName = s.peer.at.smart && !d.t.Retry && !tried.holds(s.peer.hop.Name, now)
			if len(s.agent.standIns(s.peer.hop, s.peer.others, first)) == 0 {
				return
			}
			d.first = first
			if first.sameName {
				tried.note(s.peer.hop.Name, now)
			}
			s.agent.log.Info("trying_next_host", zap.Stringer("id", d.t.Envelope.ID), zap.String("next_hop", s.peer.hop.Name),
				zap.String("remote", s.peer.remote), zap.String("reason", o.Text))
		}
		d.first.outcomes[i] = o
		d.decided[i] = false
		d.carried, d.leavesHost = true, true
	}
}

// hostToLeave returns the host that one of the carried deliveries is leaving, or nil.
func hostToLeave(carry []*delivery) *firstHost {
	if i := slices.IndexFunc(carry, func(d *delivery) bool { return d.leavesHost }); i >= 0 {
		return carry[i].first
	}
	return nil
}

// keepFirstOutcomes reports the deliveries that have found no next host as the first host has deferred them. It returns the others.
func (a *Agent) keepFirstOutcomes(feed mail.Feed, carry []*delivery, err error) (others []*delivery) {
	for _, d := range carry {
		if !d.leavesHost {
			others = append(others, d)
			continue
		}
		for i, o := range d.first.outcomes {
			d.decide(i, o, "", a.opts.Clock())
		}
		a.giveBack(feed, []*delivery{d}, temporary(err))
	}
	return others
}

// temporary makes sure that the refusal of a second host bounces no mail that the first may still take.
func temporary(err error) error {
	return refuse(mail.Defer(mail.StatusNoAnswer, err.Error()))
}

// firstHostRemark tells tracking why a target has gone to the second host. It is empty for other targets.
func (d *delivery) firstHostRemark(target int) string {
	if d.first == nil {
		return ""
	}
	o, deferred := d.first.outcomes[target]
	if !deferred {
		return ""
	}
	return " (after " + o.Remote + " had deferred it: " + o.Reply.String() + ")"
}
