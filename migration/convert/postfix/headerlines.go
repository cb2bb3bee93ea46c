package postfix

import (
	"slices"
	"strings"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/internal/lazyregexp"
	"github.com/postroad/postroad/node/mail/recode"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

var lineStart = lazyregexp.New(`^(?:\(\?-i\))?\^(?:\\s\*|\[\[:space:\]\]\*)?(?:([\w-]+)|\((?:\?:)?([\w|-]+)\))([?*{]?)`)

// parseLineCheck reads a pattern that names no field, and so has to be matched against whole lines.
func parseLineCheck(e *entry) (h headerCheck, ok bool) {
	h = headerCheck{names: []string{filter.AnyField}, pattern: e.pattern.text, starts: []string{""}}
	switch m := lineStart().FindStringSubmatch(h.pattern); {
	case m == nil || alternates(h.pattern):
	case m[3] == "":
		h.starts = strings.Split(strings.ToLower(m[1]+m[2]), "|")
	case m[1] != "": // its last letter is optional
		h.starts[0] = strings.ToLower(m[1][:len(m[1])-1])
	}
	return h, !e.pattern.negated && len(e.within) == 0 && h.pattern != ""
}

func (h headerCheck) isLine() bool { return h.starts != nil }

// mayMatch says whether the pattern can match a field of that name.
func (h headerCheck) mayMatch(name string) bool {
	if h.isLine() {
		return slices.ContainsFunc(h.starts, func(start string) bool { return strings.HasPrefix(strings.ToLower(name), start) })
	}
	return slices.ContainsFunc(h.names, func(own string) bool { return strings.EqualFold(own, name) })
}

func (h headerCheck) overlaps(o headerCheck) bool {
	return slices.ContainsFunc(slices.Concat(o.names, o.starts), h.mayMatch) || o.isLine() && slices.ContainsFunc(slices.Concat(h.names, h.starts), o.mayMatch)
}

// concernsParts says whether the pattern can match a field that describes an attachment.
func (h headerCheck) concernsParts() bool {
	return slices.ContainsFunc(list("content-type content-transfer-encoding content-disposition content-description content-id"), h.mayMatch)
}

// convertLine converts an entry that needs whole lines, or the fields of attachments. It returns false if it has reported the entry.
func (c *headerChecks) convertLine(e *entry, h headerCheck, action string) bool {
	v, isVerdict := parseVerdict(e.value)
	removes := (action == "IGNORE" || action == "STRIP") && !h.concernsParts()
	switch {
	case c.shadowed(h, action):
		c.skip(e, "The entry is left out, because an earlier entry with another action may take the same header field.",
			"Move the entry before the other one in your copy of the table, or begin both patterns with different names.")
	case removes && c.missesOwnTrace(h):
		c.skip(e, "The entry is left out, because its pattern looks for words that only Postfix writes into its Received field.",
			"Write a rewrite rule with the stage departure, whose pattern names the client's address.")
	case removes:
		edit := &directoryv1.HeaderEdit{Remove: filter.AnyField, Pattern: h.pattern}
		c.addEdits(always, edit)
		if c.stage == arrival && h.mayMatch("Received") {
			c.traces = append(c.traces, edit)
		}
		return true
	case isVerdict && c.stage == arrival:
		if c.sees("Subject") && (h.isLine() || slices.ContainsFunc(h.names, func(name string) bool { return !recode.IsMIMEField(name) })) {
			c.addVerdict(v, always, h.condition())
		}
		if (h.concernsParts() || !c.sees("Subject")) && c.sees("Content-Type") {
			c.checkContent(c.name, filter.MIMEHeader, e, v)
		}
		return true
	default:
		c.skip(e, "The entry is left out. Postroad edits no attachment, and this action needs the name of one header field.",
			"Write the pattern like /^X-Mailer: .*text/ in your copy of the table, or let a milter such as rspamd make the change.")
	}
	return false
}

// shadowed says whether an earlier entry may take some lines of a message from a later one. A condition is about the
// whole message, so it cannot express that if either pattern is about whole lines or attachments.
func (c *headerChecks) shadowed(h headerCheck, action string) bool {
	return slices.ContainsFunc(c.earlier, func(earlier earlierCheck) bool {
		alike := earlier.action == action || isEdit(earlier.action) && isEdit(action) && earlier.guard == always
		return !alike && earlier.action != "REJECT" && earlier.overlaps(h) && (h.isLine() || earlier.isLine() || h.concernsParts())
	})
}
