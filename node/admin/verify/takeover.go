package verify

import (
	"fmt"
	"time"

	"github.com/postroad/postroad/internal/syntax"
	nodev1 "github.com/postroad/postroad/proto/postroad/node/v1"
)

// Takeovers describes each takeover that is under way, and each finished one whose owner has not come back.
func Takeovers(m *nodev1.NodesResponse) (lines []string) {
	for _, n := range m.GetNodes() {
		for _, o := range n.GetSecondCopy().GetOwners() {
			_, taken := TakenFrom(o)
			if o.GetDue() > 0 {
				lines = append(lines, fmt.Sprintf("%s: %s is taking over its mail, %s to go", o.GetNode(), n.GetName(), syntax.Count(o.GetDue(), "message")))
			} else if taken > 0 && m.GetMissing()[o.GetNode()] != "" {
				lines = append(lines, fmt.Sprintf("%s: %s has taken over %s of it", o.GetNode(), n.GetName(), syntax.Count(taken, "message")))
			}
		}
	}
	return lines
}

// remindedWithin is how long after its start a node may take to hear of its earlier spool: two keep-alives.
const remindedWithin = 10 * time.Second

// Recovering says what must still happen before the loss of a replaced node is known, or "" if nothing must.
func Recovering(m *nodev1.NodesResponse, name string, now time.Time) string {
	n := Named(m.GetNodes(), name)
	for _, k := range n.GetSecondCopy().GetKeepers() {
		if Named(m.GetNodes(), k.GetNode()) == nil {
			return fmt.Sprintf("%s may keep copies for %s, and does not answer", k.GetNode(), name)
		}
	}
	for _, keeper := range m.GetNodes() {
		o := KeptFor(keeper, name)
		switch _, unconfirmed := TakenFrom(o); {
		case n == nil && o.GetConnected():
			return fmt.Sprintf("%s is connected to %s, but does not answer yet", name, keeper.GetName())
		case n == nil:
		case o.GetDue() > 0:
			return fmt.Sprintf("%s has %s left to take over", keeper.GetName(), syntax.Count(o.GetDue(), "message"))
		case !o.GetConnected() && o.GetCopies()+unconfirmed > 0:
			return fmt.Sprintf("%s has not reached its keeper %s", name, keeper.GetName())
		}
	}
	switch {
	case n.GetSecondCopy().GetAsking():
		return name + " is asking its keepers"
	case LossOf(n.GetLostSpools()).Waited == 0 && now.Sub(time.UnixMilli(n.GetStartedUnixMs())).Abs() < remindedWithin:
		return name + " has just started, and others may yet tell it what had waited"
	}
	return ""
}
