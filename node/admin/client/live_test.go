package client

import (
	"context"
	"fmt"
	"io"
	"slices"
	"testing"
	"testing/synctest"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	logv1 "github.com/postroad/postroad/proto/postroad/log/v1"
)

// scripted is a stream with one response. Without an end it then hangs.
type scripted struct {
	grpc.ClientStream
	ctx      context.Context
	progress *logv1.Progress
	end      error
}

func (s *scripted) Recv() (*logv1.FollowLogResponse, error) {
	if p := s.progress; p != nil {
		s.progress = nil
		return &logv1.FollowLogResponse{Progress: p}, nil
	}
	if s.end == nil {
		<-s.ctx.Done()
		return nil, s.ctx.Err()
	}
	return nil, s.end
}

// The node that is asked renews its stream, hangs, refuses connections, returns, and then refuses the caller.
func TestFollowAcrossStreams(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		silent := func() []*logv1.Notice {
			return []*logv1.Notice{{Node: "oslo", Kind: logv1.NoticeKind_NOTICE_KIND_SILENT}}
		}
		streams := []*scripted{
			{progress: &logv1.Progress{Positions: map[string]uint64{"paris": 5}, Notices: silent()}, end: io.EOF},
			{progress: &logv1.Progress{Positions: map[string]uint64{"paris": 6}, Notices: silent()}},
			{end: status.Error(codes.Unavailable, "refused")},
			{progress: &logv1.Progress{Positions: map[string]uint64{"oslo": 1}}, end: status.Error(codes.PermissionDenied, "revoked")},
		}
		var got []string
		err := follow(t.Context(), Follower[logv1.FollowLogResponse]{
			Tell: func(m *logv1.FollowLogResponse) error {
				for _, n := range m.GetProgress().GetNotices() {
					got = append(got, n.GetKind().String())
				}
				return nil
			},
			Lost: func(error) { got = append(got, "lost") },
			Back: func() { got = append(got, "back") },
		}, false, func(ctx context.Context, after map[string]uint64) (grpc.ServerStreamingClient[logv1.FollowLogResponse], error) {
			s := streams[0]
			s.ctx = ctx
			streams = streams[1:]
			got = append(got, fmt.Sprint("after ", after["paris"]))
			return s, nil
		})
		want := []string{"after 0", "NOTICE_KIND_SILENT", "after 5", "lost", "after 6", "after 6", "back", "NOTICE_KIND_BACK"}
		if !slices.Equal(got, want) || status.Code(err) != codes.PermissionDenied {
			t.Errorf("got %q (%v), want %q", got, err, want)
		}
	})
}

// A node cuts the connection of a withdrawn certificate, and refuses the next handshake.
func TestFollowEndsWhenTheCertificateIsRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		refusal := status.Error(codes.Unavailable, `connection error: desc = "error reading server preface: remote error: tls: bad certificate"`)
		streams := []*scripted{{progress: &logv1.Progress{}, end: status.Error(codes.Unavailable, "EOF")}, {end: refusal}, {end: status.Error(codes.NotFound, "asked again")}}
		f := Follower[logv1.FollowLogResponse]{Tell: func(*logv1.FollowLogResponse) error { return nil }, Lost: func(error) {}}
		err := follow(t.Context(), f, false, func(context.Context, map[string]uint64) (grpc.ServerStreamingClient[logv1.FollowLogResponse], error) {
			s := streams[0]
			streams = streams[1:]
			return s, nil
		})
		if err != refusal {
			t.Errorf("got %v, want the refusal", err)
		}
	})
}
