package node

import (
	"time"

	"github.com/postroad/postroad/node/observe/handover"
	"github.com/postroad/postroad/store/catalog"
)

// openHandover must come before the catalog follows etcd, so that it sees the hosts that were removed while the node was off.
func (n *Node) openHandover(p *parts, c *catalog.Catalog, stores map[string]handover.Store) {
	n.handover = handover.Open(handover.Config{
		Dir: n.cfg.Data, Name: n.cfg.Name, Stores: stores, LowOnSpace: n.lowOnSpace, Now: time.Now, Logger: n.log.Named("handover"),
	})
	p.add("removed hosts", c.Subscribe(n.handover.Observe))
}
