package main

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"google.golang.org/grpc"

	"github.com/postroad/postroad/internal/pace"
	"github.com/postroad/postroad/internal/syntax"
	nodev1 "github.com/postroad/postroad/proto/postroad/node/v1"
)

// questionWithin is the timeout of each call of a command that waits or follows.
const questionWithin = 10 * time.Second

// connection makes calls to the node that answers.
type connection struct {
	conn    grpc.ClientConnInterface
	timeout time.Duration // --timeout
	node    string        // --node
	asked   string        // the node that dial found by name
}

// passedOn returns the node to which a call must be forwarded: the value of --node, or "" if dial
// has connected to that node directly, as it does in a demo.
func (c *connection) passedOn() string {
	if strings.EqualFold(c.node, c.asked) {
		return ""
	}
	return c.node
}

// requireNode fails unless the node that answers is the one that --node names. It guards actions that
// nodes do not forward.
func (c *connection) requireNode(ctx context.Context) error {
	if c.passedOn() == "" {
		return nil
	}
	s, err := nodev1.NewNodeServiceClient(c.conn).Status(ctx, &nodev1.StatusRequest{})
	if err == nil && !strings.EqualFold(s.GetName(), c.node) {
		err = &failure{fmt.Errorf("--node %s: it is %s that answers, and this is not passed on; name a socket or an address of %s with --endpoint",
			c.node, s.GetName(), c.node), exitUsage}
	}
	return err
}

// cli is the state of one command line. Its own methods are those that need several of its parts,
// such as asking a node and printing the answer.
type cli struct {
	printer
	dialer
	cmd   *cobra.Command // the command that runs
	watch bool           // --watch
}

func (c *cli) flags(f *pflag.FlagSet) {
	f.StringVar(&c.contextName, "context", "",
		"the context with the nodes and the certificate to use (default: $POSTROAD_CONTEXT, or else the current context)")
	f.StringVar(&c.endpoint, "endpoint", os.Getenv("POSTROAD_ENDPOINT"), "the node to connect to: unix:/path/to/admin.sock or host:port")
	f.StringVar(&c.node, "node", "",
		"name of the node that the command is about; in a demo ('postroad up'), the node to connect to (default: the first that answers)")
	f.StringVar(&c.data, "data", cmp.Or(os.Getenv("POSTROAD_DATA"), "data"), "data folder of a demo started with 'postroad up'")
	c.dataFlag = f.Lookup("data")
	f.StringVar(&c.files.CA, "ca", "", "file with the certificate of the cluster's CA, in place of a context")
	f.StringVar(&c.files.Cert, "cert", "", "file with your certificate, in place of a context")
	f.StringVar(&c.files.Key, "key", "", "file with the private key for --cert")
	c.timeout = 10 * time.Second
	f.Var(syntax.Time(&c.timeout), "timeout", "how long to wait for an answer")
	f.StringVarP(&c.format, "output", "o", "table", "output format: table, wide, json, yaml or name")
	f.BoolVarP(&c.watch, "watch", "w", false, "repeat the command every second until Ctrl-C")
}

// run is the RunE of every command: connect, ask, print. formats are those that
// this command has beside the usual ones.
func (c *cli) run(ask handler, formats ...string) func(*cobra.Command, []string) error {
	return c.connected(append(formats, "table", "wide", "json", "yaml", "name"), true, func(whole context.Context, args []string) error {
		once := func() error {
			ctx, cancel := c.within(whole, c.timeout)
			defer cancel()
			return ask(ctx, args)
		}
		if !c.watch {
			return once()
		}
		for {
			if err := c.redraw(once); err != nil {
				fmt.Fprintln(c.stderr, failed(err))
			}
			if !pace.Sleep(whole, time.Second) {
				return nil
			}
		}
	})
}

// handler is the work of a command, once it is connected to a node.
type handler func(ctx context.Context, args []string) error

// redraw shows one more answer. A terminal is cleared only when the answer is
// there, so that it does not flicker; a pipe gets one answer after the other.
func (p *printer) redraw(ask func() error) error {
	screen, ok := p.out.(visible)
	if !ok || !isTerminal(screen.Writer) {
		return ask()
	}
	var answer bytes.Buffer
	p.out = &answer
	p.columns = terminalColumns(screen) // the window may have been resized
	err := ask()
	p.out = screen
	fmt.Fprint(screen.Writer, "\x1b[H\x1b[2J")
	fmt.Fprintf(screen, "%s", answer.Bytes())
	return err
}

// runLong is like run for a command that makes several calls, and sets the timeout of each itself.
func (c *cli) runLong(follow handler) func(*cobra.Command, []string) error {
	return c.connected([]string{"table", "wide", "json", "yaml"}, false, follow)
}

// connected checks -o and --watch, connects to a node, and gives the command's error its exit code.
func (c *cli) connected(formats []string, repeats bool, work handler) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		if !slices.Contains(formats, c.format) {
			return fmt.Errorf("-o %s: must be one of %s", c.format, strings.Join(formats, ", "))
		}
		if c.watch && !repeats {
			return errors.New("--watch: this command does not repeat")
		}
		c.timeoutGiven = c.cmd.Flags().Changed("timeout")
		if err := c.chooseContext(c.cmd.Flags().Changed); err != nil {
			return failed(err)
		}
		conn, err := c.dial(cmd.Context(), c.warn)
		if err != nil {
			return &failure{err, exitUnavailable}
		}
		defer conn.Close()
		c.conn = conn
		c.warnOfExpiry(time.Now())
		return failed(work(cmd.Context(), args))
	}
}

// question returns the timeout of one call. If the command waits, --timeout limits the waiting
// instead.
func (c *connection) question(waits bool) time.Duration {
	if waits {
		return questionWithin
	}
	return c.timeout
}

// timeoutOr returns --timeout if it was given, and otherwise the command's own default.
func (c *cli) timeoutOr(usual time.Duration) time.Duration {
	if c.cmd.Flags().Changed("timeout") {
		return c.timeout
	}
	return usual
}

// isTerminal says whether a screen can be cleared: a pipe or a file gets text only.
func isTerminal(w io.Writer) bool {
	f, ok := w.(*os.File)
	if !ok {
		return false
	}
	st, err := f.Stat()
	return err == nil && st.Mode()&os.ModeCharDevice != 0
}
