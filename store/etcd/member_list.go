package etcd

import (
	"context"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// listRequests is the most requests that memberList sends. They are spread evenly over membersWithin.
const listRequests = 8

// memberList returns the member list from any one member. It needs no quorum, so it works while most members are down.
//
// Requests go to the members round-robin, and a connection looks open for some seconds after a WAN link fails. So the request is
// hedged: it is repeated until the first reply or error arrives.
func (d *Directory) memberList(ctx context.Context) (*clientv3.MemberListResponse, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	type result struct {
		list *clientv3.MemberListResponse
		err  error
	}
	results := make(chan result, listRequests)
	for sent := 1; ; sent++ {
		go func() {
			list, err := d.client.MemberList(ctx, clientv3.WithSerializable())
			results <- result{list, err}
		}()
		var again <-chan time.Time
		if sent < listRequests {
			again = time.After(d.line.allow(membersWithin) / listRequests)
		}
		select {
		case r := <-results:
			return r.list, r.err
		case <-again:
		}
	}
}
