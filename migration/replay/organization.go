package replay

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// Organization is a whole configuration in memory. It answers what a node asks its catalog.
type Organization struct {
	conf      *directory.Configuration
	byAddress map[string]*directory.Object
	byName    map[string]*directory.Object
	groupsOf  map[string][]string // by the name of a member
	fitting   map[string][]string // by the name of a group with a filter
}

// Complete makes a valid organisation of files without a cluster. An object of a later file replaces
// that of an earlier one. The files need no Organization, and accounts need no passwords, which
// `postroadctl get` does not print.
func Complete(files ...[]*directory.Object) ([]*directory.Object, error) {
	latest := map[directory.Key]*directory.Object{}
	for _, objects := range files {
		if err := directory.CheckRequest(objects); err != nil {
			return nil, err
		}
		for _, o := range objects {
			latest[directory.KeyOf(o)] = o
		}
	}
	anyKeys, err := directory.HashPassword(rand.Text())
	if err != nil {
		return nil, err
	}
	var all []*directory.Object
	for _, o := range directory.WithOrganization(slices.Concat(files...)) {
		if last, ok := latest[directory.KeyOf(o)]; ok && last != o {
			continue
		}
		if a := o.GetAccount(); a != nil {
			a.Password = ""
			a.Keys = anyKeys
		}
		change, err := directory.Replace(o, nil)
		if err != nil {
			return nil, err
		}
		all = append(all, change.After)
	}
	all = directory.PlaceConnectors(all, nil, nil)
	return all, directory.Invalid(directory.Validate(all))
}

// Changed returns the objects as they are after the changes of a dry run.
func Changed(current []*directory.Object, changes []*directoryv1.Change) []*directory.Object {
	touched := map[directory.Key]bool{}
	var all []*directory.Object
	for _, ch := range changes {
		if ch.GetAction() == directoryv1.Action_ACTION_UNCHANGED {
			continue
		}
		touched[directory.KeyOf(cmp.Or(ch.GetAfter(), ch.GetBefore()))] = true
		if ch.GetAfter() != nil {
			all = append(all, ch.GetAfter())
		}
	}
	for _, o := range current {
		if !touched[directory.KeyOf(o)] {
			all = append(all, o)
		}
	}
	return all
}

// NewOrganization indexes objects that are complete, as a cluster or [Complete] gives them.
func NewOrganization(objects []*directory.Object) (*Organization, error) {
	conf, err := directory.NewConfiguration(1, objects)
	if err != nil {
		return nil, err
	}
	if len(conf.Servers()) == 0 {
		return nil, errors.New("the configuration has no Server")
	}
	org := &Organization{conf, map[string]*directory.Object{}, map[string]*directory.Object{}, map[string][]string{}, map[string][]string{}}
	var people []*directory.Object
	for _, o := range objects {
		r := o.GetRecipient()
		name := o.GetMetadata().GetName()
		if r == nil {
			continue
		}
		org.byName[name] = o
		for _, a := range r.GetAddresses() {
			org.byAddress[directory.AddressKey(a)] = o
		}
		for _, member := range r.GetGroup().GetMembers() {
			org.groupsOf[member] = append(org.groupsOf[member], name)
		}
		if r.GetGroup() == nil {
			people = append(people, o)
		}
	}
	for name, o := range org.byName {
		if text := o.GetRecipient().GetGroup().GetFilter(); text != "" {
			if err := org.fill(name, text, people); err != nil {
				return nil, fmt.Errorf("the filter of distribution group %s: %w", name, err)
			}
		}
	}
	return org, nil
}

func (o *Organization) fill(group, filter string, people []*directory.Object) error {
	q, err := directory.ParseQuery(filter)
	if err != nil {
		return err
	}
	for _, p := range people {
		name := p.GetMetadata().GetName()
		if q.Fits(p) {
			o.fitting[group] = append(o.fitting[group], name)
			o.groupsOf[name] = append(o.groupsOf[name], group)
		}
	}
	return nil
}

func (o *Organization) Config() *directory.Configuration { return o.conf }

func (o *Organization) Lookup(addressKey string) (*directory.Object, bool, error) {
	r, ok := o.byAddress[addressKey]
	return r, ok, nil
}

func (o *Organization) RecipientByName(name string) (*directory.Object, bool, error) {
	r, ok := o.byName[name]
	return r, ok, nil
}

func (o *Organization) GroupsOf(name string) ([]string, error) { return o.groupsOf[name], nil }

func (o *Organization) Fitting(group string) ([]string, error) { return o.fitting[group], nil }

func (o *Organization) Revision() int64 { return 1 }
