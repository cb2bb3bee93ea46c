package vserver

import (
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
	"github.com/postroad/postroad/node/border/milter"
	"github.com/postroad/postroad/node/inbound/smtpd"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/codec"
	"github.com/postroad/postroad/store/directory"
)

// session is one client of a virtual server.
type session struct {
	v    *virtual
	conn *smtpd.Conn
	log  *zap.Logger

	client        client
	user          user // of client.account
	credential    credential
	attemptedName string    // the name in the last attempt to sign in, for the record of a refusal
	node          mail.GUID // zero for who is no node
	cipher        string    // of the TLS connection, for the trace header
	// hostName is the verified name of the client's address, if it is to be told.
	hostName       string
	acceptedOctets int64 // of accepted messages

	// These hold a command only while its entries decide on it.
	mail mailCommand
	rcpt rcptCommand

	openedWith *rules // the rules at MAIL

	passport        *codec.Passport
	env             *mail.Envelope // between MAIL and the end of the content
	endedEnv        *mail.Envelope // env from Reset until the reply to the content, which may be a refusal
	precheck        Precheck       // nil: none
	oversize        oversizeGuard
	usesPrimary     bool // senders get their primary addresses
	protocolName    string
	completesHeader bool
	trusted         bool           // may relay by where it is
	filter          *messageFilter // that the sender was caught by
	listSearch      *listSearch    // the search in block lists; nil: none
	priorityLowered bool           // it got another priority than it asked for
	dryListsLogged  bool           // the dry runs of the transaction were counted
	metering        *metering      // nil: no rate limit has met the transaction

	ruleRun          *ruleRun         // nil: no mail rule can refuse the transaction
	checkRun         *checkRun        // nil: the transaction meets no checks
	headerAllowances smtpd.Allowances // that the header has needed

	memory     *budget.Claim // nil: the transaction has needed little memory
	paidGroups int           // of recipients

	batch   Batch // nil until a node sends a message
	batched bool  // the batch has the last message

	milters          *milter.Session   // nil: the transaction meets none
	removedByMilters []mail.Recipient  // by them
	certNames        *certificateNames // for them; nil: not verified yet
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

// CheckData implements smtpd.DataChecker.
func (s *session) CheckData() error {
	r := s.rules()
	if err := s.order(r).data.decide(s, r); err != nil {
		return s.refuseMessage(err)
	}
	return nil
}

// Data hands the message to the Submitter; its nil is this node's promise.
func (s *session) Data(content io.Reader) error {
	err := s.receive(content)
	if err == nil {
		s.recordSender()
	}
	return err
}

func (s *session) receive(content io.Reader) error {
	if s.filter != nil {
		return s.receiveFiltered(content)
	}
	r := s.rules()
	if err := s.order(r).content.decide(s, r); err != nil {
		return s.refuseMessage(err)
	}
	content = s.oversize.wrap(content, s.precheck)
	sub := &mail.Submission{
		Envelope: s.env,
		By:       r.fqdn,
		With:     s.protocolName,
		Cipher:   s.cipher,
		HostName: s.hostName,
		HopLimit: r.hopCount,
		MaxSize:  s.MaxMessageSize(),
		Complete: s.completesHeader,
		// A scanner or a provider brings other people's mail, whose signature may cover the field.
		Original: s.completesHeader && !s.env.Scanned && !s.conn.Turned(),
	}
	if s.client.isNode {
		sub.HopLimit = directory.MaxHopCount
	}
	if s.headerAllowances = 0; (r.oldDevices.GetSenderDomain() != "" || r.oldDevices.GetRecipientDomain() != "") && !s.client.isNode {
		content = s.withDomains(content, r.oldDevices)
		sub.MaxSize = 0 // the engine counts what the client sends
	}
	steps := s.contentSteps(r)
	judgesAuthors := r.strict && s.client.account != "" && !s.client.isNode
	if judgesAuthors || len(steps) > 0 {
		content = s.withHeaderMemory(content)
	}
	if judgesAuthors {
		var err error
		if content, err = s.requireOwnAuthors(r, content); err != nil {
			return s.refuseMessage(bySetting("security", err))
		}
	}
	named := r.displayNames.appliesTo(s.client, s.trusted)
	if named || s.usesPrimary || len(steps) > 0 {
		// Limits are for what the client sends, which the engine counts; what is rewritten comes on top.
		content, sub.MaxSize = countingReader{content, &s.env.SentSize}, 0
	}
	if len(steps) > 0 {
		d, err := s.runContentSteps(steps, sub, content)
		if errors.Is(err, errDiscarded) {
			s.acceptedOctets += s.env.Size
			return nil
		}
		if err != nil {
			return s.refuseMessage(err)
		}
		defer d.Close()
		content = d.Reader()
	} else {
		content = s.withDirectoryNames(r, content)
	}
	s.holdAboveRate()
	if err := s.submitRemaining(sub, content); err != nil {
		return s.refuseMessage(err)
	}
	s.settleRate(true)
	s.countAllowances()
	s.acceptedOctets += s.env.Size
	return nil
}

// withDirectoryNames is content with primary addresses and display names, where they are wanted.
func (s *session) withDirectoryNames(r *rules, content io.Reader) io.Reader {
	if s.usesPrimary {
		content = s.withPrimary(content)
	}
	if r.displayNames.appliesTo(s.client, s.trusted) {
		content = r.displayNames.forClient(s.client, s.trusted).resolveNames(content, s.displayNameOf)
	}
	return content
}

func (s *session) refuseMessage(err error) error {
	return s.v.refuse(s.log, "smtp_message_refused", submitDenial(err), zap.Stringer("sender", s.env.From),
		zap.Int("recipients", len(s.env.Recipients)))
}

// countingReader adds what is read to n.
type countingReader struct {
	r io.Reader
	n *int64
}

func (c countingReader) Read(p []byte) (int, error) {
	n, err := c.r.Read(p)
	*c.n += int64(n)
	return n, err
}

// receiveFiltered ends a message that a filter has caught.
func (s *session) receiveFiltered(content io.Reader) error {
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
	if err := m.denial(); err != nil {
		return s.v.refuse(s.log, "smtp_message_filtered", err, fields...)
	}
	s.env.Origin = s.env.ID
	if err := s.v.deps.NoteDiscarded(s.env, s.env.Recipients, "dropped by message filter "+m.name, nil); err != nil {
		return s.refuseMessage(denyEventsNotStored(err))
	}
	s.v.metrics.refused.WithLabelValues(s.v.name, reasonFilter).Inc()
	s.log.Info("smtp_message_filtered", append(fields, zap.String("reason", reasonFilter), zap.String("setting", m.setting()), zap.Bool("silently", true))...)
	s.trackDropped(m.setting(), "dropped by message filter "+m.name+"; the client was told 250")
	return nil
}

func newID() mail.ID {
	var random [10]byte
	rand.Read(random[:]) // never fails, see crypto/rand
	return mail.NewID(time.Now(), random)
}

// displayNameOf is the display name of a recipient of the directory. A directory that
// does not answer costs the name, not the message.
func (s *session) displayNameOf(a mail.Address) string {
	o, _, err := holderOf(s.v.deps.Directory, a)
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
	if s.priorityLowered {
		// RFC 6710 section 9: the code for another priority than was asked for, and which.
		return smtp.EnhancedCode{2, 3, 6}, fmt.Sprintf("%d is the new priority. %s", s.env.MTPriority, text)
	}
	return smtp.EnhancedCode{2, 6, 0}, text
}

// MaxMessageSize in octets. What one node has accepted no other refuses for
// its size.
func (s *session) MaxMessageSize() int64 {
	if s.client.isNode {
		return 0
	}
	return s.rules().maxMessageSize
}

// MaxRecipients returns the virtual server's limit. For a client that is not a node, the
// organisation's limit applies too. A client that hears of the limit at RCPT sends the rest in
// another transaction (RFC 5321 section 4.5.3.1.10) instead of getting a bounce.
func (s *session) MaxRecipients() int {
	r := s.rules()
	if s.client.isNode || s.precheck != nil && s.precheck.Counts() {
		return r.maxRecipients
	}
	return min(r.maxRecipients, r.organizationMaxRecipients)
}

// AcceptsPassport says that the client is a node.
func (s *session) AcceptsPassport() bool { return s.client.isNode }

// Passport takes what the next message carries through the organisation.
func (s *session) Passport(value string) error {
	p, err := codec.DecodePassport(value)
	if err != nil {
		s.log.Warn("smtp_passport_unreadable", zap.String("node", s.node.String()), zap.Error(err))
		return denyBadPassport()
	}
	s.passport, s.client.revision = &p, p.Revision
	return nil
}

// Reset ends a transaction.
func (s *session) Reset() {
	s.batched, s.checkRun = false, nil
	s.openedWith = nil
	s.settleRate(false)
	s.releaseMemory()
	s.endedEnv, s.oversize = s.env, oversizeGuard{recipients: s.oversize.recipients[:0]}
	s.env, s.passport, s.client.revision, s.filter, s.dryListsLogged, s.precheck = nil, nil, 0, nil, false, nil
	if s.removedByMilters = nil; s.milters != nil {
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
