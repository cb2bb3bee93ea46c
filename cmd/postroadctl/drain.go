package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/user"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/postroad/postroad/internal/pace"
	"github.com/postroad/postroad/node/admin/client"
	"github.com/postroad/postroad/node/admin/verify"
	"github.com/postroad/postroad/node/admin/view"
	nodev1 "github.com/postroad/postroad/proto/postroad/node/v1"
	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
)

// sampled is how often a drain that is waited for looks at the queues.
const sampled = time.Second

func nodeDrain(c *cli) *cobra.Command {
	return drainCommand(c, "Server", &cobra.Command{
		Use:   "drain NODE",
		Short: "Keep new mail away from a node before you stop or repair it",
		Long: `Keep new mail away from a node before you stop or repair it. The command first shows which mail will
take another route.

By default the drain is hard: no mail is routed through the node, and the node answers clients with
421 4.3.2. It still accepts mail for its own mailboxes from other nodes, and it sends the mail that
it holds. With --soft, the node is used only if no other route is left.

The drain is stored in the node's Server object, so it lasts until 'node undrain', even if the node
restarts.

With --wait, the command ends when the node's queues are empty or when --timeout has passed. Without
--timeout it waits indefinitely. The exit code is 0 if the queues are empty, 6 if mail is left (the
command says why), and 5 if the node does not answer or has not applied the drain.`,
		Example: "  postroadctl node drain paris-1 --reason 'new disks' --wait --timeout 30m\n  postroadctl node drain paris-1 --dry-run",
	})
}

func groupDrain(c *cli) *cobra.Command {
	return drainCommand(c, "RoutingGroup", &cobra.Command{
		Use:   "drain GROUP",
		Short: "Take a whole site out of service before you switch it off",
		Long: `Drain all nodes of a routing group in one change, also those that you add later. The command shows
which mail will take another route, and warns of what stops with the site: routes without a backup,
mailboxes, etcd's quorum and second copies. Use --dry-run to see that first.

By default the drain is hard: the nodes answer clients with 421 4.3.2, and other sites send them
no mail, not even for their mailboxes. Their queued mail still leaves through their bridgeheads.
With --soft, the site is used only if no other route is left.

The drain lasts until 'group undrain'. Until then, the site's hosts and links may be down without
an alert. Stuck mail, a lost quorum and a daily reminder of the drain still raise alerts.

With --wait, the command ends when the queues of all its nodes are empty or when --timeout has
passed. Without --timeout it waits indefinitely. The exit code is 0 if the queues are empty, 6 if mail
is left (the command says why), and 5 if one of the nodes does not answer or has not applied the drain.`,
		Example: "  postroadctl group drain paris --dry-run\n  postroadctl group drain paris --reason 'power work' --wait --timeout 30m",
	})
}

func connectorDrain(c *cli) *cobra.Command {
	return drainCommand(c, "Connector", &cobra.Command{
		Use:   "drain CONNECTOR",
		Short: "Keep new mail away from a connector",
		Long: `Keep new mail away from a connector. The command first shows which mail will take another route.

By default the drain is hard: no mail uses the connector. Mail that was waiting for it takes another
route or, if there is none, waits as currently unreachable. So does new mail. A less specific
connector is another route only if this one has 'fallback: less-specific'. A transfer that has begun
is completed. Alerts by mail and callouts still use the connector if they have no other route. With
--soft, the connector is used only if no other route is left.

The drain is stored in the connector's object, and lasts until 'connector undrain'.

With --wait, the command ends when no mail waits for the connector, when a hard drain leaves the
remaining mail without a route, or when --timeout has passed. Without --timeout there is no time
limit. The exit code is 0 if no mail is left, 6 if mail is left (the command says why), and 5 if one
of the connector's bridgeheads does not answer or has not applied the drain.`,
		Example: "  postroadctl connector drain paris-oslo --soft --reason 'line is being measured'",
	})
}

func drainCommand(c *cli, kind string, cmd *cobra.Command) *cobra.Command {
	req := &topologyv1.DrainRequest{Kind: kind, Mode: "hard"}
	var soft, wait bool
	cmd.Args = needs(strings.Fields(cmd.Use)[1])
	cmd.RunE = c.runLong(func(_ context.Context, args []string) error {
		if soft {
			req.Mode = "soft"
		}
		return c.drain(req, args[0], wait && !req.GetDryRun())
	})
	cmd.Flags().BoolVar(&soft, "soft", false, "still use it if no other route is left")
	cmd.Flags().StringVar(&req.Reason, "reason", "", "reason to record in the logs of all nodes")
	cmd.Flags().BoolVar(&wait, "wait", false, "show the progress until no mail is left")
	cmd.Flags().BoolVar(&req.DryRun, "dry-run", false, "show which mail would take another route, and change nothing")
	return cmd
}

func nodeUndrain(c *cli) *cobra.Command {
	return undrainCommand(c, "Server", &cobra.Command{Use: "undrain NODE", Short: "Put a drained node back into service"})
}

func groupUndrain(c *cli) *cobra.Command {
	return undrainCommand(c, "RoutingGroup", &cobra.Command{
		Use:   "undrain GROUP",
		Short: "Put a drained site back into service",
		Long: `Put a drained routing group back into service. A node that was drained with 'node drain' stays
drained. Hosts and links that are still down raise alerts after 5 minutes.`,
	})
}

func connectorUndrain(c *cli) *cobra.Command {
	return undrainCommand(c, "Connector", &cobra.Command{Use: "undrain CONNECTOR", Short: "Put a drained connector back into service"})
}

func undrainCommand(c *cli, kind string, cmd *cobra.Command) *cobra.Command {
	req := &topologyv1.DrainRequest{Kind: kind, Mode: "none"}
	cmd.Args = needs(strings.Fields(cmd.Use)[1])
	cmd.RunE = c.runLong(func(_ context.Context, args []string) error {
		return c.drain(req, args[0], false)
	})
	cmd.Flags().StringVar(&req.Reason, "reason", "", "reason to record in the log of the node that you are connected to")
	cmd.Flags().BoolVar(&req.DryRun, "dry-run", false, "show which mail would take another route, and change nothing")
	return cmd
}

// operator names the user who runs the command. Over TCP the node uses the certificate instead.
func operator() string {
	name := os.Getenv("SUDO_USER")
	if name == "" {
		if u, err := user.Current(); err == nil {
			name = u.Username
		}
	}
	host, err := os.Hostname()
	if err != nil || name == "" {
		return name
	}
	return name + "@" + host
}

// drain makes the change, prints which mail it reroutes, and with wait follows the queues.
func (c *cli) drain(req *topologyv1.DrainRequest, name string, wait bool) error {
	req.Name = name
	req.By = operator()
	ctx, cancel := context.WithTimeout(c.cmd.Context(), c.question(wait))
	m, err := topologyv1.NewTopologyServiceClient(c.conn).Drain(ctx, req)
	cancel()
	if err != nil {
		return err
	}
	c.warn(m.GetWarnings())
	done, err := c.message(c.out, m)
	if err != nil {
		return err
	}
	if !done {
		fmt.Fprint(c.out, view.Drained(m, req.GetDryRun()))
		if m.GetEffects() != nil {
			if err := c.printEffects(c.out, m.GetEffects()); err != nil {
				return err
			}
		}
	}
	silent := c.missing(m.GetEffects().GetMissing())
	if req.GetDryRun() || req.GetMode() == "none" {
		return silent
	}
	p := progress{cli: c, drain: m, waits: wait}
	if !wait {
		return cmp.Or(p.once(), silent)
	}
	return p.follow()
}

// progress follows the queues of a drained server, routing group or connector.
type progress struct {
	*cli
	drain *topologyv1.DrainResponse
	waits bool

	first   *verify.Backlog
	printed string
	applied bool // by all nodes of the drain
}

// applyWithin is enough for a change to reach a healthy node, so the usual drain prints no warning.
const applyWithin = 2 * time.Second

// unaware returns the nodes of the drain that are not known to have applied it.
func (p *progress) unaware() ([]string, error) {
	deadline := time.Now().Add(applyWithin)
	for !p.applied {
		ctx, cancel := context.WithTimeout(p.cmd.Context(), p.question(p.waits))
		m, err := nodev1.NewNodeServiceClient(p.conn).Nodes(ctx, &nodev1.NodesRequest{})
		cancel()
		if err != nil {
			return nil, err
		}
		names := slices.DeleteFunc(slices.Clone(p.drain.GetNodes()), func(name string) bool {
			_, silent := m.GetMissing()[name]
			n := verify.Named(m.GetNodes(), name) // A deleted Server is in neither list.
			return !silent && (n == nil || n.GetDirectoryRevision() >= p.drain.GetRevision())
		})
		p.applied = len(names) == 0
		isBehind := func(name string) bool { return verify.Named(m.GetNodes(), name) != nil }
		if !slices.ContainsFunc(names, isBehind) || p.first != nil || time.Now().After(deadline) || !pace.Sleep(p.cmd.Context(), sampled/10) {
			return names, nil
		}
	}
	return nil, nil
}

// sample looks twice at a routing group that seems empty. Its nodes are not read at the same moment, so a message
// that passes from one to another can be missing from both.
func (p *progress) sample() (*verify.Backlog, error) {
	b, err := p.look()
	if err == nil && b.Empty() && p.drain.GetKind() == "RoutingGroup" {
		return p.look()
	}
	return b, err
}

func (p *progress) look() (*verify.Backlog, error) {
	unaware, err := p.unaware() // The queues count only if they are read after the drain took effect.
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(p.cmd.Context(), p.question(p.waits))
	defer cancel()
	m, err := client.Queues(ctx, p.conn, &queuev1.ListRequest{AllNodes: true}, 0)
	if err != nil {
		return nil, err
	}
	b := verify.BacklogOf(p.drain, m, time.Now())
	b.Unaware = slices.DeleteFunc(unaware, func(name string) bool { _, silent := b.Silent[name]; return silent })
	b.NoRoute = b.NoRoute && len(b.Unaware) == 0
	if p.first == nil {
		p.first = b
	}
	return b, nil
}

// once shows where things stand now.
func (p *progress) once() error {
	if p.structured() {
		return nil
	}
	b, err := p.sample()
	if err != nil {
		return err
	}
	if err := p.print(b); err != nil {
		return err
	}
	if b.NoRoute {
		fmt.Fprintln(p.out, view.DrainNoRoute(p.drain.GetName(), b))
	} else if !b.Empty() {
		fmt.Fprintf(p.out, "--wait follows it until it is empty; `postroadctl queue list --busy` shows it at any time\n")
	}
	return nil
}

// follow waits until no mail is left, through restarts of the nodes.
func (p *progress) follow() error {
	ctx := p.cmd.Context()
	if p.cmd.Flags().Changed("timeout") {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, p.timeout)
		defer cancel()
	}
	tick := time.NewTicker(sampled)
	defer tick.Stop()
	var last *verify.Backlog
	var lastErr error
	for {
		b, err := p.sample()
		switch {
		case err != nil:
			if lastErr == nil {
				fmt.Fprintf(p.stderr, "%v; trying again\n", failed(err))
			}
		default:
			if err := p.print(b); err != nil {
				return err
			}
			if b.Empty() {
				return nil
			}
			if b.NoRoute {
				return &failure{errors.New(view.DrainNoRoute(p.drain.GetName(), b)), exitPartial}
			}
			last = b
		}
		lastErr = err
		select {
		case <-tick.C:
		case <-ctx.Done():
			return p.gaveUp(last, lastErr)
		}
	}
}

// gaveUp returns the error for a wait that ended before the queues were empty.
func (p *progress) gaveUp(last *verify.Backlog, err error) error {
	if p.cmd.Context().Err() != nil {
		return &failure{fmt.Errorf("interrupted; %s stays drained", p.drain.GetName()), exitPartial}
	}
	if err != nil {
		return failed(err)
	}
	if last != nil && len(last.Unaware) > 0 {
		return &failure{fmt.Errorf("after %v %s", p.timeout, view.DrainUnaware(last.Unaware[0])), exitUnavailable}
	}
	if last == nil || last.Left+last.Events == 0 {
		return &failure{fmt.Errorf("after %v it is not known whether %s is empty: a node does not answer", p.timeout, p.drain.GetName()), exitUnavailable}
	}
	return &failure{fmt.Errorf("after %v %s", p.timeout, view.DrainLeftover(last)), exitPartial}
}

// print writes a sample unless it repeats the previous one.
func (p *progress) print(b *verify.Backlog) error {
	text := view.DrainProgress(p.drain.GetName(), p.first, b)
	if text == p.printed {
		return nil
	}
	p.printed = text
	if p.structured() {
		for _, name := range b.Unaware {
			fmt.Fprintln(p.stderr, view.DrainUnaware(name))
		}
		return p.line(p.out, &queuev1.ListResponse{Queues: b.Queues, Missing: b.Silent})
	}
	_, err := fmt.Fprintf(p.out, "%s  %s", b.At.Format(time.TimeOnly), text)
	return err
}
