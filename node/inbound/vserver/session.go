package vserver

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/emersion/go-smtp"
	"go.uber.org/zap"

	"github.com/postroad/postroad/internal/budget"
	"github.com/postroad/postroad/internal/pace"
	"github.com/postroad/postroad/node/border/milter"
	"github.com/postroad/postroad/node/inbound/smtpd"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/codec"
	"github.com/postroad/postroad/node/mail/rewrite"
	"github.com/postroad/postroad/store/directory"
)

// session is one client of a virtual server.
type session struct {
	v    *virtual
	conn *smtpd.Conn
	log  *zap.Logger

	client     client
	user       user // of client.account
	credential credential
	tried      string    // the name in the last attempt to sign in, for the record of a refusal
	refusedBy  string    // the check that has refused the last command, for the same record
	node       mail.GUID // zero for who is no node
	cipher     string    // of the TLS connection, for the trace header
	// hostName is the verified name of the client's address, if it is to be told.
	hostName string
	octets   int64 // of accepted messages

	passport *codec.Passport
	env      *mail.Envelope // between MAIL and the end of the content
	ended    *mail.Envelope // env from Reset until the reply to the content, which may be a refusal
	forecast Forecast       // nil: none
	oversize oversizeGuard
	primary  bool // senders get their primary addresses
	with     string
	complete bool
	trusted  bool           // may relay by where it is
	filter   *messageFilter // that the sender was caught by
	listing  *listing       // the search in block lists; nil: none
	lowered  bool           // it got another priority than it asked for
	spared   bool           // the dry runs of the transaction were counted
	metering *metering      // nil: no rate limit has met the transaction

	screening  *screening       // nil: no mail rule can refuse the transaction
	inspection *inspection      // nil: the transaction meets no checks
	allowed    smtpd.Allowances // that the header has needed

	memory     *budget.Claim // nil: the transaction has needed little memory
	paidGroups int           // of recipients

	batch   Batch // nil until a node sends a message
	batched bool  // the batch has the last message

	milters   *milter.Session  // nil: the transaction meets none
	removed   []mail.Recipient // by them
	certified *certified       // for them; nil: not verified yet
}

func newSession(v *virtual, c *smtpd.Conn) *session {
	s := &session{v: v, conn: c, client: v.clientOf(c)}
	s.log = v.log.With(zap.Stringer("client", c.RemoteAddr()))
	if state, ok := c.TLSConnectionState(); ok {
		s.cipher = strings.ReplaceAll(tls.VersionName(state.Version), " ", "") + " " + tls.CipherSuiteName(state.CipherSuite)
	}
	if name := c.Forwarded().Login; name != "" {
		if account, ok := v.deps.Directory.Config().Account(name); ok {
			s.loginAs(account)
		} else {
			s.login(user{name: name}, credential{})
		}
	}
	return s
}

// rules are those of now, so that a change applies to open connections too.
func (s *session) rules() *rules { return s.v.rules.Load() }

// Mail opens a transaction.
func (s *session) Mail(from string, opts *smtp.MailOptions) error {
	r := s.rules()
	if err := s.mayMail(r); err != nil {
		return s.v.refuse(s.log, "smtp_mail_refused", err, zap.String("sender", from))
	}
	sender, err := parseSender(from)
	if err != nil {
		return s.v.refuse(s.log, "smtp_mail_refused", badAddress(mail.StatusBadSender), zap.String("sender", from))
	}
	s.trusted = false
	if !s.client.node { // a node is known by its certificate, and its mail must not wait for DNS
		s.trusted, _ = r.relay.trusts(s.client)
	}
	s.slow(s.conn.Context())
	filter, err := s.maySend(r, sender)
	if err != nil {
		return s.v.refuse(s.log, "smtp_sender_refused", err, zap.Stringer("sender", sender))
	}
	s.complete = !s.client.node && (s.client.account != "" || s.trusted)
	if s.primary = r.sender.primary && s.complete; s.primary {
		if sender, err = primaryOf(s.v.deps.Directory, sender, opts.UTF8); err != nil {
			return s.v.refuse(s.log, "smtp_sender_refused", directoryDown(err), zap.Stringer("sender", sender))
		}
	}
	s.filter, s.env = filter, s.envelope(sender, opts)
	if err := s.screenMail(r); err != nil {
		s.Reset()
		return s.v.refuse(s.log, "smtp_sender_refused", err, zap.Stringer("sender", sender))
	}
	if err := s.withinRate(r, 0); err != nil {
		s.Reset()
		return s.v.refuse(s.log, "smtp_mail_refused", err, zap.Stringer("sender", sender))
	}
	if foresee := s.v.deps.Precheck; foresee != nil && !s.client.node {
		if e := s.expectedEnvelope(); e != nil {
			s.forecast = foresee(e, opts.Size)
		}
	}
	if r.reverse && !s.client.node {
		s.hostName, _ = s.client.host.name()
	}
	s.beginInspection(r, opts.Size)
	s.with = s.conn.Protocol(opts.UTF8)
	if !s.trusted && !s.conn.Turned() && r.lists.concern(s.client) && s.listing == nil {
		s.listing = r.lists.search(s.conn.Context(), s.v.deps.Resolver, s.client.ip, s.log)
	}
	if err := s.milterMail(r, opts); err != nil {
		s.Reset()
		return s.v.refuse(s.log, "smtp_sender_refused", err, zap.Stringer("sender", sender))
	}
	return nil
}

// mayMail is about the client and the state of this node.
func (s *session) mayMail(r *rules) error {
	switch {
	case s.v.deps.Full():
		return noRoom()
	case s.v.deps.Copies != nil && !s.v.deps.Copies(r.guid):
		return noSecondCopy()
	case s.client.node:
		return nil
	case r.paused && s.conn.Request() != nil:
		return paused()
	case s.v.deps.drained():
		return drained()
	case s.conn.Turned():
		return nil // the provider; who it is was settled when it was called
	case r.tlsRequired && s.cipher == "":
		return needTLS()
	case r.authRequired && s.client.account == "":
		return needAuth()
	case r.maxSessionSize > 0 && s.octets >= r.maxSessionSize:
		return sessionFull()
	}
	return nil
}

// maySend is about the sender. A node has asked its own client already. The
// filter is one that takes the message before it drops or refuses it.
func (s *session) maySend(r *rules, sender mail.Address) (*messageFilter, error) {
	if s.client.node {
		return nil, nil
	}
	conf := s.v.deps.Directory.Config()
	var binding string
	if len(r.filters.unfiltered) > 0 {
		binding = s.v.bindingAt(s.conn.LocalAddr())
	}
	filter, err := r.filters.match(s.v.deps.Directory, sender, binding)
	if err != nil {
		return nil, directoryDown(err)
	}
	if filter != nil && !filter.takes() {
		return nil, filter.verdict()
	}
	if s.client.account == "" {
		if r.forged(conf, s.client, sender) {
			return nil, ownDomain(sender)
		}
		if !s.conn.Turned() && r.unreachable(s.conn.Context(), s.v.deps.Resolver, s.client, sender) {
			return nil, takesNoMail(sender)
		}
		return filter, nil
	}
	if account, ok := conf.Account(s.client.account); ok && s.credential.account != nil {
		s.user = userOf(account) // sendAs may have changed
	}
	may, err := r.maySendAs(s.v.deps.Directory, s.user, sender)
	if err != nil {
		return nil, directoryDown(err)
	}
	if !may && r.strict {
		return nil, notYours(s.user, sender, "envelope sender")
	}
	if !may {
		return nil, senderNotYours(s.user.name, sender)
	}
	return filter, s.mayBecome(r, sender, rewrite.Sender, sender)
}

func (s *session) Rcpt(to string, opts *smtp.RcptOptions) error {
	r := s.rules()
	a, err := parseRecipient(to)
	if err != nil {
		return s.v.refuse(s.log, "smtp_recipient_refused", badAddress(mail.StatusBadSyntax), zap.String("recipient", to))
	}
	original := ""
	if s.isOwnLiteral(a.Domain) {
		a.Domain, original = s.v.deps.Directory.Config().FirstDomain(), mail.OriginalRecipient("rfc822", to)
	}
	expected, err := a, s.serves(r, a)
	if err == nil {
		expected, err = s.acceptRewritten(r, a)
	}
	if err == nil {
		err = r.acceptRouting(s.v.deps.Directory, s.client, a)
	}
	if err == nil {
		err = s.listed(r, a)
	}
	if err == nil {
		err = s.screenRcpt(a)
	}
	if err == nil {
		err = s.precheckRecipient(r, expected)
	}
	if err == nil && a.Domain != "" { // the postmaster is there to hear of mistakes
		err = s.inspection.run(stageRcpt, a)
	}
	if err == nil {
		err = s.roomForRecipient()
	}
	if err == nil {
		err = s.withinRate(r, len(s.env.Recipients)+1)
	}
	rcpt := mail.Recipient{Address: a, Original: original, Notify: notify(opts.Notify), OriginalTo: s.conn.OriginalTo()}
	if given := s.conn.OriginalRecipient(); given != "" {
		rcpt.Original = given
	}
	if err = s.milterRcpt(rcpt, err); err != nil {
		s.v.refuse(s.log, "smtp_recipient_refused", err, zap.Stringer("sender", s.env.From), zap.Stringer("recipient", a))
		s.tarpit(r, err)
		return err
	}
	s.env.Recipients = append(s.env.Recipients, rcpt)
	s.oversize.recipients = append(s.oversize.recipients, expected)
	return nil
}

// precheckRecipient refuses a recipient whose mail could only be returned: the client tells its
// sender, and nobody's forged sender gets a report. A node before has asked already;
// what has come so far is not refused for what has changed since.
func (s *session) precheckRecipient(r *rules, a mail.Address) error {
	if s.forecast == nil {
		return nil
	}
	o := s.forecast.Recipient(a)
	if o == nil || o.Result != mail.Failed || o.Status == mail.StatusUnknownUser && r.recipient.unknown {
		return nil
	}
	return foreseen(*o)
}

// listed refuses a recipient to a client that is on a block list. The postmaster is
// there to hear of mistakes (RFC 5321 section 4.5.1).
func (s *session) listed(r *rules, a mail.Address) error {
	if s.listing == nil || isPostmaster(a) {
		return nil
	}
	if exempt, err := r.lists.exemptRecipients.covers(s.v.deps.Directory, a); err != nil {
		return directoryDown(err)
	} else if exempt {
		return nil
	}
	hit, dry := s.listing.first()
	if !s.spared {
		s.spared = true
		for _, l := range dry {
			s.v.metrics.refused.WithLabelValues(s.v.name, reasonBlockListDry).Inc()
			s.log.Info("block_list_would_refuse", zap.String("zone", l.zone))
		}
	}
	if hit == nil {
		hit = s.v.supposed.listing(r.lists.lists)
	}
	if hit == nil {
		return nil
	}
	return blocked(hit.text(s.client.ip))
}

// slowFor is how long MAIL of a client from outside waits while the node is short
// of something.
const slowFor = 5 * time.Second

func (s *session) slow(ctx context.Context) {
	if s.client.stranger() && !s.trusted && s.v.deps.Slow() {
		pace.Sleep(ctx, slowFor)
	}
}

// tarpit holds back the answer to a guess.
func (s *session) tarpit(r *rules, err error) {
	if r.recipient.tarpit <= 0 || !s.client.stranger() || s.trusted {
		return
	}
	if d, ok := errors.AsType[*denial](err); ok && d.Code/100 == 5 {
		pace.Sleep(s.conn.Context(), r.recipient.tarpit)
	}
}

// Data hands the message to the Submitter; its nil is this node's promise.
func (s *session) Data(content io.Reader) error {
	err := s.take(content)
	if err == nil {
		s.recordSender()
	}
	return err
}

func (s *session) take(content io.Reader) error {
	if s.filter != nil {
		return s.filtered(content)
	}
	r := s.rules()
	if err := s.withinRate(r, len(s.env.Recipients)); err != nil {
		return s.refuseMessage(err)
	}
	if err := s.CheckData(); err != nil {
		return err
	}
	content = s.oversize.guard(content, s.forecast)
	sub := &mail.Submission{
		Envelope: s.env,
		By:       r.fqdn,
		With:     s.with,
		Cipher:   s.cipher,
		HostName: s.hostName,
		HopLimit: r.hopCount,
		MaxSize:  s.MaxMessageSize(),
		Complete: s.complete,
		// A scanner or a provider brings other people's mail, whose signature may cover the field.
		Original: s.complete && !s.env.Scanned && !s.conn.Turned(),
	}
	if s.client.node {
		sub.HopLimit = directory.MaxHopCount
	}
	if s.allowed = 0; (r.old.GetSenderDomain() != "" || r.old.GetRecipientDomain() != "") && !s.client.node {
		content = s.withDomains(content, r.old)
		sub.MaxSize = 0 // the engine counts what the client sends
	}
	checks := s.checks(r)
	judgesAuthors := r.strict && s.client.account != "" && !s.client.node
	if judgesAuthors || len(checks) > 0 {
		content = s.withHeaderMemory(content)
	}
	if judgesAuthors {
		var err error
		if content, err = s.ownAuthors(r, content); err != nil {
			return s.refuseMessage(err)
		}
	}
	named := r.names.concern(s.client, s.trusted)
	if named || s.primary || len(checks) > 0 {
		// Limits are for what the client sends, which the engine counts; what is rewritten comes on top.
		content, sub.MaxSize = measured{content, &s.env.SentSize}, 0
	}
	if len(checks) > 0 {
		d, err := s.checked(checks, sub, content)
		if errors.Is(err, errDiscarded) {
			s.octets += s.env.Size
			return nil
		}
		if err != nil {
			return s.refuseMessage(err)
		}
		defer d.Close()
		content = d.Reader()
	} else {
		content = s.rewritten(r, content)
	}
	s.holdAboveRate()
	if err := s.submitRest(sub, content); err != nil {
		return s.refuseMessage(err)
	}
	s.settleRate(true)
	s.countAllowances()
	s.octets += s.env.Size
	return nil
}

// rewritten is content with primary addresses and display names, where they are wanted.
func (s *session) rewritten(r *rules, content io.Reader) io.Reader {
	if s.primary {
		content = s.withPrimary(content)
	}
	if r.names.concern(s.client, s.trusted) {
		content = r.names.fields(s.client, s.trusted).resolveNames(content, s.nameOf)
	}
	return content
}

func (s *session) refuseMessage(err error) error {
	return s.v.refuse(s.log, "smtp_message_refused", answered(err), zap.Stringer("sender", s.env.From),
		zap.Int("recipients", len(s.env.Recipients)))
}

// measured adds what is read to n.
type measured struct {
	r io.Reader
	n *int64
}

func (c measured) Read(p []byte) (int, error) {
	n, err := c.r.Read(p)
	*c.n += int64(n)
	return n, err
}

// filtered ends a message that a filter has caught.
func (s *session) filtered(content io.Reader) error {
	m := s.filter
	s.env.ID, s.env.Received = newID(), time.Now().UTC()
	content, err := s.noteMessageID(content)
	if err != nil {
		return err
	}
	if m.archive {
		if err := s.v.deps.Archive(s.env, "message filter "+m.name, content); err != nil {
			s.log.Error("filtered_message_not_kept", zap.String("filter", m.name), zap.Error(err))
			return err // 451: what shall be kept is not lost
		}
	} else if _, err := io.Copy(io.Discard, content); err != nil {
		return err
	}
	fields := []zap.Field{zap.String("filter", m.name), zap.Stringer("sender", s.env.From), zap.Bool("archived", m.archive)}
	if err := m.verdict(); err != nil {
		return s.v.refuse(s.log, "smtp_message_filtered", err, fields...)
	}
	s.env.Origin = s.env.ID
	if err := s.v.deps.NoteDiscarded(s.env, s.env.Recipients, "dropped by message filter "+m.name, nil); err != nil {
		return s.refuseMessage(notNoted(err))
	}
	s.v.metrics.refused.WithLabelValues(s.v.name, reasonFilter).Inc()
	s.log.Info("smtp_message_filtered", append(fields, zap.String("reason", reasonFilter), zap.Bool("silently", true))...)
	s.trackDropped("dropped by message filter " + m.name + "; the client was told 250")
	return nil
}

func newID() mail.ID {
	var random [10]byte
	rand.Read(random[:]) // never fails, see crypto/rand
	return mail.NewID(time.Now(), random)
}

// nameOf is the display name of a recipient of the directory. A directory that
// does not answer costs the name, not the message.
func (s *session) nameOf(a mail.Address) string {
	o, _, err := owner(s.v.deps.Directory, a)
	if err != nil {
		return ""
	}
	return o.GetRecipient().GetDisplayName()
}

// DataReply has the wording of Exchange 2000, with the ID under which this node tracks the message.
func (s *session) DataReply() (smtp.EnhancedCode, string) {
	if q := s.conn.Request(); q != nil {
		q.ID = s.env.ID
	}
	id := s.env.MessageID
	if id == "" {
		id = s.env.ID.String() + "@" + s.rules().fqdn
	}
	text := "<" + id + "> [InternalId=" + s.env.ID.String() + "] Queued mail for delivery"
	if s.lowered {
		// RFC 6710 section 9: the code for another priority than was asked for, and which.
		return smtp.EnhancedCode{2, 3, 6}, fmt.Sprintf("%d is the new priority. %s", s.env.MTPriority, text)
	}
	return smtp.EnhancedCode{2, 6, 0}, text
}

// MaxMessageSize in octets. What one node has accepted no other refuses for
// its size.
func (s *session) MaxMessageSize() int64 {
	if s.client.node {
		return 0
	}
	return s.rules().maxMessageSize
}

// MaxRecipients returns the virtual server's limit. For a client that is not a node, the
// organisation's limit applies too. A client that hears of the limit at RCPT sends the rest in
// another transaction (RFC 5321 section 4.5.3.1.10) instead of getting a bounce.
func (s *session) MaxRecipients() int {
	r := s.rules()
	if s.client.node || s.forecast != nil && s.forecast.Counts() {
		return r.maxRecipients
	}
	return min(r.maxRecipients, r.senderRecipients)
}

// AcceptsPassport says that the client is a node.
func (s *session) AcceptsPassport() bool { return s.client.node }

// Passport takes what the next message carries through the organisation.
func (s *session) Passport(value string) error {
	p, err := codec.DecodePassport(value)
	if err != nil {
		s.log.Warn("smtp_passport_unreadable", zap.String("node", s.node.String()), zap.Error(err))
		return badPassport()
	}
	s.passport, s.client.revision = &p, p.Revision
	return nil
}

// Reset ends a transaction.
func (s *session) Reset() {
	s.batched, s.inspection = false, nil
	s.settleRate(false)
	s.releaseMemory()
	s.ended, s.oversize = s.env, oversizeGuard{recipients: s.oversize.recipients[:0]}
	s.env, s.passport, s.client.revision, s.filter, s.spared, s.forecast = nil, nil, 0, nil, false, nil
	if s.removed = nil; s.milters != nil {
		s.milters.Reset()
	}
}

func (s *session) Logout() error {
	if s.batch != nil {
		s.batch.Discard()
	}
	s.settleRate(false)
	s.releaseMemory()
	s.closeMilters()
	return nil
}
