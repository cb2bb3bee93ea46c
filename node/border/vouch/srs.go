package vouch

import (
	"slices"
	"time"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/srs"
	"github.com/postroad/postroad/store/directory"
)

// maxMailbox is the longest path that every host takes, without its brackets (RFC 5321 section 4.5.3.1.3).
const maxMailbox = 254

// srsPath is the sender that SRS makes for mail that is forwarded; ok is false for other mail.
func srsPath(conf *directory.Configuration, hop mail.Hop, t *mail.Transaction) (_ mail.Address, ok bool) {
	s := conf.SRS()
	env := t.Envelope
	if len(s.GetSecrets()) == 0 || s.GetDisabled() || !ownDomain(conf, s.GetDomain()) {
		return env.From, false
	}
	if env.Null() || env.Authenticated() || ownDomain(conf, env.From.Domain) {
		return env.From, false
	}
	connector, _ := conf.SMTPConnectorByGUID(hop.Connector)
	mayRelay := env.Ours() || connector.Spec.GetAllowRelay()
	if !slices.ContainsFunc(t.Targets, func(to mail.Target) bool { return forwarded(conf, to, mayRelay) }) {
		return env.From, false
	}
	// Greylisting waits for the same sender to come again, so only mail that was held for a week
	// gets the day of the attempt.
	at := env.Received
	if time.Since(at) > srs.Lifetime/3 {
		at = time.Now()
	}
	local, ok := srs.Forward(s.GetSecrets()[0], env.From, at)
	rewritten := mail.Address{Local: local, Domain: directory.DomainKey(s.GetDomain())}
	return rewritten, ok && len(rewritten.String()) <= maxMailbox
}

// forwarded says whether the organisation has sent mail on to a target outside. ORCPT tells, for
// it travels from the node that did it, and through scanners. One in a foreign domain is of an
// earlier forwarder: then we have forwarded too if the client could not name the target itself.
func forwarded(conf *directory.Configuration, to mail.Target, mayRelay bool) bool {
	if to.Original == "" || ownDomain(conf, to.Address.Domain) {
		return false
	}
	_, text, _ := mail.ParseOriginal(to.Original)
	original, _ := mail.ParseAddress(text) // one of another type is as good as a foreign one
	return ownDomain(conf, original.Domain) || !mayRelay && original.Key() != to.Address.Key()
}

func ownDomain(conf *directory.Configuration, domain string) bool {
	ours, _ := conf.Domain(domain)
	_, server := conf.ServerByDomain(domain)
	return ours || server
}
