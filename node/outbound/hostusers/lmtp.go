package hostusers

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"net/textproto"
	"os"
	"regexp"
	"strings"
	"sync"

	"github.com/postroad/postroad/node/mail"
)

// Agent is an LMTP server for the users of this host.
type Agent struct {
	Config Config
	// Store is the command line of a program that calls [Store] with a further argument and its standard input.
	Store []string
}

// Serve answers the node until ctx ends, and then waits for the deliveries that have begun.
func (a *Agent) Serve(ctx context.Context, l net.Listener) error {
	var sessions sync.WaitGroup
	defer sessions.Wait()
	defer context.AfterFunc(ctx, func() { _ = l.Close() })()
	for {
		conn, err := l.Accept()
		if ctx.Err() != nil {
			return nil
		} else if err != nil {
			return err
		}
		sessions.Go(func() {
			defer conn.Close()
			// A delivery that has begun still gets its reply, or the node would repeat it.
			defer context.AfterFunc(ctx, func() { _ = conn.(*net.UnixConn).CloseRead() })()
			(&session{Agent: a, Conn: textproto.NewConn(conn)}).run()
		})
	}
}

type session struct {
	*Agent
	*textproto.Conn
	sender     string
	recipients []recipient
}

// pathArgument finds the address in MAIL and RCPT. A quoted local part may contain ">".
var pathArgument = regexp.MustCompile(`<((?:"(?:[^"\\]|\\.)*")?[^>]*)>`)

func (s *session) run() {
	for reply := "220 localhost Postroad local delivery"; s.PrintfLine("%s", reply) == nil && !strings.HasPrefix(reply, "221"); {
		raw, err := s.R.ReadSlice('\n') // the buffer limits the length of a command
		if err != nil {
			return
		}
		line := string(mail.Visible(bytes.TrimRight(raw, "\r\n")))
		verb, _, _ := strings.Cut(strings.ToUpper(line), " ")
		path := pathArgument.FindStringSubmatch(line)
		switch reply = "250 2.0.0 OK"; {
		case verb == "LHLO":
			reply = "250-localhost\r\n250-8BITMIME\r\n250-SMTPUTF8\r\n250 ENHANCEDSTATUSCODES"
		case verb == "MAIL" && path != nil:
			s.sender, s.recipients = path[1], nil
		case verb == "RCPT" && path != nil:
			if r, err := s.Config.recipient(path[1]); err != nil {
				reply = "450 4.1.1 " + oneLine(err.Error()) // the mail waits until somebody adds the user
			} else {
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
	file, err := os.CreateTemp("", "postroad-local-")
	if err != nil {
		return "451 4.3.0 " + oneLine(err.Error()), nil
	}
	defer file.Close()
	_ = os.Remove(file.Name()) // the open file keeps its content
	if err := s.PrintfLine("354 Go ahead"); err != nil {
		return "", err
	}
	size, err := io.Copy(file, s.DotReader()) // it also turns CRLF into LF
	for i, r := range s.recipients {
		if err == nil && i > 0 {
			err = s.PrintfLine("%s", reply)
		}
		if err != nil {
			return "", err
		}
		reply = s.deliver(r, s.sender, io.NewSectionReader(file, 0, size))
	}
	return reply, nil
}

// oneLine makes the text of a reply from a program's output.
func oneLine(text string) string {
	quoted := fmt.Sprintf("%+.300q", strings.Join(strings.Fields(text), " "))
	return quoted[1 : len(quoted)-1]
}
