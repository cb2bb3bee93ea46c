package replay

import (
	"errors"
	"slices"
	"time"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/movein/maillog"
	"github.com/postroad/postroad/node/border/mailrule"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/store/directory"
)

// logged is a message of a log as a filter sees it: what the dialogue tells, its size, and its
// next hop once it has one.
type logged struct {
	mailrule.Message
	hop  *mail.Hop
	dest mail.Destination
}

func (s *server) logged(env *mail.Envelope, to mail.Address) *logged {
	taker, _ := s.cluster.conf.VirtualServerByGUID(directory.GUID(env.Source().VirtualServer))
	return &logged{Message: mailrule.Message{Node: s.Name, VirtualServer: taker.Name, Envelope: env, Recipient: to, Directory: s.cluster.Organization}}
}

func (l *logged) Text(f filter.Field) ([]string, bool) {
	switch {
	case f == filter.Sender && !l.Envelope.Author.IsZero():
		return []string{l.Envelope.From.String(), l.Envelope.Author.String()}, true
	case l.hop == nil:
	case f == filter.NextHop:
		return []string{l.hop.Name}, true
	case f == filter.Connector:
		return []string{l.hop.ConnectorName}, true
	case f == filter.Destination && l.dest.Place == mail.PlaceLocal:
		return []string{"local"}, true
	case f == filter.Destination && l.dest.Place == mail.PlaceForeign:
		return filter.DestinationTexts(l.dest.Type + ":" + l.dest.Domain), true
	}
	return l.Message.Text(f)
}

func (l *logged) Number(f filter.Field) (int64, bool) {
	if f == filter.Size {
		return l.Envelope.Size, l.Envelope.Size > 0
	}
	return 0, true // A new message has no age and no attempts.
}

// needsContent says whether a rule asks for something that only the content tells.
func needsContent(r mailrule.Rule) bool {
	return slices.ContainsFunc(r.Filter.Comparisons(), func(c filter.Compare) bool {
		return c.Field == filter.Header || c.Field == filter.MessageID || c.Field == filter.Authentication
	})
}

// refusedAfterContent asks the refuse rules again, now that the size is known. SMTP has one reply
// for all recipients then.
func (s *server) refusedAfterContent(env *mail.Envelope) (o outcome, refused bool) {
	if env.Screened == 0 {
		return o, false
	}
	for _, to := range env.Recipients {
		if rule := s.choose(env, to.Address, s.logged(env, to.Address), nil, nil); rule != nil {
			o = stopped(maillog.Refused, reasonRule, rule.Reply().String())
			o.rule = rule.Name
			return o, true
		}
	}
	return o, false
}

// choose returns the rule that applies to a recipient, or nil. Refuse rules see written, and the other
// rules see queued; nil skips those rules. A rule that a log cannot decide is noted for the report.
func (s *server) choose(env *mail.Envelope, to mail.Address, written, queued *logged, unusable func(*mailrule.Rule) error) *mailrule.Rule {
	var met []mailrule.Met
	q := mailrule.Question{Envelope: env, Recipient: to, Now: time.Now(), Met: &met}
	rule, applies := mailrule.Choose(s.rules, q, func(r *mailrule.Rule) filter.Verdict {
		switch {
		case r.Refuses && written != nil:
			return r.Filter.Judge(written)
		case !r.Refuses && queued != nil:
			return r.Filter.Judge(queued)
		}
		return filter.No
	}, unusable)
	for _, m := range met {
		if m.State == mailrule.Depends {
			s.cluster.open[m.Rule.Name] = true
		}
	}
	if !applies {
		return nil
	}
	return rule
}

// firstRule returns the rule that the queues would apply to a target, or nil. If that rule chooses
// another route, hop is changed.
func (s *server) firstRule(j *journey, t *mail.Target, class mail.Class, hop *mail.Hop) *mailrule.Rule {
	if len(s.rules) == 0 {
		return nil
	}
	var written *logged
	if j.written != nil {
		written = s.logged(j.written, j.written.Recipients[0].Address)
	}
	queued := s.logged(j.env, t.Address)
	over := *hop
	queued.hop = hop
	queued.dest = t.Destination
	rule := s.choose(j.env, t.Address, written, queued, func(r *mailrule.Rule) (err error) {
		if r.Effect == mailrule.Reroute {
			over, err = s.rerouted(r.Route, t.Destination, class, j.env.Visited)
		}
		return err
	})
	if rule != nil && rule.Effect == mailrule.Reroute {
		*hop = over
	}
	return rule
}

// rerouted returns the next hop over a rule's host or connector.
func (s *server) rerouted(to mailrule.Route, dest mail.Destination, class mail.Class, visited []mail.GUID) (mail.Hop, error) {
	if to.Host != "" {
		return s.routes.Via(to.Host, class), nil
	}
	dest.Connector = to.Connector
	hop := s.routes.Hop(dest, class, visited)
	overConnector := hop.Connector == to.Connector || hop.Travel == to.Connector
	taken := dest.Place == mail.PlaceForeign && overConnector
	if !to.Connector.IsZero() && !taken {
		return hop, errors.New("the connector does not take the message")
	}
	return hop, nil
}

// fates has the effects of rules that stop a message, in the words of a log.
var fates = map[mailrule.Effect]maillog.Fate{mailrule.Hold: maillog.Held, mailrule.Bounce: maillog.Bounced, mailrule.Discard: maillog.Discarded}
