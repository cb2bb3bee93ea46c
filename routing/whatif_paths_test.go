package routing

import (
	"fmt"
	"reflect"
	"runtime"
	"testing"

	"pgregory.net/rapid"
)

func TestSharedPathsAreThoseOfTheTree(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		before := drawTopology(t)
		after := before
		after.Connectors = append([]Connector{drawConnector(t, &before, "new")}, before.Connectors[min(1, len(before.Connectors)):]...)
		m, from := drawMessage(t, &before), before.Groups[0].GUID
		p, book := pairing{was: Build(before).waysFrom(from, m), would: Build(after).waysFrom(from, m)}, wayBook{}
		var got, want []Way
		for _, to := range rapid.Permutation(before.Groups).Draw(t, "order") {
			b, c := p.was.to(to.GUID), p.would.to(to.GUID)
			if p.equal(b, c) != reflect.DeepEqual(b.way(), c.way()) {
				t.Fatalf("equal is %t for %+v and %+v", p.equal(b, c), b.way(), c.way())
			}
			got, want = append(got, book.way(b), book.way(c)), append(want, b.way(), c.way())
		}
		if !reflect.DeepEqual(got, want) {
			t.Fatalf("got %+v\nwant %+v", got, want)
		}
	})
}

// A change in the middle of a chain moves a quarter of all pairs, and their paths are half as long as the chain.
func TestWhatIfNeedsMemoryForEachMoveAndNotForEachStep(t *testing.T) {
	perMove := func(groups int) uint64 {
		chain := func(cost int) (top Topology) {
			for i := range groups {
				g, next, s := guid(fmt.Sprint("g", i)), guid(fmt.Sprint("g", i+1)), guid(fmt.Sprint("s", i))
				top.Groups, top.Servers = append(top.Groups, Group{GUID: g}), append(top.Servers, Server{GUID: s, Group: g, Up: true})
				top.Connectors = append(top.Connectors, Connector{GUID: guid(fmt.Sprint("c", i)), Group: g, Targets: []Edge{{next, 1}},
					Bridgeheads: []Bridgehead{{Server: s, Up: true}}, Remote: []GUID{guid(fmt.Sprint("s", i+1))}})
			}
			top.Connectors[groups/2].Targets[0].Cost = cost
			return top
		}
		var start, end runtime.MemStats
		runtime.ReadMemStats(&start)
		moves := WhatIf(chain(1), chain(2), nil).Ways
		runtime.ReadMemStats(&end)
		return (end.TotalAlloc - start.TotalAlloc) / uint64(len(moves))
	}
	if short, long := perMove(40), perMove(160); long > 2*short {
		t.Errorf("a move takes %d octets with 40 groups, and %d with 160", short, long)
	}
}
