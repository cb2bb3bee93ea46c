package vserver

import (
	"context"
	"time"

	"github.com/emersion/go-smtp"
	"go.uber.org/zap"

	"github.com/postroad/postroad/internal/pace"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/rewrite"
)

// mailCommand is the MAIL command that the entries of mailOrder are deciding on.
type mailCommand struct {
	from    string // as the client wrote it
	options *smtp.MailOptions

	sender       mail.Address
	senderParsed bool           // sender has the address
	usesPrimary  bool           // senders get their primary addresses
	filter       *messageFilter // takes the message before it drops or refuses it
}

// Mail opens a transaction.
func (s *session) Mail(from string, opts *smtp.MailOptions) error {
	r := s.rules()
	s.mail = mailCommand{from: from, options: opts}
	err := r.order.mail.decide(s, r)
	decided := s.mail
	s.mail = mailCommand{}
	if err == nil {
		return nil
	}
	if s.env != nil {
		s.Reset()
	}
	if decided.senderParsed {
		from = decided.sender.String()
	}
	if !decided.senderParsed || deniedFor(err, reasonRate) {
		return s.v.refuse(s.log, "smtp_mail_refused", err, zap.String("sender", from))
	}
	return s.v.refuse(s.log, "smtp_sender_refused", err, zap.String("sender", from))
}

func (s *session) needRoom(*rules) error {
	if s.v.deps.Full() {
		return denyNoRoom()
	}
	return nil
}

func (s *session) needSecondCopy(r *rules) error {
	if s.v.deps.Copies != nil && !s.v.deps.Copies(r.guid) {
		return denyNoSecondCopy()
	}
	return nil
}

// refuseWhilePaused is for requests of the mail API. An SMTP client that was connected before the pause may go on.
func (s *session) refuseWhilePaused(r *rules) error {
	if r.paused && !s.client.isNode && s.conn.Request() != nil {
		return denyPaused()
	}
	return nil
}

func (s *session) refuseWhileDrained(*rules) error {
	if !s.client.isNode && s.v.deps.isDrained() {
		return denyDrained()
	}
	return nil
}

// isNodeOrProvider reports whether the client has proven itself by a certificate, or was called by this node.
func (s *session) isNodeOrProvider() bool { return s.client.isNode || s.conn.Turned() }

func (s *session) requireTLS(r *rules) error {
	if r.tlsRequired && s.cipher == "" && !s.isNodeOrProvider() {
		return denyWithoutTLS()
	}
	return nil
}

func (s *session) requireSignIn(r *rules) error {
	if r.authRequired && s.client.account == "" && !s.isNodeOrProvider() {
		return denyWithoutAuth()
	}
	return nil
}

func (s *session) limitSessionSize(r *rules) error {
	isFull := r.maxSessionSize > 0 && s.acceptedOctets >= r.maxSessionSize
	if isFull && !s.isNodeOrProvider() {
		return denySessionFull()
	}
	return nil
}

func (s *session) readSender(*rules) error {
	sender, err := parseSender(s.mail.from)
	if err != nil {
		return denyBadAddress(mail.StatusBadSender)
	}
	s.mail.sender = sender
	s.mail.senderParsed = true
	return nil
}

// decideTrust finds out whether the client may relay by its address or its name. A node is known by
// its certificate, and its mail must not wait for DNS.
func (s *session) decideTrust(r *rules) error {
	s.trusted = false
	if !s.client.isNode {
		s.trusted, _ = r.relay.trusts(s.client)
	}
	s.completesHeader = !s.client.isNode && (s.client.account != "" || s.trusted)
	return nil
}

// strangerDelay is how long MAIL of a client from outside waits while the node is short
// of something.
const strangerDelay = 5 * time.Second

func (s *session) slowDownStrangers(*rules) error {
	s.delayIfStranger(s.conn.Context())
	return nil
}

func (s *session) delayIfStranger(ctx context.Context) {
	if s.client.isStranger() && !s.trusted && s.v.deps.Slow() {
		pace.Sleep(ctx, strangerDelay)
	}
}

// filterSender passes the mail of a node, which has asked about its own client's sender already.
func (s *session) filterSender(r *rules) error {
	if s.client.isNode {
		return nil
	}
	var binding string
	if len(r.filters.unfiltered) > 0 {
		binding = s.v.bindingAt(s.conn.LocalAddr())
	}
	filter, err := r.filters.match(s.v.deps.Directory, s.mail.sender, binding)
	if err != nil {
		return denyDirectoryDown(err)
	}
	if filter != nil && !filter.needsContent() {
		return filter.denial()
	}
	s.mail.filter = filter
	return nil
}

func (s *session) refuseOwnDomains(r *rules) error {
	if s.client.isStranger() && r.forgesOwnDomain(s.v.deps.Directory.Config(), s.client, s.mail.sender) {
		return denyOwnDomain(s.mail.sender)
	}
	return nil
}

func (s *session) refuseNullMX(r *rules) error {
	if !s.client.isStranger() || s.conn.Turned() {
		return nil
	}
	if r.senderHasNullMX(s.conn.Context(), s.v.deps.Resolver, s.client, s.mail.sender) {
		return denyNullMX(s.mail.sender)
	}
	return nil
}

// requireOwnSender refuses a sender address that the signed-in user may not use.
func (s *session) requireOwnSender(r *rules) error {
	if s.client.isNode || s.client.account == "" {
		return nil
	}
	account, ok := s.v.deps.Directory.Config().Account(s.client.account)
	if ok && s.credential.account != nil {
		s.user = userOf(account) // sendAs may have changed
	}
	sender := s.mail.sender
	may, err := r.maySendAs(s.v.deps.Directory, s.user, sender)
	switch {
	case err != nil:
		return denyDirectoryDown(err)
	case may:
		return s.requireOwnRewrites(r, sender, rewrite.Sender, sender)
	case r.strict:
		err = denySendAsStrict(s.user, sender, "envelope sender")
	default:
		err = denySendAs(s.user.name, sender)
	}
	return bySetting(r.sendAsSetting(s.user), err)
}

func (s *session) usePrimaryAddress(r *rules) (err error) {
	s.mail.usesPrimary = r.sender.usePrimaryAddress && s.completesHeader
	if !s.mail.usesPrimary {
		return nil
	}
	s.mail.sender, err = primaryOf(s.v.deps.Directory, s.mail.sender, s.mail.options.UTF8)
	if err != nil {
		return denyDirectoryDown(err)
	}
	return nil
}

// openTransaction makes the envelope, which the entries after it need.
func (s *session) openTransaction(r *rules) error {
	s.openedWith = r
	s.env = s.newEnvelope(s.mail.sender, s.mail.options)
	s.protocolName = s.conn.Protocol(s.mail.options.UTF8)
	s.filter = s.mail.filter
	s.usesPrimary = s.mail.usesPrimary
	s.ruleRun = nil
	return nil
}

// limitMessageRate reserves the message with the recipients that it has so far.
func (s *session) limitMessageRate(r *rules) error { return s.reserveRate(r, len(s.env.Recipients)) }

func (s *session) beginPrecheck(*rules) error {
	if s.v.deps.Precheck == nil || s.client.isNode {
		return nil
	}
	if e := s.expectedEnvelope(); e != nil {
		s.precheck = s.v.deps.Precheck(e, s.mail.options.Size)
	}
	return nil
}

func (s *session) lookUpClientName(r *rules) error {
	if r.reverseLookup && !s.client.isNode {
		s.hostName, _ = s.client.host.name()
	}
	return nil
}

// beginBlockListSearch asks the lists once for each connection. Their answers come while the client sends RCPT.
func (s *session) beginBlockListSearch(r *rules) error {
	if s.listSearch != nil || s.trusted || s.conn.Turned() {
		return nil
	}
	if r.blockLists.appliesTo(s.client) {
		s.listSearch = r.blockLists.search(s.conn.Context(), s.v.deps.Resolver, s.client.ip, s.log)
	}
	return nil
}
