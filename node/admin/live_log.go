package admin

import (
	"cmp"
	"context"
	"math"
	"slices"
	"strings"
	"time"

	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/postroad/postroad/node/observe/livelog"
	logv1 "github.com/postroad/postroad/proto/postroad/log/v1"
)

type logService struct {
	logv1.UnimplementedLogServiceServer
	s *Server
}

// FollowLog sends the recent lines of all nodes in the order of their times, and then new lines
// as they come.
func (l *logService) FollowLog(req *logv1.FollowLogRequest, out grpc.ServerStreamingServer[logv1.FollowLogResponse]) error {
	l.s.spellRequest(req)
	selects, err := selection(req)
	if err != nil {
		return status.Error(codes.InvalidArgument, err.Error())
	}
	self := l.s.cfg.Node.Status().GetName()
	stream := live[*logv1.LogLine]{s: l.s, node: req.GetNode(), allNodes: req.GetAllNodes(), once: req.GetOnce(), after: req.GetAfter()}
	stream.own = func(ctx context.Context, emit func(batch[*logv1.LogLine]) bool) {
		after := req.GetAfter()[self]
		drain(ctx, l.s.cfg.Log.Lines, self, after, func(kept []livelog.Line, first bool) (lines []*logv1.LogLine) {
			kept = slices.DeleteFunc(kept, func(k livelog.Line) bool { return !selects(k) })
			if first && after == 0 {
				kept = last(kept, req.GetRecent())
			}
			for _, k := range kept {
				lines = append(lines, &logv1.LogLine{
					TimeUnixUs: k.Time.UnixMicro(), Node: self, Level: k.Level.String(), Part: k.Part,
					Event: strings.ToValidUTF8(k.Event, "?"), Fields: k.Fields(), Truncated: k.Truncated,
				})
			}
			return lines
		}, emit)
	}
	stream.ask = func(ctx context.Context, conn grpc.ClientConnInterface, node string, after uint64) (func() (batch[*logv1.LogLine], error), error) {
		one := proto.CloneOf(req)
		one.Node = ""
		one.AllNodes = false
		one.After = nil
		if after != 0 {
			one.After = map[string]uint64{node: after}
		}
		from, err := logv1.NewLogServiceClient(conn).FollowLog(ctx, one)
		return receiver[*logv1.LogLine](from), err
	}
	stream.send = func(b batch[*logv1.LogLine], first bool) error {
		if first && req.GetAllNodes() {
			slices.SortStableFunc(b.lines, func(x, y *logv1.LogLine) int { return cmp.Compare(x.GetTimeUnixUs(), y.GetTimeUnixUs()) })
			if len(req.GetAfter()) == 0 {
				b.lines = last(b.lines, req.GetRecent())
			}
		}
		return out.Send(&logv1.FollowLogResponse{Lines: b.lines, Progress: b.progress})
	}
	return stream.run(out.Context())
}

func last[T any](list []T, n int32) []T { return list[max(len(list)-int(max(n, 0)), 0):] }

// selection returns the test for the lines that a request asks for.
func selection(req *logv1.FollowLogRequest) (func(livelog.Line) bool, error) {
	parts, err := livelog.ParseParts(req.GetParts())
	if err != nil {
		return nil, err
	}
	level, err := livelog.ParseLevel(cmp.Or(req.GetLevel(), "debug"))
	return func(l livelog.Line) bool {
		return l.Level >= level && (len(parts) == 0 || slices.Contains(parts, l.Part))
	}, err
}

// ListLevels answers for this node, another node or all nodes.
func (l *logService) ListLevels(ctx context.Context, req *logv1.ListLevelsRequest) (*logv1.ListLevelsResponse, error) {
	ask := asking(logv1.NewLogServiceClient, logv1.LogServiceClient.ListLevels, &logv1.ListLevelsRequest{})
	if resp, done, err := forward(ctx, l.s, "node", req.GetNode(), l.s.peers.timeout, ask); done {
		return resp, err
	}
	resp := &logv1.ListLevelsResponse{Levels: l.levels()}
	if req.GetAllNodes() {
		resp.Levels, resp.Missing = withOthers(ctx, l.s.peers, resp.GetLevels(), ask)
	}
	return resp, nil
}

// SetLevel changes this node first, so that a wrong request reaches no other node.
func (l *logService) SetLevel(ctx context.Context, req *logv1.SetLevelRequest) (*logv1.SetLevelResponse, error) {
	one := proto.CloneOf(req)
	one.Node = ""
	one.AllNodes = false
	one.By = l.s.who(ctx, req.GetBy())
	ask := asking(logv1.NewLogServiceClient, logv1.LogServiceClient.SetLevel, one)
	if resp, done, err := forward(ctx, l.s, "node", req.GetNode(), l.s.peers.timeout, ask); done {
		return resp, err
	}
	const longest = math.MaxInt64 / int64(time.Millisecond)
	d := time.Duration(max(min(req.GetDurationMs(), longest), -longest)) * time.Millisecond
	if err := l.s.cfg.Log.Levels.Set(req.GetParts(), req.GetLevel(), d); err != nil {
		return nil, status.Error(codes.InvalidArgument, err.Error())
	}
	l.s.cfg.Logger.Info("log_level_changed", zap.Strings("parts", req.GetParts()), zap.String("to", req.GetLevel()),
		zap.Duration("for", cmp.Or(d, livelog.DefaultDuration)), zap.String("who", one.GetBy()))
	resp := &logv1.SetLevelResponse{Levels: l.levels()}
	if req.GetAllNodes() {
		resp.Levels, resp.Missing = withOthers(ctx, l.s.peers, resp.GetLevels(), ask)
	}
	return resp, nil
}

// levels returns the levels of this node's parts.
func (l *logService) levels() (list []*logv1.PartLevel) {
	self := l.s.cfg.Node.Status().GetName()
	levels := l.s.cfg.Log.Levels
	for _, part := range livelog.Parts() {
		level, until := levels.Of(part.Name)
		p := &logv1.PartLevel{Node: self, Part: part.Name, About: part.About, Level: level.String(), Configured: levels.Configured().String()}
		if !until.IsZero() {
			p.UntilUnixMs = until.UnixMilli()
		}
		list = append(list, p)
	}
	return list
}

// withOthers adds the levels of all other nodes to a list, and sorts it by node.
func withOthers[R interface{ GetLevels() []*logv1.PartLevel }](ctx context.Context, p *peers,
	list []*logv1.PartLevel, ask question[R]) ([]*logv1.PartLevel, map[string]string) {
	answers, missing := all(ctx, p, ask)
	for _, a := range answers {
		list = append(list, a.GetLevels()...)
	}
	slices.SortStableFunc(list, func(x, y *logv1.PartLevel) int { return cmp.Compare(x.GetNode(), y.GetNode()) })
	return list, missing
}
