package hostusers

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"net"
	"net/textproto"
	"strings"
	"sync"
	"time"

	"github.com/postroad/postroad/internal/lazyregexp"
	"github.com/postroad/postroad/internal/nameless"
	"github.com/postroad/postroad/node/mail"
)

// Agent is an LMTP server for the users of this host.
type Agent struct {
	Config Config
	// Store is the command line of a program that calls [Store] with a further argument and its standard input.
	Store []string
	// Transport names the transport of Config that gets the mail. It is empty for the users and aliases.
	Transport string
}

// These limits bound the processes, the memory and the temporary files that a node can make root spend on one socket.
const (
	maxSessions   = 100
	maxRecipients = 1000
	// A session that waits this long for a command or for a whole message gives its place up.
	patience = 10 * time.Minute
)

func (a *Agent) recipient(address string) (recipient, error) {
	if a.Transport == "" {
		return a.Config.recipient(address)
	}
	return a.Config.Transports[a.Transport].recipient(address)
}

// Serve answers the node until ctx ends, and then waits for the deliveries that have begun.
func (a *Agent) Serve(ctx context.Context, l net.Listener) error {
	var sessions sync.WaitGroup
	defer sessions.Wait()
	defer context.AfterFunc(ctx, func() { _ = l.Close() })()
	for places := make(chan struct{}, maxSessions); ; {
		conn, err := l.Accept()
		if ctx.Err() != nil {
			return nil
		} else if err != nil {
			return err
		}
		select {
		case places <- struct{}{}:
		default:
			_, _ = io.WriteString(conn, "421 4.3.2 Too many connections\r\n") // a new socket has room for it
			_ = conn.Close()
			continue
		}
		sessions.Go(func() {
			defer conn.Close()
			defer func() { <-places }()
			// A delivery that has begun still gets its reply, or the node would repeat it.
			defer context.AfterFunc(ctx, func() { _ = conn.(*net.UnixConn).CloseRead() })()
			(&session{Agent: a, Conn: textproto.NewConn(conn), socket: conn}).run()
		})
	}
}

type session struct {
	*Agent
	*textproto.Conn
	socket     net.Conn
	sender     string
	recipients []recipient
}

// pathArgument finds the address in MAIL and RCPT. A quoted local part may contain ">".
var pathArgument = lazyregexp.New(`<((?:"(?:[^"\\]|\\.)*")?[^>]*)>`)

// originalTo reads the parameter XORIGINALTO of RCPT. It looks only behind the address, which could contain that word.
func originalTo(line string) mail.Address {
	for parameter := range strings.FieldsSeq(line[pathArgument().FindStringIndex(line)[1]:]) {
		if value, found := strings.CutPrefix(parameter, "XORIGINALTO="); found {
			return mail.ParseOriginalTo(value)
		}
	}
	return mail.Address{}
}

// reply also starts the time within which the node must go on.
func (s *session) reply(text string) error {
	_ = s.socket.SetDeadline(time.Now().Add(patience)) // it fails only for a closed socket, and so does the write
	return s.PrintfLine("%s", text)
}

func (s *session) run() {
	for reply := "220 localhost Postroad local delivery"; s.reply(reply) == nil && !strings.HasPrefix(reply, "221"); {
		raw, err := s.R.ReadSlice('\n') // the buffer limits the length of a command
		if err != nil {
			return
		}
		line := string(mail.Visible(bytes.TrimRight(raw, "\r\n")))
		verb, _, _ := strings.Cut(strings.ToUpper(line), " ")
		path := pathArgument().FindStringSubmatch(line)
		reply = "250 2.0.0 OK"
		switch {
		case verb == "LHLO":
			reply = "250-localhost\r\n250-8BITMIME\r\n250-SMTPUTF8\r\n250-XORIGINALTO\r\n250 ENHANCEDSTATUSCODES"
		case verb == "MAIL" && path != nil:
			s.sender = path[1]
			s.recipients = nil
		case verb == "RCPT" && len(s.recipients) >= maxRecipients:
			reply = "452 4.5.3 Too many recipients"
		case verb == "RCPT" && path != nil:
			if r, err := s.recipient(path[1]); err != nil {
				reply = "450 4.1.1 " + oneLine(err.Error()) // the mail waits until somebody adds the user
			} else {
				r.originalTo = originalTo(line)
				s.recipients = append(s.recipients, r)
			}
		case verb == "DATA" && len(s.recipients) > 0:
			if reply, err = s.data(); err != nil {
				return
			}
			s.recipients = nil
		case verb == "RSET":
			s.recipients = nil
		case verb == "QUIT":
			reply = "221 2.0.0 Bye"
		case verb != "NOOP":
			reply = "503 5.5.1 The command is unknown, malformed or out of order"
		}
	}
}

// data takes the whole message before it delivers any of it. It returns the last reply, which it has not sent.
func (s *session) data() (reply string, err error) {
	file, err := nameless.Create("", "postroad-local-")
	if err != nil {
		return "451 4.3.0 " + oneLine(err.Error()), nil
	}
	defer file.Close()
	if err := s.reply("354 Go ahead"); err != nil {
		return "", err
	}
	content := s.DotReader() // the reader also turns CRLF into LF
	limit := cmp.Or(s.Config.MaxMessageSize, DefaultMaxMessageSize)
	size, err := io.Copy(file, io.LimitReader(content, limit))
	var excess int64
	if err == nil && size == limit {
		excess, err = io.Copy(io.Discard, content)
	}
	for i, r := range s.recipients {
		if err == nil && i > 0 {
			err = s.reply(reply)
		}
		if err != nil {
			return "", err
		}
		if excess > 0 { // the node has accepted the message, so it waits for the administrator
			reply = fmt.Sprintf("452 4.3.4 the message is larger than %d bytes; raise maxMessageSize in %s", limit, ConfigFile)
		} else {
			reply = s.deliver(r, s.sender, io.NewSectionReader(file, 0, size))
		}
	}
	return reply, nil
}

// oneLine makes the text of a reply from a program's output.
func oneLine(text string) string {
	quoted := fmt.Sprintf("%+.300q", strings.Join(strings.Fields(text), " "))
	return quoted[1 : len(quoted)-1]
}
