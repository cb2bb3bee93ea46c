package pipeline

import (
	"context"
	"slices"
	"time"

	"github.com/postroad/postroad/internal/pace"
	"github.com/postroad/postroad/internal/phrase"
	"github.com/postroad/postroad/node/inbound/vserver"
	"github.com/postroad/postroad/node/observe/pressure"
	"github.com/postroad/postroad/store/directory"
)

const (
	// announceEvery is how often a node asks itself whether it takes mail.
	announceEvery = time.Second
	// hungDisk is how long one operation of the spool's disk may last before mail is sent
	// another way. The spool itself waits minutes before it gives the disk up.
	hungDisk = 10 * time.Second
)

// Readiness says whether the node takes new mail.
type Readiness struct {
	// Clients is why the node takes no mail from clients, and Nodes why it takes none from other nodes.
	// Each is empty if the node takes that mail. The texts travel in link state, so they are short and
	// hold no number that would change.
	Clients, Nodes string
	// Closed lists the virtual servers that refuse all clients while another one takes their mail.
	Closed []vserver.Readiness
}

// Readiness is the one answer to whether the node takes mail. Link state, /readyz, the admin API and
// the service manager all repeat it.
func (p *Pipeline) Readiness() Readiness {
	if why := p.cannotStore(); why != "" {
		return Readiness{Clients: why, Nodes: why}
	}
	servers := p.Servers.Readiness()
	r := Readiness{Nodes: p.refusesNodes(servers)}
	for _, s := range servers {
		if s.Clients != "" {
			r.Closed = append(r.Closed, s)
		}
	}
	switch {
	case len(servers) == 0:
		r.Clients = "the node has no virtual server"
	case len(r.Closed) == len(servers):
		r.Clients = r.Closed[0].Clients
		r.Closed = nil
	case p.Servers.MainListenerFailed():
		r.Clients = phrase.VirtualServerFailed
	}
	return r
}

// cannotStore says why no virtual server could take a message now, or is empty.
func (p *Pipeline) cannotStore() string {
	switch {
	case p.Spool.Err() != nil:
		return "the spool has failed"
	case p.Spool.DiskWait() >= hungDisk:
		return phrase.DiskHangs
	case p.Spool.Full():
		return pressure.Disk.Shortage()
	}
	if why := p.shortage(); why != "" {
		return why
	}
	postmaster := directory.AddressKey("postmaster@" + p.Catalog.Config().FirstDomain())
	if _, _, err := p.Catalog.Lookup(postmaster); err != nil {
		return "recipients cannot be looked up"
	}
	return ""
}

// shortage names the resource for whose lack SMTP sessions refuse all mail, or is empty.
func (p *Pipeline) shortage() string {
	if level, resource := p.Pressure.Level(); level == pressure.High {
		return resource.Shortage()
	}
	return ""
}

// refusesNodes says why the virtual servers at which other nodes deliver refuse them, or is empty. Where
// it is not certain which virtual server the nodes reach, one that works is enough.
func (p *Pipeline) refusesNodes(servers []vserver.Readiness) (why string) {
	for _, entrance := range vserver.Entrances(p.Catalog.Config(), p.Self.Name) {
		i := slices.IndexFunc(servers, func(s vserver.Readiness) bool { return s.VirtualServer == entrance.Name })
		if i < 0 || servers[i].Nodes == "" { // A virtual server is missing only for the moment in which it starts.
			return ""
		}
		why = servers[i].Nodes
	}
	return why
}

// announceReadiness tells link state and [Pipeline.Announce] whether the node takes mail, until ctx ends.
// A 4yz reply or a slow disk takes no link down, so other nodes would go on choosing this one.
func (p *Pipeline) announceReadiness(ctx context.Context) {
	pace.NowAndEvery(ctx, announceEvery, func() {
		p.Links.SetSlowDisk(p.Spool.DiskSlow())
		r := p.Readiness()
		p.Links.SetRefusal(r.Nodes)
		if p.Announce != nil {
			p.Announce(r)
		}
	})
}
