package admin

import (
	"context"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/node/authority/trust"
	"github.com/postroad/postroad/node/observe/audit"
	"github.com/postroad/postroad/node/observe/handover"
	auditv1 "github.com/postroad/postroad/proto/postroad/audit/v1"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/daily"
	"github.com/postroad/postroad/store/directory"
)

type auditService struct {
	auditv1.UnimplementedAuditServiceServer
	s *Server
}

// RecordUser only checks the request. The record is made as for every call that does more than read.
func (a *auditService) RecordUser(_ context.Context, req *auditv1.RecordUserRequest) (*auditv1.RecordUserResponse, error) {
	if !directory.ValidName(req.GetName()) || !trust.Role(req.GetRole()).IsPerson() {
		return nil, status.Error(codes.InvalidArgument, "name, role: must be the name of a user, and viewer, operator, helpdesk or admin")
	}
	return &auditv1.RecordUserResponse{}, nil
}

func (a *auditService) ListRecords(ctx context.Context, req *auditv1.ListRecordsRequest) (*auditv1.ListRecordsResponse, error) {
	s := a.s
	if err := audit.Check(req); err != nil {
		return nil, status.Error(codes.InvalidArgument, err.Error())
	}
	if s.cfg.Audit == nil {
		return nil, status.Error(codes.FailedPrecondition, "this node keeps no audit records")
	}
	if s.fromNode(ctx) && s.exposed(caller(ctx)) {
		return nil, status.Errorf(codes.PermissionDenied, "Server/%s is in the perimeter, so other nodes do not show it their audit records; ask a node inside", caller(ctx))
	}
	one := proto.CloneOf(req)
	one.Node, one.AllNodes = "", false
	ask := asking(auditv1.NewAuditServiceClient, auditv1.AuditServiceClient.ListRecords, one)
	if resp, done, err := forward(ctx, s, "node", req.GetNode(), searchWithin, ask); err != nil {
		return nil, err
	} else if done {
		return audit.Merge(req, []audit.Answer{s.auditAnswer(req.GetNode(), resp)}, nil), nil
	}
	if req.GetAllNodes() && req.GetNode() == "" {
		survey := s.survey(ctx)
		one.Inherited = survey.Inherited()
		resp := s.recordsOfAll(ctx, one, ask)
		resp.Removed = survey.Lacking(req.GetSinceUnixMs(), req.GetUntilUnixMs())
		for node, why := range survey.Doubts(resp.GetRemoved()) {
			if resp.GetMissing()[node] == "" {
				resp.Incomplete[node] = joined("; ", resp.GetIncomplete()[node], why)
			}
		}
		return resp, nil
	}
	if s.fromNode(ctx) { // that node merges
		return s.ownRecords(ctx, req), nil
	}
	return audit.Merge(req, []audit.Answer{s.auditAnswer(s.cfg.Node.Status().GetName(), s.ownRecords(ctx, req))}, nil), nil
}

func (s *Server) ownRecords(ctx context.Context, req *auditv1.ListRecordsRequest) *auditv1.ListRecordsResponse {
	ctx, cancel := context.WithTimeout(ctx, spared(ctx, searchWithin))
	defer cancel()
	resp := s.cfg.Audit.List(ctx, req, handover.ShareOf(s.cfg.Name, req.GetInherited()))
	if s.cfg.Handover == nil {
		return resp
	}
	if begin := s.cfg.Handover.Inventory().GetOwn().GetSinceUnixMs(); begin > max(req.GetSinceUnixMs(), time.Now().Add(-daily.Keep).UnixMilli()) {
		resp.BeginUnixMs = map[string]int64{s.cfg.Name: begin}
	}
	return resp
}

func (s *Server) recordsOfAll(ctx context.Context, req *auditv1.ListRecordsRequest, ask question[*auditv1.ListRecordsResponse]) *auditv1.ListRecordsResponse {
	var (
		own     *auditv1.ListRecordsResponse
		entries []*directoryv1.LogEntry
		unread  error
		beside  sync.WaitGroup
	)
	beside.Go(func() { own = s.ownRecords(ctx, req) })
	beside.Go(func() {
		ctx, cancel := context.WithTimeout(ctx, spared(ctx, searchWithin))
		defer cancel()
		entries, unread = s.cfg.Directory.Log(ctx, 0)
	})
	others, missing := all(patient(ctx, searchWithin), s.peers, ask)
	beside.Wait()
	self := s.cfg.Node.Status().GetName()
	answers := []audit.Answer{s.auditAnswer(self, own)}
	for _, name := range sortedNames(others) {
		answers = append(answers, s.auditAnswer(name, others[name]))
	}
	resp := audit.Merge(req, answers, entries)
	resp.Missing = missing
	if unread != nil {
		resp.Incomplete[self] = joined("; ", resp.GetIncomplete()[self], "changes that were written directly to etcd are missing: "+cause(unread.Error()))
	}
	return resp
}

func (s *Server) auditAnswer(node string, resp *auditv1.ListRecordsResponse) audit.Answer {
	return audit.Answer{ListRecordsResponse: resp, Node: node, Exposed: s.exposed(node)}
}

// exposed reports whether a server is in the perimeter.
func (s *Server) exposed(name string) bool {
	if s.cfg.Configuration == nil {
		return false
	}
	server, _ := s.cfg.Configuration().Server(name)
	return directory.Exposed(server.Spec)
}

// redactRecord shows other roles than admin no more than the node's log and the log of changes show them.
func redactRecord(r *auditv1.Record) {
	r.Address = ""
	if strings.Contains(strings.ToLower(r.GetFilter()), filter.Header.String()) {
		r.Filter = syntax.Hidden
	}
	envelope(nil).redact(&r.Target, &r.Filter)
	if r.GetRevision() == 0 {
		envelope(nil).redact(&r.Reason)
	}
}
