// Package preview turns a message into plain text by which a person can judge it without harm.
package preview

import (
	"bufio"
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/emersion/go-message"
	"golang.org/x/net/html/charset"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/header"
	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
)

// These limits keep a preview within one answer of the admin API, whatever a stranger has sent.
const (
	maxText   = 64 << 10
	maxSource = 1 << 20 // of all text parts together; HTML is mostly markup
	maxFields = 300
	maxValue  = 4 << 10
	maxName   = 256
	maxParts  = 100
	maxDepth  = 10
	// maxPartHeaders is for the headers of all parts together, which the library would hold whatever their size.
	maxPartHeaders = 1 << 20
)

// Memory is about what [Of] holds at most, for a message that is all header fields.
const Memory = 32 << 20

// Of reads a message. It fails only if the header cannot be read; other faults become notes.
func Of(content io.Reader) (*queuev1.PreviewResponse, error) {
	fields, body, err := header.Read(content)
	if err != nil {
		return nil, err
	}
	w := &walker{room: maxSource, source: &source{body: body, room: maxPartHeaders}}
	m := &queuev1.PreviewResponse{}
	var top message.Header
	for i, f := range fields {
		if i < maxFields {
			m.Fields = append(m.Fields, &queuev1.PreviewField{Name: w.line(f.Name(), maxName), Value: w.line(header.Text(f.Unfolded()), maxValue)})
		}
		if name := f.Name(); strings.HasPrefix(strings.ToLower(name), "content-") && !top.Has(name) {
			top.Set(name, f.Unfolded())
		}
	}
	if len(fields) > maxFields {
		w.note("The header has %d fields, of which the first %d are shown.", len(fields), maxFields)
	}
	e, fault := message.New(top, bufio.NewReader(w.source))
	var texts []string
	for _, p := range w.walk(e, fault, 0) {
		if p.text == "" {
			m.Attachments = append(m.Attachments, p.Attachment)
		} else {
			texts = append(texts, p.text)
			m.FromHtml = m.FromHtml || p.Type == "text/html"
		}
	}
	m.Text = w.visible(strings.Join(texts, "\n\n"), maxText, "The text is longer than 64 KiB, and is cut short.")
	m.Notes = w.notes
	return m, nil
}

// part is a leaf of the message. It has a text if it is shown.
type part struct {
	*queuev1.Attachment
	text string
}

// walker goes through the parts of one message.
type walker struct {
	parts  int
	room   int64 // how much more text may be read
	notes  []string
	source *source
}

// source is the body of the message. It ends early if too much is read between the parts.
type source struct {
	body    io.Reader
	between bool // a part's header is being looked for or read
	room    int
}

func (s *source) Read(p []byte) (int, error) {
	if s.room <= 0 {
		return 0, io.ErrUnexpectedEOF
	}
	n, err := s.body.Read(p)
	if s.between {
		s.room -= n
	}
	return n, err
}

func (w *walker) note(format string, args ...any) {
	if text := fmt.Sprintf(format, args...); !slices.Contains(w.notes, text) {
		w.notes = append(w.notes, text)
	}
}

// visible escapes a text, and cuts it with a note if it is too long.
func (w *walker) visible(text string, most int, note string) string {
	if text = string(mail.Visible([]byte(text))); len(text) > most {
		w.note("%s", note)
		text = strings.ToValidUTF8(text[:most], "")
		text = strings.TrimRight(text, "\u200c\u200d") // these are harmless only between two letters
	}
	return text
}

// line escapes line ends too, with which an encoded word could forge another field.
func (w *walker) line(text string, most int) string {
	return w.visible(strings.ReplaceAll(text, "\n", `\u000a`), most, "Very long names and header fields are cut short.")
}

// walk returns the leaves of an entity. fault is the error with which the entity was opened.
func (w *walker) walk(e *message.Entity, fault error, depth int) (all []part) {
	kind, params, _ := e.Header.ContentType() // a malformed type is returned as it is written
	children := e.MultipartReader()
	if children == nil || depth == maxDepth || params["boundary"] == "" {
		return []part{w.leaf(e, fault)}
	}
	for {
		w.source.between = true
		child, err := children.NextPart()
		w.source.between = false
		switch {
		case w.source.room <= 0:
			w.note("The message has more than 1 MiB of headers and filler between its parts, and the rest is left out.")
			return all
		case err == io.EOF:
			return all
		case child == nil:
			w.note("The structure of the message is damaged, so a mail program may show more than this.")
			return all
		case w.parts == maxParts:
			w.note("The message has more than %d parts, and the others are left out.", maxParts)
			return all
		}
		w.parts++
		more := w.walk(child, err, depth+1)
		// Mail programs show the last alternative, and a harmless first one must not stand for it.
		if kind == "multipart/alternative" && slices.ContainsFunc(more, func(p part) bool { return p.text != "" }) {
			for i := range all {
				all[i].text = ""
			}
		}
		all = append(all, more...)
	}
}

func (w *walker) leaf(e *message.Entity, fault error) part {
	kind, params, _ := e.Header.ContentType()
	kind, _, _ = strings.Cut(strings.ToLower(cmp.Or(kind, "text/plain")), ";")
	disposition, file, _ := e.Header.ContentDisposition()
	p := part{Attachment: &queuev1.Attachment{Type: w.line(kind, maxName), Name: w.line(header.Text(cmp.Or(file["filename"], params["name"])), maxName)}}
	var source []byte
	var err error
	if (kind == "text/plain" || kind == "text/html") && disposition != "attachment" {
		source, err = io.ReadAll(io.LimitReader(e.Body, w.room))
		if w.room -= int64(len(source)); w.room == 0 {
			w.note("Only the first MiB of the text was read.")
		}
	}
	rest, unread := io.Copy(io.Discard, e.Body)
	p.Size = int64(len(source)) + rest
	if err != nil || unread != nil || message.IsUnknownEncoding(fault) {
		w.note("A part of the message cannot be decoded completely.")
	}
	if message.IsUnknownCharset(fault) && len(source) > 0 {
		if known, _ := charset.Lookup(params["charset"]); known == nil {
			w.note("The character set of a part is not known.")
		} else if decoded, err := known.NewDecoder().Bytes(source); err == nil {
			source = decoded
		}
	}
	p.text = strings.ReplaceAll(string(source), "\r\n", "\n")
	if kind == "text/html" {
		p.text = textOfHTML(p.text)
	}
	p.text = strings.TrimSpace(p.text)
	return p
}
