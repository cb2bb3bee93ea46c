package console

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/document"
)

// changeSettings makes its form from the schema, so a new field of an object needs no code here.
func changeSettings(f *form) error {
	key := requestedObject(f.r)
	if !directory.IsKind(key.Kind) || holdsSecret(key.Kind) {
		return status.Error(codes.InvalidArgument, "This kind of object has no form for its settings. Choose an object on the Configuration page.")
	}
	f.title = "Settings of " + key.Name
	f.Back = objectLink(key)
	f.reason = "Change " + key.String()
	o, err := f.open("object", key)
	if o == nil {
		return err
	}
	f.done = f.Back
	f.link("Edit the object as YAML", link("/configuration/edit", "kind", key.Kind, "name", key.Name))
	for _, s := range document.Editable(o) {
		typed := f.ask(settingField(s))
		if typed == s.Value || !f.sent {
			continue
		}
		if err := document.Set(o, s.Path, typed); err != nil {
			f.fail("set."+s.Path, "The value %v.", err)
		} else if source := o.GetMetadata().GetSource().GetName(); source != "" && typed == "" {
			f.say("%s is imported from %s. If that source has a value for %s, the next import brings it back.", key.Name, source, s.Path)
		}
	}
	f.change(o)
	return nil
}

func settingField(s document.EditableField) field {
	fd := field{Name: "set." + s.Path, Label: s.Path, Path: s.Path, Help: s.Text, Value: s.Value, Stored: true,
		Required: s.Required && s.Value != "", Lines: s.List, Check: s.Switch, Folded: s.Value == ""}
	if s.List {
		fd.Help += " Write one entry on each line."
	}
	if s.Default != "" && !s.Switch {
		fd.Help += " Default: " + s.Default + "."
	}
	if s.Range != "" {
		fd.Help += " Range: " + s.Range + "."
	}
	if !s.List && len(s.Values) > 0 {
		fd.Choices = []choice{{Label: "(default)"}}
		for _, v := range s.Values {
			fd.Choices = append(fd.Choices, choice{Value: v.Name, Help: v.Text})
		}
	}
	return fd
}

// cost is a place in a connector that has a cost.
type cost struct {
	choice
	object *directoryv1.Object
	// space is the index of the address space, in a connector to the outside.
	space int
	now   int32
}

func addressSpaces(o *directoryv1.Object) []*directoryv1.AddressSpace {
	return slices.Concat(o.GetSmtpConnector().GetAddressSpaces(), o.GetForeignConnector().GetAddressSpaces())
}

func costs(r *request) (all []cost, err error) {
	for _, kind := range []string{directory.KindRoutingGroupConnector, directory.KindSMTPConnector, directory.KindForeignConnector} {
		objs, err := r.objects(kind)
		if err != nil {
			return nil, err
		}
		for _, o := range objs {
			key := directory.KeyOf(o)
			if c := o.GetRoutingGroupConnector(); c != nil {
				label := fmt.Sprintf("%s (%s → %s)", key.Name, c.GetSourceGroup(), c.GetTargetGroup())
				all = append(all, cost{choice: choice{Value: key.String(), Label: label}, object: o, now: cmp.Or(c.GetCost(), 1)})
			}
			for i, s := range addressSpaces(o) {
				label := fmt.Sprintf("%s (to %s)", key.Name, s.GetPattern())
				all = append(all, cost{choice{Value: costValue(key, s), Label: label}, o, i, cmp.Or(s.GetCost(), 1)})
			}
		}
	}
	return all, nil
}

func costValue(key directory.Key, s *directoryv1.AddressSpace) string {
	return strings.Join([]string{key.String(), s.GetType(), s.GetPattern()}, "/")
}

func changeCost(f *form) error {
	all, err := costs(f.r)
	if len(all) == 0 {
		f.Nothing = "The organisation has no connector with a cost."
		return err
	}
	var choices []choice
	for _, c := range all {
		choices = append(choices, choice{Value: c.Value, Label: fmt.Sprintf("%s, cost %d", c.Label, c.now)})
	}
	chosen := f.ask(field{Name: "connector", Label: "Connector", Choices: choices})
	typed := f.ask(field{Name: "cost", Label: "New cost", Path: "cost", Required: true, Help: "From 1 to 100. Mail takes the route with the lowest total cost."})
	both := f.ask(field{Name: "both", Label: "Also change the opposite direction between the two routing groups", Check: true}) != ""
	n, err := strconv.ParseInt(typed, 10, 32)
	validCost := err == nil && n >= 1 && n <= 100
	if f.ready() && !validCost {
		f.fail("cost", "“%s” is not a cost. Write a whole number from 1 to 100.", typed)
	}
	if !f.ready() {
		return nil
	}
	first := all[slices.IndexFunc(all, func(c cost) bool { return c.Value == chosen })]
	there := first.object.GetRoutingGroupConnector()
	for _, c := range all {
		back := c.object.GetRoutingGroupConnector()
		opposite := there != nil && back.GetSourceGroup() == there.GetTargetGroup() && back.GetTargetGroup() == there.GetSourceGroup()
		if c.Value != chosen && !(both && opposite) {
			continue
		}
		// The listed object is the one to change, because the index of its address space belongs to that revision.
		if o, err := f.open("connector", directory.KeyOf(c.object)); o == nil {
			return err
		}
		if back != nil {
			back.Cost = int32(n)
		} else {
			addressSpaces(c.object)[c.space].Cost = int32(n)
		}
		f.change(c.object)
		f.say("The cost of %s changes from %d to %d.", c.Label, c.now, n)
	}
	f.reason = fmt.Sprintf("Set the cost of %s to %d", first.object.GetMetadata().GetName(), n)
	return nil
}
