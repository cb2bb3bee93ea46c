package httpd

import (
	"bytes"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/go-json-experiment/json/jsontext"
	"google.golang.org/protobuf/reflect/protoreflect"

	submissionv1 "github.com/postroad/postroad/proto/postroad/submission/v1"
)

// parseJSON reads a request. It takes all that protojson takes, and also base64 in lines and
// one string in place of a list of them. protojson itself cannot say in which field an error is, and
// refuses such base64 at most of its lengths.
func parseJSON(content []byte) (*submissionv1.SendRequest, error) {
	r := &jsonReader{rest: bytes.TrimPrefix(content, []byte(byteOrderMark))}
	if isUTF16(r.rest) {
		return nil, errors.New("body: is UTF-16, must be UTF-8; save or encode the JSON as UTF-8")
	}
	req := &submissionv1.SendRequest{}
	if err := r.message("", req.ProtoReflect()); err != nil {
		return nil, err
	}
	r.skipBlanks()
	if len(r.rest) > 0 {
		return nil, errors.New("body: has more text after the closing }; send one JSON object in each request")
	}
	return req, nil
}

func isUTF16(text []byte) bool {
	return bytes.HasPrefix(text, []byte("\xff\xfe")) || bytes.HasPrefix(text, []byte("\xfe\xff")) ||
		bytes.HasPrefix(text, []byte("{\x00")) || bytes.HasPrefix(text, []byte("\x00{"))
}

// jsonReader reads JSON into a message whose values are strings, bytes and messages. It follows the
// schema, so the text cannot make it nest. Its methods take the path of their value, such as
// attachments[0].content, with which each error begins. A [jsontext.Decoder] would refuse base64 in lines.
type jsonReader struct{ rest []byte }

func fieldError(path, format string, args ...any) error {
	if path == "" {
		path = "body"
	}
	return fmt.Errorf("%s: %s", path, fmt.Sprintf(format, args...))
}

func (r *jsonReader) skipBlanks() { r.rest = bytes.TrimLeft(r.rest, " \t\r\n") }

// take consumes a token if it comes next.
func (r *jsonReader) take(token string) (found bool) {
	r.skipBlanks()
	r.rest, found = bytes.CutPrefix(r.rest, []byte(token))
	return found
}

// coming names what comes next. It quotes no value, because a value may be the text of a message.
func (r *jsonReader) coming() string {
	switch {
	case len(r.rest) == 0:
		return "the end of the body"
	case r.rest[0] == '"':
		return "a string"
	case r.rest[0] == '[':
		return "a list"
	case r.rest[0] == '{':
		return "an object"
	case r.rest[0] == '-', r.rest[0] >= '0' && r.rest[0] <= '9':
		return "a number"
	}
	for _, word := range []string{"true", "false", "null"} {
		if bytes.HasPrefix(r.rest, []byte(word)) {
			return word
		}
	}
	first, _ := utf8.DecodeRune(r.rest)
	return fmt.Sprintf("the character %+q", first)
}

func (r *jsonReader) mustBe(path, what string) error {
	return fieldError(path, "must be %s, not %s", what, r.coming())
}

// items reads up to the closing bracket of a list or an object. item reads one, and returns its path.
func (r *jsonReader) items(closing string, item func() (path string, err error)) error {
	for !r.take(closing) {
		path, err := item()
		switch {
		case err != nil:
			return err
		case r.take(closing):
			return nil
		case !r.take(","):
			return fieldError(path, `must be followed by a comma or %s, not by %s; inside a string, write a quotation mark as \"`, closing, r.coming())
		case r.take(closing):
			return fieldError(path, "is followed by a comma, but is the last before %s; remove the comma", closing)
		}
	}
	return nil
}

// members reads the rest of an object. value reads the value of a name.
func (r *jsonReader) members(path string, value func(path, name string) error) error {
	return r.items("}", func() (string, error) {
		if !r.take(`"`) {
			return "", fieldError(path, "must go on with the name of a field in double quotation marks, not with %s", r.coming())
		}
		name, err := r.unquote(path, false)
		if err != nil {
			return "", err
		}
		member := memberPath(path, string(name))
		if !r.take(":") {
			return "", fieldError(member, "the name must be followed by a colon, not by %s", r.coming())
		}
		return member, value(member, string(name))
	})
}

// memberPath quotes a name that could mislead in a message.
func memberPath(path, name string) string {
	const longest = 64
	isPlain := name != "" && len(name) <= longest && !strings.ContainsFunc(name, func(c rune) bool { return c <= ' ' || c > '~' })
	if !isPlain {
		name = fmt.Sprintf("%+.*q", longest, name)
	}
	if path == "" {
		return name
	}
	return path + "." + name
}

func (r *jsonReader) message(path string, m protoreflect.Message) error {
	fields := m.Descriptor().Fields()
	if !r.take("{") {
		return r.mustBe(path, "a JSON object with some of the fields "+fieldNames(fields))
	}
	var given []protoreflect.FieldDescriptor
	return r.members(path, func(member, name string) error {
		field := fields.ByJSONName(name)
		if field == nil {
			field = fields.ByTextName(name)
		}
		if field == nil {
			return fieldError(member, "is an unknown field; choose among %s", fieldNames(fields))
		}
		if slices.Contains(given, field) {
			return fieldError(member, "is given twice; give it once")
		}
		given = append(given, field)
		return r.field(member, m, field)
	})
}

func fieldNames(fields protoreflect.FieldDescriptors) string {
	names := make([]string, fields.Len())
	for i := range names {
		names[i] = fields.Get(i).JSONName()
	}
	return strings.Join(names, ", ")
}

func (r *jsonReader) field(path string, m protoreflect.Message, field protoreflect.FieldDescriptor) error {
	switch {
	case r.take("null"):
		return nil
	case field.IsMap():
		return r.stringMap(path, m.Mutable(field).Map())
	case field.IsList():
		return r.list(path, field.Kind(), m.Mutable(field).List())
	}
	value, err := r.scalar(path, field.Kind())
	if err == nil {
		m.Set(field, value)
	}
	return err
}

func (r *jsonReader) stringMap(path string, m protoreflect.Map) error {
	if !r.take("{") {
		return r.mustBe(path, `an object of strings like {"X-Order": "1001"}`)
	}
	return r.members(path, func(member, name string) error {
		key := protoreflect.ValueOfString(name).MapKey()
		if m.Has(key) {
			return fieldError(member, "is given twice; give it once")
		}
		value, err := r.scalar(member, protoreflect.StringKind)
		if err == nil {
			m.Set(key, value)
		}
		return err
	})
}

func (r *jsonReader) list(path string, kind protoreflect.Kind, list protoreflect.List) error {
	ofObjects := kind == protoreflect.MessageKind
	add := func(item string) error {
		if ofObjects {
			return r.message(item, list.AppendMutable().Message())
		}
		value, err := r.scalar(item, kind)
		if err == nil {
			list.Append(value)
		}
		return err
	}
	switch {
	case r.take("["):
		return r.items("]", func() (string, error) {
			item := path + "[" + strconv.Itoa(list.Len()) + "]"
			return item, add(item)
		})
	case ofObjects:
		return r.mustBe(path, `a list of objects like [{"filename": "a.txt", "content": "YQo="}]`)
	case bytes.HasPrefix(r.rest, []byte(`"`)):
		return add(path)
	}
	return r.mustBe(path, `a string, or a list of strings like ["ada@example.com"]`)
}

func (r *jsonReader) scalar(path string, kind protoreflect.Kind) (protoreflect.Value, error) {
	isBase64 := kind == protoreflect.BytesKind
	if !r.take(`"`) {
		if isBase64 {
			return protoreflect.Value{}, r.mustBe(path, "a string of base64")
		}
		return protoreflect.Value{}, r.mustBe(path, "a string in double quotation marks")
	}
	text, err := r.unquote(path, isBase64)
	if err != nil {
		return protoreflect.Value{}, err
	}
	if !isBase64 {
		return protoreflect.ValueOfString(string(text)), nil
	}
	content, err := decodeBase64(path, text)
	return protoreflect.ValueOfBytes(content), err
}

// unquote reads the rest of a string. The result is a part of the body unless the string has escapes.
// JSON forbids a literal line break, but a shell writes those of base64(1) into the string as they are.
func (r *jsonReader) unquote(path string, mayBreakLines bool) ([]byte, error) {
	end := closingQuote(r.rest)
	if end < 0 {
		return nil, fieldError(path, "has a string without its closing quotation mark; check that the body is complete")
	}
	text := r.rest[:end]
	r.rest = r.rest[end+1:]
	for _, c := range text {
		isLineBreak := c == '\n' || c == '\r'
		if c < ' ' && !(isLineBreak && mayBreakLines) {
			return nil, fieldError(path, `has a literal line break or control character in a string; write it as \u%04x, or a line break as \n`, c)
		}
	}
	if !utf8.Valid(text) {
		return nil, fieldError(path, "has text that is not UTF-8; encode the JSON as UTF-8")
	}
	if bytes.IndexByte(text, '\\') < 0 {
		return text, nil
	}
	return unescape(path, text)
}

func closingQuote(text []byte) int {
	for i := 0; i < len(text); i++ {
		switch text[i] {
		case '\\':
			i++
		case '"':
			return i
		}
	}
	return -1
}

// unescape decodes the escapes of a string that has no other fault. It drops the literal line breaks of base64.
func unescape(path string, text []byte) ([]byte, error) {
	plain := make([]byte, 0, len(text)+len(`""`))
	for line := range bytes.FieldsFuncSeq(text, func(c rune) bool { return c == '\n' || c == '\r' }) {
		quoted := jsontext.Value(slices.Concat([]byte(`"`), line, []byte(`"`)))
		var err error
		switch plain, err = jsontext.AppendUnquote(plain, quoted); {
		case err == nil:
		case quoted.IsValid(jsontext.AllowInvalidUTF8(true)):
			return nil, fieldError(path, `has half of a surrogate pair like \ud83d\ude00; do not cut a text within a character`)
		default:
			return nil, fieldError(path, `has a backslash that begins no escape of JSON; write a backslash as \\`)
		}
	}
	return plain, nil
}

// decodeBase64 takes both alphabets of RFC 4648, with or without padding and line breaks. It refuses a
// blank, because that is what form encoding makes of a plus, and the file would arrive damaged.
func decodeBase64(path string, text []byte) ([]byte, error) {
	encoding := base64.StdEncoding
	if bytes.ContainsAny(text, "-_") {
		encoding = base64.URLEncoding
	}
	if bytes.IndexByte(text, '=') < 0 {
		encoding = encoding.WithPadding(base64.NoPadding)
	}
	content, err := encoding.AppendDecode(nil, text)
	if at, corrupt := errors.AsType[base64.CorruptInputError](err); corrupt {
		return nil, fieldError(path, "must be base64, but is damaged or cut off at character %d; encode the whole file at once, without blanks or a prefix like data:", at+1)
	}
	return content, err
}
