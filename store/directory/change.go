package directory

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/google/uuid"
	"google.golang.org/protobuf/proto"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// Action is what a change does to an object.
type Action = directoryv1.Action

// Change is one object before and after; Before is nil for a new object, After
// for a deleted one.
type Change struct {
	Action        Action
	Before, After *directoryv1.Object
	// Conflicts are the earlier changes that this one takes back.
	Conflicts []*directoryv1.Conflict
	// Secrets is the result of [Change.SecretChanges] from the time before the objects lost their secrets.
	Secrets []*directoryv1.SecretChange
}

func changeOf(before, after *directoryv1.Object) Change {
	switch {
	case before == nil:
		return Change{Action: directoryv1.Action_ACTION_CREATED, After: after}
	case after == nil:
		return Change{Action: directoryv1.Action_ACTION_DELETED, Before: before}
	case proto.Equal(before, after):
		return Change{Action: directoryv1.Action_ACTION_UNCHANGED, Before: before, After: before}
	}
	return Change{Action: directoryv1.Action_ACTION_CHANGED, Before: before, After: after}
}

// Key names the object.
func (ch Change) Key() Key {
	if ch.After == nil {
		return KeyOf(ch.Before)
	}
	return KeyOf(ch.After)
}

// At sets the revision that etcd gave to the change.
func (ch Change) At(revision int64) Change {
	if ch.Action != directoryv1.Action_ACTION_UNCHANGED && ch.After != nil {
		ch.After = proto.CloneOf(ch.After)
		ch.After.Metadata.Revision = revision
	}
	return ch
}

// CheckRequest refuses objects that cannot be merged with what is stored.
func CheckRequest(objs []*directoryv1.Object) error {
	c := newChecker(nil)
	seen := make(map[Key]bool, len(objs))
	for _, o := range objs {
		c.at = KeyOf(o)
		if c.at.Kind == "" {
			c.failf("spec", "is missing; write the spec of the kind")
		}
		c.metadata(o)
		if seen[c.at] {
			c.failf("name", "occurs twice; remove one of the two")
		}
		seen[c.at] = true
	}
	return Invalid(c.sorted())
}

// Merge makes the object that shall be stored out of the one that was asked for
// and the one that is there (or nil). It fails with ErrConflict when the asker
// has seen another revision than the current one and wants something else than is there.
func Merge(want, current *directoryv1.Object) (Change, error) {
	next := proto.CloneOf(KeepingSecurity(want, current))
	if next.Metadata == nil {
		next.Metadata = &directoryv1.Metadata{}
	}
	keepProvenance(next, current)
	if org, has := next.GetOrganization(), current.GetOrganization(); org != nil && has != nil {
		org.ProtectChanges = cmp.Or(org.ProtectChanges, has.ProtectChanges) // an outdated file must not switch off what stops it
		org.DistrustOwnAddress = cmp.Or(org.DistrustOwnAddress, has.DistrustOwnAddress)
		org.Forwarding = cmp.Or(org.Forwarding, has.Forwarding)
		if !org.GetForwarding() {
			org.Forwarding = nil // Nothing else removes the field, and an older version makes no backup of a field that it does not know.
		}
	}
	if err := keepKey(next, current); err != nil {
		return Change{}, err
	}
	if err := mergeAPIKeys(next, current); err != nil {
		return Change{}, err
	}
	return merge(next, current)
}

// MergeUnseen is [Merge] for a forecast, which leaves it to the real change to find a conflict.
func MergeUnseen(want, current *directoryv1.Object) (Change, error) {
	ch, err := Merge(want, current)
	if errors.Is(err, ErrConflict) {
		want = proto.CloneOf(want)
		want.Metadata.Revision = 0
		return Merge(want, current)
	}
	return ch, err
}

// merge completes next.
func merge(next, current *directoryv1.Object) (Change, error) {
	meta := next.Metadata
	key := KeyOf(next)
	meta.Kind = key.Kind
	if err := refuseSecretFile(next); err != nil {
		return Change{}, err
	}
	var conflict error
	if seen, has := meta.GetRevision(), current.GetMetadata().GetRevision(); seen != 0 && seen != has {
		conflict = fmt.Errorf("%s: %w (revision %d was read, %d is current)", key, ErrConflict, seen, has)
	}
	meta.Revision = current.GetMetadata().GetRevision()
	if current != nil || next.GetVirtualServer() == nil {
		meta.Added = current.GetMetadata().GetAdded()
	}
	if err := mergeGUID(meta, current); err != nil {
		return Change{}, cmp.Or(conflict, err)
	}
	if a := next.GetAccount(); a != nil {
		if err := mergePassword(a, current.GetAccount()); err != nil {
			return Change{}, Invalid([]Problem{{key.Kind, key.Name, "password", err.Error() + "; choose another"}})
		}
	}
	if u := next.GetConsoleUser(); u != nil {
		if err := mergeConsolePassword(key, u, current.GetConsoleUser()); err != nil {
			return Change{}, err
		}
	}
	if err := completeKey(next.GetDkimKey(), current.GetDkimKey()); err != nil {
		return Change{}, Invalid([]Problem{{key.Kind, key.Name, "privateKey", err.Error()}})
	}
	completeSRS(next.GetSrs(), current.GetSrs())
	completeRelay(next.GetVirtualServer())
	ch := changeOf(current, next)
	if conflict != nil && ch.Action != directoryv1.Action_ACTION_UNCHANGED {
		return Change{}, conflict
	}
	return ch, nil
}

// NumberAdded numbers the virtual servers that changes add to those of a configuration, so that
// it stays known who came first. In one without any the numbers of a file hold.
func NumberAdded(changes []Change, config map[Key]*directoryv1.Object) {
	next := int64(0)
	for _, o := range config {
		if o.GetVirtualServer() != nil {
			next = max(next, o.GetMetadata().GetAdded()+1)
		}
	}
	for _, ch := range changes {
		if ch.Before == nil && ch.After.GetVirtualServer() != nil && next > 0 {
			ch.After.Metadata.Added = next
		}
	}
}

// Replace is Merge for a backup: what it says holds whatever has changed since, and so do
// its GUID, to which mail in queues and link state refer, and its age.
func Replace(want, current *directoryv1.Object) (Change, error) {
	o := proto.CloneOf(want)
	guid := o.GetMetadata().GetGuid()
	o.Metadata.Guid = ""
	o.Metadata.Revision = 0
	ch, err := merge(o, current)
	if err != nil {
		return ch, err
	}
	has := ch.After.GetMetadata()
	meta := &directoryv1.Metadata{Kind: KindOf(o), Name: has.GetName(), Guid: cmp.Or(guid, has.GetGuid())}
	if err := mergeGUID(meta, nil); err != nil {
		return Change{}, err
	}
	if added := want.GetMetadata().GetAdded(); meta.GetGuid() != has.GetGuid() || added != has.GetAdded() {
		ch.After = proto.CloneOf(ch.After)
		ch.After.Metadata.Guid = meta.GetGuid()
		ch.After.Metadata.Added = added
		if current != nil {
			ch.Action = directoryv1.Action_ACTION_CHANGED
		}
	}
	return ch, nil
}

func mergeGUID(meta *directoryv1.Metadata, current *directoryv1.Object) error {
	if meta.GetGuid() != "" {
		g, err := ParseGUID(meta.GetGuid())
		if err != nil {
			return Invalid([]Problem{{meta.GetKind(), meta.GetName(), "guid", err.Error() + "; leave it out to get one"}})
		}
		meta.Guid = g.String()
	}
	switch has := current.GetMetadata().GetGuid(); {
	case current == nil && meta.GetGuid() == "":
		meta.Guid = uuid.NewString()
	case current == nil || meta.GetGuid() == has:
	case meta.GetGuid() == "":
		meta.Guid = has
	default:
		return Invalid([]Problem{{
			meta.GetKind(), meta.GetName(), "guid",
			fmt.Sprintf("is %s and never changes; leave it out, or delete the object first", has),
		}})
	}
	return nil
}

// mergePassword replaces a password by keys. The same password keeps the keys,
// so that applying a file again changes nothing; no password at all keeps them too.
func mergePassword(a, current *directoryv1.Account) error {
	password := a.GetPassword()
	a.Password = ""
	switch {
	case password == "" && a.GetKeys() == nil:
		a.Keys = current.GetKeys()
	case password == "":
	case current.GetKeys() != nil && VerifyPassword(current.GetKeys(), password):
		a.Keys = current.GetKeys()
	default:
		keys, err := HashPassword(password)
		if err != nil {
			return err
		}
		a.Keys = keys
	}
	return nil
}

// Stored is what changes are checked against.
type Stored struct {
	Config map[Key]*directoryv1.Object // everything but recipients
	// Recipients that the changes touch or name, by name: the whole organisation
	// may have a million.
	Recipients map[string]*directoryv1.Object
	// AddressOwner names the recipient that has an address, GUIDOwner the object
	// that has a GUID, as "Kind/name"; "": nobody.
	AddressOwner, GUIDOwner func(string) string
	// Spelling, if it is set, finds the name of a recipient in any letter case; "": there is none.
	Spelling func(recipient string) string
}

// Validate checks the organisation as it would be after the changes. The stored
// configuration is not judged again when only recipients change, so that a rule of
// a newer version does not stop daily work. It leaves out the warnings that the
// stored configuration has too.
func (s Stored) Validate(changes []Change) (warnings []Problem, err error) {
	config := maps.Clone(s.Config)
	after := maps.Clone(s.Recipients)
	var list, all []*directoryv1.Object
	configChanges := false
	gone := map[Key][]Key{} // by whom it is used
	for _, ch := range changes {
		key := ch.Key()
		if ch.After == nil {
			gone[key] = nil
			if key.Kind == KindRecipient {
				after[key.Name] = nil
			} else {
				delete(config, key)
				configChanges = true
			}
			continue
		}
		if key.Kind == KindRecipient {
			list = append(list, ch.After)
			after[key.Name] = ch.After
			continue
		}
		configChanges = configChanges || ch.Action != directoryv1.Action_ACTION_UNCHANGED
		config[key] = ch.After
	}
	if err := stillUsed(gone, config, after); err != nil {
		return nil, err
	}
	for _, k := range slices.SortedFunc(maps.Keys(config), compareKeys) {
		all = append(all, config[k])
	}
	c := newChecker(all)
	c.find = func(name string) (*directoryv1.Recipient, bool) {
		o := after[name]
		return o.GetRecipient(), o != nil
	}
	c.spelling = s.Spelling
	c.identities(append(all, list...))
	if configChanges {
		c.configuration()
		c.exposure(changes)
	}
	c.recipients(list, c.find)
	c.addresses(list)
	c.warnings = append(c.warnings, newFalsePatterns(changes)...)
	s.owners(c, changes, after)
	if a := PostmasterOf(all); a != "" && slices.ContainsFunc(changes, concernsPostmaster) {
		c.postmaster(a, s.AddressOwner(a) != "" || s.AddressOwner(catchAllOf(a)) != "" || slices.ContainsFunc(list, func(o *Object) bool {
			return HasAddress(o.GetRecipient(), a) || HasAddress(o.GetRecipient(), catchAllOf(a))
		}))
	}
	if !configChanges {
		return sortProblems(c.warnings), Invalid(c.sorted())
	}
	return c.newWarnings(s.Config), Invalid(c.sorted())
}

func concernsPostmaster(ch Change) bool {
	kind := ch.Key().Kind
	return ch.Action != directoryv1.Action_ACTION_UNCHANGED && (kind == KindOrganization || kind == KindRecipientPolicy)
}

// stillUsed refuses to delete what other objects name.
func stillUsed(gone map[Key][]Key, config map[Key]*directoryv1.Object, recipients map[string]*directoryv1.Object) error {
	if len(gone) == 0 {
		return nil
	}
	note := func(key Key, o *directoryv1.Object) {
		for _, used := range References(o) {
			if users, ok := gone[used]; ok && (len(users) == 0 || users[len(users)-1] != key) {
				gone[used] = append(users, key)
			}
		}
	}
	for key, o := range config {
		note(key, o)
	}
	for name, o := range recipients {
		if o != nil {
			note(Key{KindRecipient, name}, o)
		}
	}
	for _, key := range slices.SortedFunc(maps.Keys(gone), compareKeys) {
		slices.SortFunc(gone[key], compareKeys)
		if err := Unused(key, gone[key]); err != nil {
			return err
		}
	}
	return nil
}

// owners finds addresses and GUIDs that belong to objects outside of the changes, or to
// changed ones that keep them.
func (s Stored) owners(c *checker, changes []Change, after map[string]*directoryv1.Object) {
	for _, ch := range changes {
		if ch.After == nil {
			continue
		}
		c.at = ch.Key()
		for i, a := range ch.After.GetRecipient().GetAddresses() {
			owner := s.AddressOwner(a)
			if owner == "" || owner == c.at.Name {
				continue
			}
			if o, known := after[owner]; !known || HasAddress(o.GetRecipient(), a) {
				c.addressTaken(i, a, owner)
			}
		}
		if owner := s.GUIDOwner(ch.After.GetMetadata().GetGuid()); owner != "" && owner != c.at.String() && !takesOver(ch, changes) {
			c.failf("guid", "is that of %s; leave it out to get a new one", owner)
		}
	}
}

// Overlay gives the configuration as it would be after want was applied to
// current, without a directory: what new objects lack is filled in, and all is
// checked by the rules for changes ([Stored.Validate]). Recipients of both lists are left
// out. Nothing of the arguments is changed; unchanged objects are shared.
func Overlay(current, want []*directoryv1.Object) ([]*directoryv1.Object, error) {
	config := make(map[Key]*directoryv1.Object, len(current)+len(want))
	var changes []Change
	for _, o := range current {
		if KindOf(o) != KindRecipient {
			config[KeyOf(o)] = o
		}
	}
	for _, o := range PlaceConnectors(want, config, nil) {
		if KindOf(o) == KindRecipient {
			continue
		}
		if o.GetMetadata().GetRevision() != 0 { // nothing is stored, so no other change can be overwritten
			o = proto.CloneOf(o)
			o.Metadata.Revision = 0
		}
		current := config[KeyOf(o)]
		change, err := Merge(WithoutSecretFile(o, current != nil), current)
		if err != nil {
			return nil, err
		}
		changes = append(changes, change)
	}
	NumberAdded(changes, config)
	for _, ch := range changes {
		config[KeyOf(ch.After)] = ch.After
	}
	all := make([]*directoryv1.Object, 0, len(config))
	for _, k := range slices.SortedFunc(maps.Keys(config), compareKeys) {
		all = append(all, config[k])
	}
	c := newChecker(all)
	c.configuration()
	c.exposure(changes)
	c.identities(all)
	return all, Invalid(c.sorted())
}

// References are the objects that o names. A recipient's forwarding and target
// addresses are addresses, not references.
func References(o *directoryv1.Object) []Key {
	var keys []Key
	add := func(kind string, names ...string) {
		for _, n := range names {
			if n != "" {
				keys = append(keys, Key{kind, n})
			}
		}
	}
	schedule := func(name string) {
		if !isScheduleWord(name) {
			add(KindSchedule, name)
		}
	}
	if s := connectorOf(o); s != nil {
		add(KindServer, s.GetLocalBridgeheads()...)
		schedule(s.GetSchedule())
		schedule(s.GetOversizeSchedule())
		for _, w := range s.GetBridgeheadWeights() {
			add(KindServer, w.GetServer())
		}
		for _, b := range s.GetBridgeheadVirtualServers() {
			add(KindVirtualServer, b.GetVirtualServer())
		}
	}
	switch s := o.GetSpec().(type) {
	case *directoryv1.Object_Organization:
		add(KindRoutingGroup, s.Organization.GetSecondCopy().GetKeptIn()...)
	case *directoryv1.Object_RoutingGroup:
		add(KindRoutingGroup, s.RoutingGroup.GetSecondCopy().GetKeptIn()...)
	case *directoryv1.Object_Server:
		add(KindRoutingGroup, s.Server.GetRoutingGroup())
	case *directoryv1.Object_VirtualServer:
		add(KindServer, s.VirtualServer.GetServer())
		add(KindRoutingGroup, s.VirtualServer.GetRoutingGroup())
		add(KindMessageFilter, s.VirtualServer.GetFiltering().GetFilters()...)
		add(KindDirectorySource, s.VirtualServer.GetAuthentication().GetLdap().GetSource())
	case *directoryv1.Object_RoutingGroupConnector:
		r := s.RoutingGroupConnector
		add(KindRoutingGroup, r.GetSourceGroup(), r.GetTargetGroup())
		add(KindServer, r.GetRemoteBridgeheads()...)
	case *directoryv1.Object_SmtpConnector:
		add(KindRoutingGroup, s.SmtpConnector.GetRoutingGroup())
		add(KindAccount, s.SmtpConnector.GetTriggerAccounts()...)
		add(KindVirtualServer, s.SmtpConnector.GetDequeue().GetVirtualServer())
		schedule(s.SmtpConnector.GetDequeue().GetSchedule())
		for _, g := range s.SmtpConnector.GetConnectedGroups() {
			add(KindRoutingGroup, g.GetGroup())
		}
	case *directoryv1.Object_ForeignConnector:
		add(KindRoutingGroup, s.ForeignConnector.GetRoutingGroup())
	case *directoryv1.Object_Device:
		add(KindVirtualServer, s.Device.GetVirtualServers()...)
	case *directoryv1.Object_Channel:
		add(KindServer, s.Channel.GetServers()...)
	case *directoryv1.Object_SignIn:
		add(KindDirectorySource, s.SignIn.GetLdap().GetSource())
	case *directoryv1.Object_MailRule:
		add(KindServer, s.MailRule.GetServers()...)
	case *directoryv1.Object_Recipient:
		add(KindServer, s.Recipient.GetMailbox().GetHomeServer())
	case *directoryv1.Object_DirectorySource:
		add(KindServer, s.DirectorySource.GetServers()...)
		for _, rule := range s.DirectorySource.GetHomeServers() {
			add(KindServer, rule.GetServer())
		}
	}
	add(KindRecipient, RecipientsNamed(o)...)
	return keys
}

// Referrers are the objects among all that name key, sorted.
func Referrers(key Key, all map[Key]*directoryv1.Object) []Key {
	var keys []Key
	for k, o := range all {
		if k != key && slices.Contains(References(o), key) {
			keys = append(keys, k)
		}
	}
	slices.SortFunc(keys, compareKeys)
	return keys
}

func compareKeys(a, b Key) int {
	return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Name, b.Name))
}

// Unused is nil if users is empty, else an error that lists who still uses the object.
func Unused(key Key, users []Key) error {
	if len(users) == 0 {
		return nil
	}
	return Invalid([]Problem{{key.Kind, key.Name, "", "is still used by " + listed(users) + "; change or delete these first"}})
}

// listed names at most eight keys.
func listed(keys []Key) string {
	var names []string
	for i, k := range keys {
		if i == 8 {
			names = append(names, "and more")
			break
		}
		names = append(names, k.String())
	}
	return strings.Join(names, ", ")
}
