package people

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/google/uuid"

	"github.com/postroad/postroad/internal/lazyregexp"
)

// Headers knows what the columns of tables are called.
type Headers struct {
	usual  [fieldCount][]string // folded, the best first
	chosen map[field][]string   // as the administrator wrote them
	known  map[string]bool      // both, folded
}

// NewHeaders gives the usual ones but for the overrides: "FIELD=HEADER", or "FIELD=" to read none.
func NewHeaders(overrides []string) (*Headers, error) {
	h := &Headers{chosen: map[field][]string{}, known: map[string]bool{}}
	for _, text := range overrides {
		f, name, err := override(text, "HEADER")
		if err != nil {
			return nil, err
		}
		h.chosen[f] = append(h.chosen[f], name)
		h.known[fold(name)] = fold(name) != ""
	}
	for f, m := range meanings {
		names := strings.Fields(m.attributes + " " + m.name + " " + m.path + " " + m.headers)
		if field(f) == key || field(f) == id { // a "Key" may be a secret, and "Id" is the last resort
			names = strings.Fields(m.attributes + " " + m.headers)
		}
		for _, name := range names {
			h.usual[f] = append(h.usual[f], fold(name))
			h.known[fold(name)] = true
		}
	}
	return h, nil
}

// remark is what templates and Active Directory add to the name of a column.
var remark = lazyregexp.New(`(?i)\[(.*)\].*|\((?:required|optional)\)|;range=.*`)

// word is the known name of a column: that of "Email Address [Required]", of "User name
// [userPrincipalName] Required" and of "Alias 2". It is empty if there is none.
func (h *Headers) word(header string) string {
	words := []string{fold(header)}
	if m := remark().FindStringSubmatch(header); m != nil {
		words = append(words, fold(m[1]), fold(remark().ReplaceAllString(header, "")))
	}
	if stem := strings.TrimRight(words[0], "0123456789"); len(stem) > 2 {
		words = append(words, stem)
	}
	for _, w := range words {
		if h.known[w] {
			return w
		}
	}
	return ""
}

// Known counts the cells of a row that are names of columns.
func (h *Headers) Known(cells []string) (n int) {
	for _, c := range cells {
		if h.word(c) != "" {
			n++
		}
	}
	return n
}

type column struct {
	source
	index int
	word  string
}

// assign gives each field its columns.
func (t *table) assign(h *Headers, header []string) error {
	for i, name := range header {
		// Two columns may have one name; the ranges of an attribute are one source.
		c := column{source{clean(name), strconv.Itoa(i) + fold(name)}, i, h.word(name)}
		if attribute, _, ok := strings.Cut(strings.ToLower(c.name), ";range="); ok {
			c.key = attribute
		}
		t.all = append(t.all, c)
	}
	taken := map[int]bool{}
	for f := range fieldCount {
		for _, name := range h.chosen[f] {
			if name == "" {
				continue
			}
			i := slices.IndexFunc(t.all, func(c column) bool { return fold(c.name) == fold(name) || c.word == fold(name) })
			if i < 0 {
				return fmt.Errorf("there is no column %q for %s; the header has %s", name, meanings[f].name, strings.Join(header, ", "))
			}
			t.columns[f] = append(t.columns[f], t.all[i])
			taken[i] = true
		}
	}
	for f := range fieldCount {
		for i, word := range h.usual[f] {
			for _, c := range t.all {
				unassigned := h.chosen[f] == nil && !taken[c.index]
				if c.word == word && unassigned && slices.Index(h.usual[f], word) == i && t.plausible(f, c) {
					t.columns[f] = append(t.columns[f], c)
				}
			}
		}
	}
	t.reassign(h)
	return nil
}

// plausible looks into a column whose name may mean something else.
func (t *table) plausible(f field, c column) bool {
	switch {
	case c.word == "address": // or a street
		return t.hasAddresses(c)
	case c.word == "id": // a running number would give one person another's mailbox
		return !t.some(c, func(v string) bool { return uuid.Validate(v) != nil })
	case c.word == "group" || c.word == "list": // or a team
		return t.hasAddresses(c) || slices.ContainsFunc(t.all, func(c column) bool { return strings.HasPrefix(c.word, "member") })
	case f != members && !restricts(f) && t.some(c, typeName().MatchString):
		t.warnings = append(t.warnings, unjoined(c.name))
		return false
	}
	return true
}

// reassign settles the columns whose meaning depends on the others.
func (t *table) reassign(h *Headers) {
	if h.chosen[addresses] == nil {
		t.move(alias, addresses, t.hasAddresses)
	}
	if h.chosen[address] == nil && len(t.columns[address]) == 0 && !t.has("proxyaddresses", "emailaddresses") {
		t.move(login, address, t.hasAddresses)
	}
	if h.chosen[surname] == nil && h.chosen[displayName] == nil && len(t.columns[surname]) == 0 && t.has("vorname") {
		t.move(displayName, surname, func(c column) bool { return c.word == "name" })
		t.columns[key] = nil
	}
}

func (t *table) move(from, to field, fits func(column) bool) {
	t.columns[from] = slices.DeleteFunc(t.columns[from], func(c column) bool {
		if !fits(c) {
			return false
		}
		t.columns[to] = append(t.columns[to], c)
		return true
	})
}

func (t *table) has(words ...string) bool {
	return slices.ContainsFunc(t.all, func(c column) bool { return slices.Contains(words, c.word) })
}

func (t *table) hasAddresses(c column) bool {
	return t.some(c, func(v string) bool { return strings.Contains(v, "@") })
}

func (t *table) some(c column, fits func(string) bool) bool {
	return slices.ContainsFunc(t.rows, func(r Row) bool {
		v := r.cell(c)
		return v != "" && fits(v)
	})
}
