package view

import (
	"slices"
	"strings"
	"time"
	"unicode"

	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"

	"github.com/postroad/postroad/internal/lazyregexp"
)

// SummariesCSV has a row for each outcome of each message. Each gap becomes a last row with the
// state "incomplete", because a file is read without the page or the terminal that it came from.
func SummariesCSV(messages []*trackingv1.MessageSummary, gaps []string) []byte {
	head := []string{"time", "state", "reply", "sender", "recipients", "subject", "client", "device", "account", "node", "peer", "message_id", "origin_id",
		"site", "connector", "tls", "tls_version", "tls_verified_by", "tls_verified_name"}
	var rows [][]string
	add := func(cells ...string) { rows = append(rows, cells) }
	for _, m := range messages {
		outcomes := m.GetOutcomes()
		if m.GetGap() != nil {
			others := &trackingv1.Outcome{State: trackingv1.State_STATE_UNKNOWN, Event: &trackingv1.Event{Detail: OthersUnknown(m.GetGap())}}
			outcomes = append(slices.Clip(outcomes), others)
		}
		for _, o := range outcomes {
			e, tls := o.GetEvent(), departureTLS(o)
			add(time.UnixMicro(m.GetTimeUnixUs()).Format(time.RFC3339), Word(o.GetState().String(), "STATE_"), outcomeDetail(o), m.GetSender(),
				strings.Join(e.GetRecipients(), ", "), m.GetSubject(), m.GetClient(), m.GetDevice(), m.GetAccount(),
				e.GetNode(), e.GetPeer(), m.GetMessageId(), m.GetOriginId(),
				m.GetSite(), e.GetConnector(), tls.GetLevel(), tls.GetVersion(), tls.GetVerifiedBy(), tls.GetVerifiedName())
		}
	}
	for _, gap := range gaps {
		add("", "incomplete", strings.TrimSpace(gap))
	}
	return CSV(head, rows)
}

// maxCell keeps a cell below Excel's limit of 32,767 characters, beyond which the rest spills into a new row.
const maxCell = 30_000

// formulaStart also looks behind a semicolon, where a spreadsheet of many countries begins a new cell.
var formulaStart = lazyregexp.New(`(^|;)([ "]*[-=+@－＝＋＠])`)

// csvText makes a stranger's text one line that no spreadsheet takes for a formula.
func csvText(s string) string {
	s = formulaStart().ReplaceAllString(strings.Map(func(r rune) rune {
		switch {
		case unicode.IsSpace(r):
			return ' '
		case unicode.IsControl(r), unicode.Is(unicode.Bidi_Control, r):
			return unicode.ReplacementChar
		}
		return r
	}, s), "$1'$2")
	if len(s) > maxCell {
		s = strings.ToValidUTF8(s[:maxCell], "") + "…"
	}
	return s
}
