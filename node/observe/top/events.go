package top

import (
	"cmp"
	"strings"

	"github.com/postroad/postroad/internal/recent"
	"github.com/postroad/postroad/node/mail"
)

const (
	nullSender  = "<>"
	noConnector = "(no connector)"
	// noApplication is one row for all other clients, so that no number of them can push an application out.
	noApplication = "(no device or account)"
	unknownSite   = "(unknown)"
	// longestName bounds the memory that strangers can fill with long addresses.
	longestName = 160
)

// count adds an event to the period.
func (p *period) count(e *mail.Event, seen *seenRows) {
	if e.LeftWithoutTLS() {
		p.leftWithoutTLS(e, &seen.noTLS)
	}
	if e.Tally.Counts&mail.CountsRecipients != 0 {
		p.entered(e)
		return
	}
	switch e.Kind {
	case mail.EventSend, mail.EventDeliver:
		p.handedOver(e)
	case mail.EventFail:
		p.erred(e, failed, &seen.errors)
	case mail.EventDefer:
		if e.Tally.Counts&mail.CountsDeferral != 0 {
			p.erred(e, deferred, &seen.errors)
		}
	case mail.EventRefuse:
		p.refusal(e)
	}
}

func (p *period) entered(e *mail.Event) {
	var c counts
	if e.Tally.Counts&mail.CountsMessage != 0 {
		c[messages] = 1
		c[octets] = e.Size
	}
	eachDomain(e.Recipients, func(domain string, n int64) {
		c[recipients] = n
		p.add(domains, domain, c)
	})
	c[recipients] = int64(len(e.Recipients))
	p.addToSource(e, c)
}

func (p *period) handedOver(e *mail.Event) {
	n := int64(len(e.Recipients))
	if e.Kind == mail.EventDeliver {
		p.totals.delivered += n
	} else if e.Tally.Counts&mail.CountsOut != 0 {
		p.totals.sent += n
	}
	c := counts{recipients: n}
	if e.Sent != nil { // The map counts the same events.
		c[messages], c[octets] = 1, e.Size
	}
	p.add(connectors, connectorOf(e), c)
}

func (p *period) leftWithoutTLS(e *mail.Event, seen *recent.Set[rowOf]) {
	eachDomain(e.Recipients, func(domain string, n int64) {
		c := counts{recipients: n}
		if seen.Add(rowOf{e.Origin, domain}) {
			c[messages], c[octets] = 1, e.Size
		}
		p.add(noTLS, domain, c)
	})
}

// erred counts recipients in the column deferred or failed.
func (p *period) erred(e *mail.Event, column int, seen *recent.Set[rowOf]) {
	var c counts
	eachDomain(e.Recipients, func(domain string, n int64) {
		c[column] = n
		p.add(domains, domain, c)
		name := strings.TrimSpace(e.Status + " " + domain)
		met := c
		met[recipients] = n
		if seen.Add(rowOf{e.Origin, name}) {
			met[messages], met[octets] = 1, e.Size
		}
		p.add(errorCodes, name, met)
	})
	c[column] = int64(len(e.Recipients))
	p.add(connectors, connectorOf(e), c)
	p.addToSource(e, c)
}

func (p *period) refusal(e *mail.Event) {
	c := counts{refused: 1}
	p.totals.counts.add(&c)
	if e.Command == "MAIL" || len(e.Recipients) > 0 { // earlier, the client has named no sender
		p.add(senders, cmp.Or(strings.ToLower(e.Sender), nullSender), c)
	}
	account := strings.ToLower(e.Account)
	if e.Command == "AUTH" { // there, the account is a name that anybody may have tried
		account = ""
	}
	p.addToEntry(e, account, c)
	eachDomain(e.Recipients, func(domain string, _ int64) { p.add(domains, domain, c) })
	p.add(errorCodes, cmp.Or(e.Status, "refused")+" at "+e.Command, c)
}

// addToSource adds to the totals, and to the sender and the entry of a message.
func (p *period) addToSource(e *mail.Event, c counts) {
	p.totals.counts.add(&c)
	p.add(senders, cmp.Or(strings.ToLower(e.Sender), nullSender), c)
	p.addToEntry(e, strings.ToLower(e.Tally.Account), c)
}

// addToEntry adds to the tables that say who has brought a message in, and where.
func (p *period) addToEntry(e *mail.Event, account string, c counts) {
	p.add(accounts, account, c)
	p.add(clients, e.Tally.Client, c)
	p.add(applications, applicationOf(e.Device, account), c)
	p.add(sites, cmp.Or(e.Site, unknownSite), c)
}

// applicationOf names a row that is kept for 400 days. An account that is named like an address is often a person, so only its domain is kept.
func applicationOf(device, account string) string {
	switch {
	case device != "":
		return "device " + device
	case strings.Contains(account, "@"):
		return "accounts at " + domainOf(account)
	case account != "":
		return "account " + account
	}
	return noApplication
}

func (p *period) add(table int, name string, c counts) {
	if name == "" {
		return
	}
	if len(name) > longestName {
		name = name[:longestName] + "..."
	}
	p.tables[table].add(strings.ToValidUTF8(name, "\uFFFD"), &row{c, c}, p.room) // the API takes only UTF-8
}

// connectorOf names the connector of an attempt, or returns "" if the attempt stayed in the
// routing group.
func connectorOf(e *mail.Event) string {
	if e.Tally.Counts&mail.CountsConnector == 0 {
		return ""
	}
	return cmp.Or(e.Connector, noConnector)
}

// eachDomain calls f once for each domain of the addresses, with the number of its addresses.
// Addresses of other types than SMTP have the domain "".
func eachDomain(addresses []string, f func(domain string, n int64)) {
	if len(addresses) == 1 {
		f(domainOf(addresses[0]), 1)
		return
	}
	all := make(map[string]int64)
	for _, a := range addresses {
		all[domainOf(a)]++
	}
	for domain, n := range all {
		f(domain, n)
	}
}

func domainOf(address string) string {
	if at := strings.LastIndexByte(address, '@'); at >= 0 {
		return strings.ToLower(address[at+1:])
	}
	return ""
}

// seenRows has the rows in which recent messages have counted. The recipients of a message may reach a row in several transactions.
type seenRows struct{ errors, noTLS recent.Set[rowOf] }

// rowOf is a row of a table for one message.
type rowOf struct {
	origin mail.ID
	name   string
}
