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
	word := ""
	if len(keys) == 1 {
		word = networks[0].Addr().String()
	} else if len(keys) > maxClientKeys {
		keys = nil
	}
	m.require(func(e *mail.Event) bool {
		if e.Kind != mail.EventReceive && e.Kind != mail.EventRefuse {
			return false
		}
		ip := mail.ClientAddress(e.Peer)
		return slices.ContainsFunc(networks, func(n netip.Prefix) bool { return n.Contains(ip) })
	}, word, keys...)
}

// account has no key, because the files that are already closed would lack it.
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
		if all = append(all, one); len(one.terms) > 0 {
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
