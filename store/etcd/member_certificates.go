package etcd

import (
	"cmp"
	"context"
	"crypto/x509"
	"slices"

	"github.com/postroad/postroad/store/etcd/protocol"
)

// MemberCertificates returns the chain that each member shows to clients, by the member's name.
// missing says why a member has shown none. Members without TLS are in neither map.
func (d *Directory) MemberCertificates(ctx context.Context) (chains map[string][]*x509.Certificate, missing map[string]string) {
	ctx, cancel := d.line.within(ctx, membersWithin)
	defer cancel()
	chains = map[string][]*x509.Certificate{}
	missing = map[string]string{}
	list, err := d.memberList(ctx)
	if err != nil {
		for _, e := range d.client.Endpoints() {
			missing[protocol.HostPort(e)] = d.why(err)
		}
		return chains, missing
	}
	addresses := d.client.Endpoints()
	for _, m := range list.Members {
		addresses = append(addresses, m.GetClientURLs()...)
	}
	slices.Sort(addresses)
	answers := d.statuses(ctx, slices.Compact(addresses))
	for _, m := range list.Members {
		described := memberOf(m)
		d.describeMember(described, m, answers, list.Header.GetClusterId())
		name := cmp.Or(described.GetName(), described.GetId())
		if described.GetRole() == "" {
			missing[name] = described.GetError()
		}
		for _, a := range answers {
			if a.err == nil && a.Header.GetMemberId() == m.GetID() && len(a.chain) > 0 {
				chains[name] = a.chain
			}
		}
	}
	return chains, missing
}
