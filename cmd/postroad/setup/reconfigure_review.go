package setup

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"

	"github.com/postroad/postroad/cmd/render"
	"github.com/postroad/postroad/node/admin/bounces"
	"github.com/postroad/postroad/node/admin/client"
	"github.com/postroad/postroad/node/admin/verify"
	"github.com/postroad/postroad/node/admin/view"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/layout"
)

// reviewTimeout bounds each step of a review.
const reviewTimeout = time.Minute

// review takes a change through the node's admin API, as `postroadctl patch` does.
type review struct {
	host    *Host
	store   store
	conn    grpc.ClientConnInterface
	options ReconfigureOptions
	// nodeDown is set by show. The change then goes straight to etcd.
	nodeDown bool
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

// show prints the warnings, the diff and the route preview of a plan. It refuses a plan that would bounce queued mail.
// planned are the changes of the store's dry run.
func (r *review) show(ctx context.Context, p plan, planned []directory.Change) error {
	if p.isEmpty() {
		return nil
	}
	preview, err := client.Edit(ctx, reviewTimeout, r.conn, layout.Edit{Put: p.want, Delete: p.unwanted}, reconfigureCommand, true)
	if r.nodeDown = status.Code(err) == codes.Unavailable; r.nodeDown {
		preview = r.previewWithoutNode(ctx, planned)
	} else if err != nil {
		return fmt.Errorf("nothing was changed, because the node of this host has not accepted the change: %s", status.Convert(err).Message())
	}
	bouncing, err := r.bouncing(ctx, preview.GetChanges())
	if err != nil {
		return err
	}
	if bouncing != "" && !slices.Contains(preview.GetWarnings(), bouncing) {
		preview.Warnings = append(preview.Warnings, bouncing)
	}
	if err := r.print(ctx, preview); err != nil {
		return err
	}
	switch {
	case bouncing == "" || r.options.Force:
		return nil
	case r.nodeDown:
		return errors.New("nothing was changed, because only a running node can check whether queued mail would bounce; " +
			"start it with 'systemctl start postroad', or add --force to let such mail bounce")
	}
	return errors.New("nothing was changed, to keep queued mail from bouncing; wait until that mail is sent " +
		"('postroadctl queue list' shows it), add a connector for it, or add --force to let it bounce")
}

var errNodeDown = errors.New("the node of this host is not available")

// previewWithoutNode has the warnings that need only etcd, and names the checks that are missing.
func (r *review) previewWithoutNode(ctx context.Context, planned []directory.Change) *directoryv1.ApplyResponse {
	ctx, cancel := context.WithTimeout(ctx, reviewTimeout)
	defer cancel()
	preview := &directoryv1.ApplyResponse{Warnings: []string{errNodeDown.Error() + ", so these checks were skipped: " +
		"the effect on routes, and whether all nodes support the new settings; run 'postroadctl doctor' when the node is running"}}
	for _, w := range patchWarnings(ctx, r.store, planned) {
		preview.Warnings = append(preview.Warnings, w.Error())
	}
	for _, ch := range planned {
		preview.Changes = append(preview.Changes, ch.Shown())
	}
	return preview
}

func (r *review) print(ctx context.Context, preview *directoryv1.ApplyResponse) (err error) {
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

// bouncing repeats the node's check, so that the refusal depends neither on the text of a warning nor on the node's version.
func (r *review) bouncing(ctx context.Context, changes []*directoryv1.Change) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, reviewTimeout)
	defer cancel()
	stored, err := readConfigured(ctx, r.store)
	if err != nil {
		return "", err
	}
	var changed []*directoryv1.Object
	for _, ch := range changes {
		if bounces.AffectedBy(ch.GetAfter()) {
			changed = append(changed, ch.GetAfter())
		}
	}
	return bounces.Warning(ctx, stored, overlay(stored, changed), func(ctx context.Context, req *queuev1.MessagesRequest) (*queuev1.MessagesResponse, error) {
		if r.nodeDown {
			return nil, errNodeDown
		}
		return client.Messages(ctx, r.conn, req)
	})
}

func (r *review) apply(ctx context.Context, objs []*directoryv1.Object) (changes []directory.Change, err error) {
	applied, err := client.Edit(ctx, reviewTimeout, r.conn, layout.Edit{Put: objs}, reconfigureCommand, false)
	if err != nil {
		return nil, errors.New(status.Convert(err).Message())
	}
	for _, ch := range applied.GetChanges() {
		changes = append(changes, directory.Change{Action: ch.GetAction(), Before: ch.GetBefore(), After: ch.GetAfter()})
	}
	return changes, nil
}
