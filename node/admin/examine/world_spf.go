package examine

import (
	"context"
	"net/netip"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/miekg/dns"

	"github.com/postroad/postroad/node/admin/doctor"
	"github.com/postroad/postroad/node/border/authenticate"
	"github.com/postroad/postroad/node/outbound/resolve"
)

// hiddenHost returns a name of this host for which the name server gives an inside answer, if SPF
// passes once that name has the sending address. Resolvers such as dnsmasq and systemd-resolved
// answer from /etc/hosts, where Debian gives the host's name the address 127.0.1.1.
func (s *survey) hiddenHost(ctx context.Context, f doctor.Face, ip netip.Addr, domain string) string {
	view := &presumedView{Resolver: s.resolver, own: f.Name, address: ip}
	if authenticate.SPFOf(ctx, view, ip, f.Name, domain).Result != authenticate.Pass || view.replaced.Load() == nil {
		return ""
	}
	return *view.replaced.Load()
}

// presumedView is DNS as receivers see it if this host's names lead to its address.
type presumedView struct {
	*resolve.Resolver
	own      string
	address  netip.Addr
	replaced atomic.Pointer[string]
}

func (v *presumedView) Records(ctx context.Context, name string, kind uint16) ([]string, bool, error) {
	asksForOwnIPv4 := kind == dns.TypeA && v.address.Is4()
	asksForOwnIPv6 := kind == dns.TypeAAAA && v.address.Is6()
	if asksForOwnIPv4 || asksForOwnIPv6 {
		host := strings.ToLower(strings.TrimSuffix(name, "."))
		list, _ := v.Addrs(ctx, host) // The question below has any failure.
		if slices.ContainsFunc(list, netip.Addr.IsLoopback) || host == v.own && doctor.InsideAnswer(list) {
			v.replaced.Store(&host)
			return []string{v.address.String()}, true, nil
		}
	}
	return v.Resolver.Records(ctx, name, kind)
}
