package vserver

import (
	"cmp"
	"errors"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/access"
	"github.com/postroad/postroad/node/mail/rewrite"
)

// testByCallout refuses an address for which the next host would take no mail.
func (run *checkRun) testByCallout(chk *check, p dialoguePart, a mail.Address, code mail.Status) finding {
	s := run.s
	if s.v.deps.Callout == nil || a.IsZero() {
		return finding{}
	}
	conf := s.v.deps.Directory.Config()
	if set := s.arrivalRules(conf); set != nil {
		a = set.Apply(rewrite.Arrival, s.beforeContent(conf, s.env, a)).Recipients[0]
	}
	o := s.v.deps.Callout(s.conn.Context(), a)
	switch o.Result {
	case mail.Delivered:
		return finding{}
	case mail.Failed:
		return p.refusal(450, code, "undeliverable address: "+cmp.Or(chk.reply, o.Text))
	}
	// Only the log gets the cause, which would tell a stranger about the hosts inside.
	f := p.refusal(450, code, "unverified address: "+cmp.Or(chk.reply, "Address verification in progress"))
	f.Verb, f.cause = access.DeferIfPermit, errors.New(o.Text)
	return f
}
