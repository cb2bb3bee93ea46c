package httpd

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net/http"
	"runtime/debug"

	"go.uber.org/zap"
	"google.golang.org/grpc"
	_ "google.golang.org/grpc/encoding/gzip" // clients may compress
	"google.golang.org/grpc/reflection"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/postroad/postroad/internal/requestlimit"
	submissionv1 "github.com/postroad/postroad/proto/postroad/submission/v1"
)

type (
	callKey    struct{}
	failureKey struct{}
)

const (
	// maxQuestion bounds the calls that carry no mail, both their bodies and each message after decompression.
	maxQuestion = 256 << 10
	// prefixSize is the length of what stands before a message of gRPC: whether it is compressed, and its length.
	prefixSize = 5
)

func newGRPCServer(maxMessage int) *grpc.Server {
	server := grpc.NewServer(grpc.MaxRecvMsgSize(maxMessage), grpc.ForceServerCodec(boundedCodec{}), grpc.UnaryInterceptor(survive))
	submissionv1.RegisterSubmissionServiceServer(server, methods{})
	reflection.Register(server)
	return server
}

// grpcHandler signs a client in and claims memory before gRPC sees the request, because gRPC would read and inflate the whole body first.
func (s *Service) grpcHandler(b Binding) http.HandlerFunc {
	forMail, forQuestions := newGRPCServer(maxBody), newGRPCServer(maxQuestion)
	refuser := grpc.NewServer(grpc.UnknownServiceHandler(func(_ any, stream grpc.ServerStream) error {
		return stream.Context().Value(failureKey{}).(*failure)
	}))
	refuse := func(w http.ResponseWriter, r *http.Request, f *failure) {
		r = r.WithContext(context.WithValue(r.Context(), failureKey{}, f))
		r.Body = http.NoBody
		refuser.ServeHTTP(w, r)
	}
	return func(w http.ResponseWriter, r *http.Request) {
		c, f := s.signIn(b, r, "GRPC")
		if f != nil {
			refuse(w, r, f)
			return
		}
		defer c.end()
		r = r.WithContext(context.WithValue(r.Context(), callKey{}, c))
		if r.URL.Path != submissionv1.SubmissionService_Send_FullMethodName {
			r.Body = http.MaxBytesReader(w, r.Body, maxQuestion)
			forQuestions.ServeHTTP(w, r)
			return
		}
		if f := c.collectMessage(r); f != nil {
			refuse(w, r, f)
			return
		}
		forMail.ServeHTTP(w, r)
	}
}

// collectMessage replaces the body of a request by its one message, and claims the memory of what that becomes.
func (c *call) collectMessage(r *http.Request) *failure {
	if f := c.collect(r.Body); f != nil {
		return f
	}
	content := c.body.content.Reader()
	var prefix [prefixSize]byte
	_, err := io.ReadFull(content, prefix[:])
	length := int64(binary.BigEndian.Uint32(prefix[1:]))
	if err != nil || prefixSize+length != c.body.size {
		return invalid(errors.New("the call must carry exactly one message"))
	}
	if compressed := prefix[0] != 0; compressed {
		size, err := requestlimit.InflatedSize(content, maxBody)
		if err != nil {
			return invalid(fmt.Errorf("the message is compressed, and must be gzip: %w", err))
		}
		if f := c.body.count(max(size-c.body.size, 0)); f != nil {
			return f
		}
	}
	r.Body = io.NopCloser(c.body.content.Reader())
	return c.reserve(r.Context())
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
