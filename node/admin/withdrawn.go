package admin

import (
	"context"
	"errors"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/health"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"

	"github.com/postroad/postroad/internal/requestlimit"
	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
)

// maxQuestion is enough for the calls that a withdrawn node answers.
const maxQuestion = 64 << 10

// ServeWithdrawn serves the socket of a node whose certificate is withdrawn, until ctx ends. It
// answers doctor and the health check, and refuses every other call with the notice.
func ServeWithdrawn(ctx context.Context, socket, notice string, examine func(context.Context, []string) *doctorv1.ExamineResponse) error {
	l, err := listenSocket(socket)
	if err != nil {
		return err
	}
	g := withdrawnServer(notice, examine)
	defer context.AfterFunc(ctx, g.Stop)()
	if err := g.Serve(l); !errors.Is(err, grpc.ErrServerStopped) {
		return err
	}
	return nil
}

func withdrawnServer(notice string, examine func(context.Context, []string) *doctorv1.ExamineResponse) *requestlimit.Server {
	refusal := status.Error(codes.FailedPrecondition, notice)
	bounds := requestlimit.Config{Credentials: socketCredentials{}, MaxMessage: maxQuestion, Window: requestWindow, MaxCalls: maxCalls}
	g := requestlimit.NewServer(bounds, grpc.UnknownServiceHandler(func(any, grpc.ServerStream) error { return refusal }))
	doctorv1.RegisterDoctorServiceServer(g, withdrawnDoctor{examine: examine, refusal: refusal})
	notServing := health.NewServer()
	notServing.Shutdown()
	healthv1.RegisterHealthServer(g, notServing)
	return g
}

type withdrawnDoctor struct {
	doctorv1.UnimplementedDoctorServiceServer
	examine func(context.Context, []string) *doctorv1.ExamineResponse
	refusal error
}

func (d withdrawnDoctor) Examine(ctx context.Context, req *doctorv1.ExamineRequest) (*doctorv1.ExamineResponse, error) {
	return d.examine(ctx, req.GetChecks()), nil
}

func (d withdrawnDoctor) MayStop(context.Context, *doctorv1.MayStopRequest) (*doctorv1.MayStopResponse, error) {
	return nil, d.refusal
}
