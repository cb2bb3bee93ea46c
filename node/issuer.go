package node

import (
	"context"

	"github.com/postroad/postroad/node/authority/issuer"
	"github.com/postroad/postroad/store/catalog"
	"github.com/postroad/postroad/store/etcd"
)

// startRenewal runs before the node waits for its configuration, because a node whose certificate
// has expired gets nothing from etcd until it has renewed.
func (n *Node) startRenewal(p *parts, d *etcd.Directory, c *catalog.Catalog) {
	log := n.log.Named("issuer")
	n.issuer = issuer.New(issuer.Config{
		Data: n.cfg.Data, Identity: n.identity, Configuration: c.Config, Endpoints: d.Endpoints, ForeignEtcd: n.etcdClient != nil, Logger: log,
		Members: func(ctx context.Context) (members []issuer.Member, err error) {
			seats, err := d.Seats(ctx)
			for _, s := range seats {
				members = append(members, issuer.Member(s))
			}
			return members, err
		},
	})
	n.renewer = &issuer.Renewer{Identity: n.identity, Configuration: c.Config, Etcd: n.cfg.etcdEndpoints(), Local: n.issuer, Dial: n.hosts.Dial, Logger: log}
	p.run("issuer", n.issuer.Run)
	p.run("renewal", n.renewer.Run)
}
