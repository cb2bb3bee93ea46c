package requestlimit

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"io"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	_ "google.golang.org/grpc/encoding/gzip" // for the client
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/test/bufconn"

	"github.com/postroad/postroad/internal/budget"
	"github.com/postroad/postroad/internal/requestlimit/limittest"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

const (
	mib       = 1 << 20
	unary     = directoryv1.DirectoryService_Apply_FullMethodName
	streaming = directoryv1.DirectoryService_ApplyAll_FullMethodName
)

// rig is a server with 64 MiB of memory, so its share has 6 MiB and a request may weigh 16 MiB.
type rig struct {
	directoryv1.UnimplementedDirectoryServiceServer
	t        *testing.T
	memory   *budget.Budget
	listener *bufconn.Listener
}

func (*rig) Apply(_ context.Context, req *directoryv1.ApplyRequest) (*directoryv1.ApplyResponse, error) {
	return &directoryv1.ApplyResponse{Revision: int64(len(req.GetReason()))}, nil
}

func (*rig) ApplyAll(s grpc.BidiStreamingServer[directoryv1.ApplyAllRequest, directoryv1.ApplyAllResponse]) error {
	for {
		if _, err := s.Recv(); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
	}
}

// certified makes every client the holder of the same certificate.
type certified struct {
	credentials.TransportCredentials
}

func (certified) ServerHandshake(conn net.Conn) (net.Conn, credentials.AuthInfo, error) {
	chain := []*x509.Certificate{{Subject: pkix.Name{CommonName: "ada"}}}
	return conn, credentials.TLSInfo{State: tls.ConnectionState{PeerCertificates: chain}}, nil
}

func withRig(t *testing.T, collects bool, test func(*testing.T, *rig)) {
	synctest.Test(t, func(t *testing.T) {
		r := &rig{t: t, memory: budget.New(64 * mib), listener: bufconn.Listen(mib)}
		s := NewServer(Config{
			Memory: r.memory, Credentials: certified{insecure.NewCredentials()}, MaxMessage: 8 * mib, Window: 64 << 10, MaxCalls: 4, Collects: collects,
		})
		directoryv1.RegisterDirectoryServiceServer(s, r)
		go s.Serve(r.listener)
		test(t, r)
		s.Stop()
		synctest.Wait()
		if r.memory.Open(budget.SignedIn, "").Grow(3*mib) != nil || r.memory.Open(budget.SignedIn, "").Grow(3*mib/2) != nil ||
			r.memory.Open(budget.SignedIn, "").Grow(100*mib) != nil || len(s.calls) > 0 {
			t.Errorf("memory or calls were not given back: %v", s.calls)
		}
	})
}

// stalling sends so many octets, and then nothing until it is closed.
type stalling struct {
	net.Conn
	left   int
	closed context.Context
}

func (s *stalling) Write(p []byte) (int, error) {
	if s.left -= len(p); s.left < 0 {
		<-s.closed.Done()
		return 0, net.ErrClosed
	}
	return s.Conn.Write(p)
}

func (r *rig) dialUntil(closed context.Context, octets int, options ...grpc.DialOption) *grpc.ClientConn {
	conn, err := grpc.NewClient("passthrough:///x.test", append(options, grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) {
			conn, err := r.listener.DialContext(ctx)
			return &stalling{conn, octets, closed}, err
		}))...)
	if err != nil {
		r.t.Fatal(err)
	}
	r.t.Cleanup(func() { conn.Close() })
	return conn
}

func (r *rig) dial() *grpc.ClientConn { return r.dialUntil(r.t.Context(), 1<<30) }

func (r *rig) apply(conn *grpc.ClientConn, size int, options ...grpc.CallOption) error {
	resp, err := directoryv1.NewDirectoryServiceClient(conn).Apply(r.t.Context(), &directoryv1.ApplyRequest{Reason: strings.Repeat("a", size)}, options...)
	if err == nil && resp.GetRevision() != int64(size) {
		r.t.Errorf("%d of %d octets have arrived", resp.GetRevision(), size)
	}
	return err
}

func (r *rig) want(what string, err error, code codes.Code) {
	r.t.Helper()
	if status.Code(err) != code {
		r.t.Errorf("%s ended with %v, want %v", what, err, code)
	}
	synctest.Wait()
}

func TestRequestsAreBoundedByWhatTheyBecome(t *testing.T) {
	withRig(t, true, func(t *testing.T, r *rig) {
		conn := r.dial()
		compressed := grpc.UseCompressor("gzip")
		r.want("the largest request", r.apply(conn, 8*mib-8), codes.OK)
		r.want("the same, compressed", r.apply(conn, 8*mib-8, compressed), codes.OK)
		r.want("a larger one, compressed", r.apply(conn, 8*mib, compressed), codes.ResourceExhausted)
		for _, method := range []string{unary, streaming} {
			r.want("empty objects", limittest.Call(t.Context(), conn, method, limittest.Heavy(t, method, mib), compressed), codes.ResourceExhausted)
			r.want("no protocol buffer", limittest.Call(t.Context(), conn, method, []byte{0x0a, 0x7f}), codes.Internal)
		}
		withMetadata := metadata.AppendToOutgoingContext(t.Context(), "a", strings.Repeat("a", maxMetadata))
		r.want("long metadata", limittest.Call(withMetadata, conn, unary, nil), codes.Internal)
	})
}

// Bound on a message of the admin API, of gossip or of second copies, while it arrives: 64 MiB on the admin port, and 256
// MiB on the gossip port. The connection claims what exceeds its window. Beyond the bound, the connection ends.
func TestAMessageCountsWhileItArrives(t *testing.T) {
	withRig(t, true, func(t *testing.T, r *rig) {
		closed, hangUp := context.WithCancel(t.Context())
		stalled := make(chan error)
		go func() { stalled <- r.apply(r.dialUntil(closed, 5*mib), 7*mib) }()
		synctest.Wait()
		r.want("a second large request", r.apply(r.dial(), 7*mib), codes.Unavailable)
		r.want("a second large request, compressed", r.apply(r.dial(), 7*mib, grpc.UseCompressor("gzip")), codes.Unavailable)
		r.want("an ordinary request", r.apply(r.dial(), 1000), codes.OK)
		hangUp()
		r.want("the stalled request", <-stalled, codes.Unavailable)
		r.want("a large request after it", r.apply(r.dial(), 7*mib), codes.OK)
	})
}

func TestAStreamCountsWhatItsHandlerKeeps(t *testing.T) {
	for collects, code := range map[bool]codes.Code{true: codes.ResourceExhausted, false: codes.OK} {
		withRig(t, collects, func(t *testing.T, r *rig) {
			stream, err := directoryv1.NewDirectoryServiceClient(r.dial()).ApplyAll(t.Context())
			part := &directoryv1.ApplyAllRequest{Part: &directoryv1.ApplyRequest{Reason: strings.Repeat("a", mib/4)}}
			for i := 0; i < 100 && err == nil; i++ {
				err = stream.Send(part)
			}
			stream.CloseSend()
			if _, err = stream.Recv(); errors.Is(err, io.EOF) {
				err = nil
			}
			r.want("a stream of 25 MiB", err, code)
		})
	}
}

// Bound on calls of one certificate: 256 on the admin port and 16 on the gossip port, each with 256 KiB of metadata. Beyond
// the bound, the answer is UNAVAILABLE.
func TestAHolderHasOnlySoManyCalls(t *testing.T) {
	withRig(t, true, func(t *testing.T, r *rig) {
		ctx, end := context.WithCancel(t.Context())
		for range 4 {
			_, err := directoryv1.NewDirectoryServiceClient(r.dial()).ApplyAll(ctx)
			r.want("an open stream", err, codes.OK)
		}
		r.want("a fifth call", r.apply(r.dial(), 1), codes.Unavailable)
		end()
		synctest.Wait()
		r.want("a call after the others", r.apply(r.dial(), 1), codes.OK)
	})
}

// Get answers with as many empty objects as the name has letters.
func (*rig) Get(_ context.Context, req *directoryv1.GetRequest) (*directoryv1.GetResponse, error) {
	return &directoryv1.GetResponse{Objects: make([]*directoryv1.Object, len(req.GetName()))}, nil
}

// Bound on an answer of another node, decoded: a quarter of the memory for the admin API, 64 MiB for gossip, and 256 MiB for
// second copies. Beyond the bound, the call fails.
func TestAnswersAreBoundedByWhatTheyBecome(t *testing.T) {
	withRig(t, true, func(t *testing.T, r *rig) {
		client := directoryv1.NewDirectoryServiceClient(r.dialUntil(t.Context(), 1<<30, BoundAnswers(mib/4, mib)))
		for objects, code := range map[int]codes.Code{1000: codes.OK, 50_000: codes.Internal, 200_000: codes.ResourceExhausted} {
			resp, err := client.Get(t.Context(), &directoryv1.GetRequest{Name: strings.Repeat("a", objects)})
			r.want("an answer", err, code)
			if err == nil && len(resp.GetObjects()) != objects {
				t.Errorf("%d of %d objects have arrived", len(resp.GetObjects()), objects)
			}
		}
	})
}

// A suspended postroadctl would otherwise keep every large request out, also those of applications.
func TestAClientThatStopsSendingLosesItsMemory(t *testing.T) {
	part := &directoryv1.ApplyAllRequest{Part: &directoryv1.ApplyRequest{Reason: strings.Repeat("a", 2*mib)}}
	for name, stop := range map[string]func(*rig){
		"within a message": func(r *rig) { go r.apply(r.dialUntil(r.t.Context(), 5*mib), 7*mib) },
		"between messages": func(r *rig) {
			stream, err := directoryv1.NewDirectoryServiceClient(r.dial()).ApplyAll(r.t.Context())
			r.want("opening a stream", err, codes.OK)
			r.want("its first part", stream.Send(part), codes.OK)
		},
	} {
		t.Run(name, func(t *testing.T) {
			withRig(t, true, func(t *testing.T, r *rig) {
				stop(r)
				synctest.Wait()
				r.want("a large request meanwhile", r.apply(r.dial(), 7*mib), codes.Unavailable)
				time.Sleep(maxSilence + time.Second)
				r.want("a large request afterwards", r.apply(r.dial(), 7*mib), codes.OK)
			})
		})
	}
}

func TestSlowAndIdleClientsKeepTheirCalls(t *testing.T) {
	withRig(t, true, func(t *testing.T, r *rig) {
		stream, err := directoryv1.NewDirectoryServiceClient(r.dial()).ApplyAll(t.Context())
		r.want("opening a stream", err, codes.OK)
		time.Sleep(time.Hour) // it holds no memory yet
		for range 5 {
			r.want("a part", stream.Send(&directoryv1.ApplyAllRequest{Part: &directoryv1.ApplyRequest{Reason: strings.Repeat("a", mib)}}), codes.OK)
			time.Sleep(maxSilence - time.Second)
		}
		stream.CloseSend()
		if _, err := stream.Recv(); !errors.Is(err, io.EOF) {
			t.Errorf("the stream ended with %v", err)
		}
	})
}
