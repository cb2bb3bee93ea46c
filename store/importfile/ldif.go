package importfile

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"iter"
	"slices"
	"strings"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/people"
)

// ldifReader reads RFC 2849. github.com/go-ldap/ldif would stop at the first mistake, and open
// the files that values name.
type ldifReader struct {
	mapping *people.Mapping
	wanted  map[string]bool // by attribute in lower case, of all that were seen
	seen    []string        // as they are first spelled

	record  people.Record // without Place: there is none yet
	problem string

	entries []*directoryv1.ImportEntry
	others  []string          // places of records that are no recipients
	changed map[string]string // place of a change record, by DN in lower case
	allMail bool              // the schema keeps all addresses in mail
}

func (f *File) readLDIF(text string, overrides []string) error {
	mapping, err := people.NewMapping(overrides)
	if err != nil {
		return fmt.Errorf("--column: %w", err)
	}
	r := &ldifReader{mapping: mapping, wanted: map[string]bool{}, changed: map[string]string{}}
	for n, line := range unfolded(text) {
		if line == "" {
			r.finish()
		} else if line[0] != '#' {
			r.line(n, line)
		}
	}
	r.finish()
	for _, e := range r.entries {
		if at := r.changed[strings.ToLower(e.Dn)]; at != "" {
			e.Problem = cmp.Or(e.Problem, "is changed in "+at+"; export the entries as they are now")
		}
	}
	f.Entries = r.entries
	f.Warnings = people.PassedOver(r.others)
	f.Columns, f.Fields = mapping.Explain(r.seen)
	if r.allMail && r.wanted["mail"] && !slices.Contains(f.Fields, "addresses") {
		f.Fields = append(f.Fields, "addresses")
	}
	return nil
}

// unfolded gives lines with their continuations, and the numbers of their beginnings.
func unfolded(text string) iter.Seq2[int, string] {
	return func(yield func(int, string) bool) {
		var parts []string
		n := 1
		for line := range strings.SplitSeq(text+"\n", "\n") {
			if rest, ok := strings.CutPrefix(line, " "); ok && len(parts) > 0 {
				parts = append(parts, rest)
				continue
			}
			if len(parts) > 0 && !yield(n, strings.TrimSpace(strings.Join(parts, ""))) {
				return
			}
			n = n + len(parts)
			parts = append(parts[:0], line)
		}
	}
}

func (r *ldifReader) fail(format string, args ...any) {
	r.problem = cmp.Or(r.problem, fmt.Sprintf(format, args...))
}

func (r *ldifReader) line(n int, line string) {
	name, value, ok := strings.Cut(line, ":")
	name = strings.TrimSpace(name)
	key := strings.TrimSuffix(strings.ToLower(name), ";binary")
	if key == "dn" {
		r.finish()
	}
	if r.record.Place == "" {
		if r.outside(n, key, strings.TrimSpace(value)) {
			return
		}
		r.record = people.Record{Place: place(n), Values: map[string][]string{}}
	}
	switch {
	case !ok || name == "" || strings.ContainsAny(name, " \t"):
		r.fail(`line %d is not "attribute: value"; a line that continues another begins with a blank`, n)
	case key == "dn":
		r.record.DN = r.value(n, name, value)
	case key == "changetype":
		if !strings.EqualFold(strings.TrimSpace(value), "add") {
			r.fail("is a change, not an entry; export the entries as they are now")
			r.changed[strings.ToLower(people.NormalDN(r.record.DN))] = r.record.Place
		}
	case r.wants(name, key):
		value = r.value(n, name, value)
		r.record.Values[key] = append(r.record.Values[key], value)
		r.allMail = r.allMail || key == "objectclass" && strings.EqualFold(value, "inetOrgPerson")
	}
}

// outside takes the lines that ldapsearch writes between entries.
func (r *ldifReader) outside(n int, key, value string) bool {
	if code, _, _ := strings.Cut(value, " "); key == "result" && code != "0" {
		r.entries = append(r.entries, &directoryv1.ImportEntry{
			Place:   place(n),
			Problem: fmt.Sprintf("the search ended with %q, so entries are missing; search again with -E pr=500/noprompt, or with a higher limit", value),
		})
	}
	return slices.Contains([]string{"version", "search", "result", "ref", "control", "pagedresults", "text", "matcheddn"}, key)
}

// wants says whether an attribute means anything. The others, passwords among them, are not decoded.
func (r *ldifReader) wants(name, key string) bool {
	key, _, _ = strings.Cut(key, ";range=")
	wanted, seen := r.wanted[key]
	if !seen {
		if bare, _, _ := strings.Cut(name, ";"); strings.EqualFold(bare, key) {
			name = bare
		}
		columns, _ := r.mapping.Explain([]string{name})
		wanted = len(columns[0].Fields) > 0
		r.wanted[key] = wanted
		r.seen = append(r.seen, name)
	}
	return wanted
}

func (r *ldifReader) value(n int, name, text string) string {
	switch {
	case strings.HasPrefix(text, "<"):
		r.fail("%s in line %d refers to a file or URL, which is not read; write the value itself", name, n)
		return ""
	case strings.HasPrefix(text, ":"):
		b, err := base64.StdEncoding.DecodeString(strings.Join(strings.Fields(text[1:]), ""))
		if err != nil {
			r.fail(`%s in line %d is not base64, as "::" says; export it again`, name, n)
			return ""
		}
		return string(b)
	}
	return strings.TrimSpace(text)
}

func (r *ldifReader) finish() {
	rec := r.record
	if rec.Place == "" {
		return
	}
	if rec.DN == "" && len(rec.Values) > 0 {
		r.fail(`does not begin with "dn:"; remove the empty line above, or add the DN`)
		// It may be the rest of the entry above, with its restrictions.
		if n := len(r.entries); n > 0 && rec.Values["objectclass"] == nil {
			r.entries[n-1].Problem = cmp.Or(r.entries[n-1].Problem, "may go on in "+rec.Place+"; remove the empty line above that")
		}
	}
	switch e := r.mapping.Entry(rec); {
	case e != nil:
		e.Problem = cmp.Or(r.problem, e.Problem)
		r.entries = append(r.entries, e)
	case r.problem != "":
		r.entries = append(r.entries, &directoryv1.ImportEntry{Place: rec.Place, Dn: people.NormalDN(rec.DN), Problem: r.problem})
	default:
		r.others = append(r.others, rec.Place)
	}
	r.record = people.Record{}
	r.problem = ""
}
