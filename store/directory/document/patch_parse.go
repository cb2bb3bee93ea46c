package document

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"github.com/postroad/postroad/internal/secret"
	"github.com/postroad/postroad/store/directory"
)

// The operators of a [Patch].
const (
	opSet    = "="
	opAdd    = "+="
	opRemove = "-="
)

// Patch is the change of one field, as `postroadctl patch` takes it.
type Patch struct {
	// Path is the field as the user wrote it.
	Path string

	steps []step
	op    string
	// values has one value for a single field or entry, any number for a list, and none for a reset.
	values []protoreflect.Value
}

// step is one name of a path. In a list it may choose an entry, by its place or by one of its fields.
type step struct {
	field protoreflect.FieldDescriptor
	// choice is the text between the brackets. It is empty for the field as a whole.
	choice string
	place  int
	key    protoreflect.FieldDescriptor // nil if place chooses the entry
	want   protoreflect.Value
}

// ParsePatch reads FIELD=VALUE, FIELD+=VALUE or FIELD-=VALUE, and checks both sides against the
// schema of a kind. A secret must have the value "-", and askSecret then gives the real one.
func ParsePatch(kind, text string, askSecret func() (string, error)) (Patch, error) {
	spec := directory.SpecField(kind)
	if spec == nil {
		return Patch{}, fmt.Errorf("there is no kind %q", kind)
	}
	path, op, value := cutOperator(text)
	if op == "" || path == "" { // the text is not repeated, because it may be a password behind a stray space
		return Patch{}, errors.New("a change must be FIELD=VALUE, FIELD+=VALUE or FIELD-=VALUE; put quotes around a change that has spaces or brackets")
	}
	p := Patch{Path: path, op: op}
	var err error
	if p.steps, err = parsePath(kind, spec.Message(), path); err != nil {
		return Patch{}, err
	}
	last := p.steps[len(p.steps)-1]
	wholeList := last.field.IsList() && last.choice == ""
	switch {
	case isSecret(last.field):
		p.values, err = secretValue(last.field, op+value, askSecret)
	case op != opSet && !wholeList:
		err = fmt.Errorf("is no list, so it takes = and not %s", op)
	default:
		p.values, err = parseValues(last.field, value, wholeList)
	}
	if err == nil && op != opSet && len(p.values) == 0 {
		err = fmt.Errorf("needs a value behind %s; %s= empties the list", op, path)
	}
	if err != nil {
		return Patch{}, fmt.Errorf("%s: %w", path, err)
	}
	return p, nil
}

// cutOperator splits a text at the first operator outside brackets. op is empty if there is none.
func cutOperator(text string) (path, op, value string) {
	inBrackets := false
	for i, r := range text {
		switch {
		case r == '[' || r == ']':
			inBrackets = r == '['
		case r == '=' && !inBrackets:
			for _, op := range []string{opAdd, opRemove, opSet} {
				if path, ok := strings.CutSuffix(text[:i+1], op); ok {
					return path, op, text[i+1:]
				}
			}
		}
	}
	return "", "", ""
}

func parsePath(kind string, in protoreflect.MessageDescriptor, path string) (steps []step, err error) {
	rest := strings.TrimPrefix(path, "spec.")
	for at := kind; ; {
		end := strings.IndexAny(rest+".", ".[")
		s := step{field: fieldNamed(in.Fields(), rest[:end])}
		if s.field == nil {
			return nil, unknownStep(at, rest[:end])
		}
		name := s.field.JSONName()
		at += "." + name
		rest = rest[end:]
		if inner, ok := strings.CutPrefix(rest, "["); ok {
			s.choice, rest, _ = strings.Cut(inner, "]")
			if err := s.parseChoice(at); err != nil {
				return nil, fmt.Errorf("%s: %w", path, err)
			}
		}
		steps = append(steps, s)
		switch {
		case rest == "":
			return steps, nil
		case rest[0] != '.':
			return nil, fmt.Errorf("%s: a dot must follow the bracket", path)
		case !directory.IsBlock(s.field):
			return nil, fmt.Errorf("%s: %s has no fields; give it a value as a whole", path, name)
		case s.field.IsList() && s.choice == "":
			return nil, fmt.Errorf("%s: %s is a list; choose an entry with %[2]s[0] or %[2]s[FIELD=VALUE]", path, name)
		}
		in = s.field.Message()
		rest = rest[1:]
	}
}

// unknownStep suggests the fields of the same kind that the user may have meant, with their whole paths.
func unknownStep(at, name string) error {
	if !secret.IsName(name) {
		return fmt.Errorf("%s has no field of that name %s; 'postroadctl explain %[1]s' lists its fields", at, secret.Withheld)
	}
	kind, _, _ := strings.Cut(at, ".")
	if at == kind && metadataField(name) != nil {
		return fmt.Errorf("%s is not in the spec, so only 'postroadctl apply' sets it", name)
	}
	block, _ := Explain(at) // both paths come from the schema
	whole, _ := Explain(kind)
	near := Similar(paths(block.Fields), name)
	if len(near) == 0 {
		near = Similar(paths(everything(whole.Fields)), name)
	}
	if len(near) == 0 {
		return fmt.Errorf("%s has no field %q; 'postroadctl explain %[1]s' lists its fields", at, name)
	}
	for i := range near {
		near[i] = strings.TrimPrefix(near[i], kind+".")
	}
	return fmt.Errorf("%s has no field %q; did you mean %s?", at, name, strings.Join(near, " or "))
}

func (s *step) parseChoice(at string) error {
	if !s.field.IsList() {
		return fmt.Errorf("%s is no list, so it takes no brackets", s.field.JSONName())
	}
	name, value, byField := strings.Cut(s.choice, "=")
	if !byField || !directory.IsBlock(s.field) {
		place, err := strconv.ParseUint(s.choice, 10, 31)
		if err != nil {
			return errors.New("the brackets must hold a place, counted from 0, or in a list of groups FIELD=VALUE")
		}
		s.place = int(place)
		return nil
	}
	if s.key = fieldNamed(s.field.Message().Fields(), name); s.key == nil {
		return unknownStep(at, name)
	}
	values, err := parseValues(s.key, value, false)
	if err == nil && len(values) == 0 {
		err = errors.New("needs a value")
	}
	if err != nil {
		return fmt.Errorf("%s %w", name, err)
	}
	s.want = values[0]
	return nil
}

// isSecret recognises the fields that [directory.HideSecrets] hides and that people write.
func isSecret(fd protoreflect.FieldDescriptor) bool {
	return fd.Name() == "password" || fd.Name() == "private_key"
}

func secretValue(fd protoreflect.FieldDescriptor, assignment string, ask func() (string, error)) ([]protoreflect.Value, error) {
	if assignment != "=-" {
		return nil, fmt.Errorf("is a secret, which other users could see in a command line; write %s=- and give it on standard input", fd.JSONName())
	}
	text, err := ask()
	if err != nil {
		return nil, err
	}
	if text == "" {
		return nil, errors.New("standard input is empty")
	}
	return decodeValues(fd, []any{text}, text)
}

// parseValues reads the right side of a patch. A list takes several values in brackets, or one without them.
func parseValues(fd protoreflect.FieldDescriptor, text string, asList bool) ([]protoreflect.Value, error) {
	if text == "" || text == "null" {
		return nil, nil
	}
	several := asList && text[0] == '[' && strings.HasSuffix(text, "]") // "[::1]:25" is one address
	// The brackets of a smart host decide whether MX records are used, so a guess could misroute mail.
	if several && fd.Name() == "smart_hosts" && text != "[]" && !strings.ContainsAny(text, `,"'`) {
		return nil, errors.New(`may be a list or one host in brackets; write ["[HOST]"] or [HOST]:25 for that host, or HOST for its MX records`)
	}
	quoted := text[0] == '"' || text[0] == '\''
	// Text needs no quotes here, so that a * or a # in it cannot change its meaning.
	var v any = text
	if several || quoted || directory.IsBlock(fd) || fd.Kind() == protoreflect.BoolKind {
		var err error
		if v, err = oneValue(text); err != nil {
			return nil, err
		}
	}
	if items, ok := v.([]any); ok && several {
		return decodeValues(fd, items, text)
	}
	all, err := decodeValues(fd, []any{v}, text)
	if len(all) > 1 && !asList {
		return nil, fmt.Errorf("stands for %d entries, and only one fits here; change the list with += and -=", len(all))
	}
	return all, err
}

func oneValue(text string) (any, error) {
	var all []any
	for v, err := range values([]byte(text), new(aliasBudget)) {
		if err != nil {
			return nil, err
		}
		all = append(all, v)
	}
	if len(all) != 1 {
		return nil, errors.New("must be one value")
	}
	return all[0], nil
}

func decodeValues(fd protoreflect.FieldDescriptor, items []any, typed string) (all []protoreflect.Value, err error) {
	empty := func() protoreflect.Value {
		block, _ := protoregistry.GlobalTypes.FindMessageByName(fd.Message().FullName()) // the schema is compiled in
		return protoreflect.ValueOfMessage(block.New())
	}
	var d decoder
	for _, item := range items {
		all = append(all, d.entries("", fd, item, empty)...)
	}
	if folds := (&source{text: []byte(typed)}).folded(d.ranges, ""); len(folds) > 0 {
		return nil, fmt.Errorf("line %d: %s", folds[0].line, folds[0].rule())
	}
	if p := (directory.Problem{}); errors.As(errors.Join(d.errs...), &p) {
		return nil, errors.New(strings.TrimPrefix(p.Field+": "+p.Rule, ": "))
	}
	return all, errors.Join(d.errs...)
}
