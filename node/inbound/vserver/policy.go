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

	"github.com/postroad/postroad/node/inbound/policy"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/access"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// This file asks policy services, which are programs that speak Postfix's policy delegation protocol
// (check_policy_service), such as postgrey. A check is an entry of a virtual server's setting checks, a checkRun is one
// transaction on its way through them, and a finding is a check's result.

// defaultPolicyTimeout is that of Postfix.
const defaultPolicyTimeout = 100 * time.Second

// policyService is a program that a check asks about each recipient or message.
type policyService struct {
	policy.Service
	timeout time.Duration
	// onFailure is the action when the service cannot be asked. It comes from the setting defaultAction.
	onFailure access.Action
	// context is sent as the attribute policy_context.
	context string
}

// newPolicyService reads the setting policyService of a check. It returns nil if there is none.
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

// misconfiguredAction returns a temporary refusal, so that the client keeps its mail until the administrator has mended
// the fault.
func misconfiguredAction() access.Action {
	return access.Action{Verb: access.Reject, Code: 451, Status: mail.Status{Class: 4, Subject: 3, Detail: 5}, Text: "Server configuration problem"}
}

// askPolicy asks the check's service, and returns its action as a finding. If the service fails, onFailure applies. An
// answer that cannot be understood defers the mail even if onFailure is DUNNO, because the service is working and may
// have meant a refusal.
func (run *checkRun) askPolicy(chk *check) finding {
	s := run.s
	p := chk.service
	if s.v.supposed != nil { // `route explain` asks no service, and tries each kind of answer.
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
	a = p.onFailure
	if errors.Is(err, policy.ErrAction) {
		a = misconfiguredAction()
	}
	f := run.findingFor(chk, a, reasonPolicyDown)
	f.cause = fmt.Errorf("policy service %s: %w", p.Address, err)
	return f
}

// policyRequest returns the attributes of Postfix's SMTPD_POLICY_README for the transaction. Services expect all of
// them, also those without a value.
func (run *checkRun) policyRequest(p *policyService) policy.Request {
	s := run.s
	c := s.milterClient(s.rules())
	state := "RCPT"
	recipients := 0 // Postfix gives their number only from DATA on.
	switch run.stage {
	case stageData:
		state = "DATA"
		recipients = len(s.env.Recipients)
	case stageEnd:
		state = "END-OF-MESSAGE"
		recipients = len(s.env.Recipients)
	}
	protocol := "SMTP"
	if s.conn.Extended() {
		protocol = "ESMTP"
	}
	version, cipher, bits := describeTLS(c.TLSVersion, c.Cipher)
	return policy.Request{
		{"protocol_state", state}, {"protocol_name", protocol},
		{"client_address", s.client.ip.String()}, {"client_port", strconv.Itoa(int(c.Address.Port()))},
		{"client_name", cmp.Or(c.Name, "unknown")}, {"reverse_client_name", cmp.Or(s.client.host.reverseName, "unknown")},
		{"server_address", c.Local.Addr().Unmap().String()}, {"server_port", strconv.Itoa(int(c.Local.Port()))},
		{"helo_name", c.Helo}, {"sender", s.env.From.String()},
		{"recipient", run.Recipient.String()}, {"recipient_count", strconv.Itoa(recipients)},
		{"queue_id", ""}, {"instance", run.instance.String()}, {"size", strconv.FormatInt(run.size, 10)}, {"etrn_domain", ""}, {"stress", ""},
		{"sasl_method", c.Mechanism}, {"sasl_username", s.client.account}, {"sasl_sender", ""},
		{"ccert_subject", c.Subject}, {"ccert_issuer", c.Issuer}, {"ccert_fingerprint", ""}, {"ccert_pubkey_fingerprint", ""},
		{"encryption_protocol", version}, {"encryption_cipher", cipher}, {"encryption_keysize", bits},
		{"policy_context", p.context},
	}
}

// describeTLS returns the values of the attributes encryption_protocol, encryption_cipher and encryption_keysize.
// tlsVersion is 0 for a connection without TLS.
func describeTLS(tlsVersion, cipherSuite uint16) (version, cipher, bits string) {
	if tlsVersion == 0 {
		return "", "", "0"
	}
	version = strings.Replace(tls.VersionName(tlsVersion), " ", "v", 1)
	cipher = tls.CipherSuiteName(cipherSuite)
	if strings.Contains(cipher, "_128_") || strings.Contains(cipher, "3DES") {
		return version, cipher, "128"
	}
	return version, cipher, "256"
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
