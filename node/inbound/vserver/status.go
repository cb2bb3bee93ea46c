package vserver

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/postroad/postroad/node/border/milter"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// This file keeps the state of each virtual server of a node, for `postroadctl status` and the metrics. The unexported
// methods of Set need its lock.

// These are the states of a virtual server.
const (
	StateRunning = "running"
	StatePaused  = "paused"
	StateStopped = "stopped"
	// StateDegraded means that it listens, but that a part does not work or that its old settings still apply.
	StateDegraded = "degraded"
	// StateFailed means that it should run, but has no SMTP socket.
	StateFailed = "failed"
)

// Status describes how a configured virtual server is doing on this node.
type Status struct {
	Name  string
	State string
	// Reason says why the virtual server is degraded or has failed, and is empty otherwise.
	Reason string
	// Since is when the state or the reason last changed.
	Since time.Time

	// Addresses has each "address:port" in use, with "https://" before those of the mail API.
	Addresses   []string
	Connections int
}

// Status lists the virtual servers of this node in the order of their names, including the stopped ones.
func (s *Set) Status() []Status {
	s.mu.Lock()
	defer s.mu.Unlock()
	list := make([]Status, 0, len(s.status))
	for _, st := range s.status {
		list = append(list, st.withMilters(s.deps.Milters))
	}
	slices.SortFunc(list, func(a, b Status) int { return cmp.Compare(a.Name, b.Name) })
	for i := range list {
		s.addUsage(&list[i])
	}
	return list
}

// addUsage fills in the addresses and the open connections of a virtual server. The connections that are still
// finishing after it was stopped count too.
func (s *Set) addUsage(st *Status) {
	for _, v := range s.running {
		if v.name != st.Name {
			continue
		}
		for binding, sock := range v.listeners {
			st.Addresses = append(st.Addresses, sock.addressOf(binding).String())
		}
		for _, l := range v.api {
			st.Addresses = append(st.Addresses, "https://"+l.Addr().String())
		}
		slices.Sort(st.Addresses)
		st.Connections = v.engine.Connections()
	}
	for _, v := range s.leaving {
		if v.name == st.Name {
			st.Connections += v.engine.Connections()
		}
	}
}

// updateStatus recomputes the state of each virtual server in all, and forgets those that are no longer configured. It
// also publishes the record that Readiness reads.
func (s *Set) updateStatus(all []directory.VirtualServer) {
	for name := range s.status {
		if !slices.ContainsFunc(all, func(settings directory.VirtualServer) bool { return settings.Name == name }) {
			delete(s.status, name)
		}
	}
	for _, settings := range all {
		state, reason := s.stateOf(settings)
		old := s.status[settings.Name]
		switch {
		case old == nil:
			s.status[settings.Name] = &Status{Name: settings.Name, State: state, Reason: reason, Since: time.Now()}
		case old.State != state || old.Reason != reason:
			*old = Status{Name: settings.Name, State: state, Reason: reason, Since: time.Now()}
		}
	}
	s.publishListenStates(all)
}

// refreshStatus calls updateStatus for the present configuration, after a fault has appeared or gone.
func (s *Set) refreshStatus() {
	conf := s.deps.Directory.Config()
	self, _ := conf.ServerByGUID(s.deps.Self)
	s.updateStatus(conf.VirtualServersOf(self.Name))
}

// stateOf returns the state of a virtual server, and the texts of its faults as the reason.
func (s *Set) stateOf(settings directory.VirtualServer) (state, reason string) {
	if settings.Spec.GetState() == directoryv1.RunState_RUN_STATE_STOPPED {
		return StateStopped, ""
	}
	var reasons []string
	for _, f := range s.faults {
		if f.VirtualServer == settings.Name {
			reasons = append(reasons, strings.TrimPrefix(f.Error(), "virtual server "+settings.Name+": "))
		}
	}
	v := s.running[settings.GUID]
	if v != nil {
		for _, err := range []error{v.certFault, v.logFault, v.writeFault()} {
			if err != nil {
				reasons = append(reasons, err.Error())
			}
		}
	}
	reason = strings.Join(reasons, "; ")
	switch {
	case v == nil || len(v.listeners) == 0:
		return StateFailed, reason
	case reason != "":
		return StateDegraded, reason
	case settings.Spec.GetState() == directoryv1.RunState_RUN_STATE_PAUSED:
		return StatePaused, ""
	}
	return StateRunning, ""
}

// withMilters returns the status as degraded, with the reasons, if the virtual server is running and one of its milters
// fails.
func (st Status) withMilters(set *milter.Set) Status {
	reasons, since := set.Faults(st.Name)
	isRunning := st.State == StateRunning || st.State == StateDegraded
	if len(reasons) == 0 || !isRunning {
		return st
	}
	if st.Reason != "" {
		reasons = slices.Insert(reasons, 0, st.Reason)
	}
	st.State = StateDegraded
	st.Reason = strings.Join(reasons, "; ")
	st.Since = since
	return st
}
