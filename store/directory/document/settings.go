package document

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// Setting is a field and its value as text. A field that is not set has the default that the
// schema names.
type Setting struct{ Field, Value string }

// SenderSettings returns a function that lists the settings by which a virtual server sends,
// always in the same order. The list leaves out the settings that a connector can override: the
// next hop, its TLS level and its account. The function is not safe for concurrent use.
func SenderSettings() func(*directoryv1.VirtualServer) []Setting {
	d := defaults{schemaComments(), map[protoreflect.FullName]string{}}
	return func(v *directoryv1.VirtualServer) []Setting {
		return slices.DeleteFunc(d.settings("", v.ProtoReflect(), "fqdn", "retry", "outbound"), func(s Setting) bool {
			return s.Field == "outbound.tls" || strings.HasPrefix(s.Field, "outbound.credentials.")
		})
	}
}

// defaults reads the comment of each field only once, because a preview lists the settings of every server.
type defaults struct {
	comments comments
	read     map[protoreflect.FullName]string
}

func (d defaults) of(field protoreflect.FullName) string {
	if d.read[field] == "" {
		d.read[field] = cmp.Or(ReadComment(d.comments[field]).Default, "none")
	}
	return d.read[field]
}

// settings lists the fields of a message and of its blocks. If only is given, it lists only
// those fields.
func (d defaults) settings(path string, m protoreflect.Message, only ...protoreflect.Name) []Setting {
	var all []Setting
	for i := range m.Descriptor().Fields().Len() {
		fd := m.Descriptor().Fields().Get(i)
		name := path + fd.JSONName()
		switch {
		case len(only) > 0 && !slices.Contains(only, fd.Name()):
		case directory.IsBlock(fd) && !fd.IsList():
			all = append(all, d.settings(name+".", m.Get(fd).Message())...)
		case m.Has(fd):
			all = append(all, Setting{name, valueText(fd, m.Get(fd))})
		case fd.Kind() == protoreflect.BoolKind:
			all = append(all, Setting{name, "false"})
		default:
			all = append(all, Setting{name, d.of(fd.FullName())})
		}
	}
	return all
}

func valueText(fd protoreflect.FieldDescriptor, v protoreflect.Value) string {
	if !fd.IsList() {
		return fmt.Sprint(written(fd, v))
	}
	items := make([]string, v.List().Len())
	for i := range items {
		item := written(fd, v.List().Get(i))
		if _, isBlock := item.(mapping); isBlock {
			item = flow(item)
		}
		items[i] = fmt.Sprint(item)
	}
	return strings.Join(items, ", ")
}
