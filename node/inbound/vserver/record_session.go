package vserver

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"
	"time"

	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
	"github.com/postroad/postroad/store/directory"
)

// This file records the sessions of trusted clients and signed-in users, so that the review of a change can replay them
// (replay.go). Addresses are kept as the client wrote them, because the change may complete or rewrite them otherwise.

// The sources that vouch for a user, as a recorded session names them.
const (
	SourceAccount = "account"
	sourceDovecot = "dovecot"
	sourceLDAP    = "ldap"
)

// maxWritten is how many of a message's recipients are offered to the recorder, in our domains and in others each.
const maxWritten = 3

// writtenEnvelope has a part of the open transaction's envelope.
type writtenEnvelope struct {
	recorded bool
	sender   string
	// declaredSize is the parameter SIZE, or 0.
	declaredSize int64
	recipients   []*trackingv1.SessionRecipient
	// count and domains are those of all accepted recipients. domains stays nil while they have only firstDomain.
	count       int
	firstDomain string
	domains     map[string]bool
}

// maxCountedDomains bounds the memory of a transaction.
const maxCountedDomains = 100

// noteSender begins the record of a transaction. With relay.allExcept, the trusted clients are most of the Internet.
func (s *session) noteSender(from string, size int64) {
	isKnown := s.client.account != "" || s.trusted && !s.rules().relay.allExcept
	s.written = writtenEnvelope{recorded: isKnown && s.v.deps.Devices != nil && !s.isNodeOrProvider(), sender: s.asWritten(from), declaredSize: size}
}

// noteRecipient adds an accepted recipient to the record.
func (s *session) noteRecipient(to string, rcpt rcptCommand) {
	w := &s.written
	if !w.recorded {
		return
	}
	w.count++
	domain := directory.DomainKey(rcpt.Address.Domain)
	isNewDomain := w.count > 1 && domain != w.firstDomain && !w.domains[domain] && len(w.domains) < maxCountedDomains
	switch {
	case w.count == 1:
		w.firstDomain = domain
	case isNewDomain && w.domains == nil:
		w.domains = map[string]bool{domain: true}
	case isNewDomain:
		w.domains[domain] = true
	}
	own, _ := rcpt.conf.Domain(domain)
	alike, last := 0, 0
	for i, r := range w.recipients {
		if r.Own == own {
			alike++
			last = i
		}
	}
	if alike == maxWritten {
		if !isNewDomain {
			return
		}
		w.recipients = slices.Delete(w.recipients, last, last+1)
	}
	w.recipients = append(w.recipients, &trackingv1.SessionRecipient{Address: s.asWritten(to), Own: own})
}

// asWritten takes away the domain that the engine has added to the address of the command in hand.
func (s *session) asWritten(address string) string {
	if at := strings.LastIndexByte(address, '@'); at >= 0 && s.conn.Domainless() {
		return address[:at]
	}
	return address
}

// recordSession records the transaction after its message was accepted.
func (s *session) recordSession() {
	w := s.written
	s.written = writtenEnvelope{}
	if !w.recorded {
		return
	}
	for _, r := range w.recipients {
		r.Size = cmp.Or(s.env.SentSize, s.env.Size)
		r.OtherRecipients = int32(w.count - 1)
		r.OtherDomains = int32(len(w.domains))
	}
	record := &trackingv1.ClientSession{
		OwnAddress: s.client.atOwnAddress,
		Hello:      s.conn.Hostname(),
		Local:      s.boundLocal().String(),
		Habits:     s.conn.Habits().Words(),
		Account:    s.client.account,
		Mechanism:  s.conn.Mechanism(),
		Source:     s.userSource(),
		ApiKey:     s.credential.apiKey.GetName(),
		Principal:  s.credential.principal,
		Sender:     w.sender,
		Recipients: w.recipients,
		LastUnix:   time.Now().Unix(),
	}
	if h := s.client.host; h != nil && h.done && h.err == nil {
		record.HostName = new(h.verifiedName)
	}
	if proxy := s.conn.Forwarded().Proxy; proxy.IsValid() {
		record.Proxy = proxy.String()
	}
	ip := s.client.ip.Unmap().WithZone("")
	record.NamedDevice = s.rules().relay.list.devices.HasByItself(ip)
	s.v.deps.Devices.Session(ip, record)
}

// boundLocal returns the local address of the connection with the port of its binding, which differs if that is 0.
func (s *session) boundLocal() netip.AddrPort {
	socket := s.conn.SocketAddr()
	at := addrPort(socket)
	port := at.Port()
	if binding := s.v.bindingAt(socket); binding != "" {
		port = directory.ParseBinding(binding).Port()
	}
	return netip.AddrPortFrom(at.Addr().Unmap().WithZone(""), port)
}

// userSource names the source that has vouched for the user. It is empty without a user, and if a proxy has named it.
func (s *session) userSource() string {
	switch {
	case !s.conn.Authenticated():
		return ""
	case s.credential.dovecot != nil:
		return sourceDovecot
	case s.user.ldap != nil:
		return sourceLDAP
	}
	return SourceAccount
}
