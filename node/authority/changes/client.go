package changes

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/postroad/postroad/internal/budget"
	"github.com/postroad/postroad/internal/phrase"
	"github.com/postroad/postroad/node/authority/judge"
	"github.com/postroad/postroad/node/authority/trust"
	changev1 "github.com/postroad/postroad/proto/postroad/change/v1"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/vocabulary"
	"github.com/postroad/postroad/store/etcd"
	"github.com/postroad/postroad/store/etcd/protocol"
)

// Client is a node's directory. It has a member of etcd make the changes that an administrator has
// signed, and the node's own duties. It writes all other changes itself, and also these if no
// member serves them.
type Client struct{ *etcd.Directory }

// errDirect tells a method to write into etcd itself.
var errDirect = errors.New("no member makes this change")

// signedCall returns the call that a context serves, or nil if that has no permit.
func signedCall(ctx context.Context) *trust.Call {
	call, _ := ctx.Value(trust.CallKey{}).(*trust.Call)
	if md, _ := metadata.FromOutgoingContext(ctx); len(md.Get(trust.DelegationKey)) == 0 {
		return nil
	}
	return call
}

// errNoJudge keeps a person without a key from a direct write, which would escape the limits of a session.
var errNoJudge = errors.New(string(phrase.SessionMayNot) + " make changes unless a member of etcd checks them, and none has; " +
	"make this change with postroadctl")

// errHelpDeskUnjudged keeps the help desk from a direct write, for which the node's own rights would count.
var errHelpDeskUnjudged = errors.New(string(phrase.HelpDeskMayNot) + " make changes unless a member of etcd checks them, and none has; " +
	"only `postroad etcd` can check them, and the clocks of its hosts must agree with yours")

// byHelpDesk reports whether a context serves a call of the role helpdesk.
func byHelpDesk(ctx context.Context) bool {
	call, _ := ctx.Value(trust.CallKey{}).(*trust.Call)
	return call != nil && call.ByHelpDesk
}

// isGranted reports whether a member of etcd has signed the call that a context serves.
func isGranted(ctx context.Context) bool {
	md, _ := metadata.FromOutgoingContext(ctx)
	return slices.ContainsFunc(md.Get(trust.DelegationKey), func(d string) bool { return trust.IsGrant([]byte(d)) })
}

// propose has a member make a change, or returns errDirect.
func (c Client) propose(ctx context.Context, op judge.Operation, p *changev1.Proposal) (*changev1.Outcome, error) {
	return c.proposeWriting(ctx, op, p, &writing{})
}

// proposeWriting is propose for a change that writes the objects of a request.
func (c Client) proposeWriting(ctx context.Context, op judge.Operation, p *changev1.Proposal, w *writing) (*changev1.Outcome, error) {
	if call := signedCall(ctx); call != nil {
		p.Request = call.Request
	} else if byHelpDesk(ctx) {
		return nil, protocol.UnsignedError(string(phrase.HelpDeskMayNot) + " make changes without a signature, and " + string(phrase.Unsigned) +
			" this one; use postroadctl with your context")
	} else if op != judge.ImportSource && op != judge.SetKeys {
		return nil, errDirect
	}
	author, _ := ctx.Value(directory.AuthorKey{}).(directory.Author)
	p.Operation = string(op)
	p.Who = author.Who
	p.Reason = author.Reason
	p.Command = author.Command
	p.Follows, _ = c.Follows()
	p.Vocabulary = cmp.Or(author.Knows, string(vocabulary.Own().AsCaller()))
	o := new(changev1.Outcome)
	try := func(ctx context.Context, conn grpc.ClientConnInterface, answered func()) error {
		return exchange(ctx, conn, p, w, o, answered)
	}
	served, err := c.Call(ctx, try)
	if !served && w.older != nil {
		if err = w.plan(ctx, c); err == nil {
			served, err = c.Call(ctx, try)
		}
	}
	switch {
	case !served && w.refusal != nil:
		return nil, w.refusal
	case err != nil:
		return nil, err
	case !served && byHelpDesk(ctx):
		return nil, errHelpDeskUnjudged
	case !served && isGranted(ctx):
		return nil, errNoJudge
	case !served:
		return nil, errDirect
	}
	auditOutcome(ctx, op, p, o)
	return o, errorOf(o)
}

// auditOutcome records the objects that a member has changed for this node.
func auditOutcome(ctx context.Context, op judge.Operation, p *changev1.Proposal, o *changev1.Outcome) {
	if p.GetDryRun() || o.GetError() != "" || o.GetImported().GetHold() != nil {
		return
	}
	audit, _ := ctx.Value(directory.AuditKey{}).(*directory.Audit)
	audit.Reached(o.GetRevision())
	for _, ch := range o.GetChanges() {
		audit.AddChanges(directory.Change{Action: ch.GetAction(), Before: ch.GetBefore(), After: ch.GetAfter()})
	}
	if op == judge.SetKeys { // its outcome lists no changes
		for _, key := range p.GetObjects() {
			audit.Add(directory.Key{Kind: directory.KindDKIMKey, Name: key.GetMetadata().GetName()})
		}
	}
}

func exchange(ctx context.Context, conn grpc.ClientConnInterface, p *changev1.Proposal, w *writing, o *changev1.Outcome, answered func()) error {
	stream, err := changev1.NewChangeServiceClient(conn).Change(ctx)
	if err != nil {
		return err
	}
	first, err := stream.Recv()
	if err != nil {
		return err
	}
	if err := w.admit(first); err != nil {
		return err
	}
	answered()
	receive := func() ([]byte, error) {
		r, err := stream.Recv()
		if err == nil {
			answered()
		}
		return r.GetChunk(), err
	}
	err = sendChunks(p, func(chunk []byte) error {
		answered()
		return stream.Send(&changev1.ChangeRequest{Chunk: chunk})
	})
	if err != nil && !errors.Is(err, io.EOF) { // after EOF, Recv says why
		return err
	}
	_ = stream.CloseSend()
	return receiveChunks(o, nil, new(budget.Claim), receive)
}

// Apply sends the objects along unless they are those of the signed request.
func (c Client) Apply(ctx context.Context, objs []*directory.Object, dryRun bool) ([]directory.Change, int64, []directory.Problem, error) {
	op := judge.Apply
	p := &changev1.Proposal{Objects: objs, DryRun: dryRun}
	if call := signedCall(ctx); call != nil && strings.HasPrefix(call.Method, directoryv1.DirectoryService_Apply_FullMethodName) {
		op = judge.Requested
		p = &changev1.Proposal{DryRun: dryRun}
	}
	if o, err := c.proposeWriting(ctx, op, p, &writing{objs: objs}); !errors.Is(err, errDirect) {
		return result(o, err)
	}
	return c.Directory.Apply(ctx, objs, dryRun)
}

// ApplyLabelled is that of [etcd.Directory].
func (c Client) ApplyLabelled(ctx context.Context, objs []*directory.Object, label string,
	prune, dryRun bool) ([]directory.Change, int64, []directory.Problem, error) {
	if o, err := c.proposeWriting(ctx, judge.Requested, &changev1.Proposal{DryRun: dryRun}, &writing{objs: objs}); !errors.Is(err, errDirect) {
		return result(o, err)
	}
	return c.Directory.ApplyLabelled(ctx, objs, label, prune, dryRun)
}

// ApplyProvisionally is that of [etcd.Directory].
func (c Client) ApplyProvisionally(ctx context.Context, objs []*directory.Object,
	within time.Duration) ([]directory.Change, int64, []directory.Problem, error) {
	if o, err := c.proposeWriting(ctx, judge.Requested, &changev1.Proposal{}, &writing{objs: objs}); !errors.Is(err, errDirect) {
		return result(o, err)
	}
	return c.Directory.ApplyProvisionally(ctx, objs, within)
}

// Confirm is that of [etcd.Directory].
func (c Client) Confirm(ctx context.Context) (*directoryv1.Unconfirmed, error) {
	if o, err := c.propose(ctx, judge.Requested, &changev1.Proposal{}); !errors.Is(err, errDirect) {
		return o.GetConfirmed(), err
	}
	return c.Directory.Confirm(ctx)
}

// Delete is that of [etcd.Directory].
func (c Client) Delete(ctx context.Context, kind, name string, revision int64, dryRun bool) (directory.Change, int64, error) {
	changes, now, _, err := result(c.propose(ctx, judge.Requested, &changev1.Proposal{Name: name, DryRun: dryRun}))
	switch {
	case errors.Is(err, errDirect):
		return c.Directory.Delete(ctx, kind, name, revision, dryRun)
	case len(changes) == 0:
		return directory.Change{}, 0, err
	}
	return changes[0], now, err
}

// Undo is that of [etcd.Directory].
func (c Client) Undo(ctx context.Context, revision int64, force, dryRun bool) ([]directory.Change, int64, error) {
	if changes, now, _, err := result(c.propose(ctx, judge.Requested, &changev1.Proposal{DryRun: dryRun})); !errors.Is(err, errDirect) {
		return changes, now, err
	}
	return c.Directory.Undo(ctx, revision, force, dryRun)
}

// Restore is that of [etcd.Directory].
func (c Client) Restore(ctx context.Context, origin *directoryv1.BackupOrigin, objs []*directory.Object,
	seen int64, dryRun bool) ([]directory.Change, int64, error) {
	if changes, now, _, err := result(c.propose(ctx, judge.Requested, &changev1.Proposal{DryRun: dryRun})); !errors.Is(err, errDirect) {
		return changes, now, err
	}
	return c.Directory.Restore(ctx, origin, objs, seen, dryRun)
}

// Accept is that of [etcd.Directory].
func (c Client) Accept(ctx context.Context) (reason string, revision int64, err error) {
	if _, reason = c.Follows(); reason != "" {
		if o, err := c.propose(ctx, judge.Requested, &changev1.Proposal{}); !errors.Is(err, errDirect) {
			return reason, o.GetRevision(), err
		}
	}
	return c.Directory.Accept(ctx)
}

// Import is that of [etcd.Directory].
func (c Client) Import(ctx context.Context, req *directoryv1.ImportRequest) (directory.Imported, error) {
	if o, err := c.propose(ctx, judge.Requested, &changev1.Proposal{DryRun: req.GetDryRun()}); !errors.Is(err, errDirect) {
		return importResult(o, err)
	}
	return c.Directory.Import(ctx, req)
}

// ImportSource is that of [etcd.Directory].
func (c Client) ImportSource(ctx context.Context, req *directoryv1.ImportRequest) (directory.Imported, error) {
	if o, err := c.propose(ctx, judge.ImportSource, &changev1.Proposal{Source: req, DryRun: req.GetDryRun()}); !errors.Is(err, errDirect) {
		return importResult(o, err)
	}
	return c.Directory.ImportSource(ctx, req)
}

// SetKeys is that of [etcd.Directory], and also works for a node that lacks the private keys.
func (c Client) SetKeys(ctx context.Context, seen *directory.Configuration, keys map[string]*directoryv1.DKIMKey) error {
	if why := c.Refused(); why != "" {
		return fmt.Errorf("%w: %s", directory.ErrUnavailable, why)
	}
	p := &changev1.Proposal{SeenKeys: map[string]int64{}}
	for _, k := range seen.DKIMKeys() {
		p.SeenKeys[k.Name] = k.Revision
	}
	for name, key := range keys {
		o := &directory.Object{Metadata: &directoryv1.Metadata{Name: name}}
		if key != nil {
			o.Spec = &directoryv1.Object_DkimKey{DkimKey: key}
		}
		p.Objects = append(p.Objects, o)
	}
	if _, err := c.propose(ctx, judge.SetKeys, p); !errors.Is(err, errDirect) {
		return err
	}
	return c.Directory.SetKeys(ctx, seen, keys)
}

// ChangeTrustRecord is that of [etcd.Directory], but a member only ever adds to the record.
func (c Client) ChangeTrustRecord(ctx context.Context, change func(old []byte) ([]byte, error)) error {
	old, err := c.TrustRecord(ctx)
	if err != nil {
		return err
	}
	record, err := change(old)
	if err != nil || bytes.Equal(record, old) {
		return err
	}
	if _, err := c.propose(ctx, judge.AddTrust, &changev1.Proposal{TrustRecord: record}); !errors.Is(err, errDirect) {
		return err
	}
	return c.Directory.ChangeTrustRecord(ctx, change)
}

// RemoveMember is that of [etcd.Directory]. It shows etcd the signed request.
func (c Client) RemoveMember(ctx context.Context, name string) (*directoryv1.Member, int, error) {
	if call := signedCall(ctx); call != nil {
		ctx = metadata.AppendToOutgoingContext(ctx, protocol.RequestKey, string(call.Request))
	}
	return c.Directory.RemoveMember(ctx, name)
}
