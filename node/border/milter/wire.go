package milter

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"time"
)

const (
	// maxPacket is the largest that libmilter can be built for. Pieces of a body may be larger:
	// rspamd sends all of it in one.
	maxPacket = 1 << 20
	// maxAnswer bounds the memory for all packets of one answer; each costs packetCost on top.
	maxAnswer  = 16 << 20
	packetCost = 128
	// maxProgress is how many time-outs a step may last, however busy the filter says it is.
	maxProgress = 10
)

// wire is the connection as go-milter sees it. That client panics on an empty packet, allocates up
// to 512 MiB for one, keeps a replaced body in memory, has one time-out for all steps and follows
// progress for ever. So packets are read here, and it gets only those that it can take.
type wire struct {
	net.Conn
	in  *bufio.Reader
	out *bufio.Writer

	timeout time.Duration
	end     time.Time // of the step
	budget  int       // what is left of maxAnswer
	packet  []byte    // what the client has not read of the present one

	body     io.Writer // takes a replaced body; nil: none may come now
	greeting bool      // there is no message yet
	muted    bool      // commands are dropped, and answered with "continue"
}

func newWire(c net.Conn) *wire {
	return &wire{Conn: c, in: bufio.NewReader(c), out: bufio.NewWriter(c)}
}

// Dial implements go-milter's Dialer.
func (w *wire) Dial(_, _ string) (net.Conn, error) { return w, nil }

// begin starts the clock of a step.
func (w *wire) begin(timeout time.Duration) {
	w.timeout = timeout
	w.end = time.Now().Add(max(timeout, maxProgress*timeout))
	w.arm()
}

func (w *wire) arm() {
	_ = w.SetDeadline(time.Now().Add(min(w.timeout, time.Until(w.end)))) // else the next read fails too
}

// Write collects commands until an answer is wanted.
func (w *wire) Write(p []byte) (int, error) {
	if w.muted {
		return len(p), nil
	}
	w.budget = maxAnswer
	if len(p) > w.out.Available() {
		w.arm()
	}
	return w.out.Write(p)
}

func (w *wire) Read(p []byte) (n int, err error) {
	for len(w.packet) == 0 {
		if w.packet, err = w.next(); err != nil {
			return 0, err
		}
	}
	n = copy(p, w.packet)
	w.packet = w.packet[n:]
	return n, nil
}

// Close sends what is left, which is QUIT.
func (w *wire) Close() error { return errors.Join(w.out.Flush(), w.Conn.Close()) }

// next reads a packet; nil if it is not for the client.
func (w *wire) next() ([]byte, error) {
	if w.muted {
		return packet('c', nil), nil
	}
	w.arm()
	if err := w.out.Flush(); err != nil {
		return nil, err
	}
	var head [5]byte
	if _, err := io.ReadFull(w.in, head[:]); err != nil {
		return nil, err
	}
	size := int64(binary.BigEndian.Uint32(head[:])) - 1
	code := head[4]
	if code == 'b' && size >= 0 && w.body != nil {
		if _, err := w.body.Write(nil); err != nil { // an empty body is a new one too
			return nil, err
		}
		_, err := io.CopyN(w.body, w.in, size)
		return nil, err
	}
	if size < 0 || size > maxPacket {
		return nil, fmt.Errorf("it says %q, which is not the milter protocol", head[:])
	}
	if w.budget -= int(size) + packetCost; w.budget < 0 {
		return nil, errors.New("its answer does not end")
	}
	data := make([]byte, size)
	if _, err := io.ReadFull(w.in, data); err != nil {
		return nil, err
	}
	switch {
	case code == 'O':
		data = withDefaultMacros(data)
	case code == '4': // SMFIR_SHUTDOWN, which the client does not know
		code = 'y'
		data = []byte("421 4.7.0 Closing the connection\x00")
	case code == 'd' && w.greeting: // nothing to discard; the client would say so on stderr
		code = 'c'
	}
	return packet(code, data), nil
}

func packet(code byte, data []byte) []byte {
	p := binary.BigEndian.AppendUint32(make([]byte, 0, 5+len(data)), uint32(1+len(data)))
	return append(append(p, code), data...)
}

// withDefaultMacros completes a filter's side of the negotiation with Postfix's macros for each
// stage of which it says nothing. The client would send none for them. The two macros about the client
// are those that rspamd's guide adds to milter_mail_macros.
func withDefaultMacros(options []byte) []byte {
	const fixed = 12 // version, actions, steps
	if len(options) < fixed {
		return options
	}
	stages := [...]string{
		"j {daemon_name} {daemon_addr} v _",
		"{tls_version} {cipher} {cipher_bits} {cert_subject} {cert_issuer}",
		"i {auth_type} {auth_authen} {auth_author} {mail_addr} {mail_host} {mail_mailer} {client_addr} {client_name}",
		"i {rcpt_addr} {rcpt_host} {rcpt_mailer}",
		"i", "i", "i", // data, end of message, end of header
	}
	for rest := options[fixed:]; len(rest) > 4; {
		names, after, _ := bytes.Cut(rest[4:], []byte{0})
		if stage := binary.BigEndian.Uint32(rest); stage < uint32(len(stages)) {
			stages[stage] = string(names)
		}
		rest = after
	}
	options = options[:fixed]
	for stage, names := range stages {
		options = append(binary.BigEndian.AppendUint32(options, uint32(stage)), names+"\x00"...)
	}
	return options
}
