package layout

import (
	"fmt"
	"slices"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

func connectorKinds() []string {
	return []string{directory.KindRoutingGroupConnector, directory.KindSMTPConnector, directory.KindForeignConnector}
}

// end is one side of a connector. Its pointers lead into the object.
type end struct {
	group, opposite string // opposite is empty unless the connector leads to a routing group
	bridgeheads     *[]string
	weights         *[]*directoryv1.BridgeheadWeight
	sendAs          *[]*directoryv1.BridgeheadVirtualServer
}

// endsOf returns the sending side of a connector, and then the receiving side if it has one.
func endsOf(o *directory.Object) []end {
	if r := o.GetRoutingGroupConnector(); r != nil {
		return []end{
			{r.GetSourceGroup(), r.GetTargetGroup(), &r.LocalBridgeheads, &r.BridgeheadWeights, &r.BridgeheadVirtualServers},
			{r.GetTargetGroup(), r.GetSourceGroup(), &r.RemoteBridgeheads, &r.BridgeheadWeights, &r.BridgeheadVirtualServers},
		}
	}
	if s := o.GetSmtpConnector(); s != nil {
		return []end{{s.GetRoutingGroup(), "", &s.LocalBridgeheads, &s.BridgeheadWeights, &s.BridgeheadVirtualServers}}
	}
	if f := o.GetForeignConnector(); f != nil {
		return []end{{f.GetRoutingGroup(), "", &f.LocalBridgeheads, &f.BridgeheadWeights, &f.BridgeheadVirtualServers}}
	}
	return nil
}

// forget drops the settings of servers that are no bridgeheads any more.
func (d end) forget(servers []string) {
	*d.weights = slices.DeleteFunc(*d.weights, func(w *directoryv1.BridgeheadWeight) bool { return slices.Contains(servers, w.GetServer()) })
	*d.sendAs = slices.DeleteFunc(*d.sendAs, func(v *directoryv1.BridgeheadVirtualServer) bool { return slices.Contains(servers, v.GetServer()) })
}

// Bridgeheads chooses the servers that carry the mail of a routing group.
type Bridgeheads struct {
	Group string
	// Servers are the bridgeheads. Without any, all servers of the group are.
	Servers []string
	// Toward limits the choice to the connectors to and from that routing group, and Connector to
	// one connector of any kind. Without either, it is for all connectors between routing groups.
	Toward, Connector string
}

// SetBridgeheads makes a choice of bridgeheads, for sending and for receiving.
func (l Layout) SetBridgeheads(b Bridgeheads) (Edit, error) {
	g, err := l.Find(directory.KindRoutingGroup, b.Group)
	if err != nil {
		return Edit{}, err
	}
	group := nameOf(g)
	chosen, err := l.serversOf(group, b.Servers)
	if err != nil {
		return Edit{}, err
	}
	connectors, err := l.meantBy(b)
	if err != nil {
		return Edit{}, err
	}
	var e Edit
	found := false
	for _, o := range connectors {
		e.change(o, func(o *directory.Object) {
			for _, d := range endsOf(o) {
				if d.group == group {
					found = true
					d.choose(chosen, l.ServersIn(group))
				}
			}
		})
	}
	if !found {
		return Edit{}, fmt.Errorf("such a connector of routing group %s: %w; 'postroadctl group list' shows the connectors", group, directory.ErrNotFound)
	}
	if len(chosen) == 1 && len(l.ServersIn(group)) > 1 {
		e.notef("%s is the only bridgehead, so these connectors are down whenever that server is.", chosen[0])
	}
	return e, nil
}

// choose names the bridgeheads among all servers of the end's group.
func (d end) choose(chosen, all []string) {
	*d.bridgeheads = slices.Clone(chosen)
	others := slices.DeleteFunc(all, func(s string) bool { return slices.Contains(chosen, s) })
	weights := slices.Clone(*d.weights)
	d.forget(others)
	if len(chosen) == 0 {
		*d.weights = weights // every server is a bridgehead, but only a named one has a virtual server
	}
}

// serversOf resolves the names of servers that must be in a routing group.
func (l Layout) serversOf(group string, typed []string) (names []string, err error) {
	for _, name := range typed {
		s, err := l.Find(directory.KindServer, name)
		if err != nil {
			return nil, err
		}
		if in := s.GetServer().GetRoutingGroup(); in != group {
			return nil, fmt.Errorf("%s is in routing group %s; a bridgehead of %s must be one of its own servers", directory.KeyOf(s), in, group)
		}
		if !slices.Contains(names, nameOf(s)) {
			names = append(names, nameOf(s))
		}
	}
	return names, nil
}

// meantBy returns the connectors to which a choice may apply.
func (l Layout) meantBy(b Bridgeheads) ([]*directory.Object, error) {
	switch {
	case b.Connector != "":
		var found []*directory.Object
		for _, kind := range connectorKinds() {
			if o, err := l.Find(kind, b.Connector); err == nil {
				found = append(found, o)
			}
		}
		if len(found) > 1 {
			return nil, fmt.Errorf("several connectors are called %s; name one with its kind, such as %s", b.Connector, directory.KeyOf(found[0]))
		}
		return found, nil
	case b.Toward != "":
		found, err := l.existing(Link{From: b.Group, To: b.Toward})
		return slices.Concat(found...), err
	}
	return l.Of(directory.KindRoutingGroupConnector), nil
}

// retire takes a server out of all connectors. An empty list means all servers of the group, so it
// refuses to empty one while that would give the mail to servers that nobody has chosen.
func (l Layout) retire(e *Edit, server *directory.Object) (err error) {
	name := nameOf(server)
	group := server.GetServer().GetRoutingGroup()
	for _, o := range l {
		e.change(o, func(o *directory.Object) {
			for _, d := range endsOf(o) {
				if slices.Equal(*d.bridgeheads, []string{name}) && len(l.ServersIn(group)) > 1 {
					option := "--connector " + nameOf(o)
					if d.opposite != "" {
						option = "--toward " + d.opposite
					}
					err = fmt.Errorf("%s is the only bridgehead of %s; first choose another with 'postroadctl group bridgeheads %s SERVER %s'",
						name, directory.KeyOf(o), group, option)
				}
				*d.bridgeheads = slices.DeleteFunc(*d.bridgeheads, func(s string) bool { return s == name })
				d.forget([]string{name})
			}
		})
	}
	return err
}
