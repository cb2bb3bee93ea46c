package maillog

import (
	"slices"
	"strconv"
	"strings"
)

// postfixParser joins the lines that Postfix's daemons write about one queue ID into one message. The usual lines are
//
//	postfix/smtpd[812]: 4F2A1: client=app.example.com[192.0.2.1]
//	postfix/cleanup[815]: 4F2A1: message-id=<1@app.example.com>
//	postfix/qmgr[700]: 4F2A1: from=<a@example.com>, size=512, nrcpt=1 (queue active)
//	postfix/smtp[816]: 4F2A1: to=<b@example.net>, relay=mx.example.net[198.51.100.1]:25, ..., status=sent (250 Ok)
//	postfix/qmgr[700]: 4F2A1: removed
//
// A message stays in the table messages until its line "removed", and then for a while in the table removed. Eviction
// from either table calls finishPart, then emitOrHold, and finally emit.
//
// The methods whose names begin with "read" return whether they understood their line.
type postfixParser struct {
	reader   *reader
	messages table[hostID, *pendingMessage] // These messages are still in Postfix's queue. The key is the queue ID.
	removed  table[hostID, *pendingMessage] // These have left the queue, and may yet be joined with another message.
	sessions table[hostID, *session]        // These SMTP connections are open. The key is the process ID of smtpd.

	heldWeight   int      // This is the total weight of the messages that wait for the ends of their sessions.
	hosts        []string // These are the first maxHosts hosts that have had messages.
	lastSequence int64    // This is the sequence number of the latest message.

	// These fields serve to recognise content filters (see postfix_filter.go).
	filterHops     map[string]bool // These next hops are known to be content filters.
	anyMayReinject bool            // Some message has had its flag mayReinject set.
}

// maxHosts bounds the search for a queue ID under other host names.
const maxHosts = 64

// hostID is a queue ID or a process ID together with its host. The ID alone is ambiguous, because a central syslog has
// the lines of several hosts.
type hostID struct{ host, id string }

// boundedCopy returns a key that shares no memory with its line.
func (k hostID) boundedCopy() hostID { return hostID{boundedCopy(k.host), boundedCopy(k.id)} }

// session is an SMTP connection to smtpd. With Postfix's default settings only the last line of a session says whether
// it had TLS, so its messages wait for that line.
type session struct {
	client Client
	ended  bool
	held   []*pendingMessage // These messages are finished, and wait for the end of the session.
	// proxyClient is the client, with its account, of the latest message that went to smtpd_proxy_filter, or nil.
	proxyClient *Client
}

// newPostfixParser returns a parser that reports to r.
func newPostfixParser(r *reader) *postfixParser {
	p := &postfixParser{reader: r, filterHops: map[string]bool{}}
	p.messages.onEvict = p.finishPart
	p.removed.onEvict = p.finishPart
	p.sessions.onEvict = p.endSession
	return p
}

// daemonOf returns the last part of a syslog tag, such as "smtpd" for "postfix/smtpd", or "" if the tag is not Postfix's.
// The setting syslog_name can replace "postfix" with any word, so the well-known daemons are accepted after any prefix.
func daemonOf(tag string) string {
	slash := strings.LastIndexByte(tag, '/')
	daemon := tag[slash+1:]
	switch daemon {
	case "smtpd", "cleanup", "qmgr", "smtp", "lmtp", "local", "virtual", "pipe", "pickup", "bounce", "error", "discard", "postscreen":
		if slash > 0 {
			return daemon
		}
	default:
		if strings.HasPrefix(tag, "postfix") {
			return daemon
		}
	}
	return ""
}

// portOf returns the listening port that the service in a syslog tag stands for, such as 587 for
// "postfix/submission/smtpd". It returns 0 if the tag does not say.
func portOf(tag string) int {
	const lowestPort = 25 // A lower number, as in "postfix-2", names an instance.
	isSeparator := func(r rune) bool { return r == '/' || r == '-' || r == ':' }
	for part := range strings.FieldsFuncSeq(tag, isSeparator) {
		switch part {
		case "submission":
			return 587
		case "submissions", "smtps":
			return 465
		}
		if isDigits(part) {
			if n, err := strconv.ParseUint(part, 10, 16); err == nil && n >= lowestPort {
				return int(n)
			}
		}
	}
	return 0
}

// isQueueID reports whether s looks like a queue ID. The short form is hexadecimal. The form of enable_long_queue_ids
// is alphanumeric, with a "z" between its two parts.
func isQueueID(s string) bool {
	hexadecimal := true
	for i := range len(s) {
		switch c := s[i]; {
		case '0' <= c && c <= '9', 'A' <= c && c <= 'F':
		case 'G' <= c && c <= 'Z', 'a' <= c && c <= 'z':
			hexadecimal = false
		default:
			return false
		}
	}
	if hexadecimal {
		return len(s) >= 5
	}
	return len(s) >= 12 && strings.Contains(s, "z")
}

// readRecord processes one entry of the system log. An entry of another program is counted, and passes as understood.
func (p *postfixParser) readRecord(rec *record) bool {
	daemon := daemonOf(rec.tag)
	if daemon == "" {
		p.reader.OtherPrograms++
		return true
	}
	p.reader.noteFormat("Postfix")
	if text, ok := strings.CutPrefix(rec.text, "message repeated "); ok {
		return p.readRepeated(rec, text)
	}
	if daemon == rec.tag { // The tag has no slash, so it names no daemon.
		daemon = guessDaemon(rec.text)
	}
	id, text, _ := strings.Cut(rec.text, ": ")
	if id == "NOQUEUE" || isQueueID(id) {
		return p.readMessageLine(hostID{rec.host, id}, rec, daemon, text)
	}
	if daemon == "smtpd" {
		p.trackSession(rec)
	}
	return rec.text != ""
}

// readMessageLine processes a line that begins with a queue ID or with "NOQUEUE". text is the part after the ID.
func (p *postfixParser) readMessageLine(key hostID, rec *record, daemon, text string) bool {
	switch {
	case strings.HasPrefix(text, "to=<"):
		return p.readDelivery(p.keyOnAnyHost(key), daemon, text)
	case strings.HasPrefix(text, "from=<"):
		return p.readQueueActive(key, text)
	case text == "removed":
		if m, ok := p.messages.remove(key); ok {
			m.Complete = true
			p.keepAfterRemoval(key, m)
		}
		return true
	case strings.HasPrefix(text, "message-id="):
		p.setMessageID(key, text[len("message-id="):])
		return true
	case strings.HasPrefix(text, "client="):
		return p.readClient(key, rec, text[len("client="):])
	case strings.HasPrefix(text, "uid="): // The daemon pickup has taken the message from a local program.
		m := p.beginMessage(key, rec)
		uid, _ := cutWord(text[len("uid="):])
		m.Client.User = boundedCopy(uid)
		_, sender, _ := strings.Cut(text, " from=<")
		sender, _, _ = strings.Cut(sender, ">")
		m.Client.WrittenSender = boundedCopy(sender)
		return true
	}
	action, details, _ := strings.Cut(text, ": ")
	switch strings.TrimPrefix(action, "milter-") {
	case "reject":
		return p.readVerdict(key, rec, daemon, action, Refused, details)
	case "discard":
		return p.readVerdict(key, rec, daemon, action, Discarded, details)
	case "hold":
		return p.readVerdict(key, rec, daemon, action, Held, details)
	}
	return isRemark(action)
}

// isRemark reports whether text begins a known line about a message that does not affect the message's results.
func isRemark(text string) bool {
	return slices.ContainsFunc([]string{
		"host ", "lost connection", "conversation with", "sender ", "postmaster ", "resent-message-id=", "enabling PIX",
		"warn", "info", "replace", "prepend", "strip", "filter", "redirect", "bcc", "pass", "reject_warning", "permit", "milter-", "proxy-",
		"Cannot start TLS", "Server certificate", "server certificate", "TLS", "SASL", "REQUIRETLS", "SMTPUTF8", "breaking line",
		"skipped", "requeued", "released from hold", "placed on hold", "expired", "removed", "message size", "DNS",
	}, func(prefix string) bool { return strings.HasPrefix(text, prefix) })
}

// readRepeated processes rsyslog's "message repeated 3 times: [ TEXT]" by reading TEXT that many times. text is the part
// from the number on. rec.text is replaced with TEXT.
func (p *postfixParser) readRepeated(rec *record, text string) bool {
	const maxRepeats = 1000
	number, repeated, ok := strings.Cut(text, " times: [")
	count, err := strconv.Atoi(number)
	rec.text = strings.TrimSpace(strings.TrimSuffix(repeated, "]"))
	nested := strings.HasPrefix(rec.text, "message repeated ")
	if !ok || err != nil || nested {
		return false
	}
	for range min(count, maxRepeats) {
		if !p.readRecord(rec) {
			return false
		}
	}
	return true
}

// findOrAddMessage returns the queued message with this key, and creates it if there is none.
func (p *postfixParser) findOrAddMessage(key hostID) *pendingMessage {
	if m, ok := p.messages.get(key); ok {
		return m
	}
	p.lastSequence++
	m := &pendingMessage{sequence: p.lastSequence}
	p.messages.add(key.boundedCopy(), m)
	if len(p.hosts) < maxHosts && !slices.Contains(p.hosts, key.host) {
		p.hosts = append(p.hosts, boundedCopy(key.host))
	}
	return m
}

// keyOnAnyHost returns the key of a queued message that has key's queue ID, preferably on key's own host. If there is no
// such message, it returns key. The lines of one message can name different hosts, because in maillog_file a service
// with its own myhostname writes that name as the host.
func (p *postfixParser) keyOnAnyHost(key hostID) hostID {
	if _, ok := p.messages.get(key); ok {
		return key
	}
	for _, host := range p.hosts {
		other := hostID{host, key.id}
		if _, ok := p.messages.get(other); ok {
			return other
		}
	}
	return key
}

// beginMessage returns the message for a line that reports an arrival. Postfix reuses short queue IDs, so an earlier
// message with the same ID is finished first.
func (p *postfixParser) beginMessage(key hostID, rec *record) *pendingMessage {
	if earlier, ok := p.messages.get(key); ok {
		if earlier.arrivalSeen || earlier.queued {
			p.messages.evict(key)
		}
	}
	m := p.findOrAddMessage(key)
	m.arrivalSeen = true
	m.notFromClient = false
	m.Place = p.reader.place
	m.Time = rec.time(p.reader.modified)
	return m
}

// setMessageID processes the line "message-id=" of the daemon cleanup. Every message gets that line after its arrival,
// so a message that has had no arrival by then was generated by Postfix itself.
func (p *postfixParser) setMessageID(key hostID, messageID string) {
	// If smtpd has logged the arrival under another host name, the message moves to the name that cleanup and qmgr use.
	if arrivalKey := p.keyOnAnyHost(key); arrivalKey != key {
		if m, _ := p.messages.get(arrivalKey); !m.queued {
			p.messages.remove(arrivalKey)
			p.messages.add(key.boundedCopy(), m)
		}
	}
	m := p.findOrAddMessage(key)
	m.notFromClient = !m.arrivalSeen
	m.messageID = boundedCopy(messageID)
}

// finishPart is called once when a message's own lines have ended, and once when each of its children has finished. A
// child is a message that an alias or a content filter has made of it under a new queue ID. Only the last call goes on:
// it passes a child to its parent, and any other message to emitOrHold.
func (p *postfixParser) finishPart(m *pendingMessage) {
	m.awaitedParts-- // The count covers only the children, so the last call makes it -1.
	if m.awaitedParts >= 0 {
		return
	}
	p.mergeReinjected(m)
	if m.parent == nil {
		p.emitOrHold(m)
		return
	}
	forwardedByAlias := !m.arrivalSeen // The children of a content filter have arrivals, and mergeReinjected merges them.
	if forwardedByAlias {
		for _, result := range m.Results {
			m.parent.setResult(result)
		}
		m.parent.Complete = m.parent.Complete && m.Complete
	}
	p.finishPart(m.parent)
}

// emitOrHold disposes of a finished message. It counts a message that cannot be replayed as left out. It holds a message
// back in its session if the session's last line may yet say whether TLS was used, and if there is room.
func (p *postfixParser) emitOrHold(m *pendingMessage) {
	s := m.session
	tlsStillOpen := s != nil && !s.ended && s.client.TLS == Unknown
	switch {
	case len(m.Results) == 0 && !m.queued:
		// The client gave up before the end of its transaction, so there is no message.
	case m.notFromClient:
		p.reader.LeftOut[leftOutGenerated]++
	case !m.arrivalSeen:
		p.reader.LeftOut[leftOutBeforeLog]++
	case len(m.Results) == 0:
		p.reader.LeftOut[leftOutNoRecipient]++
	case tlsStillOpen && p.heldWeight < maxWeight/4:
		s.held = append(s.held, m)
		p.heldWeight += m.weight()
	default:
		p.emit(m)
	}
}

// emit adds the session's knowledge of TLS and sign-in to a message, and passes the message to the caller.
func (p *postfixParser) emit(m *pendingMessage) {
	if s := m.session; s != nil {
		m.Client.TLS = s.client.TLS
		m.Client.SignedIn = m.Client.SignedIn || s.client.SignedIn
	}
	p.reader.emit(&m.Message)
}

// endSession emits the messages that have waited for the end of a session.
func (p *postfixParser) endSession(s *session) {
	s.ended = true
	for _, m := range s.held {
		p.heldWeight -= m.weight()
		p.emit(m)
	}
	s.held = nil
}

// readQueueActive processes qmgr's "from=<a@example.com>, size=512, nrcpt=1 (queue active)". The line is repeated for
// each delivery attempt, and only the first counts.
func (p *postfixParser) readQueueActive(key hostID, text string) bool {
	sender, rest, ok := strings.Cut(text[len("from=<"):], ">, size=")
	if !ok {
		return strings.Contains(text, ">, status=") // The line "from=<a>, status=expired" is understood and ignored.
	}
	m := p.findOrAddMessage(key)
	if m.queued {
		return true
	}
	m.queued = true
	m.Sender = boundedCopy(sender)
	size, _, _ := strings.Cut(rest, ",")
	m.Size, _ = strconv.ParseInt(size, 10, 64)
	if p.anyMayReinject && m.isFromThisHost() { // A content filter may have handed an earlier message back as m.
		p.visitRecent(key.host, func(original *pendingMessage) { original.adoptIfSameMail(m) })
	}
	return true
}

// readDelivery processes "to=<a>, orig_to=<b>, relay=host[192.0.2.1]:25, ..., status=sent (250 Ok)", which reports one
// delivery attempt for one recipient.
func (p *postfixParser) readDelivery(key hostID, daemon, text string) bool {
	addresses, rest, hasRelay := strings.Cut(text[len("to=<"):], ">, relay=")
	relay, rest, _ := strings.Cut(rest, ", ")
	_, rest, hasStatus := strings.Cut(rest, "status=")
	if !hasRelay || !hasStatus {
		return false
	}
	status, reason := cutWord(rest)
	reason = strings.TrimSuffix(strings.TrimPrefix(reason, "("), ")")
	if status == "deliverable" || status == "undeliverable" { // This is a probe of address verification, and no mail.
		return true
	}
	result := resultOfDelivery(daemon, relay, status, reason)
	var hasOriginal bool
	result.Final, result.Recipient, hasOriginal = strings.Cut(addresses, ">, orig_to=<")
	if !hasOriginal {
		result.Recipient = result.Final
	}
	m := p.findOrAddMessage(key)
	if childID, forwarded := strings.CutPrefix(reason, "forwarded as "); forwarded && daemon == "local" {
		if p.adoptForwarded(m, hostID{key.host, childID}) {
			return true // The child's results will take the place of this result.
		}
		result.Fate = Accepted
	}
	m.setResult(result)
	p.detectContentFilter(key.host, m, &result, reason)
	p.messages.setWeight(key, m.weight())
	return true
}

// adoptForwarded makes m the parent of the message as which an alias or a .forward file has forwarded it. It reports
// whether m is now the parent. It refuses a child that has a parent or children already, which rules out cycles.
func (p *postfixParser) adoptForwarded(m *pendingMessage, childKey hostID) bool {
	child, ok := p.findQueuedOrRemoved(childKey)
	if !ok {
		return false
	}
	if child.parent == m {
		return true
	}
	unlinked := child.parent == nil && child.awaitedParts == 0
	if !child.notFromClient || !unlinked || child == m {
		return false
	}
	child.parent = m
	m.awaitedParts++
	return true
}

// resultOfDelivery translates the fields of a delivery line into a result without addresses. An attempt to reach another
// host by SMTP counts as Sent even if it failed, because it shows the route that Postfix chose. LMTP counts as Delivered.
func resultOfDelivery(daemon, relay, status, reason string) Result {
	deferred := status == "deferred"
	if deferred && relay == "none" { // The reason may name the host that did not answer.
		if _, tried, ok := strings.Cut(reason, "connect to "); ok {
			relay = tried
		}
	}
	hop, _, isHost := cutHost(relay)
	result := Result{Host: hop.name, Addr: hop.addr, Port: hop.port, provisional: deferred}
	choseMailStore := daemon == "lmtp" && relay != "none"
	switch {
	case isHost && daemon != "lmtp":
		result.Fate = Sent
	case daemon == "discard":
		result.Fate = Discarded
		result.Text = reason
	case status == "sent" || choseMailStore:
		result = Result{Fate: Delivered, Addr: hop.addr, Text: relay, provisional: deferred}
	case status == "bounced":
		result.Fate = Bounced
		result.Text = reason
		result.ByMX = strings.Contains(reason, "Name service error") || strings.Contains(reason, "nullMX")
	}
	return result
}
