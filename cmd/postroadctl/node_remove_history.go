package main

import (
	"context"
	"errors"
	"fmt"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/postroad/postroad/internal/pace"
	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/node/admin/view"
	handoverv1 "github.com/postroad/postroad/proto/postroad/handover/v1"
)

// handoverTries is how often a handover that breaks off is tried. The next step makes it impossible.
const handoverTries = 3

// checkHandover warns before the first step, while another node can still be chosen.
func (r *removal) checkHandover(ctx context.Context, connected string) {
	_, err := handoverv1.NewHandoverServiceClient(r.conn).GetInventory(ctx, &handoverv1.GetInventoryRequest{})
	if r.cannotInherit = !r.lost && status.Code(err) == codes.Unimplemented; r.cannotInherit {
		r.warnOfHistory("%s is too old to take over history, so any daily tables and audit records of %s are lost; to keep them, "+
			"name an upgraded node with --endpoint", connected, r.name)
	}
}

// handOverHistory returns nil if no node has the host's history. Only an interruption stops the removal.
func (r *removal) handOverHistory(ctx context.Context) (m *handoverv1.HandOverResponse, err error) {
	const history = "daily tables and audit records"
	switch {
	case r.isNew:
		return nil, nil
	case r.lost:
		r.warnOfHistory("the tracking events of %s are lost, and so are its %s unless it has handed them over before", r.name, history)
		return nil, nil
	case r.cannotInherit:
	case r.dryRun:
		fmt.Fprintf(r.w, "%s of %s handed to an internal node%s\n", history, r.name, view.DryRunMark(true))
	default:
		r.note([]string{"handing over the history of " + r.name})
		m, err = r.handOver(ctx)
	}
	switch {
	case ctx.Err() != nil:
		return nil, errors.New("interrupted; run the command again to finish")
	case err != nil:
		r.warnOfHistory("the %s of %s are lost, because the handover failed: %v", history, r.name, failed(err))
	case m != nil:
		fmt.Fprintf(r.w, "%s of %s handed to %s\n", history, r.name, m.GetHeir())
	}
	if skipped := m.GetSkipped(); len(skipped) > 0 {
		r.warnOfHistory("the handover left out %s, such as this one of %s", syntax.Count(len(skipped), "file"), view.OneLine(skipped[0]))
	}
	r.warnOfHistory("the tracking events of %s are lost with the removal, so 'postroadctl track find' will not search them", r.name)
	return m, nil
}

func (r *removal) warnOfHistory(format string, args ...any) {
	r.warn([]string{fmt.Sprintf(format, args...)})
}

// handOver has no timeout, because the heir notices a transfer that stalls.
func (r *removal) handOver(ctx context.Context) (m *handoverv1.HandOverResponse, err error) {
	tries := 0
	brokeOff := func(err error) bool {
		tries++
		return r.answers && status.Code(err) == codes.Unavailable && tries < handoverTries
	}
	err = pace.Retry(ctx, sampled, brokeOff, func(ctx context.Context) (err error) {
		m, err = handoverv1.NewHandoverServiceClient(r.conn).HandOver(ctx, &handoverv1.HandOverRequest{Node: r.name, By: operator()})
		return err
	})
	return m, err
}
