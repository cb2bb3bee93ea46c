package maillog

import (
	"net/netip"
	"strconv"
	"strings"
)

// This file reads the lines in which Postfix names an SMTP client: the sessions of smtpd, the arrival of a message, and
// verdicts such as refusals. The methods whose names begin with "read" return whether they understood their line.

// loggedHost is a host as Postfix writes it: "name[192.0.2.1]" or "name[192.0.2.1]:25".
type loggedHost struct {
	name string
	addr netip.Addr
	port int // This is 0 if the text has no port.
}

// cutHost reads a host at the beginning of s, and returns the text after it. If there is no host, all results are zero.
func cutHost(s string) (host loggedHost, rest string, ok bool) {
	name, afterName, _ := strings.Cut(s, "[")
	ip, rest, _ := strings.Cut(afterName, "]")
	if ip == "" || strings.Contains(name, " ") {
		return loggedHost{}, "", false
	}
	addr := parseAddr(ip)
	if !addr.IsValid() {
		return loggedHost{}, "", false
	}
	port, rest := cutPort(rest)
	return loggedHost{name: name, addr: addr, port: port}, rest, true
}

// cutPort reads a port such as ":25" at the beginning of s. If there is none, it returns 0 and s.
func cutPort(s string) (port int, rest string) {
	afterColon, ok := strings.CutPrefix(s, ":")
	if !ok {
		return 0, s
	}
	rest = strings.TrimLeft(afterColon, "0123456789")
	digits := afterColon[:len(afterColon)-len(rest)]
	if digits == "" { // Each refusal has ": " here, and ParseUint would be slow to build its error.
		return 0, s
	}
	n, err := strconv.ParseUint(digits, 10, 16)
	if err != nil {
		return 0, s
	}
	return int(n), rest
}

// cutClient reads a client at the beginning of s, and returns the text after it. Postfix names a client "unknown" unless
// its host name is verified. The syslog tag of the line may reveal the port to which the client connected.
func cutClient(s, tag string) (client Client, rest string, ok bool) {
	host, rest, ok := cutHost(s)
	client = Client{Addr: host.addr, NameKnown: host.name != "", Port: portOf(tag)}
	if host.name != "unknown" {
		client.Name = boundedCopy(host.name)
	}
	return client, rest, ok
}

// textBetween returns the text between the first occurrence of start, such as "helo=<", and the next occurrence of end.
// Without an end, the value is all the remaining text. ok reports whether start occurs.
func textBetween(text, start, end string) (value string, ok bool) {
	_, value, ok = strings.Cut(text, start)
	value, _, _ = strings.Cut(value, end)
	return value, ok
}

// trackSession processes a line of smtpd that has no queue ID. An smtpd process serves one connection at a time, so its
// process ID identifies the session.
func (p *postfixParser) trackSession(rec *record) {
	key := hostID{rec.host, rec.pid}
	if text, ok := strings.CutPrefix(rec.text, "connect from "); ok {
		p.sessions.evict(key)
		if host, _, ok := cutHost(text); ok {
			p.sessions.add(key.boundedCopy(), &session{client: Client{Addr: host.addr}})
		}
		return
	}
	s, ok := p.sessions.get(key)
	if !ok {
		return
	}
	if strings.HasPrefix(rec.text, proxyAccept) {
		p.restoreProxyClient(rec, s)
		return
	}
	if !s.clientIsNamedIn(rec.text) {
		return
	}
	switch {
	case strings.HasPrefix(rec.text, "disconnect from "):
		s.learnFromDisconnect(rec)
		p.sessions.evict(key)
	case strings.Contains(rec.text, "TLS connection established from "):
		s.client.TLS = Yes
	}
}

// learnFromDisconnect finds out from a session's last line whether the client used TLS and signed in. Since Postfix 3.0
// that line counts the commands, as in "ehlo=2 starttls=1 auth=0/1 commands=3/4", where 0/1 means that one attempt failed.
func (s *session) learnFromDisconnect(rec *record) {
	succeeded := func(command string) bool {
		count, ok := textBetween(rec.text, command, " ")
		return ok && !strings.HasPrefix(count, "0")
	}
	const implicitTLSPort = 465
	if succeeded(" starttls=") || portOf(rec.tag) == implicitTLSPort {
		s.client.TLS = Yes
	} else if s.client.TLS == Unknown && strings.Contains(rec.text, " commands=") {
		s.client.TLS = No
	}
	if succeeded(" auth=") {
		s.client.SignedIn = true
	}
}

// clientIsNamedIn reports whether the host after " from " in a line is the session's client. This keeps sessions apart
// whose process IDs are truncated or missing in the log.
func (s *session) clientIsNamedIn(text string) bool {
	_, afterFrom, _ := strings.Cut(text, " from ")
	host, _, _ := cutHost(afterFrom)
	return host.addr == s.client.Addr
}

// attachSession reads the SASL account of a message from the attributes of its line, and links the message to its session
// if that is known. The session remembers the account for its later messages, because a refusal does not name the account
// before Postfix 3.9.
func (p *postfixParser) attachSession(m *pendingMessage, rec *record, attributes string) {
	if account, ok := textBetween(attributes, "sasl_username=", ", "); ok {
		account, _, _ = strings.Cut(account, " sasl_") // In a refusal, only a space separates the attributes.
		mechanism, _ := textBetween(attributes, "sasl_method=", ",")
		m.Client.SignedIn = true
		m.Client.Account = boundedCopy(account)
		m.Client.Mechanism = boundedCopy(strings.ToUpper(mechanism))
		p.reader.noteSignIn(&m.Client)
	}
	s, ok := p.sessions.get(hostID{rec.host, rec.pid})
	if !ok || s.client.Addr != m.Client.Addr {
		return
	}
	m.session = s
	if m.Client.SignedIn {
		s.client.Account = m.Client.Account
	} else {
		m.Client.Account = s.client.Account
	}
}

// readClient processes the arrival of a message by SMTP. text is the part after "client=", such as
// "name[192.0.2.1], sasl_method=PLAIN, sasl_username=ada".
//
// The line has "NOQUEUE" in place of a queue ID if the mail goes to smtpd_proxy_filter. The session then keeps the client
// until the filter has answered.
func (p *postfixParser) readClient(key hostID, rec *record, text string) bool {
	client, attributes, ok := cutClient(text, rec.tag)
	if !ok {
		return key.id == "NOQUEUE"
	}
	if key.id == "NOQUEUE" {
		unqueued := &pendingMessage{Message: Message{Client: client}}
		p.attachSession(unqueued, rec, attributes)
		if unqueued.session != nil {
			unqueued.session.proxyClient = &unqueued.Client
		}
		return true
	}
	m := p.beginMessage(key, rec)
	m.Client = client
	p.attachSession(m, rec, attributes)
	return true
}

// verdict holds the parts of the text that follows "reject: ", "discard: " or "hold: ". smtpd and milters write
//
//	RCPT from name[192.0.2.1]: 554 5.7.1 TEXT; from=<a> to=<b> proto=ESMTP helo=<c>
//
// and header_checks and body_checks write
//
//	header Subject: x from name[192.0.2.1]; from=<a> to=<b> proto=ESMTP helo=<c>: 5.7.1 TEXT
type verdict struct {
	reason     string // This is the text before the semicolon.
	attributes string // This is the text after the semicolon.
	stage      string // This is the text before the first " from ", such as "RCPT".
	client     Client
	hasClient  bool // A client follows the first " from ".
	sender     string
	result     Result
}

// parseVerdict splits the text of a verdict. The result's Text is the SMTP reply in the first form, and the whole reason
// in the second form.
func parseVerdict(text, tag string, fate Fate) verdict {
	v := verdict{reason: text}
	for _, firstAttribute := range []string{"; from=<", "; proto="} {
		if i := strings.Index(text, firstAttribute); i >= 0 {
			v.reason = text[:i]
			v.attributes = text[i+1:]
			break
		}
	}
	v.sender, _ = textBetween(v.attributes, " from=<", ">")
	recipient, _ := textBetween(v.attributes, " to=<", ">")
	v.result = Result{Recipient: recipient, Final: recipient, Fate: fate, Text: v.reason}

	var afterFrom, afterClient string
	v.stage, afterFrom, _ = strings.Cut(v.reason, " from ")
	v.client, afterClient, v.hasClient = cutClient(afterFrom, tag)
	if v.hasClient && !strings.Contains(v.stage, " ") {
		v.result.Text = strings.TrimPrefix(afterClient, ": ")
	}
	return v
}

// readVerdict processes a line whose action is "reject", "discard" or "hold", with or without the prefix "milter-". text
// is the part after the action. A verdict of the daemon cleanup applies to the message with the line's queue ID. Any other
// verdict answers one SMTP command, and becomes a message of its own.
func (p *postfixParser) readVerdict(key hostID, rec *record, daemon, action string, fate Fate, text string) bool {
	v := parseVerdict(text, rec.tag, fate)
	if daemon == "cleanup" {
		p.applyContentVerdict(key, &v)
		return true
	}
	if !v.hasClient {
		return false
	}
	if v.stage == "VRFY" || v.stage == "ETRN" { // These commands carry no mail.
		return true
	}
	hello, _ := textBetween(v.attributes, " helo=<", ">")
	v.client.Hello = boundedCopy(hello)
	// The refusal of reject_sender_login_mismatch names the account.
	if account, ok := textBetween(v.reason, "not owned by user ", " "); ok {
		v.client.Account = boundedCopy(account)
		v.client.SignedIn = true
	}
	v.result.ByContent = strings.HasPrefix(action, "milter-")
	m := &pendingMessage{
		Message:     Message{Time: rec.time(p.reader.modified), Place: p.reader.place, Client: v.client, Sender: boundedCopy(v.sender)},
		arrivalSeen: true,
	}
	p.attachSession(m, rec, v.attributes)
	m.setResult(v.result)
	p.finishPart(m)
	return true
}

// applyContentVerdict records a verdict on the content of a message. The line names only the last recipient, so the
// other recipients get no result. Unless the message is held, it never reaches the queue and is finished here.
func (p *postfixParser) applyContentVerdict(key hostID, v *verdict) {
	m := p.findOrAddMessage(key)
	m.Sender = boundedCopy(v.sender)
	v.result.ByContent = true
	if v.result.Recipient != "" {
		m.setResult(v.result)
	}
	if v.result.Fate != Held {
		p.messages.evict(key)
	}
}
