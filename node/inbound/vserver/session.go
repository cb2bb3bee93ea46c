package vserver

import (
	"crypto/rand"
	"crypto/tls"
	"strings"
	"time"

	"go.uber.org/zap"

	"github.com/postroad/postroad/internal/budget"
	"github.com/postroad/postroad/node/border/milter"
	"github.com/postroad/postroad/node/inbound/checkpoint"
	"github.com/postroad/postroad/node/inbound/smtpd"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/codec"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// This file has the state of one client's SMTP session, and the small methods that the protocol engine (package smtpd)
// asks of it. MAIL is in at_mail.go, RCPT in at_rcpt.go and the content in at_data.go. A transaction lasts from MAIL to
// the end of the content, and a node is another server of this cluster.

// session is the state of one client of a virtual server. It implements smtpd.Session, and only the goroutine of the
// connection uses it.
type session struct {
	v    *virtual
	conn *smtpd.Conn
	log  *zap.Logger

	// These fields outlast a transaction.

	client         client
	user           user // This is the user named by client.account.
	credential     credential
	attemptedName  string            // This is the name of the last attempt to sign in, as records may show it.
	node           mail.GUID         // This is zero unless the client is a node.
	cipher         string            // The TLS version and cipher go into the Received field. They are empty without TLS.
	protection     mail.TLS          // Tracking records it for each message.
	hostName       string            // The client's verified name goes into the Received field, if reverseLookup is set.
	acceptedOctets int64             // This is the size of all accepted messages.
	listSearch     *listSearch       // This is nil unless the client is looked up in block lists.
	batch          Batch             // This is nil until a node sends a message.
	heldTransfers  []heldTransfer    // Their messages wait in batch.
	milters        *milter.Session   // This is nil if the transaction meets no milters.
	certNames      *certificateNames // This is nil until the client's certificate was verified for milters.

	// These fields hold a command only while the entries of its list decide on it.

	mail mailCommand
	rcpt rcptCommand

	// The remaining fields describe the present transaction.

	openedWith      *rules          // These rules applied at MAIL.
	passport        *codec.Passport // A node sends it with MAIL. See Passport.
	env             *mail.Envelope  // This is nil outside a transaction.
	endedEnv        *mail.Envelope  // Reset keeps env here, so that a refusal of the content can still be tracked.
	protocolName    string          // The Received field has it after "with", such as ESMTPS.
	trusted         bool            // The client may relay because of its address or host name.
	trustUnknown    error           // The lookup of the host name has failed, so trusted may be wrong.
	completesHeader bool            // Missing header fields are added, because the client is a user or is trusted.
	completes       bool            // The setting completeAddresses applies to this transaction.
	usesPrimary     bool            // The sender's aliases are replaced by its primary address.
	priorityLowered bool            // The client has not got the MT-PRIORITY that it asked for.
	dryListsLogged  bool            // The hits of block lists in dry run have been logged.
	batched         bool            // The message waits in batch.

	precheck Precheck             // This is nil if the transaction has no precheck.
	transfer *checkpoint.Transfer // This is nil until the content of a node's named message is due.
	oversize oversizeGuard
	filter   *messageFilter // This filter has caught the sender, and acts after the content.
	metering *metering      // This is nil unless rate limits apply.
	ruleRun  *ruleRun       // This is nil if no mail rule can refuse the transaction.
	checkRun *checkRun      // This is nil if the transaction meets no checks.

	headerAllowances smtpd.Allowances // The header has needed these allowances of oldDevices.
	written          writtenEnvelope  // This is kept only if the session will be recorded.
	removedByMilters []mail.Recipient
	memory           *budget.Claim // This is nil until the transaction needs much memory.
	paidGroups       int           // memory covers this many groups of recipients.
}

// newSession returns the session for a connection. If a trusted proxy has named a user by XCLIENT, the session is
// signed in as that user.
func newSession(v *virtual, c *smtpd.Conn) *session {
	s := &session{v: v, conn: c, client: v.clientOf(c), protection: mail.ClearText}
	s.log = v.log.WithLazy(zap.Stringer("client", c.RemoteAddr())) // Most sessions log nothing.
	if state, ok := c.TLSConnectionState(); ok {
		s.cipher = strings.ReplaceAll(tls.VersionName(state.Version), " ", "") + " " + tls.CipherSuiteName(state.CipherSuite)
		s.protection = mail.Encrypted(state.Version)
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

// rules returns the virtual server's present rules, so that a change applies to open connections too.
func (s *session) rules() *rules { return s.v.rules.Load() }

// isSecondHand reports whether the open transaction brings mail that was already accepted on the organisation's behalf.
// Its client is then a node, one of our content scanners, or a provider from which this node fetches mail on a turned
// connection (ATRN).
func (s *session) isSecondHand() bool { return s.client.isNode || s.env.Scanned || s.conn.Turned() }

// newID returns a new ID for a message.
func newID() mail.ID {
	var random [10]byte
	rand.Read(random[:]) // crypto/rand never returns an error.
	return mail.NewID(time.Now(), random)
}

// MaxMessageSize returns the limit in octets, or 0 for none. Nodes have no limit, because mail that one node has
// accepted must not be refused by the next for its size. A content scanner gets room for the fields that were added since.
func (s *session) MaxMessageSize() int64 {
	limit := s.rules().maxMessageSize
	switch {
	case s.client.isNode:
		return 0
	case s.isScanner():
		return mail.WithRoomToGrow(limit)
	}
	return limit
}

// PassesMailOn implements smtpd.InsideSession. The Submitter bounds the header of such mail.
func (s *session) PassesMailOn() bool { return s.client.isNode || s.isScanner() }

// isScanner reports whether the client is a content scanner that hands back mail which we have sent to it. With
// relay.scanner, every trusted client is one, unless it has signed in.
func (s *session) isScanner() bool {
	relay := &s.rules().relay
	if relay.scanner == directoryv1.Scanner_SCANNER_UNSPECIFIED || !s.client.isStranger() || s.conn.Turned() {
		return false
	}
	// EHLO asks before MAIL has set s.trusted, and must not wait for DNS.
	byAddress, _ := relay.trusts(client{ip: s.client.ip, atOwnAddress: s.client.atOwnAddress})
	return s.trusted || byAddress
}

// MaxRecipients returns the most recipients of one message. The organisation's limit applies besides the virtual
// server's, unless the client is a node or the precheck enforces a limit of the sender's own. A client that hears of
// the limit at RCPT sends the rest in another transaction (RFC 5321 section 4.5.3.1.10) instead of getting a bounce.
func (s *session) MaxRecipients() int {
	r := s.rules()
	hasOwnLimit := s.precheck != nil && s.precheck.Counts()
	if s.client.isNode || hasOwnLimit {
		return r.maxRecipients
	}
	return min(r.maxRecipients, r.organizationMaxRecipients)
}

// AcceptsPassport reports whether the client may send a passport, which only a node may.
func (s *session) AcceptsPassport() bool { return s.client.isNode }

// Passport takes the parameter XPOSTROAD for the next message. A passport has the facts that travel with a message from
// node to node, such as how it entered the organisation.
func (s *session) Passport(value string) error {
	p, err := codec.DecodePassport(value)
	if err != nil {
		s.log.Warn("smtp_passport_unreadable", zap.String("peer_guid", s.node.String()), zap.Error(err))
		return denyBadPassport()
	}
	if p.Requirements != 0 && p.Requirements != s.v.deps.Requirements() {
		return denyOtherRules()
	}
	s.passport = &p
	s.client.revision = p.Revision
	return nil
}

// Reset ends the transaction, and gives back its memory and its reservations under the rate limits. The fields that it
// leaves are set anew by the next transaction.
func (s *session) Reset() {
	s.batched = false
	s.endTransfer()
	s.checkRun = nil
	s.openedWith = nil
	s.settleRate(messageAbandoned)
	s.releaseMemory()
	s.endedEnv = s.env
	s.oversize = oversizeGuard{recipients: s.oversize.recipients[:0]}
	s.env = nil
	s.passport = nil
	s.client.revision = 0
	s.filter = nil
	s.dryListsLogged = false
	s.precheck = nil
	s.removedByMilters = nil
	if s.milters != nil {
		s.milters.Reset()
	}
}

// Logout ends the session. Messages in a batch that was not committed are dropped, and their client was never told 250.
func (s *session) Logout() error {
	if s.batch != nil {
		s.batch.Discard()
	}
	s.endTransfer()
	s.endHeldTransfers(false)
	s.settleRate(messageAbandoned)
	s.releaseMemory()
	s.closeMilters()
	return nil
}

// newID returns the ID for the session's next message. A request of the API brings its own.
func (s *session) newID() mail.ID {
	if q := s.conn.Request(); q != nil {
		return q.ID
	}
	return newID()
}
