package layout

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"

	"github.com/postroad/postroad/node/mail"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// NewServer is the wish for a further server. Only Name is required.
type NewServer struct {
	// Name is that of the Server, or a fully qualified host name whose first label becomes the name.
	Name string
	// Group may be left out while the organisation has one routing group.
	Group string
	// Hostname is the fqdn. The default is Name in the domain of the model's fqdn.
	Hostname string
	// Address is the IP address or name at which other nodes reach the host, in place of Hostname.
	Address string
	// Like names the model: the server whose virtual servers are copied.
	Like string
	// Connect and Cost are for a routing group that does not exist yet.
	Connect string
	Cost    int32
	// Perimeter marks a server that is exposed to the Internet.
	Perimeter bool
}

// AddServer creates a server and the virtual servers that it lacks, and its routing group if that is new. It
// returns the Server too. If the Server exists as wished, the edit is empty.
func (l Layout) AddServer(n NewServer) (Edit, *directory.Object, error) {
	n.Name = directory.TrimKind(directory.KindServer, n.Name)
	if _, err := netip.ParseAddr(n.Name); err == nil {
		return Edit{}, nil, fmt.Errorf("%s is an address; give the server a name, and the address with --address", n.Name)
	}
	if _, err := l.Find(directory.KindServer, n.Name); err != nil && strings.Contains(n.Name, ".") {
		n.Hostname = cmp.Or(n.Hostname, n.Name)
		n.Name, _, _ = strings.Cut(n.Name, ".")
	}
	n.Hostname = strings.TrimSuffix(n.Hostname, ".")
	n.Address = strings.Trim(n.Address, "[]")
	if _, err := netip.ParseAddr(n.Address); err != nil && n.Address != "" && mail.CheckDomain(n.Address) != nil {
		return Edit{}, nil, fmt.Errorf("--address %s: must be an IP address or a host name, without a port", n.Address)
	}
	if existing, err := l.Find(directory.KindServer, n.Name); err == nil {
		return Edit{}, existing, n.agreesWith(existing)
	}
	e, group, err := l.groupFor(n)
	if err != nil {
		return Edit{}, nil, err
	}
	model, err := l.modelFor(n, group)
	if err != nil {
		return Edit{}, nil, err
	}
	server, err := n.server(&e, group, model)
	if err != nil {
		return Edit{}, nil, err
	}
	e.Put = append(e.Put, server)
	l.giveVirtualServers(&e, model, server, n.Like != "")
	l.keepKeysInside(&e, server, group)
	l.notePerimeterAccess(&e, server)
	for _, o := range l.After(e).sentByAll(group) {
		e.notef("%s will send mail over %s%s.", n.Name, directory.KeyOf(o), addressAdvice(o.GetSmtpConnector()))
	}
	return e, server, nil
}

// addressAdvice ends a sentence with the places that must know the IP address of a server that sends over a connector.
func addressAdvice(s *directoryv1.SMTPConnector) string {
	switch {
	case s.GetCredentials() != nil:
		return "" // the smart host knows the server by its sign-in
	case len(s.GetSmartHosts()) > 0 || s.GetPreset() != directoryv1.ConnectorPreset_CONNECTOR_PRESET_UNSPECIFIED:
		return ". If the smart host or your SPF record lists the IP addresses of your hosts, add the new one there"
	}
	return ", so its IP address must be in your SPF record"
}

// agreesWith keeps a repeated wish from changing a server that may already carry mail.
func (n NewServer) agreesWith(o *directory.Object) error {
	s := o.GetServer()
	differs := ""
	host, _, _ := net.SplitHostPort(directory.AdminAddress(s))
	switch {
	case n.Group != "" && !strings.EqualFold(directory.TrimKind(directory.KindRoutingGroup, n.Group), s.GetRoutingGroup()):
		return fmt.Errorf("%s exists already in routing group %s; choose another name, or move it with 'postroadctl group move'",
			directory.KeyOf(o), s.GetRoutingGroup())
	case n.Hostname != "" && !strings.EqualFold(n.Hostname, s.GetFqdn()):
		differs = "with the host name " + s.GetFqdn()
	case n.Address != "" && !strings.EqualFold(n.Address, host):
		differs = "with the address " + host
	case n.Perimeter && !s.GetPerimeter():
		differs = "and is not in the perimeter"
	default:
		return nil
	}
	return fmt.Errorf("%s exists already %s; choose another name, or change it with 'postroadctl patch Server %s FIELD=VALUE'",
		directory.KeyOf(o), differs, nameOf(o))
}

// groupFor finds the routing group of a new server, or plans it. A new group is connected with
// only one other, so that no mail is routed through it before its host has joined.
func (l Layout) groupFor(n NewServer) (Edit, string, error) {
	groups := namesOf(l.Of(directory.KindRoutingGroup))
	if n.Group == "" && len(groups) != 1 {
		return Edit{}, "", fmt.Errorf("name the server's routing group with --group: %s, or a new one", strings.Join(groups, ", "))
	}
	typed := directory.TrimKind(directory.KindRoutingGroup, cmp.Or(n.Group, cmp.Or(groups...)))
	if g, err := l.Find(directory.KindRoutingGroup, typed); err == nil {
		if n.Connect == "" && n.Cost != 0 {
			return Edit{}, "", fmt.Errorf("routing group %s exists already; 'postroadctl group cost' changes the cost of its connectors", nameOf(g))
		}
		if n.Connect == "" {
			return Edit{}, nameOf(g), nil
		}
		e, err := l.Connect(Link{From: typed, To: n.Connect}, n.Cost)
		if err == nil && len(e.Put) > 0 {
			err = fmt.Errorf("routing group %s exists already; connect it with 'postroadctl group connect %s %s'", nameOf(g), nameOf(g), n.Connect)
		}
		return Edit{}, nameOf(g), err
	}
	if i := slices.IndexFunc(groups, func(g string) bool { return mistyped(g, typed) }); i >= 0 && n.Connect == "" {
		return Edit{}, "", fmt.Errorf("routing group %s: %w; did you mean %s? To create %s, add --connect %s",
			typed, directory.ErrNotFound, groups[i], typed, l.hub())
	}
	other := cmp.Or(n.Connect, l.hub())
	e, err := l.AddGroup(typed, "", []string{other}, n.Cost)
	e.Notes = slices.Insert(e.Notes, 0, fmt.Sprintf(
		"Routing group %s is new, and is connected with %s at cost %d. 'postroadctl group connect' adds further connectors.",
		typed, other, cmp.Or(n.Cost, DefaultCost)))
	return e, typed, err
}

// modelFor chooses the server that a new one resembles: one of its routing group or else of the
// hub, and on the same side of the perimeter if there is one.
func (l Layout) modelFor(n NewServer, group string) (*directory.Object, error) {
	if n.Like != "" {
		return l.Find(directory.KindServer, n.Like)
	}
	servers := l.Of(directory.KindServer)
	hub := l.hub()
	if len(servers) == 0 {
		return nil, errors.New("the organisation has no server yet; set the first one up with 'postroad init'")
	}
	rank := func(o *directory.Object) (points int) {
		s := o.GetServer()
		for _, good := range []bool{l.inboundOf(o) != nil, s.GetRoutingGroup() == group, directory.Exposed(s) == n.Perimeter, s.GetRoutingGroup() == hub} {
			points *= 2
			if good {
				points++
			}
		}
		return points
	}
	// The oldest one is most likely the one that an administrator has set up.
	age := func(o *directory.Object) int64 { return l.inboundOf(o).GetMetadata().GetAdded() }
	return slices.MinFunc(servers, func(a, b *directory.Object) int {
		return cmp.Or(cmp.Compare(rank(b), rank(a)), cmp.Compare(age(a), age(b)))
	}), nil
}

// server makes the Server object. It has the ports of the model, and its place in the perimeter.
func (n NewServer) server(e *Edit, group string, model *directory.Object) (*directory.Object, error) {
	m := model.GetServer()
	s := &directoryv1.Server{RoutingGroup: group, Fqdn: n.Hostname, Perimeter: n.Perimeter || m.GetPerimeter(), HashedRecipients: m.GetHashedRecipients()}
	if s.Fqdn == "" {
		_, domain, _ := strings.Cut(m.GetFqdn(), ".")
		if domain == "" {
			return nil, fmt.Errorf("the host name of %s has no domain to go by; give the new host's name with --hostname", nameOf(model))
		}
		s.Fqdn = strings.ToLower(n.Name) + "." + domain
	}
	for field, of := range map[*string]func(*directoryv1.Server) string{
		&s.SmtpAddress: directory.SMTPAddress, &s.GossipAddress: directory.GossipAddress, &s.AdminAddress: directory.AdminAddress,
	} {
		_, port, _ := net.SplitHostPort(of(m))
		if address := net.JoinHostPort(cmp.Or(n.Address, s.Fqdn), port); address != of(s) {
			*field = address
		}
	}
	if n.Address == "" {
		e.notef("The other nodes look the host up as %s, so that name must be in DNS.", s.Fqdn)
	}
	if directory.Exposed(s) && !n.Perimeter {
		e.notef("%s is in the perimeter, as %s is.", n.Name, nameOf(model))
	}
	if s.SignIn = m.GetSignIn() && !directory.Exposed(s); s.SignIn {
		e.notef("People can sign in to the web console of %s, as they can on %s.", n.Name, nameOf(model))
	}
	return &directory.Object{Metadata: metadata(directory.KindServer, n.Name), Spec: &directoryv1.Object_Server{Server: s}}, nil
}
