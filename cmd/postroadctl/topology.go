package main

import (
	"cmp"
	"context"

	"github.com/spf13/cobra"

	"github.com/postroad/postroad/node/admin/draw"
	"github.com/postroad/postroad/node/admin/view"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
)

func topologyShow(c *cli) *cobra.Command {
	var one bool
	cmd := &cobra.Command{
		Use:   "show",
		Short: "Draw the routing groups and connectors, with their state and load",
		Long: `Draw the routing groups and connectors with their costs and states, as the node that you are
connected to sees them. Each connector shows how many messages wait for it and how much mail it
carried in the last 24 hours, summed over all nodes. Servers and connectors beyond a network
partition are drawn as unknown, and have beyond_partition set in JSON. The states are those of link
state, by which mail is routed. "postroadctl status" also knows whether a connector delivers its mail.

The default, -o text, draws for the terminal. -o dot is for Graphviz, -o mermaid is for wikis,
and -o svg makes an image.`,
		Example: "  postroadctl topology show --watch\n  postroadctl topology show -o svg > map.svg",
		Args:    needs(),
		RunE: c.run(func(ctx context.Context, _ []string) error {
			m, err := topologyv1.NewTopologyServiceClient(c.conn).Show(ctx, &topologyv1.ShowRequest{AllNodes: !one})
			if err != nil {
				return err
			}
			silent := c.missing(m.GetMissing())
			if done, err := c.message(c.out, m); done {
				return cmp.Or(err, silent)
			}
			w := c.out
			switch c.format {
			case "dot":
				err = draw.Dot(w, m)
			case "mermaid":
				err = draw.Mermaid(w, m)
			case "svg":
				err = draw.SVG(w, m)
			case "name":
				err = c.printTable(w, view.TopologyNames(m))
			default:
				err = printText(w, view.Topology(m))
			}
			return cmp.Or(err, silent)
		}, "text", "dot", "mermaid", "svg"),
	}
	cmd.Flags().BoolVar(&one, "one", false, "count only the queues and load of the node that you are connected to")
	return cmd
}
