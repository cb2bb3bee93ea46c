package pipeline

import (
	"context"
	"slices"
	"time"

	"github.com/postroad/postroad/internal/pace"
	"github.com/postroad/postroad/linkstate"
	"github.com/postroad/postroad/node/mail"
)

// trial tests the link of a connector for the queues. last is the hop that has had its mail. The result is nil if the connector
// is gone, down or switched off, or waits for its schedule.
func (p *Pipeline) trial(ctx context.Context, last mail.Hop, t mail.Trial) *mail.TrialResult {
	now := time.Now()
	own, ours := p.Links.Table().Get(linkstate.GUID(p.member.guid())).Connector(linkstate.GUID(last.Connector))
	waits := slices.Contains(p.Table.Waiting(func(week *mail.Timetable) bool { return week.IsOpen(now) }), last.Connector)
	hop, inUse := p.Table.TrialHop(last.Connector, last.Server)
	if !ours || own.IsDown() || waits || !inUse {
		return nil
	}
	return new(p.Agent.Try(ctx, hop, t))
}

func (p *Pipeline) degraded(connector mail.GUID, cause mail.Degradation, reason string) {
	p.Links.SetDegraded(connector, linkstate.Degradation(cause), reason)
}

// followVerdicts tells the queues when a connector of this server goes down or up here, gets other hosts, or is degraded at another
// bridgehead.
func (p *Pipeline) followVerdicts(ctx context.Context) {
	changed := make(chan struct{}, 1)
	defer p.Links.Subscribe(func() { pace.Wake(changed) })()
	p.Table.Subscribe(func() { pace.Wake(changed) })
	hosts := map[linkstate.GUID][]string{}
	self := linkstate.GUID(p.member.guid())
	var before *linkstate.Table
	for {
		select {
		case <-ctx.Done():
			return
		case <-changed:
		}
		table := p.Links.Table()
		own := table.Get(self)
		for _, r := range table.All() {
			if old := before.Get(r.Server); old != r {
				p.noteVerdicts(old, r, own)
			}
		}
		before, hosts = table, p.noteHosts(own, hosts)
		pace.Sleep(ctx, verdictsEvery)
	}
}

// verdictsEvery bounds the work of followVerdicts while link state changes all the time.
const verdictsEvery = 100 * time.Millisecond

// noteVerdicts compares two records of one server. own is the record of this server.
func (p *Pipeline) noteVerdicts(old, r, own *linkstate.Record) {
	for _, is := range r.Connectors {
		was, _ := old.Connector(is.Connector)
		_, ours := own.Connector(is.Connector)
		connector := mail.GUID(is.Connector)
		newlyAvoided := is.Down && is.Degraded != linkstate.Sound && !was.Down
		switch {
		case r == own && is.IsDown() != was.IsDown():
			p.Queues.DropVerdict(connector)
		case r != own && ours && newlyAvoided && !is.Degraded.OfAllBridgeheads():
			if hops := p.Table.Probes(connector, mail.GUID{}); len(hops) > 0 {
				p.Queues.Warn(hops[0], mail.Degradation(is.Degraded))
			}
		}
	}
}

// noteHosts returns the smart hosts of this server's connectors, and the running remote bridgeheads of those that are degraded. A verdict
// ends if they differ from those before, because it was about other hosts.
func (p *Pipeline) noteHosts(own *linkstate.Record, before map[linkstate.GUID][]string) map[linkstate.GUID][]string {
	if own == nil {
		return nil
	}
	hosts := map[linkstate.GUID][]string{}
	for _, c := range own.Connectors {
		hops := p.Table.Probes(mail.GUID(c.Connector), mail.GUID{})
		toSmartHost := len(hops) > 0 && hops[0].Kind != mail.HopNode
		if c.Degraded == linkstate.Sound && !toSmartHost {
			continue
		}
		var names []string
		for _, hop := range hops {
			if hop.Kind != mail.HopNode {
				names = append(names, hop.Hosts...)
			} else if !p.Table.Down(hop.Server) {
				names = append(names, hop.Name)
			}
		}
		hosts[c.Connector] = slices.Sorted(slices.Values(names))
		if was, known := before[c.Connector]; known && !slices.Equal(was, hosts[c.Connector]) {
			p.Queues.SetHosts(mail.GUID(c.Connector), hosts[c.Connector])
		}
	}
	return hosts
}
