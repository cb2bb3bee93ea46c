package ldap

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	goldap "github.com/go-ldap/ldap/v3"

	"github.com/postroad/postroad/store/people"
)

const (
	pageSize = 500 // unless the server allows fewer
	// These end a search of a server that never does.
	maxEntries = 5_000_000
	maxValues  = 1_000_000

	anything = "(objectClass=*)"
)

func (c *conn) ask(base string, scope int, filter string, attributes []string, controls ...goldap.Control) (res *goldap.SearchResult, err error) {
	err = c.timed(func() error {
		res, err = c.ldap.Search(&goldap.SearchRequest{BaseDN: base, Scope: scope, Filter: filter, Attributes: attributes, Controls: controls})
		return searchError(base, err)
	})
	return res, err
}

// rootDSE returns what the server says of itself. The entry is empty if the server hides it.
func (c *conn) rootDSE() (*goldap.Entry, error) {
	if c.root != nil {
		return c.root, nil
	}
	root := new(goldap.Entry)
	err := c.timed(func() error {
		res, err := c.ldap.Search(&goldap.SearchRequest{Filter: anything, Attributes: []string{"dsServiceName", "supportedCapabilities"}})
		if err != nil && answered(err) == nil {
			return errBroken
		}
		if err == nil && len(res.Entries) > 0 {
			root = res.Entries[0]
		}
		return nil
	})
	if err == nil {
		c.root = root
	}
	return root, err
}

// identity tells apart the domain controllers behind one name; it is empty for other servers.
func (c *conn) identity() (string, error) {
	root, err := c.rootDSE()
	return root.GetEqualFoldAttributeValue("dsServiceName"), err
}

// some returns the first entries below a base that fit a filter.
func (c *conn) some(base, filter string, limit int, attributes ...string) ([]*goldap.Entry, error) {
	var res *goldap.SearchResult
	err := c.timed(func() (err error) {
		res, err = c.ldap.Search(&goldap.SearchRequest{BaseDN: base, Scope: goldap.ScopeWholeSubtree, SizeLimit: limit, Filter: filter, Attributes: attributes})
		return searchError(base, err)
	})
	if res != nil && len(res.Entries) > 0 { // an error then says that there are more
		return res.Entries, nil
	}
	return nil, err
}

// subtree gives all entries below a base, page by page (RFC 2696). OpenLDAP refuses a page size
// above its limit size.pr without naming the limit, so the size is halved until it is accepted.
// With a size of 0 the search has no pages, which the limit size.prtotal may forbid.
func (c *conn) subtree(base, filter string, attributes []string, each func(people.Record)) error {
	var cookie []byte
	for page := 0; page*c.pageSize < maxEntries; page++ {
		var paging []goldap.Control
		if c.pageSize > 0 {
			paging = append(paging, &goldap.ControlPaging{PagingSize: uint32(c.pageSize), Cookie: cookie})
		}
		res, err := c.ask(base, goldap.ScopeWholeSubtree, filter, attributes, paging...)
		if errors.Is(err, errAdminLimit) && len(cookie) == 0 && c.pageSize > 0 {
			c.pageSize /= 2
			continue
		}
		if err == nil {
			err = c.records(res, each)
		}
		if err != nil {
			return err
		}
		next, ok := goldap.FindControl(res.Controls, goldap.ControlTypePaging).(*goldap.ControlPaging)
		if !ok && len(cookie) > 0 {
			return fmt.Errorf("%q: the server stopped paging in the middle; name a server itself in urls, not a proxy", base)
		}
		if !ok || len(next.Cookie) == 0 || c.pageSize == 0 {
			return nil
		}
		cookie = next.Cookie
	}
	return fmt.Errorf("%q: there is no end after %d entries; narrow bases or filter", base, maxEntries)
}

// one gives an entry, if it is still there and fits the filter.
func (c *conn) one(dn, filter string, attributes []string, each func(people.Record)) error {
	res, err := c.ask(dn, goldap.ScopeBaseObject, filter, attributes)
	if errors.Is(err, errMissing) {
		return nil
	}
	if err != nil {
		return err
	}
	return c.records(res, each)
}

func (c *conn) records(res *goldap.SearchResult, each func(people.Record)) error {
	for _, url := range res.Referrals {
		c.referrals[url] = true
	}
	for _, e := range res.Entries {
		r := people.Record{DN: e.DN, Values: make(map[string][]string, len(e.Attributes))}
		for _, a := range e.Attributes {
			name, _, ranged := strings.Cut(strings.ToLower(a.Name), rangeOption)
			values := a.Values
			if ranged {
				var err error
				if values, err = c.ranges(e, name); err != nil {
					return err
				}
			}
			if len(values) > 0 {
				r.Values[name] = values
			}
		}
		each(r)
	}
	return nil
}

const rangeOption = ";range="

// ranges completes an attribute of which Active Directory gave the beginning (MS-ADTS 3.1.1.3.1.3.3).
func (c *conn) ranges(e *goldap.Entry, name string) (values []string, err error) {
	for from := 0; from < maxValues; {
		prefix := fmt.Sprintf("%s%s%d-", name, rangeOption, from)
		if from > 0 {
			res, err := c.ask(e.DN, goldap.ScopeBaseObject, anything, []string{prefix + "*"})
			if err != nil && !errors.Is(err, errMissing) {
				return nil, err
			}
			if err != nil || len(res.Entries) != 1 {
				break
			}
			e = res.Entries[0]
		}
		// What was asked for may come back empty, beside what is given.
		i := slices.IndexFunc(e.Attributes, func(a *goldap.EntryAttribute) bool {
			return len(a.Values) > 0 && strings.HasPrefix(strings.ToLower(a.Name), prefix)
		})
		if i < 0 {
			break
		}
		values = append(values, e.Attributes[i].Values...)
		end := strings.TrimPrefix(strings.ToLower(e.Attributes[i].Name), prefix)
		if end == "*" {
			return values, nil
		}
		last, err := strconv.Atoi(end)
		if err != nil || last < from {
			break
		}
		from = min(last, maxValues) + 1
	}
	return nil, fmt.Errorf("%q: the server gives only %d values of %q and not the rest; if the entry was just changed, the next run fixes it",
		e.DN, len(values), name)
}
