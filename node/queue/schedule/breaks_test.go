package schedule

import (
	"testing"

	"pgregory.net/rapid"
)

// open adds a connection to the link of the gateway, whether or not its mail needs one. Each reply widens the link's window.
func (g *gateway) open() ConnID {
	g.dial(g.link(), nil, g.now)
	g.worked(g.conn(), g.now)
	return g.conn()
}

// breakOn lets a connection take the latest message and break. It reports whether the message is back in its queue.
func (g *gateway) breakOn(id ConnID) bool {
	g.t.Helper()
	g.via = id
	g.worked(id, g.now)
	if len(g.Take(id, g.now)) != 1 {
		g.t.Fatalf("connection %d does not take the message", id)
	}
	returned := g.answer(afterTheEnd(hangsUp)).Returned
	g.Closed(id, Ending{Err: hangsUp.Text}, g.now)
	return returned
}

// A node that crashes leaves all its connections dead, and the sender notices each only when it uses it.
func TestOnlyASecondCrashDefersAMessage(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		g := newGateway(t)
		g.toNode()
		g.message = g.add(Ref{})
		dead := []ConnID{g.conn()}
		for range rapid.IntRange(0, 19).Draw(rt, "further connections") {
			dead = append(dead, g.open())
		}
		dead = rapid.Permutation(dead).Draw(rt, "order")
		for n, id := range dead[:rapid.IntRange(1, len(dead)).Draw(rt, "used")] {
			if !g.breakOn(id) {
				rt.Fatalf("one crash has deferred the message, at dead connection %d", n+1)
			}
		}
		if g.breakOn(g.open()) {
			rt.Fatal("the message has broken a new connection too, but is not deferred")
		}
	})
}
