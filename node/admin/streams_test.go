package admin

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"

	"github.com/postroad/postroad/node/authority/trust"
	logv1 "github.com/postroad/postroad/proto/postroad/log/v1"
)

// idleStream is a stream on which nothing happens.
type idleStream struct {
	grpc.ServerStream
	ctx context.Context
}

func (s idleStream) Context() context.Context { return s.ctx }
func (idleStream) SendMsg(any) error          { return nil }
func (idleStream) RecvMsg(any) error          { return nil }

func TestStreamsEndWithTheCertificate(t *testing.T) {
	for _, way := range []string{"expired", "withdrawn", "expired, through a node"} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t)
			node := w.identity(trust.RoleServer, "paris")
			issue := func(role trust.Role, life time.Duration) *x509.Certificate {
				key, _ := trust.NewKey()
				c, err := w.ca.Sign(trust.Name{Organization: "example", Role: role, Name: "bob"}, key.Public(), nil, time.Now(), life)
				if err != nil {
					t.Fatal(err)
				}
				return c
			}
			ctx := t.Context()
			user := issue(trust.RoleViewer, 10*time.Second)
			caller := user
			lapses := user.NotAfter
			var withdrawn atomic.Bool
			switch way {
			case "withdrawn":
				lapses = time.Now().Add(3 * time.Second)
				time.AfterFunc(time.Until(lapses), func() { withdrawn.Store(true) })
			case "expired, through a node":
				ctx, caller = metadata.NewIncomingContext(ctx, metadata.Pairs(callerChain, string(user.Raw))), issue(trust.RoleServer, time.Hour)
			}
			ctx = peer.NewContext(ctx, &peer.Peer{AuthInfo: credentials.TLSInfo{State: tls.ConnectionState{PeerCertificates: []*x509.Certificate{caller}}}})
			s := &Server{cfg: Config{Logger: zap.NewNop(), Verify: func(chain []*x509.Certificate) (trust.Name, error) {
				if withdrawn.Load() {
					return trust.Name{}, errors.New("withdrawn")
				}
				return node.Verify(chain)
			}}}
			info := &grpc.StreamServerInfo{FullMethod: logv1.LogService_FollowLog_FullMethodName}
			err := s.authorizedStream(nil, idleStream{ctx: ctx}, info, func(_ any, stream grpc.ServerStream) error {
				select {
				case <-stream.Context().Done():
				case <-time.After(time.Minute):
				}
				requireCode(t, stream.SendMsg(nil), codes.PermissionDenied)
				requireCode(t, stream.RecvMsg(nil), codes.PermissionDenied)
				return nil
			})
			requireCode(t, err, codes.PermissionDenied)
			if late := time.Since(lapses); late < 0 || late > recheckEvery {
				t.Errorf("%s: the stream ended %v after the certificate", way, late)
			}
		})
	}
}
