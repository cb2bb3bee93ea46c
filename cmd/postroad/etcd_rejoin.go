package main

import (
	"context"
	"net"
	"path/filepath"
	"strconv"

	"github.com/postroad/postroad/cmd/postroad/setup"
	"github.com/postroad/postroad/node/authority/issuer"
	"github.com/postroad/postroad/node/authority/member"
	"github.com/postroad/postroad/node/authority/trust"
	"github.com/postroad/postroad/store/directory"
)

// askOwnNode lets a member that `postroad init` or `postroad join` has set up find the other members
// through the node of its host. A member that was set up by hand may have no node beside it.
func askOwnNode(c *member.Config, id *trust.Identity, certFile string) {
	host, _, err := net.SplitHostPort(c.ClientAddress)
	if id == nil || err != nil || id.Name.Role != trust.RoleMember || !setup.Made(filepath.Dir(certFile)) {
		return
	}
	c.KnownMembers = func(ctx context.Context) ([]string, error) {
		return issuer.AskEndpoints(ctx, id, net.JoinHostPort(host, strconv.Itoa(directory.PortAdmin)))
	}
}
