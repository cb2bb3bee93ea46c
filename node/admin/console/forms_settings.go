package console

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/document"
)

const (
	settingsPath = "/tasks/settings"
	// settingPrefix keeps the names of an object's fields apart from the other names of a form.
	settingPrefix = "set."
)

func settingsLink(key directory.Key) string {
	return link(settingsPath, "kind", key.Kind, "name", key.Name)
}

// changeSettings makes its form from the schema, so a new field of an object needs no code here.
func changeSettings(f *form) error {
	key := requestedObject(f.r)
	switch {
	case !directory.IsKind(key.Kind) || holdsSecret(key.Kind):
		return status.Error(codes.InvalidArgument, "This kind of object has no form for its settings. Choose an object on the Configuration page.")
	case key.Name == "" && key.Kind == directory.KindSMTPConnector:
		return addConnector(f)
	case key.Name == "" && key.Kind == directory.KindOrganization:
		all, err := f.r.objects(key.Kind)
		if len(all) == 0 {
			f.Nothing = "The configuration has no Organization, so all its settings have their defaults."
			f.link("Create the Organization", link("/configuration/edit", "kind", key.Kind))
			return err
		}
		key = directory.KeyOf(all[0])
	}
	f.title = "Settings of " + key.String()
	f.Back = objectLink(key)
	f.reason = "Change " + key.String()
	o, err := f.open("object", key)
	if o == nil {
		return err
	}
	f.done = f.Back
	f.YAML = link("/configuration/edit", "kind", key.Kind, "name", key.Name)
	before := proto.CloneOf(o)
	settings := arrange(o)
	for _, s := range settings {
		f.askSetting(o, s)
	}
	if f.ready() {
		f.sayChanges(o, settings)
	}
	f.change(o)
	if err := f.warnOfTies(before, o); err != nil {
		return err
	}
	return f.explainSizeLimits(before, o)
}

// askSetting adds the input for a field of an object, and puts what was typed into the object.
func (f *form) askSetting(o *directoryv1.Object, s setting) {
	if s.Fixed {
		f.Fields = append(f.Fields, &s.input)
		return
	}
	typed := f.ask(s.input)
	if typed == s.Value || !f.sent {
		return
	}
	block, _, _ := strings.Cut(s.Path, ".")
	turnsOff := func(fd *field) bool { return fd.Path == block && block != s.Path && fd.Was != "" && fd.Value == "" }
	if typed != "" && slices.ContainsFunc(f.Fields, turnsOff) {
		f.fail(s.input.Name, "This change also turns %s off, which removes this field. Turn %[1]s on again, or empty this field.", block)
		return
	}
	if s.Path == "smartHosts" {
		typed = bracketAddresses(typed)
	}
	if err := document.Set(o, s.Path, typed); err != nil {
		f.fail(s.input.Name, "The value %v.", err)
	}
}

// sayChanges compares the settings as they were with the changed object. It thus also names what
// nobody has typed, such as a block that one of its fields has turned on.
func (f *form) sayChanges(o *directoryv1.Object, before []setting) {
	now := map[string]string{}
	for _, s := range editableFields(o) {
		now[s.Path] = s.Value
	}
	words := func(value string) string { return someOf(strings.Split(cmp.Or(value, "the default"), "\n")) }
	for _, s := range before {
		name := s.input.Label
		if s.input.Labelled() {
			name += " (" + s.Path + ")"
		}
		value := now[s.Path]
		switch {
		case value == s.Value:
			continue
		case s.Switch && value == "":
			f.say("%s is turned off.", name)
		case s.Block:
			f.say("%s is turned on. %s", name, s.Text)
		case s.Switch:
			f.say("%s is turned on.", name)
		case s.List && strings.Count(s.Value+value, "\n") > 2:
			f.say("%s changes as the difference below shows.", name)
		default:
			f.say("%s changes from %s to %s.", name, words(s.Value), words(value))
		}
		if source := o.GetMetadata().GetSource().GetName(); source != "" && value == "" {
			f.say("%s is imported from %s. If that source has a value for %s, the next import brings it back.", o.GetMetadata().GetName(), source, s.Path)
		}
	}
}

func settingField(s document.EditableField) field {
	fd := field{Name: settingPrefix + s.Path, Label: s.Path, Path: s.Path, Help: s.Text, Value: s.Value, Stored: true, Generated: true,
		Required: s.Required && s.Value != "", Lines: s.List, Check: s.Switch, Fixed: s.Fixed}
	switch {
	case s.Block:
		fd.Help += " A value in one of its fields turns this on, and turning it off removes those values."
	case s.List:
		fd.Help += " Write one entry on each line."
	case s.Type == "size":
		fd.Help += " Write the unit, as in 25MB."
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
		// A newer version may have stored a value that has no name here. A browser would send the first choice for it.
		if !slices.ContainsFunc(fd.Choices, func(c choice) bool { return c.Value == s.Value }) {
			fd.Choices = append(fd.Choices, choice{Value: s.Value})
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

// readCost returns the value of the field "cost". If that is no cost, the field says so.
func (f *form) readCost(typed string) int32 {
	n, err := strconv.ParseInt(typed, 10, 32)
	if err != nil || n < 1 || n > 100 {
		f.fail("cost", "“%s” is not a cost. Write a whole number from 1 to 100.", typed)
	}
	return int32(n)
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
	var n int32
	if f.ready() {
		n = f.readCost(typed)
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
			back.Cost = n
		} else {
			addressSpaces(c.object)[c.space].Cost = n
		}
		f.change(c.object)
		f.say("The cost of %s changes from %d to %d.", c.Label, c.now, n)
	}
	f.reason = fmt.Sprintf("Set the cost of %s to %d", first.object.GetMetadata().GetName(), n)
	return nil
}
