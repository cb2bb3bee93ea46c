package rewrite

import (
	"fmt"
	"mime"
	"regexp"
	"slices"
	"strings"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/header"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// verb is what an edit does.
type verb uint8

const (
	add verb = iota
	replace
	remove
)

func (v verb) String() string { return [...]string{"adds", "replaces", "removes"}[v] }

// edit is one entry of a rule's headers.
type edit struct {
	verb    verb
	name    string
	pattern *regexp.Regexp // nil: all fields of the name
	value   template
	spec    *directoryv1.HeaderEdit
}

func newEdit(spec *directoryv1.HeaderEdit, path string, bad *faults) edit {
	names := []string{add: spec.GetAdd(), replace: spec.GetReplace(), remove: spec.GetRemove()}
	if count(names...) != 1 {
		bad.add(path, "must have exactly one of add, replace and remove; write an entry for each change")
		return edit{}
	}
	e := edit{verb: verb(slices.IndexFunc(names, func(s string) bool { return s != "" })), spec: spec}
	if e.name = strings.TrimSuffix(names[e.verb], ":"); !isFieldName(e.name) {
		bad.add(path, "%q is no name of a header field; write it like X-Relayed-For, and the text in value", names[e.verb])
	}
	value := strings.TrimSpace(spec.GetValue())
	switch {
	case e.name == filter.AnyField && e.verb == remove && spec.GetPattern() == "":
		bad.add(path+".pattern", "is missing, so the whole header would be removed; write a pattern such as ^X-Spam-")
	case e.verb == add && spec.GetPattern() != "":
		bad.add(path+".pattern", "counts only with replace and remove; to add a field to some messages, write the condition in match")
	case e.verb == remove && value != "":
		bad.add(path+".value", "counts only with add and replace; write replace, or leave it out")
	case e.verb != remove && value == "":
		bad.add(path+".value", "is missing; write the text of the header field")
	case header.OneLine(value) != value:
		bad.add(path+".value", "has a line break or another control character; write it on one line, because long fields are folded for you")
	}
	if spec.GetPattern() != "" {
		if e.pattern = compilePattern(spec.GetPattern(), path, bad); e.pattern == nil {
			return e
		}
	}
	var err error
	if e.value, err = parseTemplate(value, e.pattern); err != nil {
		bad.add(path+".value", "%v", err)
	}
	return e
}

// String describes the edit as the rest of a sentence about its rule.
func (e edit) String() string {
	text := e.verb.String() + " the header field " + e.name
	if e.verb != remove {
		text += fmt.Sprintf(" with the value %q", e.spec.GetValue())
	}
	if e.pattern != nil {
		text += " if it matches " + e.spec.GetPattern()
	}
	return text
}

// single are the fields that a message may have only once (RFC 5322 section 3.6).
var single = []string{"Date", "From", "Sender", "Reply-To", "To", "Cc", "Bcc", "Message-ID", "In-Reply-To", "References", "Subject"}

// line is a header field during the edits of one rule.
type line struct {
	header.RawField
	written bool // by an earlier edit, so the later ones leave it alone
}

// apply returns the edited header, and whether it differs. It may change h.
func (e edit) apply(h []line) (_ []line, changed bool) {
	if e.verb == add {
		if among(single, e.name) && slices.ContainsFunc(h, func(l line) bool { return l.Is(e.name) }) {
			return h, false
		}
		return append(h, line{e.field(nil), true}), true
	}
	kept := h[:0]
	for _, l := range h {
		switch groups, ok := e.matches(l.RawField); {
		case !ok || l.written:
			kept = append(kept, l)
		case e.verb == remove:
			changed = true
		default:
			f := e.field(groups)
			kept = append(kept, line{f, true})
			changed = changed || f != l.RawField
		}
	}
	return kept, changed
}

// buildsAuthor says whether captures would give the message an author that is neither in the old
// field nor spelled out in the edit. A field that cannot be read may show any author.
func (e edit) buildsAuthor(h []line) bool {
	if e.verb != replace || len(e.value) < 2 || !header.RawField(e.name).NamesAuthor() {
		return false
	}
	spelled, _ := header.Authors(e.value.expand(func(int) string { return "" }))
	return slices.ContainsFunc(h, func(l line) bool {
		groups, ok := e.matches(l.RawField)
		if !ok || l.written {
			return false
		}
		old, _ := header.Authors(l.Unfolded())
		known := slices.Concat(old, spelled)
		built, err := header.Authors(e.field(groups).Unfolded())
		return err != nil || slices.ContainsFunc(built, func(a mail.Address) bool {
			return !slices.ContainsFunc(known, func(k mail.Address) bool { return k.Key() == a.Key() })
		})
	})
}

// matches looks at the value as it is written. Encoded words stay encoded in the captures.
func (e edit) matches(f header.RawField) (groups []string, ok bool) {
	if e.name == filter.AnyField && e.verb == remove && e.pattern != nil {
		return nil, e.pattern.MatchString(header.OneLine(f.Line()))
	}
	if is := f.Is(e.name); !is || e.pattern == nil {
		return nil, is
	}
	groups = e.pattern.FindStringSubmatch(header.OneLine(f.Unfolded()))
	return groups, groups != nil
}

func (e edit) field(groups []string) header.RawField {
	if mail.IsASCII(e.spec.GetValue()) {
		return newField(e.name, e.value.expand(func(n int) string { return groups[n] }))
	}
	// A capture in Latin-1 would make the whole value count as Latin-1.
	return newField(e.name, encoded(e.name, e.value.expand(func(n int) string { return header.Raw(groups[n]) })))
}

// encoded writes a value in ASCII (RFC 2047). Of a field with addresses, it encodes only the names.
func encoded(name, value string) string {
	list, err := header.Addresses(value)
	if err != nil || !among(addressFields, name) {
		return mime.QEncoding.Encode("utf-8", header.OneLine(header.Text(value)))
	}
	parts := make([]string, len(list))
	for i, m := range list {
		m.Name = header.OneLine(m.Name)
		parts[i] = m.String()
	}
	return strings.Join(parts, ", ")
}

// newField makes one header field, whatever the value holds.
func newField(name, value string) header.RawField {
	return folded(name + ": " + header.OneLine(value))
}

// folded ends a field, and breaks its lines if they have become too long.
func folded(text string) header.RawField {
	h := header.Fields{header.RawField(text + "\r\n")}
	h.Fold()
	return h[0]
}
