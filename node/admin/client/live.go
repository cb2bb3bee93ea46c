package client

import (
	"context"
	"errors"
	"io"
	"maps"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	logv1 "github.com/postroad/postroad/proto/postroad/log/v1"

	"github.com/postroad/postroad/internal/pace"
)

// silentAfter is how long a live stream may say nothing. A node sends a pulse every two seconds.
const silentAfter = 15 * time.Second

// Follower takes what a live stream brings.
type Follower[R any] struct {
	// Tell gets each response. The notices make sense across several streams.
	Tell func(*R) error
	// Lost is called when the node that was asked stops answering, and Back when it answers again.
	Lost func(error)
	Back func()
}

// FollowLog follows the log until ctx ends. When the node that was asked stops answering, it
// waits for that node and then continues where it was.
func FollowLog(ctx context.Context, conn grpc.ClientConnInterface, req *logv1.FollowLogRequest, f Follower[logv1.FollowLogResponse]) error {
	return follow(ctx, f, req.GetOnce(), func(ctx context.Context, after map[string]uint64) (grpc.ServerStreamingClient[logv1.FollowLogResponse], error) {
		again := proto.CloneOf(req)
		again.After = after
		return logv1.NewLogServiceClient(conn).FollowLog(ctx, again)
	})
}

// TraceSMTP follows SMTP dialogues until ctx ends. When the node that was asked stops answering,
// it waits for that node. The dialogues of that time are not traced.
func TraceSMTP(ctx context.Context, conn grpc.ClientConnInterface, req *logv1.TraceSMTPRequest, f Follower[logv1.TraceSMTPResponse]) error {
	return follow(ctx, f, false, func(ctx context.Context, _ map[string]uint64) (grpc.ServerStreamingClient[logv1.TraceSMTPResponse], error) {
		return logv1.NewLogServiceClient(conn).TraceSMTP(ctx, req)
	})
}

// progressing is the response of a live stream.
type progressing[R any] interface {
	*R
	GetProgress() *logv1.Progress
}

func follow[R any, P progressing[R]](ctx context.Context, f Follower[R], once bool,
	open func(context.Context, map[string]uint64) (grpc.ServerStreamingClient[R], error)) error {
	seen := nodesSeen{positions: map[string]uint64{}, silent: map[string]string{}}
	begun, lost := false, false
	for pause := rewatchFirst; ; pause = min(2*pause, rewatchLast) {
		err := listen(ctx, seen.positions, open, func(m *R) error {
			if lost {
				f.Back()
			}
			begun = true
			lost = false
			pause = rewatchFirst
			seen.note(P(m).GetProgress())
			return f.Tell(m)
		})
		ended := errors.Is(err, io.EOF)
		switch {
		case ctx.Err() != nil, once && ended:
			return nil
		case !begun || once || !endsWithRestart(err):
			return err
		case !ended && !lost:
			lost = true
			f.Lost(err)
		}
		if !pace.Sleep(ctx, pause) {
			return nil
		}
	}
}

// listen reads one stream to its end. The time that tell takes does not count against the node.
func listen[R any](ctx context.Context, after map[string]uint64,
	open func(context.Context, map[string]uint64) (grpc.ServerStreamingClient[R], error), tell func(*R) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	watchdog := time.AfterFunc(silentAfter, cancel)
	defer watchdog.Stop()
	stream, err := open(ctx, maps.Clone(after))
	for err == nil {
		var m *R
		if m, err = stream.Recv(); err == nil {
			watchdog.Stop()
			err = tell(m)
			watchdog.Reset(silentAfter)
		}
	}
	if ctx.Err() != nil {
		return status.Errorf(codes.Unavailable, "no answer within %v", silentAfter)
	}
	return err
}

// nodesSeen is what a follower remembers of the nodes from one stream to the next.
type nodesSeen struct {
	positions map[string]uint64
	silent    map[string]string // The values are the reasons.
}

// note takes the positions of p, and corrects its notices: a new stream does not know which nodes
// an earlier stream has reported as silent.
func (s nodesSeen) note(p *logv1.Progress) {
	if p == nil {
		return
	}
	maps.Copy(s.positions, p.GetPositions())
	var news []*logv1.Notice
	for node := range p.GetPositions() {
		if _, was := s.silent[node]; was {
			delete(s.silent, node)
			news = append(news, &logv1.Notice{Node: node, Kind: logv1.NoticeKind_NOTICE_KIND_BACK})
		}
	}
	for _, n := range p.GetNotices() {
		switch n.GetKind() {
		case logv1.NoticeKind_NOTICE_KIND_BACK:
		case logv1.NoticeKind_NOTICE_KIND_SILENT:
			if reason, was := s.silent[n.GetNode()]; !was || reason != n.GetReason() {
				s.silent[n.GetNode()] = n.GetReason()
				news = append(news, n)
			}
		default:
			news = append(news, n)
		}
	}
	p.Notices = news
}
