package maillog

import "strings"

// These limits bound the memory of one message, whatever the log contains.
const (
	maxText    = 400 // An address, a name or a reply is cut after this many octets.
	maxResults = 20_000
)

// boundedCopy copies at most maxText octets of s. A substring would keep its whole line from being freed.
func boundedCopy(s string) string { return strings.Clone(s[:min(len(s), maxText)]) }

// pendingMessage is a message of which more lines may follow in the log. The parsers of all formats use it.
type pendingMessage struct {
	Message
	resultIndex map[resultKey]int // This index of Results is nil while they are few.

	arrivalSeen   bool // The log has the line that says which client brought the message.
	queued        bool // The log shows that the message has reached the queue.
	notFromClient bool // No client brought the message. Usually the server generated it, as with a bounce.

	// awaitedParts counts the things that must end before the message can be emitted. For Postfix these are the messages
	// that have this message as their parent. For IIS they are the recipients to which the message has not been sent yet.
	awaitedParts int

	// envelopeRecipients are the recipients at arrival, for logs that list them apart from the results.
	envelopeRecipients []string
	// resolved has the address that Exchange has found for a recipient in Active Directory. The keys are in lower case.
	resolved map[string]string
	// beforeRewrite is the envelope before Postroad rewrote its addresses at arrival, or nil.
	beforeRewrite *envelope

	// The remaining fields are for Postfix only. There, an alias or a content filter can turn a message into another
	// message with a new queue ID, and the parser joins the two.
	session     *session          // This is the client's connection, or nil if the log does not have it.
	sequence    int64             // Messages are numbered in the order in which they appear in the log.
	messageID   string            // This is the value of the Message-ID header.
	parent      *pendingMessage   // This message was made of the parent, by an alias or by a content filter.
	mayReinject bool              // The message went to a program or a port on its own host, which may be a content filter.
	reinjected  []*pendingMessage // Content filters have handed this message back as these messages.
}

// resultKey identifies a result within its message.
type resultKey struct{ recipient, final string }

// weight returns the rough size of the message, by which tables limit their memory.
func (m *pendingMessage) weight() int {
	return 1 + len(m.Results) + len(m.envelopeRecipients) + len(m.resolved)
}

// setResult records a result, and replaces an earlier result for the same pair of addresses. A provisional result never
// replaces a final result, and replaces a provisional result only if it says where the mail went. New results beyond
// maxResults are ignored.
func (m *pendingMessage) setResult(result Result) {
	i := m.findResult(result.Recipient, result.Final)
	if i < 0 {
		m.appendResult(result)
		return
	}
	earlier := &m.Results[i]
	saysLess := !earlier.provisional || result.Fate == Accepted
	if result.provisional && saysLess {
		return
	}
	result.Host = boundedCopy(result.Host)
	result.Text = boundedCopy(result.Text)
	// The earlier addresses are equal, and are copies already.
	result.Recipient = earlier.Recipient
	result.Final = earlier.Final
	*earlier = result
}

// appendResult adds a result for a new pair of addresses, unless the message has maxResults already.
func (m *pendingMessage) appendResult(result Result) {
	if len(m.Results) >= maxResults {
		return
	}
	result.Host = boundedCopy(result.Host)
	result.Text = boundedCopy(result.Text)
	sameAddress := result.Final == result.Recipient
	result.Recipient = boundedCopy(result.Recipient)
	if sameAddress {
		result.Final = result.Recipient // The two fields share one copy.
	} else {
		result.Final = boundedCopy(result.Final)
	}
	if m.resultIndex != nil {
		m.resultIndex[resultKey{result.Recipient, result.Final}] = len(m.Results)
	}
	m.Results = append(m.Results, result)
}

// findResult returns the position in Results of the result for a pair of addresses, or -1. It builds an index once the
// results are too many for a linear search.
func (m *pendingMessage) findResult(recipient, final string) int {
	const indexFrom = 32
	if m.resultIndex == nil && len(m.Results) >= indexFrom {
		m.resultIndex = map[resultKey]int{}
		for i, result := range m.Results {
			m.resultIndex[resultKey{result.Recipient, result.Final}] = i
		}
	}
	if m.resultIndex != nil {
		if i, ok := m.resultIndex[resultKey{recipient, final}]; ok {
			return i
		}
		return -1
	}
	for i := range m.Results {
		if result := &m.Results[i]; result.Recipient == recipient && result.Final == final {
			return i
		}
	}
	return -1
}

// matchResultsToRecipients rebuilds Results so that each belongs to one of envelopeRecipients. It serves logs whose
// results name only the final address, and is the last step before such a message is emitted.
//
// A result for the recipient's own address, or for the address that it was resolved to, is a direct match. If exactly
// one recipient has no match, it must be an alias, and gets all the remaining results. If several have no match, the log
// does not say which result belongs to which, so the remaining results are dropped and these recipients get the fate Accepted.
func (m *pendingMessage) matchResultsToRecipients() {
	positionOf := make(map[string]int, len(m.Results))
	for i, result := range m.Results {
		positionOf[strings.ToLower(result.Final)] = i
	}
	var results []Result
	var unmatched []string
	used := make([]bool, len(m.Results))
	for _, to := range m.envelopeRecipients {
		i, ok := positionOf[strings.ToLower(to)]
		if !ok {
			i, ok = positionOf[m.resolvedAddress(to)]
		}
		if !ok {
			unmatched = append(unmatched, to)
			continue
		}
		used[i] = true
		m.Results[i].Recipient = to
		results = append(results, m.Results[i])
	}
	if len(unmatched) == 1 {
		alias := unmatched[0]
		for i, result := range m.Results {
			if !used[i] {
				result.Recipient = alias
				results = append(results, result)
				unmatched = nil
			}
		}
	}
	for _, to := range unmatched {
		results = append(results, Result{Recipient: to, Final: to, Fate: Accepted})
	}
	m.Results = results
}
