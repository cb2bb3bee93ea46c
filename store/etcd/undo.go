package etcd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/protobuf/proto"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/etcd/protocol"
)

// Logged gives the change of a revision. An entry that is final has no changes.
func (d *Directory) Logged(ctx context.Context, revision int64) (*directoryv1.LogEntry, []directory.Change, error) {
	resp, err := d.get(ctx, d.keys.LogEntries(), clientv3.WithPrefix(), clientv3.WithMinModRev(revision), clientv3.WithMaxModRev(revision))
	if err != nil {
		return nil, nil, err
	}
	if revision <= 0 || len(resp.Kvs) == 0 {
		return nil, nil, fmt.Errorf("revision %d: %w in the log; `postroadctl directory log --limit 0` lists what is", revision, directory.ErrNotFound)
	}
	e, err := entryOf(resp.Kvs[0])
	if err != nil || e.GetUndoBytes() == 0 {
		return e, nil, err
	}
	undo := d.keys.LogUndo() + string(resp.Kvs[0].Key[len(d.keys.LogEntries()):])
	if resp, err = d.get(ctx, undo); err != nil {
		return nil, nil, err
	}
	if len(resp.Kvs) == 0 {
		return nil, nil, fmt.Errorf("revision %d: %w any more", revision, directory.ErrNotFound)
	}
	changes, err := protocol.UnpackChanges(resp.Kvs[0].Value)
	if err != nil {
		return nil, nil, fmt.Errorf("etcd key %s: %w", undo, err)
	}
	return e, changes, nil
}

// Undo puts the objects of a change back to what they were before it. It returns what that
// changes. ErrConflict names objects that have been changed since; with force they are put
// back all the same.
func (d *Directory) Undo(ctx context.Context, revision int64, force, dryRun bool) (changes []directory.Change, now int64, err error) {
	e, logged, err := d.Logged(ctx, revision)
	if err != nil {
		return nil, 0, err
	}
	if e.GetFinal() != "" {
		return nil, 0, fmt.Errorf("revision %d %w: %s", revision, directory.ErrFinal, e.GetFinal())
	}
	rule := refuseTouched
	if force {
		rule = replaceTouched
	}
	if dryRun {
		p, err := d.planUndo(ctx, revision, logged, rule)
		if err != nil {
			return nil, 0, err
		}
		return p.changes, p.revision, d.judgeDryRun(p)
	}
	return d.undo(ctx, revision, logged, rule)
}

// touchedRule is what an undo does with objects that were changed again since.
type touchedRule int

const (
	refuseTouched touchedRule = iota
	replaceTouched
	leaveTouched
)

// errSettled: an unconfirmed change was confirmed or undone meanwhile.
var errSettled = errors.New("the change does not wait any more")

func (d *Directory) undo(ctx context.Context, revision int64, logged []directory.Change, rule touchedRule) (changes []directory.Change, now int64, err error) {
	r := &record{}
	for range maxAttempts {
		u, err := d.Unconfirmed(ctx)
		if err != nil {
			return nil, 0, err
		}
		r.settles = 0
		if u.GetRevision() == revision {
			r.settles = revision
		} else if rule == leaveTouched {
			return nil, 0, errSettled
		}
		p, err := d.planUndo(ctx, revision, logged, rule)
		if err != nil {
			return nil, 0, err
		}
		for _, ch := range p.changes {
			if err := lowersProtection(p.current(directory.KeyOf(cmp.Or(ch.After, ch.Before))), ch.After); err != nil && rule == leaveTouched {
				return nil, 0, err
			}
		}
		if changes == nil {
			changes = p.changes
		}
		if len(p.changes) == 0 {
			if r.settles > 0 {
				err = d.settle(ctx, revision)
			}
			return changes, p.revision, err
		}
		now, err := d.logged(ctx, r, p, func() (int64, error) { return d.commitRestore(ctx, p, nil, nil) })
		if !errors.Is(err, errLostRace) {
			return changes, now, err
		}
	}
	return nil, 0, fmt.Errorf("%w: gave up after %d attempts", directory.ErrConflict, maxAttempts)
}

// planUndo is valid by the rules of today.
func (d *Directory) planUndo(ctx context.Context, revision int64, logged []directory.Change, rule touchedRule) (*plan, error) {
	p, err := d.newPlan(ctx)
	if err != nil {
		return nil, err
	}
	p.goesBack = true
	var all, back []*directoryv1.Object
	program := d.program()
	for _, ch := range logged {
		if ch.Key().Kind == "" {
			return nil, program.Refusal(fmt.Sprint("revision ", revision), "an object of a new kind", "it cannot undo that change")
		}
		all = append(all, cmp.Or(ch.After, ch.Before))
		if ch.Before != nil {
			all = append(all, ch.Before)
		}
	}
	if err := d.readRecipients(ctx, p, all); err != nil {
		return nil, err
	}
	if logged, err = d.reversible(ctx, p, revision, logged, rule); err != nil {
		return nil, err
	}
	var touched []string
	for _, ch := range logged {
		key := ch.Key()
		current := p.current(key)
		if same(current, ch.Before) {
			continue
		}
		if !same(current, ch.After) && rule != replaceTouched {
			if rule == refuseTouched {
				touched = append(touched, changedSince(key, current))
			}
			continue
		}
		if ch.Before == nil {
			p.changes = append(p.changes, directory.Change{Action: directoryv1.Action_ACTION_DELETED, Before: current})
			continue
		}
		undone, err := directory.Replace(ch.Before, current)
		if err != nil {
			return nil, err
		}
		// The exact reversal of a change needs no understanding. A forced one also takes back what came later.
		if !same(current, ch.After) {
			if err := program.Keeps(undone); err != nil {
				return nil, err
			}
		}
		p.changes = append(p.changes, undone)
		back = append(back, undone.After)
	}
	if more := len(touched) - namesLogged; more > 0 {
		touched = append(touched[:namesLogged], fmt.Sprintf("%d more", more))
	}
	if len(touched) > 0 {
		return nil, fmt.Errorf("%w: %s; undo these changes first, or put back what was before revision %d with --force",
			directory.ErrTouched, strings.Join(touched, ", "), revision)
	}
	slices.SortStableFunc(p.changes, func(a, b directory.Change) int { return cmp.Compare(restoreOrder(a), restoreOrder(b)) })
	if rule != leaveTouched {
		if err := d.checkMounted(ctx, p); err != nil {
			return nil, err
		}
	}
	if err := d.readUsers(ctx, p); err != nil {
		return nil, err
	}
	return p, d.complete(ctx, p, back)
}

// reversible returns the changes of a revision with only that in Before which an undo may put back.
// It fails if the revision has only revoked API keys, so that nobody believes that they work again.
func (d *Directory) reversible(ctx context.Context, p *plan, revision int64, logged []directory.Change, rule touchedRule) ([]directory.Change, error) {
	changes := slices.Clone(logged)
	onlyRevokes := len(changes) > 0
	for i, ch := range changes {
		before, revoked, err := d.withoutRevokedAPIKeys(ctx, p, ch.Before)
		if err != nil {
			return nil, err
		}
		onlyRevokes = onlyRevokes && len(revoked) > 0 && same(before, ch.After)
		if current := p.current(ch.Key()); directory.IsStrict(current) && !directory.IsStrict(ch.After) { // strict mode came later
			before = directory.KeepingSecurity(before, current)
		}
		changes[i].Before = before
	}
	if onlyRevokes && rule != leaveTouched {
		return nil, fmt.Errorf("revision %d %w: a revoked API key stays revoked; add a new key with `postroadctl api-keys`", revision, directory.ErrFinal)
	}
	return changes, nil
}

// same says whether two objects differ in nothing but their revision and what the log
// leaves out; nil is none.
func same(a, b *directoryv1.Object) bool {
	if a == nil || b == nil {
		return a == b
	}
	a = proto.CloneOf(directory.WithoutSigningSecrets(a))
	b = proto.CloneOf(directory.WithoutSigningSecrets(b))
	a.Metadata.Revision, b.Metadata.Revision = 0, 0
	return proto.Equal(a, b)
}

func changedSince(key directory.Key, current *directoryv1.Object) string {
	if current == nil {
		return key.String() + " (deleted)"
	}
	return fmt.Sprintf("%s (revision %d)", key, current.GetMetadata().GetRevision())
}

// readUsers reads the recipients that may name what the plan deletes: groups, and mailboxes
// of servers, of which one that the plan leaves there is enough.
func (d *Directory) readUsers(ctx context.Context, p *plan) error {
	names := map[string]bool{}
	changed := map[directory.Key]bool{}
	for _, ch := range p.changes {
		changed[ch.Key()] = true
	}
	grouping := false
	for _, ch := range p.changes {
		if ch.After != nil {
			continue
		}
		switch key := ch.Key(); key.Kind {
		case directory.KindRecipient:
			grouping = true
		case directory.KindServer:
			homes, err := d.homes(ctx, p.revision, key.Name, len(p.changes)+1)
			if err != nil {
				return err
			}
			for _, h := range homes {
				if !changed[h] {
					names[d.keys.Object(h)] = true
				}
			}
		}
	}
	if grouping {
		if err := d.addGroups(ctx, names, p.revision); err != nil {
			return err
		}
	}
	return d.addRecipients(ctx, p, names)
}
