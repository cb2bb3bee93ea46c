package vserver

import (
	"context"
	"net/netip"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/node/inbound/smtpd"
	"github.com/postroad/postroad/node/inbound/winauth"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/access"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// This file rehearses a session that a node has recorded (record_session.go). Such a record tells more than another
// server's log, so the dialogue also has the client's habits.

// Recorded has the facts of an [Attempt] that only a node's own record tells.
type Recorded struct {
	Habits     smtpd.Habits
	OwnAddress bool
	// Proxy has named the client, if it is valid.
	Proxy netip.Addr
	// Source has vouched for the user. It is empty if the proxy has.
	Source            string
	APIKey, Principal string
	// OtherRecipients and OtherDomains count towards the limits of the message.
	OtherRecipients, OtherDomains int
}

// Doubt is a setting that may stop a message, for a reason that a rehearsal cannot see. Two configurations have an equal
// Doubt if they agree on the setting.
type Doubt struct {
	// On completes "that depends on".
	On    string
	Value string
	// Setting is set if the doubt may refuse mail before its content. It is the name in such a refusal, without an index.
	Setting string
}

// replaying is the part of a Rehearsal that serves recorded sessions.
type replaying struct {
	ownAddress        bool
	proxies, xclients []netip.Prefix
	// always has the doubts about every message, and checks has that of each check which can stop mail.
	always []Doubt
	checks map[string]checkDoubt
	// doubts are those of the present attempt.
	doubts []Doubt
}

type checkDoubt struct {
	Doubt
	// outside says that the check needs more than its condition, such as DNS or a policy service.
	outside bool
}

func wireOf(m proto.Message) string {
	b, _ := proto.MarshalOptions{Deterministic: true}.Marshal(m) // It was stored in this form.
	return string(b)
}

// prepareReplays reads the settings at the first recorded session.
func (rehearsal *Rehearsal) prepareReplays() *replaying {
	if rehearsal.replaying != nil {
		return rehearsal.replaying
	}
	spec := rehearsal.spec.Spec
	p := &replaying{
		proxies: parseNetworks(spec.GetProtocol().GetProxyNetworks()), xclients: parseNetworks(spec.GetProtocol().GetXclientNetworks()),
		checks: map[string]checkDoubt{},
	}
	for _, m := range spec.GetMilters() {
		p.always = append(p.always, Doubt{"the answer of a milter", wireOf(m), "milters"})
	}
	if spec.GetProtocol().GetLineEnds() != directoryv1.LinePolicy_LINE_POLICY_REPAIR {
		p.always = append(p.always, Doubt{On: "the line ends in their mail"})
	}
	if spec.GetProtocol().GetNuls() != directoryv1.LinePolicy_LINE_POLICY_REPAIR {
		p.always = append(p.always, Doubt{On: "NUL characters in their mail"})
	}
	v := rehearsal.v
	for i, chk := range v.rules.Load().checks {
		k := spec.GetChecks()[i]
		stops := slices.Contains([]access.Verb{access.Reject, access.DeferIfPermit, access.Hold, access.Discard}, chk.action.Verb)
		if !chk.dryRun && (stops || k.GetPolicyService() != nil || len(k.GetRefuse()) > 0) {
			outside := k.GetPolicyService() != nil || k.GetZone() != "" || slices.ContainsFunc(k.GetRefuse(), isUnrehearsable)
			p.checks[chk.name] = checkDoubt{Doubt{"a check that needs DNS, another service or the content", wireOf(k), "checks"}, outside}
		}
	}
	v.reachesCheck = p.noteCheck
	isOwn := v.deps.IsOwnAddress
	v.deps.IsOwnAddress = func(ip netip.Addr) bool { return p.ownAddress || isOwn(ip) }
	rehearsal.replaying = p
	return p
}

// isUnrehearsable reports whether a defect is found by DNS, by another server or by the client's timing.
func isUnrehearsable(d directoryv1.Defect) bool {
	return needsDNS(d) || directory.NeedsCallout(d) || d == directoryv1.Defect_DEFECT_PREGREET || d == directoryv1.Defect_DEFECT_UNAUTH_PIPELINING
}

func (p *replaying) doubt(applies bool, on, value string) {
	p.add(applies, Doubt{On: on, Value: value})
}

func (p *replaying) add(applies bool, d Doubt) {
	if applies && !slices.Contains(p.doubts, d) {
		p.doubts = append(p.doubts, d)
	}
}

// noteCheck is called for each check that the dialogue reaches.
func (p *replaying) noteCheck(run *checkRun, chk *check) {
	d, stops := p.checks[chk.name]
	if !stops {
		return
	}
	verdict := filter.Yes
	if chk.match != nil {
		verdict = chk.match.Judge(run)
	}
	p.add(verdict == filter.Unknown || verdict == filter.Yes && d.outside, d.Doubt)
}

// replay is [Rehearsal.Try] for a recorded session.
func (rehearsal *Rehearsal) replay(ctx context.Context, a *Attempt) Answer {
	p := rehearsal.prepareReplays()
	p.ownAddress = a.Recorded.OwnAddress
	defer func() { p.ownAddress = false }()
	p.doubts = slices.Clone(p.always)
	s, refused := rehearsal.replayGreeting(ctx, a)
	if refused == nil && a.Recorded.Source != "" {
		refused = rehearsal.replaySignIn(s, a)
	}
	if refused != nil {
		return Answer{Refused: refused}
	}
	answer := rehearsal.transact(s, a, nil)
	if slices.Contains(answer.Recipients, nil) {
		rehearsal.doubtClient(s, a)
		answer.Doubts = p.doubts
	}
	return answer
}

// replayGreeting takes the dialogue up to AUTH.
func (rehearsal *Rehearsal) replayGreeting(ctx context.Context, a *Attempt) (*session, *Refusal) {
	if refused := rehearsal.refuseProxy(a); refused != nil {
		return nil, refused
	}
	overTLS, refused := rehearsal.replayTLS(a)
	if refused != nil {
		return nil, refused
	}
	return rehearsal.greet(ctx, a, overTLS)
}

// withoutReply describes a connection that fails before the client can be told why.
func withoutReply(setting, text string) *Refusal {
	return &Refusal{Reply: mail.Reply{Lines: []string{text}}, Reason: simulatedNoReply, Setting: setting}
}

// refuseProxy compares the way by which the client came with the proxies that the virtual server believes.
func (rehearsal *Rehearsal) refuseProxy(a *Attempt) *Refusal {
	p, habits := rehearsal.replaying, a.Recorded.Habits
	peer := a.Client
	if a.Recorded.Proxy.IsValid() {
		peer = a.Recorded.Proxy
	}
	switch expectsHeader := inNetworks(p.proxies, peer); {
	case habits.Has(smtpd.API):
	case expectsHeader && !habits.Has(smtpd.ProxyHeader):
		return withoutReply("protocol.proxyNetworks", "the server waits for a PROXY header")
	case !expectsHeader && habits.Has(smtpd.ProxyHeader):
		return withoutReply("protocol.proxyNetworks", "the PROXY header of "+peer.String()+" is not accepted")
	case habits.Has(smtpd.XClient) && !habits.Has(smtpd.ProxyHeader) && !inNetworks(p.xclients, peer):
		return withoutReply("protocol.xclientNetworks", "the XCLIENT command of "+peer.String()+" is not accepted")
	}
	return nil
}

// replayTLS says whether the client would get TLS. A client that is no longer offered STARTTLS is taken to go on without.
func (rehearsal *Rehearsal) replayTLS(a *Attempt) (overTLS bool, _ *Refusal) {
	spec, habits := rehearsal.spec.Spec, a.Recorded.Habits
	switch implicit := spec.GetTls().GetImplicit(); {
	case habits.Has(smtpd.API):
		return true, nil
	case implicit && !habits.Has(smtpd.ImplicitTLS):
		return false, withoutReply("tls.implicit", "the server waits for a TLS handshake")
	case !implicit && habits.Has(smtpd.ImplicitTLS):
		return false, withoutReply("tls.implicit", "the port does not begin with TLS")
	case !habits.Has(smtpd.StartTLS | smtpd.ImplicitTLS):
		return false, nil
	case !implicit && !directory.OffersSTARTTLS(spec, a.Client):
		rehearsal.replaying.doubt(true, "whether they send without STARTTLS", "")
		return false, nil
	case habits.Has(smtpd.NeedsOldTLS) && !spec.GetOldDevices().GetTls():
		return false, withoutReply("oldDevices.tls", "the TLS handshake of an old device fails")
	case habits.Has(smtpd.BeforeTLS13) && !habits.Has(smtpd.NeedsOldTLS) && spec.GetTls().GetOnlyTls13():
		return false, withoutReply("tls.onlyTls13", "a handshake without TLS 1.3 fails")
	}
	return true, nil
}

// replaySignIn simulates AUTH with the credential that was right at the time.
func (rehearsal *Rehearsal) replaySignIn(s *session, a *Attempt) *Refusal {
	if refused := rehearsal.refusalOf(rehearsal.dialogue.Auth()); refused != nil {
		return refused
	}
	r, p, conf := s.rules(), rehearsal.replaying, rehearsal.v.deps.Directory.Config()
	account, known := conf.Account(a.Account)
	key := a.Recorded.APIKey
	byWindows := a.Mechanism == winauth.GSSAPI || a.Mechanism == winauth.NTLM
	if byWindows {
		account, known = conf.AccountOfPrincipal(a.Recorded.Principal)
	}
	switch {
	case byWindows && !slices.Contains(s.windowsMechanisms(), a.Mechanism):
		return noSignIn("authentication.windows", "AUTH "+a.Mechanism+" is not offered")
	case !byWindows && r.noBasic:
		return noSignIn("authentication.noBasic", "AUTH with a password is not offered")
	case !byWindows && s.cipher == "" && !r.basicInClear:
		return noSignIn("authentication.basicInClear", "AUTH is not offered without TLS")
	case account.Spec.GetDisabled():
		return noSignIn("", "the Account is disabled")
	case known && key != "" && !slices.ContainsFunc(account.Spec.GetApiKeys(), func(k *directoryv1.APIKey) bool { return k.GetName() == key && !k.GetWithdrawn() }):
		return noSignIn("", "the API key is revoked")
	case known && (byWindows || key != ""):
		s.loginAs(account)
	case known && account.Spec.GetDovecot() && r.dovecotSocket == "":
		return noSignIn("authentication.dovecotSocket", "Dovecot is not asked for the password")
	case known:
		s.loginAs(account)
		p.doubt(true, "whether they use the new password", string(account.Spec.GetKeys().GetStoredKey()))
	case key != "" || r.ldap == nil && (byWindows || r.dovecotSocket == ""):
		return noSignIn("", "the Account does not exist")
	case r.ldap != nil:
		s.login(user{name: a.Account, sendAs: []string{directory.AnySender}}, credential{})
		p.doubt(true, "the LDAP directory", wireOf(rehearsal.spec.Spec.GetAuthentication().GetLdap()))
		p.add(r.sender.ownAddressesOnly, Doubt{On: "their addresses in the LDAP directory", Setting: "sendAs"})
	default:
		s.login(user{name: a.Account}, credential{})
		p.doubt(true, "the answer of Dovecot", r.dovecotSocket)
	}
	return nil
}

func noSignIn(setting, text string) *Refusal {
	r := withoutReply(setting, text)
	r.Reason = reasonCredentials
	return r
}

// doubtClient notes the settings that judge only some clients by DNS or by the content.
func (rehearsal *Rehearsal) doubtClient(s *session, a *Attempt) {
	r, p := s.rules(), rehearsal.replaying
	if !a.NameKnown && !r.admission.onlyListed {
		for _, domain := range r.admission.list.domains {
			p.doubt(true, DoubtHostName, domain)
		}
	}
	p.doubt(s.judgesAuthors(r), "the From field of their mail", "")
	if s.client.isStranger() && !s.trusted {
		p.doubt(rehearsal.hasBlockLists, "DNS block lists", "")
		p.doubt(r.sender.refuseNullMX, "the MX records of their senders", "")
		p.doubt(s.enforcesDMARC(r), "DMARC", "")
	}
}

// DoubtHostName is the [Doubt.On] of a setting that needs the host name of a client, which was not looked up at the time.
const DoubtHostName = "their host names in DNS"

// simulatedNoReply is the [Refusal.Reason] of a connection that fails without a reply. Its Reply has no code, and no log has it.
const simulatedNoReply = "no_reply"
