package simulate

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"github.com/postroad/postroad/node/border/mailrule"
	"github.com/postroad/postroad/node/border/scanticket"
	"github.com/postroad/postroad/node/categorize"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/route"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// Accept does what follows the content of a message, and returns the outcomes of each recipient. It changes env.
// Recipients are resolved one by one, so that each has all of its targets.
func (s *Server) Accept(env *mail.Envelope) [][]Outcome { return s.accept(env, mail.Address{}) }

// accept is Accept for a message that a check may have redirected. Each recipient then has the outcomes of that one copy.
func (s *Server) accept(env *mail.Envelope, redirect mail.Address) [][]Outcome {
	outcomes := make([][]Outcome, len(env.Recipients))
	if !env.Local && !env.Scanned {
		if o, refused := s.refusedAfterContent(env); refused {
			for i := range outcomes {
				outcomes[i] = []Outcome{o}
			}
			return outcomes
		}
	}
	if !redirect.IsZero() {
		env.Recipients = slices.Repeat([]mail.Recipient{{Address: redirect, OriginalTo: env.Recipients[0].Address}}, len(outcomes))
	}
	reportsBy := s.rewriteAtArrival(env)
	env.Visited = []mail.GUID{s.group}
	all := env.Recipients
	for i := range outcomes {
		env.Recipients = all[i : i+1]
		outcomes[i] = s.resolve(nil, journey{env: env, reportsBy: reportsBy, unscreened: env.Local})
	}
	return outcomes
}

// Route follows a recipient that the categorizer has resolved, as one in a queue. sender has the entries of this
// configuration's sender lists that match the message.
func (s *Server) Route(env mail.Envelope, sender mail.Sender, t mail.Target) []Outcome {
	if len(env.Visited) == 0 {
		env.Visited = []mail.GUID{s.group}
	}
	return s.route(nil, journey{env: &env, sender: sender, queued: true}, t)
}

// Exit follows a small message of normal priority by routing alone, without mail rules.
func (s *Server) Exit(sender mail.Sender, t mail.Target) Outcome {
	return worst(s.route(nil, journey{env: new(mail.Envelope), sender: sender, withoutRules: true}.at(s), t))
}

// Reaches reports whether routing alone certainly takes a message to the routing group of a server. It is much cheaper than Route.
func (s *Server) Reaches(env mail.Envelope, sender mail.Sender, server mail.GUID) bool {
	class := s.classOf(journey{env: &env, sender: sender, withoutRules: true}, mail.Target{})
	return s.Routes.ProspectOf(server, route.Plain(class)).Arrives()
}

// journey is a message for one recipient on its way through the organisation.
type journey struct {
	env *mail.Envelope
	// unscreened says that the message had no SMTP dialogue, so refuse rules have yet to judge it.
	unscreened bool
	sender     mail.Sender
	servers    int // that it has passed
	// targets are all that the message has, while it is on the server that has resolved it.
	targets []mail.Target
	// stored says that the envelope is that of a real message in a queue, so all of its fields are known.
	stored bool
	// queued says that the message has a queue on this server already.
	queued bool
	// matched names the require rules that a node has matched with the whole message, which a simulation does not have.
	matched      []string
	withoutRules bool
	// reportsBy names the arrival rule whose reportsTo the message has.
	reportsBy string
}

// resolve appends the outcomes of a message.
func (s *Server) resolve(list []Outcome, j journey) []Outcome {
	r, err := s.category.Resolve(j.env)
	if err != nil {
		reason := ReasonOther
		if _, incomplete := errors.AsType[*categorize.Incomplete](err); incomplete {
			reason = ReasonUnknown
		}
		return append(list, stopped(Held, reason, "it waits in the queue: "+err.Error()))
	}
	j.sender, j.targets = r.Sender, r.Targets
	for _, t := range r.Targets {
		if t.Destination.Place == mail.PlaceForeign && t.Destination.Connector.IsZero() {
			t.Destination.Connector = j.env.Connector
		}
		list = s.route(list, j, t)
	}
	for _, f := range r.Failed {
		o := failure(Bounced, f.Outcome.Status, f.Outcome.Status.String()+" "+f.Outcome.Text)
		o.Final = f.Address.String()
		list = append(list, o)
	}
	for _, members := range r.Copies {
		members.Size, members.Visited = j.env.Size, j.env.Visited
		list = s.resolve(list, journey{env: members})
	}
	return list
}

// MaxServers ends a journey that goes round in a circle.
const MaxServers = 64

// route appends the outcome of one target, which may be decided by a later server.
func (s *Server) route(list []Outcome, j journey, t mail.Target) []Outcome {
	if why := j.env.Quarantine; why != "" { // Rules and routing wait for the release.
		return append(list, Outcome{Fate: Held, Reason: ReasonCheck, Text: why, Final: cmp.Or(t.Foreign, t.Address.String())})
	}
	class := s.classOf(j, t)
	if j.stored {
		class.Bucket = s.Routes.Bucket(t.Destination, class, j.env.Visited, j.env.Origin)
	}
	hop := s.hop(j, t.Destination, class)
	if j.withoutRules {
		return s.follow(list, j, t, hop, nil)
	}
	rule := s.firstRule(&j, &t, class, &hop)
	return s.follow(list, j, t, hop, rule)
}

func (s *Server) classOf(j journey, t mail.Target) mail.Class {
	return mail.Class{Priority: j.env.Priority, System: j.env.System && !j.env.IsProbe(), Size: mail.SizeBound(j.env.Size, s.Routes.SizeLimits()),
		Sender: j.sender, Rules: s.required(j, t), Passed: j.env.Passed}
}

// hop asks routing. Mail that is refused while it is new waits once it has had a route.
func (s *Server) hop(j journey, dest mail.Destination, class mail.Class) mail.Hop {
	hop := s.Routes.Hop(dest, class, j.env.Visited)
	if j.queued || j.env.TakenOver {
		return hop.ForQueued()
	}
	return hop
}

// follow appends the outcome of a target whose hop and rule are chosen. rule may be nil.
func (s *Server) follow(list []Outcome, j journey, t mail.Target, hop mail.Hop, rule *mailrule.Rule) []Outcome {
	if s.cluster.options.Scans && rule != nil && rule.Effect == mailrule.Reroute {
		s.noteScan(j, t.Address, &hop, rule.Name)
	}
	var o Outcome
	switch {
	case rule != nil && rule.Effect == mailrule.Redirect && s.keeps(j, rule.Address):
		return list
	case rule != nil && rule.Effect == mailrule.Redirect:
		env := mailrule.Redirection(j.env, t, rule.Address)
		env.Required = env.Required.With(s.required(j, t))
		env.Created, env.Visited = time.Now(), []mail.GUID{s.group}
		first := len(list)
		list = s.resolve(list, journey{env: env, stored: j.stored})
		for i := range list[first:] {
			if o := &list[first+i]; o.Rule == "" || o.Fate.Arrives() { // A redirect to a route may follow.
				o.Rule = rule.Name
			}
		}
		return list
	case rule != nil && rule.Effect != mailrule.Reroute:
		o = stopped(fates[rule.Effect], ReasonRule, "rule "+rule.Name)
	case hop.Kind == mail.HopLMTP && hop.ByHand && !j.env.Scanned && s.localScanner() != 0:
		return s.pastProgram(list, j, t, hop.Hosts[0])
	case hop.Kind == mail.HopNode && j.servers < MaxServers:
		next := s.cluster.Server(hop.Server)
		j = j.withVisited(append(hop.Marked(j.env.Visited), mail.Chosen()))
		if j.stored {
			return next.arrive(list, j, s, t, hop)
		}
		return next.route(list, j.onTo(next), handedOver(t, next, hop))
	default:
		if o = outcomeOf(&hop); o.Fate == Sent {
			s.depart(j.env, t.Address, &o)
		}
		if rule == nil && !j.withoutRules {
			o.Backups = s.backups(j, t, &hop)
		}
		if hop.Kind == mail.HopLocal {
			s.cluster.noteQuota(t)
		}
		if hop.ByHand {
			leaving := *j.env
			leaving.From = o.LeavesFrom
			o.Ticket, _ = scanticket.Attach(s.cluster.conf, &leaving)
		}
	}
	o.Final = cmp.Or(t.Foreign, t.Address.String())
	if rule != nil {
		o.Rule = rule.Name
	}
	return append(list, o)
}

// onTo is the journey at the next server.
func (j journey) onTo(next *Server) journey {
	j = j.at(next)
	j.unscreened, j.targets = false, nil
	j.servers++
	return j
}

// at adds the group of a server to the visited ones.
func (j journey) at(s *Server) journey {
	if visited := j.env.Visited; len(visited) == 0 || visited[len(visited)-1] != s.group {
		return j.withVisited(append(slices.Clip(visited), s.group))
	}
	return j
}

func (j journey) withVisited(visited []mail.GUID) journey {
	env := *j.env
	env.Visited = visited
	j.env = &env
	return j
}

// handedOver is a target as the next server sees it.
func handedOver(t mail.Target, next *Server, hop mail.Hop) mail.Target {
	switch d := &t.Destination; {
	case d.Place == mail.PlaceServer && d.Server == next.GUID:
		*d = mail.Destination{Place: mail.PlaceLocal}
	case d.Place == mail.PlaceForeign && !d.Unresolved():
		d.Connector = hop.Travel
	}
	return t
}

// pastProgram appends the outcome of a target that the filter at a socket hands back with sendmail.
func (s *Server) pastProgram(list []Outcome, j journey, t mail.Target, socket string) []Outcome {
	back := &mail.Envelope{From: j.env.From, Recipients: []mail.Recipient{{Address: t.Address}}, Size: j.env.Size, SentSize: j.env.Size,
		Scanned: true, Resolved: true, Trusted: s.localScanner() == directoryv1.Scanner_SCANNER_OUTBOUND, Visited: []mail.GUID{s.group}}
	for _, o := range s.resolve(nil, journey{env: back}) {
		o.Filter = socket
		list = append(list, o)
	}
	return list
}

// Takes reports whether the server could send mail over a connector, although it may prefer another.
func (s *Server) Takes(connector mail.GUID, dest mail.Destination, class mail.Class) bool {
	dest.Connector = connector
	hop := s.Routes.Hop(dest, class, Redirected(nil, connector))
	return hop.Connector == connector || hop.Travel == connector
}
