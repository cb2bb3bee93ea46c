package vserver

import (
	"cmp"
	"context"
	"net/netip"
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/node/border/authenticate"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/draft"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// This file applies SPF, DKIM and DMARC to mail from strangers, which are clients that are neither signed in nor nodes
// of this cluster. Package authenticate does the lookups. AUTH is another subject, and is in auth.go.

// defaultAuthenticationTimeout is what RFC 7208 section 4.6.4 asks for SPF.
const defaultAuthenticationTimeout = 20 * time.Second

// senderAuthentication holds a virtual server's settings for SPF, DKIM and DMARC.
type senderAuthentication struct {
	// authservID names the organisation in Authentication-Results fields (RFC 8601). It is empty if none of the
	// organisation's virtual servers authenticates senders.
	authservID string
	// enabled is true if this virtual server authenticates senders.
	enabled bool
	// checksGateways is true if the setting is written. Without it, mail that may have passed a gateway is not checked:
	// nothing would be enforced, the failures of SPF would be false, and a site without Internet DNS would wait for them.
	checksGateways bool
	onFailure      directoryv1.SenderFailure
	exempt         []netip.Prefix
	timeout        time.Duration
}

// newSenderAuthentication reads the setting senderAuthentication of a virtual server.
func newSenderAuthentication(v *directoryv1.VirtualServer, conf *directory.Configuration) senderAuthentication {
	p := v.GetSenderAuthentication()
	return senderAuthentication{
		authservID: conf.AuthservID(), enabled: directory.AuthenticatesSenders(v), checksGateways: p != nil,
		onFailure: p.GetOnFailure(), exempt: parseNetworks(p.GetExemptNetworks()),
		timeout: cmp.Or(p.GetTimeout().AsDuration(), defaultAuthenticationTimeout),
	}
}

// policyFor returns the DMARC policy that is enforced if a domain asks for one. By default only p=reject is, because
// nobody watches a quarantine that nobody has set up.
func (a *senderAuthentication) policyFor(asked authenticate.Policy, mayBeGateway bool) authenticate.Policy {
	switch a.onFailure {
	case directoryv1.SenderFailure_SENDER_FAILURE_REFUSE:
		return asked
	case directoryv1.SenderFailure_SENDER_FAILURE_QUARANTINE:
		return min(asked, authenticate.PolicyQuarantine)
	case directoryv1.SenderFailure_SENDER_FAILURE_UNSPECIFIED:
		if asked == authenticate.PolicyReject && !mayBeGateway {
			return asked
		}
	}
	return authenticate.PolicyNone
}

// mayBeGateway reports whether the client's address may be that of a host which passes mail on to us, and fails SPF for
// all of it.
func (s *session) mayBeGateway() bool {
	if s.client.supposed.lacks(filter.Client) {
		return false // `route explain` has no client, so a host on the Internet is among those in question.
	}
	ip := s.client.ip.Unmap()
	return s.conn.Turned() || s.client.atOwnAddress || !ip.IsValid() || directory.IsSiteAddress(ip)
}

// distrustsResults reports whether Authentication-Results fields that claim to be ours are removed from the message.
// Mail from trusted relay clients is left alone, and so is mail that a node or one of our content scanners hands over,
// because it has the genuine field.
func (s *session) distrustsResults(r *rules) bool {
	return r.senderAuth.authservID != "" && !s.client.isNode && !s.env.Trusted && !s.env.Scanned
}

// authenticatesClient reports whether the settings ask for SPF, DKIM and DMARC for the client's address.
func (s *session) authenticatesClient(r *rules) bool {
	a := &r.senderAuth
	return a.enabled && s.client.isStranger() && !inNetworks(a.exempt, s.client.ip) && (a.checksGateways || !s.mayBeGateway())
}

// authenticatesMessage reports whether the open transaction is checked by SPF, DKIM and DMARC.
func (s *session) authenticatesMessage(r *rules) bool {
	return s.distrustsResults(r) && s.authenticatesClient(r)
}

// enforcesDMARC reports whether a failure of DMARC can stop the client's mail.
func (s *session) enforcesDMARC(r *rules) bool {
	return s.authenticatesClient(r) && r.senderAuth.policyFor(authenticate.PolicyReject, s.mayBeGateway()) != authenticate.PolicyNone
}

// authenticateSender evaluates SPF, DKIM and DMARC for a message and enforces the result. A message that is not refused
// gets our Authentication-Results field at the top of its header.
func (s *session) authenticateSender(r *rules, sub *mail.Submission, d *draft.Draft) error {
	a := &r.senderAuth
	env := sub.Envelope
	c := authenticate.Client{Hello: env.ClientName, Sender: env.From}
	// On a turned connection this node fetches mail from a provider, whose address says nothing about the sender.
	if !s.conn.Turned() {
		c.IP = s.client.ip
	}
	ctx, cancel := context.WithTimeout(s.conn.Context(), a.timeout)
	defer cancel()
	report, err := authenticate.Check(ctx, s.senderDNS(r), c, d)
	if err != nil {
		return err
	}
	if err := s.conn.Context().Err(); err != nil {
		return err // The lookups were cut short, which must not let the message in.
	}
	env.Authentication = report.Summary()
	action, err := s.enforceDMARC(r, report.DMARC, env)
	s.noteAuthentication(report, action)
	if err != nil {
		return bySetting("senderAuthentication", err)
	}
	d.Header = slices.Insert(authenticate.RemoveForged(d.Header, a.authservID), 0, report.Field(a.authservID))
	sub.Above++ // Above counts the fields that stand above this node's Received field.
	return nil
}

// senderDNS returns the resolver for the checks. A host without name servers is treated like a DNS outage.
func (s *session) senderDNS(r *rules) authenticate.Resolver {
	dns, err := s.v.deps.SenderDNS(r.guid)
	if err != nil {
		return failingDNS{err}
	}
	return dns
}

// failingDNS is a resolver whose lookups all fail.
type failingDNS struct{ err error }

// Records implements authenticate.Resolver.
func (f failingDNS) Records(context.Context, string, uint16) ([]string, bool, error) {
	return nil, false, f.err
}

// enforceDMARC applies the domain's policy as far as ours allows. It returns the action's name for the log, and the
// refusal if there is one. To quarantine a message, it writes the reason into the envelope. A message only for the
// postmaster always passes, so that a sender can report a mistake (RFC 5321 section 4.5.1).
func (s *session) enforceDMARC(r *rules, v authenticate.Verdict, env *mail.Envelope) (action string, refusal error) {
	forOthers := slices.ContainsFunc(env.Recipients, func(to mail.Recipient) bool { return !isPostmaster(to.Address) })
	policy := r.senderAuth.policyFor(v.Policy, s.mayBeGateway())
	lookupFailed := v.Result == authenticate.TempError
	switch {
	case !forOthers, policy == authenticate.PolicyNone:
		return "record", nil
	case lookupFailed:
		return "defer", deny(reasonDNS, 451, mail.StatusDirectory, "Sender cannot be authenticated now, try again later (%s)", v.Explain())
	case policy == authenticate.PolicyReject && s.trustUnknown != nil:
		return "defer", denyNameLookupFailed(451, s.trustUnknown)
	case policy == authenticate.PolicyReject:
		return "refuse", deny(reasonDMARC, 550, mail.Status{Class: 5, Subject: 7, Detail: 26}, "Sender is not authenticated (%s)", v.Explain()) // RFC 7372
	}
	env.Quarantine = v.Explain()
	return "quarantine", nil
}

// noteAuthentication counts the result of each method, and logs the message unless DMARC has passed or the domain has
// no policy.
func (s *session) noteAuthentication(r *authenticate.Report, action string) {
	for method, result := range map[string]authenticate.Result{"spf": r.SPF.Result, "dkim": r.BestDKIM(), "dmarc": r.DMARC.Result} {
		if result != "" {
			s.v.metrics.authenticated.WithLabelValues(s.v.name, method, string(result)).Inc()
		}
	}
	if v := r.DMARC; v.Result != authenticate.Pass && v.Result != authenticate.None {
		s.log.Info("sender_authentication_failed", zap.Stringer("sender", s.env.From), zap.String("results", s.env.Authentication),
			zap.String("error", v.Explain()), zap.String("action", action))
	}
}
