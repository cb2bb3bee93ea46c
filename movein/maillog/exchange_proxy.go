package maillog

import "strings"

// proxied joins the two parts of a session that has signed in. The front end's log has the account,
// the mechanism, the port and TLS. The hub's log has the mail, and the ID of the front end's session.
// Either file may be read first.
type proxied struct {
	take    func(*Message)
	clients table[string, Client]
	waiting table[string, *proxiedMail]
}

type proxiedMail struct {
	messages []*entry
	weight   int
}

func newProxied(take func(*Message)) *proxied {
	p := &proxied{take: take}
	p.clients.evict = func(Client) {}
	p.waiting.evict = func(w *proxiedMail) {
		for _, e := range w.messages {
			take(&e.Message)
		}
	}
	return p
}

// proxiedAccount reads the line with which the front end passes a session on. Exchange writes no space before the name.
func proxiedAccount(context string) (account string, ok bool) {
	rest, ok := strings.CutPrefix(context, "Proxy session was successfully set up. Session for")
	return strings.TrimSpace(strings.TrimSuffix(rest, "will now be proxied")), ok
}

// signedIn takes the client of the front end's session id.
func (p *proxied) signedIn(id string, c Client) {
	p.clients.take(id)
	p.clients.add(keep(id), c)
	if w, ok := p.waiting.take(id); ok {
		for _, e := range w.messages {
			p.message(id, e)
		}
	}
}

// message takes mail from the hub's log. If the front end's part never comes, the mail has no account.
func (p *proxied) message(id string, e *entry) {
	if c, ok := p.clients.get(id); ok {
		if c.Addr == e.Client.Addr { // two servers may use the same ID
			e.Client = c
		}
		p.take(&e.Message)
		return
	}
	w, ok := p.waiting.get(id)
	if !ok {
		w = &proxiedMail{}
		p.waiting.add(id, w)
	}
	w.messages, w.weight = append(w.messages, e), w.weight+e.weight()
	p.waiting.weigh(id, w.weight)
}
