package document

import (
	"bytes"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"google.golang.org/protobuf/reflect/protopath"
	"google.golang.org/protobuf/reflect/protorange"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/postroad/postroad/internal/lazyregexp"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// Folds are the address ranges that are written over two lines. If an entry of a list is indented by one space
// too many, YAML joins it to the entry before, and its dash makes a range of the two addresses.
type Folds []fold

type fold struct {
	object directory.Key
	field  protoreflect.FieldDescriptor
	path   string
	text   string // "first-last"
	file   string
	line   int // of the second address
}

// Review refuses the folds, but only warns of a range that the same field of the stored object has, so that
// a file in use keeps working. stored returns nil for an object that does not exist.
func (folds Folds) Review(stored func(directory.Key) (*directoryv1.Object, error)) (warnings []string, err error) {
	var errs []error
	for _, f := range folds {
		o, err := stored(f.object)
		switch {
		case err != nil:
			return nil, err
		case o != nil && f.isIn(o):
			warnings = append(warnings, f.Error())
		default:
			errs = append(errs, f)
		}
	}
	return warnings, errors.Join(errs...)
}

// ReviewEdit is [Folds.Review] for the text of one object. original is nil for a new object.
func (folds Folds) ReviewEdit(original *directoryv1.Object) (warnings []string, err error) {
	return folds.Review(func(directory.Key) (*directoryv1.Object, error) { return original, nil })
}

func (f fold) Error() string {
	return fmt.Sprintf("%s: line %d: %s: %s: %s", f.file, f.line, f.object, f.path, f.rule())
}

func (f fold) rule() string {
	return "two lines are joined into the range " + f.text + "; indent both entries alike, or write the range on one line"
}

// isIn compares networks, because some fields store a range as its networks.
func (f fold) isIn(o *directoryv1.Object) bool {
	stored := map[netip.Prefix]bool{}
	_ = protorange.Range(o.ProtoReflect(), func(p protopath.Values) error { // only this function could fail
		if p.Len() > 1 && p.Index(-2).Step.FieldDescriptor() == f.field {
			for _, network := range networksOf(p.Index(-1).Value.String()) {
				stored[network] = true
			}
		}
		return nil
	})
	return !slices.ContainsFunc(networksOf(f.text), func(p netip.Prefix) bool { return !stored[p] })
}

// networksOf returns nothing for a text that is no address, network or range.
func networksOf(text string) []netip.Prefix {
	r, _ := directory.ParseClientRange(text)
	return r.Networks()
}

var (
	addressRange = lazyregexp.New(`([0-9A-Fa-f:.]+)[\s\p{Zs}]*[-–][\s\p{Zs}]*([0-9A-Fa-f:.]+)`)
	yamlComment  = lazyregexp.New(`(?m)(^|[ \t])#.*`)
)

// noteRanges remembers the ranges of a list entry that may have been folded.
func (d *decoder) noteRanges(path string, fd protoreflect.FieldDescriptor, entry string) {
	if !strings.ContainsAny(entry, " \n") || !directory.ListsClients(fd) {
		return
	}
	for _, m := range addressRange().FindAllStringSubmatch(entry, -1) {
		if text := m[1] + "-" + m[2]; len(networksOf(text)) > 0 {
			d.ranges = append(d.ranges, fold{object: directory.Key{Kind: d.kind, Name: d.name}, field: fd, path: path, text: text})
		}
	}
}

// folded returns those ranges that the text has only across a line break. It searches the text, because
// the YAML library does not say where a value ends.
func (s *source) folded(ranges Folds, file string) (folds Folds) {
	for _, f := range ranges {
		if s.breaks == nil {
			s.breaks = s.findBreaks()
		}
		f.file = file
		f.line = s.breaks[f.text]
		if f.line > 0 {
			folds = append(folds, f)
		}
	}
	return folds
}

// findBreaks gives the last line of all that looks like a range, or 0 if the text has that range on one line too.
func (s *source) findBreaks() map[string]int {
	breaks := map[string]int{}
	rest, line := yamlComment().ReplaceAll(s.text, nil), s.before+1
	for m := addressRange().FindSubmatchIndex(rest); m != nil; m = addressRange().FindSubmatchIndex(rest) {
		text := fmt.Sprintf("%s-%s", rest[m[2]:m[3]], rest[m[4]:m[5]])
		line += bytes.Count(rest[:m[4]], []byte("\n"))
		if !bytes.ContainsRune(rest[m[3]:m[4]], '\n') {
			breaks[text] = 0
		} else if _, seen := breaks[text]; !seen {
			breaks[text] = line
		}
		rest = rest[m[4]:] // the second address may begin the next range
	}
	return breaks
}
