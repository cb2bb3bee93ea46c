package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/postroad/postroad/node/admin/client"
	"github.com/postroad/postroad/node/admin/view"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/layout"
)

func groupCommand(c *cli) *cobra.Command {
	cmd := group("group", "Manage routing groups (sites) and their connectors",
		groupList(c), groupAdd(c), groupRemove(c), groupConnect(c), groupDisconnect(c), groupCost(c), groupBridgeheads(c), groupMove(c), groupRename(c),
		groupDrain(c), groupUndrain(c))
	cmd.Long = `A routing group is a set of servers that deliver to each other directly, usually those of one
site. Connectors carry mail between routing groups, over the route with the lowest total cost.

Each change of the layout first shows which routes it affects. With --dry-run it also shows the
objects as 'diff' does, and changes nothing. A change that would leave mail without a route, or a
server without the keeper that it requires, is refused with exit code 4, unless you give --force.
With -o json or -o yaml, the output has the form of 'diff'.

Distribution groups are recipients, and these commands do not concern them.`
	return cmd
}

// groupEdit completes a command that makes one edit.
func groupEdit(c *cli, cmd *cobra.Command, how editing, plan func(l layout.Layout, args []string) (layout.Edit, error)) *cobra.Command {
	how.flags(cmd)
	if how.mayCut {
		how.forceFlag(cmd)
	}
	cmd.RunE = c.runLong(func(ctx context.Context, args []string) error {
		l, err := c.readLayout(ctx, false)
		if err != nil {
			return err
		}
		e, err := plan(l, args)
		if err != nil {
			return unplanned(err)
		}
		done, err := c.editLayout(ctx, c.prose(c.out), l, e, how)
		if err != nil {
			return err
		}
		c.adviseOfNewFiles(l, e)
		if !c.structured() {
			return nil
		}
		return c.value(c.out, done.members())
	})
	return cmd
}

// costFlag is the cost of a connector. It is 0 until it is set.
type costFlag int32

func (f *costFlag) Set(text string) error {
	n, err := strconv.ParseInt(text, 10, 32)
	if err != nil || n < 1 || n > 100 {
		return errors.New("a cost must be a whole number from 1 to 100")
	}
	*f = costFlag(n)
	return nil
}

func (*costFlag) String() string { return "" }
func (*costFlag) Type() string   { return "int" }

func groupList(c *cli) *cobra.Command {
	return &cobra.Command{
		Use:   "list",
		Short: "List the routing groups with their servers and connectors",
		Long: `List the routing groups with their servers, and the connectors between them with their costs and
bridgeheads. 'topology show' shows which of them work at the moment.

With -o json or -o yaml, the objects are printed in the form that 'apply' reads.`,
		Args: needs(),
		RunE: c.run(func(ctx context.Context, _ []string) error {
			l, fromCatalog, err := client.Layout(ctx, c.timeout, c.conn)
			if err != nil {
				return err
			}
			if fromCatalog {
				fmt.Fprintln(c.stderr, "etcd does not answer; this is the node's catalog")
			}
			if c.structured() {
				return c.objects(c.out,
					slices.Concat(l.Of(directory.KindRoutingGroup), l.Of(directory.KindServer), l.Of(directory.KindRoutingGroupConnector)), nil)
			}
			groups, connectors := view.Groups(l)
			err = c.printTables(c.out, groups, connectors)
			for _, o := range l.Of(directory.KindRoutingGroup) {
				if mode := directory.DrainWord(o.GetRoutingGroup().GetDrain()); mode != "none" {
					fmt.Fprintln(c.stderr, view.GroupDrained(o.GetMetadata().GetName(), mode))
				}
			}
			return err
		}),
	}
}

func groupAdd(c *cli) *cobra.Command {
	var description string
	var others []string
	var cost costFlag
	cmd := groupEdit(c, &cobra.Command{
		Use:     "add GROUP",
		Short:   "Create a routing group",
		Long:    `Create a routing group without servers. 'node add --group' also creates a routing group if needed.`,
		Example: "  postroadctl group add oslo --connect paris,berlin --cost 20",
		Args:    needs("GROUP"),
	}, editing{}, func(l layout.Layout, args []string) (layout.Edit, error) {
		if cost != 0 && len(others) == 0 {
			return layout.Edit{}, &failure{errors.New("--cost is the cost of the connectors that --connect creates; give both"), exitUsage}
		}
		return l.AddGroup(args[0], description, others, int32(cost))
	})
	cmd.Flags().StringVar(&description, "description", "", "a note for administrators")
	cmd.Flags().StringSliceVar(&others, "connect", nil, "routing groups to connect it with, in both directions")
	cmd.Flags().Var(&cost, "cost", "cost of those connectors, from 1 to 100 (default 10)")
	return cmd
}

func groupRemove(c *cli) *cobra.Command {
	return groupEdit(c, &cobra.Command{
		Use:   "remove GROUP",
		Short: "Delete a routing group that has no servers, with its connectors to other routing groups",
		Args:  needs("GROUP"),
	}, editing{mayCut: true}, func(l layout.Layout, args []string) (layout.Edit, error) { return l.RemoveGroup(args[0]) })
}

// linkEdit is groupEdit for the link between the routing groups of the first two arguments.
func linkEdit(c *cli, cmd *cobra.Command, mayCut bool, plan func(l layout.Layout, k layout.Link, args []string) (layout.Edit, error)) *cobra.Command {
	var oneWay bool
	cmd.Flags().BoolVar(&oneWay, "one-way", false, "only the direction from GROUP to OTHER")
	return groupEdit(c, cmd, editing{mayCut: mayCut}, func(l layout.Layout, args []string) (layout.Edit, error) {
		return plan(l, layout.Link{From: args[0], To: args[1], OneWay: oneWay}, args)
	})
}

func groupConnect(c *cli) *cobra.Command {
	var cost costFlag
	cmd := linkEdit(c, &cobra.Command{
		Use:   "connect GROUP OTHER",
		Short: "Connect two routing groups",
		Long: `Connect two routing groups with a connector in each direction. If all connectors of a group to
other internal groups name the same bridgeheads, the new ones get those too. Otherwise all servers
of the group are bridgeheads until you choose some with 'group bridgeheads'. A connector that exists
already is kept, and gets the new cost if you give --cost.`,
		Example: "  postroadctl group connect berlin oslo --cost 10",
		Args:    needs("GROUP", "OTHER"),
	}, false, func(l layout.Layout, k layout.Link, _ []string) (layout.Edit, error) {
		return l.Connect(k, int32(cost))
	})
	cmd.Flags().Var(&cost, "cost", "cost of the connectors, from 1 to 100 (default: that of the opposite direction, or 10)")
	return cmd
}

func groupDisconnect(c *cli) *cobra.Command {
	return linkEdit(c, &cobra.Command{
		Use:   "disconnect GROUP OTHER",
		Short: "Delete the connectors between two routing groups",
		Long: `Delete the routing group connectors between two routing groups. Mail that waits for them takes
another route. To stop using a connector for a while, use 'connector drain' instead.`,
		Args: needs("GROUP", "OTHER"),
	}, true, func(l layout.Layout, k layout.Link, _ []string) (layout.Edit, error) { return l.Disconnect(k) })
}

func groupCost(c *cli) *cobra.Command {
	return linkEdit(c, &cobra.Command{
		Use:   "cost GROUP OTHER COST",
		Short: "Change the cost of the connectors between two routing groups",
		Long: `Change the cost of the connectors between two routing groups to a number from 1 to 100. Mail takes
the route whose costs add up to the lowest sum.`,
		Example: "  postroadctl group cost paris oslo 30 --dry-run",
		Args:    needs("GROUP", "OTHER", "COST"),
	}, false, func(l layout.Layout, k layout.Link, args []string) (layout.Edit, error) {
		var cost costFlag
		if err := cost.Set(args[2]); err != nil {
			return layout.Edit{}, &failure{fmt.Errorf("%q: %w", args[2], err), exitUsage}
		}
		return l.SetCost(k, int32(cost))
	})
}

func groupBridgeheads(c *cli) *cobra.Command {
	var choice layout.Bridgeheads
	var all bool
	cmd := groupEdit(c, &cobra.Command{
		Use:   "bridgeheads GROUP [SERVER...]",
		Short: "Choose the servers that carry a routing group's mail to and from other groups",
		Long: `Choose the bridgeheads of a routing group: the servers that send and receive its mail over the
connectors to other routing groups. The other servers pass their mail to them. Name at least two,
so that one can fail. With --all, every server of the group is a bridgehead again.

The choice applies to the routing group connectors that exist now, and new ones inherit it as long
as all agree. Use --connector for an SMTP connector, such as the one to the Internet.`,
		Example: `  postroadctl group bridgeheads paris paris-1 paris-2
  postroadctl group bridgeheads paris paris-3 --toward oslo
  postroadctl group bridgeheads paris --all --connector internet`,
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 || all == (len(args) > 1) {
				return fmt.Errorf("group bridgeheads needs GROUP, and either servers or --all: %s", cmd.UseLine())
			}
			return nil
		},
	}, editing{mayCut: true}, func(l layout.Layout, args []string) (layout.Edit, error) {
		choice.Group = args[0]
		choice.Servers = nil
		for _, arg := range args[1:] {
			choice.Servers = append(choice.Servers, strings.FieldsFunc(arg, func(r rune) bool { return r == ',' })...)
		}
		if !all && len(choice.Servers) == 0 {
			return layout.Edit{}, &failure{errors.New("no server is named; --all makes every server a bridgehead"), exitUsage}
		}
		return l.SetBridgeheads(choice)
	})
	cmd.Flags().BoolVar(&all, "all", false, "make every server of the group a bridgehead, also those that are added later")
	cmd.Flags().StringVar(&choice.Toward, "toward", "", "only the connectors to and from this routing group")
	cmd.Flags().StringVar(&choice.Connector, "connector", "", "only this connector, of any kind")
	cmd.MarkFlagsMutuallyExclusive("toward", "connector")
	return cmd
}

func groupMove(c *cli) *cobra.Command {
	return groupEdit(c, &cobra.Command{
		Use:   "move SERVER GROUP",
		Short: "Move a server into another routing group",
		Long: `Move a server into another routing group. The server keeps its mailboxes and its queued mail, and
needs no restart. It is taken out of the lists of bridgeheads of its old group.

The server then runs the virtual servers of its new routing group. If those do not relay for all
its present clients, a warning names these clients and the command that keeps them. Use --dry-run
first, and run that command before the move.

A move that takes the last keeper from a server that requires second copies needs --force.`,
		Example: "  postroadctl group move paris-3 lyon",
		Args:    needs("SERVER", "GROUP"),
	}, editing{mayCut: true}, func(l layout.Layout, args []string) (layout.Edit, error) { return l.MoveServer(args[0], args[1]) })
}

func groupRename(c *cli) *cobra.Command {
	return groupEdit(c, &cobra.Command{
		Use:   "rename GROUP NEW-NAME",
		Short: "Rename a routing group",
		Long: `Rename a routing group, in one change of the group and of all objects that name it.
Routes, bridgeheads and keepers stay as they are, mail keeps flowing, and no node needs a restart.
Servers, connectors and virtual servers keep their own names, such as oslo-1 and paris-oslo.

If you keep the configuration in files, change the name there too. A routing group that the objects
of a mounted file name cannot be renamed with this command.`,
		Example: "  postroadctl group rename office paris",
		Args:    needs("GROUP", "NEW-NAME"),
	}, editing{renames: true}, func(l layout.Layout, args []string) (layout.Edit, error) { return l.RenameGroup(args[0], args[1]) })
}
