package sickhost

import (
	"bufio"
	"crypto/tls"
	"io"
	"net"
	"net/textproto"
	"strconv"
	"strings"
	"time"
)

// readAhead is how many commands a session reads before it has answered them. It plays the part of the socket's buffer.
const readAhead = 1024

// command is a command whose content, if it has any, has been read.
type command struct {
	verb, argument string
	// end is set if the command ends a message.
	end bool
}

// session answers one command after the other, as a real server does. It reads ahead only to count the ends that await a reply.
type session struct {
	host    *Host
	conn    net.Conn
	in      *bufio.Reader
	out     *bufio.Writer
	stopped <-chan struct{}
	over    chan struct{}

	secure     bool
	names      []string // These are the accepted recipients of the transaction.
	unanswered int      // The host's lock guards it.
}

func (h *Host) serve(conn net.Conn, stopped <-chan struct{}) {
	s := &session{host: h, conn: conn, in: bufio.NewReader(conn), out: bufio.NewWriter(conn), stopped: stopped, over: make(chan struct{})}
	defer close(s.over)
	go func() {
		select {
		case <-stopped:
		case <-s.over:
		}
		conn.Close()
	}()
	defer func() { s.out.Flush() }()
	if !s.available() {
		return
	}
	s.say("220 sick.test ESMTP")
	for s.out.Flush() == nil && s.answerBatch() {
	}
}

// answerBatch answers commands up to DATA or STARTTLS, after which the input has another form. It reports whether the session goes on.
func (s *session) answerBatch() bool {
	commands := make(chan command, readAhead)
	go s.read(commands)
	for c := range commands {
		if !s.available() || !s.answer(c) {
			return false
		}
		if c.endsBatch() {
			return true
		}
		if len(commands) == 0 && s.out.Flush() != nil {
			return false
		}
	}
	return false
}

func (c command) endsBatch() bool { return c.verb == "DATA" || c.verb == "STARTTLS" }

func (s *session) read(commands chan<- command) {
	defer close(commands)
	name := ""
	for {
		line, err := s.in.ReadString('\n')
		if err != nil {
			return
		}
		verb, argument, _ := strings.Cut(strings.TrimSpace(line), " ")
		c := command{verb: strings.ToUpper(verb), argument: argument}
		if c.verb == "RCPT" {
			name = nameIn(argument)
		}
		if c.verb == "BDAT" {
			size, last, _ := strings.Cut(argument, " ")
			octets, err := strconv.Atoi(size)
			if err != nil {
				return
			}
			if _, err := s.in.Discard(octets); err != nil {
				return
			}
			c.end = last != ""
		}
		if c.end {
			s.countUnanswered(1)
			s.host.locked(func() { s.host.record.Ends[name] = append(s.host.record.Ends[name], time.Now()) })
		}
		select {
		case commands <- c:
		case <-s.over:
			return
		}
		if c.endsBatch() {
			return
		}
	}
}

func (s *session) countUnanswered(change int) {
	s.host.locked(func() {
		s.unanswered += change
		s.host.record.MostUnanswered = max(s.host.record.MostUnanswered, s.unanswered)
	})
}

// available plays the faults that end a session, and reports whether the session goes on.
func (s *session) available() bool {
	b := s.host.behaves()
	if b.Silent {
		return s.wait(nil)
	}
	if b.Unavailable {
		s.host.locked(func() { s.host.record.Refusals++ })
		s.say("421 4.3.2 Service not available, closing the connection")
	}
	return !b.Unavailable
}

// answer reports whether the session goes on.
func (s *session) answer(c command) bool {
	b := s.host.behaves()
	switch c.verb {
	case "EHLO":
		s.names = nil
		s.say("250-sick.test")
		s.offer("PIPELINING", !b.NoPipelining)
		s.offer("CHUNKING", !b.NoChunking)
		s.offer("STARTTLS", b.TLS != nil && !s.secure)
		s.say("250-8BITMIME\r\n250-SIZE 0\r\n250 ENHANCEDSTATUSCODES")
	case "STARTTLS":
		return s.startTLS(b.TLS)
	case "MAIL", "RSET":
		s.names = nil
		s.say("250 2.0.0 Ok")
	case "RCPT":
		s.recipient(c.argument, b)
	case "DATA":
		return s.data()
	case "BDAT":
		if c.end {
			return s.end()
		}
		s.say("250 2.0.0 Ok")
	case "HELO", "NOOP":
		s.say("250 Ok")
	case "QUIT":
		s.say("221 2.0.0 Bye")
		return false
	default:
		s.say("502 5.5.1 Unknown command")
	}
	return true
}

func (s *session) offer(extension string, offered bool) {
	if offered {
		s.say("250-" + extension)
	}
}

func (s *session) startTLS(config *tls.Config) bool {
	if config == nil || s.secure {
		s.say("502 5.5.1 STARTTLS was not offered")
		return true
	}
	s.say("220 2.0.0 Go on")
	err := s.out.Flush()
	secure := tls.Server(s.conn, config)
	s.in.Reset(secure)
	s.out.Reset(secure)
	s.secure = true
	return err == nil
}

// nameIn returns the local part in the argument of RCPT.
func nameIn(argument string) string {
	_, address, _ := strings.Cut(argument, "<")
	name, _, _ := strings.Cut(address, "@")
	return name
}

func (s *session) recipient(argument string, b Behaviour) {
	name := nameIn(argument)
	s.host.locked(func() { s.host.record.Offers[name] = append(s.host.record.Offers[name], time.Now()) })
	if b.Rcpt != nil {
		if reply := b.Rcpt(name); reply != "" {
			s.say(reply)
			return
		}
	}
	s.names = append(s.names, name)
	s.say("250 2.1.5 Ok")
}

const noRecipients = "554 5.5.1 No valid recipients"

func (s *session) data() bool {
	if len(s.names) == 0 {
		s.say(noRecipients)
		return true
	}
	s.say("354 Go on")
	if s.out.Flush() != nil {
		return false
	}
	if _, err := io.Copy(io.Discard, textproto.NewReader(s.in).DotReader()); err != nil {
		return false
	}
	s.countUnanswered(1)
	return s.end()
}

// end keeps a message and replies to its end.
func (s *session) end() bool {
	defer s.countUnanswered(-1)
	if len(s.names) == 0 {
		s.say(noRecipients)
		return true
	}
	name := s.names[0]
	s.names = nil
	b := s.host.behaves()
	thought := make(chan struct{})
	time.AfterFunc(b.PerMessage, func() { close(thought) })
	if !s.wait(thought) {
		return false
	}
	var released chan struct{}
	s.host.locked(func() {
		s.host.record.Arrivals[name] = append(s.host.record.Arrivals[name], time.Now())
		released = s.host.withheld[name]
	})
	if b.Hangs {
		return s.wait(nil)
	}
	if released != nil && !s.wait(released) {
		return false
	}
	s.say("250 2.0.0 Queued")
	return true
}

// wait sends the replies so far, and reports whether the channel was closed before the host stopped. A nil channel never is.
func (s *session) wait(until <-chan struct{}) bool {
	if s.out.Flush() != nil {
		return false
	}
	select {
	case <-until:
		return true
	case <-s.stopped:
		return false
	}
}

// say leaves an error to the next Flush.
func (s *session) say(reply string) { _, _ = s.out.WriteString(reply + "\r\n") }
