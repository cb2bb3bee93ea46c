package track

import (
	"bytes"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/postroad/postroad/internal/lazyregexp"
	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/node/mail"
)

// DefaultLimit is how many events Find gives at most if the query does not say.
const DefaultLimit = 1000

// Query says which events are wanted; what is empty is not asked. An event has to meet all
// conditions. The case of letters does not matter.
type Query struct {
	// Message is a queue ID, an origin ID or a header Message-ID, with or without
	// its brackets; reports linked with the message are found too.
	Message string
	// Sender and Recipient are addresses or patterns of domains; "<>" is the null sender.
	Sender    string
	Recipient string
	// Host is the name or the IP address of a client or a next hop, or "*.domain".
	Host string
	// Code is a reply code ("550", "5xx") or an enhanced status code ("5.1.1", "5.x.x").
	Code string
	// Subject has words that must all be in the subject.
	Subject string
	// Clients are networks, one of which has the client of a RECEIVE or REFUSE event.
	Clients []netip.Prefix
	// Account is the account with which the client signed in, or failed to.
	Account string
	// Connector is the name of the connector over which the message goes.
	Connector string
	// TLS are levels of [mail.TLS], with one of which the event must hand mail to an outside host or a mailbox.
	TLS []string
	// Kinds are the kinds of which the event must be one.
	Kinds []mail.EventKind
	// AnyOf are queries of which the event must meet one. Only their conditions count, not their times.
	// Their accounts are looked up in the index, which has no accounts in older files.
	AnyOf []Query
	// Origins are the origin IDs of which the event must have one.
	Origins []mail.ID
	// Since is the earliest time of an event, and Until the first that is too late.
	Since, Until time.Time
	// Refused asks for refused clients instead of accepted mail.
	Refused bool
	Limit   int // 0: DefaultLimit; the latest are given
}

var codeForm = lazyregexp.New(`(?i)^[2-5](\d\d|xx|\.x\.x|\.\d{1,3}\.\d{1,3})$`)

// matcher is a query in the three forms that a search needs.
type matcher struct {
	// conditions decide whether an event is found.
	conditions []func(*mail.Event) bool
	// terms narrow a closed file down: an event that is found has a key of each.
	terms [][]key
	// hopTerms do the same, but only in the files that have their keys.
	hopTerms [][]key
	// words narrow an open file down: the line of such an event has them all, in some case.
	words [][]byte
	lower []byte
	// levels are those of Query.TLS, which narrow an open file down too.
	levels []string
}

func newMatcher(q Query) (*matcher, error) {
	m := &matcher{}
	if len(q.Origins) > 0 {
		m.origins(q.Origins)
	}
	if id := strings.TrimSuffix(strings.TrimPrefix(strings.TrimSpace(q.Message), "<"), ">"); id != "" {
		m.message(id)
	}
	if q.Recipient != "" {
		m.address(recipientClass, q.Recipient, func(e *mail.Event) bool {
			return slices.ContainsFunc(e.Recipients, func(r string) bool { return syntax.MeansAddress(q.Recipient, r) })
		})
	}
	if q.Sender != "" {
		m.address(senderClass, q.Sender, func(e *mail.Event) bool { return e.HasSender() && syntax.MeansAddress(q.Sender, e.Sender) })
	}
	if q.Host != "" {
		host := strings.TrimPrefix(bareHost(strings.TrimSpace(q.Host)), "*")
		badWildcard := strings.HasPrefix(q.Host, "*") && !strings.HasPrefix(host, ".")
		if host == "" || strings.ContainsAny(host, "*@/ ") || badWildcard {
			return nil, fmt.Errorf("host %q: must be a host name, *.domain or one IP address", q.Host)
		}
		if a, err := netip.ParseAddr(host); err == nil {
			host = a.Unmap().String()
		}
		m.value(hostClass, host, host, eachHost)
	}
	code := strings.ToLower(strings.TrimSpace(q.Code))
	if q.Code != "" {
		if !codeForm().MatchString(code) {
			return nil, fmt.Errorf("code %q: must be a reply code (550, 5xx) or an enhanced status code (5.1.1, 5.x.x)", q.Code)
		}
		digits, _, _ := strings.Cut(code, "x")
		m.value(codeClass, code, digits, eachCode)
	}
	if len(q.Clients) > 0 {
		m.clients(q.Clients)
	}
	if q.Account != "" {
		m.account(q.Account)
	}
	if q.Connector != "" {
		m.connector(q.Connector)
	}
	if len(q.TLS) > 0 {
		m.leftWith(q.TLS)
	}
	if len(q.Kinds) == 1 {
		m.require(func(e *mail.Event) bool { return e.Kind == q.Kinds[0] }, q.Kinds[0].String())
	} else if len(q.Kinds) > 1 {
		m.require(func(e *mail.Event) bool { return slices.Contains(q.Kinds, e.Kind) }, "")
	}
	if len(q.AnyOf) > 0 {
		if err := m.anyOf(q.AnyOf); err != nil {
			return nil, err
		}
	}
	before := len(m.terms)
	eachWord(&mail.Event{Subject: q.Subject}, func(w string) { m.value(wordClass, w, w, eachWord) })
	if q.Subject != "" && len(m.terms) == before {
		return nil, fmt.Errorf("subject %q: must have a word of letters or digits", q.Subject)
	}
	return m, nil
}

// require adds a condition, with the word and the keys that follow from it. Without keys, the index does not help.
func (m *matcher) require(condition func(*mail.Event) bool, word string, keys ...key) {
	slices.Sort(keys)
	m.conditions = append(m.conditions, condition)
	if len(keys) > 0 {
		m.terms = append(m.terms, slices.Compact(keys))
	}
	if word != "" && mail.IsASCII(word) {
		quoted := appendString(nil, word)
		m.words = append(m.words, appendLower(nil, quoted[1:len(quoted)-1]))
	}
}

func (m *matcher) origins(ids []mail.ID) {
	wanted := map[mail.ID]bool{}
	keys := make([]key, len(ids))
	for i, id := range ids {
		wanted[id] = !id.IsZero()
		keys[i] = keyOfID(id)
	}
	m.require(func(e *mail.Event) bool { return wanted[e.Origin] }, "", keys...)
}

func (m *matcher) message(text string) {
	keys := []key{keyOf(messageClass, text)}
	id, err := mail.ParseID(text)
	isID := err == nil && !id.IsZero()
	if isID {
		keys = append(keys, keyOfID(id))
	}
	m.require(func(e *mail.Event) bool {
		return strings.EqualFold(e.MessageID, text) || isID && (e.ID == id || e.Origin == id || e.Linked == id)
	}, text, keys...)
}

func (m *matcher) address(class byte, typed string, condition func(*mail.Event) bool) {
	bare := syntax.BareAddress(typed)
	keys := []key{keyOf(class, typed), keyOf(class, bare)}
	word, isPattern := syntax.Domain(bare)
	switch {
	case word == nullSender:
		word = ""
	case isPattern && strings.HasPrefix(word, "."):
		keys = append(keys, keyOf(class, word))
	case isPattern:
		keys = append(keys, keyOf(class, "@"+word))
	}
	m.require(condition, word, keys...)
}

// value requires that want is among the values that each gives of an event.
func (m *matcher) value(class byte, want, word string, each func(*mail.Event, func(string))) {
	m.require(func(e *mail.Event) (found bool) {
		each(e, func(s string) { found = found || strings.EqualFold(s, want) })
		return found
	}, word, keyOf(class, want))
}

func (m *matcher) fits(e *mail.Event) bool {
	for _, holds := range m.conditions {
		if !holds(e) {
			return false
		}
	}
	return true
}

// match looks for the words in the raw line first, so that few lines are parsed. It skips lines
// that are not records: a crash may leave half of one.
func (m *matcher) match(line []byte) (mail.Event, bool) {
	if len(m.levels) > 0 && !mayHaveLeftWith(line, m.levels) {
		return mail.Event{}, false
	}
	if len(m.words) > 0 {
		m.lower = appendLower(m.lower[:0], line)
		for _, w := range m.words {
			if !bytes.Contains(m.lower, w) {
				return mail.Event{}, false
			}
		}
	}
	e, err := parseRecord(line)
	return e, err == nil && m.fits(&e)
}

// appendLower lowers ASCII letters only.
func appendLower(b, s []byte) []byte {
	b = append(b, s...)
	added := b[len(b)-len(s):]
	for i, c := range added {
		var shift byte
		if c-'A' <= 'Z'-'A' {
			shift = 'a' - 'A'
		}
		added[i] = c + shift
	}
	return b
}
