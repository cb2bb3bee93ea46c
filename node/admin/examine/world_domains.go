package examine

import (
	"cmp"
	"context"
	"crypto/x509"
	"maps"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/miekg/dns"

	"github.com/postroad/postroad/node/admin/doctor"
	"github.com/postroad/postroad/node/border/authenticate"
	"github.com/postroad/postroad/node/border/keyring"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/outbound/resolve"
	"github.com/postroad/postroad/node/route"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

const (
	domainsAtOnce = 32
	// domainsFor is how long further domains are begun.
	domainsFor = 1500 * time.Millisecond
)

// survey looks up the records of our domains.
type survey struct {
	*world
	resolver *resolve.Resolver
	faces    doctor.Faces
	keys     map[string][]directory.DKIMKey // those that sign, by domain
	// names are those of all servers, and hosts returns their addresses.
	names map[string]bool
	hosts func() []netip.Addr
	// masquerade has the only domains that the node sends for, if it masquerades.
	masquerade []string
	// milterMaySign says that some milter sees the mail that leaves.
	milterMaySign bool
}

func (w *world) domains(ctx context.Context) []doctor.Finding {
	s := w.newSurvey(ctx)
	list := s.ownDomains()
	var next atomic.Int64
	until := time.Now().Add(domainsFor)
	each(make([]struct{}, domainsAtOnce), func(int, struct{}) {
		for first := true; first || time.Now().Before(until); first = false {
			i := next.Add(1) - 1
			if i >= int64(len(list)) {
				return
			}
			s.lookUp(ctx, &list[i])
		}
	})
	done := list[:min(len(list), int(next.Load()))]
	slices.SortFunc(done, func(a, b doctor.Domain) int { return cmp.Or(trueFirst(a.Main, b.Main), cmp.Compare(a.Name, b.Name)) })
	found := append(doctor.JudgeDomains(s.faces, done, len(list)-len(done)), doctor.Shortened(doctor.JudgeTLSA(s.tlsaHosts(ctx, done)))...)
	faulty := map[string]bool{}
	for _, f := range found {
		if f.Result >= doctor.Warn || f.Undecided {
			faulty[f.Object] = true
		}
	}
	w.faultyDomains.Store(faulty)
	return found
}

func (w *world) newSurvey(ctx context.Context) *survey {
	s := &survey{world: w, resolver: w.dns().fresh, faces: w.faces(), keys: map[string][]directory.DKIMKey{}, names: map[string]bool{}}
	signs := slices.ContainsFunc(w.exits(), func(e route.Exit) bool { return e.Hop.Kind == mail.HopMX || e.Hop.Kind == mail.HopSmartHost })
	for _, k := range w.conf.DKIMKeys() {
		domain := directory.DomainKey(k.Spec.GetDomain())
		if signs && k.Spec.GetState() == directory.KeySigning {
			s.keys[domain] = append(s.keys[domain], k)
		}
	}
	plain := false
	for _, e := range w.byMX() {
		domain := w.sender(e.Hop.VirtualServer).Spec.GetOutbound().GetMasqueradeDomain()
		plain = plain || e.AnyDomain && domain == ""
		if e.AnyDomain && domain != "" {
			s.masquerade = append(s.masquerade, directory.DomainKey(domain))
		}
		s.milterMaySign = s.milterMaySign || len(w.Stages.Milters(e.Hop.Connector)) > 0
	}
	if plain {
		s.masquerade = nil
	}
	known := slices.Clone(w.addresses())
	note := func(hostPort string) {
		host, _, _ := net.SplitHostPort(hostPort)
		if ip, err := netip.ParseAddr(host); err == nil {
			known = append(known, ip)
		}
	}
	for _, server := range w.conf.Servers() {
		s.names[directory.DomainKey(server.Spec.GetFqdn())] = true
		note(directory.SMTPAddress(server.Spec))
		s.milterMaySign = s.milterMaySign || len(server.Spec.GetLocalMilters()) > 0
	}
	for _, v := range w.conf.VirtualServers() {
		if name := v.Spec.GetFqdn(); name != "" {
			s.names[directory.DomainKey(name)] = true
		}
		for _, b := range v.Spec.GetBindings() {
			note(b)
		}
		s.milterMaySign = s.milterMaySign || len(v.Spec.GetMilters()) > 0
	}
	s.hosts = sync.OnceValue(func() []netip.Addr { return append(known, s.addressesOf(ctx, slices.Collect(maps.Keys(s.names)))...) })
	return s
}

func (s *survey) addressesOf(ctx context.Context, names []string) []netip.Addr {
	lists := make([][]netip.Addr, len(names))
	each(names, func(i int, name string) { lists[i], _ = s.resolver.Addrs(ctx, name) }) // A name without an answer adds none.
	return slices.Concat(lists...)
}

// ownDomains lists the public domains, the main ones first. Those with a fault in the last run follow, or their
// findings would come and go by chance. The order is random otherwise, so that repeated runs reach the domains
// for which one run has no time.
func (s *survey) ownDomains() (list []doctor.Domain) {
	postmaster := directory.Postmaster(s.conf.Organization().Spec, s.conf.FirstDomain())
	postmaster = directory.DomainKey(postmaster[strings.LastIndexByte(postmaster, '@')+1:])
	names := slices.DeleteFunc(slices.Clone(s.conf.Domains()), doctor.InternalName)
	rand.Shuffle(len(names), func(i, j int) { names[i], names[j] = names[j], names[i] })
	for _, name := range names {
		_, shared := s.conf.Domain(name)
		main := len(s.keys[name]) > 0 || slices.Contains(s.masquerade, name) || !shared && (len(names) == 1 || name == postmaster)
		if s.faces.OnInternet() || len(s.keys[name]) > 0 {
			list = append(list, doctor.Domain{Name: name, Shared: shared, Main: main})
		}
	}
	faulty, _ := s.faultyDomains.Load().(map[string]bool)
	slices.SortStableFunc(list, func(a, b doctor.Domain) int {
		return cmp.Or(trueFirst(a.Main, b.Main), trueFirst(faulty[a.Name], faulty[b.Name]))
	})
	return list
}

func (s *survey) lookUp(ctx context.Context, d *doctor.Domain) {
	hosts, exists, err := s.resolver.Records(ctx, d.Name, dns.TypeMX)
	d.Exists = exists
	d.Unknown = plainDNS(err)
	if !exists {
		return
	}
	s.mailHosts(ctx, d, hosts)
	d.View = s.view(ctx, d)
	for _, k := range s.keys[d.Name] {
		d.Keys = append(d.Keys, s.key(ctx, k))
	}
	if !s.faces.OnInternet() {
		return
	}
	if len(s.masquerade) == 0 || slices.Contains(s.masquerade, d.Name) {
		d.Unsigned = !s.milterMaySign && s.conf.SigningDomain(d.Name) == ""
		d.HasNewKey = slices.ContainsFunc(s.conf.DKIMKeys(), func(k directory.DKIMKey) bool {
			return k.Spec.GetState() <= directory.KeyNext && directory.DomainKey(k.Spec.GetDomain()) == d.Name
		})
		s.spf(ctx, d)
	}
	dmarc := authenticate.DMARCOf(ctx, s.resolver, d.Name)
	d.DMARC = string(dmarc.Result)
	d.DMARCReason = dmarc.Reason
	d.Policy = s.policy(ctx, d)
}

func (s *survey) mailHosts(ctx context.Context, d *doctor.Domain, names []string) {
	if d.NullMX = slices.Equal(names, []string{""}); d.NullMX {
		return
	}
	if len(names) == 0 {
		d.Implicit = s.mailHost(ctx, d.Name).Ours
	}
	for _, name := range slices.Sorted(slices.Values(names))[:min(len(names), mostNames)] {
		if name != "" {
			d.Hosts = append(d.Hosts, s.mailHost(ctx, strings.ToLower(name)))
		}
	}
}

func (s *survey) mailHost(ctx context.Context, name string) doctor.MailHost {
	list, err := s.resolver.Addrs(ctx, name)
	h := doctor.MailHost{Name: name, Addresses: list, Unknown: unknown(err) != ""}
	among := func(ours []netip.Addr) bool {
		return slices.ContainsFunc(list, func(ip netip.Addr) bool { return !ip.IsLoopback() && slices.Contains(ours, ip) })
	}
	h.Here = slices.ContainsFunc(s.faces.Receivers(), func(f doctor.Face) bool { return f.Name == name || among(f.Local) || among(f.Published) })
	h.Ours = h.Here || s.names[name] || len(list) > 0 && among(s.hosts())
	return h
}

// view tells an inside copy of a zone, such as that of Active Directory, by its name servers.
func (s *survey) view(ctx context.Context, d *doctor.Domain) doctor.View {
	var servers []string
	for zone := d.Name; len(servers) == 0 && strings.Contains(zone, "."); _, zone, _ = strings.Cut(zone, ".") {
		var err error
		servers, _, err = s.resolver.Records(ctx, zone, dns.TypeNS) // Without an answer the mail hosts decide.
		d.ViewInDoubt = d.ViewInDoubt || err != nil
	}
	list := s.addressesOf(ctx, servers[:min(len(servers), 2)])
	d.ViewInDoubt = d.ViewInDoubt || len(servers) > 0 && len(list) == 0
	if !slices.ContainsFunc(list, netip.Addr.IsGlobalUnicast) {
		for _, h := range d.Hosts {
			list = append(list, h.Addresses...)
		}
	}
	switch {
	case slices.ContainsFunc(list, doctor.Public):
		return doctor.PublicView
	case slices.ContainsFunc(list, doctor.Private):
		return doctor.InsideView
	}
	return doctor.UnknownView
}

func (s *survey) key(ctx context.Context, k directory.DKIMKey) doctor.PublishedKey {
	p := doctor.PublishedKey{Object: directory.KindDKIMKey + "/" + k.Name, RecordName: directory.RecordName(k.Spec), RecordValue: directory.RecordValue(k.Spec)}
	records, _, err := s.resolver.TXT(ctx, p.RecordName)
	state, problem := keyring.Compare(k.Spec, records)
	p.Unknown = plainDNS(err)
	p.Problem = problem
	p.Broken = state != directoryv1.RecordState_RECORD_STATE_OK
	return p
}

func (s *survey) spf(ctx context.Context, d *doctor.Domain) {
	for _, f := range s.faces.Senders() {
		for _, ip := range f.Outside() {
			found := authenticate.SPFOf(ctx, s.resolver, ip, f.Name, d.Name)
			r := doctor.SPFResult{Face: f, Address: ip, Result: string(found.Result), Reason: found.Reason}
			if found.Result != authenticate.Pass {
				r.Hidden = s.hiddenHost(ctx, f, ip, d.Name)
			}
			d.SPF = append(d.SPF, r)
		}
	}
	if len(d.SPF) > 0 {
		texts, _, _ := s.resolver.TXT(ctx, d.Name) // The results above have any failure.
		d.SPFRecords = slices.DeleteFunc(texts, func(t string) bool { return !strings.HasPrefix(strings.ToLower(t)+" ", "v=spf1 ") })
	}
}

// chainFor returns the certificates that a virtual server shows to a sender who asks for a host.
func (s *survey) chainFor(object, host string) (chain []*x509.Certificate) {
	_, all := s.Stages.Servers.Presented(directory.TrimKind(directory.KindVirtualServer, object))
	if len(all) == 0 {
		return nil
	}
	shown := all[0]
	for _, c := range slices.Backward(all) {
		if c.Leaf.VerifyHostname(host) == nil {
			shown = c
		}
	}
	for _, der := range shown.Chain {
		if c, err := x509.ParseCertificate(der); err == nil {
			chain = append(chain, c)
		}
	}
	return chain
}
