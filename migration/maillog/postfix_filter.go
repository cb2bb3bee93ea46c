package maillog

import (
	"net/netip"
	"slices"
	"strings"
)

// Postfix delivers a message to a content filter such as Amavis, and the filter reinjects it: it hands the mail back as
// a new message with a new queue ID, from the same host. This file joins the two, so that one message results. It has
// the client of the original and the results of the reinjected message. Either may leave the queue first.

const (
	maxRemovedWeight = 4000 // This bounds the messages that are kept after they have left the queue.
	maxRecent        = 100  // This bounds, for each table, the search for a message whose queue ID is not known.
	maxFilterHops    = 100  // This bounds the number of content filters that are remembered.

	// proxyAccept begins the line in which smtpd reports that smtpd_proxy_filter has accepted a message.
	proxyAccept = "proxy-accept: "
)

// keepAfterRemoval keeps a message that has left the queue for a while, because a later line may join it with another
// message. An earlier message with the same queue ID is finished first.
func (p *postfixParser) keepAfterRemoval(key hostID, m *pendingMessage) {
	p.removed.evict(key)
	p.removed.add(key.boundedCopy(), m)
	p.removed.setWeight(key, m.weight())
	p.removed.shrinkTo(maxRemovedWeight)
}

// findQueuedOrRemoved looks for a message among those in the queue, and then among those that have recently left it.
func (p *postfixParser) findQueuedOrRemoved(key hostID) (*pendingMessage, bool) {
	if m, ok := p.messages.get(key); ok {
		return m, true
	}
	return p.removed.get(key)
}

// queueIDInReply returns the queue ID in a reply such as "250 Ok: queued as 4F2A1", or "".
func queueIDInReply(reply string) string {
	_, id, _ := strings.Cut(reply, "queued as ")
	if i := strings.IndexAny(id, " ;,)"); i >= 0 {
		id = id[:i]
	}
	return id
}

// visitRecent calls visit for the messages of a host that are among the newest maxRecent queued or the newest maxRecent
// removed messages.
func (p *postfixParser) visitRecent(host string, visit func(*pendingMessage)) {
	for _, messages := range []*table[hostID, *pendingMessage]{&p.messages, &p.removed} {
		row := messages.newest
		for n := 0; row != nil && n < maxRecent; n++ {
			if row.key.host == host {
				visit(row.value)
			}
			row = row.older
		}
	}
}

// detectContentFilter checks whether a delivery of m went to a content filter, and links m with the reinjected message.
// reply is the answer of the next hop. An SMTP filter usually names the new queue ID in it. A pipe does not, so after a
// delivery to a pipe or a loopback address the reinjected message is recognised by its Message-ID, now or when it is queued.
func (p *postfixParser) detectContentFilter(host string, m *pendingMessage, result *Result, reply string) {
	toLoopback := result.Addr.IsLoopback()
	if reinjected, ok := p.findQueuedOrRemoved(hostID{host, queueIDInReply(reply)}); ok {
		m.adoptReinjected(reinjected)
	} else if toLoopback || strings.HasPrefix(reply, "delivered via ") {
		m.mayReinject = true
		p.anyMayReinject = true
		p.visitRecent(host, m.adoptIfSameMail)
	}
	// Amavis puts its own ID into the reply, which identifies it even if it never hands the mail back.
	if toLoopback && strings.Contains(reply, ", id=") {
		p.rememberFilter(result.nextHop())
	}
}

// isFromThisHost reports whether the message has no client address, as with a local program, or a loopback address.
func (m *pendingMessage) isFromThisHost() bool {
	return !m.Client.Addr.IsValid() || m.Client.Addr.IsLoopback()
}

// adoptIfSameMail calls adoptReinjected if m may have gone to a filter and candidate looks like the same mail. The two
// are compared by Message-ID. If m has none, they are compared by sender, because Postfix adds a Message-ID to mail from
// its own host, and therefore to the reinjected message only.
func (m *pendingMessage) adoptIfSameMail(candidate *pendingMessage) {
	if !m.mayReinject || !candidate.queued || !candidate.isFromThisHost() {
		return
	}
	var same bool
	if len(m.messageID) > len("<>") {
		same = m.messageID == candidate.messageID
	} else {
		same = m.Sender == candidate.Sender
	}
	if same {
		m.adoptReinjected(candidate)
	}
}

// adoptReinjected records that a filter has handed m back as child, so that m waits for the child's results. The child
// must have arrived after m, which rules out cycles, and must not have a parent yet.
func (m *pendingMessage) adoptReinjected(child *pendingMessage) {
	if child.arrivalSeen && child.sequence > m.sequence && child.parent == nil {
		child.parent = m
		m.reinjected = append(m.reinjected, child)
		m.awaitedParts++
	}
}

// nextHop names the place to which a delivery went: the address and port of a host, or else the result's Text, which
// for the fate Delivered is the name of the transport.
func (r *Result) nextHop() string {
	if r.Fate == Sent {
		return netip.AddrPortFrom(r.Addr, uint16(r.Port)).String()
	}
	return r.Text
}

// rememberFilter records that a next hop is a content filter.
func (p *postfixParser) rememberFilter(hop string) {
	if len(p.filterHops) < maxFilterHops {
		p.filterHops[boundedCopy(hop)] = true
	}
}

// mergeReinjected replaces each delivery of m to a content filter with the results that the mail had after the filter.
// A reinjected message that has results for other recipients, such as the copy that a Sieve script sends, keeps these
// results and remains a message of its own.
func (p *postfixParser) mergeReinjected(m *pendingMessage) {
	if len(m.reinjected) == 0 && len(p.filterHops) == 0 {
		return
	}
	afterFilter := map[string][]Result{}
	for _, child := range m.reinjected {
		m.Complete = m.Complete && child.Complete
		for _, result := range child.Results {
			recipient := strings.ToLower(result.Recipient)
			afterFilter[recipient] = append(afterFilter[recipient], result)
		}
	}
	merged := p.replaceFilterDeliveries(m, afterFilter)
	for _, child := range m.reinjected {
		child.Results = slices.DeleteFunc(child.Results, func(r Result) bool { return merged[strings.ToLower(r.Recipient)] })
		if len(child.Results) > 0 {
			p.emitOrHold(child)
		}
	}
	m.reinjected = nil
}

// replaceFilterDeliveries rewrites the results of m. afterFilter has the results of the reinjected messages by their
// recipients in lower case, and merged says which of its keys were used. A delivery to a known filter from which nothing
// came back gets the fate Accepted.
func (p *postfixParser) replaceFilterDeliveries(m *pendingMessage, afterFilter map[string][]Result) (merged map[string]bool) {
	merged = map[string]bool{}
	var results []Result
	for _, result := range m.Results {
		if result.Fate != Sent && result.Fate != Delivered {
			results = append(results, result)
			continue
		}
		hop := result.nextHop()
		final := strings.ToLower(result.Final)
		laterResults := afterFilter[final]
		switch {
		case len(laterResults) > 0 && laterResults[0].nextHop() != hop: // Mail that takes the same hop again was not filtered there.
			p.rememberFilter(hop)
			merged[final] = true
			room := max(0, maxResults-len(results))
			for _, later := range laterResults[:min(len(laterResults), room)] {
				later.Recipient = result.Recipient
				later.Filter = hop
				results = append(results, later)
			}
		case p.filterHops[hop]:
			results = append(results, Result{Recipient: result.Recipient, Final: result.Final, Fate: Accepted, Filter: hop})
		default:
			results = append(results, result)
		}
	}
	m.Results = results
	m.resultIndex = nil
	return merged
}

// restoreProxyClient processes the line "proxy-accept" of session s. With smtpd_proxy_filter, the filter passes the mail
// to a second smtpd before it is queued, so the queued message names the filter as its client. The line has that
// message's queue ID, and restoreProxyClient gives the message its real client and session.
func (p *postfixParser) restoreProxyClient(rec *record, s *session) {
	key := p.keyOnAnyHost(hostID{rec.host, queueIDInReply(rec.text)})
	if m, ok := p.findQueuedOrRemoved(key); ok && s.proxyClient != nil {
		m.Client = *s.proxyClient
		m.session = s
	}
}
