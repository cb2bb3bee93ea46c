package admin

import (
	"context"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/postroad/postroad/internal/phrase"
	"github.com/postroad/postroad/node/admin/verify"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// members begins to ask etcd's members how they are; the result waits for their answers.
func (s *Server) members(ctx context.Context) func() []*directoryv1.Member {
	answer := make(chan []*directoryv1.Member, 1)
	go func() {
		members := s.cfg.Directory.Members(ctx)
		for _, m := range members {
			m.Error = cause(m.GetError())
			m.CertificateRefused = phrase.FaultOf(m.GetError()).OfCertificate()
		}
		answer <- members
	}()
	return func() []*directoryv1.Member { return <-answer }
}

// etcdState waits for the answers of etcd's members, and for whether they have a majority. It may be called many times.
type etcdState func() (members []*directoryv1.Member, majority bool)

// askEtcd begins the questions for an etcdState.
func (s *Server) askEtcd(ctx context.Context) etcdState {
	members := s.members(ctx)
	majority := make(chan bool, 1)
	go func() { majority <- s.cfg.Directory.HasMajority(ctx) }()
	return sync.OnceValues(func() ([]*directoryv1.Member, bool) { return members(), <-majority })
}

// memberAndCertificateChecks returns the checks of etcd and of all certificates, etcd's among them.
func memberAndCertificateChecks(etcd etcdState, statuses rollCall) []verify.Check {
	members, majority := etcd()
	nodes, missing := statuses()
	return append(verify.Members(members, majority), verify.Certificates(nodes, missing, members, time.Now()))
}

func (d *directoryService) RemoveMember(ctx context.Context, req *directoryv1.RemoveMemberRequest) (*directoryv1.RemoveMemberResponse, error) {
	m, left, err := d.s.cfg.Directory.RemoveMember(ctx, req.GetMember())
	if err != nil {
		return nil, grpcError(err)
	}
	return &directoryv1.RemoveMemberResponse{Removed: m, Members: int32(left)}, nil
}

func (d *directoryService) UseMembers(_ context.Context, req *directoryv1.UseMembersRequest) (*directoryv1.UseMembersResponse, error) {
	if err := d.s.cfg.Directory.UseMembers(req.GetUrls()); err != nil {
		return nil, status.Error(codes.InvalidArgument, err.Error())
	}
	return &directoryv1.UseMembersResponse{}, nil
}
