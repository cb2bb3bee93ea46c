package catalog

import (
	"slices"

	"github.com/postroad/postroad/store/directory"
)

// mostUnknownKinds keeps the state small, which is written with every change.
const mostUnknownKinds = 50

// UnknownKinds returns the first objects in etcd whose kind this version does not know. The list must not be changed.
func (c *Catalog) UnknownKinds() []directory.Key { return c.state.Load().UnknownKinds }

func unknownKindsAfter(e directory.Event, before []directory.Key) (after []directory.Key) {
	if e.Begin {
		before = nil
	}
	for _, key := range slices.Concat(before, e.UnknownKinds) {
		if len(after) < mostUnknownKinds && !slices.Contains(after, key) && !slices.Contains(e.Deleted, key) {
			after = append(after, key)
		}
	}
	return after
}
