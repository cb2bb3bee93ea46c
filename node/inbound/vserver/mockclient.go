package vserver

import (
	"cmp"
	"context"
	"net/netip"
	"slices"
	"strings"
	"sync"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/node/border/mailrule"
	"github.com/postroad/postroad/node/inbound/smtpd"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/rewrite"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// This file plays the client in the simulated dialogues of `postroadctl route explain` (inquiry.go). The real protocol
// engine and session answer it, in a Rehearsal. A fact is open if the administrator's question does not give it. Where
// an open fact matters, the code calls suppose with a yes-or-no question. The answer comes from a script, and the
// inquiry repeats the dialogue until it has seen both answers.

// Question describes a message to one recipient. A field with the zero value is an open fact.
type Question struct {
	Client netip.Addr
	Hello  string
	// SignedIn says that the client has signed in, as Account if that is set. Without it, a client
	// with an address has not signed in, and any other may have.
	SignedIn  bool
	Account   string
	Sender    *mail.Address
	Size      int64
	Recipient string
	// SenderMatters says that restrictions of the recipient or of connectors tell senders apart.
	SenderMatters bool
}

// These values stand in for open facts. No setting judges them, and replies show a word in their place.
const (
	anyClient = "100::1" // This address is in the discard prefix of RFC 6666.
	anyHello  = "helo.invalid"
	anySender = "anybody@sender.invalid"
)

// mockClient holds the dialogues for one question with one virtual server.
type mockClient struct {
	*Rehearsal
	q        Question
	supposed *suppositions
	// unnamedUser returns the result of strictestUser, which is the same for all dialogues.
	unnamedUser func() user
}

// newMockClient prepares a rehearsal in which suppositions take the place of DNS and of all open facts.
func newMockClient(settings directory.VirtualServer, deps Deps, q Question) *mockClient {
	c := &mockClient{q: q, supposed: &suppositions{}}
	deps.Resolver = supposedDNS{c.supposed}
	deps.Precheck = c.wrapPrecheck(withAnswerCache(deps.Precheck))
	c.Rehearsal = newRehearsal(settings, deps, func(r *rules) {
		r.filters.supposed = c.supposed
		r.sender.supposed = c.supposed
	})
	c.spec = settings // The rehearsal has removed the rate limits from its copy, and refusedElsewhere needs them.
	c.v.supposed = c.supposed
	c.unnamedUser = sync.OnceValue(c.strictestUser)
	return c
}

// wrapPrecheck wraps the node's precheck, which tells whether mail for a recipient could only bounce. The real one
// answers only if it exists and has the facts that it needs, and otherwise its answer is supposed. Restrictions on
// senders judge the account as well as the address.
func (c *mockClient) wrapPrecheck(own func(*mail.Envelope, int64) Precheck) func(*mail.Envelope, int64) Precheck {
	return func(e *mail.Envelope, size int64) Precheck {
		switch {
		case own == nil:
			return supposedPrecheck{c.supposed, FactNode}
		case c.q.SenderMatters && c.supposed.lacks(filter.Sender):
			return supposedPrecheck{c.supposed, FactSender}
		case c.q.SenderMatters && c.supposed.lacks(filter.Account):
			return supposedPrecheck{c.supposed, FactAccount}
		}
		return own(e, size)
	}
}

// talk holds one dialogue in which the first suppositions get the answers in script. It returns the outcome and all
// suppositions that were made. A reply whose real text cannot be known is left empty.
func (c *mockClient) talk(ctx context.Context, script []bool) (Prospect, []supposition) {
	*c.supposed = suppositions{script: script, answers: map[any]bool{}, actions: map[string]bool{}}
	c.leaveOpen(c.q.unknownFields()...)
	refused := c.runDialogue(ctx)
	if refused == nil {
		return Prospect{Accepts: true, Actions: c.supposed.actions}, c.supposed.asked
	}
	text := strings.NewReplacer(anyClient, "CLIENT", anyHello, "HELO", anySender, "SENDER").Replace(refused.Reply.Text())
	if refused.Reply.Code == 250 {
		text = "the message is dropped"
	}
	refused.Reply.Lines = []string{text}
	if text == supposedText || refused.Reply.Code == 0 {
		refused.Reply = mail.Reply{}
	}
	return Prospect{Obstacles: []Obstacle{{Refusal: *refused, Step: c.step}}}, c.supposed.asked
}

// leaveOpen marks fields of the filter language as unknown for the present dialogue.
func (c *mockClient) leaveOpen(fields ...filter.Field) {
	c.supposed.unknownFields = append(c.supposed.unknownFields, fields...)
	c.v.unknownFields = c.supposed.unknownFields
}

// runDialogue goes from the connection to the end of the content. It returns the first refusal, or nil if the message
// is accepted.
func (c *mockClient) runDialogue(ctx context.Context) *Refusal {
	c.step = AtConnect
	if refused := c.connect(ctx); refused != nil {
		return refused
	}
	s := sessionOf(c.dialogue.Conn())
	if refused := c.identify(s); refused != nil {
		return refused
	}
	a := &Attempt{Sender: anySender, Size: c.q.Size, Recipients: []string{c.q.Recipient}}
	if c.q.Sender != nil {
		a.Sender = c.q.Sender.String()
	}
	answer := c.transact(s, a, c)
	if answer.Refused != nil {
		return answer.Refused
	}
	if refused := answer.Recipients[0]; refused != nil {
		return refused
	}
	return c.refusedElsewhere(s)
}

// connect opens the connection and sends HELO. It first repeats the decisions that a real socket makes before the
// virtual server sees a client.
func (c *mockClient) connect(ctx context.Context) *Refusal {
	r := c.v.rules.Load()
	spec := c.spec.Spec
	if spec.GetState() == directoryv1.RunState_RUN_STATE_STOPPED {
		return refusalBy("state", denyNotRunning())
	}
	ip := c.q.Client
	unlisted := !r.inClients(ip)
	if !ip.IsValid() {
		ip = netip.MustParseAddr(anyClient)
		unlisted = r.onlyListedClients && c.supposed.suppose("not in clients", FactClient)
	}
	if unlisted {
		return refusalBy("clients", denyUnlistedClient())
	}
	local := c.bind(c.binding())
	if refused := c.v.engine.Rehearse(ctx, &c.dialogue, netip.AddrPortFrom(ip, 0), local, smtpd.Forwarded{}, cmp.Or(c.q.Hello, anyHello)); refused != nil {
		return c.refusalOf(refused)
	}
	switch {
	case c.q.Hello != "":
	case spec.GetProtocol().GetStrictHello() && c.supposed.suppose("bad HELO", FactHelo):
		return &Refusal{Setting: "protocol.strictHello"}
	case spec.GetOldDevices().GetRequireHello() && c.supposed.suppose("no HELO", FactHelo):
		return &Refusal{Setting: "oldDevices.requireHello"}
	}
	return nil
}

// binding chooses the listening address to which the client connects. Only message filters tell bindings apart, so the
// choice is between the first binding and one that differs from it in being filtered.
func (c *mockClient) binding() string {
	all := directory.Bindings(c.spec.Spec)
	if len(all) == 0 {
		return ""
	}
	unfiltered := c.spec.Spec.GetFiltering().GetUnfilteredBindings()
	other := slices.IndexFunc(all, func(b string) bool { return slices.Contains(unfiltered, b) != slices.Contains(unfiltered, all[0]) })
	if other >= 0 && c.supposed.suppose("other binding", FactBinding) {
		return all[other]
	}
	return all[0]
}

// identify puts the session into the state that STARTTLS and AUTH would leave, or returns the refusal of the account.
// The mechanism by which a client signs in is not judged.
func (c *mockClient) identify(s *session) *Refusal {
	tls := c.spec.Spec.GetTls()
	needsSTARTTLS := tls.GetRequired() && !tls.GetImplicit()
	inClear := needsSTARTTLS && c.supposed.suppose("no TLS", FactTLS)
	if !inClear {
		s.cipher = "TLS"
	}
	conf := c.v.deps.Directory.Config()
	account, known := conf.Account(c.q.Account)
	switch {
	case known && account.Spec.GetDisabled():
		return c.noAccountRefusal()
	case known:
		s.loginAs(account)
	case c.q.Account != "":
		if !c.hasOtherUsers() && c.supposed.suppose("no account", FactAccount) {
			return c.noAccountRefusal()
		}
		c.supposed.unknownUser = true
		s.login(user{name: c.q.Account}, credential{})
	case c.q.SignedIn, c.maySignIn() && c.supposed.suppose("signed in", FactSignIn):
		c.supposed.unknownUser = true
		c.leaveOpen(filter.Account)
		s.login(c.unnamedUser(), credential{})
	}
	return nil
}

// noAccountRefusal returns the refusal of the question's account, which is missing or disabled.
func (c *mockClient) noAccountRefusal() *Refusal {
	refused := signInRefusal(reasonCredentials, "there is no enabled Account "+c.q.Account)
	refused.Setting = "Account " + c.q.Account
	return refused
}

// hasOtherUsers reports whether a user without an Account can be signed in, by Dovecot, LDAP or XCLIENT.
func (c *mockClient) hasOtherUsers() bool {
	auth := c.spec.Spec.GetAuthentication()
	return auth.GetDovecotSocket() != "" || auth.GetLdap() != nil || len(c.spec.Spec.GetProtocol().GetXclientNetworks()) > 0
}

// maySignIn reports whether it is open that the client signs in. A question that gives a client's address and no
// account means a client that does not.
func (c *mockClient) maySignIn() bool {
	if c.q.Client.IsValid() {
		return false
	}
	return c.hasOtherUsers() || len(c.v.deps.Directory.Config().Accounts()) > 0
}

// strictestUser returns the stand-in for a user whom the question does not name. The inquiry meets a refusal of the sender
// with it only if a real user could. A list that allows just the sender still lets it meet the refusal of a rewritten address.
func (c *mockClient) strictestUser() user {
	r, dir := c.v.rules.Load(), c.v.deps.Directory
	ownOnly := r.sender.ownAddressesOnly
	limited, notOwner := ownOnly, ownOnly && c.hasOtherUsers()
	var sender mail.Address
	if c.q.Sender != nil {
		sender = *c.q.Sender
	}
	if r.completeAddresses {
		sender.Domain = dir.Config().HostDomain(r.server, sender.Domain)
	}
	for _, a := range dir.Config().Accounts() {
		u := userOf(a)
		if a.Spec.GetDisabled() || slices.Contains(u.sendAs, directory.AnySender) {
			continue
		}
		allowed := false
		if c.q.Sender != nil {
			allowed, _ = r.allowsSender(dir, u, sender) // An error leaves the doubt.
		}
		if len(u.sendAs) > 0 && !allowed {
			return user{name: "unknown", sendAs: []string{"nobody@account.invalid"}}
		}
		limited = limited || len(u.sendAs) > 0
		notOwner = notOwner || ownOnly && !allowed
	}
	if limited && !notOwner && c.q.Sender != nil {
		return user{name: "unknown", sendAs: []string{cmp.Or(sender.String(), "nobody@account.invalid")}}
	}
	return user{name: "unknown"}
}

// supposeRewriting corrects the answer to RCPT, which is a refusal or nil. The session skips a rewrite rule whose condition
// depends on an open fact, so its effect is supposed: another recipient may lift a refusal of the address, and another sender
// may cause a refusal.
func (c *mockClient) supposeRewriting(s *session, refused *Refusal) *Refusal {
	conf := c.v.deps.Directory.Config()
	rewrites := s.arrivalRules(conf)
	to, err := parseRecipient(c.q.Recipient)
	if rewrites == nil || err != nil {
		return refused
	}

	// These are the open facts that decide whether the sender or the recipient is rewritten.
	var senderFacts, recipientFacts []string
	for _, rule := range rewrites.Apply(rewrite.Arrival, s.beforeContent(conf, s.env, to)).Open {
		if rule.ChangesSender() {
			senderFacts = union(senderFacts, c.supposed.factsOf(rule.Match)...)
		}
		if rule.ChangesRecipient(to) {
			recipientFacts = union(recipientFacts, c.supposed.factsOf(rule.Match)...)
		}
	}
	addressRefused := refused != nil && Obstacle{Refusal: *refused}.IsOfRecipient()
	if addressRefused && recipientFacts != nil && c.supposed.suppose("other recipient", recipientFacts...) {
		return nil
	}
	// The session makes no precheck while it cannot tell the final sender, but with a real client it could tell.
	if refused == nil && s.precheck == nil && senderFacts != nil {
		mayFail := c.q.SenderMatters || c.v.deps.Precheck(s.env, c.q.Size).Recipient(to) != nil
		if mayFail && c.supposed.suppose("other sender", senderFacts...) {
			return &Refusal{Reason: reasonPermanentFailure, Setting: settingPrecheck}
		}
	}
	return refused
}

// refusingRule returns the first of the mail rules left over from MAIL and RCPT that matches or is supposed to, or nil.
func (c *mockClient) refusingRule(s *session) *mailrule.Rule {
	if s.ruleRun == nil {
		return nil
	}
	m := &s.ruleRun.message
	if c.q.Size > 0 {
		m.Content = &mailrule.Content{Size: c.q.Size}
	}
	for _, rule := range s.ruleRun.rules {
		verdict := rule.Filter.Judge(m)
		if verdict == filter.Yes {
			return rule
		}
		if verdict == filter.Unknown && c.supposed.suppose(rule, c.supposed.factsOf(rule.Filter)...) {
			return rule
		}
	}
	return nil
}

// refusedElsewhere supposes the refusals by the settings that a rehearsal does not run: rate limits, sender
// authentication and milters.
func (c *mockClient) refusedElsewhere(s *session) *Refusal {
	spec := c.spec.Spec
	supposed := c.supposed
	clientIsOpen := supposed.lacks(filter.Client) || supposed.unknownUser
	mayBeLimited := slices.ContainsFunc(newRateLimits(spec.GetRateLimits()), func(l rateLimit) bool {
		mayCover := l.covers(s) || clientIsOpen
		return l.Refuses && mayCover
	})
	if mayBeLimited && supposed.suppose("rates", FactRates) {
		return &Refusal{Setting: "rateLimits"}
	}
	onlyLocalClients := spec.GetSenderAuthentication() == nil && supposed.lacks(filter.Client) && listensOnLoopback(spec)
	mayFailDMARC := s.distrustsResults(s.rules()) && s.enforcesDMARC(s.rules()) && !onlyLocalClients
	if mayFailDMARC && supposed.suppose("DMARC", FactDNS, FactContent) {
		return &Refusal{Setting: "senderAuthentication"}
	}
	if len(spec.GetMilters()) > 0 && supposed.suppose("milters", FactMilters) {
		return &Refusal{Setting: "milters"}
	}
	return nil
}

// listensOnLoopback reports whether all clients of a virtual server have a loopback address.
func listensOnLoopback(v *directoryv1.VirtualServer) bool {
	hasProxies := len(v.GetProtocol().GetProxyNetworks())+len(v.GetProtocol().GetXclientNetworks()) > 0
	return !hasProxies && !slices.ContainsFunc(directory.Bindings(v), func(b string) bool { return !directory.IsLoopback(b) })
}

// supposedPrecheck stands in for the precheck while fact, which the real one needs, is open.
type supposedPrecheck struct {
	*suppositions
	fact string
}

// Recipient implements Precheck, and supposes whether the recipient fails.
func (f supposedPrecheck) Recipient(mail.Address) *mail.Outcome {
	if !f.suppose("precheck", f.fact) {
		return nil
	}
	return new(mail.Fail(mail.StatusNoPermission, supposedText))
}

// Oversize implements Precheck. The supposition in Recipient covers sizes too.
func (supposedPrecheck) Oversize(mail.Address, int64) *mail.Outcome { return nil }

// Counts implements Precheck.
func (supposedPrecheck) Counts() bool { return false }
