package vserver

import (
	"context"
	"net/netip"
	"slices"
	"time"

	"go.uber.org/zap"

	"cmp"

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
	// harshest is the harshest DMARC policy that is enforced, whatever a domain asks for.
	harshest authenticate.Policy
	exempt   []netip.Prefix
	timeout  time.Duration
}

// newSenderAuthentication reads the setting senderAuthentication, which may be nil.
func newSenderAuthentication(p *directoryv1.SenderAuthentication, conf *directory.Configuration) senderAuthentication {
	a := senderAuthentication{
		authservID: conf.AuthservID(), enabled: p != nil, exempt: parseNetworks(p.GetExemptNetworks()),
		timeout: cmp.Or(p.GetTimeout().AsDuration(), defaultAuthenticationTimeout),
	}
	switch p.GetOnFailure() {
	case directoryv1.SenderFailure_SENDER_FAILURE_QUARANTINE:
		a.harshest = authenticate.PolicyQuarantine
	case directoryv1.SenderFailure_SENDER_FAILURE_REFUSE:
		a.harshest = authenticate.PolicyReject
	}
	return a
}

// authenticationStep returns the step that will process the whole message, or nil if none is needed. If the client's
// mail is not authenticated here, the step only removes Authentication-Results fields that falsely claim to be ours.
// Mail from trusted relay clients is left alone, and so is mail that one of our content scanners hands back, because it
// has the genuine field.
func (s *session) authenticationStep(r *rules) contentStep {
	a := &r.senderAuth
	switch {
	case a.authservID == "", s.env.Trusted, s.env.Scanned:
		return nil
	case a.enabled && s.client.isStranger() && !inNetworks(a.exempt, s.client.ip):
		return func(sub *mail.Submission, d *draft.Draft) error { return s.authenticateSender(r, sub, d) }
	}
	return func(_ *mail.Submission, d *draft.Draft) error {
		d.Header = authenticate.RemoveForged(d.Header, a.authservID)
		return nil
	}
}

// authenticateSender evaluates SPF, DKIM and DMARC for a message and enforces the result. A message that is not refused
// gets our Authentication-Results field at the top of its header.
func (s *session) authenticateSender(r *rules, sub *mail.Submission, d *draft.Draft) error {
	a := &r.senderAuth
	env := sub.Envelope
	dns, err := s.v.deps.SenderDNS(r.guid)
	if err != nil {
		return err
	}
	c := authenticate.Client{Hello: env.ClientName, Sender: env.From}
	// On a turned connection this node fetches mail from a provider, whose address says nothing about the sender.
	if !s.conn.Turned() {
		c.IP = s.client.ip
	}
	ctx, cancel := context.WithTimeout(s.conn.Context(), a.timeout)
	defer cancel()
	report, err := authenticate.Check(ctx, dns, c, d)
	if err != nil {
		return err
	}
	if err := s.conn.Context().Err(); err != nil {
		return err // The lookups were cut short, which must not let the message in.
	}
	env.Authentication = report.Summary()
	action, err := a.enforce(report.DMARC, env)
	s.noteAuthentication(report, action)
	if err != nil {
		return bySetting("senderAuthentication", err)
	}
	d.Header = slices.Insert(authenticate.RemoveForged(d.Header, a.authservID), 0, report.Field(a.authservID))
	sub.Above++ // Above counts the fields that stand above this node's Received field.
	return nil
}

// enforce applies the milder of the domain's DMARC policy and ours. It returns the action's name for the log, and the
// refusal if there is one. To quarantine a message, it writes the reason into the envelope. A message only for the
// postmaster always passes, so that a sender can report a mistake (RFC 5321 section 4.5.1).
func (a *senderAuthentication) enforce(v authenticate.Verdict, env *mail.Envelope) (action string, refusal error) {
	forOthers := slices.ContainsFunc(env.Recipients, func(r mail.Recipient) bool { return !isPostmaster(r.Address) })
	policy := min(v.Policy, a.harshest)
	lookupFailed := v.Result == authenticate.TempError
	switch {
	case !forOthers, policy == authenticate.PolicyNone:
		return "record", nil
	case lookupFailed:
		return "defer", deny(reasonDNS, 451, mail.StatusDirectory, "Sender cannot be authenticated now, try again later (%s)", v.Explain())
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
