package ldap

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	goldap "github.com/go-ldap/ldap/v3"

	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/people"
)

// User is the entry of somebody who signs in.
type User struct {
	// Name is the login name in lower case. It is the same however the user has written it.
	Name string
	// ID and DN identify the entry as the provenance of an imported recipient does.
	ID, DN string
	// Addresses are the keys of the entry's mail addresses ([directory.AddressKey]).
	Addresses []string

	entry           people.Record
	activeDirectory bool
	readAt          time.Time
}

// Refusal says why a user may not sign in. Any other error means that nobody can tell now.
type Refusal string

// Error returns the reason, which is for the administrator and not for the client.
func (r Refusal) Error() string { return string(r) }

const (
	errNoUser    Refusal = "no user below the bases has this name and matches the filter"
	errAmbiguous Refusal = "several users have this name"
	errDisabled  Refusal = "the account is disabled or has expired"
)

// maxUserName is the length of the longest mail address.
const maxUserName = 254

func (u User) value(attribute string) string { return cmp.Or(u.entry.Values[attribute]...) }

// passwordSet is the time at which the password was set, or "" if the server does not record it.
func (u User) passwordSet() string { return cmp.Or(u.value("pwdlastset"), u.value("pwdchangedtime")) }

// version changes when the password does, and on some servers with any change of the entry.
func (u User) version() string {
	return cmp.Or(u.passwordSet(), u.value("entrycsn"), u.value("modifytimestamp"))
}

// disabled is true also for shared mailboxes, which [people.Mapping.Disabled] leaves enabled.
func (u User) disabled(m *people.Mapping) bool {
	const accountDisable = 2
	flags, _ := strconv.ParseUint(u.value("useraccountcontrol"), 10, 64)
	return flags&accountDisable != 0 || m.Disabled(u.entry) || strings.EqualFold(u.value("nsaccountlock"), "true")
}

// spelling is one way to read the name that a client gave.
type spelling struct {
	filter string
	// domain is the NetBIOS or DNS name of the domain in which the entry must be, or "".
	domain string
}

// spellings returns the ways to read a name, best first. As in Active Directory, a principal name goes
// before NAME@DOMAIN, and that before a mail address. The name reaches a filter only escaped.
func spellings(name string, m *people.Mapping) []spelling {
	if name == "" || len(name) > maxUserName || !utf8.ValidString(name) || strings.ContainsFunc(name, unicode.IsControl) {
		return nil
	}
	anyOf := func(value string, attributes ...string) string {
		filter := "(|"
		for _, a := range attributes {
			filter += "(" + a + "=" + goldap.EscapeFilter(value) + ")"
		}
		return filter + ")"
	}
	logins, addresses := m.UserAttributes()
	if domain, login, ok := strings.Cut(name, `\`); ok {
		if login == "" {
			return nil
		}
		return []spelling{{anyOf(login, "sAMAccountName"), domain}}
	}
	login, domain, _ := strings.Cut(name, "@")
	if login == "" || domain == "" {
		return []spelling{{filter: anyOf(name, logins...)}}
	}
	return []spelling{
		{filter: anyOf(name, append(logins, "userPrincipalName")...)},
		{anyOf(login, "sAMAccountName"), "@" + domain},
		{filter: "(|" + anyOf(name, addresses...) + anyOf("smtp:"+name, "proxyAddresses") + ")"},
	}
}

// fits says whether an entry can be the user. Groups and contacts have addresses too, and computers
// have passwords. They are left out here, because OpenLDAP matches nothing with a filter that negates
// a class which it does not know.
func (s spelling) fits(u User) bool {
	if u.entry.DN == "" || slices.ContainsFunc(u.entry.Values["objectclass"], func(class string) bool {
		return slices.Contains([]string{"group", "groupofnames", "groupofuniquenames", "contact", "computer"}, strings.ToLower(class))
	}) {
		return false
	}
	dns, byDNS := strings.CutPrefix(s.domain, "@")
	if _, own := domainOf(u.entry.DN); s.domain == "" || strings.EqualFold(dns, own) {
		return true
	}
	// A server that does not tell the NetBIOS name, such as Samba, has only one domain.
	netBIOS, _, told := strings.Cut(u.value("msds-principalname"), `\`)
	return !byDNS && (!told || strings.EqualFold(netBIOS, s.domain))
}

// domainOf returns the DN and the DNS name of the domain that an entry is in.
func domainOf(dn string) (root, name string) {
	parsed, err := goldap.ParseDN(dn)
	if err != nil {
		return "", ""
	}
	var labels []string
	first := len(parsed.RDNs)
	for ; first > 0 && strings.EqualFold(parsed.RDNs[first-1].Attributes[0].Type, "dc"); first-- {
		labels = slices.Insert(labels, 0, parsed.RDNs[first-1].Attributes[0].Value)
	}
	return (&goldap.DN{RDNs: parsed.RDNs[first:]}).String(), strings.Join(labels, ".")
}

// user finds the one enabled user of a name. If it refuses, the result has the name under which the
// failure is to be counted.
func (c *conn) user(r Realm, m *people.Mapping, name string) (User, error) {
	for _, s := range spellings(name, m) {
		all, err := c.usersOf(r, m, s)
		if err != nil {
			return User{}, err
		}
		// A person who has left often keeps an entry with the address of a successor.
		switch enabled := slices.DeleteFunc(slices.Clone(all), func(u User) bool { return u.disabled(m) }); {
		case len(enabled) == 1:
			return enabled[0], nil
		case len(enabled) > 1:
			return User{Name: name}, errAmbiguous
		case len(all) > 0:
			return all[0], errDisabled
		}
	}
	return User{Name: name}, errNoUser
}

// usersOf returns the users who have a name in one spelling and match the realm's filter.
func (c *conn) usersOf(r Realm, m *people.Mapping, s spelling) (users []User, err error) {
	var filterEach bool
	if asksAboutState(r.Filter) {
		if filterEach, err = c.isActiveDirectory(); err != nil {
			return nil, err
		}
	}
	filter := "(&" + s.filter + r.Filter + ")"
	if filterEach {
		filter = s.filter
	}
	attributes := append(m.AccountAttributes(), "objectClass", "sAMAccountName", "userPrincipalName", "msDS-PrincipalName", "nsAccountLock",
		"pwdLastSet", "pwdChangedTime", "entryCSN", "modifyTimestamp")
	found := map[string]User{} // by DN, because bases may overlap
	for _, base := range r.Source.GetBases() {
		res, err := c.ask(base, goldap.ScopeWholeSubtree, filter, attributes)
		if err == nil {
			err = c.records(res, func(rec people.Record) {
				if u := newUser(rec, m); s.fits(u) {
					found[u.DN] = u
				}
			})
		}
		if err != nil {
			return nil, err
		}
	}
	for _, u := range found {
		u.activeDirectory = u.showsState()
		if !u.activeDirectory {
			u.activeDirectory, err = c.isActiveDirectory()
		}
		passes := true
		if err == nil && filterEach {
			passes, err = c.passes(u, r.Filter)
		}
		if err != nil {
			return nil, err
		}
		if passes {
			users = append(users, u)
		}
	}
	return users, nil
}

func newUser(rec people.Record, m *people.Mapping) User {
	id, login, addresses := m.Account(rec)
	u := User{ID: id, DN: people.NormalDN(rec.DN), entry: rec, readAt: time.Now()}
	for _, a := range addresses {
		u.Addresses = append(u.Addresses, directory.AddressKey(a))
	}
	u.Name = strings.ToLower(cmp.Or(login, u.value("userprincipalname"), cmp.Or(addresses...), u.DN))
	return u
}
