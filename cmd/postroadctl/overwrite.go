package main

import (
	"context"
	"fmt"

	"google.golang.org/protobuf/proto"

	"github.com/postroad/postroad/node/authority/recovery"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// askToOverwrite asks a person at a terminal before files take back later changes. The answer holds
// only for the changes that were shown.
func (c *cli) askToOverwrite(ctx context.Context, req *directoryv1.ApplyRequest, label labelling) error {
	screen, _ := c.stderr.(visible)
	if req.GetOverwrite() || req.GetDryRun() || !recovery.IsTerminal(c.cmd.InOrStdin()) || !recovery.IsTerminal(screen.Writer) {
		return nil
	}
	trial := proto.CloneOf(req)
	trial.DryRun, trial.Overwrite = true, true
	resp, err := c.apply(ctx, trial, label)
	if err != nil {
		return refused(err)
	}
	var changes []directory.Change
	for _, ch := range resp.GetChanges() {
		changes = append(changes, directory.Change{Before: ch.GetBefore(), After: ch.GetAfter(), Conflicts: ch.GetConflicts()})
	}
	taken := directory.TakenBack(changes)
	if len(taken) == 0 {
		return nil
	}
	for _, p := range taken {
		fmt.Fprintln(c.stderr, p)
	}
	req.SeenRevision = resp.GetRevision()
	return c.confirm("Undo these changes")
}
