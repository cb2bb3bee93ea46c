//go:build integration

package member

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

func TestMemberReportsThatItHasNoLeader(t *testing.T) {
	running, start := three(t)
	var last atomic.Value
	last.Store("nothing yet")
	a := running["a"]
	said := func() string { return "<" + last.Load().(string) + ">" }
	a.withStore(t.Context(), func(ctx context.Context) { a.reportFailures(ctx, func(text string) { last.Store(text) }) })
	for _, name := range []string{"b", "c"} {
		running[name].Stop()
		delete(running, name)
	}
	harness.Shows(t, 2*time.Minute, said, "FAIL etcd has no leader")
	harness.Must(t, start("b", "a", "b", "c"))
	harness.Shows(t, 2*time.Minute, said, "<>")
}
