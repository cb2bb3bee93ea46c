package examine

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/postroad/postroad/internal/lazyregexp"
	"github.com/postroad/postroad/node/admin/doctor"
	"github.com/postroad/postroad/node/inbound/vserver"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/outbound/resolve"
	"github.com/postroad/postroad/node/route"
	"github.com/postroad/postroad/store/directory"
)

const (
	// dnsPatience is the time for one question. Each question is sent twice.
	dnsPatience = 2 * time.Second
	// facesWithin leaves the exam of the domains some time after a silent name server.
	facesWithin = 3 * time.Second
)

// nameService is the state of the node's name servers.
type nameService struct {
	servers []doctor.NameServers
	// fresh asks those that work and has an empty cache, so that a cure shows at once. It is nil if
	// none works or none is needed.
	fresh *resolve.Resolver
	// asked says that name servers were tried, even if mail needs none.
	asked bool
}

// systemServers is the file that names the name servers of the host.
const systemServers = "/etc/resolv.conf"

// nameServers judges the name servers that mail needs, and those by which the node finds the others.
func (w *world) nameServers(ctx context.Context) []doctor.Finding {
	own := make(chan string, 1)
	go func() { own <- w.lookUpOtherNode(ctx) }()
	servers := w.dns().servers
	reported := slices.ContainsFunc(servers, func(s doctor.NameServers) bool { return s.Object == systemServers && len(s.Faults) > 0 })
	if fault := <-own; fault != "" && !reported {
		servers = append(slices.Clip(servers), doctor.NameServers{Object: systemServers, FindNodes: true, Faults: []string{fault}})
	}
	return doctor.JudgeNameServers(servers)
}

// lookUpOtherNode returns why DNS does not answer for the first other node that is known by a name.
// Nothing else shows that fault, because nodes go on using each other's last known addresses.
func (w *world) lookUpOtherNode(ctx context.Context) (fault string) {
	ctx, cancel := context.WithTimeout(ctx, 2*dnsPatience)
	defer cancel()
	for _, s := range w.conf.Servers() {
		name := hostName(directory.AdminAddress(s.Spec))
		if name == "" || s.Name == w.self.Name {
			continue
		}
		_, err := w.lookUp(ctx, name)
		if e, ok := errors.AsType[*net.DNSError](err); err == nil || ok && e.IsNotFound {
			return ""
		}
		return "DNS does not answer for the names of the other nodes"
	}
	return ""
}

// dnsUse is a reason for the node to ask the name servers of a virtual server.
type dnsUse struct {
	by    mail.GUID
	vital bool
	// name is one that these name servers must know. It may be empty.
	name string
}

// dnsUses lists the uses, that for Internet mail first.
func (w *world) dnsUses() (uses []dnsUse) {
	exposed := doctor.Face{Local: w.addresses()}.Exposed()
	for _, e := range slices.SortedStableFunc(slices.Values(w.exits()), func(a, b route.Exit) int { return trueFirst(a.AnyDomain, b.AnyDomain) }) {
		if e.Hop.Kind == mail.HopMX {
			// Without a connector the node delivers by MX whether or not anybody wants it to.
			uses = append(uses, dnsUse{e.Hop.VirtualServer, exposed || !e.Hop.Connector.IsZero(), ""})
		}
		dialled := e.Hop.Hosts
		if proxy, _ := w.Stages.Agent.GraphProxy(e.Hop); proxy != nil { // the check smart-host reports a proxy that is no URL
			dialled = []string{proxy.Host}
		}
		for _, host := range dialled {
			if name := hostName(host); e.Hop.Kind == mail.HopSmartHost && name != "" && !w.Stages.DNS.InHostsFile(name) {
				uses = append(uses, dnsUse{e.Hop.VirtualServer, true, name})
			}
		}
	}
	for _, v := range w.running() {
		s := v.Spec
		// By default only clients with a public address are checked.
		checksSenders := directory.AuthenticatesSenders(s) && (exposed || s.GetSenderAuthentication() != nil)
		if checksSenders && len(s.GetOutbound().GetDnsServers()) > 0 {
			uses = append(uses, dnsUse{v.GUID, true, ""})
		} else if checksSenders || vserver.ChecksNeedDNS(s) ||
			len(s.GetBlockLists().GetLists())+len(s.GetRelay().GetDomains())+len(s.GetConnectionControl().GetDomains()) > 0 {
			uses = append(uses, dnsUse{vital: true})
		}
	}
	return uses
}

// hostName returns the name in "host", "host:port" or "[host]:port", or "" if DNS is not asked for it.
func hostName(host string) string {
	name, _, _ := strings.Cut(strings.NewReplacer("[", "", "]", "").Replace(host), ":")
	if _, err := netip.ParseAddr(name); err == nil || strings.Count(host, ":") > 1 || name == "localhost" || directory.IsLoopback(host) {
		return ""
	}
	return name
}

func (w *world) sender(by mail.GUID) directory.VirtualServer {
	v, ok := w.conf.VirtualServerByGUID(by)
	if !ok {
		v, _ = w.conf.SendsAs(w.self.Name)
	}
	return v
}

// serverSet is the name servers that some virtual servers share.
type serverSet struct {
	doctor.NameServers
	resolver *resolve.Resolver
	names    []string
	needed   bool
}

func (w *world) serverSets() (sets []*serverSet) {
	uses := w.dnsUses()
	needed := len(uses)
	if w.conf.Signs() || slices.ContainsFunc(w.listeners(), func(l doctor.Listener) bool { return l.Strangers && len(l.Port25) > 0 }) {
		uses = append(uses, dnsUse{}) // Mail needs no DNS for that, but the checks of records do.
	}
	for i, use := range uses {
		v := w.sender(use.by)
		own := len(v.Spec.GetOutbound().GetDnsServers()) > 0
		if w.trial() && !own && use.name == "" {
			continue
		}
		r, err := w.Stages.DNS.Now(mail.Hop{VirtualServer: use.by})
		at := slices.IndexFunc(sets, func(s *serverSet) bool { return s.resolver == r })
		if at < 0 {
			s := &serverSet{resolver: r, names: []string{w.self.Spec.GetFqdn(), "."}}
			s.Object = systemServers
			if own {
				s.Object = directory.KindVirtualServer + "/" + v.Name
			}
			if err != nil {
				s.Faults = []string{err.Error()}
			}
			at = len(sets)
			sets = append(sets, s)
		}
		s := sets[at]
		s.needed = s.needed || i < needed
		s.Vital = s.Vital || use.vital || own
		if use.name != "" && len(s.names) == 2 {
			s.names = append(s.names, use.name)
		}
		if v.Spec.GetOutbound().GetDane() {
			s.DANE = directory.KindVirtualServer + "/" + v.Name
		}
	}
	return sets
}

func (w *world) askNameServers() (ns nameService) {
	sets := w.serverSets()
	ns.asked = len(sets) > 0
	each(sets, func(_ int, s *serverSet) { s.ask() })
	for _, s := range sets {
		if s.needed {
			ns.servers = append(ns.servers, s.NameServers)
		}
		if ns.fresh == nil && len(s.Working) > 0 {
			ns.fresh = s.resolver.Fresh(s.Working, dnsPatience)
		}
	}
	return ns
}

func (s *serverSet) ask() {
	if s.resolver == nil {
		return
	}
	within := 2*dnsPatience + time.Second
	if !s.needed {
		within = dnsPatience // A relay that has no DNS and needs none is healthy, and should not seem slow.
	}
	ctx, cancel := context.WithTimeout(context.Background(), within)
	defer cancel()
	servers := slices.Sorted(slices.Values(s.resolver.Servers()))
	faults := make([]error, len(servers))
	each(servers, func(i int, server string) {
		faults[i] = answersAny(ctx, s.resolver.Fresh([]string{server}, dnsPatience), s.names)
	})
	for i, err := range faults {
		if err == nil {
			s.Working = append(s.Working, servers[i])
		} else {
			s.Faults = append(s.Faults, plainDNS(err))
		}
	}
	if s.DANE != "" && len(s.Working) > 0 {
		s.Unvalidated = errorText(s.resolver.Fresh(s.Working, dnsPatience).CheckDNSSEC(ctx))
	}
}

// answersAny returns nil if a server answers about one of the names. An inside server may not know
// the root, and a public one may fail on an inside name.
func answersAny(ctx context.Context, r *resolve.Resolver, names []string) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	errs := make([]error, len(names))
	each(names, func(i int, name string) {
		if errs[i] = r.Answers(ctx, name); errs[i] == nil {
			cancel()
		}
	})
	if slices.Contains(errs, nil) {
		return nil
	}
	return errs[0]
}

var socketOperation = lazyregexp.New(`(read|write|dial) (udp|tcp|unix) \S+ ((read|write|connect): )?`)

// withoutLocalPort shortens the errors of sockets, so that equal faults have equal words.
func withoutLocalPort(text string) string {
	return strings.Replace(socketOperation().ReplaceAllString(text, ""), "i/o timeout", "no answer", 1)
}

func plainDNS(err error) string { return withoutLocalPort(errorText(err)) }

// unknown returns why DNS could not tell, or "" if it has told that there is nothing.
func unknown(err error) string {
	if e, ok := errors.AsType[*resolve.Error](err); ok && !e.Temporary() {
		return ""
	}
	return plainDNS(err)
}

func (w *world) findFaces() (faces doctor.Faces) {
	if w.trial() {
		return nil
	}
	for _, e := range w.byMX() {
		if !e.AnyDomain {
			continue
		}
		hello, sources := w.Stages.SendsAs(e.Hop)
		if len(sources) == 0 {
			sources = w.routed()
		}
		f := doctor.Face{Name: directory.DomainKey(hello), Object: directory.KindVirtualServer + "/" + e.Hop.VirtualServerName, Sends: true, Local: sources}
		if !slices.ContainsFunc(faces, func(o doctor.Face) bool { return o.Name == f.Name && slices.Equal(o.Local, f.Local) }) {
			faces = append(faces, f)
		}
	}
	proxied := false
	for _, l := range w.listeners() {
		if l.Strangers && len(l.Port25) > 0 {
			proxied = proxied || len(l.Spec.GetProtocol().GetProxyNetworks()) > 0
			faces = append(faces, doctor.Face{Name: directory.DomainKey(cmp.Or(l.Spec.GetFqdn(), w.self.Spec.GetFqdn())), Object: l.Object(), Local: l.Port25})
		}
	}
	ctx, cancel := context.WithTimeout(context.Background(), facesWithin)
	defer cancel()
	each(faces, func(i int, f doctor.Face) {
		f.Host = w.addresses()
		f.Proxied = proxied
		faces[i] = lookUpFace(ctx, w.dns().fresh, f)
	})
	return faces
}

// mostNames bounds the PTR and MX records of one name that are followed.
const mostNames = 10

func lookUpFace(ctx context.Context, dns *resolve.Resolver, f doctor.Face) doctor.Face {
	var err error
	f.Published, err = dns.Addrs(ctx, f.Name)
	f.Unknown = unknown(err)
	if !f.Sends {
		return f
	}
	outside := f.Outside()
	f.Reverse = make([]doctor.Reverse, len(outside))
	each(outside, func(i int, ip netip.Addr) {
		names, err := dns.Names(ctx, ip)
		r := doctor.Reverse{Address: ip, Unknown: unknown(err)}
		for _, name := range slices.Sorted(slices.Values(names))[:min(len(names), mostNames)] {
			name = strings.ToLower(name)
			back, err := dns.Addrs(ctx, name)
			r.Names = append(r.Names, name)
			if slices.Contains(back, ip) {
				r.Confirmed = append(r.Confirmed, name)
			}
			r.Unknown = cmp.Or(r.Unknown, unknown(err))
		}
		f.Reverse[i] = r
	})
	return f
}
