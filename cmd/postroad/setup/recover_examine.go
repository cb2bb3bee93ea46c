package setup

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"

	"github.com/postroad/postroad/cmd/contexts"
	"github.com/postroad/postroad/node"
	"github.com/postroad/postroad/node/authority/member"
	"github.com/postroad/postroad/node/authority/trust"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/etcd"
)

// examine gathers the findings. It changes nothing.
func (r *rescue) examine(ctx context.Context) error {
	if err := r.use(r.backup.Origin, r.backup.Objects); err != nil {
		return err
	}
	survivors, err := r.findSurvivors(ctx)
	if err != nil {
		return err
	}
	if err := r.takePlace(ctx); err != nil {
		return err
	}
	r.noteNodes(survivors)
	if err := r.backup.Withdrawn(r.visitor.Record()); err != nil {
		r.distrust = err.Error()
	}
	r.withdrawals = lacking(r.backup.Record, r.visitor.Record().Withdrawn)
	r.hasData = member.HasData(r.etcdData())
	r.canStart = !r.beside || r.DryRun
	r.caFolder = r.etc("ca")
	r.hasACME = len(r.backup.ACME[r.server]) > 0
	r.restorable = r.restorableFiles()
	r.hasAuthority = r.ownContext() != nil
	r.lostAdmins = r.findLostAdmins()
	return cmp.Or(r.noteEtcd(ctx, survivors), ctx.Err())
}

// use makes a configuration the one that is restored, and by which the hosts are found.
func (r *rescue) use(origin *directoryv1.BackupOrigin, objects []*directoryv1.Object) (err error) {
	r.origin, r.objects = origin, objects
	r.config, err = directory.NewConfiguration(origin.GetRevision(),
		slices.DeleteFunc(slices.Clone(objects), func(o *directoryv1.Object) bool { return o.GetRecipient() != nil }))
	return err
}

// findEndpoints notes the members that this host's node knows.
func (r *rescue) findEndpoints() error {
	if r.lacksNodeConfig() {
		return nil
	}
	c, err := node.LoadConfig(r.etc("node.yaml"))
	if err == nil {
		r.endpoints = etcd.KnownEndpoints(r.data(), c.Etcd.Endpoints)
	}
	return err
}

// intendedServer names the Server that this host is or replaces; "" if that is not clear.
func (r *rescue) intendedServer(ctx context.Context) string {
	if name := cmp.Or(r.server, r.As); name != "" {
		return name
	}
	var here []string
	for _, s := range r.config.Servers() {
		host := hostOf(s)
		if _, known := r.isOwn[host]; !known {
			r.isOwn[host] = isHere(ctx, host)
		}
		if r.isOwn[host] {
			here = append(here, s.Name)
		}
	}
	if len(here) != 1 {
		return ""
	}
	return here[0]
}

// takePlace chooses the Server of a new host, and checks that this host can be that Server.
func (r *rescue) takePlace(ctx context.Context) error {
	var names []string
	for _, s := range r.config.Servers() {
		names = append(names, s.Name)
	}
	r.server = r.intendedServer(ctx)
	s, ok := r.config.Server(r.server)
	switch {
	case !ok && r.fresh:
		return fmt.Errorf("say with --as which server this host replaces; the backup has %s", strings.Join(names, ", "))
	case !ok:
		return fmt.Errorf("the backup has no Server/%s, which is this host; name a newer backup with --backup", r.server)
	case exposed(s) && !r.fresh:
		return refusePerimeter(s.Name)
	}
	r.server = s.Name
	r.perimeter = exposed(s)
	if !r.fresh && !r.interrupted {
		return nil
	}
	if r.Address != "" {
		if err := (Answers{Address: r.Address, Hostname: s.Spec.GetFqdn()}).checkNames(ctx, false); err != nil {
			return err
		}
		return r.readdress()
	}
	if r.inImage && net.ParseIP(hostOf(s)) == nil { // as for init, a container reaches itself without DNS
		r.progress.OwnName = hostOf(s)
		return nil
	}
	if found, _ := lookup(ctx, hostOf(s)); r.fresh && leadsElsewhere(ctx, hostOf(s), found) {
		return fmt.Errorf("other nodes reach %s at %s, which does not lead to this host; correct DNS, or give this host's IP address with --address",
			s.Name, hostOf(s))
	}
	return nil
}

// leadsElsewhere says whether a name or an IP address, which resolves to found, fails to lead to this host.
func leadsElsewhere(ctx context.Context, host string, found []netip.Addr) bool {
	if len(found) == 0 || !leadsHere(ctx, found) {
		return true
	}
	return net.ParseIP(host) != nil && !isHere(ctx, host)
}

// readdress gives this host's Server the address of the new host, and keeps its ports.
func (r *rescue) readdress() error {
	at := func(address string) string {
		_, port, _ := net.SplitHostPort(address) // the configuration is valid
		return net.JoinHostPort(r.Address, port)
	}
	for _, o := range r.objects {
		if s := o.GetServer(); s != nil && o.GetMetadata().GetName() == r.server {
			s.SmtpAddress = at(directory.SMTPAddress(s))
			s.GossipAddress = at(directory.GossipAddress(s))
			s.AdminAddress = at(directory.AdminAddress(s))
		}
	}
	return r.use(r.origin, r.objects)
}

// noteNodes sorts the Servers by what the survivors have said.
func (r *rescue) noteNodes(survivors map[string]*survivor) {
	_, r.issuer = r.visitor.Issuer()
	r.issuerWorks = r.issuer == r.server && !r.fresh // its node may only be stopped
	heard := map[string]bool{}
	for name, s := range survivors {
		for _, n := range s.nodes.GetNodes() {
			heard[n.GetName()] = true
			if n.GetName() == r.issuer {
				r.issuerWorks = n.GetRenewal().GetIssuerFault() == ""
			}
			if n.GetName() == name && !slices.ContainsFunc(s.nodes.GetEtcd(), func(m *directoryv1.Member) bool { return m.GetRole() != "" }) {
				r.astray = append(r.astray, name)
			}
		}
		if isMajority(s.nodes.GetEtcd()) {
			r.seeMajority = append(r.seeMajority, name)
		}
	}
	for _, s := range r.config.Servers() {
		switch {
		case s.Name == r.server && !(r.fresh && heard[s.Name]):
		case heard[s.Name]:
			r.running = append(r.running, s.Name)
			if answered := survivors[s.Name] != nil && survivors[s.Name].nodes != nil; !answered {
				r.unasked = append(r.unasked, s.Name)
			}
		default:
			r.lost = append(r.lost, s.Name)
			if survivors[s.Name] != nil || r.dialer != nil && r.dialer.Alive(s.Name) {
				r.unsure = append(r.unsure, s.Name)
			}
		}
	}
	if r.dialer != nil {
		r.hidden = slices.DeleteFunc(r.dialer.Hidden(r.lost, r.running), func(name string) bool {
			return slices.Contains(r.unsure, name) || slices.Contains(r.refusing, name)
		})
	}
	slices.Sort(r.astray)
	slices.Sort(r.seeMajority)
}

// isMajority counts the members that answer, because a leader keeps its title for a while after it has lost the others.
func isMajority(members []*directoryv1.Member) bool {
	lead := 0
	for _, m := range members {
		switch m.GetRole() {
		case "leader", "follower":
			lead++
		case "":
			lead--
		}
	}
	return lead > 0
}

// noteEtcd asks the members that this host knows. A new host asks those that the survivors know, or else tries every Server.
func (r *rescue) noteEtcd(ctx context.Context, survivors map[string]*survivor) error {
	for name, s := range survivors {
		for _, m := range s.nodes.GetEtcd() {
			if r.fresh && !exposed(r.serverCalled(name)) {
				r.endpoints = append(r.endpoints, "https://"+m.GetAddress())
			}
		}
	}
	if r.hasData {
		r.endpoints = append(r.endpoints, r.ownEndpoint())
	}
	guessed := len(r.endpoints) == 0
	for _, s := range r.config.Servers() {
		if guessed && !exposed(s) {
			r.endpoints = append(r.endpoints, "https://"+net.JoinHostPort(hostOf(s), portEtcd))
		}
	}
	slices.Sort(r.endpoints)
	r.endpoints = slices.Compact(r.endpoints)
	d, err := r.openEtcd(ctx, r.endpoints)
	if err != nil {
		return err
	}
	defer d.Close()
	for _, m := range d.Members(ctx) {
		if m.GetRole() != "learner" && (!guessed || m.GetId() != "") {
			r.voters = append(r.voters, voter{r.serverOf(m), m.GetRole() != ""})
		}
		if url := "https://" + m.GetAddress(); m.GetRole() != "" && !slices.Contains(r.endpoints, url) {
			r.endpoints = append(r.endpoints, url)
		}
	}
	if r.hasData || r.isVoter(r.server) { // No firewall stands between members.
		r.hidden = slices.DeleteFunc(r.hidden, r.isVoter)
	}
	for _, addresses := range d.Clusters(ctx, r.endpoints) {
		r.clusters = append(r.clusters, strings.Join(addresses, ", "))
	}
	slices.Sort(r.clusters)
	if r.majority = d.HasMajority(ctx); !r.majority {
		return r.noteLag(ctx, survivors)
	}
	has, err := d.Origin(ctx)
	r.empty = err == nil && has.GetIdentity() == ""
	return err
}

// noteLag compares this host's member with the surviving nodes. The backup stands in for a silent member.
func (r *rescue) noteLag(ctx context.Context, survivors map[string]*survivor) error {
	if !r.hasData {
		return nil
	}
	d, err := r.openEtcd(ctx, []string{r.ownEndpoint()})
	if err != nil {
		return err
	}
	defer d.Close()
	at, err := d.LocalPosition(ctx)
	if r.lagUnsure = err != nil; r.lagUnsure {
		at = directory.Position{Identity: r.backup.Origin.GetIdentity(), Revision: r.backup.Origin.GetRevision()}
	}
	r.ahead = aheadOf(at, survivors)
	return nil
}

func (r *rescue) openEtcd(ctx context.Context, endpoints []string) (*etcd.Directory, error) {
	return etcd.Open(ctx, etcd.Config{Endpoints: endpoints, TLS: r.visitor.EtcdTLS(), Organization: r.backup.Organization, Dial: r.etcdDialer()})
}

// serverOf names the host of a member. While no member answers, only their addresses are known.
func (r *rescue) serverOf(m *directoryv1.Member) string {
	host, _, _ := net.SplitHostPort(m.GetAddress())
	for _, s := range r.config.Servers() {
		if s.Name == m.GetName() {
			return s.Name
		}
		sameHost := host == hostOf(s) || host == s.Spec.GetFqdn()
		if m.GetName() == "" && sameHost {
			return s.Name
		}
	}
	return cmp.Or(m.GetName(), m.GetAddress())
}

// ownEndpoint is the URL of this host's member, or of the member that it would get.
func (r *rescue) ownEndpoint() string {
	flags, _ := r.etcdFlags() // a host without a member has no such file
	if i := slices.Index(flags, "--client"); i >= 0 && i+1 < len(flags) {
		return "https://" + flags[i+1]
	}
	return "https://" + r.answers().At(portEtcd)
}

// answers describe this host as `postroad init` would have been told.
func (r *rescue) answers() Answers {
	s, _ := r.config.Server(r.server) // takePlace has found it
	return Answers{Organization: r.backup.Organization, Server: s.Name, Admin: r.Admin, Hostname: hostOf(s)}
}

// ownContext returns root's valid context for the CA's key on this host, or nil if either is missing.
func (r *rescue) ownContext() *contexts.Context {
	path, err := contexts.Path()
	f, unread := contexts.Read(path)
	if errors.Join(err, unread) != nil || !exists(filepath.Join(r.etc("ca"), trust.AuthorityKey)) {
		return nil
	}
	for _, c := range f.Contexts {
		holder, err := r.visitor.Verify(trust.ParseCertificates([]byte(c.Cert)))
		if err == nil && holder.Role == trust.RoleAdmin && c.CADir == r.etc("ca") {
			return &c
		}
	}
	return nil
}

// hostOf is the name or the IP address at which other nodes reach a Server.
func hostOf(s directory.Server) string {
	host, _, _ := net.SplitHostPort(directory.AdminAddress(s.Spec))
	return host
}

func exposed(s directory.Server) bool { return s.Spec.GetPerimeter() || s.Spec.GetHashedRecipients() }

func isHere(ctx context.Context, host string) bool {
	found, _ := lookup(ctx, host) // a name that does not resolve leads nowhere
	return slices.ContainsFunc(found, func(at netip.Addr) bool { return at.IsLoopback() || slices.Contains(ownAddresses(), at) })
}

func sameKey(c *x509.Certificate) func(*x509.Certificate) bool {
	return func(other *x509.Certificate) bool { return trust.KeyOf(other) == trust.KeyOf(c) }
}
