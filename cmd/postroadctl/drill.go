package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/postroad/postroad/cmd/endpoints"
	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/node/admin/view"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

func drillLoseDisk(c *cli) *cobra.Command {
	d := &drill{c: c, wish: &directoryv1.SecondCopy{}}
	var mode string
	var yes bool
	cmd := &cobra.Command{
		Use:   "lose-disk NODE",
		Short: "Destroy a node's data while it accepts mail, and count the mail that still arrives",
		Long: `Destroy a node's data while it accepts mail, and count the mail that still arrives. The drill shows
what second copies protect. It works only on nodes that 'postroad up' has started.

The drill sends mail to NODE and records each 250 reply. Some of this mail is made to wait on the
node. The rest flows on to a mail server inside this command, which counts each arrival. Meanwhile
'postroad up' kills NODE, deletes its folder, including its mailboxes and all other mail, and starts
it again empty.

The drill makes one change to the configuration: it adds two connectors and applies --mode and
--kept-in. It undoes this change at the end, and also after Ctrl-C. If the command is killed, find
the change with 'directory log' and revert it with 'directory undo'.

The exit code is 1 if an acknowledged message is lost or if the drill did not finish.`,
		Example: "  postroadctl drill lose-disk paris-1 --mode require\n  postroadctl drill lose-disk paris-1 --mode off\n" +
			"  postroadctl drill lose-disk oslo-1 --mode require --kept-in berlin",
		Args: needs("NODE"),
		PreRunE: func(_ *cobra.Command, args []string) error {
			d.wish.Mode = directoryv1.SecondCopyMode(directoryv1.SecondCopyMode_value["SECOND_COPY_MODE_"+strings.ToUpper(mode)])
			switch {
			case mode != "" && d.wish.GetMode() == 0:
				return fmt.Errorf("--mode %s: must be one of off, prefer, require", mode)
			case d.messages < 1 || d.messages > 100000:
				return fmt.Errorf("--messages %d: must be between 1 and 100000", d.messages)
			}
			return d.aim(directory.TrimKind(directory.KindServer, args[0]))
		},
		RunE: c.runLong(func(ctx context.Context, _ []string) error {
			if err := d.reserve(ctx); err != nil {
				return err
			}
			defer d.up.Close()
			if !yes {
				question := fmt.Sprintf("kill %s and delete %s, with its mailboxes and all mail that waits there", d.node.Name, filepath.Dir(d.node.Config))
				answer := make(chan error, 1)
				go func() { answer <- c.confirm(question) }()
				select {
				case <-ctx.Done():
					return errors.New("not done")
				case err := <-answer:
					if err != nil {
						return err
					}
				}
			}
			result, err := d.run(ctx)
			if result == nil {
				return err
			}
			return errors.Join(c.printDrill(c.out, result), result.verdict(), err)
		}),
	}
	f := cmd.Flags()
	f.StringVar(&mode, "mode", "", "secondCopy.mode during the drill: off, prefer or require (default: the configured mode)")
	f.StringSliceVar(&d.wish.KeptIn, "kept-in", nil, "secondCopy.keptIn during the drill, for a node that is alone in its routing group")
	f.IntVar(&d.messages, "messages", 500, "number of messages that wait; at least as many flow through the node")
	f.BoolVar(&yes, "yes", false, "do not ask for confirmation")
	return cmd
}

// aim finds the node among those of 'postroad up', and nowhere else.
func (d *drill) aim(name string) error {
	const rule = "a drill destroys data, and is for a cluster of 'postroad up' only"
	if d.c.endpoint != "" {
		return fmt.Errorf("--endpoint or $POSTROAD_ENDPOINT is set: %s; name its folder with --data", rule)
	}
	if d.c.contextName != "" || os.Getenv("POSTROAD_CONTEXT") != "" && !d.c.cmd.Flags().Changed("data") {
		return fmt.Errorf("--context or $POSTROAD_CONTEXT is set: %s; name its folder with --data", rule)
	}
	f, err := d.c.readDemo()
	if err != nil {
		return &failure{fmt.Errorf("%w: %s; start one, or name its folder with --data", err, rule), exitUnavailable}
	}
	i := slices.IndexFunc(f.Nodes, func(n endpoints.Node) bool { return strings.EqualFold(n.Name, name) })
	switch {
	case i < 0:
		return &failure{fmt.Errorf("'postroad up' in %s has no node %q; 'postroadctl node list' names them", d.c.data, name), exitNotFound}
	case d.c.node != "" && !strings.EqualFold(d.c.node, name):
		return fmt.Errorf("--node %s: the drill is of %s; leave the flag out", d.c.node, name)
	}
	d.node = f.Nodes[i]
	d.socket = f.DrillSocket
	d.c.node = name
	return nil
}

// drillResult is the output for programs.
type drillResult struct {
	Node string `json:"node"`
	Mode string `json:"mode"`
	drillCount
	Waiting drillCount `json:"waiting"`
	Flowing drillCount `json:"flowing"`
	// Unacknowledged arrived, though the client saw no 250.
	Unacknowledged int `json:"unacknowledged"`
}

// drillCount is of acknowledged messages.
type drillCount struct {
	Acknowledged int `json:"acknowledged"`
	Arrived      int `json:"arrived"`
	TakenOver    int `json:"taken_over"`
	Twice        int `json:"twice"`
	Lost         int `json:"lost"`
}

func (p *printer) printDrill(w io.Writer, r *drillResult) error {
	if p.structured() {
		return p.value(w, r)
	}
	t := view.NewTable("MAIL", "ACKNOWLEDGED", "ARRIVED", "TAKEN OVER", "TWICE", "LOST")
	add := func(name string, n drillCount) {
		t.Add(strings.Fields(fmt.Sprintln(name, n.Acknowledged, n.Arrived, n.TakenOver, n.Twice, n.Lost))...)
	}
	add("waiting", r.Waiting)
	add("flowing", r.Flowing)
	add("all", r.drillCount)
	err := p.printTable(w, t)
	fmt.Fprintln(w)
	if r.Lost == 0 {
		fmt.Fprintln(w, "No acknowledged message is lost.")
	}
	if r.Flowing.Twice > 0 {
		fmt.Fprintf(w, "Flowing mail comes twice if %s delivered it and died before it had told its keeper.\n", r.Node)
	}
	if r.Unacknowledged > 0 {
		fmt.Fprintf(w, "%s arrived without a 250; a client would send such mail again.\n", syntax.Count(r.Unacknowledged, "more message"))
	}
	fmt.Fprintf(w, "'postroadctl node ledger' has the cluster's own account; 'postroadctl node replace %s' ends its alarm.\n", r.Node)
	return err
}

func (r *drillResult) verdict() error {
	if r.Lost == 0 {
		return nil
	}
	cure := "'postroadctl node list' and the nodes' logs tell what had no copy"
	if r.Mode == "off" {
		cure = "second copies are off. Try the drill with --mode require; 'secondCopy: {mode: require}' in the Organization switches them on for good"
	}
	return fmt.Errorf("%d of %d acknowledged messages are lost: %s", r.Lost, r.Acknowledged, cure)
}
