package etcd

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/google/uuid"
	mvccpb "go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/protobuf/proto"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// maxAttempts bounds how often a change is planned anew because somebody else
// was faster. Each loss means that another change went through.
const maxAttempts = 20

// changesAtOnce is how many changes are made in each of several transactions, if etcd takes so many.
const changesAtOnce = 500

// Apply creates and changes objects, all or none, and returns one Change for
// each in the same order, and the revision that has them all. With dryRun it
// only says what would happen.
//
// An object whose metadata has a revision is changed only if that is still the
// current one (ErrConflict). ErrInvalid lists every broken rule, ErrUnavailable
// means that etcd did not answer; the change may then have been made or not,
// and applying it again is safe.
//
// More objects than etcd takes in one transaction (--max-txn-ops,
// --max-request-bytes) are applied in several only if mailboxes and contacts that
// have nothing to do with each other make up the excess: configuration first, then
// these, then the rest, each step valid by itself. An error in between leaves the steps before
// it done; applying the same again completes it.
func (d *Directory) Apply(ctx context.Context, objs []*directoryv1.Object, dryRun bool) (changes []directory.Change, revision int64, warnings []directory.Problem, err error) {
	return d.apply(ctx, objs, dryRun, &record{}, d.commit)
}

func (d *Directory) apply(ctx context.Context, objs []*directoryv1.Object, dryRun bool, r *record, commit func(context.Context, *plan) (int64, error)) (changes []directory.Change, revision int64, warnings []directory.Problem, err error) {
	if err := directory.CheckRequest(objs); err != nil {
		return nil, 0, nil, err
	}
	earlier := map[directory.Key]directory.Change{}
	for range maxAttempts {
		p, err := d.plan(ctx, objs)
		if err != nil {
			return nil, 0, nil, err
		}
		p.recall(earlier)
		p.warnings = append(p.warnings, directory.Strays(objs)...)
		if dryRun || !p.isChanged() {
			return p.changes, p.revision, p.warnings, nil
		}
		revision, err := d.logged(ctx, r, p, func() (int64, error) { return commit(ctx, p) })
		if errors.Is(err, errLostRace) {
			p.remember(earlier)
			continue
		}
		return p.changes, revision, p.warnings, err
	}
	return nil, 0, nil, fmt.Errorf("%w: gave up after %d attempts", directory.ErrConflict, maxAttempts)
}

// errLostRace: something the plan depends on has changed since.
var errLostRace = errors.New("lost the race")

// commit makes the changes of the plan and fills in their revisions.
func (d *Directory) commit(ctx context.Context, p *plan) (int64, error) {
	all := make([]int, len(p.changes))
	for i := range all {
		all[i] = i
	}
	if len(all) <= embedMaxTxnOps { // to try it with a million would take gigabytes
		revision, err := d.atOnce(ctx, p, all)
		if !errors.Is(err, errTooLarge) {
			return revision, err
		}
	}
	return d.commitSplit(ctx, p)
}

// atOnce makes some changes of the plan in one transaction.
func (d *Directory) atOnce(ctx context.Context, p *plan, indexes []int) (int64, error) {
	t := p.newTransaction()
	for _, i := range indexes {
		if err := t.add(i); err != nil {
			return 0, err
		}
	}
	return d.run(ctx, t)
}

// inSteps makes some changes of the plan in order, as many at once as etcd takes.
func (d *Directory) inSteps(ctx context.Context, p *plan, indexes []int) (revision int64, err error) {
	for size := changesAtOnce; len(indexes) > 0; {
		n := min(size, len(indexes))
		r, err := d.atOnce(ctx, p, indexes[:n])
		if errors.Is(err, errTooLarge) && n > 1 {
			size = n / 2
			continue
		}
		if err != nil {
			return 0, err
		}
		revision, indexes = max(revision, r), indexes[n:]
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
	cmps, ops := t.parts()
	resp, err := d.txn(ctx, cmps, ops)
	if err != nil {
		return 0, err
	}
	if !resp.Succeeded {
		return 0, errLostRace
	}
	for _, i := range t.changes {
		t.plan.changes[i] = t.plan.changes[i].At(resp.Header.Revision)
	}
	if t.record != nil {
		t.record.written(t)
	}
	t.written(resp.Header.Revision)
	return resp.Header.Revision, nil
}

func (d *Directory) commitSplit(ctx context.Context, p *plan) (int64, error) {
	var config, alone, rest []int
	for i, ch := range p.changes {
		switch {
		case ch.After.GetRecipient() == nil:
			config = append(config, i)
		case p.isAlone(ch):
			alone = append(alone, i)
		default:
			rest = append(rest, i)
		}
	}
	if len(alone) == 0 {
		return 0, errTooLarge
	}
	first, err := d.atOnce(ctx, p, config)
	if err != nil {
		return 0, err
	}
	second, err := d.inSteps(ctx, p, alone)
	if err != nil {
		return 0, err
	}
	last, err := d.atOnce(ctx, p, rest)
	return max(first, second, last), err
}

// isAlone says whether the change is to a mailbox or contact and takes no address from
// another recipient, so that it matters to nobody when it comes earlier than its neighbours.
func (p *plan) isAlone(ch directory.Change) bool {
	before, after := ch.Before.GetRecipient(), ch.After.GetRecipient()
	name := ch.After.GetMetadata().GetName()
	return before.GetGroup() == nil && after.GetGroup() == nil &&
		!slices.ContainsFunc(before.GetAddresses(), func(a string) bool { return p.claimed(p.keys.address(a), name) }) &&
		!slices.ContainsFunc(after.GetAddresses(), func(a string) bool {
			owner := p.owner(p.keys.address(a))
			return owner != "" && owner != name
		})
}

// unmoved requires that nothing below a prefix was written since the plan was made: etcd
// compares each key of the range, and with none a key that was never written.
func (t *transaction) unmoved(prefix string) clientv3.Cmp {
	return clientv3.Compare(clientv3.ModRevision(prefix), "<", t.revision+1).WithPrefix()
}

// plan is a set of changes that was valid at one revision, and the
// transactions that make them if nothing they depend on has changed since.
type plan struct {
	*state
	keys       keyspace
	changes    []directory.Change
	recipients map[string]*directoryv1.Object // before: those to be changed, groups, members
	guards     map[string]*mvccpb.KeyValue    // address and GUID guards that exist
	claims     map[string]string              // address guards that the changes want, by whom
	warnings   []directory.Problem
	record     *record
}

// plan reads what the objects depend on, merges and validates.
func (d *Directory) plan(ctx context.Context, want []*directoryv1.Object) (*plan, error) {
	s, err := d.readState(ctx)
	if err != nil {
		return nil, err
	}
	p := &plan{
		state: s, keys: d.keys,
		recipients: map[string]*directoryv1.Object{}, claims: map[string]string{},
	}
	if err := d.readRecipients(ctx, p, want); err != nil {
		return nil, err
	}
	if p.guards, err = d.getAll(ctx, p.guardKeys(want), s.revision); err != nil {
		return nil, err
	}
	for _, o := range want {
		if s.identity == "" && o.GetMetadata().GetRevision() != 0 {
			o = proto.CloneOf(o)
			o.Metadata.Revision = 0 // of another directory: this one has had no change
		}
		change, err := directory.Merge(o, p.current(directory.KeyOf(o)))
		if err != nil {
			return nil, err
		}
		p.changes = append(p.changes, change)
		for _, a := range o.GetRecipient().GetAddresses() {
			p.claims[p.keys.address(a)] = directory.KeyOf(o).Name
		}
	}
	directory.NumberAdded(p.changes, p.config)
	return p, d.validate(ctx, p)
}

func (p *plan) current(key directory.Key) *directoryv1.Object {
	if key.Kind == directory.KindRecipient {
		return p.recipients[key.Name]
	}
	return p.config[key]
}

// readRecipients fills in the recipients that matter: those to be changed, when
// groups are among them all groups, for loops, and the members, and when
// configuration is among them those that connectors name.
func (d *Directory) readRecipients(ctx context.Context, p *plan, want []*directoryv1.Object) error {
	names := map[string]bool{}
	grouping, configuring := false, false
	for _, o := range want {
		if directory.KindOf(o) != directory.KindRecipient {
			d.addSenders(names, o)
			configuring = true
			continue
		}
		names[d.keys.object(directory.KeyOf(o))] = true
		if g := o.GetRecipient().GetGroup(); g != nil {
			grouping = true
			for _, m := range g.GetMembers() {
				names[d.keys.object(directory.Key{Kind: directory.KindRecipient, Name: m})] = true
			}
		}
	}
	if configuring {
		for _, o := range p.config {
			d.addSenders(names, o)
		}
	}
	if grouping {
		groups, err := d.readGroups(ctx, p.revision)
		if err != nil {
			return err
		}
		p.recipients = groups
	}
	return d.addRecipients(ctx, p, names)
}

// addRecipients reads those of the given keys that exist.
func (d *Directory) addRecipients(ctx context.Context, p *plan, names map[string]bool) error {
	kvs, err := d.getAll(ctx, names, p.revision)
	if err != nil {
		return err
	}
	for _, kv := range kvs {
		o, err := fromKV(kv)
		if err != nil {
			return err
		}
		p.recipients[directory.KeyOf(o).Name] = o
	}
	return nil
}

func (d *Directory) addSenders(names map[string]bool, o *directoryv1.Object) {
	for _, name := range directory.SendersNamed(o) {
		names[d.keys.object(directory.Key{Kind: directory.KindRecipient, Name: name})] = true
	}
}

func (p *plan) guardKeys(want []*directoryv1.Object) map[string]bool {
	keys := map[string]bool{}
	var config map[directory.Key]*directoryv1.Object // as it will be, if it changes
	for _, o := range want {
		if key := directory.KeyOf(o); key.Kind != directory.KindRecipient {
			if config == nil {
				config = maps.Clone(p.config)
			}
			config[key] = o
		}
		for _, a := range o.GetRecipient().GetAddresses() {
			keys[p.keys.address(a)] = true
		}
		if g, err := directory.ParseGUID(o.GetMetadata().GetGuid()); err == nil {
			keys[p.keys.guid(g.String())] = true
		}
	}
	if a := directory.PostmasterOf(slices.Collect(maps.Values(config))); a != "" {
		// Whether somebody has it, or gets what nobody has.
		keys[p.keys.address(a)], keys[p.keys.address(directory.CatchAll(a[strings.LastIndexByte(a, '@')+1:]))] = true, true
	}
	return keys
}

func (d *Directory) validate(ctx context.Context, p *plan) (err error) {
	p.warnings, err = directory.Stored{
		Config: p.config, Recipients: p.recipients,
		AddressOwner: func(a string) string { return p.owner(p.keys.address(a)) },
		GUIDOwner:    func(g string) string { return p.owner(p.keys.guid(g)) },
		Spelling:     func(name string) string { return d.Spelling(ctx, directory.KindRecipient, name) },
	}.Validate(p.changes)
	return err
}

func (p *plan) owner(guard string) string {
	if kv, ok := p.guards[guard]; ok {
		return string(kv.Value)
	}
	return ""
}

// isChanged says whether anything is to be written.
func (p *plan) isChanged() bool {
	return slices.ContainsFunc(p.changes, func(ch directory.Change) bool {
		return ch.Action != directoryv1.Action_ACTION_UNCHANGED
	})
}

// remember keeps the changes of an attempt that was made in several
// transactions and lost the race after the first: done, they look unchanged to
// the next attempt. recall puts them back.
func (p *plan) remember(earlier map[directory.Key]directory.Change) {
	for _, ch := range p.changes {
		if ch.After.GetMetadata().GetRevision() > p.revision {
			earlier[directory.KeyOf(ch.After)] = ch
		}
	}
}

func (p *plan) recall(earlier map[directory.Key]directory.Change) {
	for i, ch := range p.changes {
		if e, ok := earlier[directory.KeyOf(ch.After)]; ok && ch.Action == directoryv1.Action_ACTION_UNCHANGED {
			p.changes[i] = e
		}
	}
}

// unchanged compares a key with the revision at which it was read; 0 stands for
// a key that did not exist, as it does in etcd.
func unchanged(key string, revision int64) clientv3.Cmp {
	return clientv3.Compare(clientv3.ModRevision(key), "=", revision)
}

// transaction is an etcd transaction being built. Compares and operations are keyed by etcd
// key, because etcd accepts each key once.
type transaction struct {
	*plan
	ifs     map[string]clientv3.Cmp
	thens   map[string]clientv3.Op
	changes []int // indexes into plan.changes
}

func (p *plan) newTransaction() *transaction {
	t := &transaction{plan: p, ifs: map[string]clientv3.Cmp{}, thens: map[string]clientv3.Op{}}
	if p.identity == "" {
		t.require(p.keys.identity(), 0)
		t.put(p.keys.identity(), uuid.NewString())
	}
	return t
}

// written makes later transactions of the plan expect what this one wrote.
func (t *transaction) written(revision int64) {
	if _, ok := t.thens[t.keys.identity()]; ok {
		t.identity = "set"
	}
	if _, ok := t.thens[t.keys.configTouched()]; ok {
		t.configTouched = revision
	}
	if _, ok := t.thens[t.keys.groupsTouched()]; ok {
		t.groupsTouched = revision
	}
}

func (t *transaction) require(key string, revision int64) { t.ifs[key] = unchanged(key, revision) }
func (t *transaction) put(key, value string)              { t.thens[key] = clientv3.OpPut(key, value) }
func (t *transaction) remove(key string)                  { t.thens[key] = clientv3.OpDelete(key) }

// parts are the compares and operations in key order, so that a transaction is
// the same however it was built.
func (t *transaction) parts() (cmps []clientv3.Cmp, ops []clientv3.Op) {
	for _, k := range slices.Sorted(maps.Keys(t.ifs)) {
		cmps = append(cmps, t.ifs[k])
	}
	for _, k := range slices.Sorted(maps.Keys(t.thens)) {
		ops = append(ops, t.thens[k])
	}
	return cmps, ops
}

func (t *transaction) add(i int) error {
	ch := t.plan.changes[i]
	t.changes = append(t.changes, i)
	if ch.Action == directoryv1.Action_ACTION_UNCHANGED {
		return nil
	}
	if ch.After == nil {
		t.delete(ch.Before)
		return nil
	}
	key := directory.KeyOf(ch.After)
	value, err := marshal(ch.After)
	if err != nil {
		return err
	}
	path := t.keys.object(key)
	t.require(path, ch.Before.GetMetadata().GetRevision())
	t.put(path, value)
	t.put(t.keys.touched(), "")
	if was, is := ch.Before.GetMetadata().GetGuid(), ch.After.GetMetadata().GetGuid(); was != is {
		if ch.Before != nil {
			t.removeGUID(was, key)
		}
		guard := t.keys.guid(is)
		t.require(guard, t.revisionOf(guard))
		t.put(guard, key.String())
	}
	if key.Kind == directory.KindServer && ch.Before == nil {
		t.remove(t.keys.deleted(key.Name))
	}
	if key.Kind != directory.KindRecipient {
		t.require(t.keys.configTouched(), t.configTouched)
		t.put(t.keys.configTouched(), key.String())
		for _, name := range directory.SendersNamed(ch.After) {
			t.exists(directory.Key{Kind: directory.KindRecipient, Name: name})
		}
		return nil
	}
	t.recipient(key.Name, ch.Before.GetRecipient(), ch.After.GetRecipient())
	return nil
}

// recipient updates the guard keys of a recipient; before or after may be nil.
func (t *transaction) recipient(name string, before, after *directoryv1.Recipient) {
	for _, a := range before.GetAddresses() {
		// Whoever takes the address over in the same change writes the guard.
		if guard := t.keys.address(a); !directory.HasAddress(after, a) && !t.claimed(guard, name) {
			t.remove(guard)
		}
	}
	for _, a := range after.GetAddresses() {
		guard := t.keys.address(a)
		if t.owner(guard) == name {
			continue
		}
		t.require(guard, t.revisionOf(guard))
		t.put(guard, name)
	}
	t.home(name, before.GetMailbox().GetHomeServer(), after.GetMailbox().GetHomeServer())
	wasGroup, isGroup := before.GetGroup() != nil, after.GetGroup() != nil
	if wasGroup || isGroup {
		t.touchGroups()
	}
	if isGroup && !wasGroup {
		t.put(t.keys.group(name), "")
	} else if wasGroup && !isGroup {
		t.remove(t.keys.group(name))
	}
}

// revisionOf is that of a guard when the plan was made; 0: there was none.
func (t *transaction) revisionOf(guard string) int64 {
	if kv, ok := t.guards[guard]; ok {
		return kv.ModRevision
	}
	return 0
}

// claimed says whether another object in the plan takes over the guard key.
func (p *plan) claimed(guard, from string) bool {
	by, ok := p.claims[guard]
	return ok && by != from
}

func (t *transaction) touchGroups() {
	t.require(t.keys.groupsTouched(), t.groupsTouched)
	t.put(t.keys.groupsTouched(), "")
}

// home keeps the list of mailboxes by server, and makes sure that the server is
// still there when the mailbox arrives.
func (t *transaction) home(name, before, after string) {
	if before == after {
		return
	}
	if before != "" {
		t.remove(t.keys.home(before, name))
	}
	if after == "" {
		return
	}
	t.put(t.keys.home(after, name), "")
	server := directory.Key{Kind: directory.KindServer, Name: after}
	if _, exists := t.config[server]; exists {
		t.exists(server)
	}
}

// exists requires that an object which was found is still there. Objects that the plan
// creates need no check.
func (t *transaction) exists(key directory.Key) {
	path := t.keys.object(key)
	if _, stricter := t.ifs[path]; !stricter && t.current(key) != nil {
		t.ifs[path] = clientv3.Compare(clientv3.CreateRevision(path), ">", 0)
	}
}
