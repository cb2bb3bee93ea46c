package httpd

import (
	"context"
	"fmt"
	"net/http"
	"runtime/debug"

	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/reflection"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	submissionv1 "github.com/postroad/postroad/proto/postroad/submission/v1"
)

type (
	callKey    struct{}
	failureKey struct{}
)

// grpcHandler signs a client in before gRPC sees its request, because gRPC would read the whole body first.
func (s *Service) grpcHandler(b Binding) http.HandlerFunc {
	server := grpc.NewServer(grpc.MaxRecvMsgSize(maxBody), grpc.ForceServerCodec(boundedCodec{}), grpc.UnaryInterceptor(survive))
	submissionv1.RegisterSubmissionServiceServer(server, methods{})
	reflection.Register(server)
	refuser := grpc.NewServer(grpc.UnknownServiceHandler(func(_ any, stream grpc.ServerStream) error {
		return stream.Context().Value(failureKey{}).(*failure)
	}))
	return func(w http.ResponseWriter, r *http.Request) {
		c, f := s.signIn(b, r, "GRPC")
		if f != nil {
			r = r.WithContext(context.WithValue(r.Context(), failureKey{}, f))
			r.Body = http.NoBody
			refuser.ServeHTTP(w, r)
			return
		}
		defer c.end()
		r = r.WithContext(context.WithValue(r.Context(), callKey{}, c))
		r.Body = c.body
		server.ServeHTTP(w, r)
	}
}

// survive keeps a panic from ending the node. net/http does the same for its own goroutines.
func survive(ctx context.Context, req any, _ *grpc.UnaryServerInfo, method grpc.UnaryHandler) (answer any, err error) {
	defer func() {
		if p := recover(); p != nil {
			callOf(ctx).log.Error("smtp_session_panic", zap.Any("panic", p), zap.ByteString("stack", debug.Stack()))
			err = unavailable("Internal error")
		}
	}()
	return method(ctx, req)
}

func callOf(ctx context.Context) *call { return ctx.Value(callKey{}).(*call) }

type methods struct {
	submissionv1.UnimplementedSubmissionServiceServer
}

func (methods) Send(ctx context.Context, req *submissionv1.SendRequest) (*submissionv1.SendResponse, error) {
	return result(callOf(ctx).send(ctx, req))
}

func (methods) GetMessage(ctx context.Context, req *submissionv1.GetMessageRequest) (*submissionv1.GetMessageResponse, error) {
	return result(callOf(ctx).state(ctx, req.GetId()))
}

// result keeps a nil failure from becoming an error that is not nil.
func result[T any](answer *T, f *failure) (*T, error) {
	if f != nil {
		return nil, f
	}
	return answer, nil
}

// boundedCodec is the usual codec, but counts the fields of a request before they take memory.
type boundedCodec struct{}

func (boundedCodec) Name() string { return "proto" }

func (boundedCodec) Marshal(v any) ([]byte, error) { return proto.Marshal(v.(proto.Message)) }

func (boundedCodec) Unmarshal(data []byte, v any) error {
	for rest, fields := data, 0; len(rest) > 0; fields++ {
		_, _, n := protowire.ConsumeField(rest)
		if n < 0 {
			return fmt.Errorf("the request is no protocol buffer: %w", protowire.ParseError(n))
		}
		if fields == maxItems {
			return tooManyItems()
		}
		rest = rest[n:]
	}
	return proto.Unmarshal(data, v.(proto.Message))
}
