package etcd

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/etcd/protocol"
)

// lastSalt is the salt of etcd's last answer to a client. Members may disagree for a while, so a
// follower uses only answers between which the pointer has stayed the same.
type lastSalt struct{ atomic.Pointer[string] }

// saltless marks the context of a request whose answer is the same in every view.
type saltless struct{}

func (l *lastSalt) note(header metadata.MD) {
	salt := strings.Join(header.Get(protocol.SaltKey), "")
	if was := l.Load(); was == nil || *was != salt {
		l.Store(&salt)
	}
}

func (l *lastSalt) unary(ctx context.Context, method string, req, reply any, cc *grpc.ClientConn, call grpc.UnaryInvoker, opts ...grpc.CallOption) error {
	var header metadata.MD
	ctx = metadata.AppendToOutgoingContext(ctx, protocol.ReadsHashesKey, "1", protocol.ProposesKey, "1")
	err := call(ctx, method, req, reply, cc, append(slices.Clip(opts), grpc.Header(&header))...)
	if err == nil && ctx.Value(saltless{}) == nil {
		l.note(header)
	}
	return err
}

func (l *lastSalt) stream(ctx context.Context, desc *grpc.StreamDesc, cc *grpc.ClientConn, method string,
	open grpc.Streamer, opts ...grpc.CallOption) (grpc.ClientStream, error) {
	s, err := open(metadata.AppendToOutgoingContext(ctx, protocol.ReadsHashesKey, "1"), desc, cc, method, opts...)
	if err != nil {
		return nil, err
	}
	return saltedStream{s, l}, nil
}

type saltedStream struct {
	grpc.ClientStream
	last *lastSalt
}

func (s saltedStream) RecvMsg(m any) error {
	if err := s.ClientStream.RecvMsg(m); err != nil {
		return err
	}
	header, err := s.Header()
	s.last.note(header)
	return err
}

// hashedHomes refuses hashedRecipients for a server that has mailboxes.
func (d *Directory) hashedHomes(ctx context.Context, p *plan) error {
	for _, ch := range p.changes {
		if !ch.After.GetServer().GetHashedRecipients() || ch.Before.GetServer().GetHashedRecipients() {
			continue
		}
		homes, err := d.homes(ctx, p.revision, ch.Key().Name, 1)
		if err != nil {
			return err
		}
		if len(homes) > 0 {
			return directory.Invalid([]directory.Problem{{
				Kind: directory.KindServer, Name: ch.Key().Name, Field: "hashedRecipients",
				Rule: fmt.Sprintf("is for servers without mailboxes, and this one has %s; move them to a server inside first", homes[0]),
			}})
		}
	}
	return nil
}
