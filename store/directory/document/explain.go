package document

import (
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/postroad/postroad/internal/lazyregexp"
	schema "github.com/postroad/postroad/proto"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// Explanation is what the schema says of a kind of object, or of one of its fields.
type Explanation struct {
	Path string // as people write it: "VirtualServer.retry.first"
	Name string // its last part
	Type string // of the written form: "text", "size", "list of address spaces"
	// Text is what it is for; of a group of fields it may have more than one paragraph.
	Text string

	Required                bool
	Default, Range, Example string

	Values []Explanation // that the field may have, if there is a fixed set
	Fields []Explanation // of a kind, or of a group
}

// Explain looks up "KIND" or "KIND.FIELD.FIELD". Letter case does not matter, and neither
// do places in lists ("addresses[0]"), as errors name them, and a "spec" after the kind.
func Explain(path string) (Explanation, error) {
	parts := strings.Split(listPlace().ReplaceAllString(path, ""), ".")
	if len(parts) > 2 && strings.EqualFold(parts[1], "spec") {
		parts = slices.Delete(parts, 1, 2)
	}
	at := Explanation{Fields: explanations()}
	for _, name := range parts {
		i := slices.IndexFunc(at.Fields, func(e Explanation) bool {
			return strings.EqualFold(e.Name, strings.ReplaceAll(name, "_", ""))
		})
		if i < 0 {
			return Explanation{}, unknownName(at, name)
		}
		at = at.Fields[i]
	}
	return at, nil
}

var listPlace = lazyregexp.New(`\[\d+\]`)

// unknownName returns an error that suggests similar names: from the same block if there are
// any, and otherwise from the whole schema.
func unknownName(in Explanation, name string) error {
	near := Similar(paths(in.Fields), name)
	if len(near) == 0 {
		near = Similar(paths(everything(explanations())), name)
	}
	text := fmt.Sprintf("%s has no field %q", in.Path, name)
	if in.Path == "" {
		text = fmt.Sprintf("there is no kind %q", name)
	}
	switch {
	case len(near) > 0:
		return fmt.Errorf("%s; did you mean %s?", text, strings.Join(near, ", "))
	case len(in.Fields) == 0:
		return fmt.Errorf("%s; it has none", text)
	}
	var names []string
	for _, f := range in.Fields {
		names = append(names, f.Name)
	}
	return fmt.Errorf("%s; there are %s", text, strings.Join(names, ", "))
}

func everything(list []Explanation) (all []Explanation) {
	for _, e := range list {
		all = append(append(all, e), everything(e.Fields)...)
	}
	return all
}

func paths(list []Explanation) (all []string) {
	for _, e := range list {
		all = append(all, e.Path)
	}
	return all
}

// explanations are all kinds, in the order of the schema.
func explanations() []Explanation {
	c := schemaComments()
	var kinds []Explanation
	for _, kind := range directory.Kinds() {
		message := directory.SpecField(kind).Message()
		e := ReadComment(c[message.FullName()])
		e.Path = kind
		e.Name = kind
		e.Type = "kind of object"
		e.Fields = c.fields(kind, message)
		kinds = append(kinds, e)
	}
	return kinds
}

// comments holds the comments of the schema by the full name of their message, field or value.
type comments map[protoreflect.FullName]string

func schemaComments() comments {
	return schema.Comments(directoryv1.File_postroad_directory_v1_directory_proto)
}

func (c comments) fields(path string, message protoreflect.MessageDescriptor) []Explanation {
	var all []Explanation
	for i := range message.Fields().Len() {
		fd := message.Fields().Get(i)
		e := ReadComment(c[fd.FullName()])
		e.Path = path + "." + fd.JSONName()
		e.Name = fd.JSONName()
		e.Type = writtenType(fd)
		if fd.Kind() == protoreflect.BoolKind && e.Default == "" { // Only an optional one can have another default, which its comment gives.
			e.Default, e.Example = "false", "true"
		}
		switch {
		case fd.Enum() != nil:
			for j := range fd.Enum().Values().Len() {
				if v := fd.Enum().Values().Get(j); v.Number() != 0 {
					name := directory.EnumText(fd.Enum(), v)
					e.Values = append(e.Values, Explanation{Path: e.Path, Name: name, Text: c[v.FullName()]})
				}
			}
		case directory.IsBlock(fd):
			e.Text = strings.TrimSpace(e.Text + " " + ReadComment(c[fd.Message().FullName()]).Text)
			e.Fields = c.fields(e.Path, fd.Message())
		}
		all = append(all, e)
	}
	return all
}

// ReadComment takes the comment of a field apart. Its last lines may say more in a fixed
// form, in this order:
//
//	// How long a message is tried before it is returned.
//	// Default: 48h. Range: not below first. Example: 72h.
//
// "Required." stands in place of a default.
func ReadComment(comment string) (e Explanation) {
	if i := facts().FindStringIndex(comment); i != nil {
		rest := " " + strings.Join(strings.Fields(comment[i[0]:]), " ")
		for _, f := range []struct {
			label string
			to    *string
		}{{" Example: ", &e.Example}, {" Range: ", &e.Range}, {" Default: ", &e.Default}} {
			if before, value, ok := strings.Cut(rest, f.label); ok {
				rest = before
				*f.to = strings.TrimSuffix(value, ".")
			}
		}
		e.Required = rest == " Required."
		comment = comment[:i[0]]
	}
	e.Text = strings.Join(strings.Fields(comment), " ")
	return e
}

var facts = lazyregexp.New(`(?m)^(Required\.|Default: |Range: |Example: )`)

func writtenType(fd protoreflect.FieldDescriptor) string {
	one, many := "text", "texts"
	switch {
	case directory.IsBlock(fd):
		one, many = "group", "groups"
	case fd.Message() != nil && fd.Message().Name() == "Duration":
		one = "time"
	case fd.Message() != nil:
		many = "address spaces"
	case fd.Enum() != nil:
		one = "word"
	case isSize(fd):
		one = "size"
	case fd.Kind() == protoreflect.BoolKind:
		one = "true or false"
	case fd.Kind() == protoreflect.BytesKind:
		one = "base64 text"
	case fd.Kind() != protoreflect.StringKind:
		one = "number"
	}
	if fd.IsList() {
		return "list of " + many
	}
	return one
}
