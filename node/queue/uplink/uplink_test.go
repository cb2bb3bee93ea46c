package uplink

import (
	"testing"

	"pgregory.net/rapid"

	"github.com/postroad/postroad/node/queue/quota"
)

type idleConn int

func (idleConn) Transfer() (began, acked int64) { return 0, 0 }

func TestAClientsMailboxesShareOneReservedSlot(t *testing.T) {
	const client quota.Client = 2
	small := func(from quota.Client) Message { return Message{Client: from, Size: 1} }
	u := New[idleConn, int, int](1)
	u.Reserve(1, small(client.Through(1)), true, 0)
	if u.Admits(small(client.Through(2))) || !u.Admits(small(client+1)) {
		t.Errorf("with the slots %v, the reserve is open to the wrong clients", u.slots)
	}
}

// However the slots move between the pools, nothing is left once their leases have ended.
func TestNoSlotIsLeftBehind(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		u, now := New[idleConn, int, int](2), int64(0)
		for range 40 {
			now += rapid.Int64Range(0, 2000).Draw(t, "pause")
			c := idleConn(rapid.IntRange(1, 5).Draw(t, "connection"))
			m := Message{
				Client: quota.Client(rapid.IntRange(2, 4).Draw(t, "client")).Through(quota.Mailbox(c)),
				Size:   rapid.Int64Range(0, 2).Draw(t, "size") * SmallMessage, Probe: rapid.Bool().Draw(t, "probe"),
			}
			switch rapid.IntRange(0, 2).Draw(t, "event") {
			case 0:
				u.Reserve(c, m, false, now)
			case 1:
				u.Renew(c, m, 0, now-rapid.Int64Range(0, 2*flowLease).Draw(t, "still for"), now)
			default:
				u.Release(c)
			}
		}
		u.Expire(now + flowLease)
		for _, p := range u.pools {
			if len(u.slots) != 0 || p.used != 0 || len(p.usedBy) != 0 {
				t.Fatalf("a pool is left with %+v, and the slots are %v", p, u.slots)
			}
		}
	})
}
