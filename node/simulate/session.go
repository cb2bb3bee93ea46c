package simulate

import (
	"context"
	"fmt"
	"net/netip"
	"slices"

	"github.com/postroad/postroad/node/border/scanticket"
	"github.com/postroad/postroad/node/inbound/vserver"
	"github.com/postroad/postroad/node/mail"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// Session is the visit of a client with one message.
type Session struct {
	// Attempt needs no Binding. An empty recipient stands for a client that never got to RCPT.
	vserver.Attempt
	// Local is the address to which the client connects. Without an IP address, it is any of the server's.
	Local netip.AddrPort
	// EnvelopeID is the ENVID with which a scanner returns a message.
	EnvelopeID string
}

// Trial is the result of a session.
type Trial struct {
	// Entrance is nil if no virtual server takes the client.
	Entrance *Entrance
	// Trusted says that the client may relay by where it is.
	Trusted bool
	// Envelope has the sender after the rewriting at arrival. It is nil with Whole, and valid until the next session.
	Envelope *mail.Envelope
	// Whole says that the client was turned away before RCPT.
	Whole bool
	// Outcomes has those of each recipient.
	Outcomes [][]Outcome
	// Doubts are the settings that may yet stop the message. Only a recorded session has them.
	Doubts []vserver.Doubt
}

func (t *Trial) stopAll(o Outcome) *Trial {
	t.Whole = true
	all := []Outcome{o}
	for i := range t.Outcomes {
		t.Outcomes[i] = all
	}
	return t
}

// Try holds a session with the server, and follows the mail that it accepts.
func (s *Server) Try(ctx context.Context, session Session) *Trial {
	t := &Trial{Outcomes: make([][]Outcome, len(session.Recipients))}
	entrances := s.Entrances()
	i := s.entranceOf(&session)
	if i < 0 {
		return t.stopAll(s.nobodyListens(session.Local))
	}
	return s.TryAt(ctx, entrances[i], session)
}

// TryAt is [Server.Try] at a given virtual server, whichever one the client's address would choose.
func (s *Server) TryAt(ctx context.Context, e *Entrance, session Session) *Trial {
	t := &Trial{Entrance: e, Outcomes: make([][]Outcome, len(session.Recipients))}
	if e.Spec.GetState() == directoryv1.RunState_RUN_STATE_STOPPED {
		return t.stopAll(stopped(Refused, ReasonStopped, "the virtual server is stopped"))
	}
	session.Binding = e.binding(session.Local)
	answer := e.rehearsal.Try(ctx, &session.Attempt)
	nameMatters := !session.NameKnown && s.cluster.options.DNS == nil && e.usesNames()
	if answer.Refused != nil {
		return t.stopAll(refusal(answer.Refused, nameMatters))
	}
	env := answer.Envelope
	t.Envelope = env
	if env.Scanned {
		env.EnvelopeID = session.EnvelopeID
		scanticket.Redeem(s.cluster.conf, env)
	}
	t.Trusted = env.Trusted
	env.Size = session.Size
	env.SentSize = session.Size
	if session.Recorded != nil {
		t.Doubts = answer.Doubts
		s.cluster.doubts = &t.Doubts
	}
	if !s.cluster.options.Scans { // A scanner gets the mail once it is released.
		env.Quarantine = answer.Held
	}
	accepted := s.accept(env, answer.Redirect)
	s.cluster.doubts = nil
	for i, r := range answer.Recipients {
		if r == nil {
			t.Outcomes[i], accepted = accepted[0], accepted[1:]
		} else {
			t.Outcomes[i] = []Outcome{refusal(r, nameMatters)}
		}
	}
	return t
}

func (s *Server) nobodyListens(local netip.AddrPort) Outcome {
	for i := range s.entrances {
		if s.chooser.Listens(i, local) {
			return stopped(Refused, ReasonNoClient, fmt.Sprintf("no virtual server on port %d lists the client", local.Port()))
		}
	}
	return stopped(Refused, ReasonNoPort, fmt.Sprintf("no virtual server listens on port %d", local.Port()))
}

// refusal is the outcome of a reply. nameMatters says that the client's unknown host name might have changed it.
func refusal(r *vserver.Refusal, nameMatters bool) Outcome {
	o := stopped(Refused, r.Reason, r.Reply.String())
	switch {
	case r.Reply.Code == 0:
		o.Text = r.Reply.Text()
	case r.Reply.Code < 400:
		o.Fate = Discarded
		o.Text = r.Reply.Text()
	case r.Reason == ReasonOther:
		o = failure(Refused, r.Reply.Status, o.Text)
	case r.Reason == ReasonRule:
		o.Rule = r.Rule
	case r.Reason == "relay" || r.Reason == "sender_routing" || r.Reason == "connection_control":
		if nameMatters {
			o.Reason = ReasonName
		}
	case r.Reason != "":
	case r.Reply.Code == 552:
		o.Reason = ReasonSize
	case r.Reply.Code == 452:
		o.Reason = ReasonCount
	default:
		o.Reason = ReasonSyntax
	}
	o.Code = r.Reply.Code
	o.Setting = r.Setting
	return o
}

// binding is the virtual server's own spelling of a local address.
func (e *Entrance) binding(local netip.AddrPort) string {
	all := directory.Bindings(e.Spec)
	if len(all) == 1 {
		return all[0]
	}
	return all[max(0, slices.IndexFunc(all, func(b string) bool { return directory.Overlap(directory.ParseBinding(b), local) }))]
}

// usesNames says whether the host name of a client matters.
func (e *Entrance) usesNames() bool {
	return len(e.Spec.GetRelay().GetDomains())+len(e.Spec.GetConnectionControl().GetDomains()) > 0
}
