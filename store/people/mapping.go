package people

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"

	"github.com/postroad/postroad/internal/lazyregexp"
)

// Record is an entry of a directory.
type Record struct {
	Place string // where a person finds it; empty: the DN says it
	DN    string
	// Values are as the directory gives them, objectGUID binary, by the names of attributes in
	// lower case. Ranges ("member;range=0-1499") may be left as they came, if all are there.
	Values map[string][]string
}

// Mapping says which attribute means what. It may be used concurrently.
type Mapping struct {
	sources [fieldCount][]source
	domain  string // makes addresses of user names
}

// source is an attribute or a column.
type source struct {
	name string // for people
	key  string // in Record.Values
}

// attributeName is a description of RFC 4512 section 2.5. Nothing in it is special in a filter.
var attributeName = lazyregexp.New(`^[A-Za-z][A-Za-z0-9_-]*(;[A-Za-z0-9-]+)*$`)

// NewMapping gives the usual mapping but for the overrides: "FIELD=ATTRIBUTE,ATTRIBUTE", or
// "FIELD=" to read none.
func NewMapping(overrides []string) (*Mapping, error) {
	chosen := map[field]string{}
	for _, text := range overrides {
		f, names, err := override(text, "ATTRIBUTE")
		if err != nil {
			return nil, err
		}
		if f == dn || f == group || f == role {
			return nil, fmt.Errorf("%q: only tables have the field %s; remove it", text, meanings[f].name)
		}
		chosen[f] += " " + strings.ReplaceAll(names, ",", " ")
	}
	m := &Mapping{}
	for f := range fieldCount {
		names, ok := chosen[f]
		if !ok {
			names = meanings[f].attributes
		}
		for name := range strings.FieldsSeq(names) {
			if !attributeName().MatchString(name) {
				return nil, fmt.Errorf("%q is no name of an attribute, which has letters, digits and hyphens; correct it", name)
			}
			m.sources[f] = append(m.sources[f], source{name, strings.ToLower(name)})
		}
	}
	if len(m.enabling()) == 0 {
		return nil, errors.New("no attribute is left that makes a recipient; name one for address, addresses or alias")
	}
	return m, nil
}

// MappingOf is the mapping of a DirectorySource.
func MappingOf(s *directoryv1.DirectorySource) (*Mapping, error) {
	m, err := NewMapping(s.GetAttributes())
	if err == nil {
		m.domain = s.GetAddressDomain()
	}
	return m, err
}

// enabling are the sources of which a recipient has at least one.
func (m *Mapping) enabling() []source {
	return slices.Concat(m.sources[address], m.sources[addresses], m.sources[alias], m.sources[targetAddress])
}

// Attributes are those to ask a directory for.
func (m *Mapping) Attributes() []string {
	names := []string{"userAccountControl", "msExchRecipientTypeDetails", "pwdAccountLockedTime"} // for Disabled
	for _, s := range slices.Concat(m.sources[:]...) {
		if !slices.ContainsFunc(names, func(name string) bool { return strings.EqualFold(name, s.name) }) {
			names = append(names, s.name)
		}
	}
	return names
}

// Filter is the LDAP filter for all that have an address or an alias. An attribute that a server
// does not know does no harm in it (RFC 4511 section 4.5.1.7).
func (m *Mapping) Filter() string {
	filter := "(|"
	for _, s := range m.enabling() {
		filter += "(" + s.name + "=*)"
	}
	return filter + ")"
}

// Entry is what a record says; nil if it is no recipient, such as an account without mail.
func (m *Mapping) Entry(rec Record) *directoryv1.ImportEntry {
	r := reading{Mapping: m, Record: rec}
	return r.read()
}

// Bits of msExchRecipientTypeDetails.
const (
	// Linked, shared, room and equipment mailboxes, and the last three in the cloud.
	withoutLogin = 1<<1 | 1<<2 | 1<<4 | 1<<5 | 1<<33 | 1<<34 | 1<<35
	// System attendant, system, arbitration, plan, discovery and monitoring mailboxes.
	ofExchange = 1<<13 | 1<<14 | 1<<23 | 1<<24 | 1<<29 | 1<<39
)

// Disabled says whether an administrator has shut the account. A lock after wrong passwords,
// which anybody can cause, does not count; nor do mailboxes whose accounts are always disabled.
func (m *Mapping) Disabled(rec Record) bool {
	const accountDisable, forGood = 2, "000001010000Z"
	if hasBits(rec.Values["useraccountcontrol"], accountDisable) {
		return !hasBits(rec.Values["msexchrecipienttypedetails"], withoutLogin)
	}
	return slices.Contains(rec.Values["pwdaccountlockedtime"], forGood)
}

func hasBits(numbers []string, bits uint64) bool {
	return slices.ContainsFunc(numbers, func(s string) bool {
		n, err := strconv.ParseUint(s, 10, 64)
		return err == nil && n&bits != 0
	})
}

// Column is an attribute or a column of a file, and the fields that are read from it.
type Column struct {
	Name   string   `json:"name"`
	Fields []string `json:"fields"`
}

// Explain says what the attributes of a file mean, and gives ImportRequest.fields for it.
func (m *Mapping) Explain(attributes []string) (columns []Column, fields []string) {
	present := make([]source, len(attributes))
	for i, name := range attributes {
		present[i] = source{name, strings.ToLower(name)}
	}
	return m.explain(present)
}

func (m *Mapping) explain(present []source) (columns []Column, fields []string) {
	// No fields would mean all. A home server that is not named stays in any case.
	fields = []string{meanings[homeServer].path}
	for _, s := range present {
		c := Column{Name: s.name, Fields: []string{}}
		for f, sources := range m.sources {
			if slices.ContainsFunc(sources, func(read source) bool { return read.key == s.key }) {
				c.Fields = append(c.Fields, meanings[f].name)
				fields = append(fields, meanings[f].path)
				if field(f) == routingAddress {
					fields = append(fields, meanings[forwardTo].path)
				} else if field(f) == homeServer && fold(s.name) == "mailhost" {
					fields = append(fields, "contact.mailHost")
				}
			}
		}
		if s.key == "useraccountcontrol" || s.key == "pwdaccountlockedtime" {
			c.Fields = append(c.Fields, "disabled") // see Disabled
		}
		columns = append(columns, c)
	}
	if slices.Contains(fields, meanings[targetAddress].path) {
		fields = append(fields, meanings[kind].path) // who has no target any more has a mailbox
	}
	slices.Sort(fields)
	return columns, slices.DeleteFunc(slices.Compact(fields), func(path string) bool { return path == "" })
}
