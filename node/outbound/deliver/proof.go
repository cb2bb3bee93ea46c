package deliver

import (
	"context"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/postroad/postroad/internal/phrase"
	"github.com/postroad/postroad/node/border/dane"
	"github.com/postroad/postroad/node/border/mtasts"
	"github.com/postroad/postroad/node/mail"
)

// Proofs looks up what a domain demands of the TLS of its mail hosts. Such a demand, by DANE or MTA-STS,
// is called a proof here. The zero value finds none.
type Proofs struct {
	// TLSA returns a host's DNSSEC-signed TLSA records, and the name at which they were found. If it is
	// nil, DANE is off.
	TLSA func(ctx context.Context, host string, port int) (base string, records []dane.Record, err error)
	// Policy returns a domain's MTA-STS policy. If it is nil, MTA-STS is off.
	Policy func(ctx context.Context, domain string) (mtasts.Policy, error)
	// Failed is told of each host that fails a proof.
	Failed func(domain, remote string, e *ProofError)
}

// Names of proofs, for metrics and programs.
const (
	ProofNone       = "none"
	ProofDANE       = "dane"
	ProofEncryption = "dane-encrypt" // TLSA records, of which none is usable
	ProofSTS        = "mta-sts"
	ProofSTSTesting = "mta-sts-testing"
)

// statusUnproven is "cryptographic failure" (RFC 3463 section 3.8).
var statusUnproven = mail.Status{Class: 4, Subject: 7, Detail: 5}

const reasonNoSTARTTLS = "starttls-not-supported"

// ProofError says that a host has not proved what its domain demands.
type ProofError struct {
	Proof  string
	Reason string // a result type of RFC 8460 section 4.3, or "mx-mismatch"
	Text   string
}

// Error is the proof and what it lacks.
func (e *ProofError) Error() string {
	prefix := string(phrase.OfMTASTS)
	if e.Proof == ProofDANE || e.Proof == ProofEncryption {
		prefix = "DANE: "
	}
	return fmt.Sprintf("%s%.400s", prefix, printable([]byte(e.Text)))
}

func (e *ProofError) refusal(at endpoint, now time.Time) *ConnectError {
	o := mail.Defer(statusUnproven, e.Error())
	if e.Reason == reasonNoSTARTTLS {
		o.Status = statusNeedTLS
	}
	o.Remote = at.remote()
	o.At = now
	return &ConnectError{Outcome: o, Temporary: true, Err: e}
}

func isUnproven(err error) bool {
	_, ok := errors.AsType[*ProofError](err)
	return ok
}

// demand is what DANE or MTA-STS requires of one host. The zero value requires nothing.
type demand struct {
	proof   string
	records []dane.Record
	// names are those that a certificate may have; the first is asked for by SNI.
	names []string
	// vouched says that DNSSEC or a policy confirms that the host belongs to the domain.
	vouched bool
	// failed is set if the host fails before any connection, for example because the policy does not list
	// it.
	failed *ProofError
}

// binding reports whether the demand is enforced, which a policy in testing mode is not.
func (d *demand) binding() bool { return d.proof != "" && d.proof != ProofSTSTesting }

// fingerprint tells demands apart, in whatever order DNS gives the records.
func (d *demand) fingerprint() string {
	var list []string
	for _, r := range d.records {
		list = append(list, r.String())
	}
	slices.Sort(list)
	return fmt.Sprintf("%s %x", d.proof, sha256.Sum256([]byte(strings.Join(list, ","))))
}

// proofsFor returns the lookups for a hop. They apply only to delivery by MX records, and only if neither
// the administrator nor the sender has switched TLS checks off.
func (a *Agent) proofsFor(hop mail.Hop) Proofs {
	o := hop.Options
	withoutTLS := o.TLS == mail.TLSNone && !o.RequireTLS
	checksOff := o.TLSOptional || o.UseHELO || withoutTLS
	if hop.Kind != mail.HopMX || o.Joins || checksOff {
		return Proofs{}
	}
	return a.settings(hop).Proofs
}

// awaitPolicy waits for the domain's MTA-STS policy before an address is chosen. Afterwards the queue would count the wait against
// that address. With DANE, only the host shows whether the policy is needed.
func (a *Agent) awaitPolicy(ctx context.Context, hop mail.Hop, list []endpoint) {
	if ps := a.proofsFor(hop); ps.Policy != nil && ps.TLSA == nil && !list[0].smart {
		_, _ = ps.Policy(ctx, hop.Domain) // demandOn gets the same result from the cache
	}
}

// demandOn returns the demand on one host. DANE comes before MTA-STS (RFC 8461 section 2). The error says
// why the MTA-STS policy could not be fetched.
func (ps Proofs) demandOn(ctx context.Context, hop mail.Hop, at endpoint) (demand, error) {
	var d demand
	if ps.TLSA != nil {
		base, records, err := ps.TLSA(ctx, at.host, defaultPort(hop))
		if err != nil { // RFC 7672 section 2.1.2: this is how forged answers look
			return demand{proof: ProofDANE,
				failed: &ProofError{ProofDANE, "dnssec-invalid", "the TLSA records cannot be looked up, or their signature is bad: " + err.Error()}}, nil
		}
		d = demand{records: dane.Usable(records), names: []string{base, at.host, mail.DomainKey(hop.Domain)}, vouched: at.secureMX}
		switch {
		case len(d.records) > 0:
			d.proof = ProofDANE
		case len(records) > 0:
			d.proof = ProofEncryption
		}
	}
	// An unsigned MX record may name an attacker's host, which has valid TLSA records. So the MTA-STS
	// policy still decides which hosts belong to the domain.
	if ps.Policy == nil || d.proof == ProofDANE && d.vouched {
		return d, nil
	}
	policy, err := ps.Policy(ctx, hop.Domain)
	if !policy.Applies() {
		return d, err
	}
	sts := ProofSTS
	if policy.Mode == mtasts.Testing {
		sts = ProofSTSTesting
	}
	if policy.Lists(at.host) {
		d.vouched = true
	} else {
		d.failed = &ProofError{sts, "mx-mismatch", fmt.Sprintf("the policy of %s does not list this host, only %s", hop.Domain, strings.Join(policy.MX, ", "))}
	}
	if d.proof == "" || d.proof == ProofEncryption && sts == ProofSTS {
		d.proof = sts
		d.names = []string{at.host}
	}
	return d, nil
}

// prover connects to the endpoints of one attempt, and checks each against its demand.
type prover struct {
	Proofs
	agent   *Agent
	hop     mail.Hop
	demands map[string]demand // by host, so that silent DNS is not waited for at each address
}

func (a *Agent) prover(hop mail.Hop) *prover {
	return &prover{Proofs: a.proofsFor(hop), agent: a, hop: hop, demands: map[string]demand{}}
}

func (pr *prover) off() bool { return pr.TLSA == nil && pr.Policy == nil }

func (pr *prover) connect(ctx context.Context, at endpoint) (*peer, error) {
	if pr.off() || at.smart {
		return pr.agent.connect(ctx, pr.hop, at)
	}
	d, known := pr.demands[at.host]
	if !known {
		var err error
		if d, err = pr.demandOn(ctx, pr.hop, at); err != nil && pr.hop.Options.RequireTLS && !d.vouched {
			// Other mail is sent without a policy. REQUIRETLS mail would bounce, so it is deferred until
			// the policy can be fetched.
			d.failed = &ProofError{ProofSTS, "sts-policy-fetch-error", "REQUIRETLS needs the policy: " + err.Error()}
		}
		pr.demands[at.host] = d
	}
	at.demand = d
	p, failed, err := pr.agent.prove(ctx, pr.hop, at)
	if failed != nil && ctx.Err() == nil {
		pr.Failed(pr.hop.Domain, at.remote(), failed)
	}
	return p, err
}

// prove connects to an endpoint and checks its demand. Under a policy in testing mode, it may return both
// a peer and a failure.
func (a *Agent) prove(ctx context.Context, hop mail.Hop, at endpoint) (p *peer, failed *ProofError, err error) {
	d := &at.demand
	if d.failed != nil && d.failed.Proof != ProofSTSTesting {
		return nil, d.failed, d.failed.refusal(at, a.opts.Clock())
	}
	p, err = a.connect(ctx, hop, at)
	switch {
	case errors.As(err, &failed):
		return nil, failed, failed.refusal(at, a.opts.Clock())
	case d.binding() && isRefusal(err):
		// The host has not proved its identity, so the refusal may be forged and must not bounce the mail.
		failed = d.noSTARTTLS(strings.TrimPrefix(err.Error(), at.remote()+": "))
		return nil, failed, failed.refusal(at, a.opts.Clock())
	case err != nil || d.failed != nil:
		return p, d.failed, err
	case d.proof != "" && !p.tls:
		return p, d.noSTARTTLS("the host has no STARTTLS that works"), nil
	}
	return p, p.tolerated, nil
}

// isRefusal says whether a host has turned the dialog down for good.
func isRefusal(err error) bool {
	c, ok := err.(*ConnectError)
	return ok && !c.Temporary && c.Outcome.Reply != nil
}

func (d *demand) noSTARTTLS(text string) *ProofError {
	return &ProofError{d.proof, reasonNoSTARTTLS, text + ", and its domain demands TLS"}
}

// demandProof adds the endpoint's demand to what conf verifies. crypto/tls calls
// VerifyConnection for resumed sessions too.
func (a *Agent) demandProof(p *peer, conf *tls.Config) {
	d := &p.at.demand
	before := conf.Clone()
	if d.proof == ProofDANE && d.vouched && p.hop.Options.TLS != mail.TLSVerified {
		before.InsecureSkipVerify = true // RFC 8689 section 4.2.1: DANE is enough for REQUIRETLS
	}
	if d.binding() {
		conf.ServerName = d.names[0]
	}
	conf.InsecureSkipVerify = true
	conf.VerifyConnection = func(s tls.ConnectionState) error {
		var err error
		switch d.proof {
		case ProofDANE:
			err = dane.Verify(d.records, s.PeerCertificates, d.names, a.opts.Clock())
		case ProofSTS, ProofSTSTesting:
			err = verifyHost(&tls.Config{RootCAs: conf.RootCAs, ServerName: p.at.host}, s)
		}
		if err != nil {
			failed := &ProofError{d.proof, reasonOf(err), strings.TrimPrefix(err.Error(), "tls: failed to verify certificate: ")}
			if d.binding() {
				return failed
			}
			p.tolerated = failed
		}
		p.verified = d.proof == ProofDANE || d.proof == ProofSTS || !before.InsecureSkipVerify
		return verifyHost(before, s)
	}
}

// handshakeFailed returns the ProofError for a failed handshake, or nil if the failure has nothing to do
// with the demand.
func (d *demand) handshakeFailed(err error) *ProofError {
	if failed, ok := errors.AsType[*ProofError](err); ok {
		return failed
	}
	if _, other := errors.AsType[*tls.CertificateVerificationError](err); other || !d.binding() {
		return nil
	}
	return &ProofError{d.proof, reasonOf(err), "the TLS handshake failed: " + err.Error()}
}

func reasonOf(err error) string {
	var invalid x509.CertificateInvalidError
	switch {
	case errors.Is(err, dane.ErrNoMatch):
		return "tlsa-invalid"
	case errors.As(err, new(x509.HostnameError)):
		return "certificate-host-mismatch"
	case errors.As(err, new(x509.UnknownAuthorityError)):
		return "certificate-not-trusted"
	case errors.As(err, &invalid) && invalid.Reason == x509.Expired:
		return "certificate-expired"
	}
	return "validation-failure"
}
