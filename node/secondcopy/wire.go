package secondcopy

import (
	"errors"
	"hash/fnv"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/status"

	"github.com/postroad/postroad/internal/requestlimit"
	"github.com/postroad/postroad/node/cluster/transport"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/secondcopy/custody"
	secondcopyv1 "github.com/postroad/postroad/proto/postroad/secondcopy/v1"
	"github.com/postroad/postroad/store/directory"
)

const (
	version = 1
	// MaxRequest is the size limit of a gRPC message in bytes. It is large because an envelope, unlike a body, is not split.
	MaxRequest = 256 << 20
	// inFlight is gRPC's flow-control window. It is fixed, because a dynamic window costs a ping for each request.
	inFlight = 2 * fullWindow * pieceSize
	// dialLimit is how long a node that starts waits for a keeper that is down. It grows with the line.
	dialLimit = 3 * time.Second
	// page is the maximum number of items of one kind in a request or response. A list has up to ten times as many copies.
	page = 1000
)

var (
	errSilent     = errors.New("it does not answer")
	errStoodStill = errors.New("this node has stood still")
	errUnasked    = errors.New("it answers what was not asked")
	errUnknown    = errors.New("the directory has no such server")
)

// dial opens a separate connection to a server, so that message bodies do not delay link state.
func (c *Config) dial(server mail.GUID, connect transport.DialFunc) (*grpc.ClientConn, error) {
	s, ok := c.server(server)
	if !ok {
		return nil, errUnknown
	}
	tls, err := c.ClientTLS(server)
	if err != nil {
		return nil, err
	}
	address := directory.GossipAddress(s.Spec)
	return grpc.NewClient("passthrough:///"+address,
		grpc.WithTransportCredentials(c.Connections.Credentials(tls)), grpc.WithContextDialer(c.Lines.Limiting(connect, dialLimit)),
		grpc.WithConnectParams(grpc.ConnectParams{Backoff: backoff.DefaultConfig, MinConnectTimeout: c.Lines.Longest(address, dialLimit)}),
		grpc.WithStaticStreamWindowSize(inFlight), grpc.WithStaticConnWindowSize(inFlight),
		requestlimit.BoundAnswers(MaxRequest, MaxRequest))
}

// inWords explains to an administrator why a stream ended.
func inWords(err error) string {
	cause, _ := transport.Cause(status.Convert(err).Message())
	return cause
}

// sixteen converts bytes to an ID, a GUID or a spool identity. Input of the wrong length gives zero, which names nothing.
func sixteen(b []byte) (id [16]byte) {
	if len(b) == len(id) {
		copy(id[:], b)
	}
	return id
}

func idsToWire(ids []mail.ID) (list [][]byte) {
	for i := range ids {
		list = append(list, ids[i][:])
	}
	return list
}

func idsOf(list [][]byte) (ids []mail.ID) {
	for _, b := range list {
		ids = append(ids, sixteen(b))
	}
	return ids
}

func markToWire(m custody.Mark) *secondcopyv1.Mark {
	return &secondcopyv1.Mark{Run: m.Run, Number: m.Number}
}

func markOf(m *secondcopyv1.Mark) custody.Mark {
	return custody.Mark{Run: m.GetRun(), Number: m.GetNumber()}
}

// digestOf hashes a message's progress. It returns 0 for no progress.
func digestOf(progress []byte) uint64 {
	if len(progress) == 0 {
		return 0
	}
	h := fnv.New64a()
	h.Write(progress)
	return h.Sum64()
}
