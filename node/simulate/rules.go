package simulate

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/node/border/mailrule"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/store/directory"
)

// filtered is a message without its content as a filter sees it: what the dialogue tells, its size, and its
// next hop once it has one.
type filtered struct {
	mailrule.Message
	hop  *mail.Hop
	dest mail.Destination
	// stored is set for a real message, and entry while it is in its present queue.
	stored bool
	entry  *Entry
}

func (s *Server) filtered(env *mail.Envelope, to mail.Address) *filtered {
	taker, _ := s.cluster.conf.VirtualServerByGUID(directory.GUID(env.Source().VirtualServer))
	return &filtered{Message: mailrule.Message{Node: s.Name, VirtualServer: taker.Name, Envelope: env, Recipient: to, Directory: s.cluster.dir}}
}

func (m *filtered) Text(f filter.Field) ([]string, bool) {
	if m.stored {
		if values, known := m.storedText(f); known {
			return values, true
		}
	}
	switch {
	case f == filter.Sender && !m.Envelope.Author.IsZero():
		return []string{m.Envelope.From.String(), m.Envelope.Author.String()}, true
	case m.hop == nil:
	case f == filter.NextHop:
		return []string{m.hop.Name}, true
	case f == filter.Connector:
		return []string{m.hop.ConnectorName}, true
	case f == filter.Destination && m.dest.Place == mail.PlaceLocal:
		return []string{"local"}, true
	case f == filter.Destination && m.dest.Place == mail.PlaceServer:
		home, _ := m.Directory.Config().ServerByGUID(m.dest.Server)
		return []string{cmp.Or(home.Name, m.dest.String())}, true
	case f == filter.Destination && m.dest.Place == mail.PlaceForeign:
		return filter.DestinationTexts(m.dest.Type + ":" + m.dest.Domain), true
	}
	return m.Message.Text(f)
}

func (m *filtered) Number(f filter.Field) (int64, bool) {
	switch {
	case f == filter.Size:
		return m.Envelope.Size, m.Envelope.Size > 0
	case f == filter.Age && m.entry != nil:
		return m.entry.Age.Milliseconds(), true
	case f == filter.Age && m.stored:
		return time.Since(m.Envelope.Created).Milliseconds(), true
	case f == filter.Attempts && m.entry != nil:
		return int64(m.entry.Attempts), true
	}
	return 0, true // A new message has no age and no attempts.
}

// refusedAfterContent asks the refuse rules again, now that the size is known. SMTP has one reply
// for all recipients then.
func (s *Server) refusedAfterContent(env *mail.Envelope) (o Outcome, refused bool) {
	if env.Screened == 0 {
		return o, false
	}
	for _, to := range env.Recipients {
		if rule := s.choose(env, to.Address, s.filtered(env, to.Address), nil, nil); rule != nil {
			o = stopped(Refused, ReasonRule, rule.Reply().String())
			o.Code = rule.Reply().Code
			o.Rule = rule.Name
			return o, true
		}
	}
	return o, false
}

// choose returns the rule that applies to a recipient, or nil. Refuse rules see written, and the other
// rules see queued; nil skips those rules. A rule that cannot be decided is noted.
func (s *Server) choose(env *mail.Envelope, to mail.Address, written, queued *filtered, unusable func(*mailrule.Rule) error) *mailrule.Rule {
	return s.chooseAmong(s.Rules, env, to, func(r *mailrule.Rule) filter.Verdict {
		switch {
		case r.Refuses && written != nil:
			return r.Filter.Judge(written)
		case !r.Refuses && queued != nil:
			return r.Filter.Judge(queued)
		}
		return filter.No
	}, unusable)
}

func (s *Server) chooseAmong(rules []mailrule.Rule, env *mail.Envelope, to mail.Address, judge func(*mailrule.Rule) filter.Verdict,
	unusable func(*mailrule.Rule) error) *mailrule.Rule {
	if mailrule.AboveRules(env) {
		return nil
	}
	var met []mailrule.Met
	q := mailrule.Question{Envelope: env, Recipient: to, Now: time.Now(), Met: &met}
	rule, applies := mailrule.Choose(rules, q, func(r *mailrule.Rule) filter.Verdict {
		if r.Effect == mailrule.Hold && s.wasThawed(env, r) {
			return filter.No
		}
		return judge(r)
	}, unusable)
	for _, m := range met {
		if m.State == mailrule.Depends {
			s.cluster.Undecided[m.Rule.Name] = true
			s.cluster.noteDoubt(m.Rule)
		}
	}
	if !applies {
		return nil
	}
	return rule
}

// wasThawed reports whether an administrator has thawed a message on one of the servers of a rule.
func (s *Server) wasThawed(env *mail.Envelope, r *mailrule.Rule) bool {
	return slices.ContainsFunc(env.ThawedOn, func(guid mail.GUID) bool {
		server, _ := s.cluster.conf.ServerByGUID(guid)
		return r.On(server.Name)
	})
}

// firstRule returns the rule that the queues would apply to a target, or nil. If that rule chooses
// another route, hop is changed.
func (s *Server) firstRule(j *journey, t *mail.Target, class mail.Class, hop *mail.Hop) *mailrule.Rule {
	if len(s.Rules) == 0 {
		return nil
	}
	var written *filtered
	if j.unscreened {
		written = s.filtered(j.env, j.env.Recipients[0].Address)
	}
	queued := s.filtered(j.env, t.Address)
	over := *hop
	queued.stored = j.stored
	queued.hop = hop
	queued.dest = t.Destination
	rule := s.choose(j.env, t.Address, written, queued, func(r *mailrule.Rule) (err error) {
		if r.Effect == mailrule.Reroute {
			over, err = s.rerouted(*j, r.Route, t.Destination, class)
		}
		return err
	})
	if rule != nil && rule.Effect == mailrule.Reroute {
		*hop = over
	}
	return rule
}

// keeps reports whether an address is a target of the message, and stays one. A redirect to such an address makes no copy.
func (s *Server) keeps(j journey, a mail.Address) bool {
	i := slices.IndexFunc(j.targets, func(t mail.Target) bool { return t.Address.Key() == a.Key() })
	if i < 0 {
		return false
	}
	t := j.targets[i]
	class := s.classOf(j, t)
	hop := s.hop(j, t.Destination, class)
	if rule := s.firstRule(&j, &t, class, &hop); rule != nil && rule.Effect != mailrule.Reroute {
		return rule.Effect == mailrule.Hold
	}
	return hop.Kind != mail.HopFail
}

// rerouted returns the next hop over a rule's host or connector. The hop may make the mail wait for that connector.
func (s *Server) rerouted(j journey, to mailrule.Route, dest mail.Destination, class mail.Class) (mail.Hop, error) {
	if to.Host != "" {
		return s.via(to.Host, dest, class), nil
	}
	dest.Connector = to.Connector
	if to.Connector.IsZero() {
		return s.hop(j, dest, class), nil
	}
	hop := s.hop(j.withVisited(Redirected(j.env.Visited, to.Connector)), dest, class)
	taken := hop.Connector == to.Connector || hop.Travel == to.Connector || hop.Redirected
	if dest.Place != mail.PlaceForeign || !taken {
		return hop, errors.New("the connector does not take the message")
	}
	return hop, nil
}

// fates has the effects of rules that stop a message.
var fates = map[mailrule.Effect]Fate{mailrule.Hold: Held, mailrule.Bounce: Bounced, mailrule.Discard: Discarded}
