package main

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/pflag"
	"google.golang.org/protobuf/proto"

	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/node/admin/view"
	"github.com/postroad/postroad/node/authority/recovery"
	"github.com/postroad/postroad/node/mail"
	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
)

// scope says which nodes an action on queues or messages reaches, and why.
type scope int

const (
	allByFlag      scope = iota // --all-nodes
	allByDefault                // no flag names the nodes
	oneByFlag                   // --node, or --all-nodes=false
	oneAtSocket                 // root's socket, which gives rights over the mail of its own host
	oneUnconfirmed              // a deletion or a redirection that no person confirms
)

func (s scope) reachesAll() bool { return s == allByFlag || s == allByDefault }

// isDestructive reports whether no other command can undo an action.
func isDestructive(action queuev1.Action) bool {
	return action == queuev1.Action_ACTION_DELETE || action == queuev1.Action_ACTION_REDIRECT
}

// scopeOf decides the scope of an action. It ignores --dry-run, so that a dry run shows what the same command would do.
func (c *cli) scopeOf(action queuev1.Action, f actFlags) scope {
	personConfirms := !f.yes && recovery.IsTerminal(c.cmd.InOrStdin()) // A piped "y" has not seen the counts.
	switch {
	case f.allNodes:
		return allByFlag
	case c.node != "" || c.cmd.Flags().Changed("all-nodes"):
		return oneByFlag
	case c.me == nil:
		return oneAtSocket
	case isDestructive(action) && !personConfirms:
		return oneUnconfirmed
	}
	return allByDefault
}

// nodesInSight returns the name of the node that answers, and the number of the other nodes that have joined.
func (c *cli) nodesInSight() (self string, others int, err error) {
	ctx, cancel := c.within(c.cmd.Context(), c.timeout)
	defer cancel()
	m, err := topologyv1.NewTopologyServiceClient(c.conn).Show(ctx, &topologyv1.ShowRequest{})
	for _, g := range m.GetGroups() {
		for _, s := range g.GetServers() {
			if s.GetName() != m.GetNode() && s.GetNewHost() == nil {
				others++
			}
		}
	}
	return m.GetNode(), others, err
}

// ownResultFirst lets a program that names no node find the connected node in the first result, however many nodes there are.
func (c *cli) ownResultFirst(m *queuev1.ActResponse) {
	if !c.structured() || len(m.GetResults()) < 2 {
		return
	}
	self, _, _ := c.nodesInSight() // The action is done, so a failure must not hide its results.
	if i := slices.IndexFunc(m.Results, func(r *queuev1.ActResult) bool { return r.GetNode() == self }); i > 0 {
		m.Results = slices.Concat(m.Results[i:i+1], m.Results[:i], m.Results[i+1:])
	}
}

// tellOfOtherNodes says on standard error what an action has left out, if no flag has limited it to one node.
// done is the answer of that node. The exit code stays that of the action.
func (c *cli) tellOfOtherNodes(s scope, req *queuev1.ActRequest, done *queuev1.ActResponse) {
	if s != oneAtSocket && s != oneUnconfirmed || hasAllNamed(req, done) {
		return
	}
	self, others, err := c.nodesInSight()
	switch {
	case err == nil && others == 0:
	case s == oneUnconfirmed:
		fmt.Fprint(c.stderr, c.countElsewhere(req, done))
	case err == nil:
		fmt.Fprintf(c.stderr, "Without a context, this command reaches only %s. Add --all-nodes to include %s.\n", self, syntax.Count(others, "other node"))
	}
}

// hasAllNamed reports whether one node has all the messages of a request. A queue ID belongs to one node, but a Message-ID does not.
func hasAllNamed(req *queuev1.ActRequest, done *queuev1.ActResponse) bool {
	isMessageID := func(name string) bool {
		_, err := mail.ParseID(name)
		return err != nil
	}
	lacksSome := func(r *queuev1.ActResult) bool { return len(r.GetUnknown()) > 0 }
	return len(req.GetMessages()) > 0 && !slices.ContainsFunc(req.GetMessages(), isMessageID) && !slices.ContainsFunc(done.GetResults(), lacksSome)
}

// countElsewhere makes a dry run on all nodes. It has the short timeout of a question, so that a node that hangs does not hold up a script.
func (c *cli) countElsewhere(req *queuev1.ActRequest, done *queuev1.ActResponse) string {
	ctx, cancel := context.WithTimeout(c.cmd.Context(), c.timeout)
	defer cancel()
	count := proto.CloneOf(req)
	count.AllNodes, count.DryRun = true, true
	m, err := queuev1.NewQueueServiceClient(c.conn).Act(ctx, count)
	if err != nil {
		return fmt.Sprintf("The number of matches on other nodes is unknown: %v. Add --all-nodes to include them.\n", failed(err))
	}
	for _, own := range done.GetResults() {
		m.Results = slices.DeleteFunc(m.Results, func(r *queuev1.ActResult) bool { return r.GetNode() == own.GetNode() })
	}
	return view.Elsewhere(m)
}

// unreached is [printer.missing] for an action, which a node does not catch up on. It prints the command to run later.
func (c *cli) unreached(missing map[string]string) error {
	err := c.missing(missing)
	for _, node := range sortedKeys(missing) {
		fmt.Fprintf(c.stderr, "When %s is back, run: %s --node %s\n", node, c.commandWithoutScope(), syntax.ShellWord(node))
	}
	return err
}

// commandWithoutScope writes the command line again, for a shell.
func (c *cli) commandWithoutScope() string {
	words := []string{c.cmd.CommandPath()}
	for _, arg := range c.cmd.Flags().Args() {
		words = append(words, syntax.ShellWord(arg))
	}
	c.cmd.Flags().Visit(func(f *pflag.Flag) {
		switch value := f.Value.String(); {
		case f.Name == "node" || f.Name == "all-nodes":
		case f.NoOptDefVal == "":
			words = append(words, "--"+f.Name, syntax.ShellWord(value))
		case value == f.NoOptDefVal:
			words = append(words, "--"+f.Name)
		}
	})
	return strings.Join(words, " ")
}
