package catalog

import (
	"slices"
	"testing"

	"github.com/postroad/postroad/store/directory"
)

func TestObjectsOfUnknownKindsAreRemembered(t *testing.T) {
	dir := t.TempDir()
	robots := []directory.Key{{Kind: "Robot", Name: "a"}, {Kind: "Robot", Name: "b"}}
	c := open(t, dir, Options{})
	expect := func(when string, want []directory.Key) {
		t.Helper()
		if got := c.UnknownKinds(); !slices.Equal(got, want) {
			t.Errorf("%s: got %v, want %v", when, got, want)
		}
	}
	must(t, c.apply(snapshot(1, organization())))
	must(t, c.apply(directory.Event{Position: at(2), UnknownKinds: robots}))
	must(t, c.apply(directory.Event{Position: at(3), UnknownKinds: robots[:1]}))
	closed(t, c)
	c = open(t, dir, Options{})
	defer closed(t, c)
	expect("after a restart", robots)
	must(t, c.apply(directory.Event{Position: at(4), Deleted: robots[:1]}))
	expect("after a deletion", robots[1:])
	must(t, c.apply(snapshot(5, organization())))
	expect("after a snapshot", nil)
}
