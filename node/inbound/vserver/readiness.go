package vserver

import (
	"github.com/postroad/postroad/internal/phrase"
	"github.com/postroad/postroad/store/directory"
)

// This file tells the node's readiness check whether each virtual server would take mail now. It must agree with the
// entries in order.go that refuse all mail alike. "Nodes" are the other servers of the cluster, and "clients" are all
// other senders.

// Readiness says whether a virtual server takes any mail at all, whatever the message is.
type Readiness struct {
	VirtualServer string
	// Clients is why the virtual server refuses all clients, and Nodes why it refuses the other nodes.
	// Each is empty if it takes their mail.
	Clients, Nodes string
}

// listenState is a virtual server as a new connection would find it.
type listenState struct {
	name string
	// stopped is true if an administrator has stopped the virtual server.
	stopped bool
	// listening is nil if the virtual server has no open socket.
	listening *virtual
	// faultySetting is the setting that keeps it from listening, or empty.
	faultySetting string
	// nodePortFailed is true if it cannot listen at the server's smtpAddress. Its other bindings may work.
	nodePortFailed bool
}

// publishListenStates records which virtual servers listen. The caller holds the Set's lock. Readiness reads the record
// without that lock, which is held while files are read from a disk that may hang.
func (s *Set) publishListenStates(all []directory.VirtualServer) {
	conf := s.deps.Directory.Config()
	self, _ := conf.ServerByGUID(s.deps.Self)
	smtpAddress := directory.NodeBinding(self.Spec)
	var bindings []bindingState
	gates := make([]listenState, len(all))
	for i, settings := range all {
		gates[i] = listenState{name: settings.Name, stopped: s.status[settings.Name].State == StateStopped}
		switch v := s.running[settings.GUID]; {
		case v != nil && len(v.listeners) > 0:
			gates[i].listening = v
		case gates[i].stopped:
		case v == nil || v.outdated.Load():
			gates[i].faultySetting = "tls"
		default:
			gates[i].faultySetting = "bindings"
		}
		own := s.bindingStates(settings)
		gates[i].nodePortFailed = closedByFault(bindingsWhere(own, func(b bindingState) bool { return directory.Overlap(b.at, smtpAddress) }))
		bindings = append(bindings, own...)
	}
	s.mainFailed.Store(len(s.faults) > 0 && closedByFault(mainBindings(bindings, smtpAddress, FloatingAddresses(conf, self.Name))))
	s.listenStates.Store(&gates)
}

// Readiness returns an entry for each virtual server of the node, or nil before the first update. It reads the same
// rules and dependencies by which sessions refuse. It leaves out the spool and back pressure, which the caller knows
// itself.
func (s *Set) Readiness() []Readiness {
	gates := s.listenStates.Load()
	if gates == nil {
		return nil
	}
	all := make([]Readiness, len(*gates))
	for i, g := range *gates {
		why := s.refusesAll(g)
		all[i] = Readiness{VirtualServer: g.name, Clients: why, Nodes: why}
		if g.nodePortFailed {
			all[i].Nodes = phrase.VirtualServerFailed
		}
		if s.deps.isDrained() {
			all[i].Clients = "the node is drained"
		}
	}
	return all
}

// faultySetting returns the setting that keeps a virtual server from listening, or "".
func (s *Set) faultySetting(name string) string {
	if gates := s.listenStates.Load(); gates != nil {
		for _, g := range *gates {
			if g.name == name {
				return g.faultySetting
			}
		}
	}
	return ""
}

// refusesAll returns why a virtual server refuses both clients and nodes, or "" if it does not.
func (s *Set) refusesAll(g listenState) string {
	switch {
	case g.listening == nil && g.stopped:
		return phrase.VirtualServerStopped
	case g.listening == nil:
		return phrase.VirtualServerFailed
	}
	r := g.listening.rules.Load()
	switch {
	case !s.deps.Directory.Config().HasOrganization():
		return "the configuration is missing"
	case r.paused:
		return phrase.VirtualServerPaused
	case s.deps.HasKeeper != nil && !s.deps.HasKeeper(r.guid):
		return phrase.NoSecondCopy
	}
	return ""
}
