package pipeline

import (
	"net/netip"

	"github.com/postroad/postroad/linkstate"
	"github.com/postroad/postroad/node/border/milter"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/outbound/local"
)

// SendsAs gives the name that this node says in EHLO over a hop, and the addresses that it is
// told to connect from.
func (p *Pipeline) SendsAs(h mail.Hop) (hello string, sources []netip.Addr) {
	s := p.settings(h)
	return s.Hostname, s.Sources
}

// FailedLast says whether the node's last connection to the smart hosts of a hop has failed. A link
// that stays down because it flaps does not count, since a working host does not bring it back.
func (p *Pipeline) FailedLast(h mail.Hop) bool {
	own := p.Links.Table().Get(linkstate.GUID(p.member.guid()))
	if state, _ := own.Connector(linkstate.GUID(h.Connector)); state.IsDown() {
		return state.SuppressedUntil == 0
	}
	failed, _ := p.Queues.LastConnection(h.Connector)
	return failed
}

// ProbeDown probes now the selected SMTP connectors that are down or degraded at this node, and names them.
// Their mail has another next hop or none, so a retry of its queues alone would not move it.
func (p *Pipeline) ProbeDown(selected func(connector string) bool, dryRun bool) (names []string) {
	own := p.Links.Table().Get(linkstate.GUID(p.member.guid()))
	for _, c := range p.Catalog.Config().SMTPConnectors() {
		if state, _ := own.Connector(linkstate.GUID(c.GUID)); state.Down && selected(c.Name) {
			names = append(names, c.Name)
			switch {
			case dryRun:
			case state.IsDown():
				p.Links.LookAtLink(c.GUID)
			default:
				p.Queues.Hurry(c.GUID)
			}
		}
	}
	return names
}

// Milters gives the filters of this server, a virtual server or a connector, in the order of its list.
func (p *Pipeline) Milters(owner mail.GUID) []*milter.Filter { return p.milters.Set.Of(owner) }

// MaildirRoot is the folder in which this node keeps its maildirs.
func (p *Pipeline) MaildirRoot() string { return local.MaildirRoot(p.Self, p.Data) }
