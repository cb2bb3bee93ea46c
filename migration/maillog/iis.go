package maillog

import (
	"cmp"
	"net/netip"
	"strconv"
	"strings"
	"time"
)

// iisParser reads the W3C log of the SMTP service of IIS. The log has a line for each SMTP command, both of inbound
// sessions and of the outbound sessions in which IIS passes the mail on.
//
// The log has no IDs of sessions or messages. The parser therefore identifies a session by the address of the other
// host. It matches an outbound RCPT to the oldest accepted message that has the same sender and recipient.
type iisParser struct {
	reader   *reader
	sessions table[iisPeer, *dialogue]
	waiting  table[iisAddresses, *iisQueue] // These accepted messages wait for their outbound lines.
	clients  map[netip.Addr]*ClientCount    // These clients are from logs without senders and recipients.
}

// iisPeer identifies a session.
type iisPeer struct {
	addr     netip.Addr
	outbound bool // IIS is the client in this session.
}

// iisAddresses is a sender and one recipient, both in lower case.
type iisAddresses struct{ sender, recipient string }

// newIISAddresses returns the key under which mail from sender to recipient waits.
func newIISAddresses(sender, recipient string) iisAddresses {
	return iisAddresses{strings.ToLower(sender), strings.ToLower(recipient)}
}

// iisQueue has the messages of one sender that have not been sent on to one recipient yet, oldest first.
type iisQueue struct{ messages []iisWaiting }

// iisWaiting is a message that waits for the outbound RCPT of one recipient.
type iisWaiting struct {
	message *pendingMessage
	result  int // This is the recipient's position in Results. The outbound RCPT may write the address in another case.
}

// weight returns the rough size of the queue, by which the table limits its memory. Each message counts with one result.
func (q *iisQueue) weight() int { return 2 * len(q.messages) }

// newIISParser returns a parser that reports to r. A message whose outbound line never comes is emitted when its queue
// is evicted, and that recipient keeps the fate Accepted.
func newIISParser(r *reader) *iisParser {
	p := &iisParser{reader: r, clients: map[netip.Addr]*ClientCount{}}
	p.sessions.onEvict = func(*dialogue) {}
	p.waiting.onEvict = func(q *iisQueue) {
		for _, waiting := range q.messages {
			p.finishPart(waiting.message)
		}
	}
	return p
}

// iisColumns are the positions of the fields that the parser reads.
type iisColumns struct {
	date, clock, peerIP, user, port, verb, argument, status, size column
}

// rowReader returns the function that processes each row of a log with these columns.
func (p *iisParser) rowReader(names columnNames) func(line string) bool {
	c := &iisColumns{
		date:     names.find("date"),
		clock:    names.find("time"),
		peerIP:   names.find("c-ip"),
		user:     names.find("cs-username"),
		port:     names.find("s-port"),
		verb:     names.find("cs-method"),
		argument: names.find("cs-uri-query"),
		status:   names.find("sc-status"),
		size:     names.find("cs-bytes"),
	}
	if c.argument < 0 {
		return func(line string) bool { return p.countClient(c, p.reader.w3c.splitAtSpaces(line)) }
	}
	return func(line string) bool { return p.readRow(c, p.reader.w3c.splitAtSpaces(line)) }
}

// isOutbound reports whether a row belongs to a session that IIS has opened. IIS says so in place of the user name. In a
// log without that column, such a row is recognised by its status, which is 0.
func (c *iisColumns) isOutbound(row []string) bool {
	if c.user < 0 {
		return c.status.of(row) == "0"
	}
	return strings.HasPrefix(c.user.of(row), "OutboundConnection")
}

// isHTTP reports whether a verb comes from the web server of IIS, which writes logs with the same columns.
func isHTTP(verb string) bool { return verb == "GET" || verb == "POST" }

// timeOf returns the time of a row. In a log without a column for the date, the day is that of the header.
func (p *iisParser) timeOf(c *iisColumns, row []string) time.Time {
	return parseW3CTime(cmp.Or(c.date.of(row), p.reader.w3c.date) + " " + c.clock.of(row))
}

// readRow processes one row, and reports whether it was understood.
func (p *iisParser) readRow(c *iisColumns, row []string) bool {
	if len(row) <= int(max(c.peerIP, c.verb, c.argument)) {
		return false
	}
	verb := strings.ToUpper(c.verb.of(row))
	peer := iisPeer{addr: parseAddr(c.peerIP.of(row)), outbound: c.isOutbound(row)}
	if !peer.addr.IsValid() || isHTTP(verb) {
		return peer.outbound // An outbound row may lack the address.
	}
	d, ok := p.sessions.get(peer)
	if !ok {
		d = &dialogue{client: Client{Addr: peer.addr}}
		p.sessions.add(peer, d)
	}
	argument := c.argument.of(row)
	reply := c.status.of(row)
	port, _ := strconv.ParseUint(c.port.of(row), 10, 16)
	var ended *pendingMessage
	switch verb {
	case "HELO", "EHLO":
		d.client.Hello = boundedCopy(strings.TrimLeft(argument, "+"))
	case "MAIL":
		const sizeUnknown = 0
		sender, _ := parsePath(argument, "+")
		d.client.Port = int(port)
		ended = d.mail(p.timeOf(c, row), p.reader.place, sender, sizeUnknown, reply)
	case "RCPT":
		to, _ := parsePath(argument, "+")
		if peer.outbound {
			p.recordOutbound(d, to, int(port))
		} else {
			ended = d.rcpt(to, reply)
			p.sessions.setWeight(peer, d.weight())
		}
	case "DATA", "BDAT":
		ended = d.endOfData(reply)
		if ended != nil {
			ended.Size, _ = strconv.ParseInt(c.size.of(row), 10, 64)
		}
	}
	if ended != nil {
		p.awaitOutbound(ended)
	}
	return true
}

// awaitOutbound lets a message whose transaction has ended wait for an outbound RCPT for each accepted recipient. A
// message without such recipients is emitted at once.
func (p *iisParser) awaitOutbound(m *pendingMessage) {
	m.awaitedParts = 1 // This extra part keeps an eviction during the loop from emitting the message early.
	for i, result := range m.Results {
		if result.Fate == Refused {
			continue
		}
		key := newIISAddresses(m.Sender, result.Recipient)
		q, ok := p.waiting.get(key)
		if !ok {
			q = &iisQueue{}
			p.waiting.add(key, q)
		}
		m.awaitedParts++
		q.messages = append(q.messages, iisWaiting{message: m, result: i})
		p.waiting.setWeight(key, q.weight())
	}
	p.finishPart(m)
}

// recordOutbound processes a RCPT command of the outbound session d. It marks the recipient of the oldest matching
// message as sent to that session's host.
func (p *iisParser) recordOutbound(d *dialogue, to string, port int) {
	if d.transaction == nil {
		return
	}
	key := newIISAddresses(d.transaction.Sender, to)
	q, ok := p.waiting.get(key)
	if !ok {
		return
	}
	oldest := q.messages[0]
	q.messages = q.messages[1:]
	if len(q.messages) == 0 {
		p.waiting.remove(key)
	} else {
		p.waiting.setWeight(key, q.weight())
	}
	result := &oldest.message.Results[oldest.result]
	result.Fate = Sent
	result.Addr = d.client.Addr // In an outbound session, this field holds the receiving host.
	result.Port = port
	p.finishPart(oldest.message)
}

// finishPart records that a message waits for one thing less, and emits the message when it waits for nothing more.
func (p *iisParser) finishPart(m *pendingMessage) {
	m.awaitedParts--
	if m.awaitedParts == 0 {
		p.reader.emit(&m.Message)
	}
}
