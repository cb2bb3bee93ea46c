package admin

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/postroad/postroad/node/review"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/layout"
)

// drainTries is how often a drain is repeated when somebody else changed the
// object between reading and writing: it concerns one field only.
const drainTries = 3

// maxReason bounds the words that go into an object and into every node's log.
const maxReason = 200

// drainKinds are the kinds in which a name without a kind is looked for, in this order. A routing
// group is drained only if the request names that kind, because it often has the name of a server.
var drainKinds = [...]string{
	directory.KindServer, directory.KindRoutingGroupConnector, directory.KindSMTPConnector, directory.KindForeignConnector,
}

// anyConnector in place of a kind means all kinds of connector.
const anyConnector = "Connector"

// drainable is the part that all specs which can be drained have in common.
type drainable interface {
	GetDrain() directoryv1.DrainMode
}

// Drain changes the object by compare and swap, and says what that moves.
func (t *topologyService) Drain(ctx context.Context, req *topologyv1.DrainRequest) (*topologyv1.DrainResponse, error) {
	mode, err := drainMode(req.GetMode())
	if err != nil {
		return nil, err
	}
	if err := words(req.GetReason(), req.GetBy()); err != nil {
		return nil, err
	}
	by := cmp.Or(caller(ctx), req.GetBy())
	command := "drain"
	if mode == directoryv1.DrainMode_DRAIN_MODE_UNSPECIFIED {
		command = "undrain"
	}
	if ctx, err = t.s.authored(ctx, command, req.GetBy(), req.GetReason()); err != nil {
		return nil, err
	}
	for try := 1; ; try++ {
		resp, err := t.drain(ctx, req, mode, by)
		if status.Code(err) != codes.Aborted || try == drainTries {
			return resp, err
		}
	}
}

func drainMode(word string) (directoryv1.DrainMode, error) {
	switch strings.ToLower(word) {
	case "hard":
		return directoryv1.DrainMode_DRAIN_MODE_HARD, nil
	case "soft":
		return directoryv1.DrainMode_DRAIN_MODE_SOFT, nil
	case "none":
		return directoryv1.DrainMode_DRAIN_MODE_UNSPECIFIED, nil
	}
	return 0, status.Errorf(codes.InvalidArgument, "mode: %q must be soft, hard or none", word)
}

func (t *topologyService) drain(ctx context.Context, req *topologyv1.DrainRequest, mode directoryv1.DrainMode, by string) (*topologyv1.DrainResponse, error) {
	o, err := t.toDrain(ctx, req.GetKind(), req.GetName())
	if err != nil {
		return nil, err
	}
	m := o.GetMetadata()
	resp := &topologyv1.DrainResponse{
		Kind: m.GetKind(), Name: m.GetName(), Before: directory.DrainWord(drainOf(o).GetDrain()),
		After: directory.DrainWord(mode), Revision: m.GetRevision(), By: by,
		Nodes: t.holders(m),
	}
	note := &directoryv1.DrainNote{By: by, Reason: req.GetReason(), At: time.Now().UTC().Format(time.RFC3339)}
	if mode == directoryv1.DrainMode_DRAIN_MODE_UNSPECIFIED {
		note = nil
	}
	setDrain(o, mode, note)
	stops := func() []string { return nil }
	if o.GetRoutingGroup() != nil && mode != directoryv1.DrainMode_DRAIN_MODE_UNSPECIFIED {
		stops = t.s.stopsWith(ctx, resp.GetNodes(), mode)
		nodes, _ := t.s.reviewedNodes().Statuses(ctx)
		if err := checkGroupDrain(o, nodes); err != nil {
			return nil, err
		}
	}
	// The asked node may not have the newest revision yet: what-if compares none.
	supposed := proto.CloneOf(o)
	supposed.Metadata.Revision = 0
	resp.Effects, err = t.WhatIf(ctx, &topologyv1.WhatIfRequest{Objects: []*directoryv1.Object{supposed}})
	if err != nil { // a drain in need must not fail for want of a forecast
		resp.Warnings = append(resp.Warnings, "what moves is not known: "+status.Convert(err).Message())
	}
	resp.Warnings = slices.Concat(resp.Warnings, stops(), t.s.remainingDrains(ctx, o))
	in := intent{origin: review.Edited, kinds: []string{m.GetKind()}, dryRun: req.GetDryRun(), validates: true}
	changes, revision, warnings, err := t.s.reviewed(ctx, in, func(ctx context.Context) ([]directory.Change, int64, []directory.Problem, error) {
		return t.s.cfg.Directory.Apply(ctx, []*directoryv1.Object{o}, req.GetDryRun())
	})
	if err != nil {
		return nil, grpcError(err)
	}
	resp.Warnings = append(resp.Warnings, warningTexts(warnings)...)
	// Without a change, revision is etcd's latest, which a node that has the drain need not have reached.
	unchanged := slices.ContainsFunc(changes, func(c directory.Change) bool { return c.Action == directoryv1.Action_ACTION_UNCHANGED })
	if !unchanged && !req.GetDryRun() {
		resp.Revision = revision
	}
	return resp, nil
}

// toDrain reads the object of the directory that a request means.
func (t *topologyService) toDrain(ctx context.Context, kind, name string) (*directoryv1.Object, error) {
	if name == "" {
		return nil, status.Error(codes.InvalidArgument, "name: must be that of a server, a routing group or a connector")
	}
	kinds := drainKinds[:]
	switch {
	case kind == anyConnector:
		kinds = kinds[1:]
	case kind != "":
		kinds = slices.Concat(kinds, []string{directory.KindRoutingGroup})
		if !slices.Contains(kinds, kind) {
			return nil, status.Errorf(codes.InvalidArgument, "kind: %q cannot be drained; %s can", kind, strings.Join(kinds, ", "))
		}
		kinds = []string{kind}
	}
	var found []*directoryv1.Object
	for _, k := range kinds {
		o, err := t.s.cfg.Directory.Get(ctx, k, name)
		switch {
		case errors.Is(err, directory.ErrNotFound):
		case err != nil:
			return nil, grpcError(err)
		default:
			found = append(found, o)
		}
	}
	switch len(found) {
	case 0:
		return nil, status.Errorf(codes.NotFound, "no %s is called %q; `postroadctl topology show` lists servers, routing groups and connectors",
			cmp.Or(kind, "server and no connector"), name)
	case 1:
		return found[0], nil
	}
	return nil, status.Errorf(codes.InvalidArgument, "name: a %s and a %s are called %q; say which by its kind",
		found[0].GetMetadata().GetKind(), found[1].GetMetadata().GetKind(), name)
}

func drainOf(o *directoryv1.Object) drainable {
	switch o.GetMetadata().GetKind() {
	case directory.KindRoutingGroup:
		return o.GetRoutingGroup()
	case directory.KindRoutingGroupConnector:
		return o.GetRoutingGroupConnector()
	case directory.KindSMTPConnector:
		return o.GetSmtpConnector()
	case directory.KindForeignConnector:
		return o.GetForeignConnector()
	}
	return o.GetServer()
}

func setDrain(o *directoryv1.Object, mode directoryv1.DrainMode, note *directoryv1.DrainNote) {
	switch s := o.GetSpec().(type) {
	case *directoryv1.Object_Server:
		s.Server.Drain, s.Server.DrainNote = mode, note
	case *directoryv1.Object_RoutingGroup:
		s.RoutingGroup.Drain, s.RoutingGroup.DrainNote = mode, note
	case *directoryv1.Object_RoutingGroupConnector:
		s.RoutingGroupConnector.Drain, s.RoutingGroupConnector.DrainNote = mode, note
	case *directoryv1.Object_SmtpConnector:
		s.SmtpConnector.Drain, s.SmtpConnector.DrainNote = mode, note
	case *directoryv1.Object_ForeignConnector:
		s.ForeignConnector.Drain, s.ForeignConnector.DrainNote = mode, note
	}
}

// holders are the servers on which mail waits for the object.
func (t *topologyService) holders(m *directoryv1.Metadata) []string {
	if m.GetKind() == directory.KindServer {
		return []string{m.GetName()}
	}
	if m.GetKind() == directory.KindRoutingGroup {
		return layout.Layout(t.s.serverObjects()).ServersIn(m.GetName())
	}
	var all []string
	for _, k := range t.node.Topology().GetConnectors() {
		if k.GetKind() != m.GetKind() || k.GetName() != m.GetName() {
			continue
		}
		for _, b := range k.GetBridgeheads() {
			if !slices.Contains(all, b.GetServer()) {
				all = append(all, b.GetServer())
			}
		}
	}
	return all
}
