package maillog

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"
	"time"
)

// ClientCount is a client in an IIS log that has neither senders nor recipients, as with the default fields of IIS.
// Such a log cannot show whether a client has relayed, so it yields no [Message].
type ClientCount struct {
	Client netip.Addr `json:"client"`
	// Messages counts the accepted messages, and Refusals the refused senders, recipients and messages.
	Messages int64 `json:"messages"`
	Refusals int64 `json:"refusals"`
	// Last is zero if the log has no time that can be read.
	Last time.Time `json:"last,omitzero"`

	uncounted bool // The client has begun a message that is not counted yet.
}

// MaxClientCounts is the greatest number of entries in [Summary.Clients]. Further clients are not listed.
const MaxClientCounts = 50_000

// countClient processes one row of a log without addresses, and reports whether it was understood.
func (p *iisParser) countClient(c *iisColumns, row []string) bool {
	if len(row) <= int(max(c.peerIP, c.verb, c.status)) {
		return false
	}
	if c.isOutbound(row) {
		return true
	}
	verb := strings.ToUpper(c.verb.of(row))
	addr := parseAddr(c.peerIP.of(row))
	if !addr.IsValid() || isHTTP(verb) {
		return false
	}
	if !slices.Contains([]string{"MAIL", "RCPT", "DATA", "BDAT"}, verb) {
		return true
	}
	client := p.clients[addr]
	if client == nil {
		if len(p.clients) >= MaxClientCounts {
			return true
		}
		client = &ClientCount{Client: addr}
		p.clients[addr] = client
	}
	client.add(verb, c.status.of(row), p.timeOf(c, row))
	return true
}

// add counts a command of a transaction. A message may take several BDAT commands, and counts only once.
func (c *ClientCount) add(verb, reply string, at time.Time) {
	switch {
	case isRefusal(reply):
		c.Refusals++
	case verb == "MAIL":
		c.uncounted = true
	case verb == "DATA", verb == "BDAT" && c.uncounted:
		c.Messages++
		c.uncounted = false
	}
	if at.After(c.Last) {
		c.Last = at
	}
}

// sortedClients returns the counted clients, the busiest first.
func (p *iisParser) sortedClients() (list []ClientCount) {
	for _, client := range p.clients {
		list = append(list, *client)
	}
	slices.SortFunc(list, func(a, b ClientCount) int {
		return cmp.Or(cmp.Compare(b.Messages, a.Messages), a.Client.Compare(b.Client))
	})
	return list
}
