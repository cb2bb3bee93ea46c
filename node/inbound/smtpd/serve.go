package smtpd

import (
	"context"
	"io"
	"net"
	"net/netip"
	"runtime/debug"
	"time"

	"github.com/emersion/go-smtp"
	"go.uber.org/zap"

	"github.com/postroad/postroad/node/mail/dialog"
)

func newConn(s *Server, cfg *Config, nc net.Conn) *Conn {
	c := &Conn{server: s, cfg: cfg, log: s.log, raw: nc, conn: nc, in: input{src: nc, lender: &s.buffers}}
	c.provisional = cfg.Provisional != nil && cfg.Provisional()
	c.ctx, c.cancel = context.WithCancel(context.Background())
	if a, ok := nc.RemoteAddr().(*net.TCPAddr); ok {
		c.client = a.AddrPort().Addr().Unmap().WithZone("")
	} else if ap, err := netip.ParseAddrPort(nc.RemoteAddr().String()); err == nil {
		c.client = ap.Addr().Unmap().WithZone("")
	}
	return c
}

// serve is the life of a connection.
func (c *Conn) serve() {
	c.tap = c.cfg.Tap.Record(dialog.Peer{VirtualServer: c.cfg.VirtualServer})
	defer c.server.forget(c)
	defer c.cancel()
	defer c.conclude()
	defer c.guard()
	defer c.reviewHandshake()
	named := c.Turned() || !c.cfg.isProxy(c.client) || c.readProxy()
	c.tap.Connected(c.RemoteAddr(), c.LocalAddr())
	if !named || !c.Turned() && !c.begin() {
		return
	}
	c.began = beginning{c.forward, c.client}
	c.observe("", "", 0)
	greeting := c.greeting()
	if s, able := c.server.backend.(Screener); able && greeting.code == 220 && !c.Turned() {
		s.Screen(c)
	}
	c.send(greeting)
	for !c.closed {
		if c.unwelcome { // from the beginning, or since XCLIENT
			c.dismiss()
			return
		}
		cmd, err := c.readCommand()
		if err != nil {
			c.send(c.readError(err))
			continue
		}
		c.hasty = c.hasty || !c.in.empty() && c.mustWait(cmd.verb)
		c.reviewProvisional()
		c.send(c.handle(cmd))
	}
}

// Pause sends a first line of the greeting, and says whether the client then stays silent for a time.
// Only a [Screener] may call it.
func (c *Conn) Pause(d time.Duration) (silent bool) {
	line := []byte("220-" + c.cfg.Hostname + " " + c.cfg.Banner + "\r\n")
	c.out = append(c.out, line...)
	c.tap.Replies(line)
	deadline := time.Now().Add(d)
	c.early = !c.in.empty() || c.await(deadline) == nil
	return !c.early && !time.Now().Before(deadline) // a client that has hung up has proved nothing
}

// Early says whether the client has spoken during [Conn.Pause].
func (c *Conn) Early() bool { return c.early }

// mustWait says whether a client has to wait for the reply to a command (RFC 2920 section 3.1).
func (c *Conn) mustWait(verb string) bool {
	switch verb {
	case "HELO", "EHLO", "LHLO", "DATA", "VRFY", "ETRN", "NOOP":
		return true
	}
	return verb != "BDAT" && (!c.esmtp || !c.cfg.offers(ExtPipelining))
}

// begin is what comes before the greeting of who opened the connection.
func (c *Conn) begin() bool {
	if c.cfg.ImplicitTLS && c.refused != "" {
		// A handshake is what costs; one that nobody finishes would hold its place for a minute.
		c.observe("", "", 0)
		c.watch.limit = c.crowdedBy
		c.tell(421, nil)
		c.broken, c.closed = true, true
		return false
	}
	if c.cfg.ImplicitTLS && !c.handshake() {
		return false
	}
	c.mayXClient = c.cfg.takesXClient(c.client)
	return true
}

// readCommand reads the next command within the line limit of its verb.
func (c *Conn) readCommand() (command, error) {
	line, err := c.readLine(c.authLineLimit(), isQUIT)
	if err != nil {
		c.observeUnread(err)
		return command{}, err
	}
	cmd := parseCommand(string(line))
	c.tapCommand(cmd, line)
	c.observe(cmd.verb, cmd.arg, len(line)+2)
	if isHTTP(cmd.verb) {
		return command{}, webClient(cmd.verb)
	}
	if len(line)+2 > c.lineLimit(cmd.verb) {
		return command{}, tooLong(line)
	}
	return cmd, nil
}

// guard turns a panic of a session into the end of its connection.
func (c *Conn) guard() {
	p := recover()
	if p == nil {
		return
	}
	c.log.Error("smtp_session_panic", zap.Stringer("client", c.RemoteAddr()), zap.Any("panic", p), zap.ByteString("stack", debug.Stack()))
	c.send(hangup(421, smtp.EnhancedCode{4, 3, 0}, "Internal error"))
}

// conclude says the last words and closes.
func (c *Conn) conclude() {
	func() {
		defer c.guard()
		c.logout()
	}()
	c.flush()
	c.tapClose()
	c.drainSocket()
	if !c.tunnelled {
		c.conn.Close()
		c.raw.Close()
	}
	c.in.shrink()
}

// Bounds of drainSocket.
const (
	drainTime  = time.Second
	drainBytes = 256 << 10
)

// drainSocket keeps the last reply from being lost: closing a TCP socket with
// unread octets resets the connection, and a reset overtakes what was sent.
func (c *Conn) drainSocket() {
	half, able := c.raw.(interface{ CloseWrite() error })
	if !able || c.broken || !c.hungUp || c.leaving() {
		return
	}
	if c.tls != nil {
		c.tls.CloseWrite()
	}
	if half.CloseWrite() != nil {
		return
	}
	c.raw.SetReadDeadline(time.Now().Add(drainTime))
	io.CopyN(io.Discard, c.raw, drainBytes)
}
