package vserver

import (
	"context"
	"slices"
	"time"

	"github.com/emersion/go-smtp"
	"go.uber.org/zap"

	"github.com/postroad/postroad/internal/pace"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/rewrite"
	"github.com/postroad/postroad/store/directory"
)

// This file answers the MAIL command. Each method with a *rules parameter is an entry of mailOrder in order.go. It
// returns nil to pass the command on to the next entry, or the refusal. Some entries never refuse, and only prepare the
// transaction for later ones.
//
// A node is another server of this cluster that has signed in with its certificate. A stranger is a client that is
// neither a node nor signed in as a user. A trusted client may relay because of its address or host name. A turned
// connection is one that this node opened to fetch mail from a provider (ATRN).

// mailCommand is the MAIL command that the entries of mailOrder are deciding on.
type mailCommand struct {
	// from is the sender as the client wrote it.
	from    string
	options *smtp.MailOptions

	sender mail.Address
	// senderParsed is true once sender is set. The zero sender is valid, since it is the null sender of bounces.
	senderParsed bool
	// completes is true if the setting completeAddresses applies to the client.
	completes bool
	// usesPrimary is true if an alias of the sender's mailbox is replaced by its primary address.
	usesPrimary bool
	// filter is the message filter that has caught the sender but acts only after the content, or nil.
	filter *messageFilter
}

// Mail opens a transaction if all entries of mailOrder pass. Otherwise it undoes what the entries have begun, and logs
// the refusal. The log event tells a refusal of the sender from a refusal that would have met any sender.
func (s *session) Mail(from string, opts *smtp.MailOptions) error {
	r := s.rules()
	s.mail = mailCommand{from: from, options: opts}
	err := r.order.mail.decide(s, r)
	decided := s.mail
	s.mail = mailCommand{}
	if err == nil {
		s.noteSender(from, opts.Size)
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

// needRoom defers mail while the node is short of disk space, memory or room in its queues.
func (s *session) needRoom(*rules) error {
	if s.v.deps.Full() {
		if s.v.deps.Transfers != nil {
			s.v.deps.Transfers.DropParts()
		}
		return denyNoRoom()
	}
	return nil
}

// needRoomIfBlocked defers a blocked client before all others. A node or a scanner only passes such mail on, and deferring it
// could delay their other mail.
func (s *session) needRoomIfBlocked(*rules) error {
	if defers := s.v.deps.DefersBlocked; defers != nil && !s.env.HasEntered() && defers(s.env) {
		return denyNoRoom()
	}
	return nil
}

// needSecondCopy defers mail if the virtual server requires a copy of each message on another node, and no node can
// store one.
func (s *session) needSecondCopy(r *rules) error {
	if s.v.deps.Copies != nil && !s.v.deps.Copies(r.guid) {
		return denyNoSecondCopy()
	}
	return nil
}

// refuseWhilePaused refuses requests of the mail API while the virtual server is paused. An SMTP client that connected
// before the pause may go on.
func (s *session) refuseWhilePaused(r *rules) error {
	if r.paused && !s.client.isNode && s.conn.Request() != nil {
		return denyPaused()
	}
	return nil
}

// refuseWhileDrained refuses all clients except nodes while an administrator has drained this node.
func (s *session) refuseWhileDrained(*rules) error {
	if !s.client.isNode && s.v.deps.isDrained() {
		return denyDrained()
	}
	return nil
}

// isNodeOrProvider reports whether the client is a node or the provider on a turned connection. The demands for TLS and
// AUTH and the limit of a session's size apply to neither.
func (s *session) isNodeOrProvider() bool { return s.client.isNode || s.conn.Turned() }

// requireTLS applies the setting tls.required.
func (s *session) requireTLS(r *rules) error {
	if r.tlsRequired && s.cipher == "" && !s.isNodeOrProvider() {
		return denyWithoutTLS()
	}
	return nil
}

// requireSignIn applies the setting authentication.required.
func (s *session) requireSignIn(r *rules) error {
	if r.authRequired && s.client.account == "" && !s.isNodeOrProvider() {
		return denyWithoutAuth()
	}
	return nil
}

// limitSessionSize refuses a further message once the accepted messages of this session have reached
// limits.maxSessionSize.
func (s *session) limitSessionSize(r *rules) error {
	isFull := r.maxSessionSize > 0 && s.acceptedOctets >= r.maxSessionSize
	if isFull && !s.isNodeOrProvider() {
		return denySessionFull()
	}
	return nil
}

// readSender parses the sender's address for the later entries, and refuses bad syntax.
func (s *session) readSender(*rules) error {
	sender, err := parseSender(s.mail.from)
	if err != nil {
		return denyBadAddress(mail.StatusBadSender)
	}
	s.mail.sender = sender
	s.mail.senderParsed = true
	return nil
}

// decideTrust records whether the client is trusted, and whether missing header fields will be added to its message,
// which is done for users and trusted clients. A node is not looked up: it is known by its certificate, and its mail
// must not wait for DNS. A failed lookup leaves the client untrusted.
func (s *session) decideTrust(r *rules) error {
	s.trusted, s.trustUnknown = false, nil
	if !s.client.isNode {
		s.trusted, s.trustUnknown = r.relay.trusts(s.client)
	}
	if s.client.atOwnAddress && s.client.isStranger() {
		s.v.deps.ownClients.note(s.v.name, s.client.ip, false)
	}
	isUserOrTrusted := s.client.account != "" || s.trusted
	s.completesHeader = isUserOrTrusted && !s.client.isNode
	return nil
}

// strangerDelay is how long the MAIL command of an untrusted stranger waits while the node is short of resources.
const strangerDelay = 5 * time.Second

// slowDownStrangers is the entry for delayIfStranger. It never refuses.
func (s *session) slowDownStrangers(*rules) error {
	s.delayIfStranger(s.conn.Context())
	return nil
}

// delayIfStranger makes an untrusted stranger wait while the node is short of resources, so that the organisation's own
// mail goes first.
func (s *session) delayIfStranger(ctx context.Context) {
	if s.client.isStranger() && !s.trusted && s.v.deps.Slow() {
		pace.Sleep(ctx, strangerDelay)
	}
}

// filterSender applies the MessageFilter objects, which catch mail by its sender. A filter that archives the message or
// drops it in silence needs the content, so it is only remembered here. Mail from a node was filtered where it entered.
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

// refuseOwnDomains refuses a stranger whose sender address claims one of the organisation's domains
// (senderPolicy.refuseOwnDomains).
func (s *session) refuseOwnDomains(r *rules) error {
	if !s.client.isStranger() || s.conn.Turned() && !r.sender.explicit {
		return nil
	}
	conf := s.v.deps.Directory.Config()
	switch forges, err := r.forgesOwnDomain(conf, s.client, s.mail.sender); {
	case err != nil:
		return denyNameLookupFailed(451, err)
	case !forges:
		return nil
	case !r.sender.explicit && slices.ContainsFunc(conf.SMTPConnectors(), joinsSitesByGateway):
		return deny(reasonOwnDomain, 450, mail.Status{Class: 4, Subject: 7, Detail: 1},
			"%s is a sender of this organization: authenticate, or ask for an entry in senderPolicy.ownDomainsFrom", s.mail.sender)
	}
	return denyOwnDomainFor(s.client, s.mail.sender)
}

// joinsSitesByGateway reports whether our own users' mail may come back from a connector's smart host.
func joinsSitesByGateway(c directory.SMTPConnector) bool {
	return len(c.Spec.GetConnectedGroups()) > 0 && len(c.Spec.GetSmartHosts()) > 0
}

// refuseNullMX refuses a stranger whose sender's domain has declared that it takes no mail (senderPolicy.refuseNullMx).
func (s *session) refuseNullMX(r *rules) error {
	if !s.client.isStranger() || s.conn.Turned() {
		return nil
	}
	if r.senderHasNullMX(s.conn.Context(), s.v.deps.Resolver, s.client, s.mail.sender) {
		return denyNullMX(s.mail.sender)
	}
	return nil
}

// requireOwnSender refuses a sender address that the signed-in user may not use, or that a rewrite rule would turn into
// such an address.
func (s *session) requireOwnSender(r *rules) error {
	if s.client.isNode || s.client.account == "" {
		return nil
	}
	account, ok := s.v.deps.Directory.Config().Account(s.client.account)
	if ok && s.credential.account != nil {
		s.user = userOf(account) // The Account's sendAs may have changed since the sign-in.
	}
	sender := s.mail.sender
	may, err := r.maySendAs(s.v.deps.Directory, s.user, sender)
	switch {
	case err != nil:
		return denyDirectoryDown(err)
	case may:
		return s.requireOwnRewrites(r, sender, rewrite.Sender, sender)
	}
	return bySetting("sendAs", denySendAs(s.user, sender, "envelope sender"))
}

// usePrimaryAddress replaces the sender by the primary address of its mailbox (senderPolicy.usePrimaryAddress). It
// applies only to users and trusted clients.
func (s *session) usePrimaryAddress(r *rules) (err error) {
	s.mail.usesPrimary = r.sender.usePrimaryAddress && s.completesHeader
	if !s.mail.usesPrimary {
		return nil
	}
	s.mail.sender, err = PrimaryOf(s.v.deps.Directory, s.mail.sender, s.mail.options.UTF8)
	if err != nil {
		return denyDirectoryDown(err)
	}
	return nil
}

// openTransaction makes the envelope, which the later entries need, and keeps the results of the earlier entries for
// the transaction.
func (s *session) openTransaction(r *rules) error {
	s.openedWith = r
	s.env = s.newEnvelope(s.mail.sender, s.mail.options)
	s.protocolName = s.conn.Protocol(s.mail.options.UTF8)
	s.filter = s.mail.filter
	s.completes = s.mail.completes
	s.usesPrimary = s.mail.usesPrimary
	s.ruleRun = nil
	return nil
}

// limitMessageRate reserves room under the rate limits for the message and the recipients that it has so far.
func (s *session) limitMessageRate(r *rules) error { return s.reserveRate(r, len(s.env.Recipients)) }

// beginPrecheck prepares the precheck, which tells at RCPT whether mail for a recipient could only bounce. There is
// none for mail from a node, or if rewrite rules may still change the sender.
func (s *session) beginPrecheck(*rules) error {
	if s.v.deps.Precheck == nil || s.client.isNode {
		return nil
	}
	size := s.mail.options.Size
	if s.env.Scanned { // The size that a scanner declares includes the fields that we have added.
		size = 0
	}
	if e := s.expectedEnvelope(); e != nil {
		s.precheck = s.v.deps.Precheck(e, size)
	}
	return nil
}

// lookUpClientName finds the client's verified host name for the Received field, if reverseLookup is set.
func (s *session) lookUpClientName(r *rules) error {
	if r.reverseLookup && !s.client.isNode {
		s.hostName, _ = s.client.host.name()
	}
	return nil
}

// beginBlockListSearch starts to look the client up in the DNS block lists, once for each session. The lookups run in
// the background, and RCPT waits for their answers.
func (s *session) beginBlockListSearch(r *rules) error {
	if s.listSearch != nil || s.trusted || s.conn.Turned() {
		return nil
	}
	if r.blockLists.appliesTo(s.client) {
		s.listSearch = r.blockLists.search(s.conn.Context(), s.v.deps.Resolver, s.client.ip, s.log)
	}
	return nil
}
