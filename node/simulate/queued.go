package simulate

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/node/border/mailrule"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/store/directory"
)

// Queued mail is not treated like new mail. It keeps its recipients, the matches of its sender, and a connector or host that
// was chosen for it. Rules act on it only when they change, or when it moves to another queue. The next server resolves it again.

// Queue has what all messages of one queue have in common.
type Queue struct {
	ID, Kind string
	// Connector and Via are the connector and the host that were chosen for the mail, if any.
	Connector mail.GUID
	Via       string
	Sender    mail.Sender
	Bucket    uint8
	Visited   []mail.GUID
	// Rules are the require rules that match the mail, and Passed is [mail.Envelope.Passed].
	Rules, Passed mail.Names
	// Frozen says that each message waits for a thaw, and Paused that the whole queue waits.
	Frozen, Paused bool
	// HoldRule names the rule that holds the mail. HoldInherited says that it may be a rule of another server.
	HoldRule      string
	HoldInherited bool
	// Extended is the least expiration while a provider refuses the account.
	Extended time.Duration
}

// Entry is a message in one queue.
type Entry struct {
	*Queue
	Envelope         *mail.Envelope
	Targets          []mail.Target
	Age              time.Duration
	Attempts         int
	State, LastError string
	// Thawed says that no rule holds the message again.
	Thawed bool
}

// RuleChange says how the rules differ from those that queued mail has met. The zero value is no difference.
type RuleChange struct {
	// changed has the new and edited rules.
	changed []string
	// rematched has the require rules whose match has changed.
	rematched []string
	// any difference makes a node apply all of its rules again.
	any bool
}

// RuleChangeOf compares two configurations. written names the mail rules that were created, edited or deleted.
func RuleChangeOf(before, after *directory.Configuration, written []string) RuleChange {
	change := RuleChange{changed: written}
	for _, r := range slices.Concat(before.MailRules(), after.MailRules()) {
		was, _ := mailrule.ParseRoute(before, r.Spec.GetTo(), nil)
		is, _ := mailrule.ParseRoute(after, r.Spec.GetTo(), nil)
		change.any = change.any || mailrule.Ordered(r) && (slices.Contains(written, r.Name) || was.Connector != is.Connector)
		if now, _ := after.MailRule(r.Name); directory.Requires(r.Spec) && now.Spec.GetMatch() != r.Spec.GetMatch() {
			change.rematched = append(change.rematched, r.Name)
		}
	}
	return change
}

// Prospect is what becomes of a queued recipient.
type Prospect struct {
	Outcome
	// OnHold says that the outcome follows only when the mail is released.
	OnHold bool
	// Expiration is set if the mail is older than this limit of its route.
	Expiration time.Duration
}

// Queued follows one target of an entry in this server's queues.
func (s *Server) Queued(e *Entry, t mail.Target, change RuleChange) Prospect {
	if change.any && slices.Contains(e.Visited, mail.ByRule()) && !s.stillRedirects(e, t, change) {
		e = e.withUsualRoute(func(guid mail.GUID) bool { return guid == mail.ByRule() })
	}
	planned := t.Destination.Connector
	t.Destination.Connector = e.Connector
	j := s.journeyOf(e, t, change)
	class := s.classOf(j, t)
	class.Bucket = e.Bucket
	hop := s.hop(j, t.Destination, class)
	if e.Via != "" {
		hop = s.via(e.Via, t.Destination, class)
	}
	held := e.Frozen || s.holds(e.Queue)
	released := !held && e.HoldRule != ""
	var rule *mailrule.Rule
	meetsRules := change.any || released || j.sender != e.Sender || hop.Rules != e.Rules
	if e.Frozen || !held && meetsRules { // A thaw applies all rules again.
		rule = s.queuedRule(e, j, t, planned, class, &hop, change)
	}
	p := Prospect{Outcome: worst(s.follow(nil, j, t, hop, rule)), OnHold: held || e.Paused && (rule == nil || rule.Effect == mailrule.Reroute)}
	if limit := s.expiration(e, &hop); !held && e.Age >= limit {
		p.Expiration = limit
	}
	return p
}

// journeyOf begins the journey of one target of an entry.
func (s *Server) journeyOf(e *Entry, t mail.Target, change RuleChange) journey {
	env := *e.Envelope
	env.Passed = e.Passed
	if env.Visited = e.Visited; len(env.Visited) == 0 {
		env.Visited = []mail.GUID{s.group}
	}
	if e.Thawed || e.Frozen {
		env.ThawedOn = append(slices.Clip(env.ThawedOn), s.GUID)
	}
	matched := slices.DeleteFunc(e.Rules.List(), func(name string) bool { return slices.Contains(change.rematched, name) })
	return journey{env: &env, sender: s.rematched(e, t), matched: matched, stored: true, queued: true}
}

// Tied names the connectors among which only their GUIDs choose for a target of an entry. See [route.Route.Tied].
func (s *Server) Tied(e *Entry, t mail.Target, change RuleChange) []string {
	if e.Via != "" {
		return nil
	}
	t.Destination.Connector = e.Connector
	return s.Routes.Tied(t.Destination, s.classOf(s.journeyOf(e, t, change), t), e.Visited)
}

// Unrouted follows one recipient of a stored message whose recipients are not looked up yet.
func (s *Server) Unrouted(env mail.Envelope, to mail.Recipient) Outcome {
	env.Recipients = []mail.Recipient{to}
	return worst(s.resolve(nil, journey{env: &env, stored: true}.at(s)))
}

// Sender returns the entries of the sender lists that match an address.
func (s *Server) Sender(from mail.Address) (mail.Sender, error) { return s.category.Sender(from) }

// worst returns the first outcome of mail that does not arrive, or else the first of all.
func worst(list []Outcome) Outcome {
	if len(list) == 0 {
		return Outcome{}
	}
	return list[max(slices.IndexFunc(list, func(o Outcome) bool { return !o.Fate.Arrives() }), 0)]
}

// rematched follows the senders of connectors. All other sender lists keep the result that they had when the mail arrived.
func (s *Server) rematched(e *Entry, t mail.Target) mail.Sender {
	lists := s.cluster.conf.SenderLists()
	if t.Destination.Place != mail.PlaceForeign || lists.Reserved().Version == 0 {
		return e.Sender
	}
	sender, _ := s.category.Rematch(lists, e.Envelope, e.Sender) // After an error, the mail stays in its queue.
	return sender
}

// holds reports whether the rule that holds a queue's mail still exists. Its filter no longer matters.
func (s *Server) holds(q *Queue) bool {
	if q.HoldRule == "" {
		return false
	}
	return slices.ContainsFunc(s.all, func(r mailrule.Rule) bool {
		return r.Name == q.HoldRule && r.Effect == mailrule.Hold && !r.Over(time.Now()) && (q.HoldInherited || r.On(s.Name))
	})
}

// stillRedirects reports whether a rule may still mean a target to go where a rule has redirected it. In doubt, the queues say yes.
func (s *Server) stillRedirects(e *Entry, t mail.Target, change RuleChange) bool {
	m := s.filtered(s.journeyOf(e, t, change).env, t.Address)
	m.stored, m.entry = true, e
	return slices.ContainsFunc(s.all, func(r mailrule.Rule) bool {
		sameRoute := r.Effect == mailrule.Reroute && r.Route.Host == e.Via && (e.Via != "" || r.Route.Connector == e.Connector)
		if !sameRoute || r.Over(time.Now()) {
			return false
		}
		if !r.On(s.Name) || r.TestsQueue() {
			return true
		}
		verdict := r.Filter.Judge(m)
		if verdict == filter.Unknown {
			s.cluster.Undecided[r.Name] = true
		}
		return verdict != filter.No
	})
}

// queuedRule is like firstRule for mail that is in a queue already. planned is the connector that the mail had before any redirection.
func (s *Server) queuedRule(e *Entry, j journey, t mail.Target, planned mail.GUID, class mail.Class, hop *mail.Hop, change RuleChange) *mailrule.Rule {
	choose := func(rules []mailrule.Rule, dest mail.Destination, at mail.Hop) (rule *mailrule.Rule, over mail.Hop) {
		judge := func(r *mailrule.Rule) filter.Verdict {
			m := s.filtered(j.env, t.Address)
			m.stored, m.entry, m.hop, m.dest = true, e, &at, dest
			return m.judgeQueued(r, t, slices.Contains(change.changed, r.Name))
		}
		rule = s.chooseAmong(rules, j.env, t.Address, judge, func(r *mailrule.Rule) (err error) {
			if r.Effect == mailrule.Reroute {
				over, err = s.rerouted(j, r.Route, dest, class)
			}
			return err
		})
		return rule, over
	}
	rule, over := choose(s.Rules, t.Destination, *hop)
	if rule != nil && rule.Effect != mailrule.Redirect && (e.Via != "" || e.Connector != planned) {
		// An earlier rule that has redirected the mail goes first, even if it matches only the usual route.
		usual := t.Destination
		usual.Connector = planned
		earlier := s.Rules[:slices.IndexFunc(s.Rules, func(r mailrule.Rule) bool { return r.Name == rule.Name })]
		first, _ := choose(earlier, usual, s.hop(j, usual, class))
		if first != nil && first.Effect == mailrule.Reroute && first.Route.Host == e.Via && first.Route.Connector == e.Connector {
			return nil
		}
	}
	if rule != nil && rule.Effect == mailrule.Reroute {
		*hop = over
	}
	return rule
}

// judgeQueued evaluates a rule for one target of the entry. As in the queues, the rule must also match the entry as a whole.
func (m *filtered) judgeQueued(r *mailrule.Rule, t mail.Target, changed bool) filter.Verdict {
	if r.Refuses {
		stored := *r
		if changed { // A preview has no revision yet.
			stored.Revision = math.MaxInt64
		}
		if !stored.MayRefuseQueued(m.Envelope) {
			return filter.No
		}
		if t.Recipient < len(m.Envelope.Recipients) {
			m.Recipient = m.Envelope.Recipients[t.Recipient].Address
		}
		return r.Filter.Judge(m)
	}
	verdict := r.Filter.Judge(m)
	if verdict == filter.No || len(m.entry.Targets) <= 1 {
		return verdict
	}
	return min(verdict, r.Filter.Judge(wholeEntry{m}))
}

// wholeEntry has all recipients of an entry.
type wholeEntry struct{ *filtered }

func (w wholeEntry) Text(f filter.Field) (all []string, known bool) {
	if f != filter.Recipient && f != filter.Addressee {
		return w.filtered.Text(f)
	}
	one := w.Message
	for _, t := range w.entry.Targets {
		one.Recipient = t.Address
		values, _ := one.Text(f)
		all = append(all, values...)
	}
	return all, true
}

// storedText returns the fields that only a real message has.
func (m *filtered) storedText(f filter.Field) (values []string, known bool) {
	e := cmp.Or(m.entry, &Entry{Queue: new(Queue), State: "ready"})
	switch f {
	case filter.Priority:
		return []string{m.Envelope.Priority.String()}, true
	case filter.MessageID, filter.Authentication:
		withContent := m.Message
		withContent.Content = &mailrule.Content{MessageID: m.Envelope.MessageID}
		return withContent.Text(f)
	case filter.Queue:
		return []string{e.ID}, true
	case filter.Kind:
		return []string{e.Kind}, m.entry != nil
	case filter.State:
		return []string{e.State}, true
	case filter.Error:
		return []string{e.LastError}, true
	case filter.Hold:
		return []string{"none"}, true // No rule acts on mail that is on hold.
	}
	return nil, false
}

// arrive appends the outcomes of stored mail that the previous server hands over. The directory may have changed since it was queued.
func (s *Server) arrive(list []Outcome, j journey, from *Server, t mail.Target, hop mail.Hop) []Outcome {
	j = j.onTo(s)
	if t.Foreign != "" || t.Destination.Unresolved() {
		return s.route(list, j, handedOver(t, s, hop))
	}
	env := *j.env
	env.Entry, env.FromNode = env.Source(), from.GUID
	env.Recipients, env.Resolved, env.Connector = []mail.Recipient{j.env.RecipientFor(t)}, !t.Destination.Inside(), hop.Travel
	j.env = &env
	return s.resolve(list, j)
}

// expiration is the age at which this server gives up the mail of an entry that waits for a hop.
func (s *Server) expiration(e *Entry, hop *mail.Hop) time.Duration {
	times := directory.Retry(s.cluster.conf.SendsBy(s.Name, *hop).Spec.GetRetry())
	limit := max(times.Expiration, e.Extended)
	if hop.Kind == mail.HopLocal || hop.Kind == mail.HopLMTP && hop.Connector.IsZero() {
		limit = cmp.Or(times.LocalExpiration, limit)
	}
	switch priority := e.Envelope.Priority; {
	case priority > 0:
		return cmp.Or(times.HighExpiration, limit)
	case priority < 0:
		return cmp.Or(times.LowExpiration, limit)
	}
	return limit
}
