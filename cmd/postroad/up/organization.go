package up

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"net"
	"slices"
	"strconv"
	"strings"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/document"
)

// portsPerNode: SMTP, gossip, admin, metrics. Further virtual servers get the
// ports after those of all nodes.
const portsPerNode = 4

// organization is the YAML with every address on this machine.
type organization struct {
	name    string
	objects []*directoryv1.Object
	servers []server
	etcd    [2]string // client, peer
	spare   string    // the address after those of all nodes and virtual servers
	moved   bool      // the addresses are not those that the objects had
}

type server struct {
	name, group                  string
	smtp, gossip, admin, metrics string
	console                      string // empty if the node serves none
}

// readOrganization reads objects from YAML text.
func readOrganization(name string, text []byte) ([]*directoryv1.Object, error) {
	objs, err := document.DecodeYAML(bytes.NewReader(text), name)
	if err != nil {
		return nil, err
	}
	return objs, checkOrganization(name, objs)
}

// readOrganizationFiles reads --file. It only warns of folded ranges, because the same file must start the cluster again.
func readOrganizationFiles(paths []string, in io.Reader, say func(string, ...any)) ([]*directoryv1.Object, error) {
	objs, folds, err := document.ReadFiles(paths, in)
	if err != nil {
		return nil, fmt.Errorf("--file: %w", err)
	}
	for _, fold := range folds {
		say("warning: %v", fold)
	}
	objs = directory.WithOrganization(objs) // a converted configuration has none
	return objs, checkOrganization(strings.Join(paths, ", "), objs)
}

func checkOrganization(name string, objs []*directoryv1.Object) error {
	if problems := directory.Validate(directory.Addressed(objs)); len(problems) > 0 {
		var b strings.Builder
		for _, p := range problems {
			fmt.Fprintf(&b, "\n  %s", p)
		}
		return fmt.Errorf("%s does not describe a working organisation:%s", name, b.String())
	}
	return nil
}

// place gives every server loopback addresses. basePort 0 keeps those of the
// file where all are loopback.
func place(objs []*directoryv1.Object, basePort int) (*organization, error) {
	o := &organization{objects: objs}
	var servers []*directoryv1.Object
	keep := basePort == 0
	listeners := 0
	for _, obj := range objs {
		if obj.GetOrganization() != nil {
			o.name = obj.GetMetadata().GetName()
		}
		if obj.GetVirtualServer() != nil {
			listeners++
		}
		if s := obj.GetServer(); s != nil {
			servers = append(servers, obj)
			keep = keep && onLoopback(s.GetSmtpAddress(), s.GetGossipAddress(), s.GetAdminAddress())
		}
	}
	if len(servers) == 0 {
		return nil, fmt.Errorf("the organisation has no Server object: nothing to start")
	}
	if err := refuseSharedListeners(objs); err != nil && !keep {
		return nil, err
	}
	o.moved = !keep
	slices.SortFunc(servers, func(a, b *directoryv1.Object) int {
		return strings.Compare(a.GetMetadata().GetName(), b.GetMetadata().GetName())
	})
	basePort = cmp.Or(basePort, defaultBasePort)
	extra := basePort + 2 + portsPerNode*len(servers)
	// Each virtual server needs at most one further port.
	if last := extra + listeners; basePort < 1 || last > 65535 {
		return nil, fmt.Errorf("--base-port %d: %d servers need the ports up to %d, which must lie between 1 and 65535", basePort, len(servers), last)
	}
	o.spare = loopback(extra + listeners)
	o.etcd = [2]string{loopback(basePort), loopback(basePort + 1)}
	for i, obj := range servers {
		s := obj.GetServer()
		first := basePort + 2 + portsPerNode*i
		name := obj.GetMetadata().GetName()
		if !keep {
			s.SmtpAddress = loopback(first)
			s.GossipAddress = loopback(first + 1)
			s.AdminAddress = loopback(first + 2)
			extra = o.rebind(name, s.SmtpAddress, extra)
		}
		o.servers = append(o.servers, server{name, s.GetRoutingGroup(), s.GetSmtpAddress(), s.GetGossipAddress(), s.GetAdminAddress(), loopback(first + 3), ""})
	}
	return o, nil
}

// refuseSharedListeners refuses a virtual server of a routing group whose servers would all bind the same port here.
func refuseSharedListeners(objs []*directoryv1.Object) error {
	seen := map[*directoryv1.Metadata]bool{}
	for _, l := range directory.Listeners(objs) {
		if seen[l.GetMetadata()] {
			return fmt.Errorf("%s covers several servers, which cannot share its ports on one machine; write one virtual server for each", directory.KeyOf(l))
		}
		seen[l.GetMetadata()] = true
	}
	return nil
}

// rebind moves a server's virtual servers to loopback: the first one to the
// address at which other nodes reach the server, each further one to a port from
// next on. Virtual servers that share a port stay together. It returns the next free port.
func (o *organization) rebind(server, smtp string, next int) int {
	var moved []*directoryv1.VirtualServer
	var were [][]string
	listeners := directory.Listeners(o.objects)
	for _, obj := range o.objects {
		vs := obj.GetVirtualServer()
		if !slices.ContainsFunc(listeners, func(l *directoryv1.Object) bool {
			return l.GetMetadata() == obj.GetMetadata() && l.GetVirtualServer().GetServer() == server
		}) {
			continue
		}
		was := directory.Bindings(vs)
		to := sharedAddress(vs, moved, were)
		if len(moved) == 0 {
			to = smtp
		} else if to == "" {
			to = loopback(next)
			next++
		}
		bind(vs, to)
		moved, were = append(moved, vs), append(were, was)
	}
	return next
}

// sharedAddress is the new address of a moved virtual server with which vs has shared a port, or "".
// The bindings of moved before their move are in were.
func sharedAddress(vs *directoryv1.VirtualServer, moved []*directoryv1.VirtualServer, were [][]string) string {
	for i, other := range moved {
		there := &directoryv1.VirtualServer{Bindings: other.GetBindings(), Clients: vs.GetClients()}
		if directory.SharedBinding(directory.Bindings(vs), were[i]) != "" && !slices.ContainsFunc(moved, func(m *directoryv1.VirtualServer) bool {
			_, tie := directory.TieOf(there, m)
			return tie
		}) {
			return other.GetBindings()[0]
		}
	}
	return ""
}

// bind moves a virtual server. What its filters did not judge they do not judge there either.
func bind(vs *directoryv1.VirtualServer, to ...string) {
	if f := vs.GetFiltering(); len(f.GetUnfilteredBindings()) > 0 {
		var unfiltered []string
		for i, a := range to {
			was := directory.Bindings(vs)
			if slices.Contains(f.UnfilteredBindings, was[min(i, len(was)-1)]) {
				unfiltered = append(unfiltered, a)
			}
		}
		f.UnfilteredBindings = unfiltered
	}
	vs.Bindings = to
}

func loopback(port int) string { return net.JoinHostPort("127.0.0.1", strconv.Itoa(port)) }

func onLoopback(addresses ...string) bool {
	for _, a := range addresses {
		host, port, err := net.SplitHostPort(a)
		if err != nil || port == "" || port == "0" {
			return false
		}
		if ip := net.ParseIP(host); ip == nil || !ip.IsLoopback() {
			return false
		}
	}
	return true
}

// checkPorts finds an address that another program holds before anything is
// started.
func (o *organization) checkPorts() error {
	for i, what := range []string{"etcd", "etcd's peer port"} {
		if err := tryPort(what, o.etcd[i]); err != nil {
			return err
		}
	}
	return o.checkNodePorts()
}

func (o *organization) checkNodePorts() error {
	for _, s := range o.servers {
		for _, a := range []struct{ what, address string }{{"SMTP", s.smtp}, {"gossip", s.gossip}, {"the admin API", s.admin}, {"metrics", s.metrics}} {
			if err := tryPort(a.what+" of "+s.name, a.address); err != nil {
				return err
			}
		}
	}
	return nil
}

func tryPort(what, address string) error {
	l, err := net.Listen("tcp", address)
	if err != nil {
		return fmt.Errorf("%s cannot listen on %s: %w; stop the other program or choose other ports with --base-port", what, address, err)
	}
	return l.Close()
}
