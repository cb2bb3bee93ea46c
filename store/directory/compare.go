package directory

import (
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// Compare returns the changes that applying want would make, from the objects that a viewer can
// read. These have no secrets, so secrets are not compared. label may be empty.
func Compare(stored, want []*Object, label string, prune bool) (changes []Change, err error) {
	var stale []Change
	if err = CheckRequest(want); err == nil && label != "" {
		want, stale, err = Labelled(label, want, stored)
	}
	if err != nil {
		return nil, err
	}
	all := map[Key]*Object{}
	recipients := map[string]*Object{}
	hasPassword := map[Key]bool{}
	for _, o := range stored {
		all[KeyOf(o)] = o
		name := o.GetMetadata().GetName()
		if o.GetRecipient() != nil {
			recipients[name] = o
		} else if o.GetAccount() != nil || o.GetConsoleUser() != nil {
			hasPassword[KeyOf(o)] = true
		}
	}
	if !prune {
		stale = nil
	}
	for _, o := range PlaceConnectors(want, all, stale) {
		o = proto.CloneOf(o)
		o.Metadata.Revision = 0
		ch, err := Merge(o, all[KeyOf(o)])
		if err != nil {
			return nil, err
		}
		if passwordKeys(ch.After) != nil {
			hasPassword[KeyOf(o)] = true
		}
		HideSecrets(ch.After)
		changes = append(changes, changeOf(ch.Before, ch.After))
	}
	NumberAdded(changes, all)
	for _, ch := range stale {
		if kind := ch.Key().Kind; kind != KindDKIMKey && kind != KindSRS { // their hidden secrets protect them
			changes = append(changes, ch)
		}
	}
	owners := Owners(recipients)
	changes = NewAddressing(afterChanges(all, changes)).Apply(changes, recipients, func(key string) string { return owners[key] })
	if !slices.ContainsFunc(changes, func(ch Change) bool { return ch.Action != directoryv1.Action_ACTION_UNCHANGED }) {
		return changes, nil
	}
	c := check(afterChanges(all, changes), false)
	c.exposure(changes)
	return changes, Invalid(slices.DeleteFunc(c.sorted(), func(p Problem) bool {
		return p.Field == "password" && hasPassword[Key{p.Kind, p.Name}]
	}))
}

// afterChanges lists the objects as changes would leave them.
func afterChanges(before map[Key]*Object, changes []Change) (list []*Object) {
	after := maps.Clone(before)
	for _, ch := range changes {
		after[ch.Key()] = ch.After
	}
	for _, key := range slices.SortedFunc(maps.Keys(after), compareKeys) {
		if after[key] != nil {
			list = append(list, after[key])
		}
	}
	return list
}
