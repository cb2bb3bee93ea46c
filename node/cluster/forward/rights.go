package forward

import (
	"cmp"
	"errors"
	"net"
	"slices"
	"strconv"

	forwardv1 "github.com/postroad/postroad/proto/postroad/forward/v1"
	"github.com/postroad/postroad/store/directory"
)

const (
	admin    = forwardv1.Service_SERVICE_ADMIN
	etcd     = forwardv1.Service_SERVICE_ETCD
	issuer   = forwardv1.Service_SERVICE_ISSUER
	callback = forwardv1.Service_SERVICE_CALLBACK
	probe    = forwardv1.Service_SERVICE_SEARCH
	offer    = forwardv1.Service_SERVICE_OFFER
)

// maxHops bounds the nodes that a stream passes after its origin.
const maxHops = 8

// proof is the result of checking a host's credentials.
type proof int

const (
	unproven    proof = iota
	revoked           // The host has shown a revoked certificate.
	applicant         // The host may renew.
	tokenHolder       // The host may join. Its token may be used up, so it shares no limit with the renewals of that name.
	validNode
)

// party is a host that takes part in a request.
type party struct {
	name  string
	proof proof
}

func (p party) applies() bool { return p.proof == applicant || p.proof == tokenHolder }

// request has all facts on which the rights of a stream depend.
type request struct {
	conf    *directory.Configuration
	self    string
	members []string
	// sender is at the other end of the connection. It is also the origin if path is empty.
	sender, origin party
	path           []string
	service        forwardv1.Service
	name           string
	// hasEtcd and lostEtcd are about this node. Both are false if its etcd cannot be forwarded.
	hasEtcd, lostEtcd bool
	// embeddedEtcd says that etcd is known to be `postroad etcd`.
	embeddedEtcd bool
}

// target is a service. Its address is empty if it cannot be dialled directly.
type target struct {
	service       forwardv1.Service
	name, address string
}

var (
	errOff           = errors.New("forwarding is off; switch it on with `postroadctl patch Organization forwarding=true`")
	errUnproven      = errors.New("the caller has shown neither a node's certificate nor a valid token")
	errRevoked       = errors.New("the caller's certificate is revoked")
	errUnknownServer = errors.New("the configuration has no such Server")
	errNoForwarder   = errors.New("only a node outside the perimeter forwards connections")
	errPath          = errors.New("the path does not match the certificates")
	errHops          = errors.New("the path has a loop or too many hops")
	errApplicant     = errors.New("a host that joins or renews can reach only the issuer")
	errPerimeter     = errors.New("a host in the perimeter can reach only etcd and the issuer")
	errService       = errors.New("that service is not forwarded")
	errUnknownMember = errors.New("no member of etcd is known under that name")
	errOwnEtcd       = errors.New("only `postroad etcd` is forwarded to the perimeter; the host must reach an etcd of your own directly")
	errNoEtcd        = errors.New("this node has no contact with etcd either")
	errNotNeeded     = errors.New("this node needs no path to etcd")
	errPort          = errors.New("SMTP and etcd's peer port are never forwarded")
)

// decide returns the target of a request, or the reason for refusing it. It does no I/O.
func decide(r request) (target, error) {
	if r.service == offer && r.sender.proof == validNode {
		return target{service: offer}, r.checkOffer()
	}
	if !r.conf.Forwards() {
		return target{}, errOff
	}
	if err := r.checkRights(); err != nil {
		return target{}, err
	}
	return r.resolve()
}

// checkRights returns the first reason why the parties may not use the service, even while forwarding is on.
func (r request) checkRights() error {
	return cmp.Or(r.checkParty(r.sender), r.checkPath(), r.checkParty(r.origin), r.checkService())
}

// checkOffer is the only rule that admits a node which the configuration lacks, and that ignores the setting. Both may
// be out of date, and an offer forwards nothing for its sender.
func (r request) checkOffer() error {
	switch {
	case len(r.path) > 0:
		return errService
	case inPerimeter(r.conf, r.sender.name):
		return errNoForwarder
	case !r.lostEtcd:
		return errNotNeeded
	}
	return nil
}

func (r request) checkParty(p party) error {
	switch _, exists := r.conf.Server(p.name); {
	case p.proof == revoked:
		return errRevoked
	case p.proof == unproven:
		return errUnproven
	case p.proof == validNode && !exists:
		return errUnknownServer
	}
	return nil
}

// checkPath believes only an internal node about the origin. Such a node gains nothing by a lie, because it has all rights itself.
func (r request) checkPath() error {
	if len(r.path) == 0 {
		return nil
	}
	forwarders := r.path[1:]
	switch {
	case r.sender.proof != validNode || !internal(r.conf, r.sender.name):
		return errNoForwarder
	case len(forwarders) == 0 || forwarders[len(forwarders)-1] != r.sender.name:
		return errPath
	case r.origin.proof == validNode && r.path[0] != r.origin.name:
		return errPath
	case len(forwarders) >= maxHops || slices.Contains(forwarders, r.self):
		return errHops
	case slices.ContainsFunc(forwarders, func(name string) bool { return !internal(r.conf, name) }):
		return errNoForwarder
	}
	return nil
}

func (r request) checkService() error {
	endsHere := r.service == callback || r.service == admin && r.name == r.self
	switch {
	case r.origin.applies() && r.service != issuer:
		return errApplicant
	case r.service == admin && !internal(r.conf, r.origin.name):
		return errPerimeter
	case !endsHere && !internal(r.conf, r.self):
		return errNoForwarder
	case (r.service == etcd || r.service == probe) && !r.embeddedEtcd && !internal(r.conf, r.origin.name):
		return errOwnEtcd
	case r.service == probe && !r.hasEtcd:
		return errNoEtcd
	}
	return nil
}

// resolve takes each address from this node's own knowledge, and never from the caller.
func (r request) resolve() (target, error) {
	t := target{service: r.service, name: r.name}
	switch {
	case r.service == issuer, (r.service == callback || r.service == probe) && len(r.path) == 0:
		return target{service: r.service}, nil
	case r.service == admin:
		s, exists := r.conf.Server(r.name)
		if !exists {
			return target{}, errUnknownServer
		}
		t.address = directory.AdminAddress(s.Spec)
	case r.service != etcd:
		return target{}, errService
	case slices.Contains(r.members, r.name):
		t.address = r.name
	default:
		return target{}, errUnknownMember
	}
	if isBarred(r.conf, t.address) || r.service == admin && acceptsMailAt(r.conf, r.name, t.address) {
		return target{}, errPort
	}
	return t, nil
}

// isBarred keeps a wrong adminAddress from leading to a port that trusts the forwarder's IP address.
func isBarred(conf *directory.Configuration, address string) bool {
	_, port, _ := net.SplitHostPort(address)
	number, _ := strconv.Atoi(port)
	return slices.Contains([]int{0, directory.PortSMTP, 465, 587, 2380}, number) ||
		slices.ContainsFunc(conf.Servers(), func(s directory.Server) bool { return directory.SMTPAddress(s.Spec) == address })
}

// acceptsMailAt looks only at the server's own bindings, because another node may use the same port number for its admin API.
func acceptsMailAt(conf *directory.Configuration, server, address string) bool {
	return slices.ContainsFunc(conf.VirtualServersOf(server), func(v directory.VirtualServer) bool {
		return directory.SharedBinding([]string{address}, slices.Concat(directory.Bindings(v.Spec), v.Spec.GetApi().GetBindings())) != ""
	})
}

// internal reports whether a server exists and is outside the perimeter.
func internal(conf *directory.Configuration, server string) bool {
	s, exists := conf.Server(server)
	return exists && !directory.Exposed(s.Spec)
}

// inPerimeter reports whether a server exists and is in the perimeter.
func inPerimeter(conf *directory.Configuration, server string) bool {
	s, exists := conf.Server(server)
	return exists && directory.Exposed(s.Spec)
}

// share is the number of streams that the origin may hold on a node that has room for all.
func (r request) share(all int) int {
	switch {
	case r.origin.applies(), r.origin.proof == revoked:
		return min(4, all/2)
	case !internal(r.conf, r.origin.name):
		return min(32, all/2)
	}
	return all / 2
}

func (r request) onwardPath() []string {
	if len(r.path) == 0 {
		return []string{r.origin.name, r.self}
	}
	return append(slices.Clone(r.path), r.self)
}
