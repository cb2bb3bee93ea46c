package milter

import (
	"cmp"
	"context"
	"errors"
	"io"
	"strings"
	"time"

	gomilter "github.com/d--j/go-milter"
)

const (
	// maxChunk is what libmilter takes in a packet. It hangs up on more, so a filter is shown only
	// the beginning of a huge field: otherwise any sender could make it fail.
	maxChunk = 65535
	maxValue = 60000
	maxName  = 1000
	// farewell is the time for commands that have no answer.
	farewell = time.Second
)

// conn is one connection to a filter.
type conn struct {
	*gomilter.ClientSession
	config  *Config
	wire    *wire
	unwatch func() bool
}

// open connects and negotiates. The connection ends with ctx at the latest.
func (f *Filter) open(ctx context.Context, m macros) (*conn, error) {
	dialing, cancel := context.WithTimeout(ctx, f.connect)
	defer cancel()
	socket, err := f.set.c.Dial(dialing, f.network, f.address)
	if err != nil {
		return nil, unreachable{err}
	}
	c := &conn{config: &f.set.c, wire: newWire(socket), unwatch: context.AfterFunc(ctx, func() { _ = socket.Close() })}
	c.wire.begin(f.connect)
	client := gomilter.NewClient(f.network, f.address, gomilter.WithDialer(c.wire), gomilter.WithReadTimeout(0), gomilter.WithWriteTimeout(0))
	if c.ClientSession, err = client.Session(m); err != nil { // which has closed the socket
		c.unwatch()
		return nil, unreachable{err}
	}
	f.reached()
	return c, nil
}

func (c *conn) close() {
	c.unwatch()
	c.wire.begin(farewell)
	_ = c.Close() // all answers are in
}

// abort ends a message, and says whether the connection is good for another.
func (c *conn) abort() bool {
	c.wire.begin(farewell)
	return c.Abort(nil) == nil && c.wire.out.Flush() == nil
}

// greet tells of the client and its HELO.
func (c *conn) greet(client Client) (*gomilter.Action, error) {
	c.wire.greeting = true
	defer func() { c.wire.greeting = false }()
	ip := client.ip()
	family := gomilter.FamilyInet
	if ip.Is6() {
		family = gomilter.FamilyInet6
	}
	act, err := c.Conn(cmp.Or(client.Name, "["+ip.String()+"]"), family, client.Address.Port(), ip.String())
	if !goesOn(act, err) {
		return act, err
	}
	return c.Helo(client.Helo)
}

// scan shows a message to the filter, and makes its changes if it lets the message pass.
func (c *conn) scan(m *Message) (act *gomilter.Action, quarantine string, err error) {
	if act, err = c.header(m); !goesOn(act, err) {
		return act, "", err
	}
	if act, err = c.body(m); !goesOn(act, err) {
		return act, "", err
	}
	e := newEdit(c.config, m, c.ProtocolOption(gomilter.OptHeaderLeadingSpace))
	defer e.close()
	c.wire.body = &e.body
	changes, act, err := c.End()
	c.wire.body = nil
	switch {
	case err != nil || act.StopProcessing() || act.Type == gomilter.ActionDiscard:
		return act, "", err
	case act.Type == gomilter.ActionSkip:
		return nil, "", errors.New(`it answers "skip" to the end of the message`)
	}
	err = e.apply(changes)
	return &gomilter.Action{Type: gomilter.ActionAccept}, e.quarantine, err
}

func (c *conn) header(m *Message) (*gomilter.Action, error) {
	if act, err := c.DataStart(); !goesOn(act, err) {
		return act, err
	}
	for _, f := range m.Draft.Header {
		name := f.Name()
		value := strings.ReplaceAll(strings.ReplaceAll(f.Value(), "\r\n", "\n"), "\x00", " ")
		if !c.ProtocolOption(gomilter.OptHeaderLeadingSpace) {
			value = strings.TrimPrefix(value, " ")
		}
		if act, err := c.HeaderField(name[:min(len(name), maxName)], value[:min(len(value), maxValue)], nil); !goesOn(act, err) {
			return act, err
		}
	}
	return c.HeaderEnd()
}

func (c *conn) body(m *Message) (*gomilter.Action, error) {
	// The client cannot end a message without a chunk, and a body may be empty.
	c.wire.muted = true
	act, err := c.BodyChunk(nil)
	c.wire.muted = false

	r := m.Draft.Body.Reader()
	chunk := make([]byte, min(m.Draft.Size(), maxChunk))
	for goesOn(act, err) && !c.Skip() && !c.ProtocolOption(gomilter.OptNoBody) {
		n, readErr := io.ReadFull(r, chunk)
		if readErr == io.EOF {
			break
		}
		if readErr != nil && readErr != io.ErrUnexpectedEOF {
			return nil, localError{readErr}
		}
		act, err = c.BodyChunk(chunk[:n])
	}
	return act, err
}

func goesOn(act *gomilter.Action, err error) bool {
	return err == nil && act.Type == gomilter.ActionContinue
}

// unreachable is a failure before the filter was told anything, so no message is its cause.
type unreachable struct{ error }

func (u unreachable) Unwrap() error { return u.error }

// localError is a failure of this node.
type localError struct{ error }
