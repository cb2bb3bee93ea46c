package operator

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/node/border/mailrule"
	"github.com/postroad/postroad/node/categorize"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/provider"
	"github.com/postroad/postroad/node/pipeline"
	"github.com/postroad/postroad/node/queue"
	"github.com/postroad/postroad/node/route/live"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
	"github.com/postroad/postroad/routing"
)

// Explain says what this node would do with a message to one address. It runs the SMTP session, the
// categorizer, the planner of the queues and the routing table on a message that does not exist.
func (tp *topology) Explain(req *topologyv1.ExplainRequest) (*topologyv1.ExplainResponse, error) {
	then, err := tp.table.At(req)
	if err != nil {
		return nil, err
	}
	q, err := question(req)
	if err != nil {
		return nil, err
	}
	q.Envelope.Visited = []mail.GUID{then.Group}
	entrance, err := newEntrance(tp.catalog.Config(), tp.node, tp.stages.OwnAddresses.Has, req, &q)
	if err != nil {
		return nil, err
	}
	address, completed := entrance.complete(&q.Envelope, req.GetAddress(), tp.catalog.Lookup)
	completed = append(completed, entrance.usePrimary(&q.Envelope, address, tp.catalog)...)
	address, rewritings, rewritten := entrance.arrive(&q.Envelope, address)
	category, err := tp.stages.Category.Explain(address, q)
	out := &topologyv1.ExplainResponse{
		Node: tp.node, Address: req.GetAddress(), Category: slices.Concat(completed, rewritten, category.Lines), Rewritings: rewritings,
		TableVersion: then.Routes.Version(), CatalogAgeMs: tp.CatalogAge(),
		FromUnixMs: then.From, UntilUnixMs: then.Until, DirectoryRevision: then.Revision, NoVirtualServer: new(false),
	}
	if missing, ok := errors.AsType[*categorize.Incomplete](err); ok {
		out.Routes = []*topologyv1.Route{unresolved(req.GetAddress(), missing)}
		if then.From == 0 {
			tp.explainDialogue(entrance, req, false, out)
		}
		return out, nil
	} else if err != nil {
		return nil, err
	}
	x := tp.newExplainer(then, q, entrance)
	hasRules := hasRulesFor(tp.catalog.Config(), req.GetSystem())
	if x.past {
		out.Category = append(out.Category, "the address is resolved as it is now, but the routes are from the earlier table")
		if hasRules {
			out.Category = append(out.Category, "rules are left out, because the history does not keep them; `track` shows what they did")
		}
	}
	if heirs := tp.catalog.Config().Heirs(tp.stages.Self.GUID); len(heirs) > 0 && !x.past {
		out.Category = append(out.Category, tp.node+" is being removed, so it hands mail that has to wait to "+heirs[0].Name+" or another node that stays")
	}
	_, line, err := tp.sender(cmp.Or(q.Envelope.From.String(), senderOf(req.GetSender(), req.GetSystem())))
	if err != nil {
		return nil, err
	}
	// Without lists on connectors, the line says that the sender makes no difference.
	matters := category.Restricted || hasRules
	if line != "" && !(matters && tp.catalog.Config().SenderLists().Empty()) {
		out.Category = append(out.Category, line)
	}
	var redirected []*mail.Envelope
	for _, m := range category.Messages {
		redirected = append(redirected, x.message(m, out)...)
	}
	if err := x.redirections(redirected, q, out); err != nil {
		return nil, err
	}
	if !x.past {
		tp.explainDialogue(entrance, req, tp.senderMatters(category), out)
	}
	return out, nil
}

// senderMatters reports whether restrictions of the recipient or of connectors can refuse some senders.
func (tp *topology) senderMatters(category categorize.Explanation) bool {
	leaves := slices.ContainsFunc(category.Messages[0].Targets, func(t mail.Target) bool { return t.Destination.Place != mail.PlaceLocal })
	return category.Restricted || leaves && !tp.catalog.Config().SenderLists().Empty()
}

func question(req *topologyv1.ExplainRequest) (q categorize.Question, err error) {
	now := time.Now()
	sender := senderOf(req.GetSender(), req.GetSystem())
	q.Anybody = sender == ""
	q.Envelope = mail.Envelope{
		Received: now, Created: now, Size: req.GetSize(), SentSize: req.GetSize(), Local: req.GetAuthenticated(), System: req.GetSystem(),
	}
	if q.Envelope.Priority, err = priority(req.GetPriority()); err == nil && !q.Anybody {
		q.Envelope.From, err = reversePath(sender)
	}
	return q, err
}

// senderOf is the sender of a question. The transport's own messages have the null reverse path.
func senderOf(sender string, system bool) string {
	if sender == "" && system {
		return "<>"
	}
	return sender
}

// explainer answers one question.
type explainer struct {
	stages    *pipeline.Pipeline
	then      live.Instant
	past      bool // the table is an earlier one, and rules, freezes and quotas of then are not known
	entrance  *entrance
	rules     *ruleWatch
	rehearsal *queue.Rehearsal
	// redirected are the messages that rules make of the present message for other addresses.
	redirected []*mail.Envelope
}

func (tp *topology) newExplainer(then live.Instant, q categorize.Question, e *entrance) *explainer {
	x := &explainer{stages: tp.stages, then: then, entrance: e, past: then.From != 0}
	x.rules = newRuleWatch(tp.stages, q)
	e.tell(x.rules)
	x.rules.entrance = e
	judge := x.rules.verdict
	if x.past {
		judge = nil
	}
	x.rehearsal = tp.stages.Queues.Rehearse(then.Router(), then.Routes.SizeLimits(), judge)
	return x
}

// message adds the journal reports and the routes of the message itself, or of a list's copy. It returns the messages
// that rules make of it. As in the queues, an address that stays a target gets none.
func (x *explainer) message(m categorize.Message, out *topologyv1.ExplainResponse) (redirected []*mail.Envelope) {
	journals := x.rehearsal.Journals(m.Envelope, pipeline.PlanOf(m.Result))
	x.redirected = nil
	stays := map[string]bool{}
	for _, t := range m.Targets {
		r := x.ways(m, t)
		stays[t.Address.Key()] = !slices.Contains([]string{"redirected", "discarded", "failed"}, r.GetResult())
		out.Routes = append(out.Routes, r)
	}
	if !x.past && !m.Envelope.System && slices.ContainsFunc(m.Targets, func(t mail.Target) bool { return t.Destination.Inside() }) {
		journals = x.rules.later(m.Envelope, m.Targets[0], nil, true)
	}
	effects, lines := x.rules.describe(journals)
	out.Journals = append(out.Journals, effects...)
	out.Category = append(out.Category, lines...)
	if !x.past {
		out.Category = append(out.Category, x.rules.webhooks(m)...)
	}
	for _, f := range m.Failed {
		out.Routes = append(out.Routes, failed(f.Address.String(), f.Outcome))
	}
	return slices.DeleteFunc(x.redirected, func(e *mail.Envelope) bool { return stays[e.Recipients[0].Address.Key()] })
}

// ways is the route of a target, with all the others that spreading gives its messages.
func (x *explainer) ways(m categorize.Message, t mail.Target) *topologyv1.Route {
	first, spread := x.way(m, t, 0)
	if !spread {
		return first
	}
	var all []*topologyv1.Route
	buckets := map[string]int{}
	for b := range uint8(routing.Buckets) {
		r, _ := x.way(m, t, b+1)
		if buckets[summary(r)]++; buckets[summary(r)] == 1 {
			r.Candidates, r.Bridgeheads = nil, nil
			all = append(all, r)
		}
	}
	if len(all) == 1 && summary(all[0]) == summary(first) {
		return first
	}
	for _, r := range all {
		r.Percent = int32((100*buckets[summary(r)] + routing.Buckets/2) / routing.Buckets)
	}
	first.Spread = all
	return first
}

// summary is equal for routes that an administrator would call the same.
func summary(r *topologyv1.Route) string {
	words := []string{r.GetResult(), r.GetNextHop(), r.GetConnector(), r.GetStatus()}
	for _, e := range r.GetRules() {
		words = append(words, e.GetRule(), e.GetState())
	}
	return strings.Join(words, "\n")
}

// way is the route of a target for the messages of one bucket.
func (x *explainer) way(m categorize.Message, t mail.Target, bucket uint8) (r *topologyv1.Route, spread bool) {
	p := x.rehearsal.Place(m.Envelope, m.Sender, t, bucket)
	met := p.Met
	name := cmp.Or(t.Foreign, t.Address.String())
	switch {
	case p.Failed != nil:
		r = failed(name, *p.Failed)
	case p.Diverted != nil:
		r = x.diverted(m.Envelope, t, p)
		r.Recipient = name
	case p.Key.Blocked():
		r = &topologyv1.Route{Recipient: name, Result: "held", Reasons: x.rehearsal.Obstacles(p)}
	case p.Key.Hold != "":
		r = &topologyv1.Route{Recipient: name, Result: "held"}
	default:
		r = x.queued(m, t, p, slices.ContainsFunc(met, func(e mailrule.Met) bool {
			return e.State == mailrule.Applies && e.Rule.Effect != mailrule.Require
		}))
		r.Recipient = name
		x.entrance.depart(m.Envelope, t, p.Hop, r)
	}
	if !x.past && r.GetResult() == "node" && !m.Envelope.System {
		met = append(met, x.rules.later(m.Envelope, t, r, false)...)
	}
	var lines []string
	r.Rules, lines = x.rules.describe(met)
	r.Reasons = append(lines, r.Reasons...)
	return r, p.Spread
}

// queued is the route of a target that gets a queue which is not held.
func (x *explainer) queued(m categorize.Message, t mail.Target, p queue.Placement, redirected bool) *topologyv1.Route {
	var r *topologyv1.Route
	if redirected {
		r = x.then.Routes.ExplainRedirect(p.Key.Via, p.Key.Destination, p.Key.Class, p.Key.Visited)
	} else {
		r = x.then.Routes.Explain(p.Key.Destination, p.Key.Class, p.Key.Visited)
	}
	if x.past {
		return r
	}
	r.Reasons = append(r.Reasons, proofs(p.Hop, x.stages.Catalog.Config().VerifiesForPassword(x.stages.Self.Name, p.Hop))...)
	if limit := x.stages.AnnouncedSize(p.Hop); limit > 0 {
		if o := x.stages.TooLargeFor(p.Hop, m.Envelope.SentSize); o != nil {
			return failed("", *o)
		}
		r.Reasons = append(r.Reasons, "the smart host announces a size limit of "+syntax.RoundSize(limit))
	}
	if p.Hop.Kind == mail.HopLocal {
		if full := x.stages.PermanentFailure(categorize.Result{Targets: []mail.Target{t}}, m.Envelope.SentSize); full != nil {
			return failed("", *full)
		}
	}
	if r.WaitsFor = strings.Join(x.rehearsal.Obstacles(p), ", and for "); r.WaitsFor != "" {
		r.Reasons = slices.Insert(r.Reasons, 0, "mail is queued, waiting for "+r.WaitsFor)
	}
	return r
}

// proofs says how the node proves to a host outside who it is, and which TLS it demands of that host.
func proofs(h mail.Hop, verifiesForPassword bool) (lines []string) {
	if h.Kind != mail.HopSmartHost && h.Kind != mail.HopMX {
		return nil
	}
	o := h.Options
	if c := o.Certificate; c != nil && c.ACMEName != "" {
		lines = append(lines, "the node presents the ACME certificate for "+c.ACMEName+" as its client certificate")
	} else if c != nil {
		lines = append(lines, "the node presents the client certificate in "+c.CertificateFile)
	}
	if o.OAuth != nil {
		lines = append(lines, fmt.Sprintf("the node authenticates as %s with an OAuth token, which it gets with %s", o.Account, o.OAuth.Files()[0]))
	} else if o.Account != "" {
		lines = append(lines, fmt.Sprintf("the node authenticates as %s with the password in %s", o.Account, o.PasswordFile))
	}
	if o.IPv4Only {
		lines = append(lines, "the node connects over IPv4 only, because Microsoft 365 recognises it by that address")
	}
	p := provider.OfHop(h)
	if p.Unsigned != "" {
		lines = append(lines, "the node adds no DKIM signature, because "+p.Unsigned)
	}
	if p.Remark != "" {
		lines = append(lines, p.Remark)
	}
	switch {
	case verifiesForPassword:
		lines = append(lines, "the host that gets the password must have TLS and a valid certificate, because tls is not set")
	case o.TLS == mail.TLSVerified:
		name := "its name"
		if o.CertificateNames != nil {
			name = "one of the connector's certificateNames: " + strings.Join(o.CertificateNames, ", ")
		}
		lines = append(lines, "TLS is required, and the host's certificate must be valid for "+name)
	case o.TLS == mail.TLSRequired:
		lines = append(lines, "TLS is required")
	}
	return lines
}

// unresolved is the route of an address that cannot be looked up yet.
func unresolved(recipient string, missing *categorize.Incomplete) *topologyv1.Route {
	return &topologyv1.Route{
		Recipient: recipient, Result: "unreachable", Status: missing.Status().String(),
		Reasons: []string{"mail is queued before routing: " + missing.Error()},
	}
}

func failed(recipient string, o mail.Outcome) *topologyv1.Route {
	return &topologyv1.Route{Recipient: recipient, Result: "failed", Status: o.Status.String(), Reasons: []string{o.Status.String() + " " + o.Text}}
}
