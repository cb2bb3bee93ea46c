package rewrite

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/postroad/postroad/node/mail"
)

// Step is one change that a rule has made, or would have made.
type Step struct {
	Rule string
	// Field is [Sender], [Recipient] or the name of a header field.
	Field    string
	Old, New mail.Address
	// Edit is "adds", "replaces" or "removes" for a change of a whole header field, and "keeps" if Old
	// went into Reply-To, and "marks" for the field Auto-Submitted. It is "" if the address Old became New.
	Edit string
	// Withheld says why the change was not made; "": it was made.
	Withheld string
}

const (
	keeps     = "keeps"
	marks     = "marks"
	untrusted = "the message comes from an untrusted client"
)

// String is the step as a sentence.
func (s Step) String() string {
	var text string
	old := cmp.Or(s.Old.String(), "<>")
	switch {
	case s.Edit == keeps:
		text = "keeps " + old + " in Reply-To"
	case s.Edit == marks:
		text = "marks the message as " + s.Field + ", because the smart host refuses its empty sender"
	case s.Edit != "" && s.Withheld != "":
		text = "leaves the header field " + s.Field + " as it is"
	case s.Edit != "":
		text = s.Edit + " the header field " + s.Field
	case s.Withheld != "":
		text = "leaves " + s.Field + " " + old + " as it is"
	default:
		text = "rewrites " + s.Field + " " + old + " to " + s.New.String()
	}
	if s.Withheld != "" {
		text += ", because " + s.Withheld
	}
	return Title(s.Rule) + " " + string(mail.Visible([]byte(text)))
}

// OfTable says whether the step is about an address, and not about an entry of the rule's headers.
func (s Step) OfTable() bool { return s.Edit == "" || s.Edit == keeps || s.Edit == marks }

// HeaderChanged says whether the header differs from that of the message.
func (r *Result) HeaderChanged() bool {
	return slices.ContainsFunc(r.Steps, func(s Step) bool {
		return s.Withheld == "" && (s.Edit != "" || s.Field != Sender && s.Field != Recipient)
	})
}

// Summary tells the first steps in one line, for message tracking.
func (r *Result) Summary() string {
	const most = 10
	var parts []string
	for _, s := range r.Steps[:min(len(r.Steps), most)] {
		parts = append(parts, s.String())
	}
	if more := len(r.Steps) - most; more > 0 {
		parts = append(parts, fmt.Sprintf("and %d more", more))
	}
	return strings.Join(parts, "; ")
}
