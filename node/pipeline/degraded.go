package pipeline

import (
	"context"
	"slices"
	"time"

	"github.com/postroad/postroad/internal/pace"
	"github.com/postroad/postroad/linkstate"
	"github.com/postroad/postroad/node/mail"
)

// trial tests the link of a connector for the queues. One remote bridgehead that passes is enough. The result is nil if the
// connector is gone or down, or waits for its schedule.
func (p *Pipeline) trial(ctx context.Context, connector mail.GUID, t mail.Trial) (result *mail.TrialResult) {
	now := time.Now()
	own, ours := p.Links.Table().Get(linkstate.GUID(p.member.guid())).Connector(linkstate.GUID(connector))
	if !ours || own.IsDown() || slices.Contains(p.Table.Waiting(func(week *mail.Timetable) bool { return week.IsOpen(now) }), connector) {
		return nil
	}
	hops := p.Table.Probes(connector, mail.GUID{})
	results := make(chan mail.TrialResult, len(hops))
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	for _, hop := range hops[:min(len(hops), mostTrials)] {
		go func() { results <- p.Agent.Try(ctx, hop, t) }()
	}
	for range min(len(hops), mostTrials) {
		if result = new(<-results); result.Failure == nil {
			break
		}
	}
	return result
}

// mostTrials is how many remote bridgeheads a trial asks at once. Those that are known to live come first.
const mostTrials = 2

func (p *Pipeline) degraded(connector mail.GUID, cause mail.Degradation, reason string) {
	p.Links.SetDegraded(connector, linkstate.Degradation(cause), reason)
}

// followVerdicts tells the queues when a connector of this server goes down or up here, or is degraded at another bridgehead.
func (p *Pipeline) followVerdicts(ctx context.Context) {
	changed := make(chan struct{}, 1)
	defer p.Links.Subscribe(func() { pace.Wake(changed) })()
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
		before = table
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
			p.Queues.LinkDown(connector)
		case r != own && ours && newlyAvoided && is.Degraded != linkstate.Hanging:
			if hops := p.Table.Probes(connector, mail.GUID{}); len(hops) > 0 {
				p.Queues.Warn(hops[0])
			}
		}
	}
}
