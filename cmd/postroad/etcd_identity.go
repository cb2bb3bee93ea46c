package main

import (
	"context"
	"crypto/tls"
	"net/url"
	"slices"

	"github.com/postroad/postroad/internal/budget"
	"github.com/postroad/postroad/node/admin/client"
	"github.com/postroad/postroad/node/authority/changes"
	"github.com/postroad/postroad/node/authority/consoleusers"
	"github.com/postroad/postroad/node/authority/grants"
	"github.com/postroad/postroad/node/authority/member"
	"github.com/postroad/postroad/node/authority/trust"
	"github.com/postroad/postroad/node/authority/trustsync"
	"github.com/postroad/postroad/node/observe/pressure"
	changev1 "github.com/postroad/postroad/proto/postroad/change/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/etcd"
	"github.com/postroad/postroad/store/etcd/protocol"
)

// openMember gives a member its certificates. It returns nil if they come from an authority that
// knows nothing of Postroad's roles.
func openMember(c *member.Config, f trust.Files) (*trust.Identity, error) {
	if isForeign(f) && !c.NodesReadOnly && len(c.Perimeter.Servers) == 0 {
		c.TLS = &member.TLSFiles{CAFile: f.CA, CertFile: f.Cert, KeyFile: f.Key}
		return nil, nil
	}
	id, err := trust.Open(f, member.TrustFolder(c.Dir))
	if err != nil {
		return nil, err
	}
	c.Identity = id
	c.Perimeter.Organization = id.Name.Organization
	c.Changes, c.Grants = changeService, grantService
	c.Jobs = append(c.Jobs, undoUnconfirmed)
	return id, nil
}

func isForeign(f trust.Files) bool {
	pair, err := tls.LoadX509KeyPair(f.Cert, f.Key)
	return err == nil && !slices.ContainsFunc(pair.Leaf.URIs, func(u *url.URL) bool { return u.Scheme == "postroad" })
}

// localDirectory is the directory inside a member's process.
func localDirectory(l member.Local) *etcd.Directory {
	d := etcd.Over(l.Client, l.Identity.Name.Organization, l.Log)
	d.ProtectEssentialServers(trustsync.IssuerIn(l.Identity))
	return d
}

func changeService(l member.Local) changev1.ChangeServiceServer {
	return &changes.Service{
		Directory: localDirectory(l), Keys: protocol.KeysOf(l.Identity.Name.Organization),
		ClusterID: l.ClusterID, MemberID: l.MemberID, Asker: l.Asker, Memory: budget.New(pressure.MemoryLimit()), Log: l.Log,
	}
}

func grantService(l member.Local) changev1.GrantServiceServer {
	return &grants.Service{
		Directory: localDirectory(l), Identity: l.Identity, Asker: l.Asker, Permit: l.Permit,
		Methods: client.ConsoleActions(), SessionLife: client.ConsoleSessionLife, Accounts: consoleusers.NewClient(), Log: l.Log,
	}
}

func undoUnconfirmed(ctx context.Context, l member.Local) {
	ctx = context.WithValue(ctx, directory.AuthorKey{}, directory.Author{Who: "etcd " + l.Identity.Name.Name})
	localDirectory(l).UndoUnconfirmed(ctx, l.Leads)
}
