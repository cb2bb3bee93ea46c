package maillog

import "strings"

// proxyJoiner joins the two parts of an SMTP session that Exchange has proxied.
//
// Exchange's front end (the Front End Transport service) lets a client sign in, and then passes the session on to the hub
// (the Transport service). The front end's log has the account, the mechanism, the port and TLS. The hub's log has the
// mail, and the ID of the front end's session. Either file may be read first. Both tables have that ID as their key.
type proxyJoiner struct {
	emit    func(*Message)
	clients table[string, Client]       // These clients have signed in at the front end.
	waiting table[string, *proxiedMail] // This mail from the hub's log waits for its client.
}

// proxiedMail is the mail of one session in the hub's log.
type proxiedMail struct {
	messages []*pendingMessage
	weight   int // This is the sum of the messages' weights.
}

// newProxyJoiner returns a proxyJoiner that passes messages to emit. If the front end's part never comes, the mail is
// emitted without an account when it is evicted.
func newProxyJoiner(emit func(*Message)) *proxyJoiner {
	p := &proxyJoiner{emit: emit}
	p.clients.onEvict = func(Client) {}
	p.waiting.onEvict = func(mail *proxiedMail) {
		for _, m := range mail.messages {
			emit(&m.Message)
		}
	}
	return p
}

// proxiedAccount returns the account in the remark with which the front end passes a session on, and reports whether
// context is that remark. Exchange writes no space before the account.
func proxiedAccount(context string) (account string, ok bool) {
	rest, ok := strings.CutPrefix(context, "Proxy session was successfully set up. Session for")
	return strings.TrimSpace(strings.TrimSuffix(rest, "will now be proxied")), ok
}

// addClient records the client that has signed in during a session of the front end, and emits the mail that waits for it.
func (p *proxyJoiner) addClient(sessionID string, client Client) {
	p.clients.remove(sessionID)
	p.clients.add(boundedCopy(sessionID), client)
	if mail, ok := p.waiting.remove(sessionID); ok {
		for _, m := range mail.messages {
			p.addMessage(sessionID, m)
		}
	}
}

// addMessage processes a message from the hub's log. If the front end's session is known, the message gets that session's
// client and is emitted. Otherwise it waits.
func (p *proxyJoiner) addMessage(sessionID string, m *pendingMessage) {
	if client, ok := p.clients.get(sessionID); ok {
		if client.Addr == m.Client.Addr { // Two servers may use the same session ID for different clients.
			m.Client = client
		}
		p.emit(&m.Message)
		return
	}
	mail, ok := p.waiting.get(sessionID)
	if !ok {
		mail = &proxiedMail{}
		p.waiting.add(sessionID, mail)
	}
	mail.messages = append(mail.messages, m)
	mail.weight += m.weight()
	p.waiting.setWeight(sessionID, mail.weight)
}
