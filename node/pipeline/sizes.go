package pipeline

import (
	"context"
	"sync"
	"time"

	"github.com/postroad/postroad/internal/pace"
	"github.com/postroad/postroad/linkstate"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/outbound/sizes"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// askSizeWithin bounds one question for the size limit of a smart host. It leaves room for a slow greeting, EHLO and STARTTLS.
const askSizeWithin = 4 * mail.HostPatience

// runSizes keeps the limits current, saved and published until ctx ends.
func (p *Pipeline) runSizes(ctx context.Context) {
	var asking sync.WaitGroup
	defer asking.Wait()
	for {
		if conf := p.Table.Configuration(); conf.HasOrganization() {
			var hops []mail.Hop
			for _, e := range p.Table.Exits() {
				if e.Hop.Kind == mail.HopSmartHost && !e.Hop.Options.Joins {
					hops = append(hops, e.Hop)
				}
			}
			p.Sizes.KeepOnly(hops)
			p.publishSizes(conf, hops)
			for _, h := range hops {
				if p.asksForSize(conf, h) && p.Sizes.Due(h, time.Now()) {
					asking.Go(func() { p.askSize(ctx, h) })
				}
			}
		}
		p.Sizes.Save()
		if !pace.Doze(ctx, sizes.AskEvery/10, p.Sizes.Changed) {
			return
		}
	}
}

func (p *Pipeline) publishSizes(conf *directory.Configuration, hops []mail.Hop) {
	limits := map[mail.GUID]int64{}
	for _, h := range hops {
		limits[h.Connector] = p.Sizes.Of(h)
	}
	for _, c := range conf.SMTPConnectors() {
		if g := c.GUID; limits[g] != publishedSize(p.Links.Table().Get(linkstate.GUID(p.member.guid())), g) {
			p.Links.SetMaxSize(g, limits[g])
		}
	}
}

func publishedSize(r *linkstate.Record, connector mail.GUID) int64 {
	if r == nil || r.Status != linkstate.Alive {
		return 0
	}
	state, _ := r.Connector(linkstate.GUID(connector))
	return state.MaxSize
}

// asksForSize says whether the node calls the hosts of a hop without mail. The provider of a preset
// is asked before the first scan. Other hosts are asked only while their limit refuses mail.
func (p *Pipeline) asksForSize(conf *directory.Configuration, h mail.Hop) bool {
	if opening := conf.Opening(h.Connector); opening.Remote || opening.Week != nil {
		return false
	}
	c, _ := conf.SMTPConnectorByGUID(h.Connector)
	return c.Spec.GetPreset() != directoryv1.ConnectorPreset_CONNECTOR_PRESET_UNSPECIFIED || p.Sizes.Of(h) > 0
}

// askSize greets each host. It does not sign in, so that it cannot lock the account.
func (p *Pipeline) askSize(ctx context.Context, h mail.Hop) {
	ctx, cancel := context.WithTimeout(ctx, askSizeWithin)
	defer cancel()
	h.Options.Account = ""
	p.Agent.CheckEach(ctx, h)
}

// AnnouncedSize returns the size limit of the smart hosts at which mail over a hop leaves the
// organisation, here or on another node. It is 0 if no limit is known.
func (p *Pipeline) AnnouncedSize(h mail.Hop) (limit int64) {
	conf := p.Catalog.Config()
	connector := h.Travel
	switch h.Kind {
	case mail.HopSmartHost:
		return p.Sizes.Of(h)
	case mail.HopUnreachable:
		if c, ok := conf.SMTPConnector(h.ConnectorName); ok {
			connector = c.GUID
		}
	case mail.HopNode:
	default:
		return 0
	}
	if connector.IsZero() {
		return 0
	}
	for _, r := range p.Links.Table().All() {
		limit = max(limit, publishedSize(r, connector))
	}
	return limit
}
