//go:build integration

package member

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"
)

// leaderOf returns the member that leads, and the name of another one.
func leaderOf(t *testing.T, running map[string]*Member) (leader *Member, follower string) {
	t.Helper()
	eventually(t, "one member leads", func() bool {
		leaders := 0
		for name, e := range running {
			if s := e.etcd.Server; s.Leader() == s.MemberID() {
				leader = e
				leaders++
			} else {
				follower = name
			}
		}
		return leaders == 1
	})
	return leader, follower
}

// handOver asks a leader to hand over to another member, and waits two seconds at most.
func handOver(ctx context.Context, from, to *Member) error {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	return from.etcd.Server.MoveLeader(ctx, uint64(from.etcd.Server.MemberID()), uint64(to.etcd.Server.MemberID()))
}

// A leader hands over before it restarts, and etcd then refuses the reads that are under way.
func TestReadsOutlastAChangeOfLeader(t *testing.T) {
	running, _ := three(t)
	var endpoints []string
	for _, e := range running {
		endpoints = append(endpoints, e.Endpoints()...)
	}
	d := openDirectory(t, endpoints)

	moving, done := context.WithCancel(t.Context())
	var readers sync.WaitGroup
	defer readers.Wait()
	defer done()
	for range 4 {
		readers.Go(func() {
			for moving.Err() == nil {
				if _, err := d.Origin(t.Context()); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	for range 5 {
		eventually(t, "the leader hands over", func() bool {
			leader, follower := leaderOf(t, running)
			return handOver(t.Context(), leader, running[follower]) == nil
		})
	}
}

// A leader drops changes while it hands over. That lasts a second if its successor has stopped.
func TestChangesOutlastAHandOver(t *testing.T) {
	running, _ := three(t)
	leader, follower := leaderOf(t, running)
	d := openDirectory(t, leader.Endpoints())
	successor := running[follower]
	successor.Stop()
	delete(running, follower)

	moving, done := context.WithCancel(t.Context())
	go func() {
		defer done()
		_ = handOver(t.Context(), leader, successor) // it cannot succeed
	}()
	for i := 0; moving.Err() == nil; i++ {
		err := d.ChangeTrustRecord(t.Context(), func([]byte) ([]byte, error) { return fmt.Append(nil, i), nil })
		if err != nil {
			t.Fatal(err)
		}
	}
}
