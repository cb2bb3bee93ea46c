package directory

import (
	"errors"
	"strconv"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/postroad/postroad/node/mail"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// AddressKey is the form under which an address is unique and found: that of
// [mail.Address.Key], without "SMTP:" in front. Addresses of other types keep theirs:
// "x400:c=us;a= ;o=example". An address that cannot be parsed is only lowered.
func AddressKey(address string) string {
	typ, rest := AddressType(address)
	if typ != TypeSMTP {
		return strings.ToLower(typ + ":" + rest)
	}
	a, err := mail.ParseAddress(rest)
	if err != nil {
		return strings.ToLower(rest)
	}
	return a.Key()
}

// PrimaryKey is the key of a recipient's primary address: the first SMTP one; "" if it has none.
func PrimaryKey(r *directoryv1.Recipient) string {
	for _, a := range r.GetAddresses() {
		if typ, _ := AddressType(a); typ == TypeSMTP {
			return AddressKey(a)
		}
	}
	return ""
}

// Postmaster is the address of an organisation's postmaster: the one that it names,
// else postmaster at its first domain; "" while there is neither.
func Postmaster(o *directoryv1.Organization, firstDomain string) string {
	switch {
	case o.GetPostmaster() != "":
		_, a := AddressType(o.GetPostmaster())
		return a
	case firstDomain != "":
		return "postmaster@" + firstDomain
	}
	return ""
}

// TypeSMTP is the address type of addresses without a written type.
const TypeSMTP = "SMTP"

// AddressType is [mail.AddressType].
func AddressType(address string) (typ, rest string) { return mail.AddressType(address) }

// DomainKey is [mail.DomainKey].
func DomainKey(domain string) string { return mail.DomainKey(domain) }

// checkAddress says what is wrong with an SMTP address; the caller quotes it.
func checkAddress(s string) error {
	_, err := mail.ParseAddress(s)
	return errors.Unwrap(err)
}

// ParseAddressSpace reads the written form "SMTP:*.net;10". Type and cost may
// be left out and are then empty and 0, which stand for SMTP and 1.
func ParseAddressSpace(s string) (*directoryv1.AddressSpace, error) {
	as := &directoryv1.AddressSpace{}
	rest := s
	if t, r, ok := strings.Cut(s, ":"); ok {
		as.Type = t
		rest = r
	}
	// The last part is the cost only if it is a number: X.400 patterns have
	// semicolons of their own.
	if i := strings.LastIndexByte(rest, ';'); i >= 0 {
		if n, err := strconv.ParseInt(rest[i+1:], 10, 32); err == nil {
			as.Cost = int32(n)
			rest = rest[:i]
		}
	}
	as.Pattern = rest
	if as.Pattern == "" {
		return nil, errors.New(`must be TYPE:PATTERN;COST, such as "SMTP:*.net;10"`)
	}
	return as, nil
}

// FormatAddressSpace writes what [ParseAddressSpace] reads. ok is false for a
// value that has no such form; its fields must then be written one by one.
func FormatAddressSpace(as *directoryv1.AddressSpace) (text string, ok bool) {
	text = as.GetPattern()
	if as.GetType() != "" {
		text = as.GetType() + ":" + text
	}
	if as.GetCost() != 0 {
		text += ";" + strconv.FormatInt(int64(as.GetCost()), 10)
	}
	back, err := ParseAddressSpace(text)
	return text, err == nil && proto.Equal(back, as)
}
