//go:build integration

package secondcopy

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/postroad/postroad/test/e2e/harness"
)

// Whoever is told that a node is empty may throw its disk away.
func TestKeeperIsDrained(t *testing.T) {
	s := up(t, "mode: require", three())
	waiting := s.prime()
	s.ctl("node drain b --wait")
	s.keeps("b", 0)
	s.keeps("c", batch)

	s.destroy("a")
	s.until(func() (bool, string) {
		r := s.Ctl("node", "drain", "c", "--soft", "--wait", "--timeout", "2s")
		return r.Code == 6 && strings.Contains(r.Stderr, "second copies for a, which is away"), fmt.Sprint(r)
	})
	s.kill("c")
	for _, tool := range [][]string{{"check"}, {"check", "--repair"}, {"export", "--to", t.TempDir()}} {
		args := append([]string{"spool", tool[0], "--data", filepath.Dir(s.spool("c"))}, tool[1:]...)
		if out := harness.Postroad(t, args...).OK(t).Stdout; !strings.Contains(out, fmt.Sprint(batch, " second copies")) {
			t.Errorf("%v says\n%s", tool, out)
		}
	}
	s.start("c")
	s.start("a")
	s.account()
	s.takenOver(waiting...)
}

// x has the cheaper way out, and refuses mail when its keeper z is gone.
func TestMailGoesRoundANodeWithoutKeeper(t *testing.T) {
	s := up(t, "mode: require", two()+server("x", "there", "")+server("z", "there", "")+`---
kind: RoutingGroup
name: there
---
kind: RoutingGroupConnector
name: out
spec: {sourceGroup: here, targetGroup: there, cost: 1, localBridgeheads: [a], remoteBridgeheads: [x]}
`)
	s.Apply(strings.Replace(s.connector("round", "always"), ";1", ";50", 1) +
		strings.NewReplacer("name: round", "name: cheap", "here", "there").Replace(s.connector("round", "always"))).OK(s.T)
	cheap := func() (bool, string) {
		r := s.Ctl("route", "explain", "one@round.test", "--from", "a")
		return strings.Contains(r.Stdout, "to node x"), r.Stdout + r.Stderr
	}
	s.until(cheap)
	s.kill("z")
	s.send("round.test")
	s.arrived("round.test")
	s.start("z")
	s.until(cheap)
}
