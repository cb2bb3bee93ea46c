package takeaway

import (
	"cmp"
	"slices"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/route"
	"github.com/postroad/postroad/store/directory"
)

// Stored is the configuration that the changes are made to. A node's catalog is one.
type Stored interface {
	// Configured lists all objects but the recipients.
	Configured() []*directory.Object
	Lookup(addressKey string) (*directory.Object, bool, error)
	RecipientByName(name string) (*directory.Object, bool, error)
	Each(kind string, fn func(*directory.Object) error) error
}

// InMemory is the Stored for a caller that has read all objects.
func InMemory(objects []*directory.Object) Stored {
	l := &list{objects: objects, index: newIndex()}
	for _, o := range objects {
		if o.GetRecipient() != nil {
			l.add(o.GetMetadata().GetName(), o)
		}
	}
	return l
}

type list struct {
	objects []*directory.Object
	index
}

func (l *list) Configured() []*directory.Object {
	return slices.DeleteFunc(slices.Clone(l.objects), func(o *directory.Object) bool { return o.GetRecipient() != nil })
}

func (l *list) Lookup(addressKey string) (*directory.Object, bool, error) {
	o, found := l.byAddress[addressKey]
	return o, found, nil
}

func (l *list) RecipientByName(name string) (*directory.Object, bool, error) {
	o, found := l.byName[name]
	return o, found, nil
}

func (l *list) Each(kind string, fn func(*directory.Object) error) error {
	for _, o := range l.objects {
		if directory.KindOf(o) != kind {
			continue
		}
		if err := fn(o); err != nil {
			return err
		}
	}
	return nil
}

// index finds recipients by name and by address.
type index struct{ byName, byAddress map[string]*directory.Object }

func newIndex() index { return index{map[string]*directory.Object{}, map[string]*directory.Object{}} }

// add notes a recipient. A nil object says that nobody has the name.
func (x index) add(name string, o *directory.Object) {
	x.byName[name] = o
	for _, a := range o.GetRecipient().GetAddresses() {
		x.byAddress[directory.AddressKey(a)] = o
	}
}

// organization is the stored configuration with one side of the changes laid over it. The categorizer takes it for its directory.
type organization struct {
	stored Stored
	conf   *directory.Configuration
	index                             // of the changed recipients
	routes map[mail.GUID]*route.Route // by server, built when they are needed
	unread error                      // of the first recipient that could not be read
}

func newOrganization(stored Stored, changes []directory.Change, side func(directory.Change) *directory.Object) (*organization, error) {
	org := &organization{stored: stored, index: newIndex(), routes: map[mail.GUID]*route.Route{}}
	var objects []*directory.Object
	changed := map[directory.Key]bool{}
	for _, ch := range changes {
		key := ch.Key()
		o := side(ch)
		if key.Kind == directory.KindRecipient {
			org.add(key.Name, o)
			continue
		}
		changed[key] = true
		if o != nil {
			objects = append(objects, o)
		}
	}
	for _, o := range stored.Configured() {
		if !changed[directory.KeyOf(o)] {
			objects = append(objects, o)
		}
	}
	var err error
	org.conf, err = directory.NewConfiguration(1, objects)
	return org, err
}

func (org *organization) Config() *directory.Configuration { return org.conf }

func (org *organization) Lookup(addressKey string) (*directory.Object, bool, error) {
	if o, found := org.byAddress[addressKey]; found {
		return o, true, nil
	}
	o, found, err := org.stored.Lookup(addressKey)
	org.unread = cmp.Or(org.unread, err)
	if _, changed := org.byName[o.GetMetadata().GetName()]; changed {
		return nil, false, err
	}
	return o, found, err
}

func (org *organization) RecipientByName(name string) (*directory.Object, bool, error) {
	if o, changed := org.byName[name]; changed {
		return o, o != nil, nil
	}
	return org.stored.RecipientByName(name)
}

// GroupsOf is never asked, because the questions name no sender.
func (org *organization) GroupsOf(string) ([]string, error) { return nil, nil }

// Fitting leaves the filter of a group unsearched. A group takes its address away whoever its members are.
func (org *organization) Fitting(string) ([]string, error) { return nil, nil }

func (org *organization) Revision() int64 { return 1 }
