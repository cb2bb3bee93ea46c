// Package access reads the actions of Postfix's access tables. Policy services answer with them, and
// the checks of a virtual server are written with them.
package access

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/postroad/postroad/node/mail"
)

// Verb is the first word of an action.
type Verb string

// The verbs. [Parse] maps their synonyms to these.
const (
	Dunno         Verb = "DUNNO"
	OK            Verb = "OK"
	Reject        Verb = "REJECT" // for now or for good, as the code says
	DeferIfPermit Verb = "DEFER_IF_PERMIT"
	DeferIfReject Verb = "DEFER_IF_REJECT"
	Hold          Verb = "HOLD"
	Discard       Verb = "DISCARD"
	Prepend       Verb = "PREPEND"
	Redirect      Verb = "REDIRECT"
	BCC           Verb = "BCC"
	Warn          Verb = "WARN"
)

// Action is a verb with its argument.
type Action struct {
	Verb Verb
	// Code and Status are those of the reply, for the verbs that refuse or defer.
	Code   int
	Status mail.Status
	// Text is printable ASCII: the reason, or the header field of Prepend.
	Text string
	// To is the address of Redirect and BCC.
	To mail.Address
}

// maxText keeps a header field within the longest line of RFC 5322.
const maxText = 998

// Parse reads an action. Unlike Postfix, it does not take a bare number for OK, because the author
// of "550" means a refusal.
func Parse(action string) (Action, error) {
	word, text := cutWord(printable(action))
	text = text[:min(len(text), maxText)]
	a := Action{Verb: Verb(strings.ToUpper(word)), Text: text}
	var err error
	switch a.Verb {
	case Dunno, OK, Hold, Discard, Warn:
	case "PERMIT":
		a.Verb = OK
	case "INFO":
		a.Verb = Warn
	case Reject:
		a = refusal(Reject, 554, text, "Access denied")
	case "DEFER":
		a = refusal(Reject, 450, text, "Access denied")
	case DeferIfPermit, DeferIfReject:
		a = refusal(a.Verb, 450, text, "Service unavailable")
	case Prepend:
		if name, _, found := strings.Cut(text, ":"); !found || name == "" || strings.Contains(name, " ") {
			err = errors.New("PREPEND needs a header field, such as X-Checked: yes")
		}
	case Redirect, BCC:
		if a.To, err = mail.ParseAddress(text); err != nil {
			err = fmt.Errorf("%s needs a mail address with a domain", a.Verb)
		}
	default:
		code, _ := strconv.Atoi(word)
		if len(word) != 3 || code < 400 || code > 599 || text == "" {
			return Action{}, fmt.Errorf("%.40q is no action that Postroad knows", word)
		}
		a = refusal(Reject, code, text, "Access denied")
	}
	return a, err
}

// refusal takes an enhanced status code from the start of the text. The reply code decides its class.
func refusal(verb Verb, code int, text, otherwise string) Action {
	a := Action{Verb: verb, Code: code, Status: mail.StatusNoPermission, Text: text}
	word, rest := cutWord(text)
	if status, ok := mail.ParseStatus(word); ok {
		a.Status, a.Text = status, rest
	}
	a.Status.Class = uint16(code / 100)
	if a.Text == "" {
		a.Text = otherwise
	}
	return a
}

func cutWord(text string) (word, rest string) {
	word, rest, _ = strings.Cut(strings.TrimSpace(text), " ")
	return word, strings.TrimSpace(rest)
}

// printable makes a text safe for replies, header fields and logs. Services quote what strangers have sent.
func printable(text string) string {
	return strings.Map(func(r rune) rune {
		switch {
		case r == '\t':
			return ' '
		case r < ' ' || r > '~':
			return '?'
		}
		return r
	}, text)
}
