package vserver

import (
	"context"
	"errors"
	"net/netip"

	"google.golang.org/protobuf/proto"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/node/border/winauth"
	"github.com/postroad/postroad/node/inbound/smtpd"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/store/directory"
)

// Rehearsal is a virtual server for clients that do not exist, for `postroadctl replay` and [Inquire].
// The real engine and the real session answer them. It listens nowhere, takes no content, and has one
// client at a time.
type Rehearsal struct {
	v        *virtual
	spec     directory.VirtualServer
	dialogue smtpd.Rehearsal // is large, so all attempts share it
}

// Rehearse prepares a virtual server. Of deps it needs Self, Directory and Precheck, and it asks
// Resolver if there is one. Rate limits and the tarpit are left out, because they depend on the
// clock. Without a resolver, so are block lists and the checks that need DNS. Policy services are never
// asked, because they remember what they are asked.
func Rehearse(settings directory.VirtualServer, deps Deps) *Rehearsal {
	return newRehearsal(settings, deps, func(r *rules) { r.checks = rehearsableChecks(r.checks, deps.Resolver != nil) })
}

// newRehearsal lets adapt change the rules before they hold.
func newRehearsal(settings directory.VirtualServer, deps Deps, adapt func(*rules)) *Rehearsal {
	settings.Spec = proto.CloneOf(settings.Spec)
	settings.Spec.RateLimits = nil
	if deps.Resolver == nil {
		settings.Spec.BlockLists = nil
	}
	v := newVirtual(deps.withDefaults(), newMetrics(nil, nil), nil, settings.Name)
	r := newRules(settings, deps.Directory.Config())
	r.recipient.tarpit, r.reverseLookup = 0, false
	adapt(r)
	v.rules.Store(r)
	engine := r.engineConfig(settings.Spec)
	engine.Old = oldDialogue(r.oldDevices)
	v.engine.SetConfig(engine)
	return &Rehearsal{v: v, spec: settings}
}

// Attempt is what a client does up to its last RCPT.
type Attempt struct {
	Client netip.Addr
	// Name is the verified host name of the client's address. With NameKnown, an empty name
	// means that the address has none.
	Name      string
	NameKnown bool
	Hello     string
	Binding   string // of the virtual server
	TLS       bool
	// Account is the name under which the client signs in. Its password is taken to be right.
	Account string
	// SignedIn says that the client signs in, even if Account is not known.
	SignedIn bool
	// Mechanism is that of AUTH, if it is known.
	Mechanism  string
	Sender     string
	Size       int64
	Recipients []string
}

// Refusal is the reply that turns a client, a sender or a recipient away.
type Refusal struct {
	Reply mail.Reply
	// Reason is the word of the log and of postroad_smtp_refused_total. It is empty if the protocol
	// engine has refused, as it does for syntax and sizes.
	Reason string
	// Setting names the setting that has refused, as users write it: "relay", "checks[2]" or
	// "MailRule NAME". It is empty if no setting has, as for bad syntax.
	Setting string
}

// Answer is how an attempt ends.
type Answer struct {
	// Refused is the refusal of the whole attempt, or nil.
	Refused *Refusal
	// Recipients has an entry for each recipient of the attempt: its refusal, or nil.
	Recipients []*Refusal
	// Envelope has the accepted recipients, in their order.
	Envelope *mail.Envelope
}

// Try answers an attempt.
func (rehearsal *Rehearsal) Try(ctx context.Context, a *Attempt) Answer {
	local := rehearsal.bind(a.Binding)
	known := smtpd.Forwarded{Name: a.Name, NameUnavailable: a.NameKnown}
	if rehearsal.v.unknownFields = rehearsal.v.unknownFields[:0]; a.Hello == "" { // Postfix logs it only with refusals
		rehearsal.v.unknownFields = append(rehearsal.v.unknownFields, filter.Helo)
	}
	if a.Name == "" && !a.NameKnown && rehearsal.v.deps.Resolver == nil {
		rehearsal.v.unknownFields = append(rehearsal.v.unknownFields, filter.ClientName)
	}
	if a.Name == "" { // a log has only the names that resolve back to their address
		rehearsal.v.unknownFields = append(rehearsal.v.unknownFields, filter.ReverseName)
	}
	dialogue := &rehearsal.dialogue
	refused := rehearsal.v.engine.Rehearse(ctx, dialogue, netip.AddrPortFrom(a.Client, 0), local, known, a.Hello)
	if refused != nil {
		return Answer{Refused: rehearsal.refusalOf(refused)}
	}
	s := sessionOf(dialogue.Conn())
	if a.TLS || s.rules().implicitTLS {
		s.cipher = "TLS"
	}
	if a.SignedIn || a.Account != "" {
		if refused := rehearsal.signIn(s, a.Mechanism, a.Account); refused != nil {
			return Answer{Refused: refused}
		}
	}
	utf8 := !mail.IsASCII(a.Sender)
	for _, to := range a.Recipients {
		utf8 = utf8 || !mail.IsASCII(to)
	}
	if refused = dialogue.Mail(a.Sender, a.Size, utf8); refused != nil {
		return Answer{Refused: rehearsal.refusalOf(refused)}
	}
	answer := Answer{Envelope: s.env, Recipients: make([]*Refusal, len(a.Recipients))}
	for i, to := range a.Recipients {
		answer.Recipients[i] = rehearsal.refusalOf(dialogue.Rcpt(to))
	}
	if s.filter != nil { // it would take the content first
		dropped := Refusal{mail.Reply{Code: 250, Lines: []string{"dropped by message filter " + s.filter.name}}, reasonFilter, s.filter.setting()}
		if s.filter.denial() != nil {
			dropped.Reply = mail.Reply{Code: 554, Lines: []string{"refused by message filter " + s.filter.name}}
		}
		return Answer{Refused: &dropped}
	}
	return answer
}

// bind makes the session see one binding, and returns its address.
func (rehearsal *Rehearsal) bind(binding string) netip.AddrPort {
	if bound := rehearsal.v.bound.Load(); bound != nil && (*bound)[0].binding == binding {
		return (*bound)[0].at
	}
	at, err := netip.ParseAddrPort(binding)
	if err != nil {
		at = netip.AddrPortFrom(netip.IPv4Unspecified(), directory.PortSMTP)
	}
	rehearsal.v.bound.Store(&[]boundAddress{{binding, at}})
	return at
}

// signIn is AUTH with the right password. Other servers log a name with its realm or its Windows
// domain, which the client need not have sent, so the bare name is tried too.
func (rehearsal *Rehearsal) signIn(s *session, mechanism, name string) *Refusal {
	r, conf := s.rules(), rehearsal.v.deps.Directory.Config()
	switch {
	case mechanism == winauth.GSSAPI || mechanism == winauth.NTLM:
		return rehearsal.signInWithWindows(s, mechanism, name)
	case name == "" && len(s.windowsMechanisms()) > 0: // the log does not tell the mechanism either
		s.login(user{name: "unknown", sendAs: []string{directory.AnySender}}, credential{})
		return nil
	case r.noBasic:
		return signInRefusal(reasonCredentials, "AUTH with a password is not offered")
	case s.cipher == "" && !r.basicInClear:
		return signInRefusal(reasonTLS, "AUTH is not offered without TLS")
	case name == "":
		s.login(user{name: "unknown", sendAs: []string{directory.AnySender}}, credential{})
		return nil
	}
	account, known := conf.Account(name)
	if !known {
		account, known = conf.Account(winauth.UserOf(name))
	}
	switch {
	case known && !account.Spec.GetDisabled():
		s.loginAs(account)
	case !known && (r.dovecotSocket != "" || rehearsal.spec.Spec.GetAuthentication().GetLdap() != nil):
		s.login(user{name: name}, credential{})
	default:
		return signInRefusal(reasonCredentials, "there is no enabled Account "+name)
	}
	return nil
}

func signInRefusal(reason, text string) *Refusal {
	return &Refusal{Reply: mail.Reply{Code: 535, Status: mail.Status{Class: 5, Subject: 7, Detail: 8}, Lines: []string{text}}, Reason: reason}
}

func (rehearsal *Rehearsal) refusalOf(r *smtpd.Refusal) *Refusal {
	if r == nil {
		return nil
	}
	out := &Refusal{Reply: r.Reply, Setting: rehearsal.v.settingOf(rehearsal.dialogue.Conn(), r.Err, r.Limit)}
	if d, ok := errors.AsType[*denial](r.Err); ok {
		out.Reason = d.reason
	}
	return out
}
