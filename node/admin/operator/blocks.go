package operator

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"go.uber.org/zap"

	"github.com/postroad/postroad/node/queue"
	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
	"github.com/postroad/postroad/store/directory"
)

// Blocks implements admin.Node: the blocks of clients on this node.
func (op *Operator) Blocks() (list []*queuev1.ClientBlock) {
	held := op.runner.BlockedEntries()
	for _, b := range op.runner.Blocks() {
		out := describeBlock(b)
		out.Node, out.By, out.Reason, out.SinceUnixMs = op.mailQueues.node, b.Note.By, b.Note.Reason, b.Note.At
		out.Messages, out.Inherited = atMost(op.mailQueues.stored(), held[b.Name]), b.Inherited
		now, _ := op.stages.Catalog.Config().ClientNetworks(b.Name) // a device that was deleted has none
		out.Outdated = b.Networks != nil && slices.ContainsFunc(now, func(n netip.Prefix) bool { return !slices.Contains(b.Networks, n) })
		list = append(list, out)
	}
	return list
}

func describeBlock(b queue.ClientBlock) *queuev1.ClientBlock {
	out := &queuev1.ClientBlock{Name: b.Name, Account: b.Account}
	for _, n := range b.Networks {
		out.Networks = append(out.Networks, n.String())
	}
	return out
}

// ResolveClient implements admin.Node: it finds the clients that a request names. As in a search of tracking, a name stands for both
// the device and the account that have it.
func (op *Operator) ResolveClient(req *queuev1.BlockClientRequest) (*queuev1.ClientBlock, error) {
	conf := op.stages.Catalog.Config()
	b := queue.ClientBlock{Name: blockName(conf, req.GetName())}
	if req.GetUnblock() {
		return describeBlock(b), nil
	}
	b.Networks, _ = conf.ClientNetworks(b.Name)
	if account, ok := conf.Account(b.Name); ok {
		b.Account = account.Name
	} else if req.GetExternalAccount() {
		b.Account = b.Name
	}
	if b.Networks != nil || b.Account != "" {
		return describeBlock(b), nil
	}
	for _, old := range op.runner.Blocks() { // repeating a block must work after its device was deleted
		if strings.EqualFold(old.Name, b.Name) {
			return describeBlock(old), nil
		}
	}
	return nil, fmt.Errorf("%q is no IP address or network, and no Device or Account has that name; `postroadctl device list` and "+
		"`postroadctl get Account` list them. For a user of LDAP or Dovecot, run `postroadctl device block` with --account", b.Name)
}

// blockName returns one spelling for all ways to write an address or a network, so that any of them ends its block.
func blockName(conf *directory.Configuration, text string) string {
	text = strings.TrimSpace(text)
	r, err := directory.ReadClient(strings.Trim(text, "[]"))
	switch device, known := conf.Device(text); {
	case err != nil && known:
		return device.Name
	case err != nil:
		return text
	case r.First == r.Last:
		return r.First.String()
	case len(r.Networks()) == 1:
		return r.Networks()[0].String()
	}
	return r.First.String() + "-" + r.Last.String()
}

// BlockClient implements admin.Node: it blocks or unblocks the clients in req.Resolved on this node.
func (qs *mailQueues) BlockClient(ctx context.Context, req *queuev1.BlockClientRequest, who string) *queuev1.BlockClientResult {
	name := req.GetResolved().GetName()
	done, err := qs.blockOrUnblock(ctx, req, who)
	res := &queuev1.BlockClientResult{
		Node: qs.node, WasBlocked: done.Existed, Messages: int64(done.Messages), InFlight: int64(done.InFlight), StillBlocked: int64(done.Remain),
	}
	if err != nil {
		res.Error = err.Error()
	}
	for _, b := range qs.runner.Blocks() {
		if req.GetUnblock() && !strings.EqualFold(b.Name, name) {
			res.OtherBlocks = append(res.OtherBlocks, b.Name)
		}
	}
	if !req.GetDryRun() {
		qs.log.Info("block_changed", zap.String("name", name), zap.Bool("unblocked", req.GetUnblock()), zap.String("who", who),
			zap.String("reason", req.GetReason()), zap.Int64("messages", res.GetMessages()), zap.String("error", res.GetError()))
	}
	return res
}

func (qs *mailQueues) blockOrUnblock(ctx context.Context, req *queuev1.BlockClientRequest, who string) (queue.Blocked, error) {
	client := req.GetResolved()
	if req.GetUnblock() {
		return qs.runner.Unblock(ctx, client.GetName(), req.GetDryRun())
	}
	b := queue.ClientBlock{Name: client.GetName(), Account: client.GetAccount(), Note: queue.NoteOf(who, req.GetReason(), time.Now())}
	for _, text := range client.GetNetworks() {
		network, err := netip.ParsePrefix(text)
		if err != nil {
			return queue.Blocked{}, fmt.Errorf("resolved.networks: %w", err)
		}
		b.Networks = append(b.Networks, network)
	}
	return qs.runner.Block(ctx, b, req.GetDryRun())
}
