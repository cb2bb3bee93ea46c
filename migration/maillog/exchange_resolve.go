package maillog

import "strings"

// recordResolution notes that Exchange has replaced a recipient's address with another address of the same recipient.
func (m *pendingMessage) recordResolution(original, resolved string) {
	if original == "" || len(m.resolved) >= maxResults {
		return
	}
	if m.resolved == nil {
		m.resolved = map[string]string{}
	}
	m.resolved[boundedCopy(strings.ToLower(original))] = boundedCopy(strings.ToLower(resolved))
}

// resolvedAddress returns in lower case the last address that a recipient was resolved to, or else the recipient.
func (m *pendingMessage) resolvedAddress(recipient string) string {
	const maxSteps = 4 // An alias may lead to the primary address first. The limit ends a circle.
	address := strings.ToLower(recipient)
	for range maxSteps {
		next, ok := m.resolved[address]
		if !ok {
			break
		}
		address = next
	}
	return address
}

// markCloudMailboxes sets [Result.CloudMailbox]. A member of a distribution group, or the target of a forwarding,
// has a routing address too, but that is the address of another recipient.
func (m *pendingMessage) markCloudMailboxes() {
	for i := range m.Results {
		result := &m.Results[i]
		final := strings.ToLower(result.Final)
		if !strings.HasSuffix(final, ".mail.onmicrosoft.com") {
			continue
		}
		name, _, _ := strings.Cut(result.Recipient, "@")
		finalName, _, _ := strings.Cut(final, "@")
		result.CloudMailbox = m.resolvedAddress(result.Recipient) == final || strings.EqualFold(name, finalName)
	}
}
