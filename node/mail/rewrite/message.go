package rewrite

import (
	"slices"
	"strings"
	"time"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/header"
)

// Message is what the rules get. They change nothing in it.
type Message struct {
	// Envelope is what conditions see, except for the recipients. Its Size is that of the message.
	Envelope *mail.Envelope
	// Sender is the address that the tables see. It differs from Envelope.From after a masquerade.
	Sender mail.Address
	// Recipients may be empty while none is known.
	Recipients []mail.Address
	// Header is nil while it is not known.
	Header header.Fields

	// Server applies the rules. VirtualServer took the message into the organisation, and the message
	// leaves over Connector. All three are names.
	Server, VirtualServer, Connector string
	// FirstVirtualServer is the name of the virtual server in Envelope.BeforeScanner, or empty.
	FirstVirtualServer string
	// Unknown are further fields that conditions cannot test.
	Unknown []filter.Field
	Now     time.Time

	// Foreign says that a stranger wrote the message, although a trusted client may have passed it on.
	// It need not be set if the envelope shows it.
	Foreign bool
	// Forged says that a stranger has used the domain of somebody else.
	Forged bool
	// OwnAuthors says that the client may write only its own addresses into From and Sender.
	OwnAuthors bool
	// NeedsSender says that the host to which the message departs refuses the empty sender.
	NeedsSender bool
	// MayName says whether the client may send to an address. If it is nil, only trusted clients may.
	MayName func(mail.Address) bool
}

// record is a message with one of its recipients, as a condition sees it.
type record struct {
	*Message
	recipient *mail.Address   // nil: not known
	anonymous bool            // the field submitter has no value
	matcher   *header.Matcher // nil until a condition asks about the header
}

func (r *record) Text(f filter.Field) ([]string, bool) {
	e := r.Envelope
	// A node of an older version drops the source, which is then unknown, not empty.
	sourced := e.FromNode.IsZero() || e.Source() != mail.Source{} || e.Local || e.System
	one := func(text string, known bool) ([]string, bool) { return []string{text}, known }
	switch {
	case f == filter.Submitter && r.anonymous:
		return nil, true
	case slices.Contains(r.Unknown, f):
		return nil, false
	}
	switch f {
	case filter.Node:
		return one(r.Server, true)
	case filter.Connector:
		return one(r.Connector, true)
	case filter.Sender:
		if !e.Author.IsZero() {
			return []string{e.From.String(), e.Author.String()}, true
		}
		return one(e.From.String(), true)
	case filter.Recipient:
		if r.recipient != nil {
			return one(r.recipient.String(), true)
		}
	case filter.Priority:
		return one(e.Priority.String(), true)
	case filter.MessageID:
		return one(e.MessageID, true)
	case filter.Account:
		return one(e.Account, true)
	case filter.Client:
		return withFirst(e.Source().Client, e.BeforeScanner.Client), sourced
	case filter.VirtualServer:
		return withFirst(r.VirtualServer, r.FirstVirtualServer), sourced
	case filter.Submitter:
		return one(e.Submitter(), sourced || e.Authenticated())
	case filter.Authentication:
		return append(strings.Fields(e.Authentication), e.Authentication), sourced
	}
	return nil, false
}

// Hides reports whether a result changes a header field that a condition tests, and the condition may match the old header.
// Any recipient counts, because aliases and forwarding come later.
func (m Message) Hides(res Result, condition *filter.Filter) bool {
	was, is := &record{Message: &m}, &record{Message: &Message{Header: res.Header}}
	isChanged := func(c filter.Compare) bool {
		return c.Field == filter.Header && was.JudgeHeader(c) != is.JudgeHeader(c)
	}
	if !slices.ContainsFunc(condition.Comparisons(), isChanged) {
		return false
	}
	env := *m.Envelope
	m.Envelope = &env
	return slices.ContainsFunc([]mail.Address{env.From, res.Sender}, func(from mail.Address) bool {
		env.From = from
		return condition.Judge(was) != filter.No
	})
}

// withFirst returns the values of a field about the source. A scanned message has entered twice, and a rule may
// name either entry.
func withFirst(last, first string) []string {
	if first == "" {
		return []string{last}
	}
	return []string{last, first}
}

func (r *record) Number(f filter.Field) (int64, bool) {
	return r.Envelope.JudgedSize(), f == filter.Size && !slices.Contains(r.Unknown, f)
}

func (r *record) JudgeHeader(c filter.Compare) filter.Verdict {
	if r.Header == nil || slices.Contains(r.Unknown, filter.Header) {
		return filter.Unknown
	}
	if r.matcher == nil {
		r.matcher = header.NewMatcher(r.Header)
	}
	return r.matcher.Judge(c)
}

// judge says whether a rule matches any recipient. If the rule tells recipients apart, each says
// which ones it matches.
func (r *record) judge(rule *Rule) (verdict filter.Verdict, each []bool) {
	r.recipient = nil
	if !rule.perRecipient || len(r.Recipients) == 0 {
		return rule.Match.Judge(r), nil
	}
	each = make([]bool, len(r.Recipients))
	for i := range r.Recipients {
		r.recipient = &r.Recipients[i]
		v := rule.Match.Judge(r)
		verdict = max(verdict, v)
		each[i] = v == filter.Yes
	}
	return verdict, each
}

// mayChangeAuthors says whether a rule that matches may change who the message is from. The mail
// of a stranger keeps its authors, unless the rule matches it because it is a stranger's. That
// counts only at departure: inside the organisation the message could be passed on as ours.
func (r *record) mayChangeAuthors(rule *Rule) bool {
	if r.Envelope.Ours() {
		return !r.Foreign
	}
	r.anonymous = true
	verdict, _ := r.judge(rule)
	r.anonymous = false
	return verdict == filter.No && rule.Stage == Departure && !r.Forged
}

// OnlyForReports says whether the rule can match nothing but the messages that Postroad writes.
func (r *Rule) OnlyForReports() bool {
	return !slices.ContainsFunc([]submittedBy{"stranger", "user", "relay", "local", "scanner"},
		func(s submittedBy) bool { return r.Match.Judge(s) != filter.No })
}

// submittedBy is a message of which only the field submitter is known.
type submittedBy string

func (s submittedBy) Text(f filter.Field) ([]string, bool) {
	return []string{string(s)}, f == filter.Submitter
}

func (submittedBy) Number(filter.Field) (int64, bool) { return 0, false }
