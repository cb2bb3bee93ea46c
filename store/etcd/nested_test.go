package etcd

import (
	"context"
	"fmt"
	"testing"

	"go.etcd.io/etcd/server/v3/embed"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

func aliases(stem string, n int) (list []string) {
	for i := range n {
		list = append(list, fmt.Sprintf("%s%d@example.test", stem, i))
	}
	return list
}

func TestManyAliasesFitDefaultLimits(t *testing.T) {
	d := limitedDirectory(t, embed.DefaultMaxTxnOps)
	apply(t, d, loadThreeSites(t)...)
	before := contents(t, d)
	req := staff(0, 5, 0)
	wide := req.Entries[2].Recipient
	for _, more := range [][]string{aliases("a", 130), aliases("b", 999), aliases("c", 999)} {
		wide.Addresses = append(wide.Addresses[:1], more...)
		if res := imported(t, d, req); len(res.Notes) > 0 || len(get(t, d, directory.KindRecipient, "u2").GetRecipient().GetAddresses()) != len(more)+1 {
			t.Fatalf("%d aliases: %v", len(more), res.Notes)
		}
	}
	requireSound(t, d)
	req.Entries = nil
	req.Confirm = imported(t, d, req).Hold.GetToken()
	imported(t, d, req)
	apply(t, d, mailbox("wide", "oslo-1", aliases("d", 130)...))
	if _, _, err := d.Delete(t.Context(), directory.KindRecipient, "wide", 0, false); err != nil {
		t.Fatal(err)
	}
	requireSame(t, contents(t, d), before)
}

// An address has one owner, also when the guards are not compared in the transaction that writes them.
func TestManyAliasesLoseARace(t *testing.T) {
	d := limitedDirectory(t, embed.DefaultMaxTxnOps)
	apply(t, d, loadThreeSites(t)...)
	first := true
	want := []*directoryv1.Object{mailbox("wide", "oslo-1", aliases("a", 130)...)}
	_, _, _, err := d.apply(t.Context(), request{want: want}, false, &record{}, func(ctx context.Context, p *plan) (int64, error) {
		if first {
			first = false
			apply(t, d, mailbox("quick", "oslo-1", "a99@example.test"))
		}
		return d.commit(ctx, p)
	})
	requireIs(t, err, directory.ErrInvalid)
	requireSound(t, d)
}
