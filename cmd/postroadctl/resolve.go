package main

import (
	"cmp"
	"context"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/node/admin/verify"
	"github.com/postroad/postroad/node/admin/view"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
	"github.com/postroad/postroad/store/directory"
)

// resolveTimeout is longer than that of other commands, because this command is used
// when name servers do not answer.
const resolveTimeout = 30 * time.Second

func routeResolve(c *cli) *cobra.Command {
	req := &topologyv1.ResolveRequest{}
	cmd := &cobra.Command{
		Use:   "resolve DOMAIN",
		Short: "Look up the mail hosts of a domain as a node does for delivery",
		Long: `Look up the mail hosts (MX) of a domain as a node does for delivery, with the node's name
servers and DNS cache. The output lists the hosts in the order in which the node tries them, the
hosts that it skips and why, and each DNS query with its age in the cache. To see whether mail
for the domain is routed by DNS at all, use 'route explain'.

If the domain has an MTA-STS policy or outbound.dane is set, the node also connects to each address
without sending mail. The output then shows which proof of identity each host needs and which it gave.

The exit code is 0 if a host would get mail. It is 1 if the domain has no mail host, no host
passes the checks, or DNS does not answer.`,
		Example: "  postroadctl route resolve example.net\n  postroadctl route resolve example.net --from paris-1 --virtual-server partners",
		Args:    needs("DOMAIN"),
		RunE: c.runLong(func(ctx context.Context, args []string) error {
			ctx, cancel := context.WithTimeout(ctx, c.timeoutOr(resolveTimeout))
			defer cancel()
			req.Domain = domainOf(args[0])
			m, err := topologyv1.NewTopologyServiceClient(c.conn).Resolve(ctx, req)
			if err != nil {
				return err
			}
			return cmp.Or(c.answerText(m, view.Resolved(m)), verify.Resolved(m))
		}),
	}
	cmd.Flags().StringVar(&req.VirtualServer, "virtual-server", "",
		"use the name servers of this virtual server (default: the virtual server that sends mail when the connector names none)")
	cmd.Flags().StringVar(&req.From, "from", "", "look the domain up on this server (default: the node that you are connected to)")
	return cmd
}

// domainOf takes a domain, an address, or a destination as `queue list` prints it.
func domainOf(s string) string {
	if typ, rest := directory.AddressType(syntax.BareAddress(s)); typ == directory.TypeSMTP {
		s = rest
	}
	s, _, _ = strings.Cut(s[strings.LastIndexByte(s, '@')+1:], " over ")
	return s
}
