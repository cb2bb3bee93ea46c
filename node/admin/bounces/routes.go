package bounces

import (
	"slices"
	"strings"

	"github.com/postroad/postroad/node/cluster/topo"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/route"
	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
	"github.com/postroad/postroad/store/directory"
)

// comparison routes mail by two configurations. It ignores link state, because an outage bounces no mail.
type comparison struct {
	before, after *directory.Configuration
	// scoped has the routing groups with a connector that other groups cannot use.
	scoped map[string]bool
	tables map[viewpoint]tables
}

// viewpoint is shared by the servers that refuse the same mail, so that a large organisation needs few routing tables.
type viewpoint struct {
	scopedGroup                         string
	wasConnectorsOnly, isConnectorsOnly bool
}

type tables struct{ before, after *route.Route }

func compare(before, after []*directory.Object) (c *comparison, err error) {
	c = &comparison{scoped: map[string]bool{}, tables: map[viewpoint]tables{}}
	for _, o := range slices.Concat(before, after) {
		if s := o.GetSmtpConnector(); s.GetScope() != 0 {
			c.scoped[s.GetRoutingGroup()] = true
		}
		if f := o.GetForeignConnector(); f.GetScope() != 0 {
			c.scoped[f.GetRoutingGroup()] = true
		}
	}
	if c.before, err = directory.NewConfiguration(0, before); err != nil {
		return nil, err
	}
	if c.after, err = directory.NewConfiguration(0, after); err != nil {
		return nil, err
	}
	for _, s := range c.before.Servers() {
		if v := c.viewpointOf(s); c.tables[v] == (tables{}) {
			c.tables[v] = tables{routesOf(c.before, s), routesOf(c.after, s)}
		}
	}
	return c, nil
}

func (c *comparison) viewpointOf(s directory.Server) viewpoint {
	was, _ := c.before.SendsAs(s.Name)
	is, _ := c.after.SendsAs(s.Name)
	v := viewpoint{wasConnectorsOnly: was.Spec.GetConnectorsOnly(), isConnectorsOnly: is.Spec.GetConnectorsOnly()}
	if group := s.Spec.GetRoutingGroup(); c.scoped[group] {
		v.scopedGroup = group
	}
	return v
}

func routesOf(conf *directory.Configuration, s directory.Server) *route.Route {
	r := route.New()
	r.Update(topo.AsConfigured(conf, mail.GUID(s.GUID)), conf)
	return r
}

func (t tables) newlyFails(dest mail.Destination, class mail.Class) bool {
	return t.after.Hop(dest, class, nil).Kind == mail.HopFail && t.before.Hop(dest, class, nil).Kind != mail.HopFail
}

// losesRoute probes each address space with each priority and just above each size limit.
func (c *comparison) losesRoute() bool {
	destinations := c.probeDestinations()
	for _, t := range c.tables {
		classes := []mail.Class{{}, {Priority: mail.PriorityLow}, {Priority: mail.PriorityHigh}}
		for _, limit := range t.after.SizeLimits() {
			classes = append(classes, mail.Class{Size: limit + 1})
		}
		for _, dest := range destinations {
			if slices.ContainsFunc(classes, func(class mail.Class) bool { return t.newlyFails(dest, class) }) {
				return true
			}
		}
	}
	return false
}

func (c *comparison) probeDestinations() []mail.Destination {
	const anyDomain = "probe.invalid"
	wildcards := strings.NewReplacer("*", anyDomain, "?", "x", "%", "x")
	all := []mail.Destination{{Place: mail.PlaceForeign, Type: "SMTP", Domain: anyDomain}}
	for _, conf := range []*directory.Configuration{c.before, c.after} {
		for _, connector := range topo.AsConfigured(conf, mail.GUID{}).Connectors {
			for _, s := range connector.AddressSpaces {
				all = append(all, mail.Destination{Place: mail.PlaceForeign, Type: s.Type, Domain: wildcards.Replace(strings.ToLower(s.Pattern))})
			}
		}
	}
	return all
}

func (c *comparison) bounces(m *queuev1.Message) bool {
	space, _, _ := strings.Cut(m.GetDestination(), " over ")
	addressType, domain, outbound := strings.Cut(space, ":")
	server, known := c.before.Server(m.GetNode())
	if !outbound || !known {
		return false
	}
	class := mail.Class{Size: m.GetSize()}
	for _, p := range []mail.Priority{mail.PriorityLow, mail.PriorityHigh} {
		if p.String() == m.GetPriority() {
			class.Priority = p
		}
	}
	if sender, err := directory.ParseSender(m.GetSender()); err == nil {
		class.Sender = mail.NewSender(slices.Concat(c.before.SenderLists().Covering(sender), c.after.SenderLists().Covering(sender)))
	}
	return c.tables[c.viewpointOf(server)].newlyFails(mail.Destination{Place: mail.PlaceForeign, Type: addressType, Domain: domain}, class)
}
