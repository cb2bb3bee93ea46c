package channel

import (
	"bytes"
	"encoding/json"
	"strings"
	"time"

	"github.com/postroad/postroad/internal/lazyregexp"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// The limits on a request's body, in bytes.
const (
	// Slack refuses blocks of about 13,200 characters with msg_blocks_too_long, although it documents no such limit.
	maxSlack = 13000 - 1
	// Teams allows 28 KB after it has expanded the card, and has failed with requests of 24 KB.
	maxTeams = 16000
	// ntfy turns a longer message into an attachment.
	maxNtfy = 4000
)

type object = map[string]any

// Fitting returns the indexes of the notices that are in the message which a server sends to a channel.
func Fitting(ch directory.Channel, organization, server string, notices []Notice) []int {
	m := newMessage(organization, server, time.Time{}, notices).fitted(ch.Spec.GetType())
	return ranked(notices)[:len(m.Notices)]
}

// fitted leaves out the last notices until the body is within the limit of the service.
func (m message) fitted(service directoryv1.ChannelType) message {
	tooLong := map[directoryv1.ChannelType]func() bool{
		directoryv1.ChannelType_CHANNEL_TYPE_SLACK: func() bool { return len(slack(m)) > maxSlack },
		directoryv1.ChannelType_CHANNEL_TYPE_TEAMS: func() bool { return len(teams(m)) > maxTeams },
		directoryv1.ChannelType_CHANNEL_TYPE_NTFY:  func() bool { return len(ntfy(m)) > maxNtfy },
	}[service]
	for tooLong != nil && len(m.Notices) > 1 && tooLong() {
		m = m.first(len(m.Notices) - 1)
	}
	return m
}

func encode(v any) []byte {
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false) // the escapes would take six bytes of the limit for each character
	_ = e.Encode(v)        // strings, numbers and times of today always encode
	return b.Bytes()
}

// slack uses only plain_text, in which Slack reads neither markup, links nor mentions. The text beside the
// blocks is for push notifications, and for services that ignore blocks.
func slack(m message) []byte {
	plain := func(text string) object { return object{"type": "plain_text", "text": text, "emoji": false} }
	var blocks []object
	for _, n := range m.Notices {
		blocks = append(blocks,
			object{"type": "header", "text": plain(line(unbracket(n.heading()), 150))},
			object{"type": "section", "text": plain(unbracket(strings.Join(n.details(), "\n")))})
	}
	blocks = append(blocks, object{"type": "context", "elements": []object{plain(unbracket("Postroad " + line(m.Organization, 60) + ". " + m.footer()))}})
	return encode(object{"text": slackText(m), "mrkdwn": false, "unfurl_links": false, "unfurl_media": false, "blocks": blocks})
}

// slackText is the whole message as code. Mattermost reads Markdown and mentions such as @all in
// the text whatever mrkdwn says, but not in code. The title comes first, for push notifications.
func slackText(m message) string {
	const fence = "```"
	lines := []string{"`" + strings.ReplaceAll(inCode(m.Title), "`", "'") + "`", fence}
	for _, n := range m.Notices {
		if inCode(n.Paste) != n.Paste {
			n.Paste = "" // a changed command could do harm
		}
		lines = append(lines, inCode(n.heading()), inCode(strings.Join(n.details(), "\n")), "")
	}
	return strings.Join(append(lines, inCode(m.footer()), fence), "\n")
}

// inCode keeps a text from ending its block of code, and replaces the brackets of Slack's mentions and
// links. Slack's own escapes would not do, because Mattermost shows them as they are in code.
func inCode(text string) string {
	return strings.NewReplacer("```", "'''", "<", "‹", ">", "›").Replace(text)
}

// ntfy shows a body as plain text, unless a header asks for Markdown.
func ntfy(m message) []byte { return []byte(m.plain()) }

// markup is the start of Slack's mentions and labelled links, and of the mentions of Teams.
var markup = lazyregexp.New(`(?i)<([!@#]|at(tag)?\b|[^<>\s]*\|)`)

// unbracket is a second guard, for a service that reads markup where it should not. It keeps the length,
// on which the limit of a section depends.
func unbracket(text string) string {
	for markup().MatchString(text) { // a replacement can complete the markup around it
		text = markup().ReplaceAllString(text, "($1")
	}
	return text
}

// teams uses only TextRun, which renders no Markdown. The card has no msteams.entities, which mentions need.
func teams(m message) []byte {
	var body []object
	add := func(text, spacing string, style object) {
		style["type"] = "TextRun"
		style["text"] = unbracket(text)
		body = append(body, object{"type": "RichTextBlock", "spacing": spacing, "inlines": []object{style}})
	}
	for _, n := range m.Notices {
		add(n.heading(), "medium", object{"weight": "bolder", "color": []string{"attention", "warning", "good"}[n.rank()]})
		for _, text := range n.details() {
			add(text, "none", object{})
		}
	}
	add("Postroad "+line(m.Organization, 60)+". "+m.footer(), "medium", object{"isSubtle": true})
	card := object{
		"$schema": "http://adaptivecards.io/schemas/adaptive-card.json", "type": "AdaptiveCard", "version": "1.2",
		"msteams": object{"width": "Full"}, "body": body,
	}
	return encode(object{"type": "message", "attachments": []object{{"contentType": "application/vnd.microsoft.card.adaptive", "content": card}}})
}
