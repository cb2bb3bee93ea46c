package operator

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/node/border/mailrule"
	"github.com/postroad/postroad/node/categorize"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/pipeline"
	"github.com/postroad/postroad/node/queue"
	"github.com/postroad/postroad/node/queue/schedule"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
	"github.com/postroad/postroad/store/directory"
)

// later is the state of a rule that may apply on a later server.
const later = "later"

// ruleWatch evaluates the filters of rules by the fields that a question gives.
type ruleWatch struct {
	stages *pipeline.Pipeline
	// open are the fields that the question does not give, besides the header.
	open []filter.Field
	// submitters are the values of the field submitter that fit the question.
	submitters []string

	// entrance has the addresses before any rewriting, by which a virtual server refuses.
	entrance *entrance

	missing map[string][]string // by name of a rule, the open fields that left its verdict unknown
	all     []mailrule.Rule     // the rules of all servers, once later has needed them
}

func newRuleWatch(stages *pipeline.Pipeline, q categorize.Question) *ruleWatch {
	w := &ruleWatch{stages: stages, missing: map[string][]string{}}
	w.open = []filter.Field{filter.MessageID, filter.VirtualServer, filter.Client, filter.Authentication}
	switch env := &q.Envelope; {
	case env.System:
		w.submitters = []string{"system"}
	case env.Local:
		w.submitters = []string{"user", "local"}
		w.open = append(w.open, filter.Account)
	case q.Anybody:
		w.submitters = []string{"user", "local", "stranger", "relay"}
		w.open = append(w.open, filter.Account)
	default:
		w.submitters = []string{"stranger", "relay"}
	}
	if q.Anybody {
		w.open = append(w.open, filter.Sender)
	}
	if q.Envelope.Size == 0 {
		w.open = append(w.open, filter.Size)
	}
	return w
}

// verdict evaluates a rule for the planner. A refuse rule sees the addresses that an SMTP client wrote.
func (w *ruleWatch) verdict(rule *mailrule.Rule, it queue.Item) filter.Verdict {
	if rule.Refuses && w.entrance.bySMTP() {
		it = w.entrance.asWritten(it)
	}
	verdict, missing := w.judge(rule.Filter, it, w.open)
	if verdict == filter.Unknown {
		w.missing[rule.Name] = missing
	}
	return verdict
}

// judge is the verdict of a filter while some fields are open, and the open fields that it names.
func (w *ruleWatch) judge(f *filter.Filter, it queue.Item, open []filter.Field) (filter.Verdict, []string) {
	r := partial{Record: it.Record(w.stages.Self.Name, w.stages.Rules.Destination), open: open}
	var verdicts []filter.Verdict
	for _, r.submitter = range w.submitters {
		verdicts = append(verdicts, f.Judge(r))
	}
	if verdicts = slices.Compact(verdicts); len(verdicts) == 1 && verdicts[0] != filter.Unknown {
		return verdicts[0], nil
	}
	var names []string
	for _, c := range f.Comparisons() {
		name := strings.TrimSuffix(c.Field.String()+"."+c.Name, ".")
		missing := c.Field == filter.Header || c.Field == filter.Submitter && len(verdicts) > 1 || slices.Contains(open, c.Field)
		if missing && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return filter.Unknown, names
}

// partial is a message of which some fields are not known.
type partial struct {
	filter.Record
	open      []filter.Field
	submitter string
}

func (r partial) Text(f filter.Field) ([]string, bool) {
	switch {
	case slices.Contains(r.open, f):
		return nil, false
	case f == filter.Submitter:
		return []string{r.submitter}, true
	}
	return r.Record.Text(f)
}

func (r partial) Number(f filter.Field) (int64, bool) {
	if slices.Contains(r.open, f) {
		return 0, false
	}
	return r.Record.Number(f)
}

// later lists the rules that may apply on the servers behind this one: the journal rules, or all
// others. way is the route to the next node; nil: it may be any.
func (w *ruleWatch) later(env *mail.Envelope, t mail.Target, way *topologyv1.Route, journals bool) (list []mailrule.Met) {
	conf := w.stages.Catalog.Config()
	if w.all == nil {
		w.all = mailrule.ReadAll(conf, nil)
	}
	open := append([]filter.Field{filter.Node, filter.Queue, filter.Kind, filter.Destination, filter.NextHop, filter.Connector}, w.open...)
	if t.Destination.Inside() {
		open = append(open, filter.Recipient, filter.Addressee) // a server inside resolves it
	}
	it := queue.Item{Envelope: env, Target: t, Created: env.Created.UnixMilli(), Queue: schedule.Info{State: schedule.Ready}}
	it.Recipients = []string{it.Recipient()}
	for i := range w.all {
		rule := &w.all[i]
		if (rule.Effect == mailrule.Journal) != journals || rule.Refuses {
			continue
		}
		if rule.Spent(env, t.Address) || rule.Over(time.Now()) || !w.onTheWay(conf, rule.Servers, way) {
			continue
		}
		if rule.Obstacle != nil {
			continue
		}
		if !rule.Route.Connector.IsZero() && t.Destination.Place != mail.PlaceForeign && !t.Destination.Inside() {
			continue // no server sends mail for a mailbox over a connector that a rule names
		}
		if verdict, _ := w.judge(rule.Filter, it, open); verdict != filter.No {
			list = append(list, mailrule.Met{Rule: rule, State: later})
		}
	}
	return list
}

// onTheWay says whether mail may pass one of a rule's servers after this one.
func (w *ruleWatch) onTheWay(conf *directory.Configuration, servers []string, way *topologyv1.Route) bool {
	return len(servers) == 0 || slices.ContainsFunc(servers, func(name string) bool {
		s, _ := conf.Server(name)
		return name != w.stages.Self.Name && (len(way.GetPath()) == 0 || slices.Contains(way.GetPath(), s.Spec.GetRoutingGroup()))
	})
}

// maxEffects bounds the rules that are named for one recipient, besides those that apply.
const maxEffects = 10

// describe gives the rules that were met in the form of the API and in words. A rule that is named for this
// node is not named again for later ones, unless it was passed over here.
func (w *ruleWatch) describe(met []mailrule.Met) (list []*topologyv1.RuleEffect, lines []string) {
	named := map[string]bool{}
	left := 0
	for _, e := range met {
		if named[e.Rule.Name] || e.State == mailrule.Depends && e.Obstacle != nil { // the latter could not apply anyway
			continue
		}
		named[e.Rule.Name] = e.State != mailrule.PassedOver
		if len(list) >= maxEffects && e.State != mailrule.Applies {
			left++
			continue
		}
		action, to, _ := actionOf(e.Rule)
		var open []string
		if e.State == mailrule.Depends {
			open = w.missing[e.Rule.Name]
		}
		list = append(list, &topologyv1.RuleEffect{Rule: e.Rule.Name, Action: action, To: to, State: e.State, DependsOn: open})
		lines = append(lines, sentence(e, open))
	}
	if left > 0 {
		lines = append(lines, fmt.Sprintf("%d more rules may apply; `postroadctl get MailRule` lists all", left))
	}
	return list, lines
}

// actionOf gives the fields action and to of a rule, and what it does in words.
func actionOf(r *mailrule.Rule) (action, to, words string) {
	address := r.Address.String()
	switch {
	case r.Refuses && r.Effect == mailrule.Hold:
		return "refuse", "", "refuses it temporarily (451), or holds it if it does not come by SMTP"
	case r.Refuses:
		return "refuse", "", "refuses it (550), or returns it if it does not come by SMTP"
	case r.Effect == mailrule.Require:
		return "require", "", "requires " + r.Demands
	case r.Effect == mailrule.Journal:
		return "journal", address, "sends a journal report to " + address
	case r.Effect == mailrule.Redirect:
		return "redirect", address, "redirects it to " + address
	case r.Effect == mailrule.Discard:
		return "discard", "", "discards it"
	case r.Effect == mailrule.Bounce:
		return "bounce", "", "returns it"
	case r.Effect == mailrule.Hold:
		return "hold", "", "holds it"
	case r.Route.Host != "":
		return "redirect", r.Route.Host, "redirects it to " + r.Route.Host
	}
	return "redirect", directory.ConnectorPrefix + r.Route.Name, "redirects it to connector " + r.Route.Name
}

// sentence says what a rule does. open are the fields on which that depends.
func sentence(e mailrule.Met, open []string) string {
	action, _, does := actionOf(e.Rule)
	text := "rule " + e.Rule.Name + " " + does
	switch e.State {
	case mailrule.Depends:
		return fmt.Sprintf("%s if %s; not given: %s", text, e.Rule.Filter, strings.Join(open, ", "))
	case mailrule.PassedOver:
		return fmt.Sprintf("rule %s matches, but is skipped: %v", e.Rule.Name, e.Obstacle)
	case later:
		return fmt.Sprintf("on a later server, %s if %s", text, cmp.Or(e.Rule.Filter.String(), "it is new there"))
	}
	if action == "hold" && e.Rule.Until != 0 {
		text += " until " + schedule.TimeText(e.Rule.Until)
	}
	if why := e.Rule.Reason; why != "" {
		text += ": " + why
	}
	return text
}
