package maillog

import (
	"net/netip"
	"strconv"
	"strings"
)

// exchangeReceiveParser reads Exchange's SMTP receive log (RECV*.LOG), which has each command and each reply of the
// inbound sessions. The log does not say where the mail went, so the only fates are Accepted and Refused.
//
// Exchange has two services that write such logs. The front end takes the connections of clients, and passes their mail
// or their whole sessions on to the hub, which queues the mail.
type exchangeReceiveParser struct {
	reader   *reader
	sessions table[string, *receiveSession] // The key is the session ID.
	proxy    *proxyJoiner
}

// receiveSession is one SMTP connection in the receive log.
type receiveSession struct {
	dialogue
	// unanswered are the commands that wait for their replies, oldest first. With pipelining there are several.
	unanswered []command
	// internal says that the client is another Exchange server, or the front end of this server. Such mail is left out,
	// because the log of its first hop has it already.
	internal bool
	// frontEndID is the ID of the front end's session that this session of the hub continues, or "".
	frontEndID string
}

// command is an SMTP command. Its verb is in upper case.
type command struct{ verb, argument string }

// These are the values of the column "event".
const (
	eventConnect    = "+"
	eventDisconnect = "-"
	eventCommand    = "<"
	eventReply      = ">"
	eventRemark     = "*"
)

// newExchangeReceiveParser returns a parser that reports to r.
func newExchangeReceiveParser(r *reader) *exchangeReceiveParser {
	p := &exchangeReceiveParser{reader: r, proxy: newProxyJoiner(r.emit)}
	p.sessions.onEvict = func(*receiveSession) {}
	return p
}

// parseEndpoint reads an address with its port. Exchange may write IPv6 without brackets, so the last colon divides them.
func parseEndpoint(s string) (netip.Addr, int) {
	colon := strings.LastIndexByte(s, ':')
	port, _ := strconv.ParseUint(s[colon+1:], 10, 16)
	return parseAddr(strings.Trim(s[:max(colon, 0)], "[]")), int(port)
}

// receiveColumns are the positions of the fields that the parser reads.
type receiveColumns struct {
	time, sessionID, localEndpoint, remoteEndpoint, event, data, context column
}

// rowReader returns the function that processes each row of a log with these columns.
func (p *exchangeReceiveParser) rowReader(names columnNames) func(line string) bool {
	c := &receiveColumns{
		time:           names.find("date-time"),
		sessionID:      names.find("session-id"),
		localEndpoint:  names.find("local-endpoint"),
		remoteEndpoint: names.find("remote-endpoint"),
		event:          names.find("event"),
		data:           names.find("data"),
		context:        names.find("context"),
	}
	return func(line string) bool { return p.readRow(c, p.reader.w3c.splitCSV(line)) }
}

// readRow processes one row, and reports whether it was understood.
func (p *exchangeReceiveParser) readRow(c *receiveColumns, row []string) bool {
	if len(row) <= int(c.data) || !beginsWithDate(c.time.of(row)) {
		return false
	}
	id := c.sessionID.of(row)
	event := c.event.of(row)
	s, known := p.sessions.get(id)
	if !known || event == eventConnect {
		s = newReceiveSession(c, row)
		if s == nil {
			return false
		}
		p.sessions.remove(id)
		p.sessions.add(boundedCopy(id), s)
	}
	switch event {
	case eventDisconnect:
		p.sessions.remove(id)
	case eventCommand:
		s.recordCommand(c.data.of(row))
	case eventReply:
		p.recordReply(s, c.time.of(row), c.data.of(row))
		p.sessions.setWeight(id, s.weight()+len(s.unanswered))
	case eventRemark:
		p.recordRemark(id, s, c.data.of(row), c.context.of(row))
	}
	return true
}

// newReceiveSession starts a session at its first row in the log. It returns nil if the row has no client address.
func newReceiveSession(c *receiveColumns, row []string) *receiveSession {
	addr, _ := parseEndpoint(c.remoteEndpoint.of(row))
	if !addr.IsValid() {
		return nil
	}
	_, port := parseEndpoint(c.localEndpoint.of(row))
	client := Client{Addr: addr, Port: port}
	if c.event.of(row) == eventConnect { // If the log begins within the session, STARTTLS may have come earlier.
		client.TLS = No
	}
	return &receiveSession{dialogue: dialogue{client: client}}
}

// recordRemark looks for a sign-in in a row that is neither a command nor a reply. The remark "authenticated" names the
// account. If that remark is missing, the remark with which the front end passes the session on names it too.
func (p *exchangeReceiveParser) recordRemark(sessionID string, s *receiveSession, data, context string) {
	account := data
	if context != "authenticated" {
		var isProxyRemark bool
		account, isProxyRemark = proxiedAccount(context)
		if !isProxyRemark || s.client.SignedIn {
			return
		}
	}
	s.client.Account = boundedCopy(account)
	s.client.SignedIn = true
	p.reader.noteSignIn(&s.client)
	if !s.internal {
		p.proxy.addClient(sessionID, s.client)
	}
}

// recordCommand processes a command of the client. Commands that describe the client take effect at once. Commands of a
// mail transaction are queued until their replies come.
func (s *receiveSession) recordCommand(line string) {
	const maxPipelined = 1000
	verb, argument := cutWord(line)
	verb = strings.ToUpper(verb)
	switch verb {
	case "HELO", "EHLO":
		s.unanswered = nil
		s.transaction = nil
		if s.client.Hello == "" {
			s.client.Hello = boundedCopy(argument)
		}
	case "AUTH":
		mechanism, _ := cutWord(argument)
		s.client.Mechanism = boundedCopy(strings.ToUpper(mechanism))
	case "STARTTLS":
		s.client.TLS = Yes
	case "X-ANONYMOUSTLS", "X-EXPS", "XPROXYFROM": // Only Exchange servers send these commands.
		s.internal = true
	case "XPROXY":
		s.switchToProxiedClient(argument)
	case "MAIL", "RCPT", "DATA", "BDAT", "RSET", "NOOP":
		if len(s.unanswered) < maxPipelined {
			s.unanswered = append(s.unanswered, command{verb: boundedCopy(verb), argument: boundedCopy(argument)})
		}
	}
}

// switchToProxiedClient processes the argument of XPROXY. With that command the front end says that it has let a client
// sign in, and that the rest of the session is that client's. Port 587 is assumed until the front end's log says more.
func (s *receiveSession) switchToProxiedClient(argument string) {
	ip, _ := textBetween(argument, " IP=", " ")
	addr := parseAddr(ip)
	if !addr.IsValid() {
		return
	}
	hello, _ := textBetween(argument, " DOMAIN=", " ")
	id, _ := textBetween(argument, "SID=", " ")
	s.frontEndID = boundedCopy(id)
	s.client = Client{Addr: addr, Hello: boundedCopy(hello), SignedIn: true, Port: 587}
	s.internal = false
}

// recordReply matches a reply to the oldest unanswered command. It skips 354 and the leading lines of a multi-line reply,
// because the command's final reply is still to come. timeText is the time of the row.
func (p *exchangeReceiveParser) recordReply(s *receiveSession, timeText, reply string) {
	hasMoreLines := len(reply) > 3 && reply[3] == '-'
	if len(s.unanswered) == 0 || strings.HasPrefix(reply, "354") || hasMoreLines {
		return
	}
	cmd := s.unanswered[0]
	s.unanswered = s.unanswered[1:]
	var ended *pendingMessage
	switch cmd.verb {
	case "MAIL":
		sender, parameters := parsePath(cmd.argument, " ")
		declaredSize, _ := textBetween(strings.ToUpper(parameters), "SIZE=", " ")
		size, _ := strconv.ParseInt(declaredSize, 10, 64)
		ended = s.mail(parseW3CTime(timeText), p.reader.place, sender, size, reply)
	case "RCPT":
		to, _ := parsePath(cmd.argument, " ")
		ended = s.rcpt(to, reply)
	case "RSET":
		s.transaction = nil
	case "DATA":
		ended = s.endOfData(reply)
	case "BDAT":
		if isRefusal(reply) || strings.HasSuffix(strings.ToUpper(cmd.argument), "LAST") {
			ended = s.endOfData(reply)
		}
	}
	if ended != nil {
		p.finishMessage(s, ended)
	}
}

// finishMessage emits a message of session s, or counts it as left out. Mail that the front end has proxied goes to the
// proxyJoiner, which adds the account.
func (p *exchangeReceiveParser) finishMessage(s *receiveSession, m *pendingMessage) {
	switch {
	case isHealthProbe(m.Sender) || isHealthProbe(m.Results[0].Recipient):
		p.reader.LeftOut[leftOutProbe]++
	case s.internal:
		p.reader.LeftOut[leftOutInternal]++
	case s.frontEndID != "":
		p.proxy.addMessage(s.frontEndID, m)
	default:
		p.reader.emit(&m.Message)
	}
}
