package track

import (
	"bytes"
	"net/netip"
	"slices"
	"strings"

	"github.com/postroad/postroad/node/mail"
)

// maxClientKeys is the most addresses that a search looks up in the index. For a larger network it reads all events.
const maxClientKeys = 256

// clients requires the RECEIVE or REFUSE event of a client in one of the networks.
func (m *matcher) clients(networks []netip.Prefix) {
	var keys []key
	for _, n := range networks {
		for a := n.Masked().Addr(); n.Contains(a) && len(keys) <= maxClientKeys; a = a.Next() {
			keys = append(keys, keyOf(hostClass, a.String()))
		}
	}
	if len(keys) > maxClientKeys {
		keys = nil
	}
	m.require(func(e *mail.Event) bool {
		if e.Kind != mail.EventReceive && e.Kind != mail.EventRefuse {
			return false
		}
		ip := mail.ClientAddress(e.Peer)
		return slices.ContainsFunc(networks, func(n netip.Prefix) bool { return n.Contains(ip) })
	}, sharedStart(networks), keys...)
}

// sharedStart returns a text with which every address of a single network begins.
func sharedStart(networks []netip.Prefix) string {
	switch n := networks[0]; {
	case len(networks) > 1:
	case n.IsSingleIP():
		return n.Addr().String()
	case n.Addr().Is4():
		return strings.Join(strings.SplitAfter(n.Addr().String(), ".")[:n.Bits()/8], "")
	}
	return ""
}

// account does not use the index, so that it also finds the events in older files.
func (m *matcher) account(name string) {
	m.require(func(e *mail.Event) bool { return strings.EqualFold(e.Account, name) }, name)
}

// anyOf requires that an event meets one of the queries. A file is narrowed down only by what
// follows from each of them.
func (m *matcher) anyOf(queries []Query) error {
	var all []*matcher
	var keys []key
	for _, q := range queries {
		one, err := newMatcher(q)
		if err != nil {
			return err
		}
		if len(one.conditions) == 0 {
			continue // it would match every event
		}
		if q.Account != "" { // otherwise each search for an address would read all events
			one.terms = append(one.terms, []key{keyOf(accountClass, q.Account)})
		}
		all = append(all, one)
		if len(one.terms) > 0 {
			keys = append(keys, one.terms[0]...)
		}
	}
	if slices.ContainsFunc(all, func(one *matcher) bool { return len(one.terms) == 0 }) {
		keys = nil
	}
	m.require(func(e *mail.Event) bool {
		return slices.ContainsFunc(all, func(one *matcher) bool { return one.fits(e) })
	}, "", keys...)
	if len(all) == 0 {
		return nil
	}
	for _, word := range all[0].words {
		lacks := func(one *matcher) bool {
			return !slices.ContainsFunc(one.words, func(w []byte) bool { return bytes.Contains(w, word) })
		}
		if !slices.ContainsFunc(all, lacks) {
			m.words = append(m.words, word)
		}
	}
	return nil
}

// lacksAWord says whether a block cannot have a matching event. Looking for the words costs far less
// than reading the events, which matters where the index does not help.
func (m *matcher) lacksAWord(columns [][]byte) bool {
	return slices.ContainsFunc(m.words, func(word []byte) bool {
		return !slices.ContainsFunc(columns, func(column []byte) bool {
			m.lower = appendLower(m.lower[:0], column)
			return bytes.Contains(m.lower, word)
		})
	})
}
