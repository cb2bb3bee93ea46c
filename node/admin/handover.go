package admin

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/postroad/postroad/node/authority/trust"
	"github.com/postroad/postroad/node/observe/handover"
	handoverv1 "github.com/postroad/postroad/proto/postroad/handover/v1"
	"github.com/postroad/postroad/store/directory"
)

type handoverService struct {
	handoverv1.UnimplementedHandoverServiceServer
	s *Server
}

const (
	// handoverWithin has room for a busy year on a line of 128 kbit/s, and fileWithin for the largest file.
	handoverWithin = 6 * time.Hour
	fileWithin     = 5 * time.Minute
)

// HandOver makes this node the heir if it may be one, and otherwise passes the call on to a node that may.
func (h *handoverService) HandOver(ctx context.Context, req *handoverv1.HandOverRequest) (*handoverv1.HandOverResponse, error) {
	if err := words("", req.GetBy()); err != nil {
		return nil, err
	}
	conf := h.s.cfg.Configuration()
	from, err := h.emptied(ctx, conf, req.GetNode())
	if err != nil {
		return nil, err
	}
	inventories, _ := h.s.inventories(ctx)
	if heir := handover.Heir(conf, from.Name, from.Revision, inventories); heir != "" {
		return &handoverv1.HandOverResponse{Heir: heir}, nil
	}
	if self, _ := conf.Server(h.s.cfg.Name); handover.MayInherit(self) {
		return h.inherit(ctx, from)
	}
	i := slices.IndexFunc(conf.Servers(), func(s directory.Server) bool { return handover.MayInherit(s) && inventories[s.Name] != nil })
	if i < 0 || h.s.fromNode(ctx) {
		return nil, status.Error(codes.FailedPrecondition, "no internal node that stays in the organisation answers")
	}
	onward := &handoverv1.HandOverRequest{Node: from.Name, By: h.s.who(ctx, req.GetBy())}
	return passOn(ctx, h.s.acting, peerOf(conf.Servers()[i]), handoverWithin,
		asking(handoverv1.NewHandoverServiceClient, handoverv1.HandoverServiceClient.HandOver, onward))
}

func peerOf(s directory.Server) Peer { return Peer{s.Name, directory.AdminAddress(s.Spec)} }

// emptied returns a server whose removal has reached the handover. It asks etcd, because the catalog may lack the last step.
func (h *handoverService) emptied(ctx context.Context, conf *directory.Configuration, name string) (directory.Server, error) {
	server, known := conf.Server(name)
	if !known {
		return server, status.Errorf(codes.NotFound, unknownNode, name)
	}
	stored, err := h.s.cfg.Directory.Get(inOwnName(ctx), directory.KindServer, name)
	if err != nil {
		return server, grpcError(err)
	}
	if spec := stored.GetServer(); !directory.Leaves(spec) || spec.GetDrainNote().GetReason() != directory.ReasonEmptied {
		return server, status.Errorf(codes.FailedPrecondition, "%[1]s may still handle mail; `postroadctl node remove %[1]s` empties it first", name)
	}
	server.Revision = stored.GetMetadata().GetRevision()
	return server, nil
}

// inherit fetches the history of a server. A node in the perimeter could not connect to this one.
func (h *handoverService) inherit(ctx context.Context, from directory.Server) (*handoverv1.HandOverResponse, error) {
	resp, err := passOn(inOwnName(ctx), h.s.acting, peerOf(from), handoverWithin,
		func(ctx context.Context, c grpc.ClientConnInterface) (*handoverv1.HandOverResponse, error) {
			ctx, cancel := context.WithCancel(ctx)
			defer cancel()
			stalled := time.AfterFunc(fileWithin, cancel)
			defer stalled.Stop()
			in, err := handoverv1.NewHandoverServiceClient(c).Fetch(ctx, &handoverv1.FetchRequest{})
			if err != nil {
				return nil, err
			}
			return h.s.cfg.Handover.Receive(ctx, from, func() (*handoverv1.FetchResponse, error) {
				part, err := in.Recv()
				if !stalled.Reset(fileWithin) {
					err = fmt.Errorf("%s has sent no file for %v", from.Name, fileWithin)
				}
				return part, err
			})
		})
	if _, coded := status.FromError(err); !coded {
		err = status.Error(codes.FailedPrecondition, err.Error())
	}
	if err != nil {
		h.s.cfg.Logger.Warn("host_history_not_inherited", zap.String("server", from.Name), zap.Error(err))
		return nil, err
	}
	h.s.cfg.Logger.Info("host_history_inherited", zap.String("server", from.Name), zap.Int64("files", resp.GetFiles()),
		zap.Int64("bytes", resp.GetBytes()), zap.Strings("skipped_files", resp.GetSkipped()))
	return resp, nil
}

// Fetch sends this node's history to its heir.
func (h *handoverService) Fetch(_ *handoverv1.FetchRequest, out grpc.ServerStreamingServer[handoverv1.FetchResponse]) error {
	refusal := status.Error(codes.FailedPrecondition, "only an internal node that stays in the organisation makes this call")
	if !h.s.fromNode(out.Context()) || h.s.cfg.Handover == nil {
		return refusal
	}
	name, err := trust.NameOf(certificate(out.Context()))
	if heir, _ := h.s.cfg.Configuration().Server(name.Name); err != nil || !handover.MayInherit(heir) {
		return refusal
	}
	if err = h.s.cfg.Handover.Send(out.Send); errors.Is(err, handover.ErrStays) {
		return status.Error(codes.FailedPrecondition, err.Error())
	}
	return err
}

// GetInventory returns the inventory of this node.
func (h *handoverService) GetInventory(context.Context, *handoverv1.GetInventoryRequest) (*handoverv1.GetInventoryResponse, error) {
	if h.s.cfg.Handover == nil {
		return nil, status.Error(codes.Unimplemented, "this node keeps no history")
	}
	return &handoverv1.GetInventoryResponse{Inventory: h.s.cfg.Handover.Inventory()}, nil
}
