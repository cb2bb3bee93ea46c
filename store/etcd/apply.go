package etcd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/etcd/protocol"
)

// maxAttempts bounds how often a change is planned anew because somebody else
// was faster. Each loss means that another change went through.
const maxAttempts = 20

// changesAtOnce is how many changes are made in each of several transactions, if etcd takes so many.
const changesAtOnce = 500

// Apply creates and changes objects, all or none, and returns one Change for
// each in the same order, then those of recipients whose addresses a policy changes, and the
// revision that has them all. With dryRun it
// only says what would happen.
//
// An object whose metadata has a revision is changed only if that is still the current one
// (otherwise ErrConflict). An object from a file is checked field by field instead: see
// [directory.History]. ErrInvalid lists every broken rule, ErrUnavailable
// means that etcd did not answer; the change may then have been made or not,
// and applying it again is safe.
//
// More objects than etcd takes in one transaction (--max-txn-ops,
// --max-request-bytes) are applied in several only if mailboxes, contacts and devices that
// have nothing to do with each other make up the excess: configuration first, then
// these, then the rest, each step valid by itself. An error in between leaves the steps before
// it done; applying the same again completes it.
func (d *Directory) Apply(ctx context.Context, objs []*directoryv1.Object, dryRun bool) (changes []directory.Change,
	revision int64, warnings []directory.Problem, err error) {
	return d.apply(ctx, request{want: objs}, dryRun, &record{}, d.commit)
}

// ApplyAndDelete is Apply that deletes other objects in the same transaction. These must still have the revision at
// which they were read, and must be no recipients.
func (d *Directory) ApplyAndDelete(ctx context.Context, objs, unwanted []*directoryv1.Object, dryRun bool) ([]directory.Change, error) {
	changes, _, _, err := d.apply(ctx, request{want: objs, unwanted: unwanted}, dryRun, &record{}, d.commit)
	return changes, err
}

// ApplyLabelled is Apply for objects that get a label. With prune, all others that have it are
// deleted.
func (d *Directory) ApplyLabelled(ctx context.Context, objs []*directoryv1.Object, label string,
	prune, dryRun bool) ([]directory.Change, int64, []directory.Problem, error) {
	if label == "" || len(objs) == 0 {
		return nil, 0, nil, directory.Invalid([]directory.Problem{{Rule: "a label and at least one object are needed"}})
	}
	return d.apply(ctx, request{want: objs, label: label, prune: prune}, dryRun, &record{}, d.commit)
}

func (d *Directory) apply(ctx context.Context, req request, dryRun bool, r *record,
	commit func(context.Context, *plan) (int64, error)) (changes []directory.Change, revision int64, warnings []directory.Problem, err error) {
	if err := directory.CheckRequest(req.want); err != nil {
		return nil, 0, nil, err
	}
	for range maxAttempts {
		p, err := d.plan(ctx, req)
		if err != nil {
			return nil, 0, nil, err
		}
		p.warnings = append(p.warnings, slices.Concat(directory.Strays(req.want), directory.WeakPasswords(req.want))...)
		if dryRun {
			return p.changes, p.revision, p.warnings, d.judgeDryRun(p)
		}
		earlier := r.done
		revision, err := d.carryOut(ctx, r, p, commit)
		if errors.Is(err, errLostRace) {
			continue
		}
		if err != nil && len(r.done) > 0 {
			err = fmt.Errorf("%w; a part of the objects was written, so apply the same again to complete the change", err)
		}
		return p.with(earlier), revision, p.warnings, err
	}
	return nil, 0, nil, fmt.Errorf("%w: gave up after %d attempts", directory.ErrConflict, maxAttempts)
}

// carryOut commits the plan of an apply. Even files that change nothing are remembered.
func (d *Directory) carryOut(ctx context.Context, r *record, p *plan, commit func(context.Context, *plan) (int64, error)) (int64, error) {
	author, _ := ctx.Value(directory.AuthorKey{}).(directory.Author)
	if isMounted(author.Apply) {
		if err := d.release(ctx, p); err != nil {
			return 0, err
		}
	}
	if p.isChanged() {
		return d.logged(ctx, r, p, func() (int64, error) { return commit(ctx, p) })
	}
	// A caller who may not write can still apply files that change nothing.
	if err := d.rememberUnchanged(ctx, p); isMounted(author.Apply) || author.Apply.GetDetach() || errors.Is(err, errLostRace) {
		return p.revision, err
	}
	return p.revision, nil
}

// errLostRace: something the plan depends on has changed since.
var errLostRace = errors.New("lost the race")

// commit makes the changes of the plan and fills in their revisions.
func (d *Directory) commit(ctx context.Context, p *plan) (int64, error) {
	all := p.indexes()
	if len(all) <= changesAtOnce || len(all) <= protocol.MaxTxnOps && !p.divisible { // to try it with a million would take gigabytes
		revision, err := d.atOnce(ctx, p, all)
		if !errors.Is(err, protocol.ErrTooLarge) {
			return revision, err
		}
	}
	return d.commitSplit(ctx, p)
}

// indexes lists all changes of the plan.
func (p *plan) indexes() []int {
	all := make([]int, len(p.changes))
	for i := range all {
		all[i] = i
	}
	return all
}

// atOnce makes some changes of the plan in one transaction.
func (d *Directory) atOnce(ctx context.Context, p *plan, indexes []int) (int64, error) {
	t := p.newTransaction()
	for _, i := range indexes {
		if err := t.add(i); err != nil {
			return 0, err
		}
	}
	revision, err := d.run(ctx, t)
	if errors.Is(err, protocol.ErrTooLarge) && len(indexes) > 0 {
		err = p.tooLarge(err, indexes)
	}
	return revision, err
}

// tooLargeError is protocol.ErrTooLarge with the largest object of the transaction.
type tooLargeError struct {
	err     error
	largest directory.Key
}

func (p *plan) tooLarge(err error, indexes []int) error {
	size := func(i int) int { return proto.Size(p.changes[i].Before) + proto.Size(p.changes[i].After) }
	return &tooLargeError{err, p.changes[slices.MaxFunc(indexes, func(a, b int) int { return size(a) - size(b) })].Key()}
}

func (e *tooLargeError) Error() string {
	return fmt.Sprintf("%v; the largest object is %s", e.err, e.largest)
}

func (e *tooLargeError) Unwrap() error { return e.err }

// inSteps makes some changes of the plan in order, as many at once as etcd takes.
func (d *Directory) inSteps(ctx context.Context, p *plan, indexes []int) (revision int64, err error) {
	for size := changesAtOnce; len(indexes) > 0; {
		n := min(size, len(indexes))
		r, err := d.atOnce(ctx, p, indexes[:n])
		if errors.Is(err, protocol.ErrTooLarge) && n > 1 {
			size = n / 2
			continue
		}
		if err != nil {
			return 0, err
		}
		revision = max(revision, r)
		indexes = indexes[n:]
	}
	return revision, nil
}

func (d *Directory) run(ctx context.Context, t *transaction) (int64, error) {
	if len(t.thens) == 0 {
		return t.revision, nil
	}
	if t.record != nil {
		t.record.write(t)
	}
	revision, err := d.sendPatiently(ctx, t)
	if err != nil {
		return 0, err
	}
	audit, _ := ctx.Value(directory.AuditKey{}).(*directory.Audit)
	audit.Reached(revision)
	for _, i := range t.changes {
		t.plan.changes[i] = t.plan.changes[i].At(revision)
		audit.AddChanges(t.plan.changes[i])
	}
	if t.record != nil {
		t.record.written(t, revision)
	}
	t.written(revision)
	return revision, nil
}

// commitSplit orders the changes so that what is named is there in time, and an address changes
// hands within one transaction.
func (d *Directory) commitSplit(ctx context.Context, p *plan) (revision int64, err error) {
	var config, devices, alone, rest, referring, gone, goneReferring, goneConfig []int
	isBulkDevice := p.bulkDevices()
	for i, ch := range p.changes {
		step := &rest
		switch recipient := ch.Key().Kind == directory.KindRecipient; {
		case isBulkDevice(ch):
			step = &devices
		case ch.Key().Kind == directory.KindDevice:
			step = &config // A deleted one may give its address to another.
		case !recipient && ch.After != nil:
			step = &config
		case !recipient:
			step = &goneConfig
		case p.movesAddress(ch):
		case ch.After == nil && refers(ch.Before):
			step = &goneReferring
		case ch.After == nil:
			step = &gone
		case slices.Equal(directory.RecipientsNamed(ch.Before), directory.RecipientsNamed(ch.After)):
			step = &alone
		case p.divisible:
			step = &referring
		}
		*step = append(*step, i)
	}
	// Neighbouring keys are cheaper to insert, in etcd and in every catalog.
	p.sortByName(alone)
	moves := d.atOnce
	if p.divisible {
		moves = d.inPairs
	} else if len(config)+len(rest)+len(goneConfig) == len(p.changes) {
		return 0, p.tooLarge(protocol.ErrTooLarge, slices.Concat(config, rest, goneConfig))
	}
	type step struct {
		commit  func(context.Context, *plan, []int) (int64, error)
		indexes []int
	}
	for _, s := range []step{
		{d.atOnce, config}, {d.inSteps, devices}, {d.inSteps, alone}, {moves, rest},
		{d.inSteps, slices.Concat(referring, goneReferring, gone)}, {d.atOnce, goneConfig},
	} {
		r, err := s.commit(ctx, p, s.indexes)
		if err != nil {
			return 0, err
		}
		revision = max(revision, r)
	}
	return revision, nil
}

// bulkDevices returns the test for the devices that are written in steps of their own. A few devices stay with the rest of the
// configuration, and so do those that pass an address among each other. All stay if a stored virtual server changes, because it
// may drop the network that the devices replace, and would refuse their mail between the steps.
func (p *plan) bulkDevices() func(directory.Change) bool {
	changed, together := 0, false
	for _, ch := range p.changes {
		switch {
		case ch.Action == directoryv1.Action_ACTION_UNCHANGED:
		case ch.Key().Kind == directory.KindDevice:
			changed++
		case ch.Before.GetVirtualServer() != nil:
			together = true
		}
	}
	passing := directory.DevicesPassingAddresses(p.changes)
	return func(ch directory.Change) bool {
		isExcess := changed > changesAtOnce && !together || ch.Action == directoryv1.Action_ACTION_UNCHANGED
		return ch.Key().Kind == directory.KindDevice && isExcess && !passing[ch.Key().Name]
	}
}

// sortByName sorts indexes of changes by the names of their objects.
func (p *plan) sortByName(indexes []int) {
	names := make([]string, len(p.changes))
	for _, i := range indexes {
		names[i] = p.changes[i].Key().Name
	}
	slices.SortFunc(indexes, func(a, b int) int { return strings.Compare(names[a], names[b]) })
}

// inPairs makes changes in one transaction for each set that passes addresses among itself,
// which is mostly two.
func (d *Directory) inPairs(ctx context.Context, p *plan, indexes []int) (revision int64, err error) {
	left := make(map[string]int, len(indexes))
	for _, i := range indexes {
		left[p.changes[i].Key().Name] = i
	}
	var gather func(set []int, name string) []int
	gather = func(set []int, name string) []int {
		i, ok := left[name]
		if !ok {
			return set
		}
		delete(left, name)
		for _, a := range slices.Concat(p.changes[i].Before.GetRecipient().GetAddresses(), p.changes[i].After.GetRecipient().GetAddresses()) {
			set = gather(gather(set, p.owner(p.keys.Address(a))), p.claims[p.keys.Address(a)])
		}
		return append(set, i)
	}
	for _, i := range indexes {
		r, err := d.atOnce(ctx, p, gather(nil, p.changes[i].Key().Name))
		if err != nil {
			return 0, err
		}
		revision = max(revision, r)
	}
	return revision, nil
}

// movesAddress says whether a change takes an address from another recipient, or leaves one to it.
func (p *plan) movesAddress(ch directory.Change) bool {
	name := ch.Key().Name
	return slices.ContainsFunc(ch.Before.GetRecipient().GetAddresses(), func(a string) bool { return p.claimed(p.keys.Address(a), name) }) ||
		slices.ContainsFunc(ch.After.GetRecipient().GetAddresses(), func(a string) bool {
			owner := p.owner(p.keys.Address(a))
			return owner != "" && owner != name
		})
}
