//go:build integration

package member

import (
	"context"
	"fmt"
	"maps"
	"testing"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/postroad/postroad/test/e2e/harness"
)

func TestMembersReportTheirConnections(t *testing.T) {
	running, start := three(t)
	d := openDirectory(t, running["a"].Endpoints())
	aReachesC := func(want bool) func() bool {
		return func() bool {
			m := d.Members(t.Context())
			return len(m) == 3 && maps.Equal(m[0].GetReaches(), map[string]bool{m[1].GetId(): true, m[2].GetId(): want})
		}
	}
	eventually(t, "a reaches both", aReachesC(true))
	running["c"].Stop()
	delete(running, "c")
	eventually(t, "a has lost c", aReachesC(false))

	t.Log("a new member that does not reach c is not added")
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	core, logs := observer.New(zap.WarnLevel)
	eventually(t, "a and b have a leader", func() bool { return d.HasMajority(ctx) })
	joining := Config{Dir: t.TempDir(), Name: "d", PeerAddress: fmt.Sprint("127.0.0.1:", harness.Ports(t, 1)), Join: running["a"].Endpoints(),
		Waiting: stop, Logger: zap.New(core)}
	if e, err := Start(ctx, joining); err == nil {
		e.Stop()
		t.Fatal("it has joined")
	}
	harness.Has(t, fmt.Sprint(logs.All()), "must reach all others, and c does not answer")

	succeeds(t, start("c", "a", "b", "c"))
	eventually(t, "a reaches c again", aReachesC(true))

	t.Log("c has restarted within this process, and does not count its earlier connection to b")
	running["b"].Stop()
	delete(running, "b")
	eventually(t, "c has lost b", func() bool {
		m := d.Members(t.Context())
		return len(m) == 3 && maps.Equal(m[2].GetReaches(), map[string]bool{m[0].GetId(): true, m[1].GetId(): false})
	})
}
