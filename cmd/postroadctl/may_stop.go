package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/postroad/postroad/internal/pace"
	"github.com/postroad/postroad/node/admin/doctor"
	"github.com/postroad/postroad/node/admin/view"
	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
	nodev1 "github.com/postroad/postroad/proto/postroad/node/v1"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
)

// restartWithin is the default of --timeout for each wait around a restart.
const restartWithin = 5 * time.Minute

// notYet is a state that waiting may end.
type notYet string

func (n notYet) Error() string { return string(n) }

// awaitCluster repeats look until it succeeds, also while the connected node restarts. It tells the
// user each new reason that has lasted for some seconds.
func (c *cli) awaitCluster(look func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(c.cmd.Context(), c.timeoutOr(restartWithin))
	defer cancel()
	passes := func(err error) bool {
		code := status.Code(err)
		return errors.As(err, new(notYet)) || code == codes.Unavailable || code == codes.DeadlineExceeded || code == codes.Canceled
	}
	told := ""
	quietUntil := time.Now().Add(5 * time.Second)
	return pace.Retry(ctx, sampled/2, passes, func(ctx context.Context) error {
		if conn, ok := c.conn.(*grpc.ClientConn); ok {
			conn.ResetConnectBackoff()
		}
		ctx, cancel := context.WithTimeout(ctx, doctorTimeout)
		defer cancel()
		err := look(ctx)
		if passes(err) && failed(err).Error() != told && time.Now().After(quietUntil) {
			told = failed(err).Error()
			fmt.Fprintln(c.stderr, "waiting:", told)
		}
		return err
	})
}

// survey asks for the state of all nodes and members, and for the map.
func (c *cli) survey(ctx context.Context) (*nodev1.NodesResponse, *topologyv1.ShowResponse, error) {
	nodes, err := nodev1.NewNodeServiceClient(c.conn).Nodes(ctx, &nodev1.NodesRequest{})
	if err != nil {
		return nil, nil, err
	}
	m, err := topologyv1.NewTopologyServiceClient(c.conn).Show(ctx, &topologyv1.ShowRequest{})
	return nodes, m, err
}

// askMayStop returns the answer with a notYet if the nodes should not be stopped.
func (c *cli) askMayStop(ctx context.Context, stopped []string, restart bool) (*doctorv1.MayStopResponse, error) {
	answer, err := doctorv1.NewDoctorServiceClient(c.conn).MayStop(ctx, &doctorv1.MayStopRequest{Node: doctor.JoinNodes(stopped)})
	if err != nil || answer.GetMayStop() {
		return answer, err
	}
	if !restart {
		return answer, notYet(doctor.Failed(answer.GetFindings()).Error())
	}
	nodes, m, err := c.survey(ctx)
	if err != nil {
		return nil, err
	}
	if awaited := doctor.Briefly(answer, nodes, m); len(awaited) > 0 {
		return answer, notYet(answer.GetNode() + " is needed while " + strings.Join(awaited, ", and "))
	}
	if !answer.GetMayStop() {
		return answer, notYet("these nodes cannot restart together now; restart them one after the other")
	}
	return answer, nil
}

// stopQuestion has the flags of doctor --may-stop.
type stopQuestion struct {
	nodes         []string
	restart, wait bool
}

// mayStop does not fail for silent nodes: the answer counts them as down.
func (c *cli) mayStop(ctx context.Context, q stopQuestion, all bool) error {
	var answer *doctorv1.MayStopResponse
	ask := func(ctx context.Context) error {
		m, err := c.askMayStop(ctx, q.nodes, q.restart)
		answer = cmp.Or(m, answer)
		return err
	}
	var err error
	if q.wait {
		err = c.awaitCluster(ask)
	} else {
		err = ask(ctx)
	}
	if err != nil && !errors.As(err, new(notYet)) {
		return err
	}
	c.warn(answer.GetWarnings())
	_ = c.missing(answer.GetMissing())
	return cmp.Or(c.answerText(answer, view.MayStop(answer, all)), err)
}
