package vserver

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"go.uber.org/zap"

	"github.com/postroad/postroad/node/border/policy"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/access"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

const defaultPolicyTimeout = 100 * time.Second

// policyService is a program that a check asks about each recipient or message.
type policyService struct {
	policy.Service
	timeout   time.Duration
	onFailure access.Action
	context   string
}

func newPolicyService(spec *directoryv1.PolicyService) *policyService {
	if spec == nil {
		return nil
	}
	p := &policyService{timeout: cmp.Or(spec.GetTimeout().AsDuration(), defaultPolicyTimeout), onFailure: misconfiguredAction(), context: spec.GetContext()}
	p.Network, p.Address, _ = directory.MilterAddress(spec.GetAddress())
	if a, err := access.Parse(spec.GetDefaultAction()); err == nil {
		p.onFailure = a
	}
	return p
}

// misconfiguredAction makes the client keep its mail until the administrator has mended the fault.
func misconfiguredAction() access.Action {
	return access.Action{Verb: access.Reject, Code: 451, Status: mail.Status{Class: 4, Subject: 3, Detail: 5}, Text: "Server configuration problem"}
}

// askPolicy defers the mail after an unknown action even if defaultAction is DUNNO, because the
// service is working and may have meant a refusal.
func (run *checkRun) askPolicy(chk *check) finding {
	s, p := run.s, chk.service
	if s.v.supposed != nil {
		return s.v.supposed.policy(chk)
	}
	request := run.policyRequest(p)
	ctx, cancel := context.WithTimeout(s.conn.Context(), p.timeout)
	defer cancel()
	a, err := s.v.policies.Ask(ctx, p.Service, request)
	if err == nil {
		return run.findingFor(chk, a, reasonPolicy)
	}
	s.log.Warn("policy_service_failed", zap.String("check", chk.name), zap.String("address", p.Address), zap.Error(err))
	if a = p.onFailure; errors.Is(err, policy.ErrAction) {
		a = misconfiguredAction()
	}
	f := run.findingFor(chk, a, reasonPolicyDown)
	f.cause = fmt.Errorf("policy service %s: %w", p.Address, err)
	return f
}

// policyRequest has the attributes of Postfix's SMTPD_POLICY_README. Services expect all of them, also
// those without a value.
func (run *checkRun) policyRequest(p *policyService) policy.Request {
	s := run.s
	c := s.milterClient(s.rules())
	state, recipients, protocol := "RCPT", 0, "SMTP"
	if run.stage == stageData {
		state, recipients = "DATA", len(s.env.Recipients)
	} else if run.stage == stageEnd {
		state, recipients = "END-OF-MESSAGE", len(s.env.Recipients)
	}
	if s.conn.Extended() {
		protocol = "ESMTP"
	}
	version, cipher, bits := "", "", "0"
	if c.TLSVersion != 0 {
		version, cipher, bits = strings.Replace(tls.VersionName(c.TLSVersion), " ", "v", 1), tls.CipherSuiteName(c.Cipher), "256"
		if strings.Contains(cipher, "_128_") || strings.Contains(cipher, "3DES") {
			bits = "128"
		}
	}
	return policy.Request{
		{"protocol_state", state}, {"protocol_name", protocol},
		{"client_address", s.client.ip.String()}, {"client_port", strconv.Itoa(int(c.Address.Port()))},
		{"client_name", cmp.Or(c.Name, "unknown")}, {"reverse_client_name", cmp.Or(s.client.host.reverseName, "unknown")},
		{"server_address", c.Local.Addr().Unmap().String()}, {"server_port", strconv.Itoa(int(c.Local.Port()))},
		{"helo_name", c.Helo}, {"sender", s.env.From.String()}, {"recipient", run.Recipient.String()}, {"recipient_count", strconv.Itoa(recipients)},
		{"queue_id", ""}, {"instance", run.instance.String()}, {"size", strconv.FormatInt(run.size, 10)}, {"etrn_domain", ""}, {"stress", ""},
		{"sasl_method", c.Mechanism}, {"sasl_username", s.client.account}, {"sasl_sender", ""},
		{"ccert_subject", c.Subject}, {"ccert_issuer", c.Issuer}, {"ccert_fingerprint", ""}, {"ccert_pubkey_fingerprint", ""},
		{"encryption_protocol", version}, {"encryption_cipher", cipher}, {"encryption_keysize", bits},
		{"policy_context", p.context},
	}
}

// CheckPolicyService returns nil if a service answers a request about a connection from its own
// host. The request has no sender and no recipient, so a service has nothing to count or remember.
func CheckPolicyService(ctx context.Context, spec *directoryv1.PolicyService) error {
	var c policy.Client
	defer c.Close()
	_, err := c.Ask(ctx, newPolicyService(spec).Service, policy.Request{
		{"protocol_state", "CONNECT"}, {"protocol_name", "SMTP"}, {"client_address", "127.0.0.1"}, {"client_name", "localhost"},
		{"reverse_client_name", "localhost"}, {"helo_name", ""}, {"sender", ""}, {"recipient", ""}, {"instance", newID().String()},
		{"policy_context", spec.GetContext()},
	})
	return err
}
