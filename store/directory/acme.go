package directory

import (
	"cmp"
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// LetsEncrypt is the ACME directory that is used unless tls.acme.url names another.
const LetsEncrypt = "https://acme-v02.api.letsencrypt.org/directory"

// maxACMENames keeps one virtual server well below the weekly limits of public authorities.
const maxACMENames = 20

func ACMEURL(a *directoryv1.ACME) string { return cmp.Or(a.GetUrl(), LetsEncrypt) }

// ACMEBinding returns the address on which HTTP-01 challenges are answered, or "" with DNS-01.
func ACMEBinding(a *directoryv1.ACME) string {
	if a == nil || a.GetDnsUpdate() != nil {
		return ""
	}
	return cmp.Or(a.GetHttpBinding(), ":80")
}

// ACMENames returns the host names for which a virtual server gets certificates by ACME.
func (c *Configuration) ACMENames(v *directoryv1.VirtualServer) []string {
	s, _ := c.Server(v.GetServer())
	return acmeNames(v, s.Spec)
}

// ACMEServers returns the servers that share the certificate of a host name.
func (c *Configuration) ACMEServers(name string) (servers []string) {
	for _, v := range c.VirtualServers() {
		if slices.Contains(c.ACMENames(v.Spec), name) {
			servers = append(servers, v.Spec.GetServer())
		}
	}
	slices.Sort(servers)
	return slices.Compact(servers)
}

func acmeNames(v *directoryv1.VirtualServer, s *directoryv1.Server) (names []string) {
	a := v.GetTls().GetAcme()
	if !a.GetAgreeToTerms() {
		return nil
	}
	written := a.GetNames()
	if len(written) == 0 {
		written = []string{cmp.Or(v.GetFqdn(), s.GetFqdn())}
	}
	for _, w := range written {
		host := strings.TrimPrefix(w, "*.")
		name := acmeKey(w)
		// A name becomes the name of a folder, and an older node stores it unchecked.
		if certifiable(host) && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names
}

// acmeKey returns the form of a host name or a wildcard under which its certificate is kept.
func acmeKey(name string) string {
	if host, wildcard := strings.CutPrefix(name, "*."); wildcard {
		return "*." + DomainKey(host)
	}
	return DomainKey(name)
}

// certifiable says whether an authority could issue a certificate for a host name.
func certifiable(host string) bool {
	_, err := netip.ParseAddr(host)
	return err != nil && validHost(host) && strings.Contains(DomainKey(host), ".")
}

func (c *checker) acme(v *directoryv1.VirtualServer) {
	a := v.GetTls().GetAcme()
	if a == nil {
		return
	}
	if !a.GetAgreeToTerms() {
		c.failf("tls.acme.agreeToTerms", "must be true, because an authority issues certificates only under its terms of service; "+
			"read them (Let's Encrypt: https://letsencrypt.org/repository/) and set it")
	}
	c.acmeHosts(v, a)
	if u, err := url.Parse(ACMEURL(a)); err != nil || u.Scheme != "https" || u.Host == "" {
		c.failf("tls.acme.url", "must be an https URL; write it like %s", LetsEncrypt)
	}
	if a.GetEmail() != "" {
		c.address("tls.acme.email", a.GetEmail())
	}
	for field, p := range map[string]string{"caFile": a.GetCaFile(), "keyFile": a.GetKeyFile(), "dnsUpdate.tsigKeyFile": a.GetDnsUpdate().GetTsigKeyFile()} {
		c.secretFile("tls.acme."+field, p)
	}
	if b := a.GetHttpBinding(); b != "" && a.GetDnsUpdate() != nil {
		c.failf("tls.acme.httpBinding", "is not used with dnsUpdate; remove one of the two")
	} else if b != "" && !validBinding(b) {
		c.failf("tls.acme.httpBinding", `is %q, must be ADDRESS:PORT with an IP address or nothing before the colon; write "127.0.0.1:8402" or ":80"`, b)
	}
	if u := a.GetDnsUpdate(); u != nil {
		c.dnsUpdate(u)
	}
}

func (c *checker) acmeHosts(v *directoryv1.VirtualServer, a *directoryv1.ACME) {
	server := c.servers[v.GetServer()]
	if fqdn := cmp.Or(v.GetFqdn(), server.GetFqdn()); len(a.GetNames()) == 0 && server != nil && !certifiable(fqdn) {
		c.failf("tls.acme.names", "is empty, and no authority certifies the fqdn %q; write a full host name such as mx.example.com", fqdn)
	}
	if n := len(a.GetNames()); n > maxACMENames {
		c.failf("tls.acme.names", "has %d names, must have at most %d; use a wildcard, or tls.certificates", n, maxACMENames)
	}
	for i, name := range a.GetNames() {
		if host, wildcard := strings.CutPrefix(name, "*."); !certifiable(host) {
			c.failf(item("tls.acme.names", i), "is %q, must be a full host name; write it like mx.example.com", name)
		} else if wildcard && a.GetDnsUpdate() == nil {
			c.failf(item("tls.acme.names", i), "is the wildcard %s, which authorities certify only by DNS-01; add dnsUpdate, or list the hosts", name)
		}
	}
	for _, name := range acmeNames(v, server) {
		c.acmeShared(name, v)
	}
}

// acmeShared refuses settings with which the servers of one name would undo each other's orders, or
// would not answer each other's challenges.
func (c *checker) acmeShared(name string, v *directoryv1.VirtualServer) {
	a := v.GetTls().GetAcme()
	for _, o := range c.listeners {
		w := o.GetVirtualServer()
		if b := w.GetTls().GetAcme(); b != nil && slices.Contains(acmeNames(w, c.servers[w.GetServer()]), name) {
			other := o.GetMetadata().GetName()
			switch {
			case ACMEURL(a) != ACMEURL(b) || (a.GetDnsUpdate() == nil) != (b.GetDnsUpdate() == nil):
				c.failf("tls.acme", "shares the name %s with VirtualServer/%s; give both the same url, and dnsUpdate to both or neither", name, other)
				return
			case placeOf(w) == placeOf(v) && !sameOrders(a, b):
				c.failf("tls.acme", "shares the name %s with VirtualServer/%s on the same server; give both the same settings, apart from names", name, other)
				return
			}
		}
	}
}

func sameOrders(a, b *directoryv1.ACME) bool {
	a, b = proto.CloneOf(a), proto.CloneOf(b)
	a.Names, b.Names = nil, nil
	return proto.Equal(a, b)
}

func (c *checker) dnsUpdate(u *directoryv1.DNSUpdate) {
	if u.GetTsigKeyFile() == "" {
		c.failf("tls.acme.dnsUpdate.tsigKeyFile", "is required; make a key with `tsig-keygen`, and write the path of its file")
	}
	if s := u.GetServer(); s != "" && !validHost(s) {
		c.hostPort("tls.acme.dnsUpdate.server", s)
	}
	for i, r := range u.GetResolvers() {
		if _, err := netip.ParseAddr(r); err != nil {
			if _, err := netip.ParseAddrPort(r); err != nil {
				c.failf(item("tls.acme.dnsUpdate.resolvers", i), "is %q, must be an IP address, with or without a port; write it like 192.0.2.53", r)
			}
		}
	}
}
