package vserver

import (
	"cmp"
	"context"
	"errors"
	"net/netip"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/node/inbound/smtpd"
	"github.com/postroad/postroad/node/inbound/winauth"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/store/directory"
)

// This file simulates SMTP dialogues without a network, to learn what a virtual server would answer. `postroadctl
// replay` uses it to try the mail in another server's log against a configuration, and `route explain` uses it through
// [Inquire]. The three kinds of client differ in how they connect and sign in, and share [Rehearsal.transact].

// Rehearsal is a virtual server for simulated clients. The real protocol engine and the real session answer them. It
// listens nowhere, takes no content, and has one client at a time.
type Rehearsal struct {
	v    *virtual
	spec directory.VirtualServer
	// dialogue is large, so all attempts reuse it.
	dialogue smtpd.Rehearsal
	// step is how far the present transaction has come.
	step Step
	// replaying is nil until the first recorded session.
	replaying     *replaying
	hasBlockLists bool
}

// Rehearse prepares a rehearsal of a virtual server. Of deps it needs Self, Directory and Precheck, and it asks
// Resolver if there is one. Rate limits and the tarpit are left out, because they depend on the clock. Without a
// resolver, so are block lists and the checks that need DNS. Policy services are never asked, because they remember
// what they are asked.
func Rehearse(settings directory.VirtualServer, deps Deps) *Rehearsal {
	return newRehearsal(settings, deps, func(r *rules) { r.checks = rehearsableChecks(r.checks, deps.Resolver != nil) })
}

// newRehearsal builds the simulated virtual server from a copy of the settings. adapt may change its rules before they
// apply.
func newRehearsal(settings directory.VirtualServer, deps Deps, adapt func(*rules)) *Rehearsal {
	settings.Spec = proto.CloneOf(settings.Spec)
	settings.Spec.RateLimits = nil
	hasBlockLists := len(newBlockLists(settings.Spec.GetBlockLists()).lists) > 0
	if deps.Resolver == nil {
		settings.Spec.BlockLists = nil
	}
	v := newVirtual(deps.withDefaults(), newMetrics(nil, nil), nil, settings.Name)
	r := newRules(settings, deps.Directory.Config())
	r.recipient.tarpit = 0
	r.reverseLookup = false
	adapt(r)
	v.rules.Store(r)
	engine := r.engineConfig(settings.Spec)
	engine.Old = oldDialogue(r.oldDevices)
	v.engine.SetConfig(engine)
	return &Rehearsal{v: v, spec: settings, hasBlockLists: hasBlockLists}
}

// Attempt describes a client and its commands up to the last RCPT.
type Attempt struct {
	Client netip.Addr
	// Name is the verified host name of the client's address. With NameKnown, an empty name
	// means that the address has none.
	Name      string
	NameKnown bool
	Hello     string
	// Binding is the listening address of the virtual server to which the client connects.
	Binding string
	TLS     bool
	// Account is the name under which the client signs in. Its password is taken to be right.
	Account string
	// SignedIn says that the client signs in, even if Account is not known.
	SignedIn bool
	// Mechanism is that of AUTH, if it is known.
	Mechanism  string
	Sender     string
	Size       int64
	Recipients []string
	// Recorded is nil unless a node has recorded the session. Its habits then take the place of TLS and SignedIn.
	Recorded *Recorded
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
	// Rule names the mail rule that has refused, if one has.
	Rule string
}

// Answer is how an attempt ends.
type Answer struct {
	// Refused is the refusal of the whole attempt, or nil.
	Refused *Refusal
	// Recipients has an entry for each recipient of the attempt: its refusal, or nil. A check that stops the message
	// after RCPT is the refusal of all that were accepted.
	Recipients []*Refusal
	// Envelope has the accepted recipients, in their order.
	Envelope *mail.Envelope
	// Held says why a check puts the message on hold.
	Held string
	// Redirect is the address that a check puts in the place of all recipients, or zero.
	Redirect mail.Address
	// Doubts are only those of a recorded session.
	Doubts []Doubt
}

// Try holds the dialogue of an attempt, and returns the answers. A message that a message filter would drop or refuse
// after its content counts as refused.
func (rehearsal *Rehearsal) Try(ctx context.Context, a *Attempt) Answer {
	if a.Recorded != nil {
		return rehearsal.replay(ctx, a)
	}
	s, refused := rehearsal.greet(ctx, a, a.TLS || rehearsal.v.rules.Load().implicitTLS)
	if refused == nil && (a.SignedIn || a.Account != "") {
		refused = rehearsal.signIn(s, a.Mechanism, a.Account)
	}
	if refused != nil {
		return Answer{Refused: refused}
	}
	return rehearsal.transact(s, a, nil)
}

// greet connects the client of an attempt, and takes the dialogue up to AUTH.
func (rehearsal *Rehearsal) greet(ctx context.Context, a *Attempt, overTLS bool) (*session, *Refusal) {
	engine, dialogue := rehearsal.v.engine, &rehearsal.dialogue
	client, local := netip.AddrPortFrom(a.Client, 0), rehearsal.bind(a.Binding)
	rehearsal.markUnknownFields(a)
	forwarded := smtpd.Forwarded{Name: a.Name, NameUnavailable: a.NameKnown} // The name is given as if by XCLIENT.
	var refused *smtpd.Refusal
	if a.Recorded == nil {
		refused = engine.Rehearse(ctx, dialogue, client, local, forwarded, a.Hello)
	} else {
		if a.Recorded.Source == "" {
			forwarded.Login = a.Account
		}
		refused = engine.Replay(ctx, dialogue, client, local, forwarded, a.Hello, a.Recorded.Habits)
	}
	if refused != nil {
		return nil, rehearsal.refusalOf(refused)
	}
	s := sessionOf(dialogue.Conn())
	if overTLS {
		s.cipher = "TLS"
	}
	return s, nil
}

// transact takes every simulated dialogue from MAIL to the end of the content. mock is nil unless facts are open.
func (rehearsal *Rehearsal) transact(s *session, a *Attempt, mock *mockClient) Answer {
	dialogue := &rehearsal.dialogue
	rehearsal.step = AtMail
	if refused := dialogue.Mail(a.Sender, a.Size, a.needsUTF8()); refused != nil {
		return Answer{Refused: rehearsal.refusalOf(refused)}
	}
	if a.Recorded != nil {
		dialogue.Crowd(a.Recorded.OtherRecipients, a.Recorded.OtherDomains)
	}
	rehearsal.step = AtRcpt
	answer := Answer{Envelope: s.env, Recipients: make([]*Refusal, len(a.Recipients))}
	for i, to := range a.Recipients {
		answer.Recipients[i] = rehearsal.refusalOf(dialogue.Rcpt(to))
		if mock != nil {
			answer.Recipients[i] = mock.supposeRewriting(s, answer.Recipients[i])
		}
	}
	if !slices.Contains(answer.Recipients, nil) {
		return answer
	}
	rehearsal.step = AtContent
	switch refused := rehearsal.content(s, a.Size, mock); {
	case refused == nil:
		if run := s.checkRun; run != nil {
			answer.Held, answer.Redirect = run.holdReason, run.redirect
		}
	case refused.Reason == reasonFilter || refused.Reason == "": // Neither a filter nor the engine looks at the recipients.
		return Answer{Refused: refused}
	default:
		for i, earlier := range answer.Recipients {
			answer.Recipients[i] = cmp.Or(earlier, refused)
		}
		s.env.Recipients = nil
	}
	return answer
}

// content takes the steps from DATA on in the order of a real session, as far as they need only the size of the content.
func (rehearsal *Rehearsal) content(s *session, size int64, mock *mockClient) *Refusal {
	if err := s.checkRun.runStage(stageData, mail.Address{}); err != nil {
		return refusalBy("", err)
	}
	if m := s.filter; m != nil {
		if err := m.denial(); err != nil {
			return refusalBy(m.setting(), err)
		}
		return droppedRefusal(m.setting(), reasonFilter, "dropped by message filter "+m.name)
	}
	if refused := rehearsal.dialogue.Content(size); refused != nil {
		return rehearsal.refusalOf(refused)
	}
	if mock != nil { // For the other clients, package simulate asks these rules, and notes those that it cannot decide.
		if rule := mock.refusingRule(s); rule != nil {
			return refusalBy("", ruleDenial(rule))
		}
	}
	if err := s.checkRun.runStage(stageEnd, mail.Address{}); err != nil {
		return refusalBy("", err)
	}
	if run := s.checkRun; run != nil && run.discardedBy != "" {
		return droppedRefusal(run.discardedBy, reasonCheck, "a check drops it")
	}
	return nil
}

// droppedRefusal returns the Refusal for a message that a setting drops while the client is told 250.
func droppedRefusal(setting, reason, text string) *Refusal {
	return &Refusal{Reply: mail.Reply{Code: 250, Lines: []string{text}}, Reason: reason, Setting: setting}
}

// refusalBy converts err, which must be a denial, to a Refusal without passing it through the protocol engine. If
// setting is empty, the denial's own is used.
func refusalBy(setting string, err error) *Refusal {
	d, _ := errors.AsType[*denial](err)
	status := mail.Status{Class: uint16(d.EnhancedCode[0]), Subject: uint16(d.EnhancedCode[1]), Detail: uint16(d.EnhancedCode[2])}
	return &Refusal{Reply: mail.Reply{Code: d.Code, Status: status, Lines: []string{d.Message}}, Reason: d.reason, Setting: cmp.Or(setting, d.setting), Rule: d.rule}
}

// markUnknownFields tells the conditions of checks and rules which facts the attempt lacks, so that they do not take
// them for empty.
func (rehearsal *Rehearsal) markUnknownFields(a *Attempt) {
	v := rehearsal.v
	v.unknownFields = v.unknownFields[:0]
	if a.Hello == "" { // Postfix logs the HELO name only with refusals.
		v.unknownFields = append(v.unknownFields, filter.Helo)
	}
	if a.Name == "" && !a.NameKnown && v.deps.Resolver == nil {
		v.unknownFields = append(v.unknownFields, filter.ClientName)
	}
	if a.Name == "" { // A log has only the names that resolve back to their address.
		v.unknownFields = append(v.unknownFields, filter.ReverseName)
	}
}

// needsUTF8 reports whether an address of the attempt needs SMTPUTF8.
func (a *Attempt) needsUTF8() bool {
	return !mail.IsASCII(a.Sender) || slices.ContainsFunc(a.Recipients, func(to string) bool { return !mail.IsASCII(to) })
}

// bind makes binding the only listening address of the simulated virtual server, and returns it as the connection's
// local address. A binding without an IP address gives 0.0.0.0:25.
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

// signIn simulates AUTH with the right password, and returns the refusal or nil. An empty name stands for an unknown
// user who may use any sender. Other servers log a name with its realm or its Windows domain, which the client need not
// have sent, so the bare name is tried too.
func (rehearsal *Rehearsal) signIn(s *session, mechanism, name string) *Refusal {
	r := s.rules()
	conf := rehearsal.v.deps.Directory.Config()
	switch {
	case mechanism == winauth.GSSAPI || mechanism == winauth.NTLM:
		return rehearsal.signInWithWindows(s, mechanism, name)
	case name == "" && len(s.windowsMechanisms()) > 0: // The log does not tell the mechanism either.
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
	hasOtherUsers := r.dovecotSocket != "" || rehearsal.spec.Spec.GetAuthentication().GetLdap() != nil
	switch {
	case known && !account.Spec.GetDisabled():
		s.loginAs(account)
	case !known && hasOtherUsers:
		s.login(user{name: name}, credential{})
	default:
		return signInRefusal(reasonCredentials, "there is no enabled Account "+name)
	}
	return nil
}

// signInRefusal returns the Refusal of a simulated AUTH.
func signInRefusal(reason, text string) *Refusal {
	return &Refusal{Reply: mail.Reply{Code: 535, Status: mail.Status{Class: 5, Subject: 7, Detail: 8}, Lines: []string{text}}, Reason: reason}
}

// refusalOf adds the setting and the reason to a refusal of the protocol engine. It returns nil for nil.
func (rehearsal *Rehearsal) refusalOf(r *smtpd.Refusal) *Refusal {
	if r == nil {
		return nil
	}
	out := &Refusal{Reply: r.Reply, Setting: rehearsal.v.settingOf(rehearsal.dialogue.Conn(), r.Err, r.Limit)}
	if d, ok := errors.AsType[*denial](r.Err); ok {
		out.Reason = d.reason
		out.Rule = d.rule
	} else if r.Lacks != 0 && rehearsal.replaying != nil {
		out.Setting = settingOldDevices
	}
	return out
}
