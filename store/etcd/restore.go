package etcd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	clientv3 "go.etcd.io/etcd/client/v3"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/etcd/protocol"
)

// restoreAtOnce is how many changes a restore tries to make in one transaction.
const restoreAtOnce = 1000

// Origin says which directory this is, for a backup that is read at its revision.
func (d *Directory) Origin(ctx context.Context) (*directoryv1.BackupOrigin, error) {
	resp, err := d.txn(ctx, nil, []clientv3.Op{
		clientv3.OpGet(d.keys.Identity()),
		clientv3.OpGet(d.keys.Succeeds(""), clientv3.WithPrefix(), clientv3.WithKeysOnly()),
		clientv3.OpGet(d.keys.Deleted(""), clientv3.WithPrefix(), clientv3.WithKeysOnly()),
	})
	if err != nil {
		return nil, err
	}
	o := &directoryv1.BackupOrigin{Revision: resp.Header.Revision, Identity: string(firstKV(resp, 0).GetValue())}
	for _, kv := range resp.Responses[1].GetResponseRange().GetKvs() {
		o.Succeeds = append(o.Succeeds, string(kv.Key[len(d.keys.Succeeds("")):]))
	}
	for _, kv := range resp.Responses[2].GetResponseRange().GetKvs() {
		o.DeletedServers = append(o.DeletedServers, string(kv.Key[len(d.keys.Deleted("")):]))
	}
	return o, nil
}

// Restore makes the directory what a backup says: objects that are not in it go. It returns
// what changes, without objects that stay as they are. Seen is the revision at which
// somebody was shown what would change, 0 if nobody was: ErrConflict if one of these objects
// has changed since. Revoked API keys stay revoked, and a backup without `security` keeps the stored value.
//
// A thousand changes are made in one transaction. More come in several, so that what is
// both there and in the backup is never missing: first configuration, then recipients,
// then what goes. An error in between leaves the steps before it done; restoring again
// completes it.
func (d *Directory) Restore(ctx context.Context, origin *directoryv1.BackupOrigin, want []*directoryv1.Object,
	seen int64, dryRun bool) (changes []directory.Change, revision int64, err error) {
	if err := directory.CheckRequest(want); err != nil {
		return nil, 0, err
	}
	if want, err = directory.Supplemented(origin, want); err != nil {
		return nil, 0, err
	}
	r := &record{}
	for attempt := range maxAttempts {
		p, err := d.planRestore(ctx, want)
		if err != nil {
			return nil, 0, err
		}
		has, err := d.Origin(ctx)
		if err != nil {
			return nil, 0, err
		}
		earlier := d.unknownOrigins(has, origin)
		shut := unknownDeletions(has, origin, want)
		if attempt == 0 {
			if err := p.unchangedSince(seen); err != nil {
				return nil, 0, err
			}
			changes = p.changes
		}
		nothingToWrite := len(p.changes) == 0 && len(earlier) == 0 && len(shut) == 0
		if dryRun || nothingToWrite {
			return changes, p.revision, nil
		}
		revision, err := d.logged(ctx, r, p, func() (int64, error) { return d.commitRestore(ctx, p, earlier, shut) })
		if !errors.Is(err, errLostRace) {
			return changes, revision, err
		}
	}
	return nil, 0, fmt.Errorf("%w: gave up after %d attempts", directory.ErrConflict, maxAttempts)
}

// unknownOrigins are the directories that a backup comes from and this one does not succeed,
// and the one that this node follows, if it refuses what etcd has.
func (d *Directory) unknownOrigins(has, backup *directoryv1.BackupOrigin) []string {
	var ids []string
	for _, id := range append([]string{backup.GetIdentity()}, backup.GetSucceeds()...) {
		if id != "" && id != has.GetIdentity() && !slices.Contains(has.GetSucceeds(), id) {
			ids = append(ids, id)
		}
	}
	if r := d.refused.Load(); r != nil && !slices.Contains(ids, r.identity) {
		ids = append(ids, r.identity)
	}
	return ids
}

// unknownDeletions are the servers that were deleted before the backup was made, and whose
// certificates would be good again in an etcd that has never known them.
func unknownDeletions(has, backup *directoryv1.BackupOrigin, want []*directoryv1.Object) []string {
	known := map[string]bool{}
	for _, name := range has.GetDeletedServers() {
		known[name] = true
	}
	for _, o := range want {
		if o.GetServer() != nil {
			known[o.GetMetadata().GetName()] = true
		}
	}
	return slices.DeleteFunc(slices.Clone(backup.GetDeletedServers()), func(name string) bool { return known[name] })
}

// planRestore compares everything that is there with everything that shall be.
func (d *Directory) planRestore(ctx context.Context, want []*directoryv1.Object) (*plan, error) {
	p, err := d.newPlan(ctx)
	if err != nil {
		return nil, err
	}
	p.goesBack = true
	if err := d.readAllRecipients(ctx, p); err != nil {
		return nil, err
	}
	kept := make(map[directory.Key]bool, len(want))
	after := make([]*directoryv1.Object, 0, len(want))
	var changed []*directoryv1.Object
	for _, o := range directory.PlaceConnectors(want, nil, nil) {
		key := directory.KeyOf(o)
		o, _, err := d.withoutRevokedAPIKeys(ctx, p, directory.KeepingSecurity(o, p.current(key)))
		if err != nil {
			return nil, err
		}
		ch, err := directory.Replace(o, p.current(key))
		if err != nil {
			return nil, err
		}
		kept[key] = true
		after = append(after, ch.After)
		if ch.Action != directoryv1.Action_ACTION_UNCHANGED {
			p.changes = append(p.changes, ch)
			changed = append(changed, ch.After)
		}
	}
	if err := d.keepsUnknown(ctx, p.changes); err != nil {
		return nil, err
	}
	if err := directory.Invalid(directory.Validate(after)); err != nil {
		return nil, err
	}
	p.removeOthers(kept)
	p.noteClaims()
	slices.SortStableFunc(p.changes, func(a, b directory.Change) int { return cmp.Compare(restoreOrder(a), restoreOrder(b)) })
	if p.identity != "" {
		p.guards, err = d.getAll(ctx, p.guardKeys(changed, changed), p.revision)
	}
	return p, err
}

// removeOthers adds the deletion of all objects but those that are kept.
func (p *plan) removeOthers(kept map[directory.Key]bool) {
	var gone []*directoryv1.Object
	for key, o := range p.config {
		if !kept[key] {
			gone = append(gone, o)
		}
	}
	for name, o := range p.recipients {
		if !kept[directory.Key{Kind: directory.KindRecipient, Name: name}] {
			gone = append(gone, o)
		}
	}
	slices.SortFunc(gone, func(a, b *directoryv1.Object) int {
		return cmp.Compare(directory.KeyOf(a).String(), directory.KeyOf(b).String())
	})
	for _, o := range gone {
		p.changes = append(p.changes, directory.Change{Action: directoryv1.Action_ACTION_DELETED, Before: o})
	}
}

// restoreOrder is the step of a change.
func restoreOrder(ch directory.Change) int {
	recipient := ch.Key().Kind == directory.KindRecipient
	switch {
	case ch.After != nil && !recipient:
		return 0
	case ch.After != nil:
		return 1
	case recipient:
		return 2
	}
	return 3
}

func (p *plan) unchangedSince(seen int64) error {
	for _, ch := range p.changes {
		if has := ch.Before.GetMetadata().GetRevision(); seen != 0 && has > seen {
			return fmt.Errorf("%s: %w (revision %d was shown, %d is current)", ch.Key(), directory.ErrConflict, seen, has)
		}
	}
	return nil
}

// commitRestore makes the changes, and at last says which directories this one succeeds and
// which servers stay shut out.
func (d *Directory) commitRestore(ctx context.Context, p *plan, earlier, shut []string) (int64, error) {
	mark := func(t *transaction) {
		for _, name := range shut {
			t.put(t.keys.Deleted(name), "")
		}
		for _, id := range earlier {
			t.succeed(id)
		}
	}
	all := p.indexes()
	if len(all) <= restoreAtOnce {
		t := p.newTransaction()
		for _, i := range all {
			if err := t.add(i); err != nil {
				return 0, err
			}
		}
		mark(t)
		if revision, err := d.run(ctx, t); !errors.Is(err, protocol.ErrTooLarge) {
			return revision, err
		}
	}
	empty := p.identity == ""
	if empty {
		p.identity = "later"
	}
	revision, err := d.inSteps(ctx, p, all)
	if err != nil {
		return 0, err
	}
	if empty {
		p.identity = ""
	}
	t := p.newTransaction()
	mark(t)
	last, err := d.run(ctx, t)
	return max(revision, last), err
}
