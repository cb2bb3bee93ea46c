package postfix

import (
	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/internal/lazyregexp"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

const tracesAtDeparture = "a rule that changes Received fields when mail leaves by SMTP; the copies in your own mailboxes keep them"

// firstTraceLine matches the usual pattern that hides a client, whose name Postfix writes into the first line of the field.
var firstTraceLine = lazyregexp.New(`(?i)^(\^?(?:\\s\*)?Received:(?: from)?)\[\^\\n\]\*\(\.\*\)\$?$`)

// withoutFolding rewrites that pattern for rules, which see unfolded fields.
func (v view) withoutFolding(e *entry) *entry {
	m := firstTraceLine().FindStringSubmatch(e.pattern.text)
	if m == nil {
		return e
	}
	unfolded := *e
	unfolded.pattern.text = m[1] + `.*?(\sby .*)?$`
	v.Converted(e.where, "a pattern that takes the text before \"by\" for the first line of a Received field")
	return &unfolded
}

// hideClientSessions takes the client and its protocol out of the server's own Received field, as Postfix 3.10 can.
func (c *converter) hideClientSessions() {
	const name = "smtpd_hide_client_session"
	match := never
	unsupported := c.source.collected && !c.source.knows(name)
	for _, l := range c.listeners {
		switch {
		case l.service == nil || unsupported || !l.yes(name):
		case l.get("content_filter") != "":
			l.notPossible(name, "The Received field of mail that passes the content filter still names the client.",
				"Write a rewrite rule with the stage departure, whose pattern selects the fields with ESMTPSA.")
		default:
			match = or(match, is(filter.VirtualServer, l.name))
			l.notPossible(name, "The rule hide-client shortens the Received field of mail that leaves by SMTP, but its result was never compared with Postfix's. "+
				"The copies in your own mailboxes still name the client.", "Send a message, and check its Received field.")
		}
	}
	c.rule("hide-client", name, match, &directoryv1.MailRule{Action: actionRewrite, Stage: departure, Headers: []*directoryv1.HeaderEdit{
		{Replace: "Received", Pattern: `^from .*?\s(by \S+ \(node \w+\)).*?( id .*)$`, Value: "${1}${2}"}}})
}
