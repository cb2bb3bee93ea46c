package client

import (
	"context"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
	"github.com/postroad/postroad/store/directory"
)

// withoutChannels has no objects, and refuses the question for Channels with a code.
type withoutChannels struct{ code codes.Code }

func (withoutChannels) NewStream(context.Context, *grpc.StreamDesc, string, ...grpc.CallOption) (grpc.ClientStream, error) {
	return nil, status.Error(codes.Unimplemented, "no")
}

func (n withoutChannels) Invoke(_ context.Context, _ string, req, _ any, _ ...grpc.CallOption) error {
	if req.(*directoryv1.GetRequest).GetKind() == directory.KindChannel {
		return status.Error(n.code, "no")
	}
	return nil
}

func TestLayoutFromANodeThatLacksAKind(t *testing.T) {
	for code, want := range map[codes.Code]codes.Code{codes.InvalidArgument: codes.OK, codes.PermissionDenied: codes.PermissionDenied} {
		if _, _, err := Layout(t.Context(), time.Minute, withoutChannels{code: code}); status.Code(err) != want {
			t.Errorf("%v has led to %v, want %v", code, err, want)
		}
	}
}

// ignoring answers every call with an empty message, as an older node does if it knows no field of a what-if.
type ignoring struct{ grpc.ClientConnInterface }

func (ignoring) Invoke(context.Context, string, any, any, ...grpc.CallOption) error { return nil }

func TestWhatIfOfANodeThatIgnoresDegradedConnectors(t *testing.T) {
	for want, req := range map[codes.Code]*topologyv1.WhatIfRequest{
		codes.OK:            {Down: []string{"a"}},
		codes.Unimplemented: {Down: []string{"a"}, Degraded: []string{"b"}},
	} {
		if _, err := WhatIf(t.Context(), ignoring{}, req); status.Code(err) != want {
			t.Errorf("%v has led to %v, want %v", req, err, want)
		}
	}
}
