package up

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/emersion/go-smtp"
	"github.com/google/uuid"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// mailbox is a recipient of the organisation that mail can be sent to and from.
type mailbox struct {
	address, server, group string
}

// mailboxes lists the mailboxes by group.
func (o *organization) mailboxes() map[string][]mailbox {
	all := make(map[string][]mailbox)
	for _, obj := range directory.Addressed(o.objects) {
		if m, ok := o.mailbox(obj.GetRecipient()); ok {
			all[m.group] = append(all[m.group], m)
		}
	}
	return all
}

// mailbox says where a recipient's mail ends; false if it is no mailbox here, or its mail waits
// because the server is drained.
func (o *organization) mailbox(r *directoryv1.Recipient) (mailbox, bool) {
	m := r.GetMailbox()
	if m == nil || len(r.GetAddresses()) == 0 || m.GetForwardTo() != "" {
		return mailbox{}, false
	}
	i := slices.IndexFunc(o.servers, func(s server) bool { return s.name == m.GetHomeServer() })
	if i < 0 || o.drained(o.servers[i]) {
		return mailbox{}, false
	}
	return mailbox{primary(r), m.GetHomeServer(), o.servers[i].group}, true
}

func (o *organization) drained(s server) bool {
	return slices.ContainsFunc(o.objects, func(obj *directoryv1.Object) bool {
		const hard = directoryv1.DrainMode_DRAIN_MODE_HARD
		name := obj.GetMetadata().GetName()
		return name == s.name && obj.GetServer().GetDrain() == hard || name == s.group && obj.GetRoutingGroup().GetDrain() == hard
	})
}

// primary is a recipient's first address without its type.
func primary(r *directoryv1.Recipient) string {
	return strings.TrimPrefix(r.GetAddresses()[0], "SMTP:")
}

// members are the mailboxes that a distribution group reaches in the end.
func (o *organization) members(group *directoryv1.DistributionGroup) []mailbox {
	byName := make(map[string]*directoryv1.Recipient)
	for _, obj := range directory.Addressed(o.objects) {
		if r := obj.GetRecipient(); r != nil {
			byName[obj.GetMetadata().GetName()] = r
		}
	}
	reached := make(map[string]bool)
	var all []mailbox
	var walk func(names []string)
	walk = func(names []string) {
		for _, n := range names {
			if reached[n] {
				continue
			}
			reached[n] = true
			if m, ok := o.mailbox(byName[n]); ok {
				all = append(all, m)
			}
			walk(byName[n].GetGroup().GetMembers())
		}
	}
	walk(group.GetMembers())
	return all
}

// everyone is the distribution group that reaches the most routing groups.
func (o *organization) everyone() (address string, members []mailbox) {
	best := 0
	for _, obj := range directory.Addressed(o.objects) {
		r := obj.GetRecipient()
		if r.GetGroup() == nil || len(r.GetAddresses()) == 0 {
			continue
		}
		m := o.members(r.GetGroup())
		groups := make(map[string]bool)
		for _, b := range m {
			groups[b.group] = true
		}
		if len(groups) > best {
			best = len(groups)
			address = primary(r)
			members = m
		}
	}
	return address, members
}

// letter is one message that `up` sends.
type letter struct {
	from mailbox
	to   string
	id   string // Message-ID without brackets
	// expected are the mailboxes in which a copy must appear.
	expected []mailbox
}

func newLetter(from mailbox, to string, expected ...mailbox) letter {
	_, domain, _ := strings.Cut(from.address, "@")
	return letter{from: from, to: to, id: uuid.NewString() + "@" + domain, expected: expected}
}

// outsideSender is in a reserved domain, which no organisation has.
const outsideSender = "postroad-up@outside.invalid"

// envelopeSender returns the sender with which a client on this machine can send a mailbox's letter without a password.
func (o *organization) envelopeSender(from mailbox) string {
	for _, l := range directory.Listeners(o.objects) {
		v := l.GetVirtualServer()
		if v.GetServer() != from.server {
			continue
		}
		// The first virtual server has the server's address.
		trusted := slices.Concat(v.GetRelay().GetNetworks(), v.GetSenderPolicy().GetOwnDomainsFrom())
		if directory.RefusesOwnDomains(v.GetSenderPolicy()) && !slices.ContainsFunc(trusted, hasLoopback) {
			return outsideSender
		}
		break
	}
	return from.address
}

func hasLoopback(network string) bool {
	p, err := directory.ParseNetwork(network)
	return err == nil && p.Contains(netip.MustParseAddr("127.0.0.1"))
}

// send hands the letter to the sender's own server, as a mail program would.
func (c *cluster) send(ctx context.Context, l letter) error {
	i := slices.IndexFunc(c.org.servers, func(s server) bool { return s.name == l.from.server })
	address := c.org.servers[i].smtp
	var d net.Dialer
	conn, err := d.DialContext(ctx, "tcp", address)
	if err != nil {
		return err
	}
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })() // a node that hangs must not hold up Ctrl-C
	client := smtp.NewClient(conn)
	defer client.Close()
	text := fmt.Sprintf("From: <%s>\r\nTo: <%s>\r\nSubject: A letter from %s\r\nDate: %s\r\nMessage-ID: <%s>\r\n\r\nPostroad carried this letter from %s.\r\n",
		l.from.address, l.to, l.from.group, time.Now().Format(time.RFC1123Z), l.id, l.from.group)
	if err := client.SendMail(c.org.envelopeSender(l.from), []string{l.to}, strings.NewReader(text)); err != nil {
		return fmt.Errorf("%s refused a message from %s to %s: %w", l.from.server, l.from.address, l.to, err)
	}
	return client.Quit()
}
