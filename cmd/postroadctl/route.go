package main

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/node/admin/client"
	"github.com/postroad/postroad/node/admin/view"
	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
)

func routeExplain(c *cli) *cobra.Command {
	req := &topologyv1.ExplainRequest{}
	var at, size string
	cmd := &cobra.Command{
		Use:   "explain ADDRESS",
		Short: "Show the route of mail to an address, and why it was chosen",
		Long: `Show which route mail to an address takes, and why the other routes were not chosen.
Among equal bridgeheads, a node chooses by GUID hash. -o wide shows the hash values.

The answer says whether a virtual server refuses the message, with the setting and the reply.
If that depends on a fact that you have not given, it names the fact. Nothing is sent, and
neither DNS nor a milter is asked. With --client alone, the client is not authenticated.

The answer names the mail rules that would hold, return, redirect or journal the message. If a
rule depends on something that the flags cannot give, such as a header field, the answer says so
and assumes that the rule does not match.

Each change that a rewrite rule makes is shown, at arrival and at departure. The header fields
From and To are assumed to hold the sender and the recipient. Without --client or --account, the
route is that of a client that may relay.

With --at, the answer comes from an earlier routing table. Give the version of the table, which
'route log' and tracking show, or a time. A time may be written as 2026-05-04T12:30:00Z, in
local time as "2026-05-04 12:30" or 12:30, or as an age such as 90m. The address is still
expanded with the current mailboxes and distribution groups, and mail rules are left out.

A node can rebuild its last 256 tables, even after a restart, as long as their data fits in 16
MiB. If you ask for an older table, the error names the oldest one available.`,
		Example: "  postroadctl route explain olav@example.test --from paris-1\n  postroadctl route explain someone@example.net --size 5M --priority low\n" +
			"  postroadctl route explain someone@example.net --sender trainee@example.test\n  postroadctl route explain olav@example.test --at 90m\n" +
			"  postroadctl route explain someone@example.net --sender scan@mfp3.local --client 10.20.4.11",
		Args: needs("ADDRESS"),
		RunE: c.run(func(ctx context.Context, args []string) error {
			req.Address = syntax.BareAddress(args[0])
			req.Sender = syntax.BareAddress(req.Sender)
			if err := setAt(req, at, time.Now()); err != nil {
				return &failure{err, exitUsage}
			}
			var err error
			if req.Size, err = octets(size); err != nil {
				return &failure{err, exitUsage}
			}
			m, err := topologyv1.NewTopologyServiceClient(c.conn).Explain(ctx, req)
			if err != nil {
				return err
			}
			if at == "" && !c.structured() {
				c.addDeferrals(ctx, req.GetFrom(), m)
			}
			if c.format == "wide" {
				return c.answerText(m, view.WideRoute(m))
			}
			return c.answerText(m, view.Route(m))
		}),
	}
	f := cmd.Flags()
	f.StringVar(&req.From, "from", "", "show the route from this server (default: the node that you are connected to)")
	f.StringVar(&req.Sender, "sender", "", "envelope sender; \"<>\" for a bounce from another host")
	f.BoolVar(&req.Authenticated, "authenticated", false, "assume that the sender has authenticated")
	f.BoolVar(&req.Local, "local", false, "assume that a program on the server submits the message with sendmail")
	f.StringVar(&req.Client, "client", "", "IP address of the client that sends the message")
	f.StringVar(&req.Helo, "helo", "", "name that the client gives in HELO or EHLO")
	f.StringVar(&req.Account, "account", "", "account with which the client has authenticated")
	f.StringVar(&req.VirtualServer, "virtual-server", "", "virtual server to which the client connects (default: each of the node)")
	f.StringVar(&size, "size", "0", "size of the message in bytes, or with a unit as in 500K, 5M or 1G")
	f.StringVar(&at, "at", "", "use the routing table of this version or time (default: the current table)")
	f.StringVar(&req.Priority, "priority", "", "priority of the message: low, normal or high")
	f.BoolVar(&req.System, "system", false, "assume a message that Postroad itself creates, such as a bounce; its sender is <>")
	return cmd
}

// deferralsTimeout keeps a node with very many queues from delaying the route.
const deferralsTimeout = 2 * time.Second

// addDeferrals adds what the queues of a node know about the routes. The routes are worth showing without that.
func (c *cli) addDeferrals(ctx context.Context, node string, m *topologyv1.ExplainResponse) {
	ctx, cancel := context.WithTimeout(ctx, deferralsTimeout)
	defer cancel()
	queues, _ := client.Queues(ctx, c.conn, &queuev1.ListRequest{Node: node}, 0) // After an error, the routes say "unknown".
	view.AddDeferrals(m, queues)
}

// setAt parses --at, which names a routing table by its version or by a time.
func setAt(req *topologyv1.ExplainRequest, at string, now time.Time) error {
	if at == "" {
		return nil
	}
	if v, err := strconv.ParseUint(at, 10, 64); err == nil {
		req.At = &topologyv1.ExplainRequest_AtVersion{AtVersion: v}
		return nil
	}
	t, err := moment(at, now)
	if err == nil {
		req.At = &topologyv1.ExplainRequest_AtUnixMs{AtUnixMs: t.UnixMilli()}
	}
	return err
}

// moment parses a time in the past: a date, a time of today, or how long ago it was.
func moment(s string, now time.Time) (time.Time, error) {
	if d, err := syntax.ParseTime(strings.TrimSuffix(s, " ago")); err == nil && d >= 0 {
		return now.Add(-d), nil
	}
	if t, err := syntax.ParseDate(s, now.Location()); err == nil {
		return t, nil
	}
	for _, layout := range []string{time.TimeOnly, "15:04"} {
		if t, err := time.ParseInLocation(layout, s, now.Location()); err == nil {
			y, m, d := now.Date()
			return time.Date(y, m, d, t.Hour(), t.Minute(), t.Second(), t.Nanosecond(), now.Location()), nil
		}
	}
	return time.Time{}, fmt.Errorf("--at %s: must be a version (871), a time (2026-05-04T12:30:00Z, \"2026-05-04 12:30\", 12:30) or how long ago (90m)", s)
}

// octets reads --size.
func octets(s string) (int64, error) {
	n, err := syntax.ParseSize(s)
	if err != nil {
		err = fmt.Errorf("--size %s: %w", s, err)
	}
	return n, err
}
