package deliver

import (
	"bufio"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/dialog"
)

const (
	writeBuffer = 64 << 10
	readBuffer  = maxReplyLine
)

// peer is an open connection, with its buffers and with what is known of the host.
type peer struct {
	receiver
	remote string
	socket net.Conn // below TLS
	wire   *wire
	in     replyReader
	out    *bufio.Writer
	tap    dialog.Recorder
	said   secrets // It is empty outside of AUTH.
	limits Timeouts
	// self says that the host has proved to be this node.
	self bool
	// nodeName is the name in the certificate of a smart host or MX host that is a node.
	nodeName   string
	resumption resumption
	// askedNames are the names of which the certificate must have one, from a trusted authority. It is nil if none is asked for.
	askedNames []string
	// tolerated says how the certificate fails an MTA-STS policy in testing mode.
	tolerated *ProofError
	// maskedGreeting says that a firewall has overwritten the greeting.
	maskedGreeting bool
	// tlsForNode says that TLS is required only because the host behind a connector gives the name of a node.
	tlsForNode bool
	// phase is how far the opening dialog has come.
	phase Phase
	// until is when the session must end because its login is old. It is zero without an account.
	until time.Time
	// roundTrip is the time of the quickest exchange of the opening dialog.
	roundTrip time.Duration
	// stepped is called after each reply of the opening dialog. It may be nil.
	stepped func()
}

func newPeer(hop mail.Hop, at endpoint, conn net.Conn, limits Timeouts, tap dialog.Recorder) *peer {
	p := &peer{receiver: receiver{hop: hop, at: at, protection: mail.ClearText}, remote: at.remote(), socket: conn, limits: limits, tap: tap}
	p.tap.Connected(conn.RemoteAddr(), conn.LocalAddr())
	p.wire = &wire{Conn: conn, block: limits.Block}
	p.wrap()
	return p
}

// wrap gives the stream fresh buffers: at the start, and after the handshake of
// TLS, where nothing said before may survive (RFC 3207 section 4.2).
func (p *peer) wrap() {
	p.in = replyReader{br: bufio.NewReaderSize(p.wire, readBuffer), heard: p.heard}
	p.out = bufio.NewWriterSize(p.wire, writeBuffer)
}

// await reads one reply of the opening dialog.
func (p *peer) await(timeout time.Duration) (*reply, error) {
	if err := p.wire.SetReadDeadline(time.Now().Add(timeout)); err != nil {
		return nil, err
	}
	if p.stepped != nil {
		defer p.stepped()
	}
	return p.in.read()
}

// unasked fails if the host has sent a reply to no command. That reply would be taken for the answer to
// the next command. Only 421 may come at any time (RFC 5321 section 3.8), and it ends the session too.
func (p *peer) unasked() error {
	if p.in.br.Buffered() == 0 {
		return nil
	}
	r, err := p.await(lastWords)
	switch {
	case err != nil:
		return err
	case r.code == 421:
		return refusedBy(mail.Deferred, mail.StatusNoAnswer, "the host closes the connection", r)
	}
	return protocolError(fmt.Sprintf("a reply (%d) that nothing was sent for", r.code))
}

// ask sends one command of the opening dialog and reads its reply.
func (p *peer) ask(timeout time.Duration, format string, args ...any) (*reply, error) {
	line := fmt.Sprintf(format, args...)
	return p.askShowing(timeout, line, dialog.MaskCommand(line))
}

// askShowing sends a line and reads its reply. The tap hears shown in place of the line.
func (p *peer) askShowing(timeout time.Duration, line, shown string) (*reply, error) {
	if err := p.unasked(); err != nil {
		return nil, err
	}
	p.tap.Say(dialog.Command, shown)
	if _, err := p.out.WriteString(line + "\r\n"); err != nil {
		return nil, err
	}
	asked := time.Now()
	if err := p.out.Flush(); err != nil {
		return nil, err
	}
	r, err := p.await(timeout)
	if took := time.Since(asked); p.roundTrip == 0 || took < p.roundTrip {
		p.roundTrip = took
	}
	return r, err
}

// quit leaves politely; the answer is waited for but does not matter (RFC 5321
// section 4.1.1.10).
func (p *peer) quit(timeout time.Duration) {
	_, _ = p.ask(timeout, "QUIT")
	p.hangUp(nil)
}

// dismiss closes a connection that failed before MAIL. It sends QUIT after a refusal (RFC 5321 section
// 4.1.1.10), but not to a peer that has gone or is out of step.
func (p *peer) dismiss(err error) {
	if leavesInStep(err) {
		_, _ = p.ask(p.limits.Quit, "QUIT")
	}
	p.hangUp(err)
}

// leavesInStep reports whether a failure before MAIL is a refusal after which the peer still takes commands.
func leavesInStep(err error) bool {
	var unproven *ProofError
	if errors.As(err, &unproven) && unproven.Reason == reasonNoSTARTTLS {
		return true
	}
	var c *ConnectError
	if !errors.As(err, &c) || c.Err != nil {
		return false
	}
	return c.Outcome.Reply == nil || c.Outcome.Reply.Code != 421
}
