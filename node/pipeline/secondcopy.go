package pipeline

import (
	"context"
	"slices"

	"github.com/postroad/postroad/linkstate"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/observe/pressure"
	"github.com/postroad/postroad/node/queue"
	"github.com/postroad/postroad/node/secondcopy"
	"github.com/postroad/postroad/store/directory"
)

// wireCopies makes what stands between the stages and the spool.
func (p *Pipeline) wireCopies() {
	p.Copies = secondcopy.Open(secondcopy.Config{
		Self:          p.member.guid(),
		Directory:     p.Catalog.Config,
		Spool:         p.Spool,
		Identify:      p.member.identify,
		ClientTLS:     p.member.gossipTLS,
		Dial:          p.Dial,
		Lines:         p.Lines,
		Connections:   p.Connections,
		Alive:         p.Alive,
		CutOff:        p.cutOff,
		Pressed:       func() bool { return p.pressed() >= pressure.Medium },
		Progress:      queue.Progress,
		Blocked:       queue.IsBlockedProgress,
		Adopt:         p.adopt,
		Relinquish:    func(ctx context.Context, ids []mail.ID, to string) error { return p.Queues.Relinquish(ctx, ids, to) },
		Park:          func(ctx context.Context, id mail.ID) bool { return p.Queues.Park(ctx, id) },
		Unpark:        func(id mail.ID) { p.Queues.Unpark(id) },
		GiveFailed:    p.Failed.HandOver,
		TakeFailed:    p.Failed.Inherit,
		RestoreOrders: func(record []byte) error { return p.Queues.RestoreOrders(record) },
		Saved:         p.Rollbacks.TakenOver,
		Logger:        p.Logger.Named("secondcopy"),
	})
}

// Alive reports whether link state takes a server to be up.
func (p *Pipeline) Alive(server mail.GUID) bool {
	r := p.Links.Table().Get(linkstate.GUID(server))
	return r != nil && r.Status < linkstate.Down
}

// cutOff says that this node hears neither etcd nor any other. Of two servers, nobody can tell
// which is the one that is gone.
func (p *Pipeline) cutOff() bool {
	all := p.Catalog.Config().Servers()
	return len(all) > 2 && !p.HearsDirectory() && !slices.ContainsFunc(all, func(s directory.Server) bool {
		return s.GUID != p.Self.GUID && p.Alive(s.GUID)
	})
}

func (p *Pipeline) copied(id mail.ID) bool {
	keeper, _ := p.Copies.KeeperOf(id)
	return !keeper.IsZero()
}
