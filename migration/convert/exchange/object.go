package exchange

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/postroad/postroad/internal/lazyregexp"
)

// object is an exported object. It remembers which properties were read, so that the others can be
// accounted for.
type object struct {
	typ        string // in .NET
	kind       string // in words
	properties []string
	values     map[string][]string
	used       map[string]bool
	err        error // about the first value that could not be read
}

// String names the object as the administrator knows it.
func (o *object) String() string { return o.kind + ` "` + o.text("Name") + `"` }

// setting names properties of the object in a finding.
func (o *object) setting(properties ...string) string {
	return strings.Join(properties, ", ") + " of " + o.String()
}

func (o *object) list(property string) []string {
	o.used[property] = true
	return o.values[property]
}

func (o *object) text(property string) string { return strings.Join(o.list(property), ", ") }

func (o *object) is(property, value string) bool { return strings.EqualFold(o.text(property), value) }

// has says whether a list, or a set of flags written "A, B", contains a word.
func (o *object) has(property, word string) bool {
	return slices.ContainsFunc(strings.Split(o.text(property), ", "), func(s string) bool { return strings.EqualFold(s, word) })
}

func (o *object) fail(property, want string) {
	if o.err == nil {
		o.err = fmt.Errorf("%s is %q, which is not %s; export again instead of editing the file", o.setting(property), o.text(property), want)
	}
}

// unlimited says whether a limit is absent.
func (o *object) unlimited(property string) bool {
	return o.is(property, "") || o.is(property, "Unlimited")
}

// number is 0 for no limit.
func (o *object) number(property string) int32 {
	n, err := strconv.ParseInt(o.text(property), 10, 32)
	if (err != nil || n < 0) && !o.unlimited(property) {
		o.fail(property, "a number")
	}
	return int32(n)
}

var exactSize = lazyregexp.New(`\((\d[^()]*) bytes\)$`)

// size reads "35 MB (36,700,160 bytes)", with the digit separators of any language. It is 0 for no limit.
func (o *object) size(property string) int64 {
	digits := ""
	if m := exactSize().FindStringSubmatch(o.text(property)); m != nil {
		digits = strings.Join(strings.FieldsFunc(m[1], func(c rune) bool { return c < '0' || c > '9' }), "")
	}
	n, err := strconv.ParseInt(digits, 10, 64)
	if err != nil && !o.unlimited(property) {
		o.fail(property, `a size such as "35 MB (36,700,160 bytes)"`)
	}
	return n
}

var timeSpan = lazyregexp.New(`^(?:(\d{1,4})\.)?(\d\d):(\d\d):(\d\d)(?:\.\d+)?$`)

// duration reads "[days.]hh:mm:ss". It is 0 if the property is absent.
func (o *object) duration(property string) (d time.Duration) {
	m := timeSpan().FindStringSubmatch(o.text(property))
	if m == nil {
		if !o.unlimited(property) {
			o.fail(property, `a time such as "00:10:00"`)
		}
		return 0
	}
	for i, unit := range []time.Duration{24 * time.Hour, time.Hour, time.Minute, time.Second} {
		n, _ := strconv.Atoi(m[i+1]) // the pattern has checked it, and no days are 0 days
		d += time.Duration(n) * unit
	}
	return d
}

// bookkeeping are the properties with which Active Directory and PowerShell describe any object.
const bookkeeping = `Name Identity Id Guid ImmutableId ExchangeObjectId DistinguishedName AdminDisplayName ExchangeVersion ObjectCategory ObjectClass
	ObjectState OrganizationId OrganizationalUnitRoot OriginatingServer IsValid WhenChanged WhenChangedUTC WhenCreated WhenCreatedUTC`

func among(word, words string) bool { return slices.Contains(strings.Fields(words), word) }

// isSet says whether a property has a value and is not switched off. It does not count as reading the property.
func (o *object) isSet(property string) bool {
	value := strings.Join(o.values[property], ", ")
	return value != "" && !among(value, "false False None Unlimited")
}

// unread are the properties that are set or switched on, and that nothing has read.
func (o *object) unread() (properties []string) {
	for _, p := range o.properties {
		if !o.used[p] && !among(p, bookkeeping) && o.isSet(p) {
			properties = append(properties, p)
		}
	}
	return properties
}
