package etcd

import (
	"cmp"
	"context"
	"slices"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/etcd/protocol"
)

// Over returns the directory inside a member's own process. The client stays the caller's, so the
// directory must not be closed. The methods that ask other members do not work.
func Over(client *clientv3.Client, organization string, log *zap.Logger) *Directory {
	return &Directory{
		client: client, keys: protocol.KeysOf(organization), line: line{inMember: true},
		requestTimeout: defaultRequestTimeout, heartbeat: defaultHeartbeat, log: cmp.Or(log, zap.NewNop()),
	}
}

// locally lets a member answer a read at a given revision from its own store. A revision never changes, and
// the member has learned of it by a read that the majority confirmed. To ask again would cost up to four round trips.
func (d *Directory) locally(key string, opts ...clientv3.OpOption) []clientv3.OpOption {
	if !d.line.inMember || clientv3.OpGet(key, opts...).Rev() <= 0 {
		return opts
	}
	return append(slices.Clip(opts), clientv3.WithSerializable())
}

// Commission is one change that a member makes for a node.
type Commission struct {
	// Judge sees each plan before it is committed, with the configuration that it was made for.
	Judge func(config map[directory.Key]*directory.Object, changes []directory.Change) error
	// JudgeDryRun sees the plan of a dry run in the same way. It may be nil.
	JudgeDryRun func(config map[directory.Key]*directory.Object, changes []directory.Change) error
	// Ticket is a key that the change writes and that must not exist, so that a permit makes only one
	// change. It is empty if there is no permit. See [protocol.Keys.Ticket].
	Ticket string
	// Follows is the identity that [Directory.Follows] returns on the node.
	Follows string
}

// For returns a directory for that one change. It is not safe for concurrent use.
func (d *Directory) For(ctx context.Context, c Commission) (*Directory, error) {
	one := Over(d.client, "", d.log)
	one.keys = d.keys
	one.issuerIn = d.issuerIn
	one.commission = c
	if c.Follows != "" {
		one.refused.Store(&refusal{identity: c.Follows})
	}
	if c.Ticket == "" {
		return one, nil
	}
	resp, err := d.get(ctx, c.Ticket)
	if err == nil && len(resp.Kvs) > 0 {
		err = protocol.ErrSpent
	}
	return one, err
}

// judgeDryRun returns the refusal that a plan would meet if it were committed.
func (d *Directory) judgeDryRun(p *plan) error {
	if d.commission.JudgeDryRun == nil {
		return nil
	}
	return d.commission.JudgeDryRun(p.config, p.changes)
}

// Follows returns the identity of the directory that this client follows while it refuses the one
// in etcd, and why it does. Both are empty otherwise.
func (d *Directory) Follows() (identity, reason string) {
	if r := d.refused.Load(); r != nil {
		return r.identity, r.reason
	}
	return "", ""
}

// withTicket adds the ticket to the first transaction that writes, and drops expired tickets.
func (d *Directory) withTicket(cmps []clientv3.Cmp, ops []clientv3.Op) (_ []clientv3.Cmp, _ []clientv3.Op, added bool) {
	ticket := d.commission.Ticket
	if ticket == "" || !slices.ContainsFunc(ops, func(op clientv3.Op) bool { return !op.IsGet() }) {
		return cmps, ops, false
	}
	from, to := d.keys.ExpiredTickets(time.Now())
	return append(slices.Clip(cmps), unchanged(ticket, 0)),
		append(slices.Clip(ops), clientv3.OpPut(ticket, ""), clientv3.OpDelete(from, clientv3.WithRange(to))), true
}
