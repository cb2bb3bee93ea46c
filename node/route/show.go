package route

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/postroad/postroad/node/mail"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
	"github.com/postroad/postroad/routing"
	"github.com/postroad/postroad/store/directory"
)

// Map shows the organisation as this node routes by it now, all objects by their names. state
// says what link state knows of a server, which is more than routing needs.
func (r *Route) Map(state func(server mail.GUID) string) *topologyv1.ShowResponse {
	v := r.now.Load()
	m := &topologyv1.ShowResponse{TableVersion: v.table.Version()}
	in := make(map[routing.GUID][]*topologyv1.Server)
	for i := range v.top.Servers {
		s := &v.top.Servers[i]
		d, _ := v.conf.ServerByGUID(directory.GUID(s.GUID))
		in[s.Group] = append(in[s.Group], &topologyv1.Server{
			Name: s.Name, State: state(mail.GUID(s.GUID)), Drain: drainWord(s.Drain), Refusal: s.Refusal, SmtpAddress: directory.SMTPAddress(d.Spec),
			SlowDisk: s.SlowDisk,
		})
	}
	for _, g := range v.top.Groups {
		m.Groups = append(m.Groups, &topologyv1.Group{Name: g.Name, Servers: in[g.GUID]})
	}
	for i := range v.top.Connectors {
		m.Connectors = append(m.Connectors, v.connectors(&v.top.Connectors[i])...)
	}
	return m
}

func drainWord(d routing.Drain) string {
	switch d {
	case routing.DrainSoft:
		return "soft"
	case routing.DrainHard:
		return "hard"
	}
	return ""
}

// connectors has one edge for each group that a connector leads to, or one without a target if
// the connector leads outside.
func (v *view) connectors(c *routing.Connector) []*topologyv1.Connector {
	one := &topologyv1.Connector{
		Name: c.Name, Kind: c.Kind.String(), SourceGroup: v.groupName(c.Group), Disabled: c.Disabled,
		Drain: drainWord(c.Drain), Spread: "per-server", Weight: int32(max(c.Weight, 1)), GroupScope: c.Scope == routing.ScopeGroup,
	}
	if c.Spread == routing.PerMessage {
		one.Spread = "per-message"
	}
	one.Up, one.Reason, _ = v.table.ConnectorState(c.GUID)
	if one.Up && !slices.ContainsFunc(c.Bridgeheads, func(b routing.Bridgehead) bool { return b.Up }) {
		one.Up, one.Reason = false, "flapping: used only if nothing else is left"
	}
	for _, b := range c.Bridgeheads {
		// What a dead server said of its link last is not worth much.
		if why, gone := v.down[b.Server]; gone {
			b = routing.Bridgehead{Server: b.Server, Reason: cmp.Or(why, "server is down")}
		}
		one.Bridgeheads = append(one.Bridgeheads, &topologyv1.Bridgehead{
			Server: v.serverName(b.Server), VirtualServer: v.sendsOver(c.GUID, b.Server), Up: b.Up, Reason: b.Reason, SinceUnixMs: b.SinceMS,
		})
	}
	for _, g := range c.Remote {
		one.RemoteBridgeheads = append(one.RemoteBridgeheads, v.serverName(g))
	}
	for _, as := range c.AddressSpaces {
		one.AddressSpaces = append(one.AddressSpaces, strings.ToUpper(as.Type)+":"+as.Pattern+";"+strconv.Itoa(as.Cost))
	}
	if s, ok := v.conf.SMTPConnectorByGUID(directory.GUID(c.GUID)); ok {
		one.SmartHosts, one.Senders = slices.Clone(s.Spec.GetSmartHosts()), slices.Clone(s.Spec.GetSenders())
	}
	if len(c.Targets) == 0 {
		return []*topologyv1.Connector{one}
	}
	all := make([]*topologyv1.Connector, len(c.Targets))
	for i, e := range c.Targets {
		if all[i] = one; i > 0 {
			all[i] = proto.CloneOf(one)
		}
		all[i].TargetGroup, all[i].Cost = v.groupName(e.Group), int32(e.Cost)
	}
	return all
}

// sendsOver is the virtual server that a connector names for a bridgehead; "": none.
func (v *view) sendsOver(connector, server routing.GUID) string {
	if by, named := v.conf.SendsOver(directory.GUID(connector), v.serverName(server)); named {
		return by.Name
	}
	return ""
}
