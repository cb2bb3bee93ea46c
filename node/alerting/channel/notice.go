package channel

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/node/mail"
)

// Result says how serious a notice is.
type Result string

// The results are those of doctor. Test marks the message of `postroadctl notify test`.
const (
	Fail Result = "fail"
	Warn Result = "warn"
	Test Result = "test"
)

// Notice tells of one cause of trouble, or of its end. Any of its texts may quote a stranger. The JSON
// form is what a channel of the type webhook receives, so it stays compatible.
type Notice struct {
	// Code names the check of doctor, such as "cert-expiring".
	Code   string `json:"code"`
	Object string `json:"object,omitempty"`
	// Title says in plain words which host has which fault. It and Impact are empty in the test of a channel.
	Title string `json:"title,omitempty"`
	// Impact is "hurts", "endangers" or "advice".
	Impact string `json:"impact,omitempty"`
	// Result stays what it was when the trouble has ended.
	Result Result    `json:"result"`
	Ended  bool      `json:"ended"`
	Text   string    `json:"text"`
	Since  time.Time `json:"since,omitzero"`
	// Affected is the number of messages that wait because of the trouble.
	Affected int64    `json:"affectedMessages,omitempty"`
	Cure     string   `json:"cure,omitempty"`
	Paste    string   `json:"paste,omitempty"`
	Nodes    []string `json:"nodes,omitempty"`
}

// message is the notices that one node sends at one time.
type message struct {
	Organization string    `json:"organization"`
	Server       string    `json:"server"`
	Time         time.Time `json:"time"`
	Title        string    `json:"title"`
	Notices      []Notice  `json:"notices"`
	// Omitted counts the notices that did not fit.
	Omitted int `json:"omitted,omitempty"`
}

// maxNotices keeps a message readable, and below Slack's limit of 50 blocks.
const maxNotices = 20

// newMessage puts the most serious notices first, so that they are the last to be left out.
func newMessage(organization, server string, now time.Time, notices []Notice) message {
	m := message{Organization: organization, Server: server, Time: now.UTC().Truncate(time.Second)}
	for _, i := range ranked(notices) {
		m.Notices = append(m.Notices, notices[i].bounded())
	}
	m.Title = "Postroad " + line(organization, 60) + ": " + summary(m.Notices)
	return m.first(maxNotices)
}

// longestSummary is the number of bytes up to which a title names further notices.
const longestSummary = 130

// summary names the first notice, and those after it that have the same result and fit. It counts the others.
func summary(notices []Notice) string {
	first := notices[0]
	text := first.heading()
	for i, n := range notices[1:] {
		if n.Title == "" || n.word() != first.word() || len(text)+len(n.Title) > longestSummary {
			return fmt.Sprintf("%s, and %d more", text, len(notices)-1-i)
		}
		text += "; " + n.Title
	}
	return text
}

// ranked returns the indexes of the notices, the most serious first.
func ranked(notices []Notice) (order []int) {
	for i := range notices {
		order = append(order, i)
	}
	slices.SortStableFunc(order, func(a, b int) int {
		return cmp.Or(cmp.Compare(notices[a].urgency(), notices[b].urgency()), cmp.Compare(notices[a].rank(), notices[b].rank()))
	})
	return order
}

// first returns the message with at most n of its notices.
func (m message) first(n int) message {
	n = min(n, len(m.Notices))
	m.Omitted += len(m.Notices) - n
	m.Notices = m.Notices[:n]
	return m
}

func (m message) footer() string {
	text := "Sent by " + line(m.Server, 60) + ". For the current state, run: postroadctl doctor"
	if m.Omitted > 0 {
		return fmt.Sprintf("%d more did not fit. %s", m.Omitted, text)
	}
	return text
}

// plain returns the message for channels that show plain text.
func (m message) plain() string {
	var b strings.Builder
	for _, n := range m.Notices {
		b.WriteString(n.heading() + "\n" + strings.Join(n.details(), "\n") + "\n\n")
	}
	return b.String() + m.footer()
}

// bounded cuts the texts so that a single notice fits every channel: its details stay below Slack's 3,000
// characters. Only Paste keeps its line ends, so a stranger's reply cannot pose as a line of the notice.
func (n Notice) bounded() Notice {
	n.Code = line(n.Code, 40)
	n.Object = line(n.Object, 100)
	n.Text = line(n.Text, 900)
	n.Cure = line(n.Cure, 600)
	n.Title = line(n.Title, 200)
	if n.Paste = string(mail.Visible([]byte(strings.TrimRight(n.Paste, "\n")))); len(n.Paste) > 900 {
		n.Paste = "" // half a command or DNS record would do harm
	}
	n.Since = n.Since.UTC().Truncate(time.Second)
	return n
}

func (n Notice) rank() int {
	switch {
	case n.Ended:
		return 2
	case n.Result == Fail:
		return 0
	}
	return 1
}

// urgency is lowest for what hurts mail now, and highest for the end of a trouble that did not hurt it.
func (n Notice) urgency() (place int) {
	if n.Ended {
		place += 2
	}
	if n.Impact != "hurts" {
		place++
	}
	return place
}

func (n Notice) word() string {
	if n.Ended {
		return "RESOLVED"
	}
	return strings.ToUpper(string(n.Result))
}

func (n Notice) heading() string {
	return strings.TrimSpace(n.word() + " " + cmp.Or(n.Title, n.Code+" "+n.Object))
}

// details returns the lines below the heading.
func (n Notice) details() []string {
	n.Text, n.Cure = quoteCommands(n.Text), quoteCommands(n.Cure)
	lines := []string{"Status: " + n.Text}
	add := func(wanted bool, text string) {
		if wanted {
			lines = append(lines, text)
		}
	}
	since := "Since: "
	if n.Result == Test {
		return []string{n.Text}
	}
	if n.Ended {
		lines[0] = "Resolved. The problem was: " + n.Text
		since = "Started: "
	}
	add(len(n.Nodes) > 0, "Nodes: "+line(strings.Join(n.Nodes, ", "), 200))
	add(n.Title != "", "Check: "+n.Code)
	add(!n.Since.IsZero(), since+n.Since.Format("2006-01-02 15:04 UTC"))
	add(!n.Ended && n.Affected > 0, fmt.Sprintf("Messages affected: %d", n.Affected))
	add(!n.Ended && n.Cure != "", "Fix: "+n.Cure)
	add(!n.Ended && n.Paste != "", n.Paste)
	return lines
}

// quoteCommands puts quotation marks in place of the backticks around commands, because all channels show the details without markup.
func quoteCommands(text string) string { return strings.Join(syntax.SplitCode(text), `"`) }

// line returns a text as one line of at most so many bytes, with control characters written out.
func line(text string, most int) string {
	text = string(mail.Visible([]byte(strings.Join(strings.Fields(text), " "))))
	if len(text) <= most {
		return text
	}
	end := most - len("...")
	for !utf8.RuneStart(text[end]) {
		end--
	}
	return text[:end] + "..."
}
