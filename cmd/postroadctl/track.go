package main

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/node/admin/client"
	"github.com/postroad/postroad/node/admin/view"
	handoverv1 "github.com/postroad/postroad/proto/postroad/handover/v1"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
)

func trackFollow(c *cli) *cobra.Command {
	var server string
	cmd := &cobra.Command{
		Use:   "follow MESSAGE-ID",
		Short: "Show what happened to a message, for each recipient",
		Long: `Show what happened to a message. The output begins with one line for each recipient: the state,
the node, the connector and the full reply. Failures come first, and at most 50 recipients are
listed. The events of the message and its bounces on all nodes follow, with the TLS of each hop.
If the output goes to a pipe or a file, the lines for the recipients go to standard error.

Name the message by its Message-ID header, its queue ID, or its origin ID, which is its queue ID on
the first node.`,
		Example: "  postroadctl track follow '<one@example.com>'",
		Args:    needs("MESSAGE-ID"),
		RunE: c.run(func(ctx context.Context, args []string) error {
			m, err := trackingv1.NewTrackingServiceClient(c.conn).Follow(ctx, &trackingv1.FollowRequest{Message: args[0], Node: server})
			if err != nil {
				fmt.Fprint(c.stderr, view.Untracked(client.Unsearched(err)))
				return err
			}
			if !c.structured() && c.format != "name" {
				c.printOutcomes(ctx, m, server)
			}
			if !c.structured() {
				fmt.Fprint(c.stderr, view.ClocksApart(m.GetClocksAheadUs()))
			}
			return cmp.Or(c.answerTable(m, view.Trace(m.GetEvents(), m.GetClocksAheadUs())), c.searchGaps(m, false))
		}),
	}
	c.serverFlag(cmd, &server)
	return cmd
}

func trackFind(c *cli) *cobra.Command {
	req := &trackingv1.SearchRequest{}
	var server, since, until, states, levels string
	var asCSV bool
	cmd := &cobra.Command{
		Use:   "find [TEXT]",
		Short: "Search the tracking events by sender, recipient, host, reply and time",
		Long: `Search the tracking events by sender, recipient, host, reply and time. An event is shown if it meets
all conditions. Without --since, only the last hour is searched. Each node logs who searched for what.

With --summary, each message that has such an event gets one line, with its last state on all nodes
and the reply of the other host, or the reason why it is queued. If an address, a host, a client, an
account or a code is given, the summary also lists the matching refusals and failed authentications.
A search for a recipient reports only that recipient, and --state then applies to it.

TEXT is the search field of the console: an address, a domain, an ID, an IP address, a network, or
the name of a device or an account. If nothing is found under TEXT, it is completed from the known
people, devices, accounts and senders, and standard error says what was searched for. The start of
an IP address, such as 10.9.0., is a network. TEXT, --state and --csv each imply --summary.

--tls looks at the last hop, to an outside host or a mailbox: --tls none finds mail that has left in
clear text. Together with TEXT, --client, --account or --subject, --tls and --connector imply --summary.`,
		Example: `  postroadctl track find --summary --recipient ada@example.com --since 2d
  postroadctl track find --refused --host 192.0.2.7
  postroadctl track find --code 5xx --recipient @example.net --since 09:00 --until 12:00
  postroadctl track find --tls none --connector internet --since 7d
  postroadctl track find 10.20.4.0/24 --state refused,failed --since 7d --csv`,
		Args: func(cmd *cobra.Command, args []string) error { return needs()(cmd, args[min(len(args), 1):]) },
	}
	f := cmd.Flags()
	cmd.RunE = c.run(func(ctx context.Context, args []string) (err error) {
		if req.States, err = view.ParseStates(states); err != nil {
			return &failure{fmt.Errorf("--state: %w", err), exitUsage}
		}
		if req.Tls, err = view.ParseTLSLevels(levels); err != nil {
			return &failure{fmt.Errorf("--tls: %w", err), exitUsage}
		}
		req.Text = strings.Join(args, "")
		req.Summary = req.GetSummary() || req.GetText()+states != "" || asCSV || client.JoinsEvents(req)
		req.Node, req.AllNodes = c.targetNode(server)
		if req.SinceUnixUs, req.UntilUnixUs, err = searchedTime(since, until, time.Now()); err != nil {
			return &failure{err, exitUsage}
		}
		if req.GetSummary() && !f.Changed("limit") {
			req.Limit = 0 // the node's default for messages
		}
		search := c.search
		if asCSV {
			search = c.searchAsCSV
		}
		err = search(ctx, req)
		if req.GetSubject() != "" {
			c.warnOfUnrecordedSubjects(ctx)
		}
		return err
	})
	f.StringVar(&req.Sender, "sender", "", "show only this sender: an address, @domain or *.domain")
	f.StringVar(&req.Recipient, "recipient", "", "show only this recipient: an address, @domain or *.domain")
	f.StringVar(&req.Message, "message", "", "show only this message: a Message-ID, a queue ID or an origin ID")
	f.StringVar(&req.Host, "host", "", "show only this client or next hop: a host name, *.domain or an IP address")
	f.StringVar(&req.Client, "client", "", "show only this client: an IP address, a network or the name of a device")
	f.StringVar(&req.Account, "account", "", "show only this account, with which the client authenticated or tried to")
	f.StringVar(&req.Connector, "connector", "", "show only mail that goes over this connector")
	f.StringVar(&levels, "tls", "", "show only mail that has left with one of these TLS levels: none, encrypted, verified, local or unknown")
	f.StringVar(&states, "state", "", "show only messages with a recipient in one of these states, such as failed,deferred")
	f.BoolVar(&asCSV, "csv", false, "print the summary as CSV for a spreadsheet (10000 messages unless --limit is given)")
	f.StringVar(&req.Code, "code", "", "show only this reply: 550, 5xx, 5.1.1 or 5.x.x")
	f.StringVar(&req.Subject, "subject", "", "show only subjects with all these words; the organisation must have set tracking.subjects")
	f.StringVar(&since, "since", "1h", "start of the search: how long ago (90m, 2d), or a date and time")
	f.StringVar(&until, "until", "", "end of the search, written like --since")
	f.BoolVar(&req.Summary, "summary", false, "show one line for each message, with its last state")
	f.BoolVar(&req.Refused, "refused", false, "show the clients that were refused, instead of accepted mail")
	f.Int32Var(&req.Limit, "limit", defaultEvents, "show at most this many of the latest events; with --summary, messages (100 unless given)")
	c.serverFlag(cmd, &server)
	return cmd
}

const defaultEvents = 1000

// searchedTime reads --since and --until as Unix times in microseconds. Without --until, to is 0.
func searchedTime(since, until string, now time.Time) (from, to int64, err error) {
	read := func(flag, text string) (int64, error) {
		if d, err := syntax.ParseTime(text); err == nil { // a negative duration is allowed, for clocks that are ahead
			return now.Add(-d).UnixMicro(), nil
		}
		t, err := moment(text, now)
		if err != nil {
			return 0, fmt.Errorf(`--%s %s: must be how long ago (90m, 2d) or a time ("2026-05-04 12:30", 12:30)`, flag, text)
		}
		return t.UnixMicro(), nil
	}
	if from, err = read("since", since); err != nil || until == "" {
		return from, 0, err
	}
	if to, err = read("until", until); err == nil && to <= from {
		err = fmt.Errorf("--until %s: must be later than --since, which is %s; give an earlier --since", until, since)
	}
	return from, to, err
}

// search asks with Find where that is enough, because scripts read the JSON of that answer.
func (c *cli) search(ctx context.Context, req *trackingv1.SearchRequest) error {
	if req.GetLimit() > client.EventPage && !req.GetSummary() {
		return c.searchInPages(req)
	}
	if findSuffices(req) {
		m, err := trackingv1.NewTrackingServiceClient(c.conn).Find(ctx, &trackingv1.FindRequest{
			Message: req.GetMessage(), Sender: req.GetSender(), Recipient: req.GetRecipient(), SinceUnixUs: req.GetSinceUnixUs(),
			Limit: req.GetLimit(), AllNodes: req.GetAllNodes(), Node: req.GetNode(),
		})
		if err != nil {
			return err
		}
		if _, full := m.GetIncomplete()[client.NoRoom]; full {
			return c.searchInPages(req)
		}
		limited := len(m.GetEvents()) >= cmp.Or(max(int(req.GetLimit()), 0), defaultEvents)
		return cmp.Or(c.answerTable(m, view.Events(m.GetEvents())), c.searchGaps(m, limited))
	}
	m, err := c.searchCompleting(ctx, req)
	if err != nil {
		return err
	}
	if _, full := m.GetIncomplete()[client.NoRoom]; full && !req.GetSummary() {
		return c.searchInPages(req)
	}
	if !c.structured() {
		c.explainWaiting(ctx, m)
	}
	defer c.nextPage(m)
	return cmp.Or(c.answerTable(m, searchTable(req, m)), c.searchGaps(m, m.GetLimited()))
}

func findSuffices(req *trackingv1.SearchRequest) bool {
	return req.GetHost()+req.GetCode()+req.GetSubject() == "" && req.GetUntilUnixUs() == 0 && !req.GetSummary() && !req.GetRefused() &&
		!client.NeedsConfirmation(req) && !client.SearchesHops(req)
}

func searchTable(req *trackingv1.SearchRequest, m *trackingv1.SearchResponse) view.Table {
	switch {
	case req.GetSummary():
		return view.Summaries(m.GetMessages())
	case req.GetRefused():
		return view.Refusals(m.GetEvents())
	}
	return view.Events(m.GetEvents())
}

// searched is an answer of the tracking service.
type searched interface {
	GetMissing() map[string]string
	GetIncomplete() map[string]string
	GetRemoved() []*handoverv1.RemovedHost
}

// searchGaps says what a search may have missed. Neither a limit that is reached nor a removed host is a failure.
func (p *printer) searchGaps(m searched, limited bool) error {
	fmt.Fprint(p.stderr, view.SearchGaps(m.GetIncomplete(), limited), view.Untracked(m.GetRemoved()))
	if err := p.missing(m.GetMissing()); err != nil || len(m.GetIncomplete()) == 0 {
		return err
	}
	return &failure{fmt.Errorf("%s could not search everything", syntax.Count(len(m.GetIncomplete()), "node")), exitPartial}
}
