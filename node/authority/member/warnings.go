package member

import (
	"context"
	"strconv"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/postroad/postroad/store/directory/vocabulary"
	"github.com/postroad/postroad/store/etcd/protocol"
)

// addWarnings tells the nodes that ask for a member's status what is wrong with its flags and
// files, so that administrators see it without reading the member's log.
func (c Config) addWarnings(a *admission) grpc.UnaryServerInterceptor {
	settings := strconv.Itoa(vocabulary.Own().Size())
	return func(ctx context.Context, req any, _ *grpc.UnaryServerInfo, next grpc.UnaryHandler) (any, error) {
		s := a.etcd.Load()
		if _, ok := req.(*pb.StatusRequest); !ok || s == nil {
			return next(ctx, req)
		}
		header := metadata.Pairs(protocol.SettingsKey, settings)
		header.Append(protocol.WarningsKey, c.Perimeter.warnings(ctx, s.KV())...)
		if c.authority != nil {
			header.Append(protocol.WarningsKey, c.authority.warnings()...)
		}
		if c.dial != nil {
			header.Append(protocol.WarningsKey, c.dial.warnings()...)
		}
		if a.restart != nil {
			header.Set(protocol.StartedKey, strconv.FormatInt(a.started.UnixMilli(), 10))
		}
		a.addChain(ctx, header)
		a.addReach(s, header)
		c.addRenewal(header)
		c.addBackups(header)
		if err := grpc.SetHeader(ctx, header); err != nil {
			return nil, err
		}
		return next(ctx, req)
	}
}

// addChain lets the caller see without a new handshake that the member's certificates have not changed. A caller
// whose own certificate has expired is told nothing, so that it tries a handshake and learns of the refusal.
func (a *admission) addChain(ctx context.Context, header metadata.MD) {
	if a.identity == nil {
		return
	}
	if c, err := a.caller(ctx); err == nil && time.Now().Before(c.cert.NotAfter) {
		header.Set(protocol.ChainKey, protocol.ChainDigest(a.identity.Certificate().Certificate))
	}
}
