package document

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	yamlv3 "go.yaml.in/yaml/v3"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/postroad/postroad/internal/secret"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// Mistakes is the error for files in which every object could be made out, although some of its
// fields are wrong.
type Mistakes struct {
	error
	// Guessed holds all objects, with mistyped names corrected and wrong values left out. The objects
	// serve to find further mistakes in a dry run, and must never be stored.
	Guessed []*directoryv1.Object
}

// mistakes joins errs. The result is a [Mistakes] if guessed is complete.
func mistakes(errs []error, guessed []*directoryv1.Object, complete bool) error {
	if len(errs) == 0 || !complete {
		return errors.Join(errs...)
	}
	return &Mistakes{errors.Join(errs...), guessed}
}

// withholds reports an unknown key without its name if that may be a part of a password, and says whether it has
// done so. A key without a value is named only if it resembles a field.
func (d *decoder) withholds(path, key string, value any, fields protoreflect.FieldDescriptors) bool {
	if len(d.errs) > maxErrors {
		return true
	}
	word, _, hasBlank := strings.Cut(key, " ")
	lacksColon := hasBlank && fieldNamed(fields, word) != nil
	meantAsField := value != nil || len(Similar(jsonNames(fields), key)) > 0 || len(d.pathsOf(key)) > 0
	if secret.IsName(key) && meantAsField && !lacksColon {
		return false
	}
	d.fail(path, "has an unknown field %s; %s", secret.Withheld, secret.CureOfSplitValue)
	return true
}

// unknownField reports a key that the message does not have. It returns the field that was
// probably meant, or nil.
func (d *decoder) unknownField(path, key string, fields protoreflect.FieldDescriptors) protoreflect.FieldDescriptor {
	if len(d.errs) > maxErrors {
		return nil
	}
	near := Similar(jsonNames(fields), key)
	elsewhere := d.pathsOf(key)
	switch {
	case len(elsewhere) > 0 && (len(near) == 0 || distance(folded(near[0]), folded(key)) > 1):
		d.fail(path, "there is no such field here; did you mean %s? Check the indentation", strings.Join(elsewhere, " or "))
	case len(near) > 0:
		d.fail(path, "there is no such field; did you mean %s?", strings.Join(near, " or "))
		return fields.ByJSONName(near[0])
	default:
		d.fail(path, "there is no such field; there are %s", fieldNames(fields))
	}
	return nil
}

// pathsOf returns the places at which the object's kind has a field of this name. The name may
// be a path itself, as in "retry.first: 5m".
func (d *decoder) pathsOf(key string) (found []string) {
	suffix := "." + folded(key)
	var walk func(path string, fd protoreflect.FieldDescriptor)
	walk = func(path string, fd protoreflect.FieldDescriptor) {
		if strings.HasSuffix(strings.ToLower(path), suffix) {
			found = append(found, path)
		}
		for i := 0; directory.IsBlock(fd) && i < fd.Message().Fields().Len(); i++ {
			inner := fd.Message().Fields().Get(i)
			walk(path+"."+inner.JSONName(), inner)
		}
	}
	if spec := directory.SpecField(d.kind); spec != nil {
		walk("spec", spec)
	}
	return found
}

// maxLocated is the length of the longest document whose mistakes get line numbers. Finding them
// takes many times that length in memory.
const maxLocated = 4 << 20

// source is the text between two document markers. It is parsed a second time, with line
// numbers, only if it has a mistake.
type source struct {
	text   []byte
	before int // the number of lines of the file before text
	values []locatedValue
	parsed bool
	// breaks is the result of [source.findBreaks], once it is needed.
	breaks map[string]int
}

// locatedValue is one YAML or JSON value of a source.
type locatedValue struct {
	root   yamlv3.Node
	before int // the number of lines of the source before the value
}

func (s *source) parse() {
	s.parsed = true
	line := 0
	from := int64(0)
	for dec := json.NewDecoder(bytes.NewReader(s.text)); dec.Decode(new(json.RawMessage)) == nil; from = dec.InputOffset() {
		text := s.text[from:dec.InputOffset()]
		s.add(text, line)
		line += bytes.Count(text, []byte("\n"))
	}
	if len(bytes.TrimSpace(s.text[from:])) > 0 { // the text is not JSON
		s.values = nil
		s.add(s.text, 0)
	}
}

func (s *source) add(text []byte, before int) {
	v := locatedValue{before: before}
	_ = yamlv3.Unmarshal(text, &v.root) // an empty root gives no line numbers
	s.values = append(s.values, v)
}

// line returns the line of the file in which the object has a field. For a missing field it
// returns the object's first line, and 0 if that is unknown too.
func (e rawObject) line(field string) int {
	s := e.source
	if !s.parsed && len(s.text) <= maxLocated {
		s.parse()
	}
	if e.index >= len(s.values) || len(s.values[e.index].root.Content) == 0 {
		return 0
	}
	v := s.values[e.index]
	object := v.root.Content[0]
	if e.item > 0 && e.item <= len(object.Content) {
		object = object.Content[e.item-1]
	}
	return s.before + v.before + cmp.Or(lineOf(object, ".spec."+field), lineOf(object, "."+field), object.Line)
}

// lineOf follows a path such as ".milters[0].name" from n. It returns 0 if the path leads nowhere.
func lineOf(n *yamlv3.Node, path string) int {
	if n.Kind == yamlv3.AliasNode {
		n = n.Alias
	}
	for i, child := range n.Content {
		step := ""
		value := child
		switch {
		case n.Kind != yamlv3.MappingNode:
			step = "[" + strconv.Itoa(i) + "]"
		case i%2 == 0: // keys and values alternate
			step = "." + child.Value
			value = n.Content[i+1]
		default:
			continue
		}
		if len(path) < len(step) || !strings.EqualFold(path[:len(step)], step) {
			continue
		}
		if len(path) == len(step) {
			return child.Line
		}
		if line := lineOf(value, path[len(step):]); line > 0 {
			return line
		}
	}
	return 0
}

// locate puts the file's name and the place before each mistake of an object, and sorts them by line.
func (e rawObject) locate(file string, err error) []error {
	var errs []error
	lines := map[error]int{}
	for _, one := range unjoin(err) {
		line := 0
		if p, ok := one.(directory.Problem); ok {
			line = e.line(p.Field)
		}
		located := fmt.Errorf("%s: %s%w", file, e.place(line), one)
		errs = append(errs, located)
		lines[located] = line
	}
	slices.SortStableFunc(errs, func(a, b error) int { return cmp.Compare(lines[a], lines[b]) })
	return errs
}

// place names the object by a line, or by the number of its document if line is 0.
func (e rawObject) place(line int) string {
	place := fmt.Sprint("line ", line)
	switch {
	case e.document == 0:
		return ""
	case line == 0:
		place = fmt.Sprint("document ", e.document)
	}
	if e.item > 0 {
		place += fmt.Sprint(", entry ", e.item)
	}
	return place + ": "
}
