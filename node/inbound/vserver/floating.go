package vserver

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"syscall"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	nodev1 "github.com/postroad/postroad/proto/postroad/node/v1"
	"github.com/postroad/postroad/store/directory"
)

// This file lets a host listen on a floating address while another host has it. An address counts as floating only if
// several servers have a binding to it and it is in a subnet of this host, so most mistyped addresses still fail at once.
// Doctor reports the rest, because no host has them.

// FloatingAddresses lists the floating addresses of a server, which must be that of this host.
func FloatingAddresses(conf *directory.Configuration, server string) (all []*nodev1.FloatingAddress) {
	for _, ip := range boundAddresses(conf, server) {
		var servers []string
		for _, s := range conf.Servers() {
			if slices.Contains(boundAddresses(conf, s.Name), ip) {
				servers = append(servers, s.Name)
			}
		}
		if len(servers) < 2 {
			continue
		}
		if inSubnet, assigned := onHost(ip); inSubnet {
			all = append(all, &nodev1.FloatingAddress{Address: ip.String(), Assigned: assigned, Servers: servers})
		}
	}
	return all
}

// OnStandby reports whether a binding of this host's server has a floating address that the host lacks now.
func OnStandby(conf *directory.Configuration, server, binding string) bool {
	return slices.ContainsFunc(FloatingAddresses(conf, server), func(a *nodev1.FloatingAddress) bool {
		return !a.GetAssigned() && a.GetAddress() == directory.ParseBinding(binding).Addr().String()
	})
}

// boundAddresses returns the single addresses on which a server is to listen, without loopback addresses.
func boundAddresses(conf *directory.Configuration, server string) (all []netip.Addr) {
	for _, v := range conf.VirtualServersOf(server) {
		if v.Spec.GetState() == directoryv1.RunState_RUN_STATE_STOPPED {
			continue
		}
		for _, binding := range slices.Concat(v.Spec.GetBindings(), v.Spec.GetApi().GetBindings()) {
			if ip := directory.ParseBinding(binding).Addr(); ip.IsGlobalUnicast() && !slices.Contains(all, ip) {
				all = append(all, ip)
			}
		}
	}
	return all
}

func onHost(ip netip.Addr) (inSubnet, assigned bool) {
	own, _ := net.InterfaceAddrs() // Without them no address floats, and the binding reports its own error.
	for _, a := range own {
		if subnet, err := netip.ParsePrefix(a.String()); err == nil {
			inSubnet = inSubnet || subnet.Contains(ip)
			assigned = assigned || subnet.Addr() == ip
		}
	}
	return inSubnet, assigned
}

// listenAt opens the socket of a binding. On a standby host, the socket serves clients as soon as the address arrives.
func (s *Set) listenAt(binding string) (net.Listener, error) {
	l, err := s.deps.Listen(binding)
	conf := s.deps.Directory.Config()
	self, _ := conf.ServerByGUID(s.deps.Self)
	if !errors.Is(err, syscall.EADDRNOTAVAIL) || !OnStandby(conf, self.Name, binding) {
		return l, err
	}
	config := net.ListenConfig{Control: freeBind}
	config.SetMultipathTCP(false) // Older kernels lack the option for such sockets.
	return config.Listen(context.Background(), "tcp", binding)
}

// freeBind works for IPv6 sockets too.
func freeBind(_, _ string, c syscall.RawConn) error {
	var refused error
	err := c.Control(func(fd uintptr) { refused = syscall.SetsockoptInt(int(fd), syscall.SOL_IP, syscall.IP_FREEBIND, 1) })
	return cmp.Or(err, refused)
}
