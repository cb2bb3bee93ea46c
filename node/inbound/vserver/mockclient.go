package vserver

import (
	"cmp"
	"context"
	"errors"
	"net/netip"
	"slices"
	"strings"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/node/border/mailrule"
	"github.com/postroad/postroad/node/inbound/smtpd"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/rewrite"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// Question is a message to one recipient. A fact with the zero value is open.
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

// These stand in for open facts. No setting judges them, and replies show a word in their place.
const (
	anyClient = "100::1" // RFC 6666
	anyHello  = "helo.invalid"
	anySender = "anybody@sender.invalid"
)

// mockClient holds the dialogue of a question with a rehearsed virtual server.
type mockClient struct {
	*Rehearsal
	q        Question
	supposed *suppositions
	step     Step
}

func newMockClient(settings directory.VirtualServer, deps Deps, q Question) *mockClient {
	c := &mockClient{q: q, supposed: &suppositions{}}
	deps.Resolver = supposedDNS{c.supposed}
	deps.Precheck = c.wrapPrecheck(deps.Precheck)
	c.Rehearsal = newRehearsal(settings, deps, func(r *rules) {
		r.filters.supposed = c.supposed
		r.sender.supposed = c.supposed
	})
	c.spec = settings // with its rate limits
	c.v.supposed = c.supposed
	return c
}

// wrapPrecheck lets the node's precheck answer only if it has all that it needs. Restrictions judge the
// account as well as the sender.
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

// talk holds one dialogue, and returns its end and the suppositions that it has needed.
func (c *mockClient) talk(ctx context.Context, script []bool) (Prospect, []supposition) {
	*c.supposed = suppositions{script: script, answers: map[any]bool{}, actions: map[string]bool{}}
	c.leaveOpen(c.q.unknownFields()...)
	refused := c.runDialogue(ctx)
	if refused == nil {
		return Prospect{Accepts: true, Actions: c.supposed.actions}, c.supposed.asked
	}
	text := strings.NewReplacer(anyClient, "CLIENT", anyHello, "HELO", anySender, "SENDER").Replace(refused.Reply.Text())
	refused.Reply.Lines = []string{text}
	if text == supposedText || refused.Reply.Code == 0 {
		refused.Reply = mail.Reply{}
	}
	return Prospect{Obstacles: []Obstacle{{Refusal: *refused, Step: c.step}}}, c.supposed.asked
}

func (c *mockClient) leaveOpen(fields ...filter.Field) {
	c.supposed.unknownFields = append(c.supposed.unknownFields, fields...)
	c.v.unknownFields = c.supposed.unknownFields
}

// runDialogue returns nil if the message is accepted.
func (c *mockClient) runDialogue(ctx context.Context) *Refusal {
	c.step = AtConnect
	if refused := c.connect(ctx); refused != nil {
		return refused
	}
	s := sessionOf(c.dialogue.Conn())
	if refused := c.identify(s); refused != nil {
		return refused
	}
	c.step = AtMail
	sender := anySender
	if c.q.Sender != nil {
		sender = c.q.Sender.String()
	}
	if refused := c.refusalOf(c.dialogue.Mail(sender, c.q.Size, !mail.IsASCII(sender+c.q.Recipient))); refused != nil {
		return refused
	}
	c.step = AtRcpt
	if refused := c.rcpt(s); refused != nil {
		return refused
	}
	c.step = AtContent
	return c.content(s)
}

// connect also does what the socket does before a virtual server sees a client.
func (c *mockClient) connect(ctx context.Context) *Refusal {
	r, spec := c.v.rules.Load(), c.spec.Spec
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

// binding chooses the binding to which the client connects. Only message filters tell them apart.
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

// identify stands for STARTTLS and AUTH. The way in which a client signs in is not judged.
func (c *mockClient) identify(s *session) *Refusal {
	conf, q, tls := c.v.deps.Directory.Config(), c.q, c.spec.Spec.GetTls()
	inClear := tls.GetRequired() && !tls.GetImplicit() && c.supposed.suppose("no TLS", FactTLS)
	if !inClear {
		s.cipher = "TLS"
	}
	account, known := conf.Account(q.Account)
	switch {
	case known && account.Spec.GetDisabled():
		return c.noAccountRefusal()
	case known:
		s.loginAs(account)
	case q.Account != "":
		if !c.hasOtherUsers() && c.supposed.suppose("no account", FactAccount) {
			return c.noAccountRefusal()
		}
		c.supposed.unknownUser = true
		s.login(user{name: q.Account}, credential{})
	case q.SignedIn || c.maySignIn() && c.supposed.suppose("signed in", FactSignIn):
		c.supposed.unknownUser = true
		c.leaveOpen(filter.Account)
		s.login(strictestUser(conf), credential{})
	}
	return nil
}

func (c *mockClient) noAccountRefusal() *Refusal {
	refused := signInRefusal(reasonCredentials, "there is no enabled Account "+c.q.Account)
	refused.Setting = "Account " + c.q.Account
	return refused
}

// hasOtherUsers reports whether a client without an Account can be signed in.
func (c *mockClient) hasOtherUsers() bool {
	auth := c.spec.Spec.GetAuthentication()
	return auth.GetDovecotSocket() != "" || auth.GetLdap() != nil || len(c.spec.Spec.GetProtocol().GetXclientNetworks()) > 0
}

func (c *mockClient) maySignIn() bool {
	return !c.q.Client.IsValid() && (c.hasOtherUsers() || len(c.v.deps.Directory.Config().Accounts()) > 0)
}

// strictestUser stands for any user. It has a sendAs list if some Account is limited by one.
func strictestUser(conf *directory.Configuration) user {
	u := user{name: "unknown"}
	for _, a := range conf.Accounts() {
		if list := a.Spec.GetSendAs(); len(list) > 0 && !slices.Contains(list, directory.AnySender) {
			u.sendAs = []string{"nobody@account.invalid"}
		}
	}
	return u
}

// rcpt allows for the rewrite rules that an open fact decides, which the session has left out.
func (c *mockClient) rcpt(s *session) *Refusal {
	refused := c.refusalOf(c.dialogue.Rcpt(c.q.Recipient))
	conf := c.v.deps.Directory.Config()
	rules := s.arrivalRules(conf)
	to, err := parseRecipient(c.q.Recipient)
	if rules == nil || err != nil {
		return refused
	}
	var ofSender, ofRecipient []string
	for _, rule := range rules.Apply(rewrite.Arrival, s.beforeContent(conf, s.env, to)).Open {
		if rule.ChangesSender() {
			ofSender = union(ofSender, c.supposed.factsOf(rule.Match)...)
		}
		if rule.ChangesRecipient(to) {
			ofRecipient = union(ofRecipient, c.supposed.factsOf(rule.Match)...)
		}
	}
	ofAddress := refused != nil && Obstacle{Refusal: *refused}.IsOfRecipient()
	if ofAddress && ofRecipient != nil && c.supposed.suppose("other recipient", ofRecipient...) {
		return nil
	}
	// The session makes no precheck while it cannot tell the sender, but a real client would leave it no doubt.
	if refused == nil && s.precheck == nil && ofSender != nil {
		mayFail := c.q.SenderMatters || c.v.deps.Precheck(s.env, c.q.Size).Recipient(to) != nil
		if mayFail && c.supposed.suppose("other sender", ofSender...) {
			return &Refusal{Reason: reasonPermanentFailure, Setting: settingPrecheck}
		}
	}
	return refused
}

// content takes the steps from DATA on. The question has no content, but may have its size.
func (c *mockClient) content(s *session) *Refusal {
	if err := s.CheckData(); err != nil {
		return refusalBy("", err)
	}
	if m := s.filter; m != nil {
		if err := m.denial(); err != nil {
			return refusalBy(m.setting(), err)
		}
		return droppedRefusal(m.setting(), reasonFilter)
	}
	if rule := c.refusingRule(s); rule != nil {
		return refusalBy("", ruleDenial(rule))
	}
	if err := s.checkRun.runStage(stageEnd, mail.Address{}); err != nil {
		return refusalBy("", err)
	}
	if check := c.supposed.discardedBy; check != "" {
		return droppedRefusal(check, reasonCheck)
	}
	return c.refusedElsewhere(s)
}

// refusingRule asks the refuse rules that MAIL and RCPT have left undecided.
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
		if verdict == filter.Yes || verdict == filter.Unknown && c.supposed.suppose(rule, c.supposed.factsOf(rule.Filter)...) {
			return rule
		}
	}
	return nil
}

// refusedElsewhere supposes the refusals of the settings that a rehearsal does not run.
func (c *mockClient) refusedElsewhere(s *session) *Refusal {
	spec, supposed := c.spec.Spec, c.supposed
	metered := slices.ContainsFunc(newRateLimits(spec.GetRateLimits()), func(l rateLimit) bool {
		return l.Refuses && (l.covers(s) || supposed.lacks(filter.Client) || supposed.unknownUser)
	})
	onFailure := spec.GetSenderAuthentication().GetOnFailure()
	enforces := onFailure == directoryv1.SenderFailure_SENDER_FAILURE_REFUSE || onFailure == directoryv1.SenderFailure_SENDER_FAILURE_QUARANTINE
	switch {
	case metered && supposed.suppose("rates", FactRates):
		return &Refusal{Setting: "rateLimits"}
	case enforces && s.client.isStranger() && s.authenticationStep(s.rules()) != nil && supposed.suppose("DMARC", FactDNS, FactContent):
		return &Refusal{Setting: "senderAuthentication"}
	case len(spec.GetMilters()) > 0 && supposed.suppose("milters", FactMilters):
		return &Refusal{Setting: "milters"}
	}
	return nil
}

func droppedRefusal(setting, reason string) *Refusal {
	return &Refusal{Reply: mail.Reply{Code: 250, Lines: []string{"the message is dropped"}}, Reason: reason, Setting: setting}
}

// refusalBy is a refusal that has not passed through the engine. An empty setting means that of the denial.
func refusalBy(setting string, err error) *Refusal {
	d, _ := errors.AsType[*denial](err)
	status := mail.Status{Class: uint16(d.EnhancedCode[0]), Subject: uint16(d.EnhancedCode[1]), Detail: uint16(d.EnhancedCode[2])}
	return &Refusal{Reply: mail.Reply{Code: d.Code, Status: status, Lines: []string{d.Message}}, Reason: d.reason, Setting: cmp.Or(setting, d.setting)}
}

// supposedPrecheck stands in for the precheck while a fact that it needs is open.
type supposedPrecheck struct {
	*suppositions
	fact string
}

func (f supposedPrecheck) Recipient(mail.Address) *mail.Outcome {
	if !f.suppose("precheck", f.fact) {
		return nil
	}
	return new(mail.Fail(mail.StatusNoPermission, supposedText))
}

func (supposedPrecheck) Oversize(mail.Address, int64) *mail.Outcome { return nil }
func (supposedPrecheck) Counts() bool                               { return false }
