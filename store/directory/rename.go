package directory

import (
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// A routing group is renamed like any field is edited: the group is read, and sent back under another name with its GUID and
// its revision. Mail and link state know the group by that GUID alone. Older versions refuse such an object as a conflict.

// FormerSelf returns the stored routing group that o renames, or nil.
func FormerSelf(o *Object, stored map[Key]*Object) *Object {
	if o.GetRoutingGroup() == nil || o.GetMetadata().GetRevision() == 0 || stored[KeyOf(o)] != nil {
		return nil
	}
	for _, former := range stored {
		if sameGroup(former, o) {
			return former
		}
	}
	return nil
}

// Rename returns the two changes that put o in the place of its former self. The objects that name the group must change with
// them. request has all objects of the change.
func Rename(former, o *Object, request []*Object) (created, deleted Change, err error) {
	if slices.ContainsFunc(request, func(other *Object) bool { return KeyOf(other) == KeyOf(former) }) {
		return created, deleted, fmt.Errorf("%s: %w (one change cannot both rename and write it; make two changes)", KeyOf(former), ErrConflict)
	}
	if seen, has := o.GetMetadata().GetRevision(), former.GetMetadata().GetRevision(); seen != has {
		return created, deleted, fmt.Errorf("%s: %w (revision %d was read, %d is current)", KeyOf(former), ErrConflict, seen, has)
	}
	o = proto.CloneOf(o)
	o.Metadata.Revision = 0
	created, err = Merge(o, nil)
	return created, Change{Action: directoryv1.Action_ACTION_DELETED, Before: former}, err
}

// IsRenamed reports whether a change deletes a routing group that another of the changes creates under a new name.
func IsRenamed(ch Change, changes []Change) bool {
	return ch.After == nil && slices.ContainsFunc(changes, func(other Change) bool { return other.Before == nil && sameGroup(ch.Before, other.After) })
}

// takesOver reports whether a change creates a routing group with the GUID of one that another of the changes deletes.
func takesOver(ch Change, changes []Change) bool {
	return ch.Before == nil && slices.ContainsFunc(changes, func(other Change) bool { return other.After == nil && sameGroup(other.Before, ch.After) })
}

func sameGroup(a, b *Object) bool {
	guid := a.GetMetadata().GetGuid()
	return a.GetRoutingGroup() != nil && b.GetRoutingGroup() != nil && guid != "" && guid == b.GetMetadata().GetGuid()
}
