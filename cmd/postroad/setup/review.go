package setup

import (
	"cmp"
	"context"
	"errors"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/postroad/postroad/internal/pace"
	"github.com/postroad/postroad/node/admin/client"
	"github.com/postroad/postroad/node/review"
	"github.com/postroad/postroad/store/directory"
)

// nodeReviewTimeout keeps a node that hangs, or does not start, from delaying a change any longer.
const nodeReviewTimeout = 15 * time.Second

// NodeDialer connects to the node that reviews the changes of a program that writes to etcd. It is nil where no node runs.
type NodeDialer func() (*grpc.ClientConn, error)

// Review reviews the changes of a dry run. It must come before the real change, which moves the queued mail.
// If the node gives no answer, the review has only the checks that need no node. req needs neither Stored nor Nodes.
func (dial NodeDialer) Review(ctx context.Context, d review.Etcd, req review.Request) review.Report {
	report, _ := dial.review(ctx, d, req)
	return report
}

// AwaitReview is Review beside a node that may still be starting. It waits only if a check needs the node.
func (dial NodeDialer) AwaitReview(ctx context.Context, d review.Etcd, req review.Request) review.Report {
	waiting, cancel := context.WithTimeout(ctx, nodeReviewTimeout)
	defer cancel()
	report, err := dial.review(ctx, d, req)
	needsNode := report.Incomplete || report.MayBounce
	for needsNode && status.Code(err) == codes.Unavailable && pace.Sleep(waiting, 200*time.Millisecond) {
		var whole review.Report
		if whole, err = dial.ask(waiting, req); err == nil {
			return whole
		}
	}
	return report
}

// review also returns why the node has not answered.
func (dial NodeDialer) review(ctx context.Context, d review.Etcd, req review.Request) (review.Report, error) {
	if req.IsEmpty() {
		return review.Of(ctx, req), nil
	}
	report, err := dial.ask(ctx, req)
	if err != nil {
		report = reviewAlone(ctx, d, req)
	}
	return report, err
}

func (dial NodeDialer) ask(ctx context.Context, req review.Request) (review.Report, error) {
	if dial == nil {
		return review.Report{}, errors.New("no node runs here")
	}
	conn, err := dial()
	if conn == nil {
		return review.Report{}, cmp.Or(err, errNoContext)
	}
	defer conn.Close()
	return reviewAt(ctx, conn, req)
}

func reviewAt(ctx context.Context, conn grpc.ClientConnInterface, req review.Request) (review.Report, error) {
	resp, err := client.Review(ctx, nodeReviewTimeout, conn, req.Message())
	return review.ReportOf(resp), err
}

func reviewAlone(ctx context.Context, d review.Etcd, req review.Request) review.Report {
	ctx, cancel := context.WithTimeout(ctx, reviewTimeout)
	defer cancel()
	return review.OfEtcd(ctx, d, req)
}

func (h *Host) printWarnings(warnings []directory.Problem) {
	for _, w := range warnings {
		h.say("Warning: %v", w)
	}
}
