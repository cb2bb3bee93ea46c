package vserver

import (
	"net/netip"
	"slices"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	nodev1 "github.com/postroad/postroad/proto/postroad/node/v1"
	"github.com/postroad/postroad/store/directory"
)

// This file finds the node's main SMTP listener, without which the node is not ready. The relays of a pair usually share
// their settings, so a fault of any other listener must not count: keepalived would take the address from both.

// bindingState is one SMTP binding of a virtual server.
type bindingState struct {
	directory.VirtualServer
	at   netip.AddrPort
	open bool
}

// failed reports whether the binding is closed although no administrator has stopped it.
func (b bindingState) failed() bool {
	return !b.open && b.Spec.GetState() != directoryv1.RunState_RUN_STATE_STOPPED
}

// bindingStates lists the bindings of a virtual server. While it listens, they are those of the settings in effect. The
// caller holds the Set's lock.
func (s *Set) bindingStates(settings directory.VirtualServer) (all []bindingState) {
	var listeners map[string]*socket
	if v := s.running[settings.GUID]; v != nil && len(v.listeners) > 0 {
		settings = v.applied
		listeners = v.listeners
	}
	for _, binding := range directory.Bindings(settings.Spec) {
		all = append(all, bindingState{settings, directory.ParseBinding(binding), listeners[binding] != nil})
	}
	return all
}

// mainBindings returns the bindings of the main listener. Its port is 25, or else that of the server's smtpAddress, or
// else any port that takes nodes, because the address may be translated on the way.
func mainBindings(all []bindingState, smtpAddress netip.AddrPort, floating []*nodev1.FloatingAddress) []bindingState {
	// Local programs and scanners use loopback addresses, unless the whole cluster runs on one host.
	isReachable := func(b bindingState) bool { return !b.at.Addr().IsLoopback() || smtpAddress.Addr().IsLoopback() }
	isFloating := func(b bindingState) bool {
		return slices.ContainsFunc(floating, func(a *nodev1.FloatingAddress) bool { return a.GetAddress() == b.at.Addr().String() })
	}
	all = narrow(all,
		func(b bindingState) bool { return b.at.Port() == directory.PortSMTP && isReachable(b) },
		func(b bindingState) bool { return b.at.Port() == smtpAddress.Port() })
	// If nothing listens at any floating address, keepalived must move them, whichever clients they are meant for.
	servesFloating := func(b bindingState) bool { return isFloating(b) || len(floating) > 0 && !b.at.Addr().IsValid() }
	if serving := bindingsWhere(all, servesFloating); closedByFault(serving) {
		return serving
	}
	return narrow(all,
		func(b bindingState) bool { return len(b.Spec.GetClients()) == 0 },
		isFloating,
		func(b bindingState) bool { return directory.Overlap(b.at, smtpAddress) },
		isReachable,
		func(b bindingState) bool { return directory.TakesNodes(b.Spec) })
}

// narrow applies each preference in turn, unless it would leave no binding.
func narrow(all []bindingState, preferences ...func(bindingState) bool) []bindingState {
	for _, isPreferred := range preferences {
		if preferred := bindingsWhere(all, isPreferred); len(preferred) > 0 {
			all = preferred
		}
	}
	return all
}

func bindingsWhere(all []bindingState, keep func(bindingState) bool) []bindingState {
	return slices.DeleteFunc(slices.Clone(all), func(b bindingState) bool { return !keep(b) })
}

// closedByFault reports whether one of the bindings has failed and none is open.
func closedByFault(all []bindingState) bool {
	return slices.ContainsFunc(all, bindingState.failed) && !slices.ContainsFunc(all, func(b bindingState) bool { return b.open })
}

// MainListenerFailed reports whether a fault keeps the node's main SMTP listener closed. It does not wait for the Set's lock.
func (s *Set) MainListenerFailed() bool { return s.mainFailed.Load() }
