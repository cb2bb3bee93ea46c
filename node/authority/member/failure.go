package member

import (
	"context"
	"time"

	"github.com/postroad/postroad/internal/pace"
	"github.com/postroad/postroad/store/etcd/protocol"
)

const failureEvery = 5 * time.Second

// reportFailures says again and again why the member takes no changes, or "" if it takes them.
func (e *Member) reportFailures(ctx context.Context, report func(string)) {
	space := spaceKeeper{s: e.etcd.Server}
	for pace.Sleep(ctx, pace.Aligned(failureEvery)) {
		switch {
		case e.etcd.Server.Leader() == 0:
			report("FAIL etcd has no leader: this member does not reach more than half of the members, so the configuration cannot be changed")
		case len(space.alarms()) > 0:
			report("FAIL etcd is full: " + protocol.FullCure)
		default:
			report("")
		}
	}
}
