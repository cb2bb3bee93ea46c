package main

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/postroad/postroad/node/admin/verify"
	nodev1 "github.com/postroad/postroad/proto/postroad/node/v1"
)

// afterFire has paris-1 on a new disk and paris-3 gone. paris-2 is the keeper of both.
type afterFire struct {
	nodev1.UnimplementedNodeServiceServer
	orders atomic.Int32
}

func (*afterFire) Nodes(context.Context, *nodev1.NodesRequest) (*nodev1.NodesResponse, error) {
	spool := make([]byte, 16)
	started := time.Now().Add(-2 * time.Hour).UnixMilli()
	m := &nodev1.NodesResponse{Missing: map[string]string{"paris-3": "connection refused"}, Nodes: []*nodev1.StatusResponse{
		{Name: "paris-1", StartedUnixMs: started, LostSpools: []*nodev1.LostSpool{{Spool: spool, Messages: 12}},
			SecondCopy: &nodev1.SecondCopyStatus{Mode: "require", Keepers: []*nodev1.Keeper{{Node: "paris-2", Connected: true, Copies: 1}}}},
		{Name: "paris-2", StartedUnixMs: started, SecondCopy: &nodev1.SecondCopyStatus{Mode: "prefer", Without: 10, Kept: 6, Problem: "no keeper takes copies",
			Keepers: []*nodev1.Keeper{{Node: "paris-3"}}, Owners: []*nodev1.Owner{
				{Node: "paris-1", Connected: true, Copies: 1, Taken: []*nodev1.Taken{{Spool: spool, Messages: 10, Replaced: true}}},
				{Node: "paris-3", Copies: 5, SilentMs: 60_000, TakeOverAfterMs: 900_000},
			}}},
	}}
	verify.Losses(m.Nodes)
	return m, nil
}

func (f *afterFire) Ledger(ctx context.Context, _ *nodev1.LedgerRequest) (*nodev1.LedgerResponse, error) {
	m, err := f.Nodes(ctx, nil)
	return &nodev1.LedgerResponse{Nodes: []*nodev1.NodeLedger{
		{Node: "paris-1", MailLost: m.Nodes[0].MailLost, LostSpools: m.Nodes[0].LostSpools},
		{Node: "paris-2", TakenFromLost: 10, Lines: []*nodev1.LedgerLine{{Name: "taken_over", In: true, Messages: 10, Recipients: 10}}},
	}}, err
}

func (f *afterFire) TakeOver(_ context.Context, r *nodev1.TakeOverRequest) (*nodev1.TakeOverResponse, error) {
	if !r.GetDryRun() {
		f.orders.Add(1)
	}
	return &nodev1.TakeOverResponse{Node: r.GetNode(), TakenOver: map[string]int64{"paris-2": 5}}, nil
}

func (f *afterFire) AcceptLoss(context.Context, *nodev1.AcceptLossRequest) (*nodev1.AcceptLossResponse, error) {
	f.orders.Add(1)
	return &nodev1.AcceptLossResponse{}, nil
}

func TestAfterFire(t *testing.T) {
	f := &afterFire{}
	t.Setenv("POSTROAD_ENDPOINT", "unix:"+(&fakeNode{name: "paris-1", nodes: f}).serve(t))
	var got strings.Builder
	for _, line := range []string{"list", "ledger -o wide", "takeover paris-3 --dry-run --yes", "takeover paris-3 <n", "takeover paris-3 <y", "takeover paris-3 --yes",
		"replace nowhere", "replace paris-3", "replace paris-2 --timeout 1ns", "replace paris-1 --dry-run --yes", "replace paris-1 <n", "replace Server/Paris-1 --yes"} {
		args, stdin, _ := strings.Cut("node "+line, "<")
		code, stdout, stderr := run(t, stdin, strings.Fields(args)...)
		fmt.Fprintf(&got, "$ postroadctl node %s\n%s%s[exit code %d, orders given: %d]\n\n", line, stdout, marked(stderr), code, f.orders.Swap(0))
	}
	golden(t, "second-copy.golden", got.String())
}
