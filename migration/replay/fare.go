package replay

import (
	"cmp"
	"context"
	"net/netip"
	"slices"

	"github.com/postroad/postroad/migration/maillog"
	"github.com/postroad/postroad/node/inbound/vserver"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/simulate"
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
	reasonNoPort   = simulate.ReasonNoPort
	reasonNoClient = simulate.ReasonNoClient
	reasonStopped  = simulate.ReasonStopped
	reasonSize     = simulate.ReasonSize
	reasonCount    = simulate.ReasonCount
	reasonSyntax   = simulate.ReasonSyntax
	reasonUnknown  = simulate.ReasonUnknown
	reasonNoRoute  = simulate.ReasonNoRoute
	reasonRule     = simulate.ReasonRule
	reasonOther    = simulate.ReasonOther
	reasonName     = simulate.ReasonName
)

func stopped(fate maillog.Fate, reason, text string) outcome {
	return outcome{Result: maillog.Result{Fate: fate, Text: text}, simulated: true, reason: reason}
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
	c := &m.Client
	if !c.Addr.IsValid() {
		s.fareLocal(t, m, to)
		return t
	}
	tried := s.Try(ctx, simulate.Session{Local: door, EnvelopeID: envelopeID, Attempt: vserver.Attempt{
		Client: c.Addr, Name: c.Name, NameKnown: c.NameKnown, Hello: c.Hello, TLS: c.TLS != maillog.No,
		Account: c.Account, SignedIn: c.SignedIn, Mechanism: c.Mechanism, Sender: m.Sender, Size: m.Size, Recipients: to,
	}})
	if i := slices.Index(s.Entrances(), tried.Entrance); i >= 0 {
		t.entrance = s.entrances[i]
	}
	t.trusted = tried.Trusted
	t.whole = tried.Whole
	for i, outcomes := range tried.Outcomes {
		t.outcomes[i] = inLogTerms(outcomes, nil)
	}
	return t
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
	for k, outcomes := range s.Accept(env) {
		t.outcomes[accepted[k]] = inLogTerms(outcomes, t.forbidden)
	}
}

// fates has the fates of a simulation in the words of a log.
var fates = [...]maillog.Fate{
	simulate.Refused: maillog.Refused, simulate.Sent: maillog.Sent, simulate.Delivered: maillog.Delivered,
	simulate.Bounced: maillog.Bounced, simulate.Discarded: maillog.Discarded, simulate.Held: maillog.Held,
}

// inLogTerms makes simulated outcomes comparable with those of a log.
func inLogTerms(simulated []simulate.Outcome, forbidden *forbiddenSender) (list []outcome) {
	for i := range simulated {
		s := &simulated[i]
		o := outcome{Result: maillog.Result{Fate: fates[s.Fate], Final: s.Final, Text: s.Text, Filter: s.Filter}, simulated: true,
			reason: s.Reason, rule: s.Rule, leavesFrom: s.LeavesFrom, leavesTo: s.LeavesTo, ticket: s.Ticket, forbidden: forbidden}
		if s.Fate.Arrives() {
			o.connector = s.Hop.ConnectorName
			o.Port = cmp.Or(s.Hop.Options.Port, directory.PortSMTP)
		}
		switch s.Hop.Kind {
		case mail.HopSmartHost:
			o.hosts = s.Hop.Hosts
		case mail.HopMX:
			o.ByMX = true
			o.domain = s.Hop.Domain
			o.hosts = s.Hop.Options.Smart
		}
		list = append(list, o)
	}
	return list
}
