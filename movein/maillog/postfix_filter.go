package maillog

import (
	"net/netip"
	"slices"
	"strings"
)

// A content filter hands mail back as a new message. This file joins the two, so that the client is
// that of the first and the results are those of the second. Either may be removed from the queue first.
const (
	maxRemoved = 4000 // the weight of the removed messages that wait for their other part
	maxNearby  = 100  // messages among which a part is looked for that no reply names
	maxFilters = 100

	proxyAccept = "proxy-accept: "
)

// remove lets a message that has left the queue wait a little for its other part.
func (p *postfix) remove(key onHost, e *entry) {
	p.removed.end(key)
	p.removed.add(key.keep(), e)
	p.removed.weigh(key, e.weight())
	p.removed.shrink(maxRemoved)
}

func (p *postfix) lookUp(key onHost) (*entry, bool) {
	if e, ok := p.messages.get(key); ok {
		return e, true
	}
	return p.removed.get(key)
}

// queuedAs is the queue ID that a reply names, or "".
func queuedAs(reply string) string {
	_, id, _ := strings.Cut(reply, "queued as ")
	if i := strings.IndexAny(id, " ;,)"); i >= 0 {
		id = id[:i]
	}
	return id
}

// nearby visits the latest messages of a host.
func (p *postfix) nearby(host string, visit func(*entry)) {
	for _, t := range []*table[onHost, *entry]{&p.messages, &p.removed} {
		for r, n := t.last, 0; r != nil && n < maxNearby; r, n = r.prev, n+1 {
			if r.key.host == host {
				visit(r.value)
			}
		}
	}
}

// handedOn looks for the message as which a delivery has come back. A pipe's reply names none.
func (p *postfix) handedOn(host string, e *entry, r *Result, reply string) {
	if back, ok := p.lookUp(onHost{host, queuedAs(reply)}); ok {
		e.adopt(back)
	} else if r.Addr.IsLoopback() || strings.HasPrefix(reply, "delivered via ") {
		e.mayReturn, p.mayReturn = true, true
		p.nearby(host, e.adoptTwin)
	}
	if r.Addr.IsLoopback() && strings.Contains(reply, ", id=") { // Amavis has kept the mail
		p.learnFilter(r.hop())
	}
}

func (e *entry) isFromThisHost() bool { return !e.Client.Addr.IsValid() || e.Client.Addr.IsLoopback() }

// adoptTwin adopts a message that looks like e. Postfix gives mail from its own host a Message-ID if it has none.
func (e *entry) adoptTwin(back *entry) {
	if !e.mayReturn || !back.queued || !back.isFromThisHost() {
		return
	}
	if unnamed := len(e.messageID) <= len("<>"); unnamed && e.Sender == back.Sender || !unnamed && e.messageID == back.messageID {
		e.adopt(back)
	}
}

func (e *entry) adopt(back *entry) {
	if back.began && back.number > e.number && back.parent == nil {
		back.parent, e.returned = e, append(e.returned, back)
		e.waits++
	}
}

// hop names the next host or program of a result.
func (r *Result) hop() string {
	if r.Fate == Sent {
		return netip.AddrPortFrom(r.Addr, uint16(r.Port)).String()
	}
	return r.Text
}

func (p *postfix) learnFilter(hop string) {
	if len(p.filters) < maxFilters {
		p.filters[keep(hop)] = true
	}
}

// skipFilter replaces each delivery to a filter with what became of the mail afterwards. A returned
// message for other recipients, such as a Sieve script's copy, remains a message of its own.
func (p *postfix) skipFilter(e *entry) {
	if len(e.returned) == 0 && len(p.filters) == 0 {
		return
	}
	later := map[string][]Result{}
	for _, back := range e.returned {
		e.Complete = e.Complete && back.Complete
		for _, r := range back.Results {
			later[strings.ToLower(r.Recipient)] = append(later[strings.ToLower(r.Recipient)], r)
		}
	}
	var results []Result
	joined := map[string]bool{}
	for _, r := range e.Results {
		hop, final := r.hop(), strings.ToLower(r.Final)
		switch next := later[final]; {
		case r.Fate != Sent && r.Fate != Delivered:
		case len(next) > 0 && next[0].hop() != hop:
			p.learnFilter(hop)
			joined[final] = true
			for _, n := range next[:max(0, min(len(next), maxResults-len(results)))] {
				n.Recipient, n.Filter = r.Recipient, hop
				results = append(results, n)
			}
			continue
		case p.filters[hop]:
			r = Result{Recipient: r.Recipient, Final: r.Final, Fate: Accepted, Filter: hop}
		}
		results = append(results, r)
	}
	e.Results, e.index = results, nil
	for _, back := range e.returned {
		if back.Results = slices.DeleteFunc(back.Results, func(r Result) bool { return joined[strings.ToLower(r.Recipient)] }); len(back.Results) > 0 {
			p.release(back)
		}
	}
	e.returned = nil
}

// proxied gives the real client to a message that smtpd_proxy_filter has passed to a second smtpd.
func (p *postfix) proxied(rec *record, s *session) {
	if e, ok := p.lookUp(p.underAnyHost(onHost{rec.host, queuedAs(rec.text)})); ok && s.proxied != nil {
		e.Client, e.session = *s.proxied, s
	}
}
