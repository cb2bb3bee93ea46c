package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/postroad/postroad/node/admin/verify"
	"github.com/postroad/postroad/node/admin/view"
	linkstatev1 "github.com/postroad/postroad/proto/postroad/linkstate/v1"
	nodev1 "github.com/postroad/postroad/proto/postroad/node/v1"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
)

func linkstateList(c *cli) *cobra.Command {
	return &cobra.Command{
		Use:   "list",
		Short: "Show which servers and connectors are up, and whether all nodes agree",
		Long: `Show the link state table, which says which servers and connectors are up. A second table says
whether each node has the same link state. A third lists the connections over which this node
exchanges link state with its neighbours.`,
		Args: needs(),
		RunE: c.run(func(ctx context.Context, _ []string) error {
			m, err := linkstatev1.NewLinkStateServiceClient(c.conn).List(ctx, &linkstatev1.ListRequest{AllNodes: true})
			if err != nil {
				return err
			}
			silent := c.missing(verify.Unanswered(m))
			if done, err := c.message(c.out, m); done {
				return cmp.Or(err, silent)
			}
			return cmp.Or(c.linkState(c.out, m, time.Now()), silent)
		}),
	}
}

func nodeList(c *cli) *cobra.Command {
	return &cobra.Command{
		Use:   "list",
		Short: "List all nodes and the members of etcd, with their health",
		Long: `List all nodes and the members of etcd, with their health. A new host is "pending" until it joins
or its token expires.

If the connected node reaches some nodes only by forwarding, the column VIA names the neighbour that
forwards. A node's own name there means that it is reached on its link state port or its SMTP port.`,
		Args: needs(),
		RunE: c.run(func(ctx context.Context, _ []string) error {
			m, err := nodev1.NewNodeServiceClient(c.conn).Nodes(ctx, &nodev1.NodesRequest{})
			if err != nil {
				return err
			}
			if done, err := c.message(c.out, m); done {
				return cmp.Or(err, c.missing(m.GetMissing()))
			}
			now := time.Now()
			err = cmp.Or(c.printTables(c.out, view.Nodes(m, now), view.EtcdMembers(m.GetEtcd())), c.missing(m.GetMissing()))
			for _, fault := range verify.NodeFaults(m, now) {
				fmt.Fprintln(c.stderr, fault)
			}
			for _, h := range m.GetNewHosts() {
				fmt.Fprintln(c.stderr, verify.JoinNote(h))
			}
			shown, _ := topologyv1.NewTopologyServiceClient(c.conn).Show(ctx, &topologyv1.ShowRequest{}) // The list is complete without it.
			for _, g := range shown.GetGroups() {
				if g.GetDrain() != "" {
					fmt.Fprintln(c.stderr, view.GroupDrained(g.GetName(), g.GetDrain()))
				}
			}
			return err
		}),
	}
}

func (p *printer) linkState(w io.Writer, m *linkstatev1.ListResponse, now time.Time) error {
	return p.printTables(w, view.LinkState(m, now), view.Digests(m, p.format == "wide"), view.Neighbours(m, now))
}
