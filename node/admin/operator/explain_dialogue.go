package operator

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/postroad/postroad/node/border/mailrule"
	"github.com/postroad/postroad/node/inbound/vserver"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/access"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
	"github.com/postroad/postroad/store/directory"
)

// This file puts into words what the virtual servers answer. It decides nothing itself.

// maxSettings bounds the settings that one line names.
const maxSettings = 6

// addCaveat records a refusal that leaves the routes to other clients, and returns its line.
func addCaveat(out *topologyv1.ExplainResponse, refusal string, everyVirtualServer bool) string {
	others := "the other virtual servers"
	if everyVirtualServer {
		others = "sendmail and pickup"
	}
	line := refusal + "; the way below is for " + others
	out.Caveats = append(out.Caveats, &topologyv1.RouteCaveat{Line: line, Refusal: refusal, EveryVirtualServer: everyVirtualServer})
	return line
}

// prospect is the answer of one virtual server.
type prospect struct {
	vserver.Prospect
	server directory.VirtualServer
}

// dialogue has the answers of the virtual servers that the client of a question may reach.
type dialogue struct {
	*entrance
	question  vserver.Question
	prospects []prospect
}

// explainDialogue adds what an SMTP client is told. senderMatters is as in [vserver.Question].
func (tp *topology) explainDialogue(e *entrance, req *topologyv1.ExplainRequest, senderMatters bool, out *topologyv1.ExplainResponse) {
	typ, address := mail.AddressType(req.GetAddress())
	if typ != directory.TypeSMTP || req.GetSystem() || req.GetLocal() {
		return
	}
	d := dialogue{entrance: e, question: vserver.Question{
		Client: e.client, Hello: req.GetHelo(), SignedIn: req.GetAuthenticated(), Account: req.GetAccount(),
		Size: req.GetSize(), Recipient: address, SenderMatters: senderMatters,
	}}
	if !e.anybody {
		d.question.Sender = &e.written
	}
	for _, v := range e.servers {
		d.prospects = append(d.prospects, prospect{tp.stages.Servers.Inquire(context.Background(), v, d.question), v})
	}
	out.Refusals = d.refusals()
	switch {
	case len(d.prospects) == 0 && e.bySMTP():
		out.NoVirtualServer = new(true)
		out.Category = append(out.Category, addCaveat(out, e.server+" has no virtual server", true))
	case len(d.prospects) == 0:
	case !slices.ContainsFunc(d.prospects, func(p prospect) bool { return p.Accepts }):
		d.tellRefusal(out)
	case e.bySMTP():
		out.Category = append(out.Category, d.doubts(out)...)
	case !allFail(out.GetRoutes()):
		out.Category = append(out.Category, d.summary(out)...)
	}
	out.Category = slices.Concat(e.device(), e.hiddenTLS(), out.Category)
}

func (d dialogue) refusals() (list []*topologyv1.Refusal) {
	for _, p := range d.prospects {
		for _, o := range p.Obstacles {
			r := &topologyv1.Refusal{VirtualServer: p.server.Name, Setting: o.Setting, DependsOn: o.DependsOn}
			if o.Reply.Code != 0 {
				r.Reply = o.Reply.String()
			}
			list = append(list, r)
		}
	}
	return list
}

func allFail(routes []*topologyv1.Route) bool {
	return !slices.ContainsFunc(routes, func(r *topologyv1.Route) bool { return r.GetResult() != "failed" })
}

// furthest is the refusal that the client meets if it gets as far as it can. It counts most, because
// the client could avoid the others.
func furthest(obstacles []vserver.Obstacle) vserver.Obstacle {
	return slices.MaxFunc(obstacles, func(a, b vserver.Obstacle) int {
		return cmp.Or(cmp.Compare(min(a.Reply.Code, 1), min(b.Reply.Code, 1)), cmp.Compare(a.Step, b.Step))
	})
}

// tellRefusal is for a message that no virtual server accepts. The routes stay if the question may be
// about sendmail or pickup.
func (d dialogue) tellRefusal(out *topologyv1.ExplainResponse) {
	var all []vserver.Obstacle
	for _, p := range d.prospects {
		all = append(all, p.Obstacles...)
	}
	last := furthest(all)
	if !slices.ContainsFunc(all, vserver.Obstacle.Drops) {
		out.Refusal = last.Reply.Status.String()
	}
	routes := out.GetRoutes()
	routeSaysWhy := last.IsOfRecipient() && len(routes) > 0 && allFail(routes) && routes[0].GetStatus() == out.GetRefusal()
	if !d.bySMTP() {
		if !routeSaysWhy {
			out.Category = append(out.Category, addCaveat(out, "every virtual server "+refuses(last), true))
		}
		return
	}
	r := &topologyv1.Route{Recipient: out.GetAddress(), Result: "failed", Status: last.Reply.Status.String()}
	if last.Drops() {
		r.Result, r.Status = "discarded", ""
	}
	for _, p := range d.prospects {
		r.Reasons = append(r.Reasons, d.refusedAt(p))
	}
	if rule := d.ruleOf(last); rule != nil {
		met := mailrule.Met{Rule: rule, State: mailrule.Applies}
		r.Rules = []*topologyv1.RuleEffect{{Rule: rule.Name, Action: "refuse", State: met.State}}
		r.Reasons = append(r.Reasons, sentence(met, nil))
	}
	if last.DeniesRelaying() {
		out.RelayDenied = true
		r.Reasons = append(r.Reasons, d.relayCure())
	}
	if !routeSaysWhy {
		out.Category, out.Rewritings = nil, nil
	}
	out.Journals = nil
	out.Routes = []*topologyv1.Route{r}
}

// refusedAt is the line for a virtual server that accepts the message in no case.
func (d dialogue) refusedAt(p prospect) string {
	o := furthest(p.Obstacles)
	if o.DeniesRelaying() && d.client.IsValid() {
		return fmt.Sprintf("%s may not relay at virtual server %s, which %s", d.client, p.server.Name, refuses(o))
	}
	return "virtual server " + p.server.Name + " " + refuses(o)
}

func refuses(o vserver.Obstacle) string {
	switch {
	case o.Drops():
		return "silently drops it by " + o.Setting
	case o.Setting == "" || o.Setting == mail.SettingOwnAddress:
		return "refuses it: " + o.Reply.String()
	}
	return "refuses it by " + o.Setting + ": " + o.Reply.String()
}

func (d dialogue) relayCure() string {
	if d.question.SignedIn || d.question.Account != "" {
		return "to let the client relay, add a Device with its address, or remove relay.authenticatedMayNot"
	}
	if d.atOwnAddress {
		return "to let the client relay, use SMTP AUTH, or start the container so that clients keep their addresses"
	}
	return "to let the client relay, add a Device with its address, or use SMTP AUTH"
}

// ruleOf returns the mail rule that an obstacle names, or nil.
func (d dialogue) ruleOf(o vserver.Obstacle) *mailrule.Rule {
	for _, r := range d.conf.MailRules() {
		if o.Setting != vserver.RuleSetting(r.Name) {
			continue
		}
		if rule, err := mailrule.Read(d.conf, r, nil); err == nil {
			return &rule
		}
	}
	return nil
}

// doubts has a line for each virtual server that may refuse the client, and for each check that acts on its mail.
func (d dialogue) doubts(out *topologyv1.ExplainResponse) (lines []string) {
	deniesRelaying := false
	for _, p := range d.prospects {
		deniesRelaying = deniesRelaying || slices.ContainsFunc(p.Obstacles, vserver.Obstacle.DeniesRelaying)
		if !p.Accepts {
			lines = append(lines, addCaveat(out, d.refusedAt(p), false))
			continue
		}
		var settings []string
		for _, o := range unmentioned(d.relevant(p), out) {
			settings = append(settings, fmt.Sprintf("%s (depends on %s)", settingOf(o), enumerate(o.DependsOn, "and")))
		}
		if settings != nil {
			lines = append(lines, fmt.Sprintf("virtual server %s may refuse it by %s", p.server.Name, enumerate(settings, "or")))
		}
		lines = append(lines, p.actions(func(access.Verb, bool) bool { return true })...)
	}
	if deniesRelaying {
		lines = append(lines, d.relayCure())
	}
	return lines
}

// summary is the short form of the doubts, for a question that names no SMTP client.
func (d dialogue) summary(out *topologyv1.ExplainResponse) (lines []string) {
	var accepting, doubtful, settings, facts []string
	for _, p := range d.prospects {
		obstacles := unmentioned(d.relevant(p), out)
		if len(d.relevant(p)) == 0 {
			accepting = append(accepting, p.server.Name)
		} else if len(obstacles) > 0 {
			doubtful = append(doubtful, p.server.Name)
		}
		for _, o := range obstacles {
			settings = appendNew(settings, settingOf(o))
			facts = appendNew(facts, o.DependsOn...)
		}
		if !p.Accepts {
			facts = appendNew(facts, "virtual server")
		}
		lines = append(lines, p.actions(func(verb access.Verb, dry bool) bool { return !dry && (verb == access.Hold || verb == access.Redirect) })...)
	}
	switch {
	case doubtful == nil:
		return lines
	case accepting != nil:
		return append(lines, fmt.Sprintf("virtual server %s accepts it, but %s may refuse it", accepting[0], enumerate(doubtful, "or")))
	}
	return append(lines, fmt.Sprintf("an SMTP client may be refused by %s (depends on %s)", enumerate(settings, "or"), enumerate(facts, "and")))
}

// relevant returns the obstacles that bear on the question. Whether an account may use a sender does not, if the question names neither.
func (d dialogue) relevant(p prospect) []vserver.Obstacle {
	q := d.question
	namesEither := q.Sender != nil || q.Account != "" || q.SignedIn
	if namesEither || !p.Accepts {
		return p.Obstacles
	}
	return slices.DeleteFunc(slices.Clone(p.Obstacles), vserver.Obstacle.DeniesSender)
}

func settingOf(o vserver.Obstacle) string { return cmp.Or(o.Setting, o.Reply.String()) }

// unmentioned leaves out the refuse rules whose conditions the routes spell out. It sorts the other
// obstacles by their steps, and checks[2] before checks[10].
func unmentioned(obstacles []vserver.Obstacle, out *topologyv1.ExplainResponse) []vserver.Obstacle {
	obstacles = slices.SortedFunc(slices.Values(obstacles), func(a, b vserver.Obstacle) int {
		return cmp.Or(cmp.Compare(a.Step, b.Step), cmp.Compare(len(a.Setting), len(b.Setting)), cmp.Compare(a.Setting, b.Setting))
	})
	if len(out.GetRoutes()) == 0 {
		return obstacles
	}
	return slices.DeleteFunc(obstacles, func(o vserver.Obstacle) bool {
		return slices.ContainsFunc(out.GetRoutes()[0].GetRules(), func(e *topologyv1.RuleEffect) bool {
			return e.GetState() == mailrule.Depends && o.Setting == vserver.RuleSetting(e.GetRule())
		})
	})
}

// actions has a line for each wanted check that acts on the message without refusing it.
func (p prospect) actions(wanted func(_ access.Verb, dry bool) bool) (lines []string) {
	for i, k := range p.server.Spec.GetChecks() {
		name := fmt.Sprintf("checks[%d]", i)
		always, acts := p.Actions[name]
		action, _ := access.Parse(k.GetAction()) // a defect or a policy service has none
		if !acts || k.GetPolicyService() != nil || !wanted(action.Verb, k.GetDryRun()) {
			continue
		}
		verb := "may take"
		if always {
			verb = "takes"
		}
		line := fmt.Sprintf("%s of virtual server %s %s the action %s", name, p.server.Name, verb, cmp.Or(k.GetAction(), string(access.Reject)))
		if k.GetDryRun() {
			line += " (dry run)"
		}
		if len(lines) == maxEffects {
			return append(lines, "more checks of virtual server "+p.server.Name+" may act on it")
		}
		lines = append(lines, line)
	}
	return lines
}

func appendNew(list []string, words ...string) []string {
	for _, word := range words {
		if !slices.Contains(list, word) {
			list = append(list, word)
		}
	}
	return list
}

// enumerate writes "a, b or c", and counts the words that are too many.
func enumerate(words []string, conjunction string) string {
	if more := len(words) - maxSettings; more > 1 {
		words = append(slices.Clip(words[:maxSettings]), fmt.Sprintf("%d more", more))
	}
	last := len(words) - 1
	if last < 1 {
		return strings.Join(words, "")
	}
	return strings.Join(words[:last], ", ") + " " + conjunction + " " + words[last]
}

// device names the Device that has the address of the question's client, if there is one.
func (e *entrance) device() []string {
	d, ok := e.conf.DeviceAt(e.client)
	if !ok {
		return nil
	}
	line := fmt.Sprintf("%s is the device %s", e.client, d.Name)
	if owner := d.Spec.GetOwner(); owner != "" {
		line += " (owner: " + owner + ")"
	}
	at := strings.Join(directory.NewEntrances(e.conf.VirtualServers()).Serving(d.Spec), ", ")
	return []string{line + ", which may relay at " + cmp.Or(at, "no virtual server")}
}

// hiddenTLS names the virtual servers that do not offer STARTTLS to the question's client alone.
func (e *entrance) hiddenTLS() (lines []string) {
	for _, v := range e.servers {
		if directory.HidesSTARTTLS(v.Spec, e.client) {
			lines = append(lines, fmt.Sprintf("%s does not offer STARTTLS to %s (tls.hiddenFrom)", v.Name, e.client))
		}
	}
	return lines
}
