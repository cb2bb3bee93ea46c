package etcd

import (
	"context"
	"testing"
)

func TestEachPartOfABackupMovesTheLastChange(t *testing.T) {
	for name, change := range map[string]func(context.Context, *Directory) error{
		"an object": func(ctx context.Context, d *Directory) error { return d.putValue(ctx, d.keys.Touched(), nil) },
		"a key":     func(ctx context.Context, d *Directory) error { return d.PutEscrow(ctx, []byte("new")) },
		"a deposit": func(ctx context.Context, d *Directory) error { return d.PutDeposit(ctx, "paris-1", []byte("new")) },
		"the trust record": func(ctx context.Context, d *Directory) error {
			return d.ChangeTrustRecord(ctx, func([]byte) ([]byte, error) { return []byte("new"), nil })
		},
		// A restore in several steps ends with a transaction that writes no object.
		"the end of a restore": func(ctx context.Context, d *Directory) error {
			_, err := d.commitRestore(ctx, &plan{keys: d.keys, state: &state{}}, nil, nil)
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			d := newDirectory(t)
			succeeds(t, change(t.Context(), d))
			if last, err := d.LastChange(t.Context()); last == 0 || err != nil {
				t.Fatalf("the last change is %d, %v", last, err)
			}
		})
	}
}
