package admin

import (
	"context"
	"errors"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/postroad/postroad/node/admin/doctor"
	"github.com/postroad/postroad/node/admin/verify"
	"github.com/postroad/postroad/node/authority/trust"
	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
	noticev1 "github.com/postroad/postroad/proto/postroad/notice/v1"
	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
)

// Notices is this node's part in sending notices.
type Notices interface {
	// Excludes reports whether a server is in the perimeter, and therefore takes no part.
	Excludes(server string) bool
	Share(from string, req *noticev1.ShareRequest) *noticev1.ShareResponse
	Relay(context.Context, *noticev1.RelayRequest) *noticev1.RelayResponse
	Silence(ctx context.Context, req *noticev1.SilenceRequest, by string) (*noticev1.SilenceResponse, error)
	Failures() []*doctorv1.Finding
	Silences() []*doctorv1.Silence
	SilenceOf(*doctorv1.Finding) *doctorv1.Silence
}

const (
	// surveyWithin has room for the checks of a node behind a full line. The notifier takes a survey of a minute for hung.
	surveyWithin = 45 * time.Second
	// relayWithin is longer than the slowest channel may take.
	relayWithin = 50 * time.Second
)

type noticeService struct {
	noticev1.UnimplementedNoticeServiceServer
	s *Server
}

func (n *noticeService) Silence(ctx context.Context, req *noticev1.SilenceRequest) (*noticev1.SilenceResponse, error) {
	if err := n.hasLog(); err != nil {
		return nil, err
	}
	resp, err := n.s.cfg.Notices.Silence(ctx, req, n.s.who(ctx, ""))
	if err != nil {
		return nil, status.Error(codes.InvalidArgument, err.Error())
	}
	return resp, nil
}

func (n *noticeService) ListSilences(context.Context, *noticev1.ListSilencesRequest) (*noticev1.ListSilencesResponse, error) {
	if err := n.hasLog(); err != nil {
		return nil, err
	}
	return &noticev1.ListSilencesResponse{Silences: n.s.cfg.Notices.Silences()}, nil
}

func (n *noticeService) Share(ctx context.Context, req *noticev1.ShareRequest) (*noticev1.ShareResponse, error) {
	from, err := n.callingNode(ctx)
	if err != nil {
		return nil, err
	}
	return n.s.cfg.Notices.Share(from, req), nil
}

func (n *noticeService) Relay(ctx context.Context, req *noticev1.RelayRequest) (*noticev1.RelayResponse, error) {
	from, err := n.callingNode(ctx)
	if err != nil {
		return nil, err
	}
	if n.s.cfg.Notices.Excludes(from) {
		return nil, status.Errorf(codes.PermissionDenied, "Server/%s is in the perimeter, so other nodes send no alerts for it", from)
	}
	return n.s.cfg.Notices.Relay(ctx, req), nil
}

func (n *noticeService) hasLog() error {
	if n.s.hasDetails() != nil {
		return status.Error(codes.FailedPrecondition, "this server has hashedRecipients, so it does not share the silences; ask a node inside")
	}
	if n.s.cfg.Notices.Excludes(n.s.cfg.Node.Status().GetName()) {
		return status.Error(codes.FailedPrecondition, "this server is in the perimeter, so it does not share the silences; ask a node inside")
	}
	return nil
}

func (n *noticeService) callingNode(ctx context.Context) (string, error) {
	if !n.s.fromNode(ctx) {
		return "", status.Error(codes.FailedPrecondition, "only nodes make this call; use `postroadctl notify`")
	}
	name, err := trust.NameOf(certificate(ctx))
	return name.Name, err
}

// Survey runs checks on all nodes for the notices. A channel is shown no more of a header than a viewer is.
func (s *Server) Survey(ctx context.Context, checks []string) ([]*doctorv1.Finding, map[string]string) {
	ctx, cancel := context.WithTimeout(briefly(ctx), surveyWithin)
	defer cancel()
	d := &doctorService{s: s}
	req := &doctorv1.ExamineRequest{AllNodes: true, Checks: checks}
	resp := d.unfolded(ctx, req)
	d.heedMountedFiles(ctx, resp.GetFindings())
	redactFindings(resp.GetFindings(), s.knownAddresses(req))
	return resp.GetFindings(), resp.GetMissing()
}

// Waiting reads the queues of the nodes that answer, and returns what counts their messages for a finding.
func (s *Server) Waiting(ctx context.Context) func(cause *doctorv1.Finding, affects []string) int64 {
	list, _ := (&queueService{s: s, node: s.cfg.Node}).page(ctx, &queuev1.ListRequest{AllNodes: true, PageSize: maxQueuePage}) // only a filter can fail
	m := s.cfg.Node.Topology()
	all := verify.CountMessages(list, list.GetQueues())
	return func(cause *doctorv1.Finding, affects []string) int64 {
		return min(doctor.Waiting(cause, affects, list.GetQueues(), m), all.Messages+all.Files)
	}
}

// ShareLog calls Share on another node.
func (s *Server) ShareLog(ctx context.Context, node string, req *noticev1.ShareRequest) (*noticev1.ShareResponse, error) {
	return askNode(ctx, s.peers, node, s.peers.timeout, asking(noticev1.NewNoticeServiceClient, noticev1.NoticeServiceClient.Share, req))
}

// RelayNotice calls Relay on another node.
func (s *Server) RelayNotice(ctx context.Context, node string, req *noticev1.RelayRequest) (*noticev1.RelayResponse, error) {
	return askNode(ctx, s.peers, node, relayWithin, asking(noticev1.NewNoticeServiceClient, noticev1.NoticeServiceClient.Relay, req))
}

func askNode[T any](ctx context.Context, p *peers, node string, within time.Duration, ask question[*T]) (answer *T, err error) {
	to, err := p.find(node, unknownNode)
	if err == nil {
		answer, err = oneWithin(ctx, p, to, within, ask)
	}
	if err != nil {
		return nil, errors.New(plain(err, within))
	}
	return answer, nil
}
