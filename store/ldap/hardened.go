package ldap

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	goldap "github.com/go-ldap/ldap/v3"

	"github.com/postroad/postroad/internal/lazyregexp"
	"github.com/postroad/postroad/internal/phrase"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// An ordinary account of Active Directory reads the state and the groups of users only through the group
// "Pre-Windows 2000 Compatible Access", which hardening guides empty. This file is about such a domain.

// HiddenStateLasts is how long a sign-in counts if only another bind could show that the account is still enabled.
const HiddenStateLasts = 10 * time.Minute

const errUnconfirmed Refusal = "the state of the account is hidden, so the user must sign in again"

// HiddenStateError says that the source's account may not read the state of a user.
type HiddenStateError struct {
	// Reader is the source's account, and User the distinguished name of one such user.
	Reader, User string
}

// Error has the form "cause; cure".
func (e *HiddenStateError) Error() string {
	return fmt.Sprintf("%s from %s, such as that of %.200q; let that account read userAccountControl, memberOf, pwdLastSet, accountExpires, "+
		`badPwdCount and badPasswordTime of users, for example by adding it to the group "Pre-Windows 2000 Compatible Access"`,
		phrase.StateHidden, e.Reader, e.User)
}

// StateHidden reports whether the user is in Active Directory, and the source's account cannot see if the user is disabled.
func (u User) StateHidden() bool { return u.activeDirectory && !u.showsState() }

func (u User) showsState() bool { return u.value("useraccountcontrol") != "" }

// isActiveDirectory asks the root DSE, once for each connection.
func (c *conn) isActiveDirectory() (bool, error) {
	const capability = "1.2.840.113556.1.4.800" // LDAP_CAP_ACTIVE_DIRECTORY_OID of MS-ADTS
	root, err := c.rootDSE()
	return err == nil && slices.Contains(root.GetEqualFoldAttributeValues("supportedCapabilities"), capability), err
}

// checkState returns a [*HiddenStateError] if the state of a user below the bases is hidden.
func (c *conn) checkState(source *directoryv1.DirectorySource) error {
	if is, err := c.isActiveDirectory(); !is {
		return err
	}
	const users, sample = "(objectCategory=person)(objectClass=user)", 20
	for _, base := range source.GetBases() {
		// The first filter finds single users among many. A server need not match it for an attribute that it hides.
		for _, filter := range []string{"(&" + users + "(!(userAccountControl=*)))", "(&" + users + ")"} {
			entries, err := c.some(base, filter, sample, "userAccountControl")
			if err != nil {
				return err
			}
			for _, e := range entries {
				if e.GetEqualFoldAttributeValue("userAccountControl") == "" {
					return &HiddenStateError{Reader: cmp.Or(source.GetCredentials().GetUser(), "anonymous clients"), User: e.DN}
				}
			}
		}
	}
	return nil
}

// CheckState returns a [*HiddenStateError] if the server at url hides the state of a user from the source's account.
func CheckState(ctx context.Context, source *directoryv1.DirectorySource, url string, patience time.Duration) error {
	a, err := newAccess(source)
	if err != nil {
		return err
	}
	a.timeout = min(a.timeout, patience)
	c, err := a.connect(ctx, url)
	if err != nil {
		return err
	}
	defer c.close()
	return c.checkState(source)
}

// CheckState is the function [CheckState] for the first server that answers.
func (p *Passwords) CheckState(ctx context.Context, r Realm) error {
	return p.find(ctx, r, "", func(_ context.Context, c *conn, _ User, _ error) error { return c.checkState(r.Source) })
}

var hiddenAttribute = lazyregexp.New(`(?i)\((memberOf|userAccountControl|accountExpires)\b`)

// ImportNeedsState reports whether the import of a source goes wrong while the state of users is hidden.
func ImportNeedsState(source *directoryv1.DirectorySource) bool {
	return source.GetSkipDisabled() || hiddenAttribute().MatchString(source.GetFilter())
}

// stateNotes tells an import that it cannot see what its settings ask about.
func (c *conn) stateNotes(source *directoryv1.DirectorySource) ([]*directoryv1.ImportNote, error) {
	if !ImportNeedsState(source) {
		return nil, nil
	}
	err := c.checkState(source)
	if hidden, ok := errors.AsType[*HiddenStateError](err); ok {
		return []*directoryv1.ImportNote{{Place: "skipDisabled and filter", Reason: "cannot judge all users, because " + hidden.Error()}}, nil
	}
	return nil, err
}

var (
	// groupTerm matches a filter's question about one group, with or without nested groups. Brackets in a value are escaped.
	groupTerm = lazyregexp.New(`(?i)\(memberOf(:` + inChain + `:)?=([^()*]+)\)`)
	// disabledTerm matches the usual question whether an account is disabled.
	disabledTerm = lazyregexp.New(`(?i)\(userAccountControl:1\.2\.840\.113556\.1\.4\.80[34]:=2\)`)
	escapedByte  = lazyregexp.New(`\\[[:xdigit:]]{2}`)
)

// asksAboutState reports whether a filter has terms that [conn.passes] must answer.
func asksAboutState(filter string) bool {
	return groupTerm().MatchString(filter) || disabledTerm().MatchString(filter)
}

// passes says whether a user of Active Directory matches a filter, and asks the groups themselves. With memberOf
// hidden, the server would let nobody pass "(memberOf=G)", and everybody "(!(memberOf=G))".
func (c *conn) passes(u User, filter string) (bool, error) {
	const nothing = "(!" + anything + ")"
	if u.StateHidden() { // the bind refuses a disabled account
		filter = disabledTerm().ReplaceAllLiteralString(filter, nothing)
	}
	for _, term := range groupTerm().FindAllStringSubmatch(filter, -1) {
		in, err := c.inWindowsGroup(u, unescaped(term[2]), term[1])
		if err != nil {
			return false, err
		}
		answer := nothing
		if in {
			answer = anything
		}
		filter = strings.ReplaceAll(filter, term[0], answer)
	}
	return c.matches(u.entry.DN, filter)
}

// unescaped undoes [goldap.EscapeFilter].
func unescaped(value string) string {
	return escapedByte().ReplaceAllStringFunc(value, func(escape string) string {
		b, _ := hex.DecodeString(escape[1:]) // the expression has checked the digits
		return string(b)
	})
}

// inWindowsGroup asks at the user's entry, and then at the group's, whose members stay visible where memberOf
// is hidden. rule is a matching rule between colons, or empty.
func (c *conn) inWindowsGroup(u User, group, rule string) (bool, error) {
	if in, err := c.matches(u.entry.DN, "(memberOf"+rule+"="+goldap.EscapeFilter(group)+")"); in || err != nil {
		return in, err
	}
	_, own := domainOf(u.entry.DN)
	if _, domain := domainOf(group); !strings.EqualFold(domain, own) && !u.StateHidden() {
		return false, nil // the server may only refer to another one
	}
	return c.matches(group, "(member"+rule+"="+goldap.EscapeFilter(u.entry.DN)+")")
}
