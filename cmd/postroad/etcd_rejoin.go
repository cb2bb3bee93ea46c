package main

import (
	"context"
	"net"
	"os"
	"strconv"

	"github.com/postroad/postroad/node/cluster/issuer"
	"github.com/postroad/postroad/node/cluster/member"
	"github.com/postroad/postroad/node/cluster/trust"
	"github.com/postroad/postroad/store/directory"
)

// askOwnNode lets a member that `postroad init` or `postroad join` has set up find the other members
// through the node of its host. Only these commands write a chain with the host authority into the
// certificate's file. A member that was set up by hand may have no node beside it.
func askOwnNode(c *member.Config, id *trust.Identity, certFile string) {
	text, _ := os.ReadFile(certFile) // the identity has just been read from it
	host, _, err := net.SplitHostPort(c.ClientAddress)
	if id == nil || err != nil || id.Name.Role != trust.RoleMember || len(trust.ParseCertificates(text)) < 2 {
		return
	}
	c.KnownMembers = func(ctx context.Context) ([]string, error) {
		return issuer.AskEndpoints(ctx, id, net.JoinHostPort(host, strconv.Itoa(directory.PortAdmin)))
	}
}
