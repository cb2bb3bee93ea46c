package etcd

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/postroad/postroad/store/directory"
)

func TestAFollowerIsToldWhenItHasCaughtUp(t *testing.T) {
	d := newDirectory(t)
	d.heartbeat = time.Hour // no heartbeat may be needed
	apply(t, d, loadThreeSites(t)...)
	r := newReplica()
	caughtUp := errors.New("caught up")
	for round, missed := range []int{0, 0, 1, 20} { // the first round gets a snapshot
		for i := range missed {
			name := fmt.Sprintf("missed-%d-%d", round, i)
			apply(t, d, mailbox(name, "oslo-1", name+"@example.test"))
		}
		if _, err := d.client.Put(t.Context(), "/elsewhere", "x"); err != nil {
			t.Fatal(err)
		}
		want := max(len(r.objects), 32) + missed
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		err := d.Watch(ctx, r.at, func(e directory.Event) error {
			if err := r.apply(e); err != nil || !e.CaughtUp {
				return err
			}
			return caughtUp
		})
		cancel()
		if !errors.Is(err, caughtUp) || len(r.objects) != want {
			t.Fatalf("round %d: %v with %d objects, want %d", round, err, len(r.objects), want)
		}
	}
}
