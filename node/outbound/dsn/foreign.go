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
}

// Retell writes our own report in place of the one that another host has sent about forwarded mail, which names the private address.
// in.Envelope has the ID and the original sender, and report is the beginning of the other host's message. ours tells our
// domains. ok is false for a message that is no report, such as a vacation reply.
func Retell(in Input, report []byte, ours func(domain string) bool) (content []byte, env mail.Envelope, ok bool) {
	foreign, ok := readForeign(report)
	if !ok {
		return nil, mail.Envelope{}, false
	}
	first := func(text []byte, name string) string { return append(fieldsOf(text, name), "")[0] }
	in.Kind = Failure
	for kind := Delay; kind <= Expanded; kind++ {
		if strings.EqualFold(first(foreign.status, "Action"), kind.action()) {
			in.Kind = kind
		}
	}
	code, _, _ := strings.Cut(first(foreign.status, "Status"), " ")
	status, _ := mail.ParseStatus(code)
	written := cmp.Or(foreign.writtenTo(ours), undisclosed(in.ReportingMTA))

	about := *in.Envelope
	about.EnvelopeID = first(foreign.status, "Original-Envelope-Id")
	about.MessageID = shorten(clean(strings.Trim(first(header(foreign.returned), "Message-ID"), "<>"), true), maxField)
	about.Recipients = []mail.Recipient{{Address: written}}
	in.Envelope, in.Original, in.HeaderOnly = &about, withSendersFields(foreign.returned), true
	in.Recipients = []Recipient{{
		Target:  mail.Target{Address: written, Notify: mail.NotifySuccess | mail.NotifyFailure | mail.NotifyDelay},
		Outcome: mail.Outcome{Status: status, Text: concealedText},
	}}
	return Report(in)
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
	if !strings.Contains(from, "mailer-daemon") && !strings.Contains(from, "postmaster@") && len(fieldsOf(head, "X-Failed-Recipients")) == 0 {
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
