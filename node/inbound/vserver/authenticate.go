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

// defaultAuthenticationTimeout is what RFC 7208 section 4.6.4 asks for SPF.
const defaultAuthenticationTimeout = 20 * time.Second

// senderAuthentication is what a virtual server does about SPF, DKIM and DMARC.
type senderAuthentication struct {
	authservID string // authserv-id; "": no virtual server of the organisation checks
	enabled    bool   // this one does
	harshest   authenticate.Policy
	exempt     []netip.Prefix
	timeout    time.Duration
}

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

// authenticationStep is the check of this transaction's sender; nil: there is none.
func (s *session) authenticationStep(r *rules) contentStep {
	a := &r.senderAuth
	switch {
	case a.authservID == "", s.env.Trusted, s.env.Scanned: // a scanner of ours brings the genuine field back
		return nil
	case a.enabled && s.client.isStranger() && !inNetworks(a.exempt, s.client.ip):
		return func(sub *mail.Submission, d *draft.Draft) error { return s.authenticateSender(r, sub, d) }
	}
	return func(_ *mail.Submission, d *draft.Draft) error {
		d.Header = authenticate.RemoveForged(d.Header, a.authservID)
		return nil
	}
}

func (s *session) authenticateSender(r *rules, sub *mail.Submission, d *draft.Draft) error {
	a, env := &r.senderAuth, sub.Envelope
	dns, err := s.v.deps.SenderDNS(r.guid)
	if err != nil {
		return err
	}
	c := authenticate.Client{Hello: env.ClientName, Sender: env.From}
	if !s.conn.Turned() { // a provider's address says nothing about the sender
		c.IP = s.client.ip
	}
	ctx, cancel := context.WithTimeout(s.conn.Context(), a.timeout)
	defer cancel()
	report, err := authenticate.Check(ctx, dns, c, d)
	if err != nil {
		return err
	}
	if err := s.conn.Context().Err(); err != nil {
		return err // the lookups were cut short, which must not let the message in
	}
	env.Authentication = report.Summary()
	action, err := a.enforce(report.DMARC, env)
	s.noteAuthentication(report, action)
	if err != nil {
		return bySetting("senderAuthentication", err)
	}
	d.Header = slices.Insert(authenticate.RemoveForged(d.Header, a.authservID), 0, report.Field(a.authservID))
	sub.Above++
	return nil
}

// enforce applies the milder of the domain's policy and ours. The postmaster is there to hear of
// mistakes (RFC 5321 section 4.5.1), but naming him opens no way to others.
func (a *senderAuthentication) enforce(v authenticate.Verdict, env *mail.Envelope) (action string, refusal error) {
	forOthers := slices.ContainsFunc(env.Recipients, func(r mail.Recipient) bool { return !isPostmaster(r.Address) })
	policy, unknown := min(v.Policy, a.harshest), v.Result == authenticate.TempError
	switch {
	case !forOthers, policy == authenticate.PolicyNone:
		return "record", nil
	case unknown:
		return "defer", deny(reasonDNS, 451, mail.StatusDirectory, "Sender cannot be authenticated now, try again later (%s)", v.Explain())
	case policy == authenticate.PolicyReject:
		return "refuse", deny(reasonDMARC, 550, mail.Status{Class: 5, Subject: 7, Detail: 26}, "Sender is not authenticated (%s)", v.Explain()) // RFC 7372
	}
	env.Quarantine = v.Explain()
	return "quarantine", nil
}

// noteAuthentication counts all results, and logs the messages that did not pass a policy.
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
