package replay

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"

	"github.com/postroad/postroad/movein/maillog"
	"github.com/postroad/postroad/node/border/mailrule"
	"github.com/postroad/postroad/node/border/scanticket"
	"github.com/postroad/postroad/node/categorize"
	"github.com/postroad/postroad/node/inbound/vserver"
	"github.com/postroad/postroad/node/mail"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// outcome is what becomes of the mail for one final address, in a log or in Postroad.
type outcome struct {
	maillog.Result
	// The rest is known only of Postroad.
	simulated bool
	reason    string   // why the mail is stopped: a word of vserver, or one of those below
	rule      string   // that has decided
	hosts     []string // smart hosts; with ByMX, the hosts to try after those of DNS
	domain    string   // whose MX hosts are asked
	connector string
	// leavesFrom and leavesTo are the envelope that the next host gets. No log has it.
	leavesFrom, leavesTo mail.Address
	// ticket is the ENVID that the next host gets if it is a scanner.
	ticket string
	// forbidden is the sender that the local program may not use, or nil.
	forbidden *forbiddenSender
}

// Reasons beside those of vserver.
const (
	reasonNoPort   = "no_listener"
	reasonNoClient = "clients"
	reasonStopped  = "stopped"
	reasonSize     = "size"
	reasonCount    = "too_many_recipients"
	reasonSyntax   = "syntax"
	reasonUnknown  = "unknown_recipient"
	reasonNoRoute  = "no_route"
	reasonRule     = "mail_rule"
	reasonOther    = "hopeless_recipient"
	// reasonName stands for a refusal that the host name of the client might have prevented.
	reasonName = "host_name"
)

func stopped(fate maillog.Fate, reason, text string) outcome {
	return outcome{Result: maillog.Result{Fate: fate, Text: text}, simulated: true, reason: reason}
}

// failure is a permanent failure of the categorizer or of routing.
func failure(fate maillog.Fate, status mail.Status, text string) outcome {
	reason := reasonOther
	switch status {
	case mail.StatusUnknownUser:
		reason = reasonUnknown
	case mail.StatusNoRoute:
		reason = reasonNoRoute
	case mail.StatusTooLarge:
		reason = reasonSize
	}
	return stopped(fate, reason, text)
}

// trial is how one message fares in Postroad.
type trial struct {
	server   *server
	entrance *entrance // nil for a local program, and if no virtual server takes the client
	door     netip.AddrPort
	trusted  bool
	// whole says that the client was turned away before RCPT.
	whole bool
	// forbidden is the sender that the local program may not use, or nil.
	forbidden *forbiddenSender
	// outcomes has those of each recipient.
	outcomes [][]outcome
}

func (t *trial) stopAll(o outcome) {
	t.whole = true
	all := []outcome{o}
	for i := range t.outcomes {
		t.outcomes[i] = all
	}
}

// fare puts a message to the server. An empty recipient stands for a client that never got to RCPT.
func (s *server) fare(ctx context.Context, m *maillog.Message, to []string, door netip.AddrPort) *trial {
	return s.fareWithTicket(ctx, m, to, door, "")
}

// fareWithTicket is fare for a message that a scanner may return with this ENVID.
func (s *server) fareWithTicket(ctx context.Context, m *maillog.Message, to []string, door netip.AddrPort, envelopeID string) *trial {
	t := &trial{server: s, door: door, outcomes: make([][]outcome, len(to))}
	if !m.Client.Addr.IsValid() {
		s.fareLocal(t, m, to)
		return t
	}
	i, _ := s.chooser.Choose(door, m.Client.Addr)
	if i < 0 {
		t.stopAll(s.nobodyListens(door))
		return t
	}
	e := s.entrances[i]
	t.entrance = e
	if e.Spec.GetState() == directoryv1.RunState_RUN_STATE_STOPPED {
		t.stopAll(stopped(maillog.Refused, reasonStopped, "the virtual server is stopped"))
		return t
	}
	c := &m.Client
	answer := e.Try(ctx, &vserver.Attempt{
		Client: c.Addr, Name: c.Name, NameKnown: c.NameKnown, Hello: c.Hello, Binding: e.binding(door), TLS: c.TLS != maillog.No,
		Account: c.Account, SignedIn: c.SignedIn, Mechanism: c.Mechanism, Sender: m.Sender, Size: m.Size, Recipients: to,
	})
	if answer.Refused != nil {
		t.stopAll(t.refusal(c, answer.Refused))
		return t
	}
	env := answer.Envelope
	if env.Scanned {
		env.EnvelopeID = envelopeID
		scanticket.Redeem(s.cluster.conf, env)
	}
	t.trusted = env.Trusted
	env.Size = m.Size
	env.SentSize = m.Size
	var accepted []int
	for i, r := range answer.Recipients {
		if r == nil {
			accepted = append(accepted, i)
		} else {
			t.outcomes[i] = []outcome{t.refusal(c, r)}
		}
	}
	s.accept(t, env, accepted)
	return t
}

func (s *server) nobodyListens(door netip.AddrPort) outcome {
	for i := range s.entrances {
		if s.chooser.Listens(i, door) {
			return stopped(maillog.Refused, reasonNoClient, fmt.Sprintf("no virtual server on port %d lists the client", door.Port()))
		}
	}
	return stopped(maillog.Refused, reasonNoPort, fmt.Sprintf("no virtual server listens on port %d", door.Port()))
}

func (t *trial) refusal(c *maillog.Client, r *vserver.Refusal) outcome {
	o := stopped(maillog.Refused, r.Reason, r.Reply.String())
	switch {
	case r.Reply.Code < 400:
		o.Fate = maillog.Discarded
		o.Text = r.Reply.Text()
	case r.Reason == reasonOther:
		o = failure(maillog.Refused, r.Reply.Status, o.Text)
	case r.Reason == reasonRule:
		o.rule = r.Rule
	case r.Reason == "relay" || r.Reason == "sender_routing" || r.Reason == "connection_control":
		if !c.NameKnown && t.server.cluster.dns == nil && t.entrance.usesNames() {
			o.reason = reasonName
		}
	case r.Reason != "":
	case r.Reply.Code == 552:
		o.reason = reasonSize
	case r.Reply.Code == 452:
		o.reason = reasonCount
	default:
		o.reason = reasonSyntax
	}
	return o
}

// fareLocal treats a message as sendmail and the pickup folder do.
func (s *server) fareLocal(t *trial, m *maillog.Message, to []string) {
	org := s.cluster.Organization
	env := &mail.Envelope{Local: true, Size: m.Size, SentSize: m.Size}
	if m.Sender != "" {
		var err error
		if env.From, err = parseLocal(m.Sender); err != nil {
			t.stopAll(stopped(maillog.Refused, reasonSyntax, err.Error()))
			return
		}
		env.From.Domain = org.conf.HostDomain(s.Name, env.From.Domain)
	}
	if t.forbidden = s.forbiddenSender(&m.Client, env.From); t.forbidden.isReplaced() {
		env.From = t.forbidden.own
	}
	if most := org.conf.Organization().Spec.GetMaxMessageSize(); most > 0 && m.Size > most {
		t.stopAll(stopped(maillog.Refused, reasonSize, "the message is larger than the organisation allows"))
		return
	}
	var accepted []int
	for i, text := range to {
		a, err := parseLocal(text)
		if err != nil {
			t.outcomes[i] = []outcome{stopped(maillog.Refused, reasonSyntax, err.Error())}
			continue
		}
		accepted = append(accepted, i)
		env.Recipients = append(env.Recipients, mail.Recipient{Address: org.conf.HostRecipient(s.Name, a, org.Lookup)})
	}
	s.accept(t, env, accepted)
}

// accept does what follows the content. accepted has the place in the trial of each recipient of env.
// Recipients are resolved one by one, so that each has all of its targets.
func (s *server) accept(t *trial, env *mail.Envelope, accepted []int) {
	written := *env
	if t.entrance != nil && !env.Scanned {
		if o, refused := s.refusedAfterContent(env); refused {
			for _, i := range accepted {
				t.outcomes[i] = []outcome{o}
			}
			return
		}
	}
	s.rewriteAtArrival(env)
	env.Visited = []mail.GUID{s.group}
	all := env.Recipients
	for k, i := range accepted {
		env.Recipients = all[k : k+1]
		j := journey{env: env}
		if env.Local {
			j.written = &mail.Envelope{Local: true, Size: env.Size, From: written.From, Recipients: written.Recipients[k : k+1]}
		}
		t.outcomes[i] = s.resolve(nil, j)
		for n := range t.outcomes[i] {
			t.outcomes[i][n].forbidden = t.forbidden
		}
	}
}

// journey is a message for one recipient on its way through the organisation.
type journey struct {
	env *mail.Envelope
	// written is the envelope before any rewriting, while refuse rules have yet to judge it.
	written *mail.Envelope
	sender  mail.Sender
	servers int // that it has passed
}

// resolve appends the outcomes of a message.
func (s *server) resolve(list []outcome, j journey) []outcome {
	r, err := s.category.Resolve(j.env)
	if err != nil {
		reason := reasonOther
		if _, incomplete := errors.AsType[*categorize.Incomplete](err); incomplete {
			reason = reasonUnknown
		}
		return append(list, stopped(maillog.Held, reason, "it waits in the queue: "+err.Error()))
	}
	j.sender = r.Sender
	for _, t := range r.Targets {
		list = s.route(list, j, t)
	}
	for _, f := range r.Failed {
		o := failure(maillog.Bounced, f.Outcome.Status, f.Outcome.Status.String()+" "+f.Outcome.Text)
		o.Final = f.Address.String()
		list = append(list, o)
	}
	for _, members := range r.Copies {
		members.Size, members.Visited = j.env.Size, j.env.Visited
		list = s.resolve(list, journey{env: members})
	}
	return list
}

// maxServers ends a journey that goes round in a circle.
const maxServers = 64

// route appends the outcome of one target, which may be decided by a later server.
func (s *server) route(list []outcome, j journey, t mail.Target) []outcome {
	class := mail.Class{Priority: j.env.Priority, Size: mail.SizeBound(j.env.Size, s.routes.SizeLimits()), Sender: j.sender}
	hop := s.routes.Hop(t.Destination, class, j.env.Visited)
	rule := s.firstRule(&j, &t, class, &hop)
	var o outcome
	switch {
	case rule != nil && rule.Effect == mailrule.Redirect:
		env := *j.env
		env.Recipients = []mail.Recipient{{Address: rule.Address}}
		env.Redirected = true
		env.Resolved = false
		env.Connector = mail.GUID{}
		env.Visited = []mail.GUID{s.group}
		first := len(list)
		list = s.resolve(list, journey{env: &env})
		for i := range list[first:] {
			list[first+i].rule = cmp.Or(list[first+i].rule, rule.Name)
		}
		return list
	case rule != nil && rule.Effect != mailrule.Reroute:
		o = stopped(fates[rule.Effect], reasonRule, "rule "+rule.Name)
	case hop.Kind == mail.HopLMTP && hop.ByHand && !j.env.Scanned && s.localScanner() != 0:
		return s.pastProgram(list, j, t, hop.Hosts[0])
	case hop.Kind == mail.HopNode && j.servers < maxServers:
		next := s.cluster.server(hop.Server)
		return next.route(list, j.onTo(next), handedOver(t, next, hop))
	default:
		if o = outcomeOf(&hop); o.Fate == maillog.Sent {
			o.leavesFrom, o.leavesTo = s.rewriteAtDeparture(j.env, t.Address, &hop)
		}
		if hop.ByHand {
			leaving := *j.env
			leaving.From = o.leavesFrom
			o.ticket, _ = scanticket.Attach(s.cluster.conf, &leaving)
		}
	}
	o.Final = cmp.Or(t.Foreign, t.Address.String())
	if rule != nil {
		o.rule = rule.Name
	}
	return append(list, o)
}

// onTo is the journey at the next server.
func (j journey) onTo(next *server) journey {
	if visited := j.env.Visited; visited[len(visited)-1] != next.group {
		env := *j.env
		env.Visited = append(visited[:len(visited):len(visited)], next.group)
		j.env = &env
	}
	j.written = nil
	j.servers++
	return j
}

// handedOver is a target as the next server sees it.
func handedOver(t mail.Target, next *server, hop mail.Hop) mail.Target {
	switch d := &t.Destination; {
	case d.Place == mail.PlaceServer && d.Server == next.GUID:
		*d = mail.Destination{Place: mail.PlaceLocal}
	case d.Place == mail.PlaceForeign && !d.Unresolved():
		d.Connector = hop.Travel
	}
	return t
}

// outcomeOf is the outcome of a hop that leaves the organisation's queues.
func outcomeOf(hop *mail.Hop) outcome {
	o := outcome{simulated: true, connector: hop.ConnectorName}
	o.Port = cmp.Or(hop.Options.Port, directory.PortSMTP)
	switch hop.Kind {
	case mail.HopSmartHost:
		o.Fate = maillog.Sent
		o.hosts = hop.Hosts
	case mail.HopMX:
		o.Fate = maillog.Sent
		o.ByMX = true
		o.domain = hop.Domain
		o.hosts = hop.Options.Smart
	case mail.HopLocal, mail.HopLMTP, mail.HopDrop:
		o.Fate = maillog.Delivered
		o.Text = hop.Name
	case mail.HopFail:
		o = failure(maillog.Bounced, hop.Status, hop.Status.String()+" "+hop.Reason)
	default:
		o = stopped(maillog.Held, reasonNoRoute, "it waits in the queue: "+hop.Reason)
	}
	return o
}
