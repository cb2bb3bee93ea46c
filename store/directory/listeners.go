package directory

import (
	"slices"

	"google.golang.org/protobuf/proto"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// Listeners returns the virtual servers among objs as the servers run them. A virtual server of a routing group
// appears once for each server that it covers, with that server in its field server. All share its name and GUID.
// This function alone decides which servers those are. The result must be neither changed nor stored.
func Listeners(objs []*Object) (listeners []*Object) {
	own := map[string][]*directoryv1.VirtualServer{}
	members := map[string][]*Object{}
	for _, o := range objs {
		if v := o.GetVirtualServer(); v != nil && !OfGroup(v) {
			own[v.GetServer()] = append(own[v.GetServer()], v)
		} else if s := o.GetServer(); s != nil && !Exposed(s) {
			members[s.GetRoutingGroup()] = append(members[s.GetRoutingGroup()], o)
		}
	}
	for _, o := range objs {
		v := o.GetVirtualServer()
		if !OfGroup(v) {
			if v != nil {
				listeners = append(listeners, o)
			}
			continue
		}
		for _, server := range members[v.GetRoutingGroup()] {
			if !slices.ContainsFunc(own[KeyOf(server).Name], func(other *directoryv1.VirtualServer) bool { return Displaces(other, v) }) {
				listeners = append(listeners, listenerOn(server, o))
			}
		}
	}
	return listeners
}

// OfGroup reports whether a virtual server, as it is written, is one of a whole routing group.
func OfGroup(v *directoryv1.VirtualServer) bool {
	return v.GetServer() == "" && v.GetRoutingGroup() != ""
}

// Exposed reports whether a server is in the perimeter, where the rules for clients inside would be unsafe.
func Exposed(s *directoryv1.Server) bool { return s.GetPerimeter() || s.GetHashedRecipients() }

// Displaces reports whether a server's own virtual server takes the place of one of its routing group.
func Displaces(own, ofGroup *directoryv1.VirtualServer) bool {
	tie, ok := TieOf(own, ofGroup)
	return ok && (tie.Own == "" || slices.Equal(own.GetClients(), ofGroup.GetClients()))
}

func listenerOn(server, o *Object) *Object {
	v := proto.CloneOf(o.GetVirtualServer())
	v.Server = KeyOf(server).Name
	if hasClosed(server.GetServer()) {
		v.State = directoryv1.RunState_RUN_STATE_STOPPED
	}
	return &Object{Metadata: o.GetMetadata(), Spec: &directoryv1.Object_VirtualServer{VirtualServer: v}}
}

// placeOf is the same for the listeners of one server, and for the virtual servers of a routing group that cover none.
func placeOf(v *directoryv1.VirtualServer) Key {
	if OfGroup(v) {
		return Key{KindRoutingGroup, v.GetRoutingGroup()}
	}
	return Key{KindServer, v.GetServer()}
}

// listenersToCheck is [Listeners] with the virtual servers that cover no server yet, whose mistakes must show now.
func listenersToCheck(objs []*Object) []*Object {
	listeners := Listeners(objs)
	covering := map[Key]bool{}
	for _, o := range listeners {
		covering[KeyOf(o)] = true
	}
	for _, o := range objs {
		if o.GetVirtualServer() != nil && !covering[KeyOf(o)] {
			listeners = append(listeners, o)
		}
	}
	return listeners
}

// eachListener is [each] for the listeners.
func (c *checker) eachListener(rule func(*directoryv1.VirtualServer)) {
	for _, o := range c.listeners {
		c.at = KeyOf(o)
		rule(o.GetVirtualServer())
	}
}

func (c *checker) runsOn(virtualServer, server string) bool {
	return server != "" && slices.ContainsFunc(c.listeners, func(o *Object) bool {
		return KeyOf(o).Name == virtualServer && o.GetVirtualServer().GetServer() == server
	})
}

// place checks where a virtual server, as it is written, shall run.
func (c *checker) place(v *directoryv1.VirtualServer) {
	switch {
	case v.GetRoutingGroup() == "":
		c.references("server", KindServer, v.GetServer(), c.servers[v.GetServer()] != nil)
	case v.GetServer() != "":
		c.failf("routingGroup", "cannot be combined with server; remove server to cover the whole routing group, or remove routingGroup")
	case c.group("routingGroup", v.GetRoutingGroup()):
		c.leftOut(v)
	}
}

// leftOut warns of the servers of its routing group on which a virtual server does not run, unless that is plain to see.
func (c *checker) leftOut(v *directoryv1.VirtualServer) {
	for _, o := range c.byKind[KindServer] {
		server := KeyOf(o).Name
		if o.GetServer().GetRoutingGroup() != v.GetRoutingGroup() {
			continue
		}
		own := slices.DeleteFunc(slices.Clone(c.byKind[KindVirtualServer]), func(o *Object) bool { return o.GetVirtualServer().GetServer() != server })
		first := slices.IndexFunc(own, func(o *Object) bool { return Displaces(o.GetVirtualServer(), v) })
		switch exposed := Exposed(o.GetServer()); {
		case exposed && len(own) == 0:
			c.warnf("routingGroup", "leaves out Server/%s, which is in the perimeter and so takes no mail; give it a virtual server of its own", server)
		case !exposed && first >= 0:
			c.warnf("routingGroup", "leaves out Server/%s, whose own %s has the same binding; delete that one if the server shall follow its group",
				server, KeyOf(own[first]))
		}
	}
}

// takenPort refuses a change by which a server's own virtual server displaces a running one of its routing group, although it
// names neither that port nor any clients. Its author may not know that every virtual server listens.
func (c *checker) takenPort(own *directoryv1.VirtualServer, changes []Change) {
	server := own.GetServer()
	if server == "" || len(own.GetBindings())+len(own.GetClients()) > 0 {
		return
	}
	for _, o := range c.byKind[KindVirtualServer] {
		v := o.GetVirtualServer()
		covers := OfGroup(v) && v.GetRoutingGroup() == c.servers[server].GetRoutingGroup()
		if covers && Displaces(own, v) && c.ranOn(KeyOf(o), server, changes) {
			binding := Bindings(own)[0]
			c.failf("bindings", "is missing, so this virtual server would replace %s on port %d of Server/%s; "+
				"give it another port or a list of clients, or write `bindings: [%q]` if you mean that",
				KeyOf(o), ParseBinding(binding).Port(), server, binding)
		}
	}
}

// ranOn reports whether a virtual server ran on a server before the changes.
func (c *checker) ranOn(virtualServer Key, server string, changes []Change) bool {
	before := map[Key]*Object{}
	for _, o := range slices.Concat(c.byKind[KindServer], c.byKind[KindVirtualServer]) {
		before[KeyOf(o)] = o
	}
	for _, ch := range changes {
		before[ch.Key()] = ch.Before
	}
	return slices.ContainsFunc(Listeners(afterChanges(before, nil)), func(o *Object) bool {
		return KeyOf(o) == virtualServer && o.GetVirtualServer().GetServer() == server
	})
}

// shareServer reports whether two virtual servers, as they are written, run side by side somewhere.
func (c *checker) shareServer(a, b VirtualServer) bool {
	return placeOf(a.Spec) == placeOf(b.Spec) || c.runsOn(a.Name, b.Spec.GetServer()) || c.runsOn(b.Name, a.Spec.GetServer())
}
