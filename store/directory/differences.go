package directory

import (
	"cmp"
	"fmt"
	"hash/fnv"
	"net/netip"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// orderedLists are the lists in which the order has a meaning. All others are sets.
var orderedLists = []string{"keptIn", "smartHosts", "urls", "milters", "localMilters", "checks", "refuse", "headers", "homeServers", "certificates"}

// difference is a field, or an entry of a list, that a change touches.
type difference struct {
	field   string // such as "relay.networks[192.0.2.7]"
	was, is bool   // whether it has a value before and after
}

// fieldID stands for a field in a history, which therefore holds no value of the object.
func fieldID(field string) uint64 {
	h := fnv.New64a()
	h.Write([]byte(field))
	return h.Sum64()
}

// flatSpec is the spec of an object, field by field.
type flatSpec struct {
	values map[string]string
	orders map[string][]string
}

// differences compares the specs of two objects, either of which may be nil.
func differences(before, after *Object) (list []difference) {
	if before == after {
		return nil
	}
	a, b := flatten(before), flatten(after)
	for field, old := range a.values {
		if value, is := b.values[field]; !is || value != old {
			list = append(list, difference{field, true, is})
		}
	}
	for field := range b.values {
		if _, was := a.values[field]; !was {
			list = append(list, difference{field, false, true})
		}
	}
	for path, order := range a.orders {
		if !slices.Equal(b.among(order), a.among(b.orders[path])) {
			list = append(list, difference{"the order of " + path, true, true})
		}
	}
	slices.SortFunc(list, func(a, b difference) int { return cmp.Compare(a.field, b.field) })
	return list
}

// among returns those of the entries that the spec has.
func (f flatSpec) among(entries []string) []string {
	return slices.DeleteFunc(slices.Clone(entries), func(entry string) bool { _, has := f.values[entry]; return !has })
}

// flatten leaves out the addresses that policies generate, since no file has to repeat them.
func flatten(o *Object) flatSpec {
	f := flatSpec{map[string]string{}, map[string][]string{}}
	if o.GetSpec() == nil {
		return f
	}
	o = proto.CloneOf(o)
	if r := o.GetRecipient(); r != nil {
		if r.Addresses = ownAddresses(o); len(r.Addresses) > 0 {
			f.values["the primary address"] = AddressKey(r.Addresses[0])
		}
	}
	if keys := passwordKeys(o); keys != nil {
		f.values["password"] = keys.String()
	}
	if secrets := SigningSecrets(o); len(secrets) > 0 {
		f.values["the secret"] = strings.Join(secrets, " ")
	}
	HideSecrets(o) // the names of entries appear in warnings
	f.addBlock("", specOf(o))
	return f
}

func specOf(o *Object) protoreflect.Message {
	return o.ProtoReflect().Get(o.ProtoReflect().WhichOneof(specOneof())).Message()
}

func (f flatSpec) addBlock(path string, block protoreflect.Message) {
	for fd, v := range block.Range {
		field := FieldPath(path, fd.JSONName())
		if !fd.IsList() {
			f.add(field, fd, v)
			continue
		}
		count := map[string]int{}
		for i := range v.List().Len() {
			name := entryName(fd, v.List().Get(i))
			if count[name]++; count[name] > 1 && fd.Message() != nil {
				name = fmt.Sprintf("%s #%d", name, count[name])
			}
			entry := field + "[" + name + "]"
			f.values[entry] = ""
			if fd.Message() != nil {
				f.add(entry, fd, v.List().Get(i))
			}
			if slices.Contains(orderedLists, fd.JSONName()) {
				f.orders[field] = append(f.orders[field], entry)
			}
		}
	}
}

func (f flatSpec) add(field string, fd protoreflect.FieldDescriptor, v protoreflect.Value) {
	switch {
	case IsBlock(fd):
		f.values[field] = "" // an empty block may switch something on
		f.addBlock(field, v.Message())
	case fd.Message() != nil:
		f.values[field] = fmt.Sprint(v.Message().Interface())
	default:
		f.values[field] = v.String()
	}
}

// entryName recognises an entry wherever it stands in its list: a block by its address or its first
// text, and a network however it is written.
func entryName(fd protoreflect.FieldDescriptor, v protoreflect.Value) string {
	if fd.Enum() != nil {
		if known := fd.Enum().Values().ByNumber(v.Enum()); known != nil {
			return EnumText(fd.Enum(), known)
		}
	}
	if fd.Message() == nil {
		network, err := netip.ParsePrefix(v.String())
		if address, err := netip.ParseAddr(v.String()); err == nil {
			return address.String()
		}
		switch {
		case err != nil:
			return v.String()
		case network.IsSingleIP():
			return network.Addr().String()
		}
		return network.Masked().String()
	}
	entry := v.Message()
	fields := fd.Message().Fields()
	if space, ok := entry.Interface().(*directoryv1.AddressSpace); ok {
		return cmp.Or(space.GetType(), TypeSMTP) + ":" + space.GetPattern()
	}
	if address := fields.ByName("address"); address != nil && entry.Has(address) {
		return entry.Get(address).String()
	}
	for i := range fields.Len() {
		id := fields.Get(i)
		isText := id.Kind() == protoreflect.StringKind || id.Enum() != nil
		if entry.Has(id) && !id.IsList() && isText {
			return entryName(id, entry.Get(id))
		}
	}
	return ""
}
