package document

import (
	"bytes"
	"io"
	"maps"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/text/encoding/unicode"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/known/durationpb"
	"pgregory.net/rapid"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// Whatever the schema can say, the written form can say, and says it back, in whichever way it
// was saved.
func TestWrittenFormRoundTrip(t *testing.T) {
	utf16 := func(text string) string {
		out, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(text)
		if err != nil {
			t.Fatal(err)
		}
		return out
	}
	encoders := map[string]func(io.Writer, []*directoryv1.Object) error{"YAML": EncodeYAML, "JSON": EncodeJSON}
	savers := map[string]func(string) string{
		"as it is": func(s string) string { return s },
		"Windows":  func(s string) string { return utf16(strings.ReplaceAll(s, "\n", "\r\n")) },
		"old Mac":  func(s string) string { return strings.ReplaceAll(s, "\n", "\r") },
	}
	rapid.Check(t, func(t *rapid.T) {
		want := rapid.SliceOfN(rapid.Custom(drawObject), 1, 4).Draw(t, "objects")
		encoder := rapid.SampledFrom(slices.Sorted(maps.Keys(encoders))).Draw(t, "encoder")
		saver := rapid.SampledFrom(slices.Sorted(maps.Keys(savers))).Draw(t, "saver")
		var b strings.Builder
		if err := encoders[encoder](&b, want); err != nil {
			t.Fatal(err)
		}
		text := savers[saver](b.String())
		got, err := DecodeYAML(strings.NewReader(text), "t")
		if err != nil {
			t.Fatalf("%v\n%s", err, text)
		}
		if len(got) != len(want) {
			t.Fatalf("%d objects, want %d\n%s", len(got), len(want), text)
		}
		for i := range got {
			want[i].Metadata.Kind = directory.KindOf(want[i])
			if !proto.Equal(got[i], want[i]) {
				t.Fatalf("got %v\nwant %v\n%s", got[i], want[i], text)
			}
		}
	})
}

func drawObject(t *rapid.T) *directoryv1.Object {
	o := &directoryv1.Object{Metadata: &directoryv1.Metadata{
		Name:     rapid.StringN(1, 20, -1).Draw(t, "name"),
		Guid:     rapid.SampledFrom([]string{"", "00000000-0000-4000-8000-000000000001"}).Draw(t, "guid"),
		Revision: rapid.Int64().Draw(t, "revision"),
	}}
	kind := rapid.SampledFrom(directory.Kinds()).Draw(t, "kind")
	drawMessage(t, o.ProtoReflect().Mutable(directory.SpecField(kind)).Message())
	return o
}

// drawMessage fills any subset of the fields.
func drawMessage(t *rapid.T, msg protoreflect.Message) {
	switch m := msg.Interface().(type) {
	case *durationpb.Duration:
		proto.Merge(m, durationpb.New(time.Duration(rapid.Int64().Draw(t, "duration"))))
		return
	case *directoryv1.AddressSpace:
		m.Type = rapid.SampledFrom([]string{"", "SMTP", "a:b", "X400"}).Draw(t, "type")
		m.Pattern = rapid.SampledFrom([]string{"", "*", "*.net", "c=us;5", ";", "a;b"}).Draw(t, "pattern")
		m.Cost = rapid.Int32().Draw(t, "cost")
		return
	}
	fields := msg.Descriptor().Fields()
	for i := range fields.Len() {
		fd := fields.Get(i)
		if !rapid.Bool().Draw(t, string(fd.Name())) {
			continue
		}
		if !fd.IsList() {
			v := msg.NewField(fd)
			msg.Set(fd, drawValue(t, fd, v))
			continue
		}
		list := msg.Mutable(fd).List()
		for range rapid.IntRange(1, 3).Draw(t, "length") {
			list.Append(drawValue(t, fd, list.NewElement()))
		}
	}
}

func drawValue(t *rapid.T, fd protoreflect.FieldDescriptor, empty protoreflect.Value) protoreflect.Value {
	switch fd.Kind() {
	case protoreflect.MessageKind:
		drawMessage(t, empty.Message())
		return empty
	case protoreflect.StringKind:
		text := rapid.OneOf(
			rapid.String(),
			rapid.SampledFrom([]string{"yes", "null", "~", "12", "1e3", "- a", "a: b", "#", "a\nb", " x ", "\x00", "22:00", "<<", "|", "é"}),
		).Draw(t, "text")
		if fd.Name() == "local_bridgeheads" {
			text = strings.ReplaceAll(text, "/", "") // there it says who the virtual server is
		}
		if stored, err := directory.Canonical(fd, text); err != nil || stored != text {
			text = "a@example.test" // what is refused, or stored in another form, does not come back
		}
		return protoreflect.ValueOfString(text)
	case protoreflect.BytesKind:
		return protoreflect.ValueOfBytes(rapid.SliceOfN(rapid.Byte(), 1, 10).Draw(t, "bytes"))
	case protoreflect.BoolKind:
		return protoreflect.ValueOfBool(rapid.Bool().Draw(t, "bool"))
	case protoreflect.EnumKind:
		n := rapid.IntRange(0, fd.Enum().Values().Len()-1).Draw(t, "enum")
		return protoreflect.ValueOfEnum(fd.Enum().Values().Get(n).Number())
	case protoreflect.Int32Kind:
		return protoreflect.ValueOfInt32(rapid.Int32().Draw(t, "int32"))
	}
	return protoreflect.ValueOfInt64(rapid.OneOf(rapid.Int64(),
		rapid.SampledFrom([]int64{1 << 20, 1500, 1000, math.MaxInt64, math.MinInt64})).Draw(t, "int64"))
}

// Any input is either refused or means something that can be written down.
func FuzzDecodeYAML(f *testing.F) {
	f.Add("kind: RoutingGroup\nname: a\n---\nkind: Server\nname: b\nspec: {routingGroup: a}\n")
	f.Add("kind: SMTPConnector\nname: a\nspec: {addressSpaces: ['SMTP:*;1', {pattern: x}], restrictions: {maxMessageSize: 5MB}}\n")
	f.Add("kind: Organization\nname: a\nspec: {linkState: {keepalive: 1h2m3s}}\n")
	f.Add("&a [*a]\n--- \n? x\n: y")
	f.Fuzz(func(t *testing.T, text string) {
		objs, err := DecodeYAML(bytes.NewReader([]byte(text)), "t")
		if err != nil {
			return
		}
		directory.Validate(objs) // must not panic
		var out bytes.Buffer
		if err := EncodeYAML(&out, objs); err != nil {
			t.Fatal(err)
		}
		again, err := DecodeYAML(&out, "again")
		if err != nil {
			t.Fatalf("what was written cannot be read: %v", err)
		}
		if !slices.EqualFunc(objs, again, func(a, b *directory.Object) bool { return proto.Equal(a, b) }) {
			t.Errorf("read back as %v, want %v", again, objs)
		}
	})
}
