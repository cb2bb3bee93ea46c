package main

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/grpc/status"

	"github.com/postroad/postroad/node/admin/view"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
)

func routeLog(c *cli) *cobra.Command {
	req := &topologyv1.HistoryRequest{}
	cmd := &cobra.Command{
		Use:   "log",
		Short: "List the latest changes of a node's routing table",
		Long: `List the latest changes of a node's routing table, newest first. Each row shows when the table
changed, what triggered the change, how long the table took to build, and how many destinations
(servers and address spaces) got another next hop. -o wide names some of those destinations.
A change of the configuration is shown with its author and reason, as long as 'directory log' has it.

A node keeps the last 256 changes, even across restarts. 'route explain --at' shows how one of
these earlier tables routed an address.`,
		Example: "  postroadctl route log --limit 20\n  postroadctl route log --from berlin-1 -o wide",
		Args:    needs(),
		RunE: c.run(func(ctx context.Context, _ []string) error {
			m, err := topologyv1.NewTopologyServiceClient(c.conn).History(ctx, req)
			if err != nil {
				return err
			}
			if done, err := c.message(c.out, m); done {
				return err
			}
			return c.printTables(c.out, view.RouteLog(m.GetChanges(), c.authors(ctx), c.format == "wide"))
		}),
	}
	f := cmd.Flags()
	f.StringVar(&req.From, "from", "", "list the changes of this server (default: the node that you are connected to)")
	f.Int32Var(&req.Limit, "limit", 0, "list at most this many changes (default: all)")
	return cmd
}

// authorsWithin is short, because the routing history is needed most during an outage, which may include etcd.
const authorsWithin = 3 * time.Second

// authors returns the log of the configuration, or nothing if it cannot be read.
func (c *cli) authors(ctx context.Context) []*directoryv1.LogEntry {
	ctx, cancel := context.WithTimeout(ctx, authorsWithin)
	defer cancel()
	log, err := directoryv1.NewDirectoryServiceClient(c.conn).Log(ctx, &directoryv1.LogRequest{})
	if err != nil {
		fmt.Fprintf(c.stderr, "The authors of changes are unknown, because 'postroadctl directory log' failed: %s\n", status.Convert(err).Message())
	}
	return log.GetEntries()
}
