package layout

import (
	"cmp"
	"net"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// inboundOf returns the virtual server to which other nodes deliver, or nil.
func (l Layout) inboundOf(server *directory.Object) *directory.Object {
	host, port, _ := net.SplitHostPort(directory.SMTPAddress(server.GetServer()))
	var onPort *directory.Object
	for _, o := range l.listenersOf(nameOf(server)) {
		v := o.GetVirtualServer()
		for _, b := range directory.Bindings(v) {
			h, p, _ := net.SplitHostPort(b)
			switch {
			case p != port || v.GetPreset() != directoryv1.Preset_PRESET_UNSPECIFIED || len(v.GetClients()) > 0:
			case h == host || h == "":
				return o
			case !net.ParseIP(h).IsLoopback():
				onPort = cmp.Or(onPort, o)
			}
		}
	}
	return onPort
}

func isSubmission(v *directoryv1.VirtualServer) bool {
	return v.GetPreset() == directoryv1.Preset_PRESET_SUBMISSION || v.GetPreset() == directoryv1.Preset_PRESET_SUBMISSIONS
}

// listenersOf returns the virtual servers that a server runs, including those of its routing group. They cannot be stored.
func (l Layout) listenersOf(server string) []*directory.Object {
	all := directory.Listeners(slices.Concat(l.Of(directory.KindServer), l.Of(directory.KindVirtualServer)))
	return slices.DeleteFunc(all, func(o *directory.Object) bool { return o.GetVirtualServer().GetServer() != server })
}

// isShared reports whether a listener is one of a whole routing group.
func isShared(listener *directory.Object) bool {
	return listener.GetVirtualServer().GetRoutingGroup() != ""
}

// giveVirtualServers makes a new server, which e has already, listen. chosen says that the administrator has named the model.
func (l Layout) giveVirtualServers(e *Edit, model, server *directory.Object, chosen bool) {
	after := l.After(*e)
	shared := after.listenersOf(nameOf(server))
	if after.inboundOf(server) == nil || chosen && !isShared(l.inboundOf(model)) {
		l.copyVirtualServers(e, model, server)
	} else {
		for _, o := range l.virtualServersOf(nameOf(model)) {
			e.notef("%s is not copied.", directory.KeyOf(o))
		}
	}
	for _, o := range l.After(*e).listenersOf(nameOf(server)) {
		if slices.Contains(namesOf(shared), nameOf(o)) {
			e.notef("%s runs %s, as the other servers of its routing group do.", nameOf(server), directory.KeyOf(o))
			noteNeeds(e, nameOf(o), o.GetVirtualServer())
		}
	}
	for _, o := range l.Of(directory.KindMailRule) {
		if slices.Contains(o.GetMailRule().GetServers(), nameOf(model)) {
			e.notef("%s applies on %s, but not on %s.", directory.KeyOf(o), nameOf(model), nameOf(server))
		}
	}
}

// placeCopy returns the name of a listener's copy, and where it runs. The first server of a routing
// group gets the copy of another group's virtual server for its whole group, so that the next one needs none.
func (l Layout) placeCopy(e Edit, from, model, server *directory.Object) (name string, place *directoryv1.VirtualServer) {
	s := server.GetServer()
	host, _, _ := net.SplitHostPort(directory.SMTPAddress(s))
	first := len(l.ServersIn(s.GetRoutingGroup())) == 0
	place = &directoryv1.VirtualServer{Server: nameOf(server)}
	if isShared(from) && first && !directory.Exposed(s) && !net.ParseIP(host).IsLoopback() {
		place = &directoryv1.VirtualServer{RoutingGroup: s.GetRoutingGroup()}
	}
	purpose := strings.TrimPrefix(nameOf(from), cmp.Or(from.GetVirtualServer().GetRoutingGroup(), nameOf(model))+"-")
	return l.After(e).freeName(cmp.Or(place.RoutingGroup, place.Server)+"-"+purpose, directory.KindVirtualServer), place
}

// copyVirtualServers gives a new server the model's virtual server for other nodes and those for
// submission. The model's other virtual servers have a purpose that only their author knows.
func (l Layout) copyVirtualServers(e *Edit, model, server *directory.Object) {
	shared := namesOf(l.After(*e).listenersOf(nameOf(server)))
	host, port, _ := net.SplitHostPort(directory.SMTPAddress(server.GetServer()))
	if !net.ParseIP(host).IsLoopback() {
		host = "" // the address by which others reach a host need not be one of its own
	}
	inbound := cmp.Or(l.inboundOf(model), &directory.Object{Metadata: metadata(directory.KindVirtualServer, "smtp")})
	add := func(from *directory.Object, ports []string) *directoryv1.VirtualServer {
		name, place := l.placeCopy(*e, from, model, server)
		v := portable(e, name, from.GetVirtualServer(), server.GetServer())
		v.Server, v.RoutingGroup = place.Server, place.RoutingGroup
		var bindings []string
		for _, p := range ports {
			bindings = append(bindings, net.JoinHostPort(host, p))
		}
		if !slices.Equal(bindings, directory.Bindings(v)) {
			v.Bindings = bindings
		}
		e.Put = append(e.Put,
			&directory.Object{Metadata: metadata(directory.KindVirtualServer, name), Spec: &directoryv1.Object_VirtualServer{VirtualServer: v}})
		return v
	}
	e.notef("The virtual servers have the settings of those on %s.", nameOf(model))
	first := add(l.withSending(model, inbound), []string{port})
	if !directory.Exposed(server.GetServer()) {
		l.extendDevices(e, nameOf(inbound), nameOf(e.Put[len(e.Put)-1]))
	}
	used := []string{port}
	for _, o := range l.listenersOf(nameOf(model)) {
		v := o.GetVirtualServer()
		ports := slices.DeleteFunc(portsOf(v, host != ""), func(p string) bool { return slices.Contains(used, p) })
		switch {
		case nameOf(o) == nameOf(inbound) || slices.Contains(shared, nameOf(o)):
		case isSubmission(v) && len(ports) > 0 && !directory.Exposed(server.GetServer()) && v.GetState() != directoryv1.RunState_RUN_STATE_STOPPED:
			add(o, ports)
			used = append(used, ports...)
			first.DefaultSender = true
		default:
			e.notef("%s is not copied.", directory.KeyOf(o))
		}
	}
}

// portsOf lists the ports of a virtual server. Those on a loopback address count only on request,
// because a copy would open them to the network.
func portsOf(v *directoryv1.VirtualServer, loopback bool) (ports []string) {
	for _, b := range directory.Bindings(v) {
		if h, p, _ := net.SplitHostPort(b); !slices.Contains(ports, p) && (loopback || !net.ParseIP(h).IsLoopback()) {
			ports = append(ports, p)
		}
	}
	return ports
}

// senderOf returns the virtual server that a server sends as, or the zero value.
func (l Layout) senderOf(server string) (sender directory.VirtualServer) {
	if conf, err := directory.NewConfiguration(0, l.listenersOf(server)); err == nil {
		sender, _ = conf.SendsAs(server)
	}
	return sender
}

// withSending returns a virtual server with the settings by which its server sends mail, which
// may be those of another virtual server.
func (l Layout) withSending(server, o *directory.Object) *directory.Object {
	sender := l.senderOf(nameOf(server))
	if sender.Spec == nil || o.GetVirtualServer() == nil {
		return o
	}
	o = proto.CloneOf(o)
	v := o.GetVirtualServer()
	s := sender.Spec
	v.Outbound = s.GetOutbound()
	v.Retry = s.GetRetry()
	v.SmartHost = s.GetSmartHost()
	v.ConnectorsOnly = s.GetConnectorsOnly()
	return o
}

// portable copies a virtual server without the names, addresses and certificates of its host. A
// protection that needs something on the host is kept, so that the copy fails safely without it.
func portable(e *Edit, name string, from *directoryv1.VirtualServer, to *directoryv1.Server) *directoryv1.VirtualServer {
	if from == nil {
		return &directoryv1.VirtualServer{}
	}
	v := proto.CloneOf(from)
	v.Bindings = nil
	v.Fqdn = ""
	v.DefaultSender = false
	v.State = directoryv1.RunState_RUN_STATE_UNSPECIFIED
	if v.Api != nil {
		v.Api = nil
		e.notef("%s takes no mail by HTTP until you write its api.bindings.", name)
	}
	if v.Filtering != nil {
		v.Filtering.UnfilteredBindings = nil
	}
	if v.Outbound != nil {
		v.Outbound.SourceAddresses = nil
		v.Outbound.HeloName = ""
	}
	if t := v.GetTls(); t != nil {
		if v.Tls = (&directoryv1.ServerTLS{Required: t.GetRequired(), Implicit: t.GetImplicit()}); !proto.Equal(t, v.Tls) {
			e.notef("%s shows the node's internal certificate until you give it a public one under tls.", name)
		}
		if proto.Size(v.Tls) == 0 {
			v.Tls = nil
		}
	}
	r := v.GetRelay()
	switch clients := strings.Join(slices.Concat(r.GetNetworks(), r.GetDomains()), ", "); {
	case r.GetForce() || r.GetAllExcept():
		v.Relay = &directoryv1.RelayPolicy{AuthenticatedMayNot: r.GetAuthenticatedMayNot()}
		e.notef("%s does not relay for clients without a password, because the original may be an open relay.", name)
	case clients != "" && directory.Exposed(to):
		v.Relay = &directoryv1.RelayPolicy{AuthenticatedMayNot: r.GetAuthenticatedMayNot(), Only: r.GetOnly()}
		e.notef("%s does not relay for %s, because NAT or a load balancer could give Internet clients such an address.", name, clients)
	case clients != "":
		e.notef("%s relays for %s.", name, clients)
	}
	noteNeeds(e, name, v)
	return v
}

// noteNeeds names the folders and services that a virtual server expects on its host. Its files are among the server's [Needs].
func noteNeeds(e *Edit, name string, v *directoryv1.VirtualServer) {
	needs := []string{v.GetAuthentication().GetDovecotSocket(), v.GetBadmailDirectory(), v.GetProtocolLog().GetDirectory()}
	for _, m := range v.GetMilters() {
		needs = append(needs, "the milter at "+m.GetAddress())
	}
	if needs = slices.DeleteFunc(needs, func(s string) bool { return s == "" }); len(needs) > 0 {
		e.notef("%s needs %s on the new host.", name, strings.Join(needs, " and "))
	}
}
