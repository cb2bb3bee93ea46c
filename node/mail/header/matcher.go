package header

import (
	"strings"

	"github.com/postroad/postroad/filter"
)

// Matcher answers what filters ask about one header. A stranger chooses the size of the header and
// the number of recipients who ask, so it keeps the decoded values and the verdicts. It is not safe
// for concurrent use.
type Matcher struct {
	fields   Fields
	values   map[string]*filter.HeaderValues // by name in lower case; "" has the names
	verdicts map[filter.Compare]bool
}

func NewMatcher(h Fields) *Matcher {
	return &Matcher{h, map[string]*filter.HeaderValues{}, map[filter.Compare]bool{}}
}

// Judge is the verdict of a comparison of [filter.Header].
func (m *Matcher) Judge(c filter.Compare) filter.Verdict {
	if _, ok := m.verdicts[c]; !ok {
		m.verdicts[c] = m.valuesOf(strings.ToLower(c.Name)).Satisfy(c)
	}
	if m.verdicts[c] {
		return filter.Yes
	}
	return filter.No
}

// Steps is the most work that Judge can have with a comparison, as [filter.Compare.Steps] counts it.
func (m *Matcher) Steps(c filter.Compare) int {
	if _, judged := m.verdicts[c]; judged {
		return 0
	}
	return c.Steps() * m.valuesOf(strings.ToLower(c.Name)).Size()
}

func (m *Matcher) valuesOf(name string) *filter.HeaderValues {
	if m.values[name] == nil {
		var list []string
		for _, f := range m.fields {
			if name == "" {
				list = append(list, strings.ToLower(f.Name()))
			} else if name == filter.AnyField {
				list = append(list, f.Line())
			} else if f.Is(name) {
				list = append(list, Text(f.Unfolded()))
			}
		}
		m.values[name] = filter.NewHeaderValues(list)
	}
	return m.values[name]
}
