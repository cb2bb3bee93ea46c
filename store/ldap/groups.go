package ldap

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	goldap "github.com/go-ldap/ldap/v3"

	"github.com/postroad/postroad/store/people"
)

// inChain is the matching rule with which Active Directory follows nested groups.
const inChain = "1.2.840.113556.1.4.1941"

// Membership says which of some groups and user names apply to a user.
type Membership struct {
	User
	// PasswordSet changes with the password. It is empty if the server does not record that time.
	PasswordSet string
	// Groups and Names are spelled as they were in the question.
	Groups, Names []string
}

// FindMembership looks up an enabled user without a password. It returns those of the groups (distinguished
// names) that the user is in, and those of the names that mean this user and nobody else.
func (p *Passwords) FindMembership(ctx context.Context, r Realm, name string, groups, names []string) (found Membership, err error) {
	m, err := people.MappingOf(r.Source)
	if err != nil {
		return found, err
	}
	err = p.find(ctx, r, name, func(_ context.Context, c *conn, u User, err error) error {
		if err != nil {
			return err
		}
		if err := c.unexpired(u, time.Now()); err != nil {
			return err
		}
		found = Membership{User: u, PasswordSet: u.passwordSet()}
		if found.Groups, err = keep(groups, func(group string) (bool, error) { return c.inGroup(u, group) }); err != nil {
			return err
		}
		found.Names, err = keep(names, func(name string) (bool, error) { return c.isNamed(r, m, u, name) })
		return err
	})
	return found, err
}

func keep(all []string, test func(string) (bool, error)) (kept []string, err error) {
	for _, s := range all {
		if ok, err := test(s); err != nil {
			return nil, err
		} else if ok {
			kept = append(kept, s)
		}
	}
	return kept, nil
}

// unexpired refuses an account of Active Directory whose last day has passed. Without this test only a bind would show it.
func (c *conn) unexpired(u User, now time.Time) error {
	if !u.activeDirectory {
		return nil
	}
	end, err := c.numbers(u.entry.DN, "accountExpires")
	if err == nil && end[0] > 0 && end[0]/stepsPerSecond-secondsBefore1970 < now.Unix() {
		return errDisabled
	}
	return err
}

// inGroup asks at the user's entry, and then at the group's, because OpenLDAP has memberOf only with an overlay.
func (c *conn) inGroup(u User, group string) (bool, error) {
	if u.activeDirectory {
		return c.inWindowsGroup(u, group, ":"+inChain+":")
	}
	if in, err := c.matches(u.entry.DN, "(memberOf="+goldap.EscapeFilter(group)+")"); in || err != nil {
		return in, err
	}
	return c.matches(group, fmt.Sprintf("(|(member=%[1]s)(uniqueMember=%[1]s)(memberUid=%s))", goldap.EscapeFilter(u.entry.DN), goldap.EscapeFilter(u.Name)))
}

// isNamed looks a name up as a sign-in would, so that a namesake in another domain or a user who has
// copied an address into the own entry does not count.
func (c *conn) isNamed(r Realm, m *people.Mapping, u User, name string) (bool, error) {
	own := slices.Concat([]string{u.Name, u.value("userprincipalname")}, u.Addresses, u.Principals())
	if !slices.ContainsFunc(own, func(s string) bool { return strings.EqualFold(s, name) }) {
		return false, nil
	}
	named, err := c.user(r, m, name)
	if _, refused := errors.AsType[Refusal](err); refused {
		return false, nil
	}
	return named.DN == u.DN, err
}

// matches reports whether an entry exists and fits a filter.
func (c *conn) matches(dn, filter string) (found bool, err error) {
	err = c.one(dn, filter, []string{"1.1"}, func(people.Record) { found = true })
	return found, err
}

// MissingGroups returns those of the groups that the first server to answer does not show.
func (p *Passwords) MissingGroups(ctx context.Context, r Realm, groups []string) (missing []string, err error) {
	// Nobody has the empty name, so find only connects.
	err = p.find(ctx, r, "", func(_ context.Context, c *conn, _ User, _ error) (err error) {
		missing, err = keep(groups, func(group string) (bool, error) {
			found, err := c.matches(group, anything)
			return !found, err
		})
		return err
	})
	return missing, err
}
