package mailrule

import (
	"strings"
	"time"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/store/directory"
)

// Reply is the SMTP reply of a refuse rule. A rule that would hold the mail refuses it temporarily.
func (r *Rule) Reply() mail.Reply {
	text := "Refused by rule " + r.Name
	if why := strings.Join(strings.Fields(r.Reason), " "); why != "" {
		text += ": " + why
	}
	text = strings.Map(func(r rune) rune {
		if r < ' ' || r > '~' { // RFC 5321 section 4.2
			return '?'
		}
		return r
	}, text)
	reply := mail.Reply{Code: 550, Status: mail.StatusNoPermission, Lines: []string{text}}
	if r.Effect == Hold {
		reply.Code = 451
		reply.Status.Class = 4
	}
	return reply
}

// Rules are the refuse rules that an SMTP dialogue asks, in order of name.
type Rules []*Rule

// Of reads the refuse rules of a server. Rules with other actions make no exception to them, because
// those rules see the message after aliases and rewriting, and might then miss it.
func Of(conf *directory.Configuration, server string) (list Rules) {
	for _, r := range conf.MailRules() {
		if !directory.Refuses(r.Spec) {
			continue
		}
		if rule, err := Read(conf, r, nil); err == nil && rule.On(server) {
			list = append(list, &rule)
		}
	}
	return list
}

// Revision is the value of [mail.Envelope.Screened] for a message that has passed these rules.
func (rs Rules) Revision() (newest int64) {
	for _, r := range rs {
		newest = max(newest, r.Revision, 1)
	}
	return newest
}

// Narrow keeps the rules that are in force and may still match when more of a message is known.
func (rs Rules) Narrow(m filter.Record, now time.Time) (left Rules) {
	for _, r := range rs {
		if !r.Over(now) && r.Filter.Judge(m) != filter.No {
			left = append(left, r)
		}
	}
	return left
}

// Refusing gives the rule that refuses a message for one recipient, or nil. open says that a rule
// may yet do so, when more of the message is known.
func (rs Rules) Refusing(m filter.Record) (_ *Rule, open bool) {
	for _, r := range rs {
		switch r.Filter.Judge(m) {
		case filter.Yes:
			return r, false
		case filter.Unknown:
			open = true
		}
	}
	return nil, open
}

// RefusingAll gives the rule that refuses a message whoever its recipients will be, or nil.
func (rs Rules) RefusingAll(m filter.Record) *Rule {
	for _, r := range rs {
		switch verdict := r.Filter.Judge(m); {
		case verdict == filter.No:
		case verdict == filter.Yes:
			return r
		case r.Effect == Hold:
			return nil // a later rule must not refuse permanently what this one would defer
		}
	}
	return nil
}
