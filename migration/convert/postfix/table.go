package postfix

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// form is how a table is searched.
type form int

const (
	indexed  form = iota // by key
	patterns             // by regular expressions, in order
	networks             // by IP networks, in order
)

// table is a lookup table. One that could not be read has no entries.
type table struct {
	name       string // never holds the content of an inline table, which may be a password
	form       form
	entries    []*entry
	index      map[string]*entry
	incomplete bool // some or all of its entries are unknown
}

// entry is a line of a table.
type entry struct {
	where      string // for findings
	key, value string // the key is in lower case
	pattern    pattern
	within     []pattern // the enclosing "if" lines
	err        error     // why the entry cannot be read
}

// parseTable reads the table "type:name", whose file open supplies. Keys end with a colon in the tables of alias_maps.
func parseTable(spec string, aliases bool, open func(path string) ([]byte, error)) (*table, error) {
	kind, name, _ := strings.Cut(strings.TrimPrefix(spec, "proxy:"), ":")
	t := &table{name: kind + ":" + name, index: map[string]*entry{}}
	inline := strings.HasPrefix(name, "{")
	listsMembers := strings.HasSuffix(kind, "map") && kind != "socketmap"
	if inline || kind == "static" || kind == "inline" || listsMembers {
		t.name = kind + " table"
	}
	switch kind {
	case "static":
		all, _, _ := cutPattern("/.*/", false)
		t.form = patterns
		t.entries = []*entry{{where: t.name, pattern: all, value: strings.ReplaceAll(unbrace(name), "$", "$$")}}
		return t, nil
	case "inline":
		for i, item := range list(unbrace(name)) {
			key, value, ok := cutAssignment(unbrace(item))
			t.add(&entry{where: fmt.Sprintf("%s, entry %d", t.name, i+1), key: key, value: value}, ok)
		}
		return t, nil
	case "regexp", "pcre":
		t.form = patterns
	case "cidr":
		t.form = networks
	case "hash", "btree", "lmdb", "cdb", "dbm", "sdbm", "texthash":
	default:
		return t, errTableType
	}
	var lines []line
	if inline {
		for i, item := range list(unbrace(name)) {
			lines = append(lines, line{i + 1, unbrace(item)})
		}
	} else if file, err := open(name); err != nil {
		return t, err
	} else if lines, err = logicalLines(file); err != nil {
		return t, err
	}
	if t.form == patterns {
		t.parsePatterns(lines, kind == "regexp")
		return t, nil
	}
	for _, l := range lines {
		key, value := cutWord(l.text)
		if aliases && kind != "texthash" { // only postalias knows the format of aliases
			key, value, _ = strings.Cut(l.text, ":")
			key = strings.Trim(key, blanks+`"`)
			value = strings.Trim(value, blanks)
		}
		t.add(&entry{where: t.at(l), key: key, value: value}, value != "")
	}
	return t, nil
}

func (t *table) at(l line) string { return fmt.Sprintf("%s, line %d", t.name, l.number) }

// add keeps the first entry for a key, as postmap does.
func (t *table) add(e *entry, wellFormed bool) {
	e.key = strings.ToLower(e.key)
	switch {
	case t.form == networks && (e.key == "if" || e.key == "endif"):
		e.err = errors.New("the converter does not read if and endif in a cidr table")
	case !wellFormed:
		e.err = errMalformed
	case t.index[e.key] != nil:
		return
	default:
		t.index[e.key] = e
	}
	t.entries = append(t.entries, e)
}

var (
	errTableType = errors.New("only Postfix can ask a table of that type")
	errMalformed = errors.New("it does not consist of a key and a value")
)

func (t *table) parsePatterns(lines []line, posix bool) {
	var within []pattern
	var doubts []error // for each of them, why it cannot be read
	for _, l := range lines {
		word, _ := cutName(l.text)
		switch strings.ToLower(word) {
		case "if":
			p, _, err := cutPattern(strings.TrimLeft(l.text[2:], blanks), posix)
			within = append(slices.Clip(within), p)
			doubts = append(doubts, err)
		case "endif":
			n := max(len(within)-1, 0)
			within = within[:n]
			doubts = doubts[:n]
		default:
			e := &entry{where: t.at(l), within: within}
			e.pattern, e.value, e.err = cutPattern(l.text, posix)
			if word != "" || e.err == nil && e.value == "" {
				e.err = errMalformed
			} else if errors.Join(doubts...) != nil {
				e.err = errors.New("the pattern of its if line cannot be read")
			}
			t.entries = append(t.entries, e)
		}
	}
}

// get looks a key up. A table of patterns is asked only for whole keys, and not for their parts.
func (t *table) get(key string, whole bool) (e *entry, value string) {
	if t.form != patterns {
		if e = t.index[strings.ToLower(key)]; e != nil {
			value = e.value
		}
		return e, value
	}
	for _, e := range t.entries {
		if whole && e.matches(key) {
			return e, string(e.pattern.re.ExpandString(nil, template(e.value), key, e.pattern.re.FindStringSubmatchIndex(key)))
		}
	}
	return nil, ""
}

func (e *entry) matches(key string) bool {
	return e.pattern.matches(key) && !slices.ContainsFunc(e.within, func(p pattern) bool { return !p.matches(key) })
}

// tables are the tables of one parameter.
type tables []*table

// find tries each key in all tables before it tries the next. The first key is the whole one.
func (ts tables) find(keys ...string) (e *entry, value string) {
	for i, key := range keys {
		for _, t := range ts {
			if e, value = t.get(key, i == 0); e != nil {
				return e, value
			}
		}
	}
	return nil, ""
}
