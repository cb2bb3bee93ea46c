package review

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/postroad/postroad/node/cluster/topo"
	"github.com/postroad/postroad/node/mail"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// This file makes up mail that stands for all mail: one recipient in each address space, and one sender of each kind
// that connectors tell apart.

// anyDomain is in no address space but "*".
const anyDomain = "probe.invalid"

// routingKinds are the kinds from which a routing table is built.
func routingKinds() []string {
	return []string{directory.KindOrganization, directory.KindRoutingGroup, directory.KindServer, directory.KindVirtualServer,
		directory.KindRoutingGroupConnector, directory.KindSMTPConnector, directory.KindForeignConnector, directory.KindSchedule}
}

// probeTarget stands for the recipients that are routed alike.
type probeTarget struct {
	mail.Target
	// text completes "mail to ...".
	text string
}

// outsideTargets has one target for each address space of both sides.
func (c *comparison) outsideTargets() []probeTarget {
	wildcards := strings.NewReplacer("*", anyDomain, "?", "x", "%", "x")
	targets := map[string]probeTarget{}
	add := func(addressType, pattern string) {
		domain := wildcards.Replace(strings.ToLower(pattern))
		t := probeTarget{mail.Target{Destination: mail.Destination{Place: mail.PlaceForeign, Type: addressType, Domain: domain}}, pattern}
		switch {
		case addressType != directory.TypeSMTP:
			t.text = addressType + ":" + pattern
			t.Foreign = addressType + ":" + domain
		case pattern == "*":
			t.text = "the Internet"
			fallthrough
		default:
			t.Address = mail.Address{Local: unknownLocalPart, Domain: domain}
		}
		targets[t.text] = t
	}
	add(directory.TypeSMTP, "*")
	for _, s := range []*side{c.before, c.after} {
		for _, connector := range topo.AsConfigured(s.conf, mail.GUID{}).Connectors {
			for _, space := range connector.AddressSpaces {
				add(space.Type, space.Pattern)
			}
		}
	}
	var all []probeTarget
	for _, text := range slices.Sorted(maps.Keys(targets)) {
		all = append(all, targets[text])
	}
	return all
}

// probeSender stands for the senders that one entry of a connector's senders or acceptFrom names. The zero value stands for all others.
type probeSender struct {
	entry directory.Sender
	text  string
}

// probeSenders begins with the zero value.
func (c *comparison) probeSenders() []probeSender {
	entries := map[string]directory.Sender{}
	for _, s := range []*side{c.before, c.after} {
		for _, list := range s.listedSenders {
			for _, e := range list {
				entries[e.String()] = e
			}
		}
	}
	all := []probeSender{{}}
	for _, text := range slices.Sorted(maps.Keys(entries)) {
		all = append(all, probeSender{entries[text], text})
	}
	return all
}

// listedSendersOf returns the entries of senders and acceptFrom by the name of their exit.
func listedSendersOf(objects []*directory.Object) map[string][]directory.Sender {
	lists := map[string][]directory.Sender{}
	for _, o := range objects {
		for _, text := range slices.Concat(o.GetSmtpConnector().GetSenders(), restrictionsOf(o).GetAcceptFrom()) {
			if e, err := directory.ParseSender(text); err == nil && o.GetRoutingGroupConnector() == nil {
				lists[o.GetMetadata().GetName()] = append(lists[o.GetMetadata().GetName()], e)
			}
		}
	}
	return lists
}

// restrictionsOf returns nil for an object that is no connector.
func restrictionsOf(o *directory.Object) *directoryv1.Restrictions {
	return cmp.Or(o.GetSmtpConnector().GetRestrictions(), o.GetForeignConnector().GetRestrictions(), o.GetRoutingGroupConnector().GetRestrictions())
}

// isListedBy reports whether a connector has the sender's own entry.
func (p probeSender) isListedBy(s *side, connector string) bool {
	return p.text != "" && slices.Contains(s.listedSenders[connector], p.entry)
}

// in returns what the sender lists of a side say of the sender.
func (p probeSender) in(s *side) mail.Sender {
	if p.text == "" {
		return ""
	}
	return mail.NewSender(s.conf.SenderLists().Covering(p.entry))
}

// lastingServers are the servers that both sides have.
func (c *comparison) lastingServers() (all []directory.Server) {
	for _, s := range c.after.conf.Servers() {
		if _, existed := c.before.conf.ServerByGUID(s.GUID); existed {
			all = append(all, s)
		}
	}
	return all
}
