package milter

import (
	"cmp"
	"strings"

	"github.com/postroad/postroad/node/mail"
)

// Bounds of what is passed on of a filter's words.
const (
	maxReplyLines = 32 // as in libmilter
	maxText       = 490
)

// Refusal is a filter's no, or what stands for the answer of one that failed.
type Refusal struct {
	Milter string
	Reply  mail.Reply
	// Cause is why there is no answer of the filter; nil if there is one. It is not for senders.
	Cause error
}

// String names the filter and gives the reply.
func (r *Refusal) String() string { return "milter " + r.Milter + ": " + r.Reply.String() }

func unjudged(milter string, code int, cause error) *Refusal {
	text := "The mail filter is not available"
	if code < 500 {
		text += ", try again later"
	}
	return &Refusal{milter, mail.Reply{Code: code, Status: policyStatus(code), Lines: []string{text}}, cause}
}

func policyStatus(code int) mail.Status {
	return mail.Status{Class: uint16(code / 100), Subject: 7, Detail: 1}
}

// parseReply reads a filter's own reply, of one line or many. Filters double a percent sign,
// because Sendmail takes the text for a format.
func parseReply(code int, text string) mail.Reply {
	r := mail.Reply{Code: code}
	for line := range strings.Lines(strings.ReplaceAll(text, "%%", "%")) {
		if len(line) > 3 && line[:3] == text[:3] {
			line = line[4:]
		}
		word, rest, _ := strings.Cut(strings.TrimSpace(line), " ")
		if status, ok := mail.ParseStatus(word); ok {
			status.Class = uint16(code / 100)
			r.Status = cmp.Or(r.Status, status)
			line = rest
		}
		if r.Lines = append(r.Lines, oneLine(line)); len(r.Lines) == maxReplyLines {
			break
		}
	}
	r.Status = cmp.Or(r.Status, policyStatus(code))
	return r
}

// oneLine makes a filter's text, which may quote the message, fit for replies, lists and logs.
func oneLine(text string) string {
	text = strings.Join(strings.Fields(text[:min(len(text), maxText)]), " ")
	return string(mail.Visible([]byte(text)))
}
