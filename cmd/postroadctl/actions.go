package main

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/postroad/postroad/node/admin/verify"
	"github.com/postroad/postroad/node/admin/view"
	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
)

// actWithin is how long an action may take, unless --timeout says otherwise: a
// filter reads every message.
const actWithin = 2 * time.Minute

// actFlags are the flags of the commands that act on queues and messages.
type actFlags struct {
	yes, dryRun, allNodes bool
	ndr, noNDR            bool
	reason, filter, to    string
	destination, nextHop  string
	connector             string
}

// hasPattern reports whether queues are selected by destination, next hop or connector.
func (f *actFlags) hasPattern() bool {
	return f.destination != "" || f.nextHop != "" || f.connector != ""
}

// pattern returns that selection, or nil if there is none.
func (f *actFlags) pattern() *queuev1.Likeness {
	if !f.hasPattern() {
		return nil
	}
	return &queuev1.Likeness{Destination: f.destination, NextHop: f.nextHop, Connector: f.connector}
}

func (f *actFlags) patternFlags(fl *pflag.FlagSet, more string) {
	fl.StringVar(&f.destination, "destination", "", "select the queues for this destination"+more)
	fl.StringVar(&f.nextHop, "next-hop", "", "select the queues for this next hop"+more)
	fl.StringVar(&f.connector, "connector", "", "select the queues that use this connector"+more)
}

// These paragraphs end the help of several commands. Queues and messages have different fields.
const (
	aboutQueueFilters = `

--filter selects queues by their fields, for example 'state = retry and oldest > 2h' or
'destination ~ *.shop.example'. 'queue list --help' and docs/reference/syntax.md describe the
syntax.`
	aboutMessageFilters = `

--filter selects messages by their fields, for example 'state = retry and age > 2h' or
'sender ~ *@shop.example'. 'queue messages --help' and docs/reference/syntax.md describe the syntax.`
	aboutMessageIDs = `

An ID is the queue ID of a message, which 'queue messages' shows, or a Message-ID. A Message-ID
selects all messages that have it.`
	aboutDeleting = `

You must give either --ndr, which sends each sender a bounce with the status 4.3.2, or --no-ndr,
which sends none. The text of --reason appears in logs, tracking and lists. With --ndr, the senders
read it too.

A message that is being delivered is deleted after that attempt if it is still queued, even if the
node restarts in between.`
	aboutRedirecting = `

--to connector:NAME sends the mail over an SMTPConnector or a ForeignConnector, which must accept the
recipient's address. --to HOST or HOST:PORT sends it directly to an SMTP host. --to auto restores
normal routing.`
)

func queueFreeze(c *cli) *cobra.Command {
	return actCommand(c, queuev1.Action_ACTION_FREEZE, false, &cobra.Command{
		Use:   "freeze [QUEUE...]",
		Short: "Put queues on hold: mail is queued, but not sent",
		Long: `Put queues on hold. Mail still enters a frozen queue, but none leaves until you run 'queue thaw',
even if the node restarts. Deliveries that are in progress finish.

QUEUE is the ID of a whole queue, from 'queue list'. For a single message, use 'message freeze'.

Mail in a frozen queue does not expire, but its senders get delay notices. Mail that has not been
routed yet waits in the queues with the IDs pre-submission, reports, directory and routing, which
you can freeze too.

QUEUE and --filter select only queues that exist now. To freeze future queues as well, use
--destination, --next-hop or --connector, which take patterns with * and ?, or give local or
deferred as QUEUE. 'queue list' shows these standing freezes, and 'queue thaw' with the same flags
ends them.` + aboutQueueFilters,
		Example: "  postroadctl queue freeze 3w5e11264sgsf --reason 'their host is overloaded'\n  postroadctl queue " +
			"freeze --filter 'destination ~ *example.com*'\n" +
			"  postroadctl queue freeze --next-hop mx.example.com --reason 'their host is overloaded'",
	})
}

func queueThaw(c *cli) *cobra.Command {
	return actCommand(c, queuev1.Action_ACTION_THAW, false, &cobra.Command{
		Use:   "thaw [QUEUE...]",
		Short: "Release frozen queues",
		Long: `Release queues that 'queue freeze' has put on hold. To end a freeze that was made with
--destination, --next-hop or --connector, give the same flags again.

QUEUE is the ID of a whole queue, from 'queue list'. For a single message, use 'message thaw'.` + aboutQueueFilters,
	})
}

func queueDelete(c *cli) *cobra.Command {
	return actCommand(c, queuev1.Action_ACTION_DELETE, false, &cobra.Command{
		Use:   "delete [QUEUE...]",
		Short: "Delete the messages in queues, with or without a bounce",
		Long: `Delete the messages that wait in the named queues, or the messages that match --filter. If a message
has several recipients, only the selected recipients are deleted.

QUEUE is the ID of a whole queue, from 'queue list'. For a single message, use 'message delete'.` + aboutDeleting + aboutMessageFilters,
		Example: "  postroadctl queue delete --filter 'sender = spam@example.net' --no-ndr --reason 'spam run'",
	})
}

func queueRedirect(c *cli) *cobra.Command {
	return actCommand(c, queuev1.Action_ACTION_REDIRECT, false, &cobra.Command{
		Use:   "redirect [QUEUE...] --to connector:NAME|HOST[:PORT]|auto",
		Short: "Send the mail that is now in queues by another route",
		Long: `Send the mail that is now in queues by another route. Mail that arrives later takes its usual route.
To redirect that mail too, use a MailRule.

QUEUE is the ID of a whole queue, from 'queue list'. For a single message, use 'message redirect'.` + aboutRedirecting + aboutMessageFilters,
		Example: "  postroadctl queue redirect 3w5e11264sgsf --to connector:backup --reason 'line is down'",
	})
}

func messageCommand(c *cli) *cobra.Command {
	return group("message", "Show, hold, release, delete, redirect or resend single messages",
		actCommand(c, queuev1.Action_ACTION_FREEZE, true, &cobra.Command{
			Use:   "freeze [ID...]",
			Short: "Put messages on hold",
			Long: `Put messages on hold until you run 'message thaw', even if the node restarts. A frozen message does
not expire, and its sender gets no delay notice.` + aboutMessageIDs + aboutMessageFilters,
		}),
		actCommand(c, queuev1.Action_ACTION_THAW, true, &cobra.Command{
			Use:   "thaw [ID...]",
			Short: "Release messages that an administrator, a rule or a milter has frozen",
			Long: `Release frozen messages.

Mail that a milter or the DMARC check has frozen with the action "quarantine" is protected against
release by accident. It is released only by its ID, or by a --filter that contains
'hold = quarantine'. The filter 'hold = limit' releases the mail that only a rate limit has frozen.` + aboutMessageIDs + aboutMessageFilters,
		}),
		actCommand(c, queuev1.Action_ACTION_DELETE, true, &cobra.Command{
			Use:   "delete [ID...]",
			Short: "Delete messages, with (--ndr) or without (--no-ndr) a bounce",
			Long:  `Delete waiting messages.` + aboutDeleting + aboutMessageIDs + aboutMessageFilters,
		}),
		actCommand(c, queuev1.Action_ACTION_REDIRECT, true, &cobra.Command{
			Use:   "redirect [ID...] --to connector:NAME|HOST[:PORT]|auto",
			Short: "Send messages by another route",
			Long:  `Send waiting messages by another route.` + aboutRedirecting + aboutMessageIDs + aboutMessageFilters,
		}),
		messageResend(c),
		messageShow(c),
		messagePreview(c),
		messageExport(c),
	)
}

func actCommand(c *cli, action queuev1.Action, onMessages bool, cmd *cobra.Command) *cobra.Command {
	var f actFlags
	destructive := isDestructive(action)
	cmd.RunE = c.runLong(func(_ context.Context, args []string) error {
		req := &queuev1.ActRequest{
			Action: action, OnMessages: onMessages, Filter: f.filter, Report: f.ndr, To: f.to, Reason: f.reason, By: operator(),
			Like: f.pattern(),
		}
		if onMessages {
			req.Messages = args
		} else {
			req.Queues = args
		}
		return c.act(req, f)
	})
	cmd.Args = func(cmd *cobra.Command, args []string) error { return f.check(action, destructive, cmd, args) }
	fl := cmd.Flags()
	if onMessages || destructive {
		fl.StringVar(&f.filter, "filter", "", "select the messages that match this filter")
	} else {
		fl.StringVar(&f.filter, "filter", "", "select the queues that match this filter")
		f.patternFlags(fl, ", including future ones")
	}
	if action == queuev1.Action_ACTION_DELETE {
		fl.BoolVar(&f.ndr, "ndr", false, "send each sender a bounce (non-delivery report)")
		fl.BoolVar(&f.noNDR, "no-ndr", false, "send no bounces")
	}
	if action == queuev1.Action_ACTION_REDIRECT {
		fl.StringVar(&f.to, "to", "", "new route: connector:NAME, HOST, HOST:PORT or auto")
	}
	f.common(cmd)
	describeScope(cmd, action)
	if action == queuev1.Action_ACTION_DELETE {
		fl.Lookup("reason").Usage += "; with --ndr, the senders read it too"
	}
	return cmd
}

// describeScope adds the rules of [cli.scopeOf] to the help of a command.
func describeScope(cmd *cobra.Command, action queuev1.Action) {
	cmd.Long += "\n\nThe command acts on all nodes, unless --node names one."
	usage := "act on all nodes, even at root's socket"
	if isDestructive(action) {
		cmd.Long += ` With --yes or without a terminal, it acts
only on the node that you are connected to and counts the matches on the others, unless you add
--all-nodes.`
		usage = "act on all nodes, even with --yes, without a terminal or at root's socket"
	}
	cmd.Long += "\nAt root's socket, without a context, it acts only on that host unless you add --all-nodes."
	cmd.Flags().Lookup("all-nodes").Usage = usage
}

func (f *actFlags) common(cmd *cobra.Command) {
	fl := cmd.Flags()
	fl.BoolVar(&f.allNodes, "all-nodes", false, "act on all nodes, not only on the node that you are connected to")
	fl.StringVar(&f.reason, "reason", "", "reason to record in logs, tracking and lists")
	fl.BoolVar(&f.yes, "yes", false, "do not ask for confirmation")
	fl.BoolVar(&f.dryRun, "dry-run", false, "show what would be affected, and change nothing")
}

// reasonFor returns --reason. A node demands a reason even for a dry run, so that gets one of its own.
func (f *actFlags) reasonFor(dryRun bool) string {
	if dryRun {
		return cmp.Or(f.reason, "dry run")
	}
	return f.reason
}

// readers names the readers of --reason other than administrators.
func (f *actFlags) readers() string {
	if f.ndr {
		return ", and to the senders"
	}
	return ""
}

// check refuses a command line that is incomplete or ambiguous.
func (f *actFlags) check(action queuev1.Action, destructive bool, cmd *cobra.Command, args []string) error {
	path := pathOf(cmd)
	switch {
	case f.hasPattern() && (len(args) > 0 || f.filter != ""):
		return fmt.Errorf("%s: --destination, --next-hop and --connector mean all queues that are like that; give no IDs and no --filter beside", path)
	case len(args) == 0 && f.filter == "" && !f.hasPattern():
		return fmt.Errorf("%s: name what is meant, by IDs or by --filter", path)
	case slices.Contains(args, ""):
		return fmt.Errorf("%s: an ID is empty", path)
	case action == queuev1.Action_ACTION_DELETE && f.ndr == f.noNDR:
		return fmt.Errorf("%s: say whether senders are told: --ndr or --no-ndr", path)
	case action == queuev1.Action_ACTION_REDIRECT && f.to == "":
		return fmt.Errorf("%s: say where to: --to connector:NAME, HOST, HOST:PORT or auto", path)
	case destructive && f.reason == "" && !f.dryRun:
		return fmt.Errorf("%s: say why: --reason TEXT goes into the logs%s", path, f.readers())
	}
	return nil
}

// act shows what an action would affect, asks for confirmation, and then carries it out.
func (c *cli) act(req *queuev1.ActRequest, f actFlags) error {
	scope := c.scopeOf(req.GetAction(), f)
	req.Node, req.AllNodes = c.node, scope.reachesAll()
	ask := func(dry bool) (*queuev1.ActResponse, error) {
		ctx, cancel := context.WithTimeout(c.cmd.Context(), c.timeoutOr(actWithin))
		defer cancel()
		req.DryRun = dry
		req.Reason = f.reasonFor(dry)
		return queuev1.NewQueueServiceClient(c.conn).Act(ctx, req)
	}
	// leftOut names the nodes that the action has not reached.
	leftOut := func(m *queuev1.ActResponse) error {
		c.tellOfOtherNodes(scope, req, m)
		if f.dryRun {
			return c.missing(m.GetMissing())
		}
		return c.unreached(m.GetMissing())
	}
	if !f.dryRun && !f.yes {
		m, err := ask(true)
		if err != nil {
			return err
		}
		cut := verify.Unfinished(m)
		notFound := withCode(verify.NotFound(m, req), exitNotFound)
		// A standing freeze has an effect even if no mail waits now.
		if verify.Touched(m) == 0 && (req.GetLike() == nil || notFound != nil) {
			if cut == nil && notFound == nil {
				fmt.Fprintln(c.out, "there is nothing to do")
			}
			return cmp.Or(cut, notFound, withCode(verify.Unchanged(m), exitConflict), leftOut(m))
		}
		_ = c.missing(m.GetMissing()) // The counts leave these nodes out, but the action reaches them too.
		if cut != nil {
			fmt.Fprintln(c.stderr, cut)
		}
		if err := c.confirm(view.PlannedByNode(req, m) + view.Planned(req, m)); err != nil {
			return err
		}
	}
	m, err := ask(f.dryRun)
	if err != nil {
		return err
	}
	if scope == allByDefault {
		c.ownResultFirst(m)
	}
	printed := c.answerText(m, view.Acted(req, m))
	if f.dryRun && !c.structured() {
		fmt.Fprint(c.summaryOutput(), view.PlannedByNode(req, m))
	}
	return cmp.Or(printed, verify.Unfinished(m), withCode(verify.Unrouted(m), exitConflict), unmet(req, m), leftOut(m))
}

// unmet returns the error for the targets that an action could not change or find.
func unmet(req *queuev1.ActRequest, m *queuev1.ActResponse) error {
	return cmp.Or(withCode(verify.Unchanged(m), exitConflict), withCode(verify.NotFound(m, req), exitNotFound))
}

// confirm asks a question and reads the answer. A script without input must pass --yes instead.
func (c *cli) confirm(question string) error {
	fmt.Fprint(c.stderr, question, "? [y/N] ")
	answer, err := bufio.NewReader(c.cmd.InOrStdin()).ReadString('\n')
	switch strings.ToLower(strings.TrimSpace(answer)) {
	case "y", "yes":
		return nil
	case "":
		if err != nil {
			fmt.Fprintln(c.stderr)
			return errors.New("nobody answered; --yes does it without asking")
		}
	}
	return &failure{errors.New("not done"), exitFailed}
}
