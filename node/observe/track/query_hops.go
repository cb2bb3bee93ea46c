package track

import (
	"bytes"
	"slices"
	"strings"

	"github.com/postroad/postroad/node/mail"
)

// connector requires an event of a connector.
func (m *matcher) connector(name string) {
	m.require(func(e *mail.Event) bool { return strings.EqualFold(e.Connector, name) }, name)
	m.hopTerms = append(m.hopTerms, []key{keyOf(connectorClass, name)})
}

// leftWith requires that mail has left with one of the levels of TLS.
func (m *matcher) leftWith(levels []string) {
	var keys []key
	for _, level := range levels {
		keys = append(keys, keyOf(tlsClass, level))
	}
	condition := func(e *mail.Event) bool { return e.Left() && !e.IsProbe() && slices.Contains(levels, e.TLS.Level()) }
	if slices.Contains(levels, mail.LevelUnknown) {
		m.require(condition, "")
		slices.Sort(keys)
		m.hopTerms = append(m.hopTerms, slices.Compact(keys))
	} else {
		m.require(condition, "", keys...) // a file without such keys has no such events either
	}
	m.levels = levels
}

// mayHaveLeftWith spares the parsing of most lines. A quotation mark inside a value is escaped, so no value looks like a member.
func mayHaveLeftWith(line []byte, levels []string) bool {
	if !bytes.Contains(line, []byte(`"event":"SEND"`)) && !bytes.Contains(line, []byte(`"event":"DELIVER"`)) {
		return false
	}
	_, value, _ := bytes.Cut(line, []byte(`"tls":"`))
	value, _, _ = bytes.Cut(value, []byte(`"`))
	return slices.Contains(levels, mail.TLS(value).Level())
}

// termsFor returns the terms that the index of a segment can answer.
func (m *matcher) termsFor(seg segment) [][]key {
	if seg.indexesHops {
		return slices.Concat(m.terms, m.hopTerms)
	}
	return m.terms
}
