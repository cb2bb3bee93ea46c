package deliver

import (
	"io"
	"strings"

	"github.com/postroad/postroad/node/mail"
)

// Whoever stores a mailbox's copy writes X-Original-To into it. Nodes and postroad-local get the address in the parameter
// XORIGINALTO of RCPT. Any other LMTP store gets the field in the content, and so one transaction for each such address.
// Several mailboxes that the sender has named by their own addresses share one transaction without the field, so that
// mail without aliases is transferred only once.

// appendOriginalTo writes the parameter, unless RCPT names that address already or the peer is an outside host.
func (s *session) appendOriginalTo(b []byte, d *delivery, target int, named mail.Address) []byte {
	if !s.peer.ext.originalTo || !s.peer.node && !s.lmtp {
		return b
	}
	original := d.t.Envelope.OriginalTo(d.t.Targets[target])
	if original == named {
		return b
	}
	return appendXtext(append(b, " XORIGINALTO="...), original.String())
}

// originalToField is the line that this node must put before the content for a target, or "".
func (s *session) originalToField(d *delivery, target int) string {
	t := d.t.Targets[target]
	if !s.lmtp || s.peer.ext.originalTo || t.Mailbox.IsZero() {
		return ""
	}
	pl := d.plan.of(target)
	original := d.t.Envelope.OriginalTo(t)
	if original == t.Address && d.direct > 1 {
		return ""
	}
	if pl.check(original) != nil {
		original = t.Address // the store could not take the address in a header either
	}
	return "X-Original-To: " + string(mail.Visible([]byte(pl.address(original)))) + "\r\n"
}

// countDirect counts the targets that the sender has named by their own addresses.
func (d *delivery) countDirect() (count int) {
	for _, t := range d.t.Targets {
		if d.t.Envelope.OriginalTo(t) == t.Address {
			count++
		}
	}
	return count
}

// byOriginalTo splits targets so that no copy names the address of another recipient.
func (s *session) byOriginalTo(d *delivery, send []int) (parts [][]int) {
	if !s.lmtp {
		return [][]int{send}
	}
	number := map[string]int{}
	for _, target := range send {
		field := s.originalToField(d, target)
		if _, known := number[field]; !known {
			number[field] = len(parts)
			parts = append(parts, nil)
		}
		parts[number[field]] = append(parts[number[field]], target)
	}
	return parts
}

// planOf returns the plan for the flight of a target.
func (s *session) planOf(d *delivery, target int) *plan {
	field := s.originalToField(d, target)
	if field == "" {
		return d.plan.of(target)
	}
	own := *d.plan.of(target)
	own.content = prefixed{own.content, field}
	return &own
}

// prefixed is a message with a header field before it.
type prefixed struct {
	mail.Content
	field string
}

func (p prefixed) Size() int64 { return int64(len(p.field)) + p.Content.Size() }

func (p prefixed) Open() (io.ReadCloser, error) {
	rc, err := p.Content.Open()
	if err != nil {
		return nil, err
	}
	return struct {
		io.Reader
		io.Closer
	}{io.MultiReader(strings.NewReader(p.field), rc), rc}, nil
}
