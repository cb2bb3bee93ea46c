package stories

import (
	"bufio"
	"cmp"
	"crypto/tls"
	"encoding/base64"
	"io"
	"net"
	"net/textproto"
	"strconv"
	"strings"
	"time"
)

// session is a host's side of one SMTP connection. It has the extensions of Postfix.
type session struct {
	uplink
	host   *host
	offers security
	hungUp <-chan struct{}

	conn     net.Conn
	in       *textproto.Reader
	security security
	over     bool
	reached  stage
	eventful bool // the transcript already says what became of the connection

	password string    // during AUTH
	began    time.Time // of the transaction
	from     string
	to       []string
	content  strings.Builder
}

func (s *session) label() string { return s.host.name + suffixOf(s.node) }

func (s *session) note(text, subject string) {
	if s.diagnosis && subject == "" { // The sessions of the checks would bury the story.
		return
	}
	s.journal.add(event{kind: dialogue, text: s.label() + " " + text, subject: subject})
}

func (s *session) log(seen sighting) {
	if s.witness != nil {
		seen.host, seen.began, seen.at, seen.security = s.host.name, s.began, time.Now(), s.security
		s.witness(seen)
	}
}

func (s *session) use(conn net.Conn) {
	s.conn, s.in = conn, textproto.NewReader(bufio.NewReader(conn))
}

func (s *session) serve(conn net.Conn) {
	s.host.connections.Add(1)
	defer s.host.connections.Add(-1)
	s.use(conn)
	if !s.answer(atGreeting, "", "220 "+s.host.name+".example ESMTP") {
		s.over = true
	}
	for !s.over {
		line, err := s.in.ReadLine()
		if err != nil {
			break
		}
		s.obey(line)
	}
	if !s.eventful {
		s.note("sees a session without mail end after "+string(s.reached), strings.Join(s.to, ","))
	}
	time.Sleep(5 * latency) // The last reply must not race with the end of the connection.
}

func (s *session) obey(line string) {
	verb, rest, _ := strings.Cut(line, " ")
	_, address, _ := strings.Cut(rest, "<")
	address, _, _ = strings.Cut(address, ">")
	switch verb {
	case "EHLO", "HELO":
		s.answer(atHello, "", s.extensions())
	case "STARTTLS":
		authority := s.authority
		if s.offers == untrusted {
			authority = s.unknown()
		}
		s.say("220 2.0.0 Ready")
		s.use(tls.Server(s.conn, &tls.Config{GetCertificate: func(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
			return new(authority.Issue(hello.ServerName)), nil
		}}))
		s.security = s.offers
	case "AUTH":
		s.authenticate(rest)
	case "MAIL":
		s.reset()
		s.began = time.Now()
		if s.answer(atMail, address, "250 2.1.0 Ok") {
			s.from = "<" + address + ">"
		}
	case "RCPT":
		s.log(sighting{to: []string{address}})
		if s.from == "" {
			s.say("503 5.5.1 Need MAIL command")
		} else if s.answer(atRcpt, address, "250 2.1.5 Ok") {
			s.to = append(s.to, address)
		}
	case "BDAT":
		s.readChunk(rest)
	case "DATA":
		s.readData()
	case "RSET":
		s.reset()
		s.say("250 2.0.0 Ok")
	case "NOOP":
		s.say("250 2.0.0 Ok")
	case "QUIT":
		s.say("221 2.0.0 Bye")
		s.over = true
	default:
		s.say("500 5.5.2 Command not recognized")
	}
}

func (s *session) extensions() string {
	reply := "250-" + s.host.name + ".example\r\n"
	if s.security != clearText {
		reply += "250-AUTH PLAIN XOAUTH2\r\n"
	} else if s.offers != clearText {
		reply += "250-STARTTLS\r\n"
	}
	if !s.host.withoutDSN {
		reply += "250-DSN\r\n"
	}
	for extension := range strings.FieldsSeq("PIPELINING " + cmp.Or(s.host.content, "CHUNKING 8BITMIME")) {
		reply += "250-" + extension + "\r\n"
	}
	return reply + "250 ENHANCEDSTATUSCODES"
}

func (s *session) authenticate(arguments string) {
	_, response, given := strings.Cut(arguments, " ")
	if !given {
		s.say("334 ")
		response, _ = s.in.ReadLine()
	}
	plain, _ := base64.StdEncoding.DecodeString(response)
	if fields := strings.Split(string(plain), "\x00"); len(fields) == 3 {
		s.password = fields[2]
	}
	s.answer(atAuth, "", "235 2.7.0 Authentication successful")
	s.password = ""
}

func (s *session) reset() {
	s.from, s.to = "", nil
	s.content.Reset()
}

const noRecipients = "554 5.5.1 No valid recipients"

func (s *session) readChunk(arguments string) {
	digits, last := strings.CutSuffix(arguments, " LAST")
	size, _ := strconv.ParseInt(digits, 10, 64)
	switch _, err := io.CopyN(&s.content, s.in.R, size); {
	case err != nil:
		s.over = true
	case len(s.to) == 0:
		s.say(noRecipients)
	case last:
		s.finish()
	default:
		s.say("250 2.0.0 Ok")
	}
}

func (s *session) readData() {
	if len(s.to) == 0 {
		s.say(noRecipients)
		return
	}
	s.say("354 Go on")
	if _, err := io.Copy(&s.content, s.in.DotReader()); err == nil {
		s.finish()
	}
}

// hopLimit is the default of Sendmail.
const hopLimit = 25

// finish answers the end of a message. A host that is only slow keeps the message even if the relay has hung up (RFC 1047).
func (s *session) finish() {
	defer s.reset()
	s.eventful = true
	name := subjectOf(s.content.String()) + reportedIn(s.content.String())
	r := s.host.react(atDot, s.node+s.from+strings.Join(s.to, ","))
	if strings.Count(s.content.String(), "Received:") > hopLimit {
		r.reply = "554 5.4.6 Too many hops"
	}
	heard := s.pause(atDot, r)
	agrees := r.reply == "" && !r.disconnects
	accepted := r.keeps || agrees && (heard || r.until == nil)
	s.log(sighting{from: s.from, to: s.to, content: s.content.String(), accepted: accepted})
	if accepted {
		label := s.label()
		if s.host.offered.Load() != nil {
			label += " (with " + offers[s.security] + ")"
		}
		s.journal.accepted(time.Now(), label, name, s.to)
		if s.host.inbox != nil {
			s.host.inbox(s.to, s.content.String())
		}
	}
	if heard {
		s.reply(atDot, name, r, "250 2.0.0 Queued")
	}
}

// answer replies as the host's rules say, and reports whether the host has agreed.
func (s *session) answer(at stage, address, agreement string) bool {
	s.reached = at
	r := s.host.react(at, s.node+s.password+s.from+address)
	if !s.pause(at, r) {
		return false
	}
	s.reply(at, address, r, agreement)
	return r.reply == ""
}

func (s *session) reply(at stage, subject string, r reaction, agreement string) {
	if r.reply != "" {
		s.eventful = true
		words := strings.Fields(r.reply)
		s.note("replies "+strings.Join(words[:min(2, len(words))], " ")+" at "+string(at), subject)
	}
	s.say(cmp.Or(r.reply, agreement))
	s.over = strings.HasPrefix(r.reply, "421")
}

// pause reports whether the relay has waited for a reaction.
func (s *session) pause(at stage, r reaction) bool {
	if r.disconnects {
		s.note("disconnects at "+string(at), "")
		s.over, s.eventful = true, true
		return false
	}
	if r.wait == 0 && r.until == nil {
		return true
	}
	began := time.Now()
	var elapsed <-chan time.Time
	if r.until == nil {
		elapsed = time.After(r.wait)
	}
	select {
	case <-elapsed:
	case <-r.until:
	case <-s.hungUp:
		s.note("is hung up on at "+string(at)+" after "+time.Since(began).Round(time.Second).String(), "")
		s.over, s.eventful = true, true
	}
	return !s.over
}

func (s *session) say(reply string) {
	time.Sleep(latency) // The relay deals with each pipelined reply before it gets the next.
	_, _ = io.WriteString(s.conn, reply+"\r\n")
}

// reportedIn lists the recipients that a report names.
func reportedIn(content string) (list string) {
	for line := range strings.Lines(content) {
		if address, ok := strings.CutPrefix(line, "Final-Recipient: rfc822;"); ok {
			list += " <" + strings.TrimSpace(address) + ">"
		}
	}
	return list
}

func subjectOf(content string) string {
	_, rest, _ := strings.Cut(content, "Subject: ")
	subject, _, _ := strings.Cut(rest, "\n")
	return strings.TrimSpace(subject)
}
