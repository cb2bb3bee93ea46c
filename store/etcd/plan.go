package etcd

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	mvccpb "go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/proto"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/etcd/protocol"
)

// plan is a set of changes that was valid at one revision, and the
// transactions that make them if nothing they depend on has changed since.
type plan struct {
	*state
	keys        protocol.Keys
	changes     []directory.Change
	recipients  map[string]*directoryv1.Object // before: those to be changed, groups, members
	guards      map[string]*mvccpb.KeyValue    // address and GUID guards that exist
	claims      map[string]string              // guards that a changed object had, by who has them afterwards
	warnings    []directory.Problem
	record      *record
	whole       bool  // recipients are all there are
	divisible   bool  // nobody was promised all or nothing
	readdresses bool  // it must not miss a recipient that is written meanwhile
	goesBack    bool  // it is an undo or a restore
	latest      int64 // revision of the last of its transactions

	removedAPIKeys map[string]string // the marks by their keys in etcd; nil until they are needed

	files        []*directoryv1.AppliedFile // see filesOf
	histories    map[string]*history        // by their keys in etcd
	allHistories bool                       // etcd has no others
	remembered   map[int]string             // the new histories, by the index of the change
	past         pastChanges
}

func (d *Directory) newPlan(ctx context.Context) (*plan, error) {
	s, err := d.readState(ctx)
	return &plan{state: s, keys: d.keys, recipients: map[string]*directoryv1.Object{}, claims: map[string]string{}, histories: map[string]*history{}}, err
}

// request is what somebody applies.
type request struct {
	want  []*directoryv1.Object
	label string
	prune bool
	// unwanted are deleted, if they are still as they were read.
	unwanted []*directoryv1.Object
}

// plan reads what the objects depend on, merges and validates.
func (d *Directory) plan(ctx context.Context, req request) (*plan, error) {
	p, err := d.newPlan(ctx)
	if err != nil {
		return nil, err
	}
	want := req.want
	if req.prune {
		err = d.readAllRecipients(ctx, p)
	} else {
		err = d.readRecipients(ctx, p, want)
	}
	var stale []directory.Change
	if err == nil && req.label != "" {
		want, stale, err = directory.Labelled(req.label, want, slices.AppendSeq(slices.Collect(maps.Values(p.config)), maps.Values(p.recipients)))
	}
	if err != nil {
		return nil, err
	}
	if stale, err = p.deletions(req, stale); err != nil {
		return nil, err
	}
	want = directory.PlaceConnectors(want, p.config, stale)
	author, _ := ctx.Value(directory.AuthorKey{}).(directory.Author)
	p.files = filesOf(author.Apply, req)
	p.changes = slices.Grow(p.changes, len(want))
	var warnings []directory.Problem
	for i, o := range want {
		// Before the first change, a revision is that of another directory. The revisions of files are checked by field.
		if o.GetMetadata().GetRevision() != 0 && (p.identity == "" || p.file(i) != nil) {
			o = proto.CloneOf(o)
			o.Metadata.Revision = 0
		}
		if former := directory.FormerSelf(o, p.config); former != nil && author.Apply.GetEdited() {
			created, deleted, err := directory.Rename(former, o, want)
			if err != nil {
				return nil, err
			}
			p.changes, stale = append(p.changes, created), append(stale, deleted)
			continue
		}
		change, ignored, err := d.merge(ctx, p, o, author.Apply.GetEdited())
		if err != nil {
			return nil, err
		}
		warnings = append(warnings, ignored...)
		if author.Apply.GetDetach() {
			change = directory.Detached(change)
		}
		p.changes = append(p.changes, change)
	}
	if err := d.keepsUnknown(ctx, p.changes); err != nil {
		return nil, err
	}
	directory.NumberAdded(p.changes, p.config)
	p.changes = append(p.changes, stale...)
	var conflicts []directory.Problem
	if author.Apply != nil && p.identity != "" {
		if conflicts, err = d.findConflicts(ctx, p, author.Apply, want); err != nil {
			return nil, err
		}
	}
	if err := d.address(ctx, p); err != nil {
		return nil, err
	}
	err = d.complete(ctx, p, want)
	p.warnings = slices.Concat(conflicts, warnings, p.warnings, directory.Reverted(p.changes), directory.KeptAPIKeys(p.changes))
	return p, err
}

// merge works out the change for one object of a request, and warns of the parts that it ignores.
// edited says that the author has read the stored object and changed it.
func (d *Directory) merge(ctx context.Context, p *plan, o *directory.Object, edited bool) (_ directory.Change, ignored []directory.Problem, err error) {
	o, revoked, err := d.withoutRevokedAPIKeys(ctx, p, o)
	if err != nil {
		return directory.Change{}, nil, err
	}
	key := directory.KeyOf(o)
	for _, k := range revoked {
		ignored = append(ignored, directory.NewProblem(key, "apiKeys",
			"the key %s was revoked and is left out; add a new key with `postroadctl api-keys`", k.GetName()))
	}
	change, err := directory.Merge(o, p.current(key))
	if err == nil && edited {
		err = cmp.Or(directory.CheckEditedAPIKeys(o, change.Before), directory.CheckEditedSecurity(o, change.Before))
	}
	return change, ignored, err
}

// deletions returns what a request deletes. stale are the deletions of the objects that have left its label.
func (p *plan) deletions(req request, stale []directory.Change) ([]directory.Change, error) {
	if !req.prune {
		stale = nil
	}
	for _, o := range req.unwanted {
		current := p.config[directory.KeyOf(o)]
		if current == nil || current.GetMetadata().GetRevision() != o.GetMetadata().GetRevision() {
			return nil, fmt.Errorf("%s: %w", directory.KeyOf(o), directory.ErrConflict)
		}
		stale = append(stale, directory.Change{Action: directoryv1.Action_ACTION_DELETED, Before: current})
	}
	return stale, nil
}

// address has the policies give their addresses: to all recipients if a policy is among the
// changes, even unchanged, so that applying it again completes what was cut off.
func (d *Directory) address(ctx context.Context, p *plan) (err error) {
	config := maps.Clone(p.config)
	policy := false
	for _, ch := range p.changes {
		if key := ch.Key(); key.Kind == directory.KindRecipientPolicy {
			config[key] = ch.After
			policy = true
		}
	}
	after := slices.Collect(maps.Values(config))
	templates := slices.ContainsFunc(slices.AppendSeq(slices.Clone(after), maps.Values(p.config)), directory.HasTemplates)
	owner := func(key string) string {
		var found map[string]*mvccpb.KeyValue
		if err == nil {
			found, err = d.getAll(ctx, map[string]bool{p.keys.Address(key): true}, p.revision)
		}
		return string(found[p.keys.Address(key)].GetValue())
	}
	if templates && (policy || len(p.changes) > changesAtOnce) {
		if err := d.readAllRecipients(ctx, p); err != nil {
			return err
		}
		owners := directory.Owners(p.recipients)
		owner = func(key string) string { return owners[key] }
	}
	var others map[string]*directoryv1.Object
	if p.readdresses = templates && policy; p.readdresses {
		others = p.recipients
	}
	p.changes = directory.NewAddressing(after).Apply(p.changes, others, owner)
	return err
}

// complete reads the guards that the changes need, and validates. Only the GUIDs of written
// objects can be taken: all others are their own or drawn anew.
func (d *Directory) complete(ctx context.Context, p *plan, written []*directoryv1.Object) (err error) {
	var after []*directoryv1.Object
	for _, ch := range p.changes {
		if ch.After != nil {
			after = append(after, ch.After)
		}
	}
	p.noteClaims()
	if p.guards, err = d.getAll(ctx, p.guardKeys(after, written), p.revision); err != nil {
		return err
	}
	if err := d.hashedHomes(ctx, p); err != nil {
		return err
	}
	if problems, err := d.essentialDeletions(ctx, p); err != nil {
		return err
	} else if len(problems) > 0 {
		return directory.Invalid(problems)
	}
	return d.validate(ctx, p)
}

// noteClaims finds out who gets the addresses and GUIDs that changed objects had. Only these can
// change hands, so new objects alone need no memory for it.
func (p *plan) noteClaims() {
	had := map[string]bool{}
	for _, ch := range p.changes {
		if ch.Before != nil && ch.Before != ch.After {
			p.eachGuard(ch.Before, func(guard, _ string) { had[guard] = true })
		}
	}
	for _, ch := range p.changes {
		if ch.After != nil && len(had) > 0 {
			p.eachGuard(ch.After, func(guard, holder string) {
				if had[guard] {
					p.claims[guard] = holder
				}
			})
		}
	}
}

// eachGuard calls fn with the key and the value of the guards of an object's GUID and addresses.
func (p *plan) eachGuard(o *directoryv1.Object, fn func(guard, holder string)) {
	key := directory.KeyOf(o)
	fn(p.keys.GUID(o.GetMetadata().GetGuid()), key.String())
	for _, a := range o.GetRecipient().GetAddresses() {
		fn(p.keys.Address(a), key.Name)
	}
}

func (d *Directory) readAllRecipients(ctx context.Context, p *plan) error {
	if p.whole {
		return nil
	}
	p.whole = true
	_, err := d.Read(ctx, directory.KindRecipient, p.revision, func(page []*directoryv1.Object, _ int64) error {
		for _, o := range page {
			p.recipients[o.GetMetadata().GetName()] = o
		}
		return nil
	})
	return err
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
	names := make(map[string]bool, len(want))
	grouping, configuring := false, false
	for _, o := range want {
		d.addNamed(names, o)
		if directory.KindOf(o) != directory.KindRecipient {
			configuring = true
			continue
		}
		names[d.keys.Object(directory.KeyOf(o))] = true
		grouping = grouping || o.GetRecipient().GetGroup() != nil
	}
	if configuring {
		for _, o := range p.config {
			d.addNamed(names, o)
		}
	}
	if grouping {
		if err := d.addGroups(ctx, names, p.revision); err != nil {
			return err
		}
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
		o, err := protocol.FromKV(kv)
		if err != nil {
			return err
		}
		p.recipients[directory.KeyOf(o).Name] = o
	}
	return nil
}

func (d *Directory) addNamed(names map[string]bool, o *directoryv1.Object) {
	for _, name := range directory.RecipientsNamed(o) {
		names[d.keys.Object(directory.Key{Kind: directory.KindRecipient, Name: name})] = true
	}
}

func (p *plan) guardKeys(want, written []*directoryv1.Object) map[string]bool {
	keys := make(map[string]bool, len(want))
	var config map[directory.Key]*directoryv1.Object // as it will be, if it changes
	for _, o := range want {
		if key := directory.KeyOf(o); key.Kind != directory.KindRecipient {
			if config == nil {
				config = maps.Clone(p.config)
			}
			config[key] = o
		}
		for _, a := range o.GetRecipient().GetAddresses() {
			keys[p.keys.Address(a)] = true
		}
	}
	for _, o := range written {
		if g, err := directory.ParseGUID(o.GetMetadata().GetGuid()); err == nil {
			keys[p.keys.GUID(g.String())] = true
		}
	}
	if a := directory.PostmasterOf(slices.Collect(maps.Values(config))); a != "" {
		// Whether somebody has it, or gets what nobody has.
		keys[p.keys.Address(a)] = true
		keys[p.keys.Address(directory.CatchAll(a[strings.LastIndexByte(a, '@')+1:]))] = true
	}
	return keys
}

func (d *Directory) validate(ctx context.Context, p *plan) (err error) {
	p.warnings, err = directory.Stored{
		Config: p.config, Recipients: p.recipients,
		AddressOwner: func(a string) string { return p.owner(p.keys.Address(a)) },
		GUIDOwner:    func(g string) string { return p.owner(p.keys.GUID(g)) },
		Spelling: func(name string) string {
			right, _ := d.Spelling(ctx, directory.KindRecipient, name) // only a hint in a refusal
			return right
		},
	}.Validate(p.changes)
	return err
}

func (p *plan) owner(guard string) string { return string(p.guards[guard].GetValue()) }

// isChanged says whether anything is to be written.
func (p *plan) isChanged() bool {
	return slices.ContainsFunc(p.changes, func(ch directory.Change) bool {
		return ch.Action != directoryv1.Action_ACTION_UNCHANGED
	})
}

// with gives the changes, and those of an attempt that was made in several transactions and
// lost the race after the first: done, they are missing or look unchanged.
func (p *plan) with(done []directory.Change) []directory.Change {
	if len(done) == 0 {
		return p.changes
	}
	index := make(map[directory.Key]int, len(p.changes))
	for i, ch := range p.changes {
		index[ch.Key()] = i
	}
	for _, ch := range done {
		if i, ok := index[ch.Key()]; !ok {
			p.changes = append(p.changes, ch)
		} else if p.changes[i].Action == directoryv1.Action_ACTION_UNCHANGED {
			p.changes[i] = ch
		}
	}
	return p.changes
}
