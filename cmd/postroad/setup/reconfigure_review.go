package setup

import (
	"context"
	"errors"
	"fmt"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"

	"github.com/postroad/postroad/cmd/render"
	"github.com/postroad/postroad/node/admin/client"
	"github.com/postroad/postroad/node/admin/verify"
	"github.com/postroad/postroad/node/admin/view"
	"github.com/postroad/postroad/node/review"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/layout"
)

// reviewTimeout bounds each step of a review.
const reviewTimeout = time.Minute

// reviewer takes a change through the node's admin API, as `postroadctl patch` does.
type reviewer struct {
	host    *Host
	store   store
	conn    grpc.ClientConnInterface
	options ReconfigureOptions
	// nodeDown is set by show. The change then goes straight to etcd.
	nodeDown bool
	// loses is set by show if the review has found a loss.
	loses bool
}

// dialNode connects to the node of this host, and signs each call as the first administrator.
func (h *Host) dialNode(a Answers, server string) (*grpc.ClientConn, error) {
	admin, err := renewContext(a, time.Now())
	if admin == nil {
		return nil, err
	}
	id, err := admin.Identity()
	if err != nil {
		return nil, err
	}
	return grpc.NewClient("unix:"+h.socket(),
		append(client.Signing(id, server), grpc.WithNoProxy(), grpc.WithTransportCredentials(insecure.NewCredentials()))...)
}

// show prints the warnings, the diff and the route preview of a plan. It refuses a plan that would leave queued mail without a route.
// planned are the changes of the store's dry run.
func (r *reviewer) show(ctx context.Context, p plan, planned []directory.Change) error {
	if p.isEmpty() {
		return nil
	}
	_, err := client.Edit(ctx, reviewTimeout, r.conn, layout.Edit{Put: p.want}, reconfigureCommand, true)
	if r.nodeDown = status.Code(err) == codes.Unavailable; err != nil && !r.nodeDown {
		return fmt.Errorf("nothing was changed, because the node of this host has not accepted the change: %s", status.Convert(err).Message())
	}
	req := review.Request{Changes: planned, Origin: review.Edited, PendingFiles: newCopies(planned)}
	report, unasked := reviewAt(ctx, r.conn, req)
	if unasked != nil {
		r.nodeDown = r.nodeDown || status.Code(unasked) == codes.Unavailable
		report = reviewAlone(ctx, r.store, req)
	}
	r.loses = report.Losses > 0
	preview := &directoryv1.ApplyResponse{Warnings: report.Texts()}
	if r.nodeDown {
		preview.Warnings = append(preview.Warnings, "the node of this host is not available, so these checks were skipped: "+
			"the effect on routes, and whether all nodes support the new settings; run 'postroadctl doctor' when the node is running")
	}
	for _, ch := range planned {
		preview.Changes = append(preview.Changes, ch.Shown())
	}
	if err := r.print(ctx, preview); err != nil {
		return err
	}
	switch {
	case !report.MayBounce || r.options.Force:
		return nil
	case r.nodeDown:
		return errors.New("nothing was changed, because only a running node can check whether queued mail would lose its route; " +
			"start it with 'systemctl start postroad', or add --force to let such mail wait until it expires")
	case unasked != nil:
		return fmt.Errorf("nothing was changed, because the node has not checked whether queued mail would lose its route: %s; "+
			"run the command again, or add --force to let such mail wait until it expires", status.Convert(unasked).Message())
	}
	return errors.New("nothing was changed, because queued mail would lose its route; wait until that mail is sent " +
		"('postroadctl queue list' shows it), add a connector for it, or add --force to let it wait until it expires")
}

// adviseOfUndo completes the losses that show has printed, because the revision was not known then.
func (r *reviewer) adviseOfUndo(made []directory.Change) {
	if !r.loses {
		return
	}
	var revision int64
	for _, ch := range made {
		revision = max(revision, ch.After.GetMetadata().GetRevision())
	}
	if revision == 0 { // A deleted object has no revision.
		fmt.Fprintln(r.host.Log, "To undo the change, find its revision with `postroadctl directory log`, and run `postroadctl directory undo REVISION`.")
		return
	}
	fmt.Fprintf(r.host.Log, "To undo the change, run `postroadctl directory undo %d`.\n", revision)
}

func (r *reviewer) print(ctx context.Context, preview *directoryv1.ApplyResponse) (err error) {
	ctx, cancel := context.WithTimeout(ctx, reviewTimeout)
	defer cancel()
	out := render.Visible{Writer: r.host.Out}
	printer := render.Printer{Stderr: render.Visible{Writer: r.host.Log}}
	printer.Warn(preview.GetWarnings())
	var effects *topologyv1.WhatIfResponse
	if !r.nodeDown {
		if effects, err = client.Effects(ctx, r.conn, preview.GetChanges()); err != nil {
			printer.Warn([]string{"the effect on routes is not known: " + status.Convert(err).Message()})
		}
	}
	if !verify.AffectsMail(effects) {
		effects = nil
	}
	if err := printer.Review(out, preview.GetChanges(), effects); err != nil || !r.options.DryRun {
		return err
	}
	_, err = fmt.Fprint(out, view.ObjectChanges(preview.GetChanges(), view.DryRunMark(true)))
	return err
}

func (r *reviewer) apply(ctx context.Context, objs []*directoryv1.Object) (changes []directory.Change, err error) {
	applied, err := client.Edit(ctx, reviewTimeout, r.conn, layout.Edit{Put: objs}, reconfigureCommand, false)
	if err != nil {
		return nil, errors.New(status.Convert(err).Message())
	}
	for _, ch := range applied.GetChanges() {
		changes = append(changes, directory.Change{Action: ch.GetAction(), Before: ch.GetBefore(), After: ch.GetAfter()})
	}
	return changes, nil
}
