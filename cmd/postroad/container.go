package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/postroad/postroad/cmd/postroad/setup"
	"github.com/postroad/postroad/internal/container"
	"github.com/postroad/postroad/node"
)

// configOfCommand returns the node.yaml of a container's command, or "" if the command runs only etcd.
func configOfCommand(args []string, usual string) string {
	i := slices.IndexFunc(args, func(arg string) bool { return filepath.Base(arg) == "postroad" }) // Docker's --init stands before it
	switch {
	case i < 0 || i+1 == len(args):
	case args[i+1] == "etcd":
		return ""
	case args[i+1] == "node":
		flags := pflag.NewFlagSet("node", pflag.ContinueOnError)
		flags.ParseErrorsAllowlist.UnknownFlags = true
		flags.StringVar(&usual, "config", usual, "")
		_ = flags.Parse(args[i+2:]) // the node has accepted them
	}
	return usual
}

// flagsFromEnvironment gives each flag that the command line lacks the value of its variable, such as
// POSTROAD_RELAY_NETWORKS for --relay-networks. An empty variable counts as none.
func flagsFromEnvironment(cmd *cobra.Command, _ []string) (err error) {
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		name := setup.Variable(f.Name)
		if value := strings.TrimSpace(os.Getenv(name)); value != "" && !f.Changed && err == nil {
			if err = cmd.Flags().Set(f.Name, value); err != nil {
				err = fmt.Errorf("%s: %w", name, err)
			}
		}
	})
	return err
}

// strayVariables returns the mistyped variables. The hosts of an organisation may share one set of
// variables, so those of init are no mistake for join, nor the other way round.
func strayVariables() []setup.StrayVariable {
	var flags []string
	for _, cmd := range []*cobra.Command{initCommand(), joinCommand()} {
		cmd.Flags().VisitAll(func(f *pflag.Flag) { flags = append(flags, f.Name) })
	}
	slices.Sort(flags)
	return setup.StrayVariables(os.Environ(), slices.Compact(flags))
}

// explainBareStart adds the way forward to the error of a container that was started without a command.
func explainBareStart(err error, path string) error {
	switch {
	case !container.Inside() || path != packagedConfig || !errors.Is(err, fs.ErrNotExist):
		return err
	case setup.Made(container.OneVolume().Etc):
		return errors.New("this volume was set up by init or join; start the container with the same command, as in 'docker run ... IMAGE init'")
	}
	return fmt.Errorf("this container has no configuration. %s. To run a node that you have set up by hand, mount its %s", setup.FirstStart, path)
}

// tellOfSpool warns of a spool that goes with its container, and says how much mail waits when ctx ends
// and again at stopped. Docker may kill the node in between.
func tellOfSpool(ctx context.Context, out io.Writer, n *node.Node, data string) (stopped func()) {
	if where := container.ReadMounts().Transient(filepath.Join(data, "spool")); where != "" {
		fmt.Fprintf(out, "\nWARNING: THE SPOOL IS %s. Queued mail is lost when this container is removed or replaced.\n"+
			"WARNING: Mount a named volume, as in -v postroad:%s\n\n", strings.ToUpper(where), data)
	}
	tell := func(state string) {
		if waiting, known := n.Waiting(); known {
			fmt.Fprintf(out, "%s Messages queued for the next start: %d.\n", state, waiting)
		}
	}
	told := make(chan struct{})
	forget := context.AfterFunc(ctx, func() {
		defer close(told)
		tell("Stopping.")
	})
	return func() {
		if !forget() {
			<-told
			tell("Stopped.")
		}
	}
}
