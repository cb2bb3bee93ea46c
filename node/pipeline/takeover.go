package pipeline

import (
	"bytes"
	"fmt"
	"io"
	"sync"

	"github.com/postroad/postroad/internal/phrase"
	"github.com/postroad/postroad/linkstate"
	"github.com/postroad/postroad/node/border/mailrule"
	"github.com/postroad/postroad/node/cluster/topo"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/codec"
	"github.com/postroad/postroad/node/queue"
	"github.com/postroad/postroad/node/route"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/spool"
)

// adopt makes a message of this node out of the second copy of another's. The caller has the
// spool accept it and then calls announce, or discards its body. progress is of [queue.Progress],
// orders the owner's control record; both may be nil.
func (p *Pipeline) adopt(owner mail.GUID, why string, envelope, progress, orders []byte, content io.Reader) (in spool.Incoming, announce func(), err error) {
	name := p.Copies.NameOf(owner)
	e, err := codec.DecodeEnvelope(envelope)
	if err != nil {
		return in, nil, fmt.Errorf("second copy for %s: %w", name, err)
	}
	from := p.ownerOf(owner)
	was := e.ID
	from.Orders, from.KeeperCutOff = orders, !p.followsEtcd()
	var read bytes.Buffer
	p.Queues.Inherit(e, io.TeeReader(content, &read), progress, from)
	content = io.MultiReader(&read, content)
	text := string(phrase.TakenOver) + name + ": " + why
	if in, err = p.submit.Adopt(e, p.Self.Spec.GetFqdn(), text, content); err != nil {
		return in, nil, fmt.Errorf("second copy for %s: %w", name, err)
	}
	return in, func() {
		p.events.record(mail.Event{
			At: e.Received, Kind: mail.EventTakeover, Source: mail.SourceKeeper, ID: e.ID, Origin: e.Origin, MessageID: e.MessageID,
			Sender: e.From.String(), Recipients: addresses(e.Recipients), Peer: name, Size: e.Size, Detail: text, Linked: was,
			Account: e.Account, Metadata: e.Metadata, Given: e.Given, Tally: e.Tally(0),
		})
		p.Queues.Enqueue(e.ID, e)
	}, nil
}

// ownerView is what a configuration says of how another node treats its mail.
type ownerView struct {
	queue.Owner
	conf *directory.Configuration
}

func (p *Pipeline) ownerOf(server mail.GUID) queue.Owner {
	conf := p.Catalog.Config()
	v := p.owner.Load()
	if v == nil || v.conf != conf || v.Server != server {
		v = &ownerView{viewOf(conf, server, p.member.guid(), p.Rules), conf}
		p.owner.Store(v)
	}
	return v.Owner
}

func viewOf(conf *directory.Configuration, owner, self mail.GUID, own *Rules) queue.Owner {
	// With all links up: in this node's table the owner is down, and its connectors with it.
	routes := sync.OnceValue(func() *route.Route {
		r := route.New()
		from := owner
		if _, ok := conf.ServerByGUID(owner); !ok {
			from = self
		}
		r.Update(topo.Build(conf, linkstate.TableOf(nil), from, 0), conf)
		return r
	})
	o := queue.Owner{Server: owner, Keeper: self, Hop: func(d mail.Destination, c mail.Class, visited []mail.GUID) mail.Hop {
		return routes().Hop(d, c, visited)
	}}
	theirs := &Rules{node: serverName(conf, owner), config: own.config}
	for _, r := range mailrule.ReadAll(conf, own.isSelf) {
		if r.On(theirs.node) && !r.On(own.node) {
			o.Rules = append(o.Rules, theirs.forQueue(r))
		}
	}
	return o
}
