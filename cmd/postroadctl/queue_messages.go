package main

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/node/admin/client"
	"github.com/postroad/postroad/node/admin/view"
	"github.com/postroad/postroad/node/mail"
	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
)

func queueMessages(c *cli) *cobra.Command {
	var oneNode bool
	req := &queuev1.MessagesRequest{}
	cmd := &cobra.Command{
		Use:   "messages [QUEUE]",
		Short: "List queued messages: all, those in one queue, or those that match a filter",
		Long: `List the queued messages on all nodes, or on the node that --node names, in the order in which
they were accepted. Mail that arrives or leaves between two pages does not cause other messages to
be skipped or repeated. QUEUE is the ID of a queue, from 'queue list'.

The QUEUE failed lists the mail that has failed or expired, and that 'message resend' can send again.

If a node has to search very many messages, the search continues until it has found --limit messages
or --timeout has passed. After a timeout, the command says how far it got.` + filterHelp(filter.Messages),
		Example: "  postroadctl queue messages --filter 'sender ~ *@shop.example and size > 5M'\n" +
			"  postroadctl queue messages --queue 1k3v9 --limit 20",
		Args: cobra.MaximumNArgs(1),
		RunE: c.run(func(ctx context.Context, args []string) error {
			if len(args) > 0 && req.GetQueue() != "" && args[0] != req.GetQueue() {
				return &failure{fmt.Errorf("two queues: %s and --queue %s; name one", args[0], req.GetQueue()), exitUsage}
			}
			if len(args) > 0 {
				req.Queue = args[0]
			}
			if req.GetLimit() <= 0 {
				return errLimit
			}
			req.AllNodes = req.GetAllNodes() && !oneNode && c.node == ""
			req.Node = c.passedOn()
			m, err := client.Messages(ctx, c.conn, req)
			if err != nil {
				return err
			}
			if done, err := c.message(c.out, m); done {
				return cmp.Or(err, c.missing(m.GetMissing()))
			}
			if err := c.printQueuedMessages(req, m); err != nil {
				return err
			}
			if len(m.GetMessages()) < int(req.GetLimit()) && m.GetNextPageToken() != "" {
				fmt.Fprintf(c.stderr, "the search timed out after %s, accepted up to %s\n",
					syntax.Count(m.GetLookedAt(), "message"), time.UnixMilli(m.GetLookedUntilUnixMs()).Format(time.DateTime))
			}
			printNextPage(c.stderr, "more messages", m.GetNextPageToken())
			return c.missing(m.GetMissing())
		}),
	}
	f := cmd.Flags()
	f.StringVar(&req.Queue, "queue", "", "show only the queue with this ID")
	f.StringVar(&req.Filter, "filter", "", "show only the messages that match this filter")
	f.BoolVar(&req.AllNodes, "all-nodes", true, "ask all nodes")
	f.BoolVar(&oneNode, "one", false, "ask only the node that you are connected to (same as --all-nodes=false)")
	f.Int32Var(&req.Limit, "limit", 100, "show at most this many messages")
	f.StringVar(&req.PageToken, "page", "", "continue a list, with the token that its last page printed")
	return cmd
}

func (p *printer) printQueuedMessages(req *queuev1.MessagesRequest, m *queuev1.MessagesResponse) error {
	table := view.Messages(m.GetMessages(), time.Now())
	if req.GetQueue() == mail.QueueFailed {
		table = view.FailedMessages(m.GetMessages())
	}
	switch {
	case !p.forPerson():
		return p.printTable(p.out, table)
	case len(table.Rows) == 0:
		return printText(p.out, view.NoMessages(req, m)+"\n")
	}
	return p.printTable(p.out, view.WithoutRepeatedErrors(table))
}

func queueShape(c *cli) *cobra.Command {
	req := &queuev1.ShapeRequest{}
	cmd := &cobra.Command{
		Use:   "shape",
		Short: "Count queued messages by age, for each destination or sender domain",
		Long: `Count the queued messages of all nodes by age, like Postfix's qshape. The rows with the most
messages come first.

By destination, a message counts once in each queue in which it has a recipient. By sender domain,
each message counts once.

The column headings are ages in minutes. A column counts the messages that are younger than its
heading and are not counted in an earlier column.

The command reads every message, which takes some seconds for a million messages.`,
		Example: "  postroadctl queue shape\n  postroadctl queue shape --by sender-domain",
		Args:    needs(),
		RunE: c.run(func(ctx context.Context, _ []string) error {
			req.Node = c.passedOn()
			req.AllNodes = req.GetAllNodes() && c.node == ""
			m, err := queuev1.NewQueueServiceClient(c.conn).Shape(ctx, req)
			if err != nil {
				return err
			}
			return cmp.Or(c.answerTable(m, view.Shape(m, req.GetBy())), c.missing(m.GetMissing()))
		}),
	}
	f := cmd.Flags()
	f.StringVar(&req.By, "by", "destination", "group the messages by destination or sender-domain")
	f.BoolVar(&req.AllNodes, "all-nodes", true, "ask all nodes, unless --node names one")
	return cmd
}
