package admin

import (
	"context"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/encoding/gzip"
	"google.golang.org/grpc/status"

	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
)

// deviceRecords has the answer of each node, by its name.
type deviceRecords = map[string]*trackingv1.GetDeviceRecordsResponse

func (n *reviewedNodes) Sessions(ctx context.Context) (deviceRecords, map[string]string) {
	records, missing := n.sessions.get(ctx, n, func(ctx context.Context, silent map[string]string) (deviceRecords, map[string]string) {
		records, missing := allBut(ctx, n.s.peers, silent, func(ctx context.Context, c grpc.ClientConnInterface) (*trackingv1.GetDeviceRecordsResponse, error) {
			// Sessions repeat each other, so they shrink to a small part for a slow line.
			return trackingv1.NewDeviceServiceClient(c).GetDeviceRecords(ctx, &trackingv1.GetDeviceRecordsRequest{OnlySessions: true}, grpc.UseCompressor(gzip.Name))
		})
		records[n.s.cfg.Node.Status().GetName()] = n.s.ownSessions()
		return records, missing
	})
	return records, n.s.joinedOf(missing)
}

func (s *Server) ownSessions() *trackingv1.GetDeviceRecordsResponse {
	if s.cfg.Sessions == nil {
		return new(trackingv1.GetDeviceRecordsResponse)
	}
	return s.cfg.Sessions(time.Now())
}

// sessionsFor answers only those who need the sessions, because these keep recipients for longer than tracking does.
func (s *Server) sessionsFor(ctx context.Context, onlyClients []string) (*trackingv1.GetDeviceRecordsResponse, error) {
	if !readsHeaders(ctx) {
		return nil, status.Error(codes.PermissionDenied, "the sessions of clients need the role admin")
	}
	if err := s.refusePerimeter(ctx, codes.PermissionDenied, "other servers' clients"); err != nil {
		return nil, err
	}
	if len(onlyClients) > 0 && s.cfg.SessionsOf != nil {
		return s.cfg.SessionsOf(onlyClients, time.Now()), nil
	}
	return s.ownSessions(), nil
}

// SessionsElsewhere returns the sessions of some addresses at the other nodes that answer.
func (s *Server) SessionsElsewhere(ctx context.Context, addresses []string) []*trackingv1.GetDeviceRecordsResponse {
	req := &trackingv1.GetDeviceRecordsRequest{OnlySessions: true, OnlyClients: addresses}
	answers, _ := all(ctx, s.peers, func(ctx context.Context, c grpc.ClientConnInterface) (*trackingv1.GetDeviceRecordsResponse, error) {
		return trackingv1.NewDeviceServiceClient(c).GetDeviceRecords(ctx, req, grpc.UseCompressor(gzip.Name))
	})
	return sortedByName(answers)
}
