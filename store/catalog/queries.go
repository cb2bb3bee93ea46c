package catalog

import (
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/postroad/postroad/store/directory"
)

// queries keeps who is in the groups that have a filter. It is in memory, filled when somebody
// first asks, and follows each change from then on: mail does not search the recipients.
type queries struct {
	mu       sync.Mutex
	byGroup  map[string]*query // nil: nobody has asked yet
	byFilter map[string]*query
}

// query is one filter, which several groups may have.
type query struct {
	text    string
	filter  directory.Query
	err     error // of a filter that only a newer version can read
	groups  int
	members map[string]bool // nil: not searched yet
	sorted  []string        // nil: members have changed
}

func (q *query) fits(o *directory.Object) bool {
	return q.err == nil && o != nil && o.GetRecipient().GetGroup() == nil && q.filter.Fits(o)
}

// note takes the state of a recipient; nil: it is gone.
func (q *query) note(name string, o *directory.Object) {
	switch fits := q.fits(o); {
	case fits == q.members[name]:
		return
	case fits:
		q.members[name] = true
	default:
		delete(q.members, name)
	}
	q.sorted = nil
}

// Fitting names the mailboxes and contacts that fit the filter of a group, sorted. The list is
// shared and must not be changed.
func (c *Catalog) Fitting(group string) ([]string, error) {
	c.queries.mu.Lock()
	defer c.queries.mu.Unlock()
	if err := c.findQueries(); err != nil {
		return nil, err
	}
	q := c.queries.byGroup[group]
	switch {
	case q == nil:
		return nil, fmt.Errorf("catalog: group %s is being changed", group)
	case q.err != nil:
		return nil, fmt.Errorf("the filter of group %s cannot be read by this version: %w", group, q.err)
	case q.members == nil:
		if err := c.search(); err != nil {
			return nil, err
		}
	}
	if q.sorted == nil {
		q.sorted = slices.Sorted(maps.Keys(q.members))
	}
	return q.sorted, nil
}

// fittedBy names the groups whose filter a recipient fits.
func (c *Catalog) fittedBy(name string) (groups []string, err error) {
	c.queries.mu.Lock()
	defer c.queries.mu.Unlock()
	if err := c.findQueries(); err != nil || len(c.queries.byGroup) == 0 {
		return nil, err
	}
	o, _, err := c.RecipientByName(name)
	for group, q := range c.queries.byGroup {
		if q.fits(o) {
			groups = append(groups, group)
		}
	}
	return groups, err
}

// findQueries looks for the groups that have a filter, once.
func (c *Catalog) findQueries() error {
	qs := &c.queries
	if qs.byGroup != nil {
		return nil
	}
	qs.byGroup, qs.byFilter = map[string]*query{}, map[string]*query{}
	err := c.scan(recipientPrefix, func(o *directory.Object) { qs.define(o.GetMetadata().GetName(), o) })
	if err != nil {
		qs.byGroup = nil
	}
	return err
}

// search finds the members for all filters that lack them, in one pass.
func (c *Catalog) search() error {
	var open []*query
	for _, q := range c.queries.byFilter {
		if q.members == nil {
			q.members = map[string]bool{}
			open = append(open, q)
		}
	}
	err := c.scan(recipientPrefix, func(o *directory.Object) {
		for _, q := range open {
			q.note(o.GetMetadata().GetName(), o)
		}
	})
	if err != nil {
		for _, q := range open {
			q.members = nil
		}
	}
	return err
}

// define notes which filter a recipient has now, if any.
func (qs *queries) define(name string, o *directory.Object) {
	old := qs.byGroup[name]
	delete(qs.byGroup, name)
	if text := o.GetRecipient().GetGroup().GetFilter(); text != "" {
		q := qs.byFilter[text]
		if q == nil {
			q = &query{text: text}
			q.filter, q.err = directory.ParseQuery(text)
			qs.byFilter[text] = q
		}
		q.groups++
		qs.byGroup[name] = q
	}
	if old != nil {
		if old.groups--; old.groups == 0 {
			delete(qs.byFilter, old.text)
		}
	}
}

// follow takes over a change that is on disk. A search may have seen it there already, which
// does no harm.
func (qs *queries) follow(ch *change) {
	qs.mu.Lock()
	defer qs.mu.Unlock()
	if qs.byGroup == nil {
		return
	}
	note := func(k directory.Key, o *directory.Object) {
		if k.Kind != directory.KindRecipient {
			return
		}
		qs.define(k.Name, o)
		for _, q := range qs.byFilter {
			if q.members != nil {
				q.note(k.Name, o)
			}
		}
	}
	for k := range ch.deleted {
		note(k, nil)
	}
	for k, o := range ch.put {
		note(k, o)
	}
}
