package member

import (
	"context"
	"fmt"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/postroad/postroad/node/authority/trust"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// restartService serves the only call of DirectoryService that a node passes on to a member as it is.
type restartService struct {
	directoryv1.UnimplementedDirectoryServiceServer
	a *admission
}

// RestartMember refuses a request for an earlier start, so that a permit restarts a member only once.
func (s restartService) RestartMember(_ context.Context, req *directoryv1.RestartMemberRequest) (*directoryv1.RestartMemberResponse, error) {
	if req.GetId() != s.a.etcd.Load().MemberID().String() || req.GetStartedUnixMs() != s.a.started.UnixMilli() {
		return nil, status.Error(codes.FailedPrecondition, "the member of etcd has been restarted or replaced meanwhile; repeat the command if it still needs a restart")
	}
	s.a.restart()
	return &directoryv1.RestartMemberResponse{}, nil
}

// refuseRestart says why a permit does not allow exactly this restart.
func refuseRestart(permit *trust.Permit, req *directoryv1.RestartMemberRequest) error {
	if permit.Method != directoryv1.DirectoryService_RestartMember_FullMethodName || permit.Digest == nil {
		return fmt.Errorf("%s has not signed the restart of this member; use 'postroadctl node restart'", permit.By.Name)
	}
	var call trust.Call
	if err := call.Add(req); err != nil {
		return err
	}
	_, err := permit.Request(call.Request)
	return err
}
