package admin

import (
	"cmp"
	"context"
	"net/netip"
	"strings"
	"sync"
	"time"

	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/peer"

	"github.com/postroad/postroad/node/admin/client"
	"github.com/postroad/postroad/node/authority/trust"
	"github.com/postroad/postroad/node/observe/audit"
	auditv1 "github.com/postroad/postroad/proto/postroad/audit/v1"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	logv1 "github.com/postroad/postroad/proto/postroad/log/v1"
	nodev1 "github.com/postroad/postroad/proto/postroad/node/v1"
	probev1 "github.com/postroad/postroad/proto/postroad/probe/v1"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
	"github.com/postroad/postroad/store/directory"
)

// logged logs and records every call that does more than read, before its caller gets the answer.
func (s *Server) logged(ctx context.Context, req any, info *grpc.UnaryServerInfo, next grpc.UnaryHandler) (any, error) {
	if rights, _ := trust.RightsOf(info.FullMethod); !rights.Acts() {
		resp, err := next(ctx, req)
		s.logQuestion(ctx, info.FullMethod, err)
		return resp, err
	}
	a := s.beginAction(ctx, info.FullMethod)
	resp, err := next(a.ctx, req)
	a.req, a.resp = req, resp
	a.end(err)
	return resp, err
}

func (s *Server) loggedStream(srv any, stream grpc.ServerStream, info *grpc.StreamServerInfo, next grpc.StreamHandler) error {
	if rights, _ := trust.RightsOf(info.FullMethod); !rights.Acts() {
		err := next(srv, stream)
		s.logQuestion(stream.Context(), info.FullMethod, err)
		return err
	}
	a := s.beginAction(stream.Context(), info.FullMethod)
	err := next(srv, actionStream{stream, a})
	a.end(err)
	return err
}

func (s *Server) logQuestion(ctx context.Context, method string, err error) {
	if s.cfg.Logger.Core().Enabled(zap.DebugLevel) {
		s.cfg.Logger.Debug("admin_question", zap.String("method", method), zap.String("who", cmp.Or(s.who(ctx, ""), caller(ctx))), zap.Error(err))
	}
}

// action is a call that does more than read.
type action struct {
	s       *Server
	ctx     context.Context // for the handler
	method  string
	claim   client.Claim
	signer  trust.Name // of a call at the socket
	changed directory.Audit
	// Of a stream, req is the first message and resp the last.
	req, resp any
	recorded  sync.Once
}

func (s *Server) beginAction(ctx context.Context, method string) *action {
	a := &action{s: s, method: method, claim: client.ClaimOf(ctx)}
	a.ctx = a.claim.Attach(context.WithValue(ctx, directory.AuditKey{}, &a.changed))
	if _, local := authInfo(ctx).(socketUser); local && s.cfg.Certificate != nil {
		// The signature may have expired when a long call ends.
		if by, signed, err := s.signer(ctx, s.cfg.Certificate().Leaf); err == nil && signed == method {
			a.signer = by
		}
	}
	return a
}

type actionStream struct {
	grpc.ServerStream
	*action
}

func (s actionStream) Context() context.Context { return s.ctx }

func (s actionStream) RecvMsg(m any) error {
	err := s.ServerStream.RecvMsg(m)
	if err == nil && s.req == nil {
		s.req = m
	}
	return err
}

func (s actionStream) SendMsg(m any) error {
	s.resp = m
	if _, endless := m.(*logv1.TraceSMTPResponse); endless { // a trace has no end before which it could be recorded
		s.keep(nil)
	}
	return s.ServerStream.SendMsg(m)
}

func (a *action) end(err error) {
	a.log(err)
	a.keep(err)
}

func (a *action) by() string {
	if r, ok := a.req.(interface{ GetBy() string }); ok {
		return r.GetBy()
	}
	return ""
}

func (a *action) log(err error) {
	fields := []zap.Field{zap.String("method", a.method), zap.String("who", cmp.Or(a.s.who(a.ctx, a.by()), "unix socket")), zap.Error(err)}
	if a.s.fromNode(a.ctx) {
		fields = append(fields, zap.String("via", caller(a.ctx)))
	}
	if a.claim.Command != "" {
		fields = append(fields, zap.String("command", audit.Text(a.claim.Command)))
	}
	if target := askedBy(a.req).target; target != "" {
		fields = append(fields, zap.String("target", audit.Text(target)))
	}
	if objects, count := a.changed.Objects(); count > 0 {
		fields = append(fields, zap.Strings("objects", objects), zap.Int("object_count", count))
	}
	if _, offered := a.req.(interface{ GetDryRun() bool }); offered || dryRun(a.req) {
		fields = append(fields, zap.Bool("dry_run", dryRun(a.req)))
	}
	switch r := a.req.(type) {
	case *topologyv1.DrainRequest:
		fields = append(fields, zap.String("name", r.GetName()), zap.String("drain", r.GetMode()), zap.String("by", r.GetBy()), zap.String("reason", r.GetReason()))
	case *nodev1.RestartRequest:
		fields = append(fields, zap.String("name", r.GetNode()))
	case *nodev1.TakeOverRequest:
		fields = append(fields, zap.String("name", r.GetNode()))
	}
	a.s.cfg.Logger.Info("admin_change", fields...)
}

// keep adds the call to the audit records, once.
func (a *action) keep(err error) {
	_, probes := a.req.(*probev1.SendRequest) // a part of the call Matrix, which the relaying node records
	if a.s.cfg.Audit == nil || a.req == nil || dryRun(a.req) {
		return
	}
	if !probes || !a.s.fromNode(a.ctx) {
		a.recorded.Do(func() { a.s.cfg.Audit.Add(a.record(err), time.Now()) })
	}
}

func (a *action) record(err error) *auditv1.Record {
	asked := askedBy(a.req)
	r := &auditv1.Record{
		Command: a.claim.Command, Method: a.method[strings.LastIndex(a.method, ".")+1:], Reason: cmp.Or(reasonOf(a.req), a.claim.Reason),
		Target: asked.target, Filter: asked.filter, Scope: asked.scope,
	}
	a.identify(r)
	if objects, count := a.changed.Objects(); count > 0 {
		r.Objects, r.ObjectCount, r.Revision = objects, int64(count), a.changed.Revision()
	}
	if err != nil {
		r.Outcome, r.Result = failureOf(err)
		r.Target = cmp.Or(r.GetTarget(), attempted(applyIn(a.req)))
		return r
	}
	describeAnswer(r, a.resp)
	if onlyWritesObjects(a.req) && r.GetObjectCount() == 0 {
		r.Result = cmp.Or(r.GetResult(), "no changes")
	}
	return r
}

// identify says who has made the call, and from where.
func (a *action) identify(r *auditv1.Record) {
	r.Who = cmp.Or(a.s.who(a.ctx, cmp.Or(a.by(), a.claim.By)), caller(a.ctx), "unix socket")
	r.Role = string(roleOf(a.ctx))
	from, _ := peer.FromContext(a.ctx)
	switch user, local := from.AuthInfo.(socketUser); {
	case local && a.signer.Name != "":
		r.Origin, r.Address, r.Who, r.Role = auditv1.Origin_ORIGIN_SOCKET, r.GetWho(), a.signer.Name, string(a.signer.Role)
	case local:
		r.Origin, r.Address = auditv1.Origin_ORIGIN_SOCKET, user.String()
	case from.Addr.Network() == insideNetwork:
		r.Origin, r.Address = auditv1.Origin_ORIGIN_CONSOLE, hostOf(a.claim.Browser)
	case a.s.fromNode(a.ctx):
		r.Origin, r.Via, r.Role = auditv1.Origin_ORIGIN_NODE, caller(a.ctx), ""
		if a.s.exposed(r.GetVia()) {
			r.Role = audit.Perimeter
		}
	default:
		r.Origin, r.Address = auditv1.Origin_ORIGIN_NETWORK, hostOf(from.Addr.String())
	}
}

// hostOf drops the port, which would make each repeat look new.
func hostOf(address string) string {
	if a, err := netip.ParseAddrPort(address); err == nil {
		return a.Addr().Unmap().String()
	}
	return ""
}

// applyIn returns what the kinds of apply have in common, or nil for another request.
func applyIn(req any) *directoryv1.ApplyRequest {
	if r, ok := req.(interface {
		GetPart() *directoryv1.ApplyRequest
	}); ok {
		return r.GetPart()
	}
	apply, _ := req.(*directoryv1.ApplyRequest)
	return apply
}

// onlyWritesObjects reports whether a request has no effect besides the objects that this node changes for it.
func onlyWritesObjects(req any) bool {
	switch req.(type) {
	case *directoryv1.ChangeKeysRequest, *directoryv1.ImportRequest, *directoryv1.UndoRequest, *topologyv1.DrainRequest:
		return true
	}
	return applyIn(req) != nil
}

func dryRun(req any) bool {
	r, ok := req.(interface{ GetDryRun() bool })
	return ok && r.GetDryRun() || applyIn(req).GetDryRun()
}

func reasonOf(req any) string {
	if r, ok := req.(interface{ GetReason() string }); ok {
		return r.GetReason()
	}
	return applyIn(req).GetReason()
}
