// Package vouch decides for which outbound mail the organisation vouches. It vouches in two ways: by
// its DKIM signature, and by an envelope sender whose SPF record names our hosts, such as one of SRS.
// Either would give a forged From of ours dmarc=pass at the next host.
package vouch

import (
	"cmp"
	"slices"
	"strings"

	"golang.org/x/net/publicsuffix"

	"github.com/postroad/postroad/node/border/authenticate"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/header"
	"github.com/postroad/postroad/store/directory"
)

// reversePath is the sender for a host outside, which we greet with the name hello. withheld says
// that the message would have had another one if we could vouch for it.
func reversePath(conf *directory.Configuration, hop mail.Hop, hello string, t *mail.Transaction) (from mail.Address, withheld bool) {
	env := t.Envelope
	// A host that a rule or an administrator has named is a scanner or gateway, which wants the real sender.
	if hop.ByHand || !mayBeForeign(env) {
		return env.From, false
	}
	rewritten, rewrites := srsPath(conf, hop, t)
	identity := cmp.Or(env.From.Domain, hello) // SPF checks this domain if the sender stays
	speaksForUs := (env.Authentication != "" || conf.AuthservID() != "") && (env.Null() || NearOurs(conf, identity)) &&
		slices.ContainsFunc(t.Targets, func(to mail.Target) bool { return !ownDomain(conf, to.Address.Domain) })
	if !rewrites && !speaksForUs {
		return env.From, false
	}
	fields, unread := header.Of(t.Content)
	found := authenticate.Known(env.Authentication, fields, conf.AuthservID())
	authors, known := authenticate.Authors(fields)
	claimsUs := unread != nil || !known || slices.ContainsFunc(authors, func(domain string) bool {
		return NearOurs(conf, domain) || speaksForUs && organizational(domain) == organizational(identity)
	})
	forgedFrom := claimsUs && !proven(conf, env, found) && (found.Checked() || !env.Ours())
	forgedSender := found.Failed() && found.SPF == authenticate.Fail && sameSender(env) && env.Author.IsZero() && !env.Null()
	forged := forgedFrom || forgedSender
	switch {
	case rewrites && !forgedFrom && !found.Failed():
		return rewritten, false
	case speaksForUs && found.Checked() && forged:
		// The null sender would not do, for SPF then checks the name in our greeting.
		return mail.Address{Local: cmp.Or(env.From.Local, "MAILER-DAEMON"), Domain: identity + ".invalid"}, true
	}
	return env.From, rewrites
}

// maySign says whether the organisation answers for a message. Anybody can write our domain into
// From and have the message forwarded, by a node or by a system on a relay network.
func maySign(conf *directory.Configuration, env *mail.Envelope, content mail.Content) (bool, error) {
	if !env.Ours() || !mayBeForeign(env) || conf.AuthservID() == "" {
		return env.Ours(), nil
	}
	fields, err := header.Of(content)
	found := authenticate.Known(env.Authentication, fields, conf.AuthservID())
	return !found.Checked() || proven(conf, env, found), err
}

// mayBeForeign says whether a stranger may have written the message. Relay networks and local
// programs pass on mail of strangers too.
func mayBeForeign(env *mail.Envelope) bool { return env.Account == "" && !env.System }

// sameSender says whether the envelope's sender is still the one that the border saw.
func sameSender(env *mail.Envelope) bool { return !env.Ours() || env.Scanned }

// proven says whether a message may have our domain in From. Where that domain has no DMARC record,
// a pass of SPF for a sender of ours is the proof.
func proven(conf *directory.Configuration, env *mail.Envelope, found authenticate.Outcome) bool {
	return found.DMARC == authenticate.Pass ||
		found.DMARC == authenticate.None && found.SPF == authenticate.Pass && sameSender(env) && NearOurs(conf, env.SentBy().Domain)
}

// NearOurs says whether DMARC can align a domain with one of ours (RFC 9989 section 4.4).
func NearOurs(conf *directory.Configuration, domain string) bool {
	if ownDomain(conf, domain) {
		return true
	}
	top := organizational(domain)
	below := "." + top
	return slices.ContainsFunc(conf.Domains(), func(ours string) bool { return ours == top || strings.HasSuffix(ours, below) })
}

// organizational is the registered domain of a name, by the list that most receivers still use.
func organizational(domain string) string {
	domain = mail.DomainKey(domain)
	top, _ := publicsuffix.EffectiveTLDPlusOne(domain) // a public suffix has none
	return cmp.Or(top, domain)
}
