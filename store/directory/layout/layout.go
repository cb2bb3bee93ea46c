package layout

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// Kinds are the kinds of objects that a Layout needs: those that can name a server or a routing
// group, except for recipients, which may be millions, and those that name a server's files.
func Kinds() []string {
	return []string{
		directory.KindOrganization, directory.KindRoutingGroup, directory.KindServer, directory.KindVirtualServer,
		directory.KindRoutingGroupConnector, directory.KindSMTPConnector, directory.KindForeignConnector,
		directory.KindMailRule, directory.KindDirectorySource, directory.KindChannel, directory.KindDevice,
		directory.KindWebhook, directory.KindSignIn,
	}
}

// Layout is all objects of [Kinds].
type Layout []*directory.Object

// Edit is a planned change. Put is applied first, in one transaction. Then the objects of Delete
// are deleted in their order.
type Edit struct {
	Put, Delete []*directory.Object
	// Notes are sentences that tell the administrator what was decided for them, or is left to do.
	Notes []string
	// Warnings name harm that the administrator can avert before the edit is made.
	Warnings []string
}

func (e *Edit) warnf(format string, args ...any) {
	e.Warnings = append(e.Warnings, fmt.Sprintf(format, args...))
}

func (e *Edit) notef(format string, args ...any) {
	e.Notes = append(e.Notes, fmt.Sprintf(format, args...))
}

// change adds a copy of o to the edit, if alter changes that copy.
func (e *Edit) change(o *directory.Object, alter func(*directory.Object)) {
	next := proto.CloneOf(o)
	alter(next)
	if !proto.Equal(o, next) {
		e.Put = append(e.Put, next)
	}
}

// After returns the layout as it is once the edit has been made.
func (l Layout) After(e Edit) Layout {
	touched := map[directory.Key]bool{}
	for _, o := range slices.Concat(e.Put, e.Delete) {
		touched[directory.KeyOf(o)] = true
	}
	renamed := Layout(e.Put).Of(directory.KindRoutingGroup)
	kept := slices.DeleteFunc(slices.Clone(l), func(o *directory.Object) bool {
		guid := o.GetMetadata().GetGuid()
		return touched[directory.KeyOf(o)] || guid != "" && slices.ContainsFunc(renamed, func(g *directory.Object) bool { return g.GetMetadata().GetGuid() == guid })
	})
	return append(kept, e.Put...)
}

// Of lists the objects of a kind, sorted by name.
func (l Layout) Of(kind string) (list []*directory.Object) {
	for _, o := range l {
		if directory.KindOf(o) == kind {
			list = append(list, o)
		}
	}
	slices.SortFunc(list, func(a, b *directory.Object) int { return cmp.Compare(nameOf(a), nameOf(b)) })
	return list
}

// ServersIn names the servers of a routing group.
func (l Layout) ServersIn(group string) (names []string) {
	for _, o := range l.Of(directory.KindServer) {
		if o.GetServer().GetRoutingGroup() == group {
			names = append(names, nameOf(o))
		}
	}
	return names
}

// Find returns the object that an administrator means, in whatever case the name was typed. Its
// error is [directory.ErrNotFound].
func (l Layout) Find(kind, typed string) (*directory.Object, error) {
	typed = directory.TrimKind(kind, typed)
	list := l.Of(kind)
	for _, same := range []func(a, b string) bool{func(a, b string) bool { return a == b }, strings.EqualFold} {
		if i := slices.IndexFunc(list, func(o *directory.Object) bool { return same(nameOf(o), typed) }); i >= 0 {
			return list[i], nil
		}
	}
	known := cmp.Or(strings.Join(namesOf(list[:min(len(list), 20)]), ", "), "none")
	if len(list) > 20 {
		known += " and more"
	}
	return nil, fmt.Errorf("%s/%s: %w; the configuration has %s", kind, typed, directory.ErrNotFound, known)
}

// unused refuses an edit that deletes an object which others still name.
func (l Layout) unused(e Edit) error {
	rest := map[directory.Key]*directory.Object{}
	for _, o := range l.After(e) {
		rest[directory.KeyOf(o)] = o
	}
	for _, o := range e.Delete {
		if err := directory.Unused(directory.KeyOf(o), directory.Referrers(directory.KeyOf(o), rest)); err != nil {
			return err
		}
	}
	return nil
}

func nameOf(o *directory.Object) string { return o.GetMetadata().GetName() }

func namesOf(list []*directory.Object) (names []string) {
	for _, o := range list {
		names = append(names, nameOf(o))
	}
	return names
}

func metadata(kind, name string) *directoryv1.Metadata {
	return &directoryv1.Metadata{Kind: kind, Name: name}
}

// freeName returns name, or name with a number if an object of one of the kinds has it.
func (l Layout) freeName(name string, kinds ...string) string {
	taken := func(candidate string) bool {
		return slices.ContainsFunc(l, func(o *directory.Object) bool {
			return strings.EqualFold(nameOf(o), candidate) && slices.Contains(kinds, directory.KindOf(o))
		})
	}
	candidate := name
	for n := 2; taken(candidate); n++ {
		candidate = fmt.Sprintf("%s-%d", name, n)
	}
	return candidate
}
