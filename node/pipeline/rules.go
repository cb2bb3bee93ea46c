package pipeline

import (
	"fmt"
	"strings"

	"go.uber.org/zap"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/node/border/mailrule"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue"
	"github.com/postroad/postroad/node/queue/schedule"
	"github.com/postroad/postroad/store/directory"
)

// Rules gives the queues their mail rules, and the names that filters and commands use for this node's destinations.
type Rules struct {
	node   string
	config func() *directory.Configuration
	isSelf func(host string) bool // reports whether a host is this node
	log    *zap.Logger

	ruled string // identifies the rules that the queues have
}

// rules returns the mail rules of this server, and the rules of the others that hold or reroute mail. A rule that cannot
// be read, such as one of a newer version, is logged and left out.
func (o *Rules) rules(conf *directory.Configuration) (list []queue.Rule) {
	for _, r := range conf.MailRules() {
		if !mailrule.Ordered(r) {
			continue
		}
		switch rule, err := mailrule.Read(conf, r, o.isSelf); {
		case err == nil && (rule.On(o.node) || rule.Effect == mailrule.Hold || rule.Effect == mailrule.Reroute):
			list = append(list, o.forQueue(rule))
		case err != nil && rule.On(o.node):
			o.log.Error("rule_not_applied", zap.String("rule", r.Name), zap.Error(err))
		}
	}
	return list
}

func (o *Rules) forQueue(r mailrule.Rule) queue.Rule {
	rule := queue.NewRule(r, o.Match(r.Filter))
	rule.Elsewhere = !r.On(o.node)
	if len(r.Servers) > 0 {
		rule.AppliesTo = func(g mail.GUID) bool { return r.On(serverName(o.config(), g)) }
	}
	return rule
}

// applyRules gives the queues the rules of a new configuration. If neither the rules nor the
// connectors they name have changed, waiting mail is not checked again. Only the goroutine
// that applies configurations may call it.
func (o *Rules) applyRules(conf *directory.Configuration, to *queue.Runner) {
	var mark strings.Builder
	for _, r := range conf.MailRules() {
		if mailrule.Ordered(r) {
			route, _ := mailrule.ParseRoute(conf, r.Spec.GetTo(), nil)
			fmt.Fprintln(&mark, r.Name, r.Revision, route.Connector)
		}
	}
	if now := mark.String(); now != o.ruled {
		o.ruled = now
		to.SetRules(o.rules(conf))
	}
}

// Way reads the destination of a redirection: auto, a connector or a host. Only the configuration may name a
// socket, because an order can come from another node, and a socket of postroad-local runs a program.
func (o *Rules) Way(to string) (queue.RouteOverride, error) {
	if directory.IsSocket(to) {
		return queue.RouteOverride{}, fmt.Errorf("to: %s is a socket, which only a MailRule or a connector may name; create one of these", to)
	}
	conf := o.config()
	route, err := mailrule.ParseRoute(conf, to, o.isSelf)
	if obstacle := route.Obstacle(conf); obstacle != nil {
		return queue.RouteOverride{}, fmt.Errorf("to: %w", obstacle)
	}
	return queue.RouteOverride(route), err
}

func (o *Rules) virtualServer(g mail.GUID) string {
	v, _ := o.config().VirtualServerByGUID(g)
	return v.Name
}

// Record is a queue as a filter sees it.
func (o *Rules) Record(q *schedule.Info) filter.Record {
	return queue.QueueRecord{Node: o.node, Queue: q, Destination: o.Destination}
}

// Match turns a filter of messages into the function that the queues call. A nil filter gives nil, which matches all.
func (o *Rules) Match(f *filter.Filter) func(queue.Item) bool {
	return queue.Matcher(f, o.node, o.Destination)
}

// Destination describes where a queue leads, by the names that people know.
func (o *Rules) Destination(q schedule.Info) string {
	conf := o.config()
	d := q.Destination
	switch {
	case d == (mail.Destination{}) && q.Kind != schedule.KindLocal:
		return ""
	case d.Place == mail.PlaceLocal:
		return "local"
	case d.Inside():
		return d.String()
	case d.Place == mail.PlaceServer:
		return serverName(conf, d.Server)
	case d.Connector.IsZero():
		return d.Type + ":" + d.Domain
	}
	return d.Type + ":" + d.Domain + " over " + connectorName(conf, d.Connector)
}

// OwnConnector names the connector for which the mail of a queue is meant, even while it waits for a backup. It may be empty.
func (o *Rules) OwnConnector(q schedule.Info) string {
	if q.BackupOf.IsZero() {
		return q.Connector
	}
	return connectorName(o.config(), q.BackupOf)
}
