package queue

import (
	"testing"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/node/border/mailrule"
	"github.com/postroad/postroad/node/mail"
)

func TestRefuseRuleJudgesOnce(t *testing.T) {
	alias := mail.Address{Local: "alias", Domain: "here"}
	mailbox := mail.Address{Local: "box", Domain: "here"}
	r := Rule{Rule: mailrule.Rule{Refuses: true, Revision: 7}, Action: Action{Match: func(it Item) bool { return it.Recipient() == alias.String() }}}
	for name, c := range map[string]struct {
		env  mail.Envelope
		want bool
	}{
		"no dialogue":            {mail.Envelope{Local: true}, true},
		"passed an earlier rule": {mail.Envelope{Screened: 6}, true},
		"passed this rule":       {mail.Envelope{Screened: 7}, false},
		"from a node":            {mail.Envelope{FromNode: mail.GUID{1}}, false},
		"from a scanner":         {mail.Envelope{Scanned: true}, false},
		"redirected":             {mail.Envelope{Redirected: true}, false},
		"taken over":             {mail.Envelope{TakenOver: true, Screened: 6}, false},
		"taken over with a plan": {mail.Envelope{TakenOver: true, Local: true, Inherited: &mail.Progress{Planned: true}}, false},
		"taken over unjudged":    {mail.Envelope{TakenOver: true, Local: true}, true},
		"copy for a list":        {mail.Envelope{Author: alias}, false},
	} {
		c.env.Recipients = []mail.Recipient{{Address: alias}}
		if got := r.judge(Item{Envelope: &c.env, Target: mail.Target{Address: mailbox}}) == filter.Yes; got != c.want {
			t.Errorf("%s: %v, want %v", name, got, c.want)
		}
	}
}
