package people

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

type Row struct {
	Place   string
	Cells   []string
	Problem string // why it has no cells
}

func (r Row) cell(c column) string {
	if c.index >= len(r.Cells) {
		return ""
	}
	return clean(r.Cells[c.index])
}

// Contents is what a file says.
type Contents struct {
	Entries  []*directoryv1.ImportEntry `json:"-"`
	Fields   []string                   `json:"fields"` // for ImportRequest.fields
	Columns  []Column                   `json:"columns"`
	Warnings []string                   `json:"warnings"` // of the file as a whole
}

type table struct {
	Mapping
	rows     []Row
	all      []column
	columns  [fieldCount][]column
	warnings []string

	csvde    bool // values are escaped as csvde does it
	accounts bool // a program has listed all accounts, with mail or without
	needed   int  // so many cells a row must have
}

// Table reads the rows below a header. With memberOf, an address or alias, they are the members
// of that group.
func (h *Headers) Table(header []string, rows []Row, memberOf string) (Contents, error) {
	t := &table{rows: rows}
	if err := t.assign(h, header); err != nil {
		return Contents{}, err
	}
	t.csvde = t.has("dn")
	t.accounts = t.has("dn", "distinguishedname", "objectclass", "userprincipalname", "samaccountname")
	read := t.recipients
	if memberOf != "" || len(t.columns[group]) > 0 {
		read = t.asGroups(memberOf)
	} else {
		t.columns[role] = nil
	}
	if !t.reads(address, addresses, alias, login, surname, targetAddress, members, group) {
		return Contents{}, errors.New("no column has addresses, aliases or surnames; name one, as in --column address=HEADER")
	}
	for f, columns := range t.columns {
		for _, c := range columns {
			t.sources[f] = append(t.sources[f], c.source)
			if restricts(field(f)) {
				t.needed = max(t.needed, c.index+1)
			}
		}
		t.sources[f] = slices.CompactFunc(t.sources[f], func(a, b source) bool { return a.key == b.key })
	}
	var present []source
	for _, c := range t.all {
		if c.name != "" {
			present = append(present, c.source)
		}
		if strings.Contains(c.key, "passw") { // it must not slip into a column that is read
			t.needed = len(t.all)
		}
	}
	contents := Contents{Entries: read()}
	if !t.reads(members) && slices.ContainsFunc(contents.Entries, func(e *directoryv1.ImportEntry) bool { return e.Recipient.GetGroup() != nil }) {
		t.warnings = append(t.warnings, "no column has the members of the groups; import a list of them too, with the same --source")
	}
	contents.Warnings = t.warnings
	contents.Columns, contents.Fields = t.explain(present)
	return contents, nil
}

func (t *table) reads(fields ...field) bool {
	return slices.ContainsFunc(fields, func(f field) bool { return len(t.columns[f]) > 0 })
}

// misshapen says why the cells of a row cannot be told apart.
func (t *table) misshapen(row Row) string {
	switch n := len(row.Cells); {
	case row.Problem != "":
	case n < t.needed:
		return fmt.Sprintf("has %d of the header's %d cells; add those that are missing", n, len(t.all))
	case n > len(t.all) && clean(strings.Join(row.Cells[len(t.all):], "")) != "":
		return fmt.Sprintf("has %d cells, the header %d; put quotes around a value that has the separator", n, len(t.all))
	}
	return row.Problem
}

// reading divides the cells of a row into values.
func (t *table) reading(row Row) (r *reading, problem string) {
	r = &reading{Mapping: &t.Mapping, Record: Record{Place: row.Place, Values: map[string][]string{}}}
	for f := range fieldCount {
		for _, c := range t.columns[f] {
			v := row.cell(c)
			key := c.key
			if strings.Contains(c.name, ";") && strings.HasPrefix(strings.ToLower(c.name), key+";range=") {
				key = strings.ToLower(c.name)
			}
			isSize := f == maxSendSize || f == maxReceiveSize
			switch {
			case v == "":
			case typeName().MatchString(v):
				problem = unjoined(c.name) + ", or do without it by --column " + meanings[f].name + "="
			case strings.HasSuffix(v, "...}"):
				problem = c.name + " was cut short by PowerShell; export it with -join ';'"
			case isSize && isNumber(v) && !strings.HasSuffix(c.word, "contlength"):
				problem = fmt.Sprintf("%s is %s, which may be bytes, KB or MB; write the unit, as in 10MiB", c.name, v)
			default:
				r.Values[key] = values(f, v, t.csvde)
			}
		}
	}
	return r, problem
}

func (t *table) recipients() (entries []*directoryv1.ImportEntry) {
	var others []string
	addressed := t.reads(address, addresses)
	// Microsoft 365 lists no primary address, and no attribute of Active Directory.
	cloud := t.accounts && !t.reads(address) && !t.has("dn", "distinguishedname", "objectclass", "samaccountname")
	licenses := slices.IndexFunc(t.all, func(c column) bool { return fold(c.name) == "licenses" })
	for _, row := range t.rows {
		if problem := t.misshapen(row); problem != "" {
			entries = append(entries, &directoryv1.ImportEntry{Place: row.Place, Problem: problem})
			continue
		}
		r, problem := t.reading(row)
		r.listed = !t.accounts || !addressed && !t.csvde
		r.inCloud = cloud && (licenses < 0 || !slices.Contains([]string{"", "unlicensed"}, fold(row.cell(t.all[licenses]))))
		e := r.read()
		if e == nil {
			others = append(others, row.Place)
			continue
		}
		to := e.Recipient
		given := r.text(givenName)
		family := r.text(surname)
		// A policy would make a mailbox of the "Total" below a table.
		lacksName := family == "" || addressed && given == ""
		if len(to.Addresses) == 0 && to.Alias == "" && lacksName {
			r.fail("has no address, nor an alias or a whole name to make one of; give it one")
		}
		if !t.reads(displayName) {
			to.DisplayName = strings.TrimSpace(given + " " + family)
		}
		e.Problem = cmp.Or(problem, e.Problem)
		entries = append(entries, e)
	}
	t.warnings = append(t.warnings, PassedOver(others)...)
	return entries
}

// PassedOver is the warning about records that are no recipients, if there are any.
func PassedOver(places []string) []string {
	if len(places) == 0 {
		return nil
	}
	which := places[0]
	if len(places) > 1 {
		which += fmt.Sprintf(" and %d more", len(places)-1)
	}
	return []string{which + ": no recipient (an account without mail, a container, a computer or a system mailbox)"}
}
