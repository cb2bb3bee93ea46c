package mailrule

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/node/mail"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// Effect is what a rule does with a message that was accepted.
type Effect uint8

// The effects of rules.
const (
	Hold     Effect = iota // keeps the message in the queue
	Bounce                 // returns it to its sender
	Discard                // deletes it without a bounce
	Redirect               // sends it to Rule.Address instead of its recipient
	Reroute                // sends it over Rule.Route
	Journal                // sends a journal report to Rule.Address, and leaves the message alone
	Require                // limits its exits; see [Requirements]
)

// Rule is a MailRule that has been read.
type Rule struct {
	Name, Reason string
	Revision     int64
	Filter       *filter.Filter // nil matches all mail
	Servers      []string       // empty for a rule of all servers
	Until        int64          // when the rule expires, in Unix ms; 0 means never
	// Refuses is set for a rule that refuses mail in the SMTP dialogue. Its Effect is for mail
	// that had no dialogue, or that is older than the rule.
	Refuses bool
	Effect  Effect
	Address mail.Address
	Route   Route
	Demands string // of a require rule, in words
	// Obstacle says why no mail can take Route, or is nil. A rule with an obstacle is always passed over.
	Obstacle error
}

// Ordered reports whether a rule is one for [Read]. Rewrite and require rules apply apart from the others.
func Ordered(r directory.MailRule) bool {
	return !directory.IsRewrite(r.Spec) && !directory.Requires(r.Spec)
}

// Read reads a MailRule that is [Ordered]. isSelf is as for [ParseRoute].
func Read(conf *directory.Configuration, r directory.MailRule, isSelf func(host string) bool) (rule Rule, err error) {
	rule = Rule{Name: r.Name, Reason: r.Spec.GetReason(), Revision: r.Revision, Servers: r.Spec.GetServers(), Refuses: directory.Refuses(r.Spec)}
	if rule.Filter, err = directory.RuleFilter(r.Spec); err != nil {
		return rule, err
	}
	end, err := directory.RuleEnd(r.Spec)
	if err != nil {
		return rule, err
	} else if !end.IsZero() {
		rule.Until = max(end.UnixMilli(), 1)
	}
	// All other rules hold. That includes an action of a newer version, whose mail must be neither lost nor sent.
	switch action := r.Spec.GetAction(); {
	case action == directoryv1.MailRuleAction_MAIL_RULE_ACTION_BOUNCE, rule.Refuses && !r.Spec.GetTemporary():
		rule.Effect = Bounce
	case action == directoryv1.MailRuleAction_MAIL_RULE_ACTION_DISCARD:
		rule.Effect = Discard
	case directory.RedirectsToAddress(r.Spec):
		rule.Effect = Redirect
		rule.Address, err = directory.RuleAddress(r.Spec)
	case action == directoryv1.MailRuleAction_MAIL_RULE_ACTION_REDIRECT:
		rule.Effect = Reroute
		rule.Route, err = ParseRoute(conf, r.Spec.GetTo(), isSelf)
		rule.Obstacle = rule.Route.Obstacle(conf)
	case action == directoryv1.MailRuleAction_MAIL_RULE_ACTION_JOURNAL:
		rule.Effect = Journal
		rule.Address, err = directory.RuleAddress(r.Spec)
	}
	return rule, err
}

// ReadAll reads the rules of all servers, in order of name. It leaves out rewrite and require rules, and the
// rules that cannot be read, which each node logs once.
func ReadAll(conf *directory.Configuration, isSelf func(host string) bool) (list []Rule) {
	for _, r := range conf.MailRules() {
		if !Ordered(r) {
			continue
		}
		if rule, err := Read(conf, r, isSelf); err == nil {
			list = append(list, rule)
		}
	}
	return list
}

// On reports whether the rule applies on a server.
func (r *Rule) On(server string) bool {
	return len(r.Servers) == 0 || slices.Contains(r.Servers, server)
}

// TestsQueue reports whether the verdict of the rule can change on a message's way.
func (r *Rule) TestsQueue() bool {
	return slices.ContainsFunc(r.Filter.Comparisons(), directory.ChangesOnTheWay)
}

// Over reports whether the rule has expired.
func (r *Rule) Over(now time.Time) bool { return r.Until != 0 && now.UnixMilli() >= r.Until }

// Spent reports whether a rule that redirects to an address must leave a recipient alone. A message
// is redirected only once, so that rules cannot make a loop. The address is compared too, because a
// scanner and a node of an older version drop the mark.
func (r *Rule) Spent(env *mail.Envelope, to mail.Address) bool {
	return r.Effect == Redirect && (env.Redirected || to.Key() == r.Address.Key())
}

// MayRefuseQueued reports whether a refuse rule has yet to judge a message that was accepted.
func (r *Rule) MayRefuseQueued(env *mail.Envelope) bool {
	if env.Arrival() == 0 || env.Screened != 0 && env.Screened >= r.Revision {
		return false
	}
	// The first node of a message that was taken over has judged it, and may have other rules than this one.
	return !env.TakenOver || env.Local && !env.Inherited.HasPlan()
}

// AboveRules reports whether a message is exempt from all rules. The bounce that a rule causes must not
// match the rule again, and a probe must not be held or sent to a scanner.
func AboveRules(env *mail.Envelope) bool { return env.System && env.Null() || env.IsProbe() }

// Route is the connector or the host to which mail is redirected. With neither, normal routing applies.
type Route struct {
	Connector mail.GUID
	Host      string // "host:port"
	Name      string // for people
}

// Obstacle says why no mail can be redirected over the route, or returns nil.
func (r Route) Obstacle(conf *directory.Configuration) error {
	if c, between := conf.RoutingGroupConnectorByGUID(r.Connector); between {
		return directory.NoRedirectOver(c.Name)
	}
	return nil
}

// ParseRoute reads the destination of a redirection: auto, connector:NAME or a host. isSelf, if
// not nil, recognises the addresses of this server, to which mail must not be redirected.
func ParseRoute(conf *directory.Configuration, to string, isSelf func(host string) bool) (Route, error) {
	if to == "auto" {
		return Route{Name: "the way of the map"}, nil
	}
	name, prefixed := strings.CutPrefix(to, directory.ConnectorPrefix)
	switch g, found := connectorNamed(conf, name); {
	case prefixed && found:
		return Route{Connector: g, Name: name}, nil
	case prefixed:
		return Route{}, fmt.Errorf("to: no connector is called %q; `postroadctl topology show` lists them", name)
	case found:
		return Route{}, fmt.Errorf("to: %s is the name of a connector; write connector:%s, or the host with its port", to, to)
	}
	host, err := directory.HostPort(to)
	if err != nil {
		return Route{}, fmt.Errorf("to: %w, or auto", err)
	}
	if isSelf != nil && isSelf(host) {
		return Route{}, fmt.Errorf("to: %s is this server itself: the mail would come back; name another host, or auto for the way of the map", to)
	}
	return Route{Host: host, Name: host}, nil
}

// connectorNamed finds a connector of any kind by its name.
func connectorNamed(conf *directory.Configuration, name string) (mail.GUID, bool) {
	if c, ok := conf.SMTPConnector(name); ok {
		return mail.GUID(c.GUID), true
	}
	if c, ok := conf.ForeignConnector(name); ok {
		return mail.GUID(c.GUID), true
	}
	c, ok := conf.RoutingGroupConnector(name)
	return mail.GUID(c.GUID), ok
}
