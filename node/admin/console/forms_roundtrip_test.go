package console

import (
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/net/html"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/known/durationpb"
	"pgregory.net/rapid"

	"github.com/postroad/postroad/node/authority/trust"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

func parsePage(p reply) *html.Node {
	page, err := html.Parse(strings.NewReader(p.body))
	if err != nil {
		p.t.Fatal(err)
	}
	return page
}

func attribute(n *html.Node, name string) (value string, has bool) {
	i := slices.IndexFunc(n.Attr, func(a html.Attribute) bool { return a.Key == name })
	if i < 0 {
		return "", false
	}
	return n.Attr[i].Val, true
}

// submitted returns what a browser sends for a page's form, by the rules of HTML. It also names the visible inputs.
func submitted(p reply) (form url.Values, inputs []string) {
	form = url.Values{}
	for n := range parsePage(p).Descendants() {
		name, _ := attribute(n, "name")
		value, _ := attribute(n, "value")
		kind, _ := attribute(n, "type")
		_, checked := attribute(n, "checked")
		if !slices.Contains([]string{"input", "textarea", "select", "button"}, n.Data) || name == "" || name == "back" {
			continue
		}
		if kind != "hidden" {
			inputs = append(inputs, name)
		}
		switch {
		case kind == "checkbox" && !checked:
			continue
		case n.Data == "input" && kind == "":
			value = strings.ReplaceAll(value, "\n", "")
		case n.Data == "textarea" && n.FirstChild != nil:
			value = n.FirstChild.Data
		case n.Data == "select":
			for option := range n.ChildNodes() {
				if _, selected := attribute(option, "selected"); selected || option == n.FirstChild {
					value, _ = attribute(option, "value")
				}
			}
		}
		form.Set(name, strings.ReplaceAll(value, "\n", "\r\n"))
	}
	return form, inputs
}

// drawBlock fills some fields of a block, also with what only a newer version would store.
func drawBlock(t *rapid.T, m protoreflect.Message) {
	share := rapid.SampledFrom([]int{0, 2, 5}).Draw(t, "share")
	if m.Descriptor().Name() == "VirtualServer" || m.Descriptor().Name() == "SMTPConnector" {
		share += 3
	}
	for i := range m.Descriptor().Fields().Len() {
		fd := m.Descriptor().Fields().Get(i)
		switch {
		case rapid.IntRange(0, 9).Draw(t, fd.JSONName()) >= share:
		case fd.IsList():
			list := m.Mutable(fd).List()
			for range rapid.IntRange(1, 3).Draw(t, "length") {
				list.Append(drawValue(t, fd, list.NewElement()))
			}
		default:
			m.Set(fd, drawValue(t, fd, m.NewField(fd)))
		}
	}
	if share > 0 && rapid.Bool().Draw(t, "unknown") {
		m.SetUnknown(protowire.AppendString(protowire.AppendTag(nil, 9999, protowire.BytesType), "newer"))
	}
}

func drawValue(t *rapid.T, fd protoreflect.FieldDescriptor, empty protoreflect.Value) protoreflect.Value {
	switch fd.Kind() {
	case protoreflect.MessageKind:
		if fd.Message().Name() == "Duration" {
			return protoreflect.ValueOfMessage(durationpb.New(time.Duration(rapid.Int64().Draw(t, "time"))).ProtoReflect())
		}
		drawBlock(t, empty.Message())
		return empty
	case protoreflect.StringKind:
		odd := rapid.SampledFrom([]string{"a.test", "", " x ", "a\nb", "a\rb", "\x00", "\u200b", hostile, "/etc/postroad/secret", "true"})
		text := rapid.OneOf(odd, rapid.String()).Draw(t, "text")
		if fd.Name() == "local_bridgeheads" {
			text = strings.ReplaceAll(text, "/", "") // a stored entry never has one
		}
		return protoreflect.ValueOfString(text)
	case protoreflect.BoolKind:
		return protoreflect.ValueOfBool(true)
	case protoreflect.EnumKind:
		return protoreflect.ValueOfEnum(protoreflect.EnumNumber(rapid.IntRange(0, fd.Enum().Values().Len()).Draw(t, "enum")))
	case protoreflect.Int32Kind:
		return protoreflect.ValueOfInt32(rapid.Int32().Draw(t, "number"))
	}
	return protoreflect.ValueOfInt64(rapid.Int64().Draw(t, "size"))
}

// typeInto changes one field of a block directly, and returns what a person types to do the same.
func typeInto(m protoreflect.Message, path string, empty bool) (typed string) {
	name, rest, nested := strings.Cut(path, ".")
	fd := m.Descriptor().Fields().ByJSONName(name)
	if nested {
		if empty && !m.Has(fd) {
			return ""
		}
		block := m.Mutable(fd).Message()
		had := proto.Size(block.Interface()) > 0
		typed = typeInto(block, rest, empty)
		meansSomething := slices.Contains([]protoreflect.Name{"OldDevices", "SenderAuthentication", "ConnectorSenderPolicy"}, fd.Message().Name())
		if had && !meansSomething && proto.Size(block.Interface()) == 0 {
			m.Clear(fd)
		}
		return typed
	}
	if directory.IsBlock(fd) && !empty {
		m.Mutable(fd)
		return "true"
	}
	m.Clear(fd)
	var v protoreflect.Value
	switch kind := fd.Kind(); {
	case empty:
		return ""
	case kind == protoreflect.BoolKind:
		typed, v = "true", protoreflect.ValueOfBool(true)
	case kind == protoreflect.StringKind:
		typed, v = "new.test", protoreflect.ValueOfString("new.test")
	case kind == protoreflect.Int32Kind:
		typed, v = "77", protoreflect.ValueOfInt32(77)
	case kind == protoreflect.Int64Kind:
		typed, v = "25 MB", protoreflect.ValueOfInt64(25_000_000)
	case kind == protoreflect.EnumKind:
		first := fd.Enum().Values().Get(1)
		typed, v = directory.EnumText(fd.Enum(), first), protoreflect.ValueOfEnum(first.Number())
	case fd.Message().Name() == "Duration":
		typed, v = "7m", protoreflect.ValueOfMessage(durationpb.New(7*time.Minute).ProtoReflect())
	default:
		typed, v = "new.test;5", protoreflect.ValueOfMessage((&directoryv1.AddressSpace{Pattern: "new.test", Cost: 5}).ProtoReflect())
	}
	if fd.IsList() {
		m.Mutable(fd).List().Append(v)
	} else {
		m.Set(fd, v)
	}
	return typed
}

func TestSettingsChangeOnlyWhatWasTyped(t *testing.T) {
	c := newFormsRig(t)
	office := maps.Clone(c.stored)
	rapid.Check(t, func(t *rapid.T) {
		asStored := func(o *directoryv1.Object) *directoryv1.Object {
			ch, err := directory.Merge(o, nil)
			if err != nil {
				t.Fatal(err)
			}
			return ch.After
		}
		key := directory.Key{Kind: rapid.SampledFrom([]string{directory.KindVirtualServer, directory.KindSMTPConnector}).Draw(t, "kind"), Name: "x"}
		o := &directoryv1.Object{Metadata: &directoryv1.Metadata{Kind: key.Kind, Name: key.Name}}
		drawBlock(t, o.ProtoReflect().Mutable(directory.SpecField(key.Kind)).Message())
		o = asStored(o)
		c.stored = maps.Clone(office)
		c.stored[key] = proto.CloneOf(o)
		target := settingsLink(key)

		form, inputs := submitted(c.get(trust.RoleAdmin, target))
		if p := c.post(trust.RoleAdmin, target, form); p.status != http.StatusOK || !strings.Contains(p.body, "Nothing would change") {
			t.Fatalf("the untouched form is not without effect: status %d", p.status)
		}

		inputs = slices.DeleteFunc(inputs, func(name string) bool { return !strings.HasPrefix(name, settingPrefix) })
		input := rapid.SampledFrom(inputs).Draw(t, "input")
		empty := tidy(form.Get(input)) != "" && rapid.Bool().Draw(t, "empty")
		want := directory.JoinBridgeheads(proto.CloneOf(o)) // one input holds both of its fields
		typed := typeInto(want.ProtoReflect().Mutable(directory.SpecField(key.Kind)).Message(), strings.TrimPrefix(input, settingPrefix), empty)
		directory.SplitBridgeheads(want)
		form.Set(input, typed)
		agreed, _ := submitted(c.post(trust.RoleAdmin, target, form))
		c.post(trust.RoleAdmin, target, agreed)
		got := c.stored[key]
		want = asStored(want)
		want.Metadata = got.GetMetadata()
		if !proto.Equal(got, want) {
			t.Fatalf("%s=%q has stored\n%v\nwant\n%v", input, typed, got, want)
		}
	})
}
