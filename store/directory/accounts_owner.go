package directory

import (
	"cmp"
	"slices"
	"strings"
	"unicode"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// This file says whose an account is, and what it may do. The node, the judge of the help desk and the console all ask
// it, because a second opinion would let the help desk set the password of an account that is more than it seems.

// SendsAsOwner reports whether a user who has signed in owns the addresses of a recipient. If the user's Account names
// a recipient, only that one is the user's. Otherwise the recipient must have the user's name as its name or as one of
// its addresses.
func SendsAsOwner(user, named string, recipient *Object) bool {
	name := recipient.GetMetadata().GetName()
	if named != "" {
		return name == named
	}
	return strings.EqualFold(name, user) || strings.Contains(user, "@") && HasAddress(recipient.GetRecipient(), user)
}

// RecipientOfUser finds the recipient whose restrictions and rights apply to a user, or nil. named is the recipient
// that the user's Account names, and may be empty.
func RecipientOfUser(user, named string, byName, byAddress func(string) (*Object, bool, error)) (*Object, error) {
	name := cmp.Or(named, user)
	o, found, err := byName(name)
	if err == nil && !found && strings.ToLower(name) != name {
		o, found, err = byName(strings.ToLower(name))
	}
	if err == nil && !found && strings.Contains(name, "@") {
		o, _, err = byAddress(AddressKey(name))
	}
	return o, err
}

// IsCalled reports whether the name of a user can stand for a recipient, in [SendsAsOwner] or in [RecipientOfUser].
func IsCalled(recipient *Object, user string) bool {
	lower := strings.ToLower(recipient.GetMetadata().GetName()) // strings.EqualFold tells İ from i, and this does not
	return SendsAsOwner(user, "", recipient) || lower == strings.ToLower(user)
}

// OwnsAccount reports whether an Account belongs to a recipient. An Account can belong to several.
func OwnsAccount(recipient, account *Object) bool {
	return IsCalled(recipient, cmp.Or(account.GetAccount().GetRecipient(), account.GetMetadata().GetName()))
}

// AccountOwner is the name or address by which an Account names its recipient, in the form of [OwnerKeys].
func AccountOwner(name string, a *directoryv1.Account) string {
	return ownerKey(cmp.Or(a.GetRecipient(), name))
}

// OwnerKeys lists the name and the addresses by which an Account can name a recipient. They are an index for [OwnsAccount].
func OwnerKeys(recipient *Object) []string {
	keys := []string{ownerKey(recipient.GetMetadata().GetName())}
	for _, a := range recipient.GetRecipient().GetAddresses() {
		keys = append(keys, ownerKey(a))
	}
	return keys
}

// ownerKey gives all cases of a letter one form, also where a letter has two in lower case, as the Greek sigma has.
func ownerKey(nameOrAddress string) string {
	if strings.Contains(nameOrAddress, "@") {
		nameOrAddress = AddressKey(nameOrAddress)
	}
	return strings.Map(func(r rune) rune {
		if unicode.SimpleFold(r) != r {
			r = unicode.ToUpper(r)
		}
		return unicode.ToLower(r)
	}, nameOrAddress)
}

// LimitsSenders reports whether a virtual server with a senderPolicy keeps an account without sendAs to its own addresses.
func LimitsSenders(policy *directoryv1.SenderPolicy) bool {
	return policy.GetOwnAddressesOnly() || !policy.GetAnyAddress()
}

// PatternKey is the form in which an entry of sendAs or a similar list is matched: the key of an address, "@domain"
// for a whole domain, or "@*.domain" for all domains below it.
func PatternKey(entry string) string {
	entry = AddressPattern(entry)
	for _, prefix := range []string{"@*.", "@"} {
		if domain, ok := strings.CutPrefix(entry, prefix); ok {
			return prefix + DomainKey(domain)
		}
	}
	return AddressKey(entry)
}

// IsTriggerAccount reports whether a user who has signed in may fetch the mail that waits at a connector.
func IsTriggerAccount(connector *directoryv1.SMTPConnector, user string) bool {
	return user != "" && slices.ContainsFunc(connector.GetTriggerAccounts(), func(name string) bool { return strings.EqualFold(name, user) })
}
