package view

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/postroad/postroad/internal/syntax"
	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
)

// Header gives the fields of a header, each on its own lines.
func Header(m *queuev1.HeaderResponse) string { return strings.Join(m.GetFields(), "\n") + "\n" }

// Preview writes a held message. Each line of its text begins with a bar, so that the sender cannot
// forge the lines that follow.
func Preview(m *queuev1.PreviewResponse) string {
	var b strings.Builder
	for _, f := range m.GetFields() {
		fmt.Fprintf(&b, "%s: %s\n", f.GetName(), f.GetValue())
	}
	b.WriteString("\n")
	for line := range strings.Lines(m.GetText() + "\n") {
		b.WriteString("| " + line)
	}
	b.WriteString("\n")
	for _, a := range m.GetAttachments() {
		fmt.Fprintf(&b, "Not shown: %s (%s, %s)\n", cmp.Or(a.GetName(), "a part without a name"), a.GetType(), syntax.RoundSize(a.GetSize()))
	}
	for _, note := range PreviewNotes(m) {
		b.WriteString(note + "\n")
	}
	return b.String()
}

// PreviewNotes says how a preview differs from the message.
func PreviewNotes(m *queuev1.PreviewResponse) []string {
	if m.GetFromHtml() {
		return append([]string{"The text was taken from HTML. The target of each link follows it in angle brackets."}, m.GetNotes()...)
	}
	return m.GetNotes()
}

// KeptCopy says which node has the second copy of a message whose owner is away, and what happens
// next. Its rows are like those of [Outlook].
func KeptCopy(c *queuev1.KeptCopy) Table {
	t := NewTable("", "")
	if c.GetTakenOver() {
		t.Add("message", c.GetQueueId()+" of "+c.GetOwner())
		t.Add("stored", fmt.Sprintf("%s has taken it over under a new queue ID; `postroadctl track follow %s` follows it", c.GetKeeper(), c.GetQueueId()))
		return t
	}
	t.Add("message", fmt.Sprintf("%s on %s, <%s>, %s", c.GetQueueId(), c.GetOwner(), c.GetMessageId(), syntax.RoundSize(c.GetSize())))
	t.Add("from", "<"+c.GetSender()+">")
	t.Add("stored", fmt.Sprintf("second copy on %s, which has no connection to %s", c.GetKeeper(), c.GetOwner()))
	when := fmt.Sprintf("when %s returns, or when %s takes it over", c.GetOwner(), c.GetKeeper())
	if after := c.GetTakeOverAfterMs(); after > c.GetSilentMs() {
		when += ", in " + syntax.RoundAge(after-c.GetSilentMs()) + " at the earliest"
	}
	t.Add("next attempt", fmt.Sprintf("%s; `postroadctl node takeover %s` does that now", when, c.GetOwner()))
	return t
}

// Ambiguous says that an ID names several messages, and how to name one.
func Ambiguous(id string, list []*queuev1.Message) string {
	var each []string
	for _, m := range list {
		each = append(each, m.GetQueueId()+" on "+m.GetNode())
	}
	return fmt.Sprintf("%s names %d messages; give the queue ID of one: %s", id, len(list), strings.Join(each, ", "))
}
