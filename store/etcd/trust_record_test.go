package etcd

import (
	"bytes"
	"context"
	"strings"
	"sync"
	"testing"
)

func TestWritersOfTheTrustRecordLoseNothing(t *testing.T) {
	d := newDirectory(t)
	var writers sync.WaitGroup
	for _, letter := range []byte("abcdefgh") {
		writers.Go(func() {
			if err := d.ChangeTrustRecord(t.Context(), func(old []byte) ([]byte, error) { return append(bytes.Clone(old), letter), nil }); err != nil {
				t.Error(err)
			}
		})
	}
	writers.Wait()
	err := d.ChangeTrustRecord(t.Context(), func([]byte) ([]byte, error) { return make([]byte, maxTrustRecord+1), nil })
	if err == nil || !strings.Contains(err.Error(), "the limit is") {
		t.Errorf("a record beyond the limit: %v", err)
	}
	if got, err := d.TrustRecord(t.Context()); err != nil || len(got) != 8 {
		t.Errorf("the record is %q, %v", got, err)
	}
}

func TestFollowerOfTheTrustRecordHearsOfAChange(t *testing.T) {
	d := newDirectory(t)
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	d.FollowTrustRecord(ctx, func(record []byte, err error) {
		switch {
		case err != nil: // a busy machine
		case len(record) > 0:
			stop()
			if string(record) != "new" {
				t.Errorf("the record is %q", record)
			}
		default:
			if err := d.ChangeTrustRecord(ctx, func([]byte) ([]byte, error) { return []byte("new"), nil }); err != nil {
				t.Fatal(err)
			}
		}
	})
}
