package maillog

import (
	"cmp"
	"strconv"
	"strings"
)

// exchangeTrackingParser reads Exchange's message tracking log (MSGTRK*.LOG), which has a row for each event in the life
// of a message. No event says that a message is done, and its events may be in the files of several servers and
// services. A message therefore stays in the table until the table is full or the logs end.
type exchangeTrackingParser struct {
	reader   *reader
	messages table[string, *pendingMessage] // The key is the network message ID, or else the Message-ID.
}

// newExchangeTrackingParser returns a parser that reports to r.
func newExchangeTrackingParser(r *reader) *exchangeTrackingParser {
	p := &exchangeTrackingParser{reader: r}
	p.messages.onEvict = p.finishMessage
	return p
}

// finishMessage emits a message that has left the table, or counts it as left out if its arrival is not in the log.
func (p *exchangeTrackingParser) finishMessage(m *pendingMessage) {
	switch {
	case m.arrivalSeen:
		m.matchResultsToRecipients()
		m.markCloudMailboxes()
		p.reader.emit(&m.Message)
	case m.notFromClient:
		// recordArrival has counted the message already.
	default:
		p.reader.LeftOut[leftOutBeforeLog]++
	}
}

// trackingColumns are the positions of the fields that the parser reads.
type trackingColumns struct {
	time, source, event, connector                   column
	clientIP, clientName, originalClientIP           column
	serverIP, serverName                             column
	messageID, networkMessageID, size, customData    column
	sender, returnPath, recipients, recipientsStatus column
	relatedRecipient                                 column
}

// rowReader returns the function that processes each row of a log with these columns, and reports whether it understood
// the row.
func (p *exchangeTrackingParser) rowReader(names columnNames) func(line string) bool {
	c := &trackingColumns{
		time:             names.find("date-time"),
		source:           names.find("source"),
		event:            names.find("event-id"),
		connector:        names.find("connector-id"),
		clientIP:         names.find("client-ip"),
		clientName:       names.find("client-hostname"),
		originalClientIP: names.find("original-client-ip"),
		serverIP:         names.find("server-ip"),
		serverName:       names.find("server-hostname"),
		messageID:        names.find("message-id"),
		networkMessageID: names.find("network-message-id"),
		size:             names.find("total-bytes"),
		customData:       names.find("custom-data"),
		sender:           names.find("sender-address"),
		returnPath:       names.find("return-path"),
		recipients:       names.find("recipient-address"),
		recipientsStatus: names.find("recipient-status"),
		relatedRecipient: names.find("related-recipient-address"),
	}
	return func(line string) bool {
		row := p.reader.w3c.splitCSV(line)
		if len(row) <= int(max(c.recipients, c.returnPath)) || !beginsWithDate(c.time.of(row)) {
			return false
		}
		p.recordEvent(c, row)
		return true
	}
}

// recordEvent adds an arrival, a resolved address or a result to the row's message, and ignores all other events.
func (p *exchangeTrackingParser) recordEvent(c *trackingColumns, row []string) {
	event := c.event.of(row)
	isArrival := event == "RECEIVE" || event == "DSN"
	result, isResult := c.resultOf(row)
	isResolution := event == "RESOLVE"
	if !isArrival && !isResult && !isResolution {
		return
	}
	key := cmp.Or(c.networkMessageID.of(row), c.messageID.of(row))
	m, ok := p.messages.get(key)
	if !ok {
		m = &pendingMessage{}
		p.messages.add(boundedCopy(key), m)
	}
	switch {
	case isArrival:
		p.recordArrival(m, c, row)
	case isResolution:
		m.recordResolution(c.relatedRecipient.of(row), c.recipients.of(row))
	default:
		for to := range strings.SplitSeq(c.recipients.of(row), ";") {
			result.Recipient = to
			result.Final = to
			m.setResult(result)
		}
	}
	p.messages.setWeight(key, m.weight())
}

// resultOf translates an event into a result without addresses. ok is false if the event decides no recipient's fate, as
// with a hop between Exchange servers. A failure at an outside host counts as Sent, because it shows the chosen route.
func (c *trackingColumns) resultOf(row []string) (result Result, ok bool) {
	source := c.source.of(row)
	event := c.event.of(row)
	isAttempt := event == "SEND" || event == "SENDEXTERNAL" || event == "FAIL"
	toOutsideHost := source == "SMTP" && c.serverName.of(row) != "" && !strings.HasPrefix(c.connector.of(row), "Intra-Organization")
	switch {
	case isAttempt && toOutsideHost:
		return Result{Fate: Sent, Host: c.serverName.of(row), Addr: parseAddr(c.serverIP.of(row))}, true
	case event == "DELIVER":
		return Result{Fate: Delivered, Text: "Exchange"}, true
	case event == "FAIL":
		// Exchange calls its transport rules and spam filters agents.
		return Result{Fate: Bounced, Text: c.recipientsStatus.of(row), ByContent: source == "AGENT", ByMX: source == "DNS"}, true
	case event == "DROP":
		return Result{Fate: Discarded, Text: c.recipientsStatus.of(row), ByContent: true}, true
	}
	return Result{}, false
}

// recordArrival takes the client and the envelope of a message from its earliest arrival. Later arrivals are hops between
// Exchange servers, although their files may be read first. A message that no SMTP client brought is counted as left out,
// and its further arrivals are ignored.
func (p *exchangeTrackingParser) recordArrival(m *pendingMessage, c *trackingColumns, row []string) {
	at := parseW3CTime(c.time.of(row))
	isLaterHop := m.arrivalSeen && !at.Before(m.Time)
	if m.notFromClient || isLaterHop {
		return
	}
	sender := cmp.Or(c.returnPath.of(row), c.sender.of(row))
	client := c.clientOf(row)
	if reason := c.reasonToLeaveOut(row, sender, client); reason != "" {
		m.arrivalSeen = false
		m.notFromClient = true
		p.reader.LeftOut[reason]++
		return
	}
	m.arrivalSeen = true
	m.Time = at
	m.Place = p.reader.place
	m.Client = client
	m.Sender = boundedCopy(strings.Trim(sender, "<>"))
	m.Size, _ = strconv.ParseInt(c.size.of(row), 10, 64)
	m.envelopeRecipients = nil
	for to := range strings.SplitSeq(c.recipients.of(row), ";") {
		if len(m.envelopeRecipients) < maxResults {
			m.envelopeRecipients = append(m.envelopeRecipients, boundedCopy(to))
		}
	}
}

// clientOf returns the client of an arrival. Exchange's front end passes connections on to the service that writes this
// log, so client-ip is often Exchange itself, and the fields that name the original client come first.
func (c *trackingColumns) clientOf(row []string) Client {
	proxiedIP, _ := textBetween(c.customData.of(row), "S:ProxiedClientIPAddress=", ";")
	directAddr := parseAddr(c.clientIP.of(row))
	client := Client{Addr: cmp.Or(parseAddr(proxiedIP), parseAddr(c.originalClientIP.of(row)), directAddr)}

	hello, _ := textBetween(c.customData.of(row), "S:ProxiedClientHostname=", ";")
	if hello == "" && client.Addr == directAddr {
		hello = c.clientName.of(row)
	}
	client.Hello = boundedCopy(hello)

	// The default connectors "Client Frontend" and "Client Proxy" take only clients that have signed in at port 587.
	_, connector, _ := strings.Cut(c.connector.of(row), `\`)
	if strings.HasPrefix(connector, "Client ") {
		client.SignedIn = true
		client.Port = 587
	}
	return client
}

// reasonToLeaveOut says why an arrival cannot be replayed, or returns "" if it can.
func (c *trackingColumns) reasonToLeaveOut(row []string, sender string, client Client) string {
	source := c.source.of(row)
	switch {
	case isHealthProbe(sender) || isHealthProbe(c.recipients.of(row)):
		return leftOutProbe
	case source == "STOREDRIVER":
		return leftOutMailbox
	case source != "SMTP" || !client.Addr.IsValid():
		return leftOutGenerated
	}
	return ""
}

// isHealthProbe reports whether an address is one of those with which Exchange tests itself every few minutes.
func isHealthProbe(address string) bool {
	for _, prefix := range []string{"HealthMailbox", "inboundproxy@", "MailDeliveryProbe@"} {
		if len(address) >= len(prefix) && strings.EqualFold(address[:len(prefix)], prefix) {
			return true
		}
	}
	return false
}
