package pipeline

import (
	"net/netip"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/store/directory"
)

// nameEntry sets the device and the site at which the message of an event has entered the organisation. The names are those of
// today's configuration, so nothing has to travel for them, and mail from nodes of older versions has them too.
func nameEntry(e *mail.Event, conf *directory.Configuration) {
	e.Site = siteOf(&e.Tally, conf)
	if e.Tally.Client == "" {
		return
	}
	if ip, err := netip.ParseAddr(e.Tally.Client); err == nil {
		device, _ := conf.DeviceAt(ip)
		e.Device = device.Name
	}
}

// siteOf prefers the virtual server, which a message keeps through redirects, takeovers and resends.
func siteOf(t *mail.Tally, conf *directory.Configuration) string {
	if v, found := conf.VirtualServerByGUID(t.VirtualServer); found {
		if server, found := conf.Server(v.Spec.GetServer()); found {
			return server.Spec.GetRoutingGroup()
		}
		return v.Spec.GetRoutingGroup()
	}
	group, _ := conf.GroupByGUID(t.FirstGroup)
	return group.Name
}

// refused records the refusal of a client, whose site is that of this node.
func (p *Pipeline) refused(e mail.Event) {
	e.Tally.FirstGroup = p.Catalog.Config().GroupOf(p.Self.GUID)
	p.events.record(e)
}
