package ldap

import (
	"context"
	"errors"
	"strings"
	"sync"
	"time"

	goldap "github.com/go-ldap/ldap/v3"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/people"
)

// Check connects to each server of a source, and returns one error for each URL, nil if the
// server works. It signs in only at the first server that answers, because each refusal counts
// towards locking the account, and looks there for the search bases. Each answer may take at most
// patience. err says that a file of the source cannot be used.
func Check(ctx context.Context, spec *directoryv1.DirectorySource, patience time.Duration) (errs []error, err error) {
	a, err := newAccess(spec)
	if err != nil {
		return nil, err
	}
	a.timeout = min(a.timeout, patience)
	anonymous := a
	anonymous.password = ""
	errs = make([]error, len(spec.GetUrls()))
	var busy sync.WaitGroup
	var login sync.Once
	for i, url := range spec.GetUrls() {
		busy.Go(func() {
			if errs[i] = anonymous.visit(ctx, url, nil); errs[i] == nil {
				login.Do(func() { errs[i] = a.visit(ctx, url, spec.GetBases()) })
			}
		})
	}
	busy.Wait()
	return errs, nil
}

// RefusesAccount says whether an error of [Check] is a refused bind.
func RefusesAccount(err error) bool { return errors.Is(err, errAccount) }

func (a access) visit(ctx context.Context, url string, bases []string) error {
	c, err := a.connect(ctx, url)
	if err != nil {
		return err
	}
	defer c.close()
	if _, err := c.identity(); err != nil {
		return err
	}
	for _, base := range bases {
		if _, err := c.ask(base, goldap.ScopeBaseObject, anything, []string{"1.1"}); err != nil { // 1.1: no attributes
			return err
		}
	}
	return nil
}

// CheckUsers returns nil if a user below the bases matches the realm's filter. It tries no user's
// password, and is for a source that has passed [Check]. The result is a [Refusal] if nobody could sign in,
// and a [*HiddenStateError] if the state of users is hidden.
func CheckUsers(ctx context.Context, r Realm, url string, patience time.Duration) error {
	a, err := newAccess(r.Source)
	if err != nil {
		return err
	}
	a.timeout = min(a.timeout, patience)
	m, err := people.MappingOf(r.Source)
	if err != nil {
		return err
	}
	c, err := a.connect(ctx, url)
	if err != nil {
		return err
	}
	defer c.close()
	if err := c.checkState(r.Source); err != nil {
		return err
	}
	logins, addresses := m.UserAttributes()
	filter := "(&(|(" + strings.Join(append(logins, addresses...), "=*)(") + "=*))" + r.Filter + ")"
	for _, base := range r.Source.GetBases() {
		if found, err := c.some(base, filter, 1, "1.1"); len(found) > 0 || err != nil {
			return err
		}
	}
	return errNoUser
}
