package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/node/admin/client"
	"github.com/postroad/postroad/node/admin/view"
	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
)

// filterHelp is the paragraph of a help text that explains --filter.
func filterHelp(s filter.Subject) string {
	var names []string
	for _, f := range filter.Fields(s) {
		names = append(names, f.String())
	}
	devices := ""
	if s == filter.Messages {
		devices = " A client is an IP address, a network or the name of a Device."
	}
	return `

A filter compares fields with values. The operators are =, !=, <, <=, >, >=, ~ for a pattern with
* and ?, and =~ for a regular expression. Combine comparisons with "and", "or", "not" and
parentheses. Put a value in quotes if it contains spaces or parentheses. Write sizes as 10K, 5M or
1GiB, and ages as 30m, 2h or 3d.

` + strings.TrimSpace(view.Wrap("", "The fields are "+strings.Join(names, ", ")+"."+devices))
}

func queueList(c *cli) *cobra.Command {
	var oneNode, busy, empty bool
	req := &queuev1.ListRequest{}
	limit := 0
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List the queues of all nodes, and why mail is queued",
		Long: `List the queues of all nodes, and why mail is queued.

The table leaves out empty queues unless they are frozen. --empty, -o wide and -o json include the
empty queues. With --filter, the table shows every queue that matches, even an empty one.
If the output goes to a pipe or a file, the totals go to standard error.` + filterHelp(filter.Queues),
		Example: "  postroadctl queue list --filter 'state = retry and oldest > 2h'\n  postroadctl queue list --filter 'destination ~ *.shop.example'",
		Args:    needs(),
		RunE: c.run(func(ctx context.Context, _ []string) error {
			if c.cmd.Flags().Changed("limit") && limit <= 0 {
				return errLimit
			}
			req.Node = c.passedOn()
			req.AllNodes = req.GetAllNodes() && !oneNode && c.node == ""
			m, err := client.Queues(ctx, c.conn, req, limit)
			if err != nil {
				return err
			}
			if done, err := c.message(c.out, m); done {
				return cmp.Or(err, c.missing(m.GetMissing()))
			}
			short := !empty && c.format == "table" && req.GetFilter() == ""
			m.Queues = slices.DeleteFunc(m.GetQueues(), func(q *queuev1.Queue) bool {
				// A frozen queue is shown even if it is empty, so that it can be thawed.
				return q.GetMessages() == 0 && (busy || short && q.GetState() != queuev1.State_STATE_FROZEN)
			})
			if err := c.printQueues(req, m); err != nil {
				return err
			}
			printNextPage(c.stderr, "more queues", m.GetNextPageToken())
			return c.missing(m.GetMissing())
		}),
	}
	f := cmd.Flags()
	f.BoolVar(&oneNode, "one", false, "ask only the node that you are connected to (same as --all-nodes=false)")
	f.BoolVar(&req.AllNodes, "all-nodes", true, "ask all nodes")
	f.BoolVar(&busy, "busy", false, "show only queues that contain messages")
	f.BoolVar(&empty, "empty", false, "show empty queues too")
	f.StringVar(&req.Filter, "filter", "", "show only the queues that match this filter")
	f.IntVar(&limit, "limit", 0, "show at most this many queues (default: all)")
	f.StringVar(&req.PageToken, "page", "", "continue a list that --limit cut short, with the token that it printed")
	return cmd
}

// forPerson reports whether a plain table goes to a terminal. A script needs the heading first, and rows that stand alone.
func (p *printer) forPerson() bool { return p.format == "table" && p.columns > 0 }

func (p *printer) printQueues(req *queuev1.ListRequest, m *queuev1.ListResponse) error {
	defer p.note(view.BlockLines(view.BlocksOfQueues(m)))
	if len(m.GetQueues()) > 0 && p.forPerson() {
		summary, t := view.QueuesByCause(req, m, time.Now())
		return cmp.Or(printText(p.out, summary), p.printTable(p.out, t))
	}
	t := view.Queues(m, time.Now())
	switch {
	case p.format != "table":
		return p.printTable(p.out, t)
	case len(t.Rows) == 0:
		return printText(p.out, strings.Join(slices.Insert(t.Notes, 0, view.NoQueues(req, m)), "\n")+"\n")
	}
	err := p.printTable(p.out, t)
	p.printSummary(view.QueueTotals(req, m))
	return err
}

var errLimit = &failure{errors.New("--limit: must be 1 or more"), exitUsage}

// printNextPage prints the flag that fetches the next page.
func printNextPage(w io.Writer, what, token string) {
	if token != "" {
		fmt.Fprintf(w, "there are %s: repeat with --page %s\n", what, token)
	}
}

// serverFlag is for commands that ask all nodes unless one is named.
func (c *cli) serverFlag(cmd *cobra.Command, server *string) {
	cmd.Flags().StringVar(server, "server", "", "ask only the node with this name (default: all nodes)")
}

// targetNode returns the node to ask, or true for all nodes.
func (c *connection) targetNode(server string) (node string, all bool) {
	if server == "" && c.node == "" {
		return "", true
	}
	return cmp.Or(server, c.passedOn()), false
}
