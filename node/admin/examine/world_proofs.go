package examine

import (
	"context"
	"crypto/x509"
	"net/netip"
	"slices"
	"time"

	"github.com/postroad/postroad/node/admin/doctor"
	"github.com/postroad/postroad/node/border/dane"
	"github.com/postroad/postroad/node/border/mtasts"
)

const (
	policyWithin = 4 * time.Second
	// mostTLSAHosts bounds the work if each of many domains has its own name for this node.
	mostTLSAHosts = 50
)

// receiverOf returns the virtual server that answers at an MX host which leads to this node.
func (s *survey) receiverOf(h doctor.MailHost) string {
	all := s.faces.Receivers()
	i := slices.IndexFunc(all, func(f doctor.Face) bool {
		return slices.ContainsFunc(h.Addresses, func(ip netip.Addr) bool { return slices.Contains(f.Local, ip) })
	})
	if i < 0 {
		i = max(0, slices.IndexFunc(all, func(f doctor.Face) bool { return f.Name == h.Name }))
	}
	return all[i].Object
}

// policy fetches the domain's MTA-STS policy if it has one and its mail arrives at this node.
func (s *survey) policy(ctx context.Context, d *doctor.Domain) *doctor.STSPolicy {
	here := slices.DeleteFunc(slices.Clone(d.Hosts), func(h doctor.MailHost) bool { return !h.Here })
	if len(here) == 0 && d.HostsInDoubt() {
		return &doctor.STSPolicy{Unknown: "the MX hosts could not be looked up"}
	}
	if len(here) == 0 {
		return nil
	}
	records, _, err := s.resolver.TXT(ctx, "_mta-sts."+d.Name)
	if err != nil {
		return &doctor.STSPolicy{Unknown: plainDNS(err)}
	}
	if !mtasts.Announced(records) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, policyWithin)
	defer cancel()
	policy, err := mtasts.Fetch(ctx, s.resolver, d.Name)
	p := &doctor.STSPolicy{Unreadable: plainDNS(err), Enforced: policy.Mode == mtasts.Enforce}
	if !policy.Applies() {
		return p
	}
	for _, h := range here {
		if !policy.Lists(h.Name) {
			p.Unlisted = append(p.Unlisted, h.Name)
		} else if why := untrusted(s.chainFor(s.receiverOf(h), h.Name), h.Name); why != "" {
			p.Object = s.receiverOf(h)
			p.Untrusted = why
		}
	}
	return p
}

func untrusted(chain []*x509.Certificate, host string) string {
	if len(chain) == 0 {
		return "STARTTLS is not offered"
	}
	issuers := x509.NewCertPool()
	for _, c := range chain[1:] {
		issuers.AddCert(c)
	}
	_, err := chain[0].Verify(x509.VerifyOptions{DNSName: host, Intermediates: issuers})
	if invalid, ok := err.(x509.CertificateInvalidError); ok && invalid.Reason == x509.Expired {
		return "it is not valid now" // The error's own words have the current time.
	}
	return errorText(err)
}

// tlsaHosts compares the TLSA records of the MX hosts that lead to this node with its certificates.
func (s *survey) tlsaHosts(ctx context.Context, domains []doctor.Domain) []doctor.TLSAHost {
	var hosts []doctor.TLSAHost
	var names [][]string // A certificate below a trust anchor may name the host or the domain.
	for _, d := range domains {
		for _, h := range d.Hosts {
			if h.Here && len(hosts) < mostTLSAHosts && !slices.ContainsFunc(hosts, func(t doctor.TLSAHost) bool { return t.Name == h.Name }) {
				hosts = append(hosts, doctor.TLSAHost{Name: h.Name, Object: s.receiverOf(h)})
				names = append(names, []string{h.Name, d.Name})
			}
		}
	}
	each(hosts, func(i int, h doctor.TLSAHost) {
		records, err := s.resolver.PublishedTLSA(ctx, h.Name)
		h.Unknown = plainDNS(err)
		if err == nil && len(records) == 0 {
			h.Name = ""
		} else if chain := s.chainFor(h.Object, h.Name); len(chain) > 0 {
			// Senders only demand TLS if no record is usable.
			h.Record = dane.RecordFor(chain[0]).String()
			if len(dane.Usable(records)) > 0 {
				h.Mismatch = errorText(dane.Verify(records, chain, names[i], time.Now()))
			}
		}
		hosts[i] = h
	})
	for _, d := range domains {
		if d.HostsInDoubt() && len(s.faces.Receivers()) > 0 {
			hosts = append(hosts, doctor.TLSAHost{Name: d.Name, Unknown: "the MX hosts could not be looked up"})
		}
	}
	return slices.DeleteFunc(hosts, func(h doctor.TLSAHost) bool { return h.Name == "" })
}
