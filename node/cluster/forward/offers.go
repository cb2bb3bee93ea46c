package forward

import (
	"context"
	"time"

	"github.com/postroad/postroad/store/directory"
)

// offersEvery is how often a node looks for neighbours that need an offer. It waits for a second look, because most of them are only restarting.
const offersEvery = 5 * time.Second

// reviewOffers calls the neighbours that may have an outdated configuration: those that share no link state with this node,
// have lost etcd, or take forwarding to be off. Such a neighbour may not know any node that it can reach. mu is held.
func (f *Forwarder) reviewOffers(conf *directory.Configuration, now time.Time) {
	if now.Before(f.offersDue) {
		return
	}
	f.offersDue = now.Add(offersEvery)
	astray := map[string]bool{}
	helps := conf.Forwards() && internal(conf, f.cfg.Self) && f.links != nil && f.etcd != nil && f.etcd.Connected()
	if helps {
		for _, name := range f.graphOf(conf).neighbours {
			astray[name] = f.peer(name).lacksEtcd || !f.connected(conf, name) || !f.offers(conf, name)
		}
	}
	for name, p := range f.peers {
		before := p.astray
		p.astray = astray[name]
		f.setOffering(name, before && p.astray)
	}
}

// setOffering starts or stops the offers to a neighbour. mu is held.
func (f *Forwarder) setOffering(name string, wanted bool) {
	switch p := f.peer(name); {
	case wanted && p.stopOffering == nil:
		ctx, cancel := context.WithCancel(f.ctx)
		p.stopOffering = cancel
		go f.keepCalling(ctx, name, offer)
	case !wanted && p.stopOffering != nil:
		p.stopOffering()
		p.stopOffering = nil
	}
}
