package member

import (
	"context"
	"errors"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"sync"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/postroad/postroad/node/authority/trust"
	changev1 "github.com/postroad/postroad/proto/postroad/change/v1"
)

// maxWitnessRecord bounds the record of one node.
const maxWitnessRecord = 4 << 10

// witnessService keeps a record for each node that asks, in a file beside etcd's data. A key in etcd would
// raise the revision of the directory with each message.
type witnessService struct {
	changev1.UnimplementedWitnessServiceServer
	admitted *admission
	dir      string
	writing  sync.Mutex
}

// isForWitness reports whether a request goes to the witnessService, which judges the caller itself.
func isForWitness(req any) bool {
	switch req.(type) {
	case *changev1.RecallRequest, *changev1.RememberRequest:
		return true
	}
	return false
}

// file returns the place of the caller's record.
func (w *witnessService) file(ctx context.Context) (string, error) {
	c, err := w.admitted.caller(ctx)
	if err != nil || c.Role != trust.RoleServer {
		return "", status.Error(codes.PermissionDenied, "only a node has a record with a member; call with the certificate of a node")
	}
	return filepath.Join(w.dir, "spool-of-"+url.PathEscape(c.Name)), nil
}

func (w *witnessService) Recall(ctx context.Context, _ *changev1.RecallRequest) (*changev1.RecallResponse, error) {
	file, err := w.file(ctx)
	if err != nil {
		return nil, err
	}
	w.writing.Lock()
	defer w.writing.Unlock()
	record, err := os.ReadFile(file)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, status.Error(codes.Internal, err.Error())
	}
	return &changev1.RecallResponse{Record: record}, nil
}

func (w *witnessService) Remember(ctx context.Context, req *changev1.RememberRequest) (*changev1.RememberResponse, error) {
	file, err := w.file(ctx)
	if err != nil {
		return nil, err
	}
	if len(req.GetRecord()) > maxWitnessRecord {
		return nil, status.Errorf(codes.InvalidArgument, "record: has %d bytes, and may have %d", len(req.GetRecord()), maxWitnessRecord)
	}
	w.writing.Lock()
	defer w.writing.Unlock()
	if err := overwrite(file, req.GetRecord(), 0o600); err != nil {
		return nil, status.Error(codes.Internal, err.Error())
	}
	return &changev1.RememberResponse{}, nil
}
