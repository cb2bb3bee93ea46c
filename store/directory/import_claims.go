package directory

import (
	"slices"
	"strings"
)

// claim is how good an entry's right to an address is. Any account may have an address in its
// attribute mail, such as an administrator's second account, and that makes it no mailbox.
type claim int

// All claims but the last are to an informal address.
const (
	claimOfContact claim = iota + 1
	claimOfDisabledAccount
	claimOfAccount
	claimOfNamesake // an account that is called like the address
	claimOfGroup
	claimOfMailEnabled
	claimDeclared // the address is in proxyAddresses or a list of that kind
)

func (r *importRow) claim(addressKey string) claim {
	local, _, _ := strings.Cut(addressKey, "@")
	switch e := r.entry; {
	case !r.informal[addressKey]:
		return claimDeclared
	case e.GetMailEnabled():
		return claimOfMailEnabled
	case r.spec.GetGroup() != nil:
		return claimOfGroup
	case r.spec.GetContact() != nil:
		return claimOfContact
	case slices.ContainsFunc(e.GetKeys(), func(login string) bool { return strings.EqualFold(login, local) || AddressKey(login) == addressKey }):
		return claimOfNamesake
	case e.GetDisabled():
		return claimOfDisabledAccount
	}
	return claimOfAccount
}

// weighClaims takes an address from every entry whose claim to it is weaker than another's. Equal
// claims are left to grantAddresses. A skipped entry keeps its claim, so that a mistake in a
// mailbox does not hand its mail to a service account.
func (im *importer) weighClaims() {
	strongest := map[string]*importRow{}
	for _, r := range im.rows {
		for _, a := range r.spec.Addresses {
			if key := AddressKey(a); strongest[key] == nil || r.claim(key) > strongest[key].claim(key) {
				strongest[key] = r
			}
		}
	}
	for r := range im.made {
		lost := r.giveUp(func(key string) bool { return r.claim(key) < strongest[key].claim(key) })
		if len(lost) > 0 && PrimaryKey(r.spec) == "" {
			r.skipped, r.displaced = true, true
		}
		for _, a := range lost {
			r.note("%s goes to %s, which has the stronger claim; remove the address from this entry", a, strongest[AddressKey(a)].place())
		}
	}
}

// dropPrivate leaves out informal addresses in other people's domains. As an address of a
// recipient, such an address would capture the mail that our users send to it.
func (im *importer) dropPrivate(r *importRow) {
	if len(r.informal) == 0 || !slices.ContainsFunc(r.spec.Addresses, im.addressing.ours) {
		return
	}
	target := AddressKey(r.spec.GetContact().GetTargetAddress())
	for _, a := range r.giveUp(func(key string) bool { return key != target && !im.addressing.ours(key) }) {
		r.note("%s is left out: it is in no domain of ours, so mail for it goes outside; if the domain is yours, add it to a RecipientPolicy", a)
	}
}

// giveUp removes some of an entry's informal addresses, and returns them.
func (r *importRow) giveUp(unwanted func(addressKey string) bool) (lost []string) {
	if len(r.informal) == 0 {
		return nil
	}
	r.spec.Addresses = slices.DeleteFunc(r.spec.Addresses, func(a string) bool {
		key := AddressKey(a)
		if !r.informal[key] || !unwanted(key) {
			return false
		}
		if r.lost == nil {
			r.lost = map[string]bool{}
		}
		r.lost[key] = true
		lost = append(lost, a)
		return true
	})
	return lost
}
