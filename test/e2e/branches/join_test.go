//go:build integration

// Package branches tests sites of one host behind slow lines: their set-up, and their traffic while no mail comes.
package branches

import (
	"fmt"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
	"github.com/postroad/postroad/test/e2e/sickhost"
	"github.com/postroad/postroad/test/e2e/wan"
)

func TestJoinOverALongRoundTrip(t *testing.T) {
	t.Parallel()
	for name, member := range map[string]bool{"without a member": false, "with a member": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			org := sickhost.NewBranches(t, wan.Path{Delay: 400 * time.Millisecond, Rate: 2 * wan.Mbit}, sickhost.BranchPlan{Site: "lyon", Member: member})
			for _, site := range []string{"lyon", "paris"} {
				object := fmt.Sprintf("{kind: RoutingGroup, name: made-in-%s}", site)
				org.Machines["paris"].Run(t, object, fmt.Sprintf("postroadctl --endpoint %s-1.example.test:6910 apply -f -", site)).OK(t)
				org.Settle()
			}
			members := `paris-1 .*(leader|follower)`
			if member {
				members = `(?s)lyon-1 [^\n]*(leader|follower).*` + members
			}
			harness.Eventually(t, time.Minute, func() error { return harness.Matches(org.Ctl("lyon", "node list").Stdout, members) })
		})
	}
}
