package directory

import (
	"errors"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protopath"
	"google.golang.org/protobuf/reflect/protorange"

	"github.com/postroad/postroad/internal/syntax"
)

// TrimKind gives the name of "Kind/name", as objects are printed, if it is of that kind.
func TrimKind(kind, s string) string {
	if k, name, _ := strings.Cut(s, "/"); name != "" && strings.EqualFold(k, kind) {
		return name
	}
	return s
}

// Names are those of all routing groups, servers, virtual servers, or connectors of a kind.
func (c *Configuration) Names(kind string) []string {
	switch kind {
	case KindRoutingGroup:
		return namesOf(c.Groups())
	case KindServer:
		return namesOf(c.Servers())
	case KindVirtualServer:
		return namesOf(c.VirtualServers())
	case KindRoutingGroupConnector:
		return namesOf(c.RoutingGroupConnectors())
	case KindSMTPConnector:
		return namesOf(c.SMTPConnectors())
	case KindForeignConnector:
		return namesOf(c.ForeignConnectors())
	}
	return nil
}

func namesOf[S proto.Message](list []Entry[S]) (names []string) {
	for _, e := range list {
		names = append(names, e.Name)
	}
	return names
}

// maxSpelled bounds for how many missing recipients etcd is asked how they are spelled.
const maxSpelled = 10

// misspelled reports a reference to an object that is written otherwise, if it is one.
func (c *checker) misspelled(field, kind, typed string) bool {
	name := TrimKind(kind, typed)
	right := c.names[Key{kind, strings.ToLower(name)}]
	if right == "" && kind == KindRecipient && c.spelling != nil && len(c.problems) < maxSpelled {
		right = c.spelling(name)
	}
	if right == "" || right == typed {
		return false
	}
	c.failf(field, "is %s, but the %s is called %s; write it so", typed, kind, right)
	return true
}

// Strays warns of typographic quotes and invisible characters around passwords, paths and the
// like, where no rule forbids them.
func Strays(objs []*Object) []Problem {
	var c checker
	for _, o := range objs {
		if c.at = KeyOf(o); c.at.Kind == KindRecipient {
			continue // they are many, and all their fields have rules
		}
		_ = protorange.Range(o.ProtoReflect(), func(v protopath.Values) error {
			text, _ := v.Index(-1).Value.Interface().(string)
			stray := syntax.StrayAround(text)
			if stray == "" {
				return nil
			}
			field := ""
			for _, step := range v.Path[2:] { // behind the object and its spec
				if fd := step.FieldDescriptor(); fd != nil {
					field = FieldPath(field, fd.JSONName())
				}
			}
			if field != "description" && !strings.HasSuffix(field, "reason") {
				c.warnf(field, "begins or ends with %s, and that is part of the value; if it is not meant, type the value again", stray)
			}
			return nil
		})
	}
	return sortProblems(c.warnings)
}

// NewProblem describes a broken rule. The text points out a stray character in a name or an
// argument, and never repeats the password of a URL.
func NewProblem(at Key, field, format string, args ...any) Problem {
	text, values := describe(format, args...)
	texts := append([]string{at.Kind, at.Name, field}, values...)
	return Problem{at.Kind, at.Name, field, syntax.Blame(errors.New(text), texts...).Error()}
}
