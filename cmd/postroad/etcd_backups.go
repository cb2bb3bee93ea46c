package main

import (
	"context"

	"github.com/postroad/postroad/node/authority/member"
	"github.com/postroad/postroad/node/authority/recovery"
	"github.com/postroad/postroad/store/etcd"
)

// makeBackups has the member make backups while it runs, and takes them off the host until ctx ends.
func makeBackups(ctx context.Context, c *member.Config, offsite recovery.Offsite) {
	if c.Identity == nil {
		return
	}
	maker := recovery.NewMaker(c.Identity, c.Dir, offsite, c.Logger.Named("backups"))
	c.Backups = maker
	c.Jobs = append(c.Jobs, func(ctx context.Context, l member.Local) {
		maker.Run(ctx, etcd.Over(l.Client, l.Identity.Name.Organization, l.Log))
	})
	go maker.RunCopies(ctx)
}
