package issuer

import (
	"context"
	"crypto/x509"
	"net"
	"net/netip"
	"net/url"
	"reflect"
	"slices"
)

// Member is a member of etcd.
type Member struct {
	ID         uint64   `json:"id"`
	Name       string   `json:"name"`
	ClientURLs []string `json:"clientURLs"`
	PeerURLs   []string `json:"peerURLs"`
	// Holder is the common name in the certificate that the member showed; empty if it did not answer.
	Holder string `json:"holder,omitempty"`
}

// members returns etcd's members, or the last known ones if etcd does not answer. That happens
// when the certificates of all members have expired, which is when they are needed most.
func (i *Issuer) members(ctx context.Context) []Member {
	found, err := i.cfg.Members(ctx)
	i.mu.Lock()
	defer i.mu.Unlock()
	if err != nil {
		return i.book.Members
	}
	for n, m := range found {
		if k := slices.IndexFunc(i.book.Members, func(known Member) bool { return known.ID == m.ID }); k >= 0 && m.Holder == "" {
			found[n].Holder = i.book.Members[k].Holder
		}
	}
	if !reflect.DeepEqual(found, i.book.Members) {
		if err := i.change(func(b *book) { b.Members = found }); err != nil {
			i.bookFault(err)
		}
	}
	return found
}

// holds reports whether a certificate that was issued by hand is this member's. Such a certificate
// has the role of a node and any name, so the member is known by what it showed. A member that was
// never heard is known by its peer address, as the other members know it.
func (m Member) holds(c *x509.Certificate) bool {
	if m.Holder != "" {
		return m.Holder == c.Subject.CommonName
	}
	return slices.ContainsFunc(m.PeerURLs, func(peer string) bool {
		u, err := url.Parse(peer)
		return err == nil && !isLocal(u.Hostname()) && c.VerifyHostname(u.Hostname()) == nil
	})
}

// hostsOfMember returns the hosts under which the others know a member now. Its next certificate
// keeps them, because the others learn a new name only by a connection to the old one.
func hostsOfMember(members []Member, name string) (hosts []string) {
	for _, m := range members {
		for _, address := range slices.Concat(m.PeerURLs, m.ClientURLs) {
			if u, err := url.Parse(address); err == nil && m.Name == name && !isLocal(u.Hostname()) {
				hosts = append(hosts, u.Hostname())
			}
		}
	}
	return hosts
}

// isLocal reports whether a host means something else on every machine.
func isLocal(host string) bool {
	ip, err := netip.ParseAddr(host)
	return host == "localhost" || err == nil && (ip.IsLoopback() || ip.IsUnspecified())
}

func hostOf(address string) string {
	host, _, _ := net.SplitHostPort(address)
	return host
}
