package main

import (
	"context"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/postroad/postroad/cmd/contexts"
	"github.com/postroad/postroad/node/admin/client"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
	"github.com/postroad/postroad/store/directory"
)

// completeWithin is how long the Tab key may wait for a node.
const completeWithin = 2 * time.Second

// placeholderKinds maps the placeholders of usage lines to the kinds whose objects they name.
var placeholderKinds = map[string][]string{
	"NODE":      {directory.KindServer},
	"SERVER":    {directory.KindServer},
	"GROUP":     {directory.KindRoutingGroup},
	"OTHER":     {directory.KindRoutingGroup},
	"SOURCE":    {directory.KindDirectorySource},
	"ACCOUNT":   {directory.KindAccount},
	"CONNECTOR": {directory.KindRoutingGroupConnector, directory.KindSMTPConnector, directory.KindForeignConnector},
}

// addCompletion lets the shell complete arguments and the values of flags. It goes by the
// placeholders of each usage line, so a new command needs no code here.
func addCompletion(root *cobra.Command, c *cli) {
	flags := map[string]string{"node": "NODE", "server": "NODE", "connector": "CONNECTOR", "queue": "QUEUE", "context": "CONTEXT", "output": "FORMAT"}
	for _, cmd := range append(below(root), root) {
		for name, placeholder := range flags {
			if cmd.Flags().Lookup(name) != nil || cmd.PersistentFlags().Lookup(name) != nil {
				_ = cmd.RegisterFlagCompletionFunc(name, func(cmd *cobra.Command, _ []string, begun string) ([]string, cobra.ShellCompDirective) {
					return complete(c, cmd, placeholder, nil, begun)
				})
			}
		}
		if cmd.ValidArgsFunction == nil && cmd.ValidArgs == nil && !cmd.HasSubCommands() {
			cmd.ValidArgsFunction = func(cmd *cobra.Command, args []string, begun string) ([]string, cobra.ShellCompDirective) {
				return complete(c, cmd, placeholderAt(cmd, len(args)), args, begun)
			}
		}
		hasAliasesBelow := slices.ContainsFunc(cmd.Commands(), func(sub *cobra.Command) bool { return len(sub.Aliases) > 0 })
		if cmd.ValidArgsFunction == nil && hasAliasesBelow {
			cmd.ValidArgsFunction = completeAlias
		}
	}
}

// completeAlias completes the aliases of the commands below parent, which cobra does not. It offers them only if
// no command's own name fits, so that no command is listed twice and a unique beginning stays unique.
func completeAlias(parent *cobra.Command, args []string, begun string) ([]string, cobra.ShellCompDirective) {
	if len(args) > 0 {
		return nil, cobra.ShellCompDirectiveDefault
	}
	fits := func(name string) bool { return strings.HasPrefix(name, begun) }
	var matches []string
	for _, cmd := range parent.Commands() {
		i := slices.IndexFunc(cmd.Aliases, fits)
		switch {
		case cmd.Hidden:
		case fits(cmd.Name()):
			return nil, cobra.ShellCompDirectiveNoFileComp
		case i >= 0:
			matches = append(matches, cobra.CompletionWithDesc(cmd.Aliases[i], cmd.Short))
		}
	}
	return matches, cobra.ShellCompDirectiveNoFileComp
}

// placeholderAt returns the word of the usage line that stands for argument i, or "".
func placeholderAt(cmd *cobra.Command, i int) string {
	usage, _, _ := strings.Cut(cmd.Use, " --")
	words := strings.Fields(strings.Replace(usage, "-f FILE", "FILE...", 1))[1:]
	if i >= len(words) && strings.Contains(usage, "...") {
		i = len(words) - 1
	}
	if i >= len(words) || i == 0 && cmd.Name() == "add" { // the name of a new object cannot be completed
		return ""
	}
	return strings.Trim(words[i], "[].")
}

// complete returns the values of a placeholder that start with begun. args are the arguments before it.
func complete(c *cli, cmd *cobra.Command, placeholder string, args []string, begun string) ([]string, cobra.ShellCompDirective) {
	var values []string
	switch noun, _, _ := strings.Cut(pathOf(cmd), " "); {
	case strings.Contains(placeholder, "FILE") || placeholder == "FOLDER" || placeholder == "LOG":
		return nil, cobra.ShellCompDirectiveDefault
	case placeholder == "FORMAT":
		values = []string{"table", "wide", "json", "yaml", "name"}
	case placeholder == "KIND":
		values = directory.Kinds()
	case placeholder == "CONTEXT" || placeholder == "NAME" && noun == "context":
		values = contextNames()
	case placeholder == "NAME" && noun == "virtualserver":
		values = objectNames(c, cmd, directory.KindVirtualServer)
	case placeholder == "NAME" && len(args) == 1 && placeholderAt(cmd, 0) == "KIND":
		if kind, err := kindNamed(args[0]); err == nil {
			values = objectNames(c, cmd, kind)
		}
	case placeholder == "QUEUE":
		values = queueIDs(c, cmd)
	case placeholderKinds[placeholder] != nil:
		values = objectNames(c, cmd, placeholderKinds[placeholder]...)
	}
	var matches []string
	for _, v := range values {
		if placeholder == "KIND" {
			v = spelledLike(begun, v)
		}
		if strings.HasPrefix(v, begun) && !slices.Contains(args, v) {
			matches = append(matches, v)
		}
	}
	return matches, cobra.ShellCompDirectiveNoFileComp
}

// spelledLike returns name in the letter case of its beginning begun. Shells drop a completion that
// differs from the typed letters, and kinds may be written in any case.
func spelledLike(begun, name string) string {
	if strings.HasPrefix(name, begun) || len(name) < len(begun) || !strings.EqualFold(name[:len(begun)], begun) {
		return name
	}
	return begun + strings.ToLower(name[len(begun):])
}

// askQuietly asks a node for a completion. A failure only means that the shell offers nothing.
func askQuietly(c *cli, cmd *cobra.Command, ask func(context.Context) error) {
	ctx, cancel := context.WithTimeout(cmd.Context(), completeWithin)
	defer cancel()
	cmd.SetContext(ctx)
	c.cmd = cmd
	c.stderr = io.Discard
	_ = c.connected([]string{c.format}, true, func(ctx context.Context, _ []string) error { return ask(ctx) })(cmd, nil)
}

func objectNames(c *cli, cmd *cobra.Command, kinds ...string) (names []string) {
	askQuietly(c, cmd, func(ctx context.Context) error {
		for _, kind := range kinds {
			m, err := client.Get(ctx, completeWithin, c.conn, &directoryv1.GetRequest{Kind: kind})
			if err != nil {
				return err
			}
			for _, o := range m.GetObjects() {
				names = append(names, o.GetMetadata().GetName())
			}
		}
		return nil
	})
	return names
}

func queueIDs(c *cli, cmd *cobra.Command) (ids []string) {
	askQuietly(c, cmd, func(ctx context.Context) error {
		m, err := client.Queues(ctx, c.conn, &queuev1.ListRequest{Node: c.passedOn(), AllNodes: c.node == ""}, 0)
		for _, q := range m.GetQueues() {
			ids = append(ids, q.GetId())
		}
		return err
	})
	slices.Sort(ids)
	return slices.Compact(ids)
}

func contextNames() (names []string) {
	path, _ := contexts.Path()
	if f, err := contexts.Read(path); err == nil {
		for _, k := range f.Contexts {
			names = append(names, k.Name)
		}
	}
	return names
}
