package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/node/admin/client"
	"github.com/postroad/postroad/node/admin/view"
	"github.com/postroad/postroad/node/observe/pressure"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	nodev1 "github.com/postroad/postroad/proto/postroad/node/v1"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
	"github.com/postroad/postroad/store/directory/document"
)

func topologyWhatIf(c *cli) *cobra.Command {
	var down, degraded, costs, drains, files []string
	var size string
	var meant topologyv1.WhatIfRequest
	cmd := &cobra.Command{
		Use:   "whatif",
		Short: "Show how a failure or a change would reroute mail, without changing anything",
		Long: `Show how mail would be routed if connectors, servers or routing groups were down, if connectors
were degraded or had other costs, if servers or connectors were drained, or if a file were applied.
Nothing is changed. These flags may be combined and repeated.

--down takes a name as that of a connector, else of a server, else of a routing group. Write
Server/NAME or RoutingGroup/NAME to choose. 'doctor --may-stop' also judges mailboxes and etcd.

The output lists the routes between routing groups and to address spaces whose path or cost
would change, and the routing groups that would be cut off. It also shows how much mail took
those routes in the last 24 hours, summed over all nodes. The node computes the routes of every
server with the same code that routes real mail. Where the servers of a routing group differ, a
row names the servers that it is about, as in "paris (paris-2)".

A degraded connector half works, for example because its line loses packets. Mail goes round it
where there is a sound route, and otherwise still uses it. Mail stays on a connector that has
onLinkDown: hold or suppressStateChanges.

--cost sets the cost of a connector towards every routing group that it leads to, and for all
its address spaces.

The routes are for a small message of normal priority, from a sender that is in no sender list.
Use --size, --priority, --system and --sender to ask about other mail. The amounts for the last
24 hours always count all mail.`,
		Example: `  postroadctl topology whatif --down paris-berlin --down berlin-paris
  postroadctl topology whatif --down berlin,oslo-1
  postroadctl topology whatif --degraded paris-berlin
  postroadctl topology whatif --drain berlin-1 --cost paris-oslo=5
  postroadctl topology whatif --down satellite --size 20M
  postroadctl topology whatif --apply org.yaml -o json`,
		Args: needs(),
		RunE: c.run(func(ctx context.Context, _ []string) error {
			req, err := whatIfRequest(down, costs, drains)
			if err != nil {
				return &failure{err, exitUsage}
			}
			req.Degraded = degraded
			req.Sender = syntax.BareAddress(meant.Sender)
			req.Priority = meant.Priority
			req.System = meant.System
			req.Limit = meant.Limit
			if req.Size, err = octets(size); err != nil {
				return &failure{err, exitUsage}
			}
			if len(files) > 0 {
				read, _, err := document.ApplyRequest(files, c.cmd.InOrStdin(), compareLimit(pressure.MemoryLimit()))
				if err != nil {
					return &failure{err, exitUsage}
				}
				req.Objects = read.GetObjects()
			}
			if len(down)+len(degraded)+len(costs)+len(drains)+len(files) == 0 {
				return &failure{fmt.Errorf("nothing is supposed: give --down, --degraded, --cost, --drain or --apply"), exitUsage}
			}
			m, err := topologyv1.NewTopologyServiceClient(c.conn).WhatIf(ctx, req)
			if err != nil {
				return err
			}
			c.warn(m.GetWarnings())
			c.warnOfOutdatedCopy(ctx)
			silent := c.missing(m.GetMissing())
			if done, err := c.message(c.out, m); done {
				return cmp.Or(err, silent)
			}
			return cmp.Or(c.printEffects(c.out, m), silent)
		}),
	}
	f := cmd.Flags()
	f.StringSliceVar(&down, "down", nil, "assume that these connectors, servers or routing groups are down")
	f.StringArrayVar(&degraded, "degraded", nil, "assume that this connector is degraded, which means that it half works")
	f.StringArrayVar(&costs, "cost", nil, "assume another cost for a connector, as CONNECTOR=N with N from 1 to 100")
	f.StringArrayVar(&drains, "drain", nil, "assume that this server or connector is drained; NAME=soft assumes a soft drain")
	f.StringArrayVar(&files, "apply", nil, "assume that this file or folder is applied; - reads standard input")
	f.StringVar(&meant.Sender, "sender", "", "envelope sender, for connectors with sender lists; \"<>\" for a bounce")
	f.StringVar(&size, "size", "0", "size of the message in bytes, or with a unit as in 500K, 5M or 1G")
	f.StringVar(&meant.Priority, "priority", "", "priority of the message: low, normal or high")
	f.BoolVar(&meant.System, "system", false, "assume a message that Postroad itself creates, such as a bounce")
	f.Int32Var(&meant.Limit, "limit", 0, "list at most this many changes of each kind (default 1000)")
	return cmd
}

func whatIfRequest(down, costs, drains []string) (*topologyv1.WhatIfRequest, error) {
	req := &topologyv1.WhatIfRequest{Down: down}
	for _, s := range costs {
		name, number, ok := strings.Cut(s, "=")
		n, err := strconv.ParseInt(number, 10, 32)
		validCost := err == nil && n >= 1 && n <= 100
		if !ok || name == "" || !validCost {
			return nil, fmt.Errorf("--cost %s: must be CONNECTOR=N, N from 1 to 100", s)
		}
		req.Costs = append(req.Costs, &topologyv1.NewCost{Connector: name, Cost: int32(n)})
	}
	for _, s := range drains {
		name, mode, given := strings.Cut(s, "=")
		mode = strings.ToLower(mode)
		unknownMode := given && mode != "soft" && mode != "hard"
		if name == "" || unknownMode {
			return nil, fmt.Errorf("--drain %s: must be NAME, NAME=soft or NAME=hard", s)
		}
		req.Drains = append(req.Drains, &topologyv1.NewDrain{Name: name, Mode: mode})
	}
	return req, nil
}

// warnOfOutdatedCopy says so if the node has answered from a configuration that etcd may have replaced.
func (c *cli) warnOfOutdatedCopy(ctx context.Context) {
	s, err := nodev1.NewNodeServiceClient(c.conn).Status(ctx, &nodev1.StatusRequest{})
	if err != nil || !s.GetDirectoryConnected() || s.GetDirectoryRefused() != "" {
		c.warn([]string{"the node is not known to follow etcd, so the answer may rest on an outdated configuration"})
	}
}

// effects asks what changes would do to mail. If the node cannot say, it warns and returns nil.
func (c *cli) effects(changes []*directoryv1.Change) *topologyv1.WhatIfResponse {
	ctx, cancel := context.WithTimeout(c.cmd.Context(), c.timeout)
	defer cancel()
	effects, unknown := client.Effects(ctx, c.conn, changes)
	if unknown != nil {
		fmt.Fprintf(c.stderr, "what would become of the ways of mail is not known: %v\n", failed(unknown))
	} else if ch := client.Unsimulated(changes); ch != nil {
		c.warn([]string{"the effect on routes is not fully known, because the node cannot simulate the deletion of " + view.ChangedObject(ch)})
	}
	return effects
}

func (p *printer) printEffects(w io.Writer, m *topologyv1.WhatIfResponse) error {
	return p.renderer().Effects(w, m)
}
