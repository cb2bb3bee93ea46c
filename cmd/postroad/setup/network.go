package setup

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/postroad/postroad/node/admin/doctor"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// The ports of a host with the default settings.
const (
	portSMTP       = "25"
	portSubmission = "587"
	portLinkState  = "691"
	portAdmin      = "6910"
	portMetrics    = "9691"
	portEtcd       = "2379"
	portEtcdPeers  = "2380"
)

func nodePorts() []string { return []string{portSMTP, portLinkState, portAdmin, portMetrics} }

// firstPorts are the ports of a first host, apart from those of its virtual servers.
func firstPorts() []string {
	return []string{portLinkState, portAdmin, portMetrics, portEtcd, portEtcdPeers}
}

// listenerPorts returns the ports on which the virtual servers of a server listen.
func listenerPorts(objs []*directoryv1.Object, server string) (ports []string) {
	for _, o := range directory.Listeners(objs) {
		v := o.GetVirtualServer()
		if v.GetServer() != server {
			continue
		}
		for _, binding := range directory.Bindings(v) {
			if _, port, err := net.SplitHostPort(binding); err == nil && !slices.Contains(ports, port) {
				ports = append(ports, port)
			}
		}
	}
	return ports
}

func memberPorts() []string { return []string{portEtcd, portEtcdPeers} }

// checkPorts refuses a host on which another program has a port that the services need.
func checkPorts(ports []string) error {
	var errs []error
	for _, port := range ports {
		l, err := net.Listen("tcp", ":"+port)
		switch {
		case err == nil:
			_ = l.Close()
		case errors.Is(err, fs.ErrPermission):
			return fmt.Errorf("this user may not listen on port %s; run the command as root, or set the sysctl net.ipv4.ip_unprivileged_port_start to 25", port)
		case errors.Is(err, syscall.EADDRINUSE) && (port == portSMTP || port == portSubmission):
			errs = append(errs, fmt.Errorf("port %s is in use, probably by another mail server; 'ss -ltnp sport = :%[1]s' names it. "+
				"Stop it, for example with 'systemctl disable --now postfix' or 'systemctl disable --now exim4'", port))
		case errors.Is(err, syscall.EADDRINUSE):
			errs = append(errs, fmt.Errorf("port %s is in use; stop the program that 'ss -ltnp sport = :%[1]s' names", port))
		default:
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}

func lookup(ctx context.Context, name string) ([]netip.Addr, error) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	found, err := net.DefaultResolver.LookupNetIP(ctx, "ip", name)
	for i := range found {
		found[i] = found[i].Unmap()
	}
	return found, err
}

func resolves(ctx context.Context, name string) error {
	_, err := lookup(ctx, name)
	return err
}

// ownAddresses are the addresses of the host's interfaces.
func ownAddresses() (all []netip.Addr) {
	of, _ := net.InterfaceAddrs() // without them, the records get a placeholder
	for _, a := range of {
		if network, err := netip.ParsePrefix(a.String()); err == nil && network.Addr().IsGlobalUnicast() {
			all = append(all, network.Addr())
		}
	}
	return all
}

// ownAddress is the likeliest address of this host; "" if it has none.
func ownAddress() string { return likeliest(ownAddresses(), routedAddress()) }

// likeliest prefers IPv4, then a public address, and then the address of the default route.
func likeliest(all []netip.Addr, routed netip.Addr) string {
	if len(all) == 0 {
		return ""
	}
	rank := func(at netip.Addr) (r int) {
		if !at.Is4() {
			r += 4
		}
		if doctor.Private(at) {
			r += 2
		}
		if at != routed {
			r++
		}
		return r
	}
	return slices.MinFunc(all, func(a, b netip.Addr) int { return rank(a) - rank(b) }).String()
}

// routedAddress is the source address of the default route for IPv4, and is invalid without such a route.
// Connecting a UDP socket makes the kernel choose the route, and sends nothing.
func routedAddress() netip.Addr {
	c, err := net.Dial("udp4", "198.51.100.254:9") // an address for documentation, which no real network has a route of its own for
	if err != nil {
		return netip.Addr{}
	}
	defer c.Close()
	at, _ := netip.ParseAddrPort(c.LocalAddr().String())
	return at.Addr()
}

// checkNames refuses names that do not resolve, and an address that is not this host's.
func (a Answers) checkNames(ctx context.Context, inImage bool) error {
	if a.Address != "" {
		// etcd listens on this very address.
		l, err := net.Listen("tcp", net.JoinHostPort(a.Address, "0"))
		if err != nil {
			return fmt.Errorf("--address %s: no interface of this host has that address; "+
				"behind NAT, give the host's inside address, or put %s into DNS and leave the flag out", a.Address, a.Hostname)
		}
		_ = l.Close()
	} else if !inImage { // a container reaches itself without DNS
		if err := a.checkLeadsHere(ctx); err != nil {
			return err
		}
	}
	if host, _, ok := splitSmartHost(a.SmartHost); ok {
		if err := resolves(ctx, host); err != nil {
			return fmt.Errorf("--smart-host %s: the name does not resolve (%w); correct it, add it to DNS or /etc/hosts, or give an IP address", host, err)
		}
	}
	return nil
}

func (a Answers) checkLeadsHere(ctx context.Context) error {
	found, err := lookup(ctx, a.Hostname)
	if err != nil {
		return fmt.Errorf(
			"--hostname %s: the name does not resolve (%w); correct it, add it to DNS or /etc/hosts, or give the host's IP address with --address",
			a.Hostname, err)
	}
	if !leadsHere(ctx, found) {
		return fmt.Errorf("--hostname %s: the name resolves to %s, and this host cannot reach itself there; correct the name, "+
			"add the line '127.0.1.1 %[1]s' to /etc/hosts, or give the host's IP address with --address", a.Hostname, found[0])
	}
	return nil
}

// leadsHere says whether the node will find its own member of etcd at one of the addresses. The
// public address of a host behind NAT may lead back to it, which only a connection can show.
func leadsHere(ctx context.Context, addresses []netip.Addr) bool {
	own := ownAddresses()
	if slices.ContainsFunc(addresses, func(at netip.Addr) bool { return !at.IsGlobalUnicast() || slices.Contains(own, at) }) {
		return true
	}
	l, err := net.Listen("tcp", ":"+portEtcd)
	if err != nil {
		return true // checkPorts reports that
	}
	defer l.Close()
	const within = 3 * time.Second
	return slices.ContainsFunc(addresses, func(at netip.Addr) bool {
		out, err := (&net.Dialer{Timeout: within}).DialContext(ctx, "tcp", net.JoinHostPort(at.String(), portEtcd))
		if err != nil {
			return false
		}
		defer out.Close()
		_ = l.(*net.TCPListener).SetDeadline(time.Now().Add(within))
		in, err := l.Accept()
		if err == nil {
			_ = in.Close()
		}
		return err == nil
	})
}

// warnOfGateways says at each start what doctor finds later, because init does not always run doctor.
func (f *founder) warnOfGateways(a Answers, gateways []netip.Addr) {
	networks, _ := directory.SplitNetworks(a.RelayNetworks) // a faulty flag is reported where it is applied
	for _, gateway := range gateways {
		holds := func(text string) bool {
			network, err := directory.ParseNetwork(text)
			return err == nil && network.Contains(gateway)
		}
		if slices.ContainsFunc(networks, holds) {
			finding := doctor.GatewayRelays("--relay-networks", gateway)
			fmt.Fprintf(f.Log, "\nWARNING: %s: %s\nWARNING: %s\n\n", finding.Object, finding.Text, finding.Cure)
		}
	}
}

// explainLoopback adds the cause to a failed connection whose name has led back to this host.
func explainLoopback(err error, address string) error {
	host, _, _ := net.SplitHostPort(address)
	if dial, ok := errors.AsType[*net.OpError](err); ok && host != "localhost" && net.ParseIP(host) == nil {
		if to, ok := dial.Addr.(*net.TCPAddr); ok && to.IP.IsLoopback() {
			return fmt.Errorf(
				"%s leads to %s, which is this host itself. A name server such as dnsmasq gives that answer if the name is on that line of its own "+
					"/etc/hosts; put the real address there, or into /etc/hosts of this host, and run the same command again", host, to.IP)
		}
	}
	return err
}

// splitSmartHost reads HOST, HOST:PORT and Postfix's forms with brackets.
func splitSmartHost(s string) (host string, port uint64, ok bool) {
	host, number, err := net.SplitHostPort(s)
	if err != nil {
		host = strings.TrimSuffix(strings.TrimPrefix(s, "["), "]")
		number = portSMTP
	}
	if port, err = strconv.ParseUint(number, 10, 16); err != nil || port == 0 {
		return "", 0, false
	}
	if at, err := netip.ParseAddr(host); err == nil {
		return at.String(), port, at.Zone() == ""
	}
	host, ok = hostName(host)
	return host, port, ok
}
