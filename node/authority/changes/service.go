package changes

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/postroad/postroad/internal/budget"
	"github.com/postroad/postroad/internal/pace"
	"github.com/postroad/postroad/node/authority/judge"
	"github.com/postroad/postroad/node/authority/trustsync"
	changev1 "github.com/postroad/postroad/proto/postroad/change/v1"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/vocabulary"
	"github.com/postroad/postroad/store/etcd"
	"github.com/postroad/postroad/store/etcd/protocol"
)

// Service is ChangeService in a member's process.
type Service struct {
	changev1.UnimplementedChangeServiceServer
	// Directory is the member's own, see [etcd.Over].
	Directory *etcd.Directory
	Keys      protocol.Keys
	// ClusterID and MemberID are etcd's.
	ClusterID, MemberID uint64
	// Asker says who has made the call of a context, and with which permit.
	Asker func(context.Context) (judge.Case, error)
	// Memory is the member's budget for proposals. It may be nil.
	Memory *budget.Budget
	Log    *zap.Logger
}

// Change implements the call.
func (s *Service) Change(stream grpc.BidiStreamingServer[changev1.ChangeRequest, changev1.ChangeResponse]) error {
	ctx := stream.Context()
	// After this read the member has every earlier change, and so judges by the newest protections.
	if _, err := s.Directory.TrustRecord(ctx); err != nil {
		return status.Error(codes.Unavailable, "this member does not reach a majority")
	}
	asks, err := s.Asker(ctx)
	if err != nil && asks.Node != "" && asks.Guarded == "" {
		// A wrong clock must not stop a change that may need no signature.
		return status.Errorf(codes.Unimplemented, "write it without the permit: %v", status.Convert(err).Message())
	}
	if err != nil {
		return err
	}
	working, done := context.WithCancel(ctx)
	var beating sync.WaitGroup
	beating.Go(func() {
		beat := &changev1.ChangeResponse{ClusterId: s.ClusterID, MemberId: s.MemberID, Vocabulary: vocabulary.Own().Lines()}
		for stream.Send(beat) == nil && pace.Sleep(working, time.Second) {
			beat = &changev1.ChangeResponse{ClusterId: s.ClusterID, MemberId: s.MemberID}
		}
	})
	p := new(changev1.Proposal)
	var o *changev1.Outcome
	claim := s.Memory.Open(budget.SignedIn, asks.Node)
	defer claim.Release()
	err = receiveChunks(p, s.Memory, claim, func() ([]byte, error) {
		r, err := stream.Recv()
		return r.GetChunk(), err
	})
	if err == nil {
		o, err = s.serve(ctx, asks, p)
	}
	if err != nil {
		o = failure(err)
	}
	// The beats go on while the outcome is encoded, which takes seconds for a million objects.
	quiet := sync.OnceFunc(func() { done(); beating.Wait() })
	defer quiet()
	return sendChunks(o, func(chunk []byte) error {
		quiet()
		return stream.Send(&changev1.ChangeResponse{Chunk: chunk})
	})
}

// serve makes the change on a directory that asks the judge before each commit.
func (s *Service) serve(ctx context.Context, asks judge.Case, p *changev1.Proposal) (o *changev1.Outcome, err error) {
	asks.Operation = judge.Operation(p.GetOperation())
	asks.Source = p.GetSource().GetSource()
	asks.Confirm = p.GetSource().GetConfirm()
	asks.Recipients = storedRecipients{ctx, s.Directory}
	asks.LockingFile = lockingFile(ctx, s.Directory)
	audit := new(directory.Audit)
	ctx = context.WithValue(ctx, directory.AuditKey{}, audit)
	judged := false
	commission := etcd.Commission{Follows: p.GetFollows(), Judge: func(config map[directory.Key]*directory.Object, changes []directory.Change) error {
		asks.Config = config
		asks.Changes = changes
		judged = true
		return judge.Judge(asks)
	}}
	defer func() {
		if judged || err != nil && asks.Permit != nil {
			s.logChange(asks, audit, err)
		}
	}()
	if asks.Permit != nil {
		if asks.Request, err = asks.Permit.Request(p.GetRequest()); err != nil {
			return nil, judge.ForbiddenError(err.Error())
		}
		if asks.ByHelpDesk() {
			if err := admitHelpDesk(asks); err != nil {
				return nil, err
			}
		}
		// The console's review is a dry run, and must show the refusal.
		commission.JudgeDryRun = func(config map[directory.Key]*directory.Object, changes []directory.Change) error {
			asks.Config = config
			asks.Changes = changes
			return judge.WithinRole(asks)
		}
		if asks.Permit.Nonce != "" {
			commission.Ticket = s.Keys.Ticket(asks.Permit.Until, asks.Permit.Nonce, p.GetOperation())
		}
	}
	d, err := s.Directory.For(ctx, commission)
	if err != nil {
		return nil, err
	}
	author := directory.Author{Who: p.GetWho(), Reason: p.GetReason(), Command: p.GetCommand(), Apply: applyOf(asks.Request),
		Knows: p.GetVocabulary()}
	if asks.Permit == nil && asks.Guarded != "" {
		author.Who = asks.Node // a duty must not pass for an administrator's change
	} else if asks.Permit != nil && asks.Permit.Member != "" {
		author.Who = asks.Permit.By.Name
	}
	ctx = context.WithValue(ctx, directory.AuthorKey{}, author)
	switch op := asks.Operation; {
	case op == judge.ImportSource:
		return importSource(ctx, d, p.GetSource())
	case op == judge.SetKeys:
		err = setKeys(ctx, d, p)
		return &changev1.Outcome{Revision: audit.Revision()}, err
	case asks.Permit == nil:
		return nil, judge.UnsignedError("only a signed change is made by the member of etcd")
	case op == judge.Requested:
		o, err = requested(ctx, d, asks.Request, p.GetName())
		judged = judged || o.GetConfirmed() != nil
		return o, err
	case op == judge.Apply:
		return outcome(d.Apply(ctx, p.GetObjects(), p.GetDryRun()))
	case op == judge.AddTrust:
		judged = true
		return &changev1.Outcome{}, addTrust(ctx, d, asks, p.GetTrustRecord())
	}
	return nil, fmt.Errorf("this member of etcd does not know the operation %q; upgrade it", asks.Operation)
}

func (s *Service) logChange(asks judge.Case, audit *directory.Audit, err error) {
	method := changev1.ChangeService_Change_FullMethodName
	signer := ""
	if asks.Permit != nil {
		method = asks.Permit.Method
		signer = asks.Permit.By.Name
	}
	objects, count := audit.Objects()
	s.Log.Info("admin_change", zap.String("method", method), zap.String("who", asks.Node), zap.String("signer", signer), zap.Error(err),
		zap.Strings("objects", objects), zap.Int("object_count", count))
}

// applyOf returns what the kinds of apply have in common, or nil for another request.
func applyOf(request proto.Message) *directoryv1.ApplyRequest {
	switch r := request.(type) {
	case *directoryv1.ApplyRequest:
		return r
	case interface {
		GetPart() *directoryv1.ApplyRequest
	}:
		return r.GetPart()
	}
	return nil
}

// requested does what a request of the admin API says. Only the letter case of a name is the node's.
func requested(ctx context.Context, d *etcd.Directory, request proto.Message, name string) (*changev1.Outcome, error) {
	apply := applyOf(request)
	switch r := request.(type) {
	case *directoryv1.ApplyRequest, *directoryv1.ApplyAllRequest:
		return outcome(d.Apply(ctx, apply.GetObjects(), apply.GetDryRun()))
	case *directoryv1.ApplyLabelledRequest:
		return outcome(d.ApplyLabelled(ctx, apply.GetObjects(), r.GetLabel(), r.GetPrune(), apply.GetDryRun()))
	case *directoryv1.ApplyProvisionallyRequest:
		return outcome(d.ApplyProvisionally(ctx, apply.GetObjects(), time.Duration(r.GetConfirmWithinS())*time.Second))
	case *directoryv1.ImportRequest:
		return importOutcome(d.Import(ctx, r))
	case *directoryv1.DeleteRequest:
		change, revision, err := d.Delete(ctx, r.GetKind(), name, r.GetRevision(), r.GetDryRun())
		return outcome([]directory.Change{change}, revision, nil, err)
	case *directoryv1.UndoRequest:
		changes, revision, err := d.Undo(ctx, r.GetRevision(), r.GetForce(), r.GetDryRun())
		return outcome(changes, revision, nil, err)
	case *directoryv1.RestoreRequest:
		changes, revision, err := d.Restore(ctx, r.GetOrigin(), r.GetObjects(), r.GetSeenRevision(), r.GetDryRun())
		return outcome(changes, revision, nil, err)
	case *directoryv1.AcceptRequest:
		_, revision, err := d.Accept(ctx)
		return outcome(nil, revision, nil, err)
	case *directoryv1.ConfirmRequest:
		confirmed, err := d.Confirm(ctx)
		return &changev1.Outcome{Confirmed: confirmed}, err
	}
	return nil, errors.New("the signed request is not one that a member of etcd carries out by itself")
}

// importSource takes only the entries from the node. The rules are those of the stored source.
func importSource(ctx context.Context, d *etcd.Directory, read *directoryv1.ImportRequest) (*changev1.Outcome, error) {
	o, err := d.Get(ctx, directory.KindDirectorySource, read.GetSource())
	if err != nil {
		return nil, err
	}
	source := o.GetDirectorySource()
	return importOutcome(d.ImportSource(ctx, &directoryv1.ImportRequest{
		Source: read.GetSource(), Entries: read.GetEntries(), Confirm: read.GetConfirm(), DryRun: read.GetDryRun(),
		Prune: true, HomeServers: source.GetHomeServers(), Adopt: source.GetAdopt(), MaxRemoval: source.GetMaxRemoval(),
	}))
}

// setKeys puts back the private keys that were withheld from the node.
func setKeys(ctx context.Context, d *etcd.Directory, p *changev1.Proposal) error {
	conf, err := d.Configuration(ctx)
	if err != nil {
		return err
	}
	stored := map[string]string{}
	same := len(conf.DKIMKeys()) == len(p.GetSeenKeys())
	for _, k := range conf.DKIMKeys() {
		stored[k.Name] = k.Spec.GetPrivateKey()
		same = same && k.Revision == p.GetSeenKeys()[k.Name]
	}
	if !same {
		return fmt.Errorf("a DKIMKey was %w", directory.ErrConflict)
	}
	keys := map[string]*directoryv1.DKIMKey{}
	for _, o := range p.GetObjects() {
		name := o.GetMetadata().GetName()
		key := o.GetDkimKey()
		if _, exists := stored[name]; key == nil && !exists {
			return fmt.Errorf("%s/%s: %w", directory.KindDKIMKey, name, directory.ErrNotFound)
		}
		if directory.Withheld(key) {
			key.PrivateKey = stored[name]
		}
		keys[name] = key
	}
	return d.SetKeys(ctx, conf, keys)
}

func addTrust(ctx context.Context, d *etcd.Directory, asks judge.Case, encoded []byte) error {
	if err := judge.MayAddTrust(asks); err != nil {
		return err
	}
	offered, err := trustsync.Decode(encoded)
	if err != nil {
		return err
	}
	restore, _ := asks.Request.(*directoryv1.RestoreRequest)
	backedUp, err := trustsync.Decode([]byte(restore.GetOrigin().GetTrustRecord()))
	if err != nil {
		return err
	}
	return trustsync.Add(ctx, d, judge.AskedTrust(asks, offered, backedUp))
}
