package vserver

import (
	"context"
	"slices"
	"strings"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/node/mail"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// addressSet holds addresses, by their keys, whole domains, as "@domain", and all that is below
// a domain, as "@*.domain".
type addressSet map[string]bool

func newAddressSet(list []string) addressSet {
	if len(list) == 0 {
		return nil
	}
	s := make(addressSet, len(list))
	for _, a := range list {
		a = directory.AddressPattern(a)
		if domain, ok := strings.CutPrefix(a, "@*."); ok {
			s["@*."+directory.DomainKey(domain)] = true
		} else if domain, ok := strings.CutPrefix(a, "@"); ok {
			s["@"+directory.DomainKey(domain)] = true
		} else {
			s[directory.AddressKey(a)] = true
		}
	}
	return s
}

func (s addressSet) has(a mail.Address) bool {
	if len(s) == 0 || a.IsZero() {
		return false
	}
	domain := mail.DomainKey(a.Domain)
	if s[a.Key()] || s["@"+domain] {
		return true
	}
	for _, above, ok := strings.Cut(domain, "."); ok; _, above, ok = strings.Cut(above, ".") {
		if s["@*."+above] {
			return true
		}
	}
	return false
}

// covers is has, and follows tags: an entry staff@ also means staff+x@, unless that is
// somebody's own address.
func (s addressSet) covers(dir Directory, a mail.Address) (bool, error) {
	if has := s.has(a); has || len(s) == 0 {
		return has, nil
	}
	_, key, err := holderOf(dir, a)
	return s[key], err
}

// messageFilter is one MessageFilter of the directory.
type messageFilter struct {
	name         string
	senders      addressSet
	blankSenders bool
	action       directoryv1.FilterAction
	archive      bool
}

// filters are the message filters of a virtual server. Unlike in Exchange 2000, they apply
// by default, because an administrator who writes a filter expects it to work.
type filters struct {
	list []messageFilter
	// unfiltered are the bindings at which none applies.
	unfiltered map[string]bool
	supposed   *suppositions // nil except in [Inquire]
}

func newFilters(u *directoryv1.FilterUse, conf *directory.Configuration) filters {
	f := filters{unfiltered: map[string]bool{}}
	if u.GetDisabled() {
		return f
	}
	used := map[string]bool{}
	for _, name := range u.GetFilters() {
		used[name] = true
	}
	for _, b := range u.GetUnfilteredBindings() {
		f.unfiltered[b] = true
	}
	for _, m := range conf.MessageFilters() {
		if len(used) > 0 && !used[m.Name] {
			continue
		}
		f.list = append(f.list, messageFilter{
			name: m.Name, senders: newAddressSet(m.Spec.GetSenders()), blankSenders: m.Spec.GetBlankSenders(),
			action: m.Spec.GetAction(), archive: m.Spec.GetArchive(),
		})
	}
	return f
}

// match is the first filter, by name, that a sender is caught by, with or without its tag.
func (f *filters) match(dir Directory, sender mail.Address, binding string) (*messageFilter, error) {
	if len(f.list) == 0 || f.unfiltered[binding] {
		return nil, nil
	}
	if f.supposed.lacks(filter.Sender) {
		return f.supposed.catchingFilter(f.list), nil
	}
	key, err := untaggedKey(dir, sender)
	if err != nil {
		return nil, err
	}
	for i := range f.list {
		if m := &f.list[i]; m.senders.has(sender) || m.senders[key] || m.blankSenders && sender.IsZero() {
			return m, nil
		}
	}
	return nil, nil
}

// untaggedKey is the key of a sender without its tag. What a "+" means in the domains of others
// is theirs to say (RFC 5321 section 2.3.11).
func untaggedKey(dir Directory, a mail.Address) (string, error) {
	if ours, _ := dir.Config().Domain(a.Domain); ours {
		_, key, err := holderOf(dir, a)
		return key, err
	}
	return a.Key(), nil
}

// setting is the filter's name as a refusal gives it.
func (m *messageFilter) setting() string { return "MessageFilter " + m.name }

// denial is what the client is told; nil lets it believe that all is well.
func (m *messageFilter) denial() error {
	switch m.action {
	case directoryv1.FilterAction_FILTER_ACTION_SILENT:
		return nil
	case directoryv1.FilterAction_FILTER_ACTION_DISCONNECT:
		return denyFilteredSender(m, true)
	}
	return denyFilteredSender(m, false)
}

// needsContent says whether the message is taken to its end first.
func (m *messageFilter) needsContent() bool { return m.archive || m.denial() == nil }

// senderRules say under whose address a client may send.
type senderRules struct {
	refuseOwnDomains  bool // strangers with own domains
	ownDomainsFrom    clientList
	ownAddressesOnly  bool // accounts with the addresses of others
	anyAddress        bool // accounts without sendAs have every address
	refuseNullMX      bool // strangers from domains that take no mail
	usePrimaryAddress bool // other addresses of a mailbox become its primary one

	supposed *suppositions // nil except in [Inquire]
}

func newSenderRules(p *directoryv1.SenderPolicy) senderRules {
	return senderRules{
		refuseOwnDomains:  p.GetRefuseOwnDomains(),
		ownDomainsFrom:    newClientList(p.GetOwnDomainsFrom(), nil),
		ownAddressesOnly:  p.GetOwnAddressesOnly(),
		anyAddress:        p.GetAnyAddress(),
		refuseNullMX:      p.GetRefuseNullMx(),
		usePrimaryAddress: p.GetUsePrimaryAddress(),
	}
}

// forgesOwnDomain reports whether an untrusted client uses a sender in one of our domains.
func (r *rules) forgesOwnDomain(conf *directory.Configuration, c client, sender mail.Address) bool {
	if !r.sender.refuseOwnDomains || sender.IsZero() {
		return false
	}
	ours, shared := conf.Domain(sender.Domain)
	if c.supposed.lacks(filter.Sender) {
		ours = c.supposed.suppose("own domain", FactSender)
	}
	if !ours || shared {
		return false // in a shared domain the other system's users are outside
	}
	if listed, _ := r.sender.ownDomainsFrom.has(c); listed {
		return false
	}
	trusted, _ := r.relay.trusts(c)
	return !trusted
}

// senderHasNullMX says whether a stranger's sender is in a domain that takes no mail, so
// that no report could reach him (RFC 7505 section 4.2). While DNS is silent nobody is.
func (r *rules) senderHasNullMX(ctx context.Context, dns Resolver, c client, sender mail.Address) bool {
	if !r.sender.refuseNullMX || sender.IsZero() || dns == nil {
		return false
	}
	if trusted, _ := r.relay.trusts(c); trusted {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, hostTimeout)
	defer cancel()
	null, err := dns.NullMX(ctx, sender.Domain)
	return err == nil && null
}

// maySendAs says whether a user may use an address as sender. Reports, which
// have none, are always allowed. An error means that nobody knows now.
func (r *rules) maySendAs(dir Directory, u user, a mail.Address) (bool, error) {
	may, err := r.allowsSender(dir, u, a)
	return may || r.sender.supposed.excusesSender(), err
}

func (r *rules) allowsSender(dir Directory, u user, a mail.Address) (bool, error) {
	if a.IsZero() {
		return true, nil
	}
	if len(u.sendAs) > 0 {
		return SendAsCovers(dir, u.sendAs, a)
	}
	if !r.sender.ownAddressesOnly && (!r.strict || r.sender.anyAddress) {
		return true, nil
	}
	o, _, err := holderOf(dir, a)
	if err != nil {
		return false, err
	}
	if u.ldap != nil {
		return u.ldap.ownsAddress(a, o), nil
	}
	if o == nil { // such as a user of Dovecot in a shared domain, who signs in with the address
		return r.strict && u.recipient == "" && strings.Contains(u.name, "@") && directory.AddressKey(u.name) == a.Key(), nil
	}
	return u.owns(o), nil
}

// sendAsSetting names the setting by which maySendAs refuses an address to a user.
func (r *rules) sendAsSetting(u user) string {
	switch {
	case len(u.sendAs) > 0:
		return "sendAs"
	case r.sender.ownAddressesOnly:
		return "senderPolicy.ownAddressesOnly"
	}
	return "security"
}

// SendAsCovers says whether a sendAs list allows an address. An error means that nobody knows now.
func SendAsCovers(dir Directory, sendAs []string, a mail.Address) (bool, error) {
	if slices.Contains(sendAs, directory.AnySender) {
		return true, nil
	}
	return newAddressSet(sendAs).covers(dir, a)
}

// user is somebody who has authenticated: an Account, or somebody whom another
// source of accounts vouches for.
type user struct {
	name      string
	recipient string
	sendAs    []string
	ldap      *ldapUser // nil unless an LDAP directory has checked the password
}

// owns says whether a recipient is the user's own: the one that the account
// names, or the one that has the account's name as name or address.
func (u user) owns(o *directory.Object) bool {
	if u.recipient != "" {
		return o.GetMetadata().GetName() == u.recipient
	}
	if strings.EqualFold(o.GetMetadata().GetName(), u.name) {
		return true
	}
	key := directory.AddressKey(u.name)
	for _, a := range o.GetRecipient().GetAddresses() {
		if strings.Contains(u.name, "@") && directory.AddressKey(a) == key {
			return true
		}
	}
	return false
}
