// Package proofs decides whether DANE and MTA-STS apply to a hop, counts their failures, and
// checks that DANE can work with the name servers in use.
package proofs

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
	"go.uber.org/zap"

	"github.com/postroad/postroad/internal/pace"
	"github.com/postroad/postroad/internal/phrase"
	"github.com/postroad/postroad/node/border/mtasts"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/outbound/deliver"
	"github.com/postroad/postroad/node/outbound/resolve"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// maxFailingSites is how many domains get a label of their own.
const maxFailingSites = 100

// Checker gives deliver the proofs that the virtual servers of one server ask for.
type Checker struct {
	config   func() *directory.Configuration
	server   string
	dns      *resolve.Set
	policies *mtasts.Cache
	failures *prometheus.CounterVec
	log      *zap.Logger
	changed  chan struct{} // the configuration has

	mu     sync.Mutex
	sites  map[string]bool
	faults map[string]string // by virtual server
}

// New keeps MTA-STS policies in folder.
func New(config func() *directory.Configuration, server, folder string, dns *resolve.Set, metrics prometheus.Registerer, log *zap.Logger) *Checker {
	p := &Checker{config: config, server: server, dns: dns, log: log, changed: make(chan struct{}, 1), sites: map[string]bool{}}
	p.failures = promauto.With(metrics).NewCounterVec(prometheus.CounterOpts{
		Name: "postroad_tls_proof_failures_total", Help: "Failures of DANE and MTA-STS, by the recipients' domain.",
	}, []string{"site", "proof", "reason"})
	p.policies = mtasts.NewCache(folder, p.log, func(domain string, err error) {
		p.failed(domain, "mta-sts."+domain, &deliver.ProofError{Proof: deliver.ProofSTS, Reason: "sts-policy-fetch-error", Text: err.Error()})
	})
	return p
}

// Of gives the proofs that a virtual server asks for on a hop.
func (p *Checker) Of(o *directoryv1.Outbound, h mail.Hop) deliver.Proofs {
	if !asksForProofs(o) || exempt(o, h.Domain) {
		return deliver.Proofs{}
	}
	ps := deliver.Proofs{Failed: p.failed}
	dns := p.dns.Of(h)
	if o.GetDane() {
		ps.TLSA = dns.TLSA
	}
	if directory.FollowsMTASTS(o) {
		ps.Policy = func(ctx context.Context, domain string) (mtasts.Policy, error) {
			return p.policies.Policy(ctx, dns, domain)
		}
	}
	return ps
}

func asksForProofs(o *directoryv1.Outbound) bool { return o.GetDane() || directory.FollowsMTASTS(o) }

func exempt(o *directoryv1.Outbound, domain string) bool {
	domain = mail.DomainKey(domain)
	return slices.ContainsFunc(o.GetExemptDomains(), func(d string) bool { return mail.DomainKey(d) == domain })
}

func (p *Checker) failed(domain, remote string, e *deliver.ProofError) {
	site := mail.DomainKey(domain)
	p.log.Warn("tls_proof_failed", zap.String("site", site), zap.String("remote", remote),
		zap.String("proof", e.Proof), zap.String("reason", e.Reason), zap.Error(e))
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.sites) < maxFailingSites {
		p.sites[site] = true
	}
	if !p.sites[site] {
		site = "other"
	}
	p.failures.WithLabelValues(site, e.Proof, e.Reason).Inc()
}

// Fault says why DANE is switched on for a virtual server and protects nothing; "" if all is well.
func (p *Checker) Fault(virtualServer string) string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.faults[virtualServer]
}

// Run checks the resolvers and refreshes policies until ctx ends. Each has its own loop, since
// a refresh can take long.
func (p *Checker) Run(ctx context.Context) {
	eachMinute := func(do func(context.Context), early <-chan struct{}) {
		for ctx.Err() == nil {
			do(ctx)
			pace.Doze(ctx, time.Minute, early)
		}
	}
	var refreshing sync.WaitGroup
	refreshing.Go(func() { eachMinute(p.refresh, nil) })
	eachMinute(p.checkResolvers, p.changed)
	refreshing.Wait()
}

// Reconfigured has the name servers checked again.
func (p *Checker) Reconfigured() { pace.Wake(p.changed) }

// refresh asks the name servers of the first virtual server that sends with MTA-STS.
func (p *Checker) refresh(ctx context.Context) {
	conf := p.config()
	sender, _ := conf.SendsAs(p.server)
	for _, v := range append([]directory.VirtualServer{sender}, conf.VirtualServersOf(p.server)...) {
		if directory.FollowsMTASTS(v.Spec.GetOutbound()) {
			p.policies.Refresh(ctx, p.dns.Of(mail.Hop{VirtualServer: v.GUID}))
			return
		}
	}
}

// Close ends the fetches that go on in the background.
func (p *Checker) Close() { p.policies.Close() }

func (p *Checker) checkResolvers(ctx context.Context) {
	faults := map[string]string{}
	for _, v := range p.config().VirtualServersOf(p.server) {
		if !v.Spec.GetOutbound().GetDane() {
			continue
		}
		r, err := p.dns.Now(mail.Hop{VirtualServer: v.GUID})
		if err == nil {
			err = r.CheckDNSSEC(ctx)
		}
		if err == nil {
			continue
		}
		if faults[v.Name] = "outbound.dane has no effect: " + err.Error(); faults[v.Name] != p.Fault(v.Name) {
			p.log.Warn("dane_without_effect", zap.String("virtual_server", v.Name), zap.Error(err))
		}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.faults = faults
}

// Inspect says which proof the hosts of a domain need and have when a virtual server sends to
// them, and why that is less than its settings promise.
func (p *Checker) Inspect(ctx context.Context, agent *deliver.Agent, by mail.GUID, domain string, hosts []mail.Host) ([]deliver.Inspection, string) {
	hop := mail.Hop{Kind: mail.HopMX, Name: domain + string(phrase.ByMX), Domain: domain, VirtualServer: by}
	v := p.config().SendsBy(p.server, hop)
	o := v.Spec.GetOutbound()
	if asksForProofs(o) && exempt(o, domain) {
		return nil, fmt.Sprintf("no proof is asked for: the domain is in outbound.exemptDomains of %s/%s", directory.KindVirtualServer, v.Name)
	}
	hop.Options.Port = int(o.GetPort())
	switch o.GetTls() {
	case directoryv1.TLSPolicy_TLS_POLICY_NONE:
		hop.Options.TLS = mail.TLSNone
	case directoryv1.TLSPolicy_TLS_POLICY_REQUIRED:
		hop.Options.TLS = mail.TLSRequired
	case directoryv1.TLSPolicy_TLS_POLICY_VERIFIED:
		hop.Options.TLS = mail.TLSVerified
	}
	return agent.Inspect(ctx, hop, hosts), p.Fault(v.Name)
}
