package directory

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/postroad/postroad/internal/lazyregexp"
	"github.com/postroad/postroad/internal/syntax"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// Canonical turns a text that may be written in several ways into the one that is stored, which
// earlier versions read too. A text that it does not know stays, and is judged by Validate.
func Canonical(fd protoreflect.FieldDescriptor, text string) (string, error) {
	name := strings.TrimPrefix(string(fd.FullName()), "postroad.directory.v1.")
	switch name {
	case "MailRule.expires":
		t, err := syntax.ParseDate(text, time.Local)
		if err != nil || text == "" {
			return text, nil
		}
		return t.Format(time.RFC3339), nil
	case "MailRule.match":
		return text, strayInFilter(text)
	case "Schedule.open":
		if hours := openingHours(text); new(Week).add(hours) {
			return hours, nil
		}
		return text, nil
	case "MessageFilter.senders", "RecipientFilter.refused", "BlockLists.exempt_recipients", "ConnectorSenderPolicy.allow",
		"SMTPConnector.senders", "Account.send_as", "LocalSender.send_as", "Restrictions.accept_from", "Restrictions.reject_from",
		"RecipientRestrictions.accept_from", "RecipientRestrictions.reject_from":
		return readable(text, AddressPattern(text))
	case "Recipient.addresses", "Contact.target_address", "Mailbox.forward_to", "Organization.postmaster", "VirtualServer.ndr_copy_to":
		return readable(text, bareAddress(text))
	}
	return text, nil
}

// CanonicalEntries turns an entry of a list of clients into the entries that are stored. It returns nil for any other
// field, for an entry that can be stored as it is, and for one that it does not know, which is judged by Validate.
func CanonicalEntries(fd protoreflect.FieldDescriptor, text string) (entries []string, err error) {
	split, isStorable := clientSyntax(fd)
	if split == nil || isStorable(text) {
		return nil, nil
	}
	if entries, err = split(text); err != nil || slices.ContainsFunc(entries, func(e string) bool { return !isStorable(e) }) {
		return nil, err
	}
	return entries, nil
}

// ListsClients reports whether a field is a list of IP addresses that may be written with ranges.
func ListsClients(fd protoreflect.FieldDescriptor) bool {
	split, _ := clientSyntax(fd)
	return split != nil
}

func clientSyntax(fd protoreflect.FieldDescriptor) (split func(string) ([]string, error), isStorable func(string) bool) {
	switch strings.TrimPrefix(string(fd.FullName()), "postroad.directory.v1.") {
	case "VirtualServer.clients", "Device.addresses":
		split = SplitClients
		isStorable = func(s string) bool { _, err := ParseClientRange(s); return err == nil }
	case "RelayPolicy.networks", "ConnectionControl.networks", "ProtocolPolicy.proxy_networks", "ProtocolPolicy.xclient_networks",
		"SenderPolicy.own_domains_from", "SenderAuthentication.exempt_networks", "BlockLists.exempt_networks", "RateLimit.except",
		"SMTPConnector.etrn_networks", "ServerTLS.hidden_from":
		split = SplitNetworks
		isStorable = func(s string) bool { _, err := ParseNetwork(s); return err == nil }
	}
	return split, isStorable
}

// readable gives the short form of an address if it is one. With a character that nobody sees it
// would be another address than the one that was meant.
func readable(text, short string) (string, error) {
	_, err := ParseSender(short)
	switch stray := syntax.Stray(short); {
	case stray != "" && strings.Contains(short, "@"):
		return "", fmt.Errorf("%q has %s; type the address again", text, stray)
	case err != nil:
		return text, nil
	}
	return short, nil
}

// bareAddress is [syntax.BareAddress], but keeps a type: it may mark the primary address.
func bareAddress(s string) string {
	if typ, rest, ok := strings.Cut(strings.TrimSpace(s), ":"); ok && strings.EqualFold(typ, TypeSMTP) {
		return typ + ":" + syntax.BareAddress(rest)
	}
	return syntax.BareAddress(s)
}

// AddressPattern gives an entry of a list of addresses and domains in the form "x@example.com",
// "@example.com" for a domain, or "@*.example.com" for those below it. They may also be written
// "*@example.com" and "*.example.com".
func AddressPattern(s string) string {
	s = bareAddress(s)
	if typ, rest := AddressType(s); typ == TypeSMTP {
		s = rest
	}
	if strings.HasPrefix(s, "*.") && !strings.Contains(s, "@") {
		return "@" + s
	}
	if rest, ok := strings.CutPrefix(s, "*@"); ok {
		return "@" + rest
	}
	return s
}

var (
	dayNames  = lazyregexp.New(`\b(?i:mon|tue|wed|thu|fri|sat|sun)\b`)
	shortHour = lazyregexp.New(`(^|[\s-])([0-9]:[0-9])`)
	loose     = lazyregexp.New(`\s*([-–,])\s*`)
)

// openingHours gives "mon - fri 8:00-17:00" as "Mon-Fri 08:00-17:00".
func openingHours(s string) string {
	s = loose().ReplaceAllStringFunc(strings.Join(strings.Fields(s), " "), func(sign string) string {
		return strings.Replace(strings.TrimSpace(sign), "–", "-", 1)
	})
	s = dayNames().ReplaceAllStringFunc(s, func(day string) string { return strings.ToUpper(day[:1]) + strings.ToLower(day[1:]) })
	return shortHour().ReplaceAllString(s, "${1}0$2")
}

// PrimaryFirst obeys Exchange, which writes "SMTP:" before the primary address and "smtp:"
// before the others. Without such others "SMTP:" says no more than the type, and the first
// address is the primary one.
func PrimaryFirst(r *directoryv1.Recipient) {
	list := r.GetAddresses()
	if i := marked(list); i > 0 && slices.ContainsFunc(list, func(a string) bool { return strings.HasPrefix(a, "smtp:") }) {
		putFirst(r, list[i])
	}
}

// marked is the place of the only address with "SMTP:" in capitals; else -1.
func marked(list []string) int {
	capitals := func(a string) bool { return strings.HasPrefix(a, TypeSMTP+":") }
	i := slices.IndexFunc(list, capitals)
	if slices.ContainsFunc(list[i+1:], capitals) {
		return -1
	}
	return i
}

// primary warns of a mark that PrimaryFirst did not obey.
func (c *checker) primary(r *directoryv1.Recipient) {
	list := r.GetAddresses()
	if i := marked(list); i > 0 && AddressKey(list[i]) != PrimaryKey(r) {
		c.warnf(item("addresses", i), "%s is not the primary address, %s is; put it first or write smtp: before the others to make it so, or leave SMTP: out",
			list[i], PrimaryKey(r))
	}
}
