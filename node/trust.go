package node

import (
	"context"
	"path/filepath"

	"github.com/postroad/postroad/internal/container"
	"github.com/postroad/postroad/node/admin"
	"github.com/postroad/postroad/node/authority/changes"
	"github.com/postroad/postroad/node/authority/recovery"
	"github.com/postroad/postroad/node/authority/trustsync"
	"github.com/postroad/postroad/store/catalog"
	"github.com/postroad/postroad/store/etcd"
)

// followTrust keeps the node's authorities and withdrawals in step with etcd.
func (n *Node) followTrust(p *parts, d *etcd.Directory, c *catalog.Catalog) {
	n.record = &trustsync.Follower{Identity: n.identity, Store: d, Recheck: n.recheck, Logger: n.log}
	p.run("trust record", n.record.Run)
	p.run("watch over the own certificate", n.watchWithdrawal)
	p.run("watch over connections", n.connections.Run)
	depositor := &recovery.Depositor{Store: d, Node: n.identity, Catalog: c, Log: n.log,
		ACME: filepath.Join(n.cfg.Data, "acme"), Folder: recovery.ConfigFolder{Path: container.Current().Etc}}
	p.run("keys and files for backups", func(ctx context.Context) error {
		depositor.Run(ctx)
		return nil
	})
}

func (n *Node) adminTrust(d *etcd.Directory) admin.Trust {
	return admin.Trust{Identity: n.identity, Store: changes.Client{Directory: d}, Members: d.MemberCertificates, Issued: n.issuer.Issued}
}
