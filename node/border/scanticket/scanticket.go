// Package scanticket carries the origin of a message through a scanner that speaks SMTP.
//
// The scanner returns the message as a new one, so the node would see only the scanner as its client. The node that
// hands the message over therefore writes a ticket into the parameter ENVID of MAIL, which RFC 3461 section 5.2.1 obliges
// the scanner to pass on. No node stores anything, so a ticket outlasts restarts and delays, holds for each part of a
// message that the scanner splits, and can be read by any node.
//
// A ticket gives no right. Only departure rules, the address for bounces and the blocks of clients depend on it.
//
// A sender cannot choose the ticket, because the node writes its own in front of the sender's ENVID. A ticket is also
// sealed, for mail that reaches the scanner in another way. The key is the GUID of the Organization, which every node has
// and no SMTP client learns.
package scanticket

import (
	"bytes"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"net/netip"
	"strings"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/store/directory"
)

// An ENVID with a ticket is the prefix, the ticket in base64url, a dot, and the sender's own ENVID. The ticket is
// a seal, a flag octet, the digests of the virtual server and of reportsTo, and the client's address if there is one.
const (
	prefix     = "PR1."
	sealSize   = 8
	digestSize = 4
	fixedSize  = sealSize + 1 + 2*digestSize
	// maxEnvelopeID is the length of the longest ENVID in xtext (RFC 3461 section 4.4).
	maxEnvelopeID = 100
)

// The flags of a ticket.
const (
	ours          = 1 << iota // no stranger has brought the message
	authenticated             // an account or a local user has
)

// Needed reports whether anything in a configuration asks for what a ticket carries.
func Needed(conf *directory.Configuration) bool {
	for _, rule := range conf.Rewrites() {
		if !rule.OnlyForReports() {
			return true
		}
	}
	return false
}

// Attach returns the ENVID that a scanner gets with a message. fits is false if the sender's own ENVID leaves no room for
// a ticket that is needed. The sender's ENVID is then kept, because its reports depend on it.
func Attach(conf *directory.Configuration, e *mail.Envelope) (envelopeID string, fits bool) {
	own := e.EnvelopeID
	if strings.HasPrefix(own, prefix) { // without a ticket in front, it would pass for one
		own = ""
	}
	if !Needed(conf) && e.EnvelopeID != "" { // A later block needs the client too, but is no reason to change a sender's ENVID.
		return own, true
	}
	facts := factsOf(e)
	envelopeID = prefix + base64.RawURLEncoding.EncodeToString(append(seal(conf, e.From, facts), facts...)) + "." + e.EnvelopeID
	if xtextLength(envelopeID) > maxEnvelopeID {
		return own, false
	}
	return envelopeID, true
}

func factsOf(e *mail.Envelope) []byte {
	first := e.BeforeScanner
	if first == (mail.FirstArrival{}) { // this is the first scanner on its way
		first = mail.FirstArrival{Source: e.Source(), Authenticated: e.Authenticated()}
	}
	var flags byte
	if e.Ours() {
		flags |= ours
	}
	if first.Authenticated {
		flags |= authenticated
	}
	client, _ := netip.ParseAddr(first.Client) // local mail has no client
	return bytes.Join([][]byte{{flags}, digest(first.VirtualServer[:]), addressDigest(e.ReportsTo), client.AsSlice()}, nil)
}

// Redeem takes the ticket out of the ENVID of a message that a scanner returns, and puts its facts into the envelope.
// A ticket that was not issued for this sender is removed and not believed.
func Redeem(conf *directory.Configuration, e *mail.Envelope) {
	rest, hasPrefix := strings.CutPrefix(e.EnvelopeID, prefix)
	if !hasPrefix {
		return
	}
	text, own, _ := strings.Cut(rest, ".")
	ticket, err := base64.RawURLEncoding.DecodeString(text)
	if err != nil || len(ticket) < fixedSize {
		return
	}
	e.EnvelopeID = own
	facts := ticket[sealSize:]
	if !hmac.Equal(ticket[:sealSize], seal(conf, e.From, facts)) {
		return
	}
	flags := facts[0]
	virtualServer := facts[1 : 1+digestSize]
	reportsTo := facts[1+digestSize : 1+2*digestSize]
	e.ReportsTo = addressWith(conf, reportsTo)
	// A rule for the client or its virtual server must not give a stranger one of our sender addresses.
	if flags&ours == 0 && e.Ours() {
		return
	}
	e.BeforeScanner.Authenticated = flags&authenticated != 0
	e.BeforeScanner.VirtualServer = virtualServerWith(conf, virtualServer)
	if client, ok := netip.AddrFromSlice(ticket[fixedSize:]); ok {
		e.BeforeScanner.Client = client.String()
	}
}

// addressWith finds the reportsTo of a rule by its digest, so a ticket can name no other address.
func addressWith(conf *directory.Configuration, wanted []byte) mail.Address {
	for _, rule := range conf.Rewrites() {
		if bytes.Equal(addressDigest(rule.ReportsTo), wanted) {
			return rule.ReportsTo
		}
	}
	return mail.Address{}
}

func virtualServerWith(conf *directory.Configuration, wanted []byte) mail.GUID {
	for _, v := range conf.VirtualServers() {
		if bytes.Equal(digest(v.GUID[:]), wanted) {
			return v.GUID
		}
	}
	return mail.GUID{}
}

func addressDigest(a mail.Address) []byte { return digest([]byte(a.Key())) }

func digest(b []byte) []byte {
	sum := sha256.Sum256(b)
	return sum[:digestSize]
}

func seal(conf *directory.Configuration, sender mail.Address, facts []byte) []byte {
	key := conf.Organization().GUID
	mac := hmac.New(sha256.New, key[:])
	mac.Write([]byte(sender.Key() + "\x00"))
	mac.Write(facts)
	return mac.Sum(nil)[:sealSize]
}

// xtextLength is the length of printable ASCII in xtext, which writes three characters for a blank, a plus or an equals sign.
func xtextLength(s string) int {
	return len(s) + 2*(strings.Count(s, " ")+strings.Count(s, "+")+strings.Count(s, "="))
}
