// Command postroadctl operates a Postroad cluster. It speaks gRPC to one node;
// that node asks the others where a question concerns them all.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	_ "time/tzdata" // schedules name time zones; containers and small hosts have no list of them

	"github.com/spf13/cobra"

	"github.com/postroad/postroad/cmd/buildinfo"
	"github.com/postroad/postroad/cmd/cmdline"
	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/store/directory"
)

// version is set by the linker.
var version string

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	os.Exit(execute(ctx, os.Args[1:], os.Stdin, os.Stdout, os.Stderr))
}

// execute runs one command line and returns the exit code.
func execute(ctx context.Context, args []string, stdin io.Reader, stdout, stderr io.Writer) int {
	stdout = visible{Writer: stdout}
	stderr = visible{Writer: stderr}
	root := newRoot()
	root.SetArgs(args)
	input := new(watchedInput)
	root.SetIn(input.watch(stdin))
	root.SetOut(stdout)
	root.SetErr(stderr)
	cmd, err := root.ExecuteContextC(ctx)
	if err == nil {
		return exitOK
	}
	if cmd == root {
		_ = root.ParseFlags(args) // only to tell the words from the flags
		if words := root.Flags().Args(); len(words) > 0 {
			err = unknownCommand(root, words[0])
		}
	}
	fmt.Fprintf(stderr, "postroadctl: %v\n", syntax.Blame(err, args...))
	if input.wasEmpty() {
		fmt.Fprintln(stderr, noInputInContainer)
	}
	var f *failure
	if errors.As(err, &f) {
		return f.code
	}
	fmt.Fprintln(stderr, "see postroadctl --help")
	return exitUsage
}

func newRoot() *cobra.Command {
	c := &cli{}
	root := &cobra.Command{
		Use:   "postroadctl",
		Short: "Operate a Postroad cluster",
		Long: `postroadctl operates a Postroad cluster. It changes the configuration, shows routes and link
state, manages queues and tracks messages. It connects to one node, which asks the other nodes
when necessary.

postroadctl looks for a node in this order: --endpoint, --context, $POSTROAD_ENDPOINT,
$POSTROAD_CONTEXT, the file endpoints.json of a demo started with 'postroad up' (in the folder
--data, $POSTROAD_DATA or ./data), the current context, and /run/postroad/admin.sock. Only root
and the user postroad may use that socket. A context holds the addresses of nodes and your
certificate; see 'postroadctl context --help'.

In the names of commands, "directory" means Postroad's configuration in etcd, not LDAP. You can
also type "configuration" for "directory", "alert" for "notify", and "ca revoke" for "ca withdraw".

The exit codes are 0 (success), 1 (failure), 2 (wrong usage), 3 (not found), 4 (conflict), 5
(the node or etcd is unavailable) and 6 (some nodes did not answer; the answers of the others
are printed).

On a terminal, tables are shortened to fit its width. -o wide and pipes get the whole text. The
layout of tables may change between versions. Use -o json or -o yaml in scripts.`,
		Version:       buildinfo.Version(version),
		SilenceUsage:  true,
		SilenceErrors: true,
		PersistentPreRunE: func(cmd *cobra.Command, args []string) error {
			cmd.SetContext(claimOf(cmd).Attach(cmd.Context()))
			c.cmd = cmd
			c.out = cmd.OutOrStdout()
			c.stderr = cmd.ErrOrStderr()
			c.columns = terminalColumns(c.out)
			c.node = directory.TrimKind(directory.KindServer, c.node)
			c.format = strings.ToLower(c.format)
			return strays(cmd, args)
		},
	}
	c.flags(root.PersistentFlags())
	addCommands(root, c)
	addSynonyms(root, c)
	cmdline.HandleRepeats(root)
	addCompletion(root, c)
	root.SetFlagErrorFunc(unknownFlag)
	commandsBeforeDetails(root)
	cmdline.PlainSwitches(root)
	return root
}

// addCommands adds the commands under the headings of --help, the daily ones first.
func addCommands(root *cobra.Command, c *cli) {
	section := func(title string, commands ...*cobra.Command) {
		root.AddGroup(&cobra.Group{ID: title, Title: title})
		for _, cmd := range commands {
			cmd.GroupID = title
		}
		root.AddCommand(commands...)
	}
	section("Basic Commands:",
		statusCommand(c), doctorCommand(c), messageCommand(c), topCommand(c), logCommand(c), consoleCommand(c), deviceCommand(c),
		group("queue", "List queues, and retry, freeze, redirect or delete their mail", queueList(c), queueMessages(c), queueShape(c), queueRetry(c),
			queueFreeze(c), queueThaw(c), queueDelete(c), queueRedirect(c), queueQuarantine(c), queueLimits(c)),
		group("track", "Find a message and show what happened to it", trackFollow(c), trackFind(c)))
	section("Configuration Commands:",
		applyCommand(c), getCommand(c), editCommand(c), patchCommand(c), deleteCommand(c), diffCommand(c), explainCommand(c),
		exportCommand(c), checkCommand(c), schemaCommand(c), apiKeysCommand(c),
		group("directory", "Back up the configuration, list its changes and undo them", directoryBackup(c), directoryRestore(c), directoryLog(c),
			directoryDiff(c), directoryUndo(c), directoryConfirm(c), directoryAccept(c), directoryRemoveMember(c)))
	section("Troubleshooting Commands:",
		probeCommand(c), notifyCommand(c),
		group("route", "Show the route to an address, and why it was chosen", routeExplain(c), routeResolve(c), routeLog(c)),
		group("topology", "Show the map of routing groups and connectors, and simulate changes", topologyShow(c), topologyWhatIf(c)),
		group("linkstate", "Show which servers and connectors are up or down",
			linkstateList(c), linkstateGet(c), linkstateWatch(c), linkstateDiff(c), linkstateValidate(c)),
		group("trace", "Watch live SMTP sessions", traceSMTP(c)),
		alias("dsn", group("ndr", "Explain the status codes in bounces (non-delivery reports)", ndrExplain(c), ndrList(c))))
	section("Cluster Management Commands:",
		groupCommand(c), virtualServerCommand(c),
		alias("server", group("node", "List, add, drain, restart and remove nodes", nodeList(c), nodeAdd(c), nodeRemove(c), nodeLedger(c), nodeDrain(c),
			nodeUndrain(c), nodeRestart(c), nodeOutbound(c), nodeTakeover(c), nodeReplace(c), nodeAcceptLoss(c))),
		group("connector", "Drain a connector, or fetch its mail from a provider", connectorDrain(c), connectorUndrain(c), connectorDequeue(c)),
		group("drill", "Simulate a failure in a demo started with 'postroad up'", drillLoseDisk(c)))
	section("Security Commands:",
		contextCommand(c), userCommand(c), caCommand(c), recoveryCommand(c), dkimCommand(c),
		group("tls", "Publish DANE and MTA-STS for your own domains", tlsPublish(c)),
		group("srs", "Manage the secret of the Sender Rewriting Scheme (SRS)", srsRotate(c)))
	section("Migration Commands:", convertCommand(c), importCommand(c), sourceCommand(c), replayCommand(c))
	root.AddCommand(&cobra.Command{
		Use:   "version",
		Short: "Print the version of postroadctl ('node list' shows the versions of the nodes)",
		Args:  needs(),
		RunE: func(*cobra.Command, []string) error {
			if c.structured() {
				return c.value(c.out, map[string]string{"version": root.Version})
			}
			return printText(c.out, "postroadctl version "+root.Version+"\n")
		},
	})
}

// commandsBeforeDetails makes --help print all but the first paragraph of its text below the commands.
func commandsBeforeDetails(root *cobra.Command) {
	usual := root.HelpFunc()
	root.SetHelpFunc(func(cmd *cobra.Command, args []string) {
		if cmd != root {
			usual(cmd, args)
			return
		}
		// cobra has sorted this slice by name, and lists it as it finds it. The first command to learn goes first.
		all := root.Commands()
		first := slices.IndexFunc(all, func(c *cobra.Command) bool { return c.Name() == "status" })
		copy(all, slices.Concat(all[first:first+1], all[:first]))
		summary, details, _ := strings.Cut(root.Long, "\n\n")
		fmt.Fprintf(root.OutOrStdout(), "%s\n\n%s\n%s\n", summary, root.UsageString(), details)
	})
}

// strays refuses typographic quotes and invisible characters in addresses and patterns, which
// would match nothing in silence. A name with one is not found, and then execute tells why.
func strays(cmd *cobra.Command, args []string) error {
	if cmd.Name() == "thaw" {
		return nil // what an earlier version froze so must be thawed so
	}
	var values []string
	if cmd.HasParent() && cmd.Parent().Name() == "route" {
		values = append(values, args...)
	}
	for _, name := range []string{"sender", "recipient", "destination", "next-hop", "connector", "to"} {
		if f := cmd.Flag(name); f != nil {
			values = append(values, f.Value.String())
		}
	}
	for _, v := range values {
		if stray := syntax.Stray(v); stray != "" {
			return fmt.Errorf("%q has %s; type it again", v, stray)
		}
	}
	return nil
}

func group(noun, short string, verbs ...*cobra.Command) *cobra.Command {
	// With a Run of its own a wrong verb is an error, not a reason to print help.
	cmd := &cobra.Command{Use: noun + " VERB", Short: short, DisableFlagsInUseLine: true,
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 {
				return nil
			}
			var known []string
			for _, v := range verbs {
				known = append(known, v.Name())
			}
			return fmt.Errorf("%s has no verb %q; it has %s%s", noun, args[0], strings.Join(known, ", "), suggestCommand(cmd, args[0]))
		},
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() }}
	cmd.AddCommand(verbs...)
	return cmd
}

// alias gives a noun a second name.
func alias(name string, noun *cobra.Command) *cobra.Command {
	noun.Aliases = append(noun.Aliases, name)
	return noun
}

// needs are the arguments of a command, by what its usage calls them.
func needs(names ...string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		path := pathOf(cmd)
		switch {
		case len(args) < len(names):
			return fmt.Errorf("%s needs %s: %s", path, names[len(args)], cmd.UseLine())
		case len(args) > len(names):
			return fmt.Errorf("%s: %q is too much: %s", path, args[len(names)], cmd.UseLine())
		}
		return nil
	}
}

// pathOf returns the words that name a command, without the program's name.
func pathOf(cmd *cobra.Command) string {
	return strings.TrimSpace(strings.TrimPrefix(cmd.CommandPath(), cmd.Root().Name()))
}
