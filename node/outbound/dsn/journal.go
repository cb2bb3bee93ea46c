package dsn

import (
	"cmp"
	"io"
	"mime"
	"strings"
	"time"

	"github.com/postroad/postroad/node/mail"
	fields "github.com/postroad/postroad/node/mail/header"
)

// Journal is a journal report, in the form of Exchange's: the envelope as text, then the message
// as an attachment. The outer header is ours, so signing it vouches for no stranger's From.
type Journal struct {
	To           mail.Address
	Postmaster   mail.Address
	ReportingMTA string
	ID           mail.ID // random, so no content can have the boundary
	Now          time.Time

	Envelope *mail.Envelope
	Targets  []mail.Target // Recipient is -1 where nobody knows which RCPT led there
	Header   fields.Fields
}

const (
	journalField = "X-MS-Journal-Report"
	// In octets.
	maxJournalSubject = 400
	maxJournalTrace   = 64 << 10
)

// IsJournal reports whether a header says that its message is a journal report.
func IsJournal(h fields.Fields) bool { return h.Values(journalField) != nil }

// Wrap gives the report around a message, with an envelope ready to be submitted.
func (j Journal) Wrap(message io.Reader) (io.Reader, mail.Envelope) {
	env := mail.Envelope{
		Recipients: []mail.Recipient{{Address: j.To, Notify: mail.NotifyNever}},
		System:     true, Local: true, UTF8: !mail.IsASCII(j.To.Local),
		Body: j.Envelope.Body, RequireTLS: j.Envelope.RequireTLS, VirtualServer: j.Envelope.VirtualServer, Required: j.Envelope.Required,
	}
	subject := fields.Text(cmp.Or(j.Header.Values("Subject")...))
	subject = clean(strings.ToValidUTF8(subject[:min(len(subject), maxJournalSubject)], ""), false)
	words := j.words(subject)
	boundary := "=_" + j.ID.String()
	if !mail.IsASCII(words) {
		env.Body = max(env.Body, mail.Body8BitMIME)
	}
	encoding := [...]string{mail.Body7Bit: "7bit", mail.Body8BitMIME: "8bit", mail.BodyBinaryMIME: "binary"}

	b := &text{}
	j.header(b, subject)
	b.line("Content-Type: multipart/mixed; boundary=\"%s\"", boundary)
	b.line("Content-Transfer-Encoding: %s", encoding[env.Body])
	part := func(typ, encoding string) {
		b.blank()
		b.line("--%s", boundary)
		b.line("Content-Type: %s", typ)
		b.line("Content-Transfer-Encoding: %s", encoding)
		b.blank()
	}
	part("text/plain; charset=utf-8", encodingOf(words))
	b.WriteString(words)
	part("message/rfc822", encoding[j.Envelope.Body])
	return io.MultiReader(strings.NewReader(b.String()), message, strings.NewReader("\r\n--"+boundary+"--\r\n")), env
}

func (j Journal) header(b *text, subject string) {
	// An archive may forward its mail back to us. To pass over what calls itself a report would
	// let anybody evade the journal, so its trace is carried on, and the hop count ends the loop.
	if IsJournal(j.Header) {
		for _, f := range j.Header {
			if f.Is("Received") && b.Len()+len(f) < maxJournalTrace {
				b.line("Received: %s", clean(f.Unfolded(), true))
			}
		}
	}
	from := withALabels(j.Postmaster)
	if from.IsZero() || !from.IsASCII() {
		from = mail.Address{Local: "postmaster", Domain: j.ReportingMTA}
	}
	b.line("From: Mail Journal <%s>", from)
	b.line("To: %s", withALabels(j.To))
	b.line("Subject: %s", strings.ReplaceAll(mime.BEncoding.Encode("utf-8", subject), "?= =?", "?=\r\n =?"))
	b.line("Date: %s", date(j.Now))
	b.line("Message-ID: <%s@%s>", j.ID, j.ReportingMTA)
	b.line("Auto-Submitted: auto-generated") // RFC 3834 section 5
	b.line("%s:", journalField)
	b.line("MIME-Version: 1.0")
}

// words are the envelope, a fact on each line.
func (j Journal) words(subject string) string {
	b := &text{}
	env := j.Envelope
	fact := func(name, value string) {
		if value != "" {
			b.line("%s: %s", name, clean(value, false))
		}
	}
	fact("Sender", cmp.Or(env.From.String(), "<>"))
	fact("Subject", subject)
	if env.MessageID != "" {
		fact("Message-Id", "<"+env.MessageID+">")
	}
	written := make(map[string]bool, len(env.Recipients))
	for _, to := range env.Recipients {
		written[to.Address.Key()] = true
		fact("Recipient", to.Address.String())
	}
	for _, t := range j.Targets {
		to := cmp.Or(t.Foreign, t.Address.String())
		switch {
		case t.Foreign == "" && written[t.Address.Key()]:
		case t.Recipient < 0:
			fact("Recipient", to)
		default:
			fact("Recipient", to+", Expanded: "+env.Recipients[t.Recipient].Address.String())
		}
	}
	fact("Account", env.Account)
	fact("Quarantine", env.Quarantine)
	return b.String()
}
