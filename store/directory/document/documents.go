package document

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/go-json-experiment/json/jsontext"
	"go.yaml.in/yaml/v2"
	yamlv3 "go.yaml.in/yaml/v3"

	"github.com/postroad/postroad/internal/lazyregexp"
	"github.com/postroad/postroad/internal/secret"
	"github.com/postroad/postroad/internal/syntax"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/textfile"
)

// readFile reads one document after the other, so that no more than one is in memory
// beside the objects. The origin is that of a backup.
func readFile(r io.Reader, name string) (objs []*directoryv1.Object, b fileMarks, err error) {
	var errs []error
	allGuessed := true
	file := bufio.NewReader(r)
	if Encrypted(file) {
		return nil, b, fmt.Errorf("%s: is encrypted; restore it with --identity or --passphrase-file, or read it with `age --decrypt`", name)
	}
	docs := documents{in: bufio.NewReader(textfile.NewReader(file))}
	for e, err := range docs.entries() {
		var o *directoryv1.Object
		if err == nil {
			o, err = b.decode(e, name)
		}
		if err != nil {
			allGuessed = allGuessed && o != nil
			for _, one := range e.locate(name, err) {
				if len(errs) == maxErrors {
					return nil, b, errors.Join(append(errs, fmt.Errorf("%s: has more than %d mistakes, and was not read further", name, maxErrors))...)
				}
				errs = append(errs, one)
			}
			if errors.Is(err, errAliases) { // the budget is the file's, so later documents would only repeat this
				break
			}
		}
		if o != nil {
			objs = append(objs, o)
		}
	}
	if len(objs)+len(errs) == 0 && b.origin == nil {
		return nil, b, fmt.Errorf("%s: holds no object; each has the fields kind, name and spec", name)
	}
	b.complete = docs.ended
	if len(errs) > 0 {
		return nil, b, mistakes(errs, objs, allGuessed && b.origin == nil)
	}
	return objs, b, nil
}

func unjoin(err error) []error {
	if j, ok := err.(interface{ Unwrap() []error }); ok {
		return j.Unwrap()
	}
	return []error{err}
}

// rawObject is what should be an object: a document, or an entry of one that is a list.
type rawObject struct {
	document int // from 1; 0 if the file cannot be read on
	item     int // from 1; 0 outside of lists
	value    any // as encoding/json has it, with json.Number

	source *source // valid until the next document is read
	index  int     // of the value within source, which may hold several JSON values
}

// documents cuts a stream at lines that are a document marker (YAML 1.1 section 9.1).
type documents struct {
	in    *bufio.Reader
	doc   bytes.Buffer
	rest  []byte // what followed the last marker on its line
	line  int    // lines read
	first int    // lines before the document that next gave
	begun bool   // a document was given
	done  bool
	ended bool // by the marker "..."

	aliases aliasBudget
}

// entries gives all that a file has. Behind a mistake it goes on with the next document.
func (d *documents) entries() iter.Seq2[rawObject, error] {
	return func(yield func(rawObject, error) bool) {
		for number := 1; ; {
			text, err := d.next()
			if err == io.EOF {
				return
			}
			if err != nil {
				yield(rawObject{}, err)
				return
			}
			src := &source{text: text, before: d.first}
			first := number
			for v, err := range values(text, &d.aliases) {
				list, isList := v.([]any)
				if !isList {
					list = []any{v}
				}
				for i, v := range list {
					e := rawObject{document: number, value: v, source: src, index: number - first}
					if isList {
						e.item = i + 1
					}
					if !yield(e, atLine(err, d.first)) {
						return
					}
				}
				number++
			}
		}
	}
}

// next gives the text of the next document, until io.EOF. It is valid until the next call.
func (d *documents) next() ([]byte, error) {
	if d.done {
		return nil, io.EOF
	}
	d.doc.Reset()
	d.doc.Write(d.rest)
	d.first = d.line
	if len(d.rest) > 0 {
		d.first--
	}
	blank := isBlank(d.rest)
	for {
		text, err := d.in.ReadBytes('\n')
		if err != nil && err != io.EOF {
			return nil, err
		}
		d.line++
		switch {
		case isMarker(text, "---"):
			// What follows the marker on its line belongs to the next document.
			d.rest = append([]byte("   "), text[3:]...)
			if d.begun && !d.ended || !blank {
				d.begun, d.ended = true, false
				return d.doc.Bytes(), nil
			}
			d.ended = false
			d.doc.Reset()
			d.doc.Write(d.rest)
			d.first = d.line - 1
			blank = isBlank(d.rest)
		case isMarker(text, "...") && !isBlank(text[3:]):
			return nil, fmt.Errorf("line %d has text behind the ... that ends a document; begin a new line", d.line)
		case isMarker(text, "...") && !blank:
			d.rest = nil
			d.begun = true
			d.ended = true
			return d.doc.Bytes(), nil
		case isMarker(text, "..."), blank && bytes.HasPrefix(text, []byte("%")):
			d.doc.WriteByte('\n') // the library refuses %YAML 1.2, of which we need no more than of 1.1
		default:
			blank = blank && isBlank(text)
			d.ended = d.ended && isBlank(text)
			d.doc.Write(text)
		}
		if err == io.EOF {
			d.done = true
			return d.doc.Bytes(), nil
		}
	}
}

func isBlank(line []byte) bool {
	line = bytes.TrimSpace(line)
	return len(line) == 0 || line[0] == '#'
}

func isMarker(line []byte, marker string) bool {
	rest, ok := bytes.CutPrefix(line, []byte(marker))
	return ok && (len(rest) == 0 || strings.IndexByte(" \t\n", rest[0]) >= 0)
}

// syntaxError is what a parser says, with line numbers of the document.
type syntaxError struct{ format, text string }

func (e syntaxError) Error() string { return "is not " + e.format + ": " + e.text }

// atLine makes the line numbers of a syntax error those of the file.
func atLine(err error, before int) error {
	e, ok := err.(syntaxError)
	if !ok {
		return err
	}
	return syntaxError{e.format, lineNumber().ReplaceAllStringFunc(e.text, func(m string) string {
		at := strings.Index(m, "line ") + len("line ")
		n, _ := strconv.Atoi(m[at : len(m)-1])
		return m[:at] + strconv.Itoa(n+before) + ":"
	})}
}

var lineNumber = lazyregexp.New(`(?m)^\s*line [0-9]+:`)

// values gives what is between two markers: JSON values one behind the other, or YAML. An
// empty text is nil.
func values(text []byte, aliases *aliasBudget) iter.Seq2[any, error] {
	return func(yield func(any, error) bool) {
		if start := bytes.TrimLeft(text, " \t\n"); len(start) == 0 || start[0] != '{' && start[0] != '[' {
			yamlValues(text, aliases, yield)
			return
		}
		mayBeYAML, err := checkJSON(text)
		switch {
		case mayBeYAML: // YAML has braces too, with fewer quotes.
			yamlValues(text, aliases, func(v any, wrong error) bool {
				if wrong != nil && !isExcess(wrong) && quotedKey().Match(text) {
					wrong = err
				}
				return yield(v, wrong)
			})
		case err != nil:
			yield(nil, err)
		default:
			dec := json.NewDecoder(bytes.NewReader(text))
			for dec.UseNumber(); dec.More(); {
				var v any
				if err := dec.Decode(&v); !yield(v, err) || err != nil {
					return
				}
			}
		}
	}
}

// checkJSON also refuses what encoding/json would take for something else: a repeated key, or half of a character.
func checkJSON(text []byte) (mayBeYAML bool, err error) {
	dec := jsontext.NewDecoder(bytes.NewBuffer(text))
	for err == nil && dec.StackDepth() <= maxDepth {
		_, err = dec.ReadToken()
	}
	wrong, isWrong := errors.AsType[*jsontext.SyntacticError](err)
	switch {
	case err == io.EOF:
		return false, nil
	case !isWrong:
		return false, cmp.Or(err, errTooDeep)
	}
	end := min(int(wrong.ByteOffset), len(bytes.TrimRight(text, " \t\n")))
	line := 1 + bytes.Count(text[:end], []byte("\n"))
	at := func(format string, args ...any) error {
		return syntaxError{"JSON", fmt.Sprintf("line %d: ", line) + fmt.Sprintf(format, args...)}
	}
	switch word := notNumber().FindSubmatch(text[dec.InputOffset():]); {
	case word != nil:
		return false, at("%s is no value; leave the field out", word[1])
	case wrong.Err == jsontext.ErrDuplicateName:
		return false, at("%q is there twice; keep one", wrong.JSONPointer.LastToken())
	case wrong.Err == io.ErrUnexpectedEOF:
		return false, at("the text ends before its last bracket; take the whole file")
	case halfRune().MatchString(wrong.Err.Error()):
		return false, at("a text has a half of a character, such as \\ud83d without its other half; write the whole text in UTF-8")
	}
	return true, at("%s%s", quotedText().ReplaceAllString(wrong.Err.Error(), "invalid character"), syntax.Foreign(text))
}

var (
	quotedKey = lazyregexp.New(`^[\s[]*\{\s*"`)
	// quotedText is the part of a JSON error that may quote letters of a password.
	quotedText = lazyregexp.New(`^invalid (character '.[^']*'+|escape sequence .*[\x60"])`)
	notNumber  = lazyregexp.New(`^[\s:,]*(NaN|-?Infinity)\b`)
	halfRune   = lazyregexp.New(`^invalid (surrogate pair|escape sequence .\\+u[dD][89a-fA-F])`)
)

func yamlValues(text []byte, aliases *aliasBudget, yield func(any, error) bool) {
	if err := aliases.check(text); err != nil {
		yield(nil, yamlError(err, text))
		return
	}
	dec := yaml.NewDecoder(bytes.NewReader(text))
	dec.SetStrict(true)
	var written *yamlv3.Decoder
	if mayLoseDigits(text) {
		written = yamlv3.NewDecoder(bytes.NewReader(text))
	}
	for first := true; ; first = false {
		var v any
		err := dec.Decode(&v)
		if err == io.EOF {
			if first {
				yield(nil, nil)
			}
			return
		}
		if err == nil {
			v, err = plain(v, 0)
		}
		if err != nil {
			yield(nil, yamlError(err, text))
			return
		}
		var root yamlv3.Node
		if written != nil && written.Decode(&root) == nil && len(root.Content) > 0 {
			v = withDigits(v, root.Content[0])
		}
		if !yield(v, nil) {
			return
		}
	}
}

func yamlError(err error, text []byte) error {
	if isExcess(err) {
		return err
	}
	hint := syntax.Foreign(text)
	if hint == "" && (strings.Contains(err.Error(), "cannot start any token") || strings.Contains(err.Error(), "expected alphabetic or numeric")) {
		hint = "; put quotes around a value that begins with *, % or @"
	}
	return syntaxError{"YAML", secret.FromYAML(err, text).Error() + hint}
}

// plain turns what the YAML library gives into what encoding/json would.
func plain(v any, depth int) (any, error) {
	if depth > maxDepth {
		return nil, errTooDeep
	}
	var err error
	switch v := v.(type) {
	case map[any]any:
		m := make(map[string]any, len(v))
		for key, value := range v {
			if m[fmt.Sprint(key)], err = plain(value, depth+1); err != nil {
				return nil, err
			}
		}
		return m, nil
	case []any:
		for i := range v {
			if v[i], err = plain(v[i], depth+1); err != nil {
				return nil, err
			}
		}
	case int, int64, uint64:
		return json.Number(fmt.Sprint(v)), nil
	case float64:
		if math.IsNaN(v) || math.IsInf(v, 0) {
			return nil, errors.New("NaN and infinity are no values; leave the field out")
		}
		return json.Number(strconv.FormatFloat(v, 'f', -1, 64)), nil
	case time.Time:
		return v.Format(time.RFC3339Nano), nil
	}
	return v, nil
}
