package dsn

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"io"
	"mime"
	"mime/multipart"
	"slices"
	"strings"

	"github.com/postroad/postroad/node/mail"
	fields "github.com/postroad/postroad/node/mail/header"
)

// foreignReport is what another host's report says about a message.
type foreignReport struct {
	status   []byte // the fields of RFC 3464; nil if the report has another format
	returned []byte // begins with the header of the message
	failed   bool   // X-Failed-Recipients says that this is a bounce
}

// Retell writes our own report in place of the one that another host has sent about forwarded mail, which names the private address.
// in.Envelope has the ID and the original sender, and report is the beginning of the other host's message. ours tells our
// domains. ok is false for a message that is no report, such as a vacation reply.
func Retell(in Input, report []byte, ours func(domain string) bool) (content []byte, env mail.Envelope, ok bool) {
	foreign, ok := readForeign(report)
	if !ok {
		return nil, mail.Envelope{}, false
	}
	kind, status, known := foreign.result()
	written := cmp.Or(foreign.writtenTo(ours), undisclosed(in.ReportingMTA))

	about := *in.Envelope
	about.EnvelopeID = firstField(foreign.status, "Original-Envelope-Id")
	about.MessageID = shorten(clean(strings.Trim(firstField(header(foreign.returned), "Message-ID"), "<>"), true), maxField)
	about.Recipients = []mail.Recipient{{Address: written}}
	in.Kind, in.Envelope, in.Original, in.HeaderOnly = kind, &about, nil, true
	// The message may be spam with a forged sender, and the report carries our signature. So not even the subject returns.
	if about.MessageID != "" {
		in.Original = []byte("Message-ID: <" + about.MessageID + ">\r\n\r\n")
	}
	in.Recipients = []Recipient{{
		Target:  mail.Target{Address: written, Notify: mail.NotifySuccess | mail.NotifyFailure | mail.NotifyDelay},
		Outcome: mail.Outcome{Status: status, Text: concealedText},
	}}
	content, env, ok = Report(in)
	if ok && !known {
		content = withoutResult(content, written)
		env.Size = int64(len(content))
	}
	return content, env, ok
}

func firstField(text []byte, name string) string { return append(fieldsOf(text, name), "")[0] }

// result returns the worst action among the recipients, with that recipient's status. known is false if the report names none.
func (f foreignReport) result() (_ Kind, _ mail.Status, known bool) {
	for kind := Failure; kind <= Expanded; kind++ {
		for recipient := range bytes.SplitSeq(f.status, []byte("\r\n\r\n")) {
			if action, _, _ := strings.Cut(firstField(recipient, "Action"), " "); strings.EqualFold(action, kind.action()) {
				code, _, _ := strings.Cut(firstField(recipient, "Status"), " ")
				status, _ := mail.ParseStatus(code)
				return kind, status, true
			}
		}
	}
	return Failure, mail.Status{}, f.failed
}

// withoutResult turns a report into a plain notice that claims no result. A false bounce would make a mailing list
// drop the address, and a false delay notice would hide a loss.
func withoutResult(report []byte, written mail.Address) []byte {
	all, _, _ := fields.Read(bytes.NewReader(report))
	kept := slices.DeleteFunc(all, func(f fields.RawField) bool {
		return !slices.ContainsFunc([]string{"From", "To", "Date", "Message-ID", "In-Reply-To", "References", "Auto-Submitted", "MIME-Version"}, f.Is)
	})
	return slices.Concat(kept.Bytes(), []byte("Subject: Your message may not have been delivered\r\n"+
		"Content-Type: text/plain; charset=us-ascii\r\n\r\n"+
		"Your message to <"+clean(withALabels(written).String(), true)+"> was forwarded to another mail server.\r\n"+
		"That server has sent an automatic reply, which may be a bounce or only a delay notice.\r\n"+
		"The reply is not included, because it may name a private address.\r\n"))
}

// readForeign recognises a report of RFC 3464 by its type, and an older one by its author.
func readForeign(report []byte) (f foreignReport, ok bool) {
	head := header(report)
	body := report[min(len(report), len(head)+2):]
	typ, parameters, _ := mime.ParseMediaType(strings.Join(fieldsOf(head, "Content-Type"), ""))
	if typ == "multipart/report" && strings.HasSuffix(strings.ToLower(parameters["report-type"]), "delivery-status") {
		return readParts(multipart.NewReader(bytes.NewReader(body), parameters["boundary"])), true
	}
	from := strings.ToLower(strings.Join(fieldsOf(head, "From"), ""))
	f.failed = len(fieldsOf(head, "X-Failed-Recipients")) > 0
	if !strings.Contains(from, "mailer-daemon") && !strings.Contains(from, "postmaster@") && !f.failed {
		return f, false
	}
	if at := bytes.Index(body, []byte("\r\nReceived:")); at >= 0 {
		f.returned = body[at+2:]
	}
	return f, true
}

// readParts takes what it can read, because the end of a large report is cut off.
func readParts(parts *multipart.Reader) (f foreignReport) {
	for {
		part, err := parts.NextPart()
		if err != nil {
			return f
		}
		var r io.Reader = part
		if strings.EqualFold(part.Header.Get("Content-Transfer-Encoding"), "base64") {
			r = base64.NewDecoder(base64.StdEncoding, part)
		}
		text, _ := io.ReadAll(r)
		switch typ, _, _ := mime.ParseMediaType(part.Header.Get("Content-Type")); typ {
		case "message/delivery-status", "message/global-delivery-status":
			f.status = text
		case "message/rfc822", "text/rfc822-headers", "message/global", "message/global-headers":
			f.returned = append(text, "\r\n\r\n"...)
		}
	}
}

// writtenTo finds the address that the sender wrote in ORCPT, or in the Received field of our first node. Only one in our
// domains counts, because the other host may have put the private address in either place.
func (f foreignReport) writtenTo(ours func(domain string) bool) mail.Address {
	var candidates []string
	for _, value := range fieldsOf(f.status, "Original-Recipient") {
		_, address, _ := strings.Cut(value, ";")
		candidates = append(candidates, address)
	}
	returned, _, _ := fields.Read(bytes.NewReader(f.returned))
	for _, field := range slices.Backward(returned) {
		if field.Is("Received") {
			candidates = append(candidates, wordAfter(field.Unfolded(), "for"))
		}
	}
	for _, text := range candidates {
		if a, err := mail.ParseAddress(strings.Trim(text, " <>;")); err == nil && ours(a.Domain) {
			return a
		}
	}
	return mail.Address{}
}
