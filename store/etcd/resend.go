package etcd

import (
	"context"
	"errors"
	"fmt"

	"github.com/postroad/postroad/store/directory"
)

// manyOps is the number of operations above which etcd may be slow with a transaction although it is healthy.
const manyOps = 1000

// sendPatiently commits a transaction and returns its revision, or errLostRace.
//
// etcd stops waiting for a transaction after five to seven seconds, but may still commit it. So a large
// one is sent again. Only one of the copies can succeed, because each compares the objects that it writes.
func (d *Directory) sendPatiently(ctx context.Context, t *transaction) (int64, error) {
	resp, err := d.send(ctx, t)
	copies := 1
	resendable := len(t.thens) > manyOps && t.record != nil
	for ; errors.Is(err, directory.ErrUnavailable) && ctx.Err() == nil && resendable && copies < patience; copies++ {
		resp, err = d.send(ctx, t)
	}
	var revision int64
	switch {
	case err != nil:
	case resp.Succeeded:
		revision = resp.Header.Revision
	case copies > 1:
		revision, err = d.earlierCopy(ctx, t.record)
	default:
		err = errLostRace
	}
	if errors.Is(err, directory.ErrUnavailable) {
		err = fmt.Errorf("%w; etcd may still make the change, and `postroadctl directory log` shows whether it has", err)
	}
	return revision, err
}

// earlierCopy returns the revision at which etcd has committed a transaction without saying so, or
// errLostRace. The entry of the log tells, because no other change writes it.
func (d *Directory) earlierCopy(ctx context.Context, r *record) (int64, error) {
	resp, err := d.get(ctx, d.keys.LogEntries()+r.id)
	if err != nil {
		return 0, err
	}
	if len(resp.Kvs) == 0 || resp.Kvs[0].ModRevision <= r.latest {
		return 0, errLostRace
	}
	if d.commission.Ticket != "" { // only then is the directory not shared
		d.commission.Ticket = "" // that copy has written it
	}
	return resp.Kvs[0].ModRevision, nil
}
