package mailrule

import (
	"slices"
	"strings"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/header"
	"github.com/postroad/postroad/store/directory"
)

// Message is what an SMTP dialogue has told of a message so far, as a filter sees it. The fields
// of a queue stay unknown.
type Message struct {
	Node, VirtualServer string
	Envelope            *mail.Envelope
	// Recipient is the address as the client wrote it; zero: not known yet.
	Recipient mail.Address
	// Content is nil until the client has sent it.
	Content *Content
	// Directory tells the field addressee, which is unknown without it.
	Directory Directory
	// LookupErr is set when the directory has failed to tell that field.
	LookupErr error
	// Unknown are further fields that have no value, because a rehearsal was not told them.
	Unknown []filter.Field
}

// Directory finds recipients by their addresses.
type Directory interface {
	Config() *directory.Configuration
	Lookup(addressKey string) (*directory.Object, bool, error)
}

// Content is the part of a message that follows its envelope.
type Content struct {
	Header    header.Fields
	MessageID string
	Size      int64

	matcher *header.Matcher // nil until a filter asks about the header
}

func (m *Message) Text(f filter.Field) ([]string, bool) {
	e := m.Envelope
	switch {
	case slices.Contains(m.Unknown, f):
	case f == filter.Node:
		return []string{m.Node}, true
	case f == filter.VirtualServer:
		return []string{m.VirtualServer}, true
	case f == filter.Client:
		return []string{e.Source().Client}, true
	case f == filter.Account:
		return []string{e.Account}, true
	case f == filter.Submitter:
		return []string{e.Submitter()}, true
	case f == filter.Sender:
		return []string{e.From.String()}, true
	case f == filter.Recipient:
		return []string{m.Recipient.String()}, !m.Recipient.IsZero()
	case f == filter.Addressee:
		return m.addressee()
	case m.Content == nil:
	case f == filter.MessageID:
		return []string{m.Content.MessageID}, true
	case f == filter.Authentication:
		return append(strings.Fields(e.Authentication), e.Authentication), true
	}
	return nil, false
}

func (m *Message) addressee() ([]string, bool) {
	if m.Recipient.IsZero() || m.Directory == nil {
		return nil, false
	}
	values, err := m.Directory.Config().Addressee(m.Recipient, m.Directory.Lookup)
	if err != nil {
		m.LookupErr = err
	}
	return values, err == nil
}

// Number implements filter.Record. The size that a client declares does not count: it may be wrong.
func (m *Message) Number(f filter.Field) (int64, bool) {
	if f != filter.Size || m.Content == nil {
		return 0, false
	}
	return m.Content.Size, true
}

func (m *Message) JudgeHeader(is filter.Compare) filter.Verdict {
	c := m.Content
	if c == nil || slices.Contains(m.Unknown, filter.Header) {
		return filter.Unknown
	}
	if c.matcher == nil {
		c.matcher = header.NewMatcher(c.Header)
	}
	return c.matcher.Judge(is)
}
