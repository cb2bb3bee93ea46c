package smtpd

import (
	"context"
	"crypto/tls"
	"io"
	"net"
	"net/netip"
	"sync"

	"go.uber.org/zap"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/dialog"
)

// Conn is one client's connection. Sessions read it; only the engine changes it,
// and only between calls of the session.
type Conn struct {
	server *Server
	cfg    *Config
	terms  Terms
	log    *zap.Logger
	ctx    context.Context
	cancel context.CancelFunc

	raw        net.Conn // as accepted
	conn       net.Conn // raw or TLS over it
	tls        *tls.Conn
	leafOf     *tls.Certificate // shown in the handshake; nil if that is not known
	unused     *underTLS        // from the handshake until the first line under TLS
	client     netip.Addr
	counted    netip.Prefix // among Server.clients
	refused    string       // by a limit: what the 421 says
	crowdedBy  Limit        // that limit
	forward    Forwarded    // what PROXY and XCLIENT said
	began      beginning
	mayXClient bool
	turned     context.Context // of ServeTurned; nil: the client opened the connection
	request    *Request        // nil: the client speaks SMTP

	in    input
	out   []byte
	held  []span // the replies in out that wait for a commit
	watch observed

	tap       dialog.Recorder
	chunkFrom int64 // It is the offset at which the chunk of a BDAT began, and 0 outside of one.
	refusedBy error // It is the session's last refusal. In a reply, it would double the stack of a connection.
	lostBy    error // It says why reading or writing has failed.

	helo      string
	esmtp     bool
	tickets   bool // the last reply to EHLO has offered GSSAPI
	session   Session
	mechanism string // of the successful AUTH
	attempt   attempt
	tx        transaction

	errors       int
	authFailures int
	idle         int // commands since the last message that did nothing for one
	refusals     int // recipients refused for good since the last one accepted
	messages     int
	unwelcome    bool       // refused by the 554 that was the greeting
	provisional  bool       // refusals are temporary; see Config.Provisional
	lastRefused  bool       // the last exchange that was observed ended in a refusal
	closed       bool       // the loop ends after the present reply
	broken       bool       // nothing can be written any more
	tunnelled    bool       // Config.Tunnel owns the connection
	hungUp       bool       // closed by this side, while the client may still be sending
	bareCommand  bool       // the last command ended with a bare LF
	lastMessage  bool       // content had an irregular end, so no further message is taken
	allowed      Allowances // that the connection has used
	loosePaths   bool       // the client has written a path that Config.StrictPaths refuses
	domainless   bool       // the path in hand had no domain
	early        bool       // the client has not waited for the end of the greeting
	hasty        bool       // the client has not waited for a reply that it must wait for
	ackDue       bool       // out holds the acknowledgement of a message

	mu      sync.Mutex // guards waiting together with the read deadline
	waiting bool       // blocked in a read between commands
}

// transaction is the state between MAIL and the end of the content.
type transaction struct {
	open       bool // MAIL was accepted
	rcpts      int  // accepted
	tried      int  // RCPT commands seen
	utf8       bool
	original   string          // ORCPT of the RCPT in hand, as it came
	originalTo string          // XORIGINALTO of that RCPT
	completed  bool            // the RCPT in hand had no domain
	binary     bool            // BODY=BINARYMIME
	allowed    Allowances      // that the transaction has used
	repaired   Allowances      // that it would have needed without LineEndsRepair
	chunks     bool            // BDAT has begun, or must come next
	domains    map[string]bool // of the accepted recipients, where they are limited
	failed     *reply          // why a BDAT of it failed; repeated until LAST

	// These fields are for XCHECKPOINT.
	transferID string
	size       int64 // as MAIL has declared it
	checkpoint Checkpoint
	kept       io.Reader // the content before the first chunk
	mayResume  bool
	inChunks   bool // the session is reading the content
}

// OriginalRecipient is ORCPT of the RCPT command that the session is asked about, as
// it came: what is relayed has to be identical, in case and encoding (RFC 3461 section
// 5.2.1). "" if it gave none.
func (c *Conn) OriginalRecipient() string { return c.tx.original }

// OriginalTo is the address under which an earlier node accepted that recipient. It is zero if the node gave none.
func (c *Conn) OriginalTo() mail.Address { return mail.ParseOriginalTo(c.tx.originalTo) }

// Hasty says whether the client has ever sent more before it had a reply that it must wait for.
func (c *Conn) Hasty() bool { return c.hasty }

// Extended says whether the client speaks ESMTP.
func (c *Conn) Extended() bool { return c.esmtp }

// Hostname is the argument of HELO or EHLO.
func (c *Conn) Hostname() string { return c.helo }

// ClientIP is the client's address, as forwarded, without port, unmapped; the zero Addr if the
// connection is no IP connection.
func (c *Conn) ClientIP() netip.Addr { return c.client }

// TLSConnectionState is the state of the TLS connection; ok is false in clear.
func (c *Conn) TLSConnectionState() (state tls.ConnectionState, ok bool) {
	if c.tls == nil {
		return tls.ConnectionState{}, false
	}
	return c.tls.ConnectionState(), true
}

// Authenticated says whether AUTH has succeeded; Mechanism is the SASL mechanism then.
func (c *Conn) Authenticated() bool { return c.mechanism != "" }

// Mechanism is the name of the SASL mechanism that succeeded, "" before that.
func (c *Conn) Mechanism() string { return c.mechanism }

// Turned says that this side opened the connection, and that its roles have changed.
func (c *Conn) Turned() bool { return c.turned != nil }

// Context ends with the connection.
func (c *Conn) Context() context.Context { return c.ctx }

// Abort ends the connection at once and without a reply. Any goroutine may call it.
func (c *Conn) Abort() {
	c.cancel() // whoever waits on its behalf for something else
	c.raw.Close()
}

// Protocol is the keyword for the "with" clause of the Received field (RFC 3848,
// RFC 6531 section 4.3).
func (c *Conn) Protocol(utf8 bool) string {
	if c.request != nil {
		return c.request.Protocol
	}
	if !c.esmtp {
		return "SMTP"
	}
	p := "ESMTP"
	switch {
	case c.cfg.LMTP && utf8:
		p = "UTF8LMTP"
	case c.cfg.LMTP:
		p = "LMTP"
	case utf8:
		p = "UTF8SMTP"
	}
	if c.tls != nil {
		p += "S"
	}
	if c.Authenticated() {
		p += "A"
	}
	return p
}
