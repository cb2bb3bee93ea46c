package pickup

import (
	"bufio"
	"bytes"
	"cmp"
	"fmt"
	"io"
	"mime"
	"slices"
	"strconv"
	"strings"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/header"
)

// Compose writes what a program of the host submits, as Read reads it. A missing
// From field is added, with name if there is one; Bcc is taken out. Recipients are
// those of e and, with fromHeader, those of To, Cc and Bcc too; notify is for
// those who have none of their own. Text without a header gets an empty one.
func Compose(w io.Writer, e *mail.Envelope, notify mail.Notify, name string, fromHeader bool, content io.Reader) error {
	raw := bufio.NewReader(decoded(content))
	head, err := raw.Peek(raw.Size())
	if err != nil && err != io.EOF {
		return err
	}
	if _, _, ok := header.Field(head); ok && bytes.Contains(head, []byte("\r\r")) && !bytes.ContainsRune(head, '\n') {
		return errBareCR // it ends all lines, and the whole message would become one field
	}
	in := bufio.NewReaderSize(Lines(raw), 32<<10)
	fields, end, err := readHeader(in)
	if err != nil {
		return err
	}
	if end != "\r\n" {
		end = "\r\n" + end
	}
	qualifyFields(fields)
	to := e.Recipients
	if fromHeader {
		listed, err := headerRecipients(fields)
		if err != nil {
			return err
		}
		addresses := make([]mail.Address, 0, len(to)+len(listed))
		for _, r := range to {
			addresses = append(addresses, r.Address)
		}
		to = recipients(to, append(addresses, listed...))
	}
	if len(to) == 0 {
		return errNobody
	}
	if err := checkVisible(e.From, to); err != nil {
		return err
	}
	for i := range to {
		to[i].Notify = cmp.Or(to[i].Notify, notify)
	}
	fields = withoutBcc(fields)
	author := slices.IndexFunc(fields, named("from"))
	if author < 0 {
		author = len(fields)
		fields = append(fields, from(name, e.From))
	}
	if named(fieldSender, fieldReceiver, fieldEnvelope)(fields[0]) { // it would pass for the envelope's
		fields = slices.Concat(fields[author:author+1], fields[:author], fields[author+1:])
	}
	return Write(w, e, to, io.MultiReader(strings.NewReader(strings.Join(fields, "")+end), in))
}

func from(name string, a mail.Address) string {
	if a.IsZero() {
		a = mail.Address{Local: "MAILER-DAEMON", Domain: LocalDomain}
	}
	if name == "" {
		return fmt.Sprintf("From: %s\r\n", a)
	}
	name = header.Raw(strings.Join(strings.Fields(name), " "))
	if encoded := mime.BEncoding.Encode("utf-8", name); encoded != name {
		name = encoded
	} else if strings.ContainsAny(name, `()<>[]:;@\,."`) {
		name = strconv.Quote(name) // printable ASCII: Go quotes it as RFC 5322 does
	}
	return fmt.Sprintf("From: %s <%s>\r\n", name, a)
}
