// Package changes lets a member of etcd make the changes of a node. [Client] is the node's side and
// [Service] the member's. The member plans with the same code as a node, store/etcd, and commits
// only what package judge allows.
// docs/contributing/design.md#signed-changes has the reasons.
//
// A permit names one node, one call and the digest of one request. The change stores the permit's nonce in its first
// transaction, so a permit makes only one change, whichever member is asked. The node writes directly only if no member
// has the service, as in an etcd of the user's own. A permit never allows a direct write.
package changes

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/postroad/postroad/internal/budget"
	"github.com/postroad/postroad/internal/requestlimit"
	"github.com/postroad/postroad/node/authority/judge"
	changev1 "github.com/postroad/postroad/proto/postroad/change/v1"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/etcd/protocol"
)

const (
	chunkSize = 1 << 20
	// maxMessage has room for the restore of some million recipients.
	maxMessage = 1 << 30
)

func sendChunks(m proto.Message, send func([]byte) error) error {
	encoded, err := proto.Marshal(m)
	if err != nil {
		return err
	}
	for chunk := range slices.Chunk(encoded, chunkSize) {
		if err := send(chunk); err != nil {
			return err
		}
	}
	return nil
}

// receiveChunks claims memory for the chunks as they come, and for what they become before it decodes them.
// Without a budget, only maxMessage holds.
func receiveChunks(m proto.Message, memory *budget.Budget, claim *budget.Claim, receive func() ([]byte, error)) error {
	hold := func(octets int64) error {
		if octets > memory.Most() {
			return fmt.Errorf("the change would take more than %d MiB in the member of etcd, which is a quarter of its memory; "+
				"make it in several parts, or give the member more memory", memory.Most()>>20)
		}
		if claim.Resize(max(2*octets-chunkSize, 0)) != nil { // ordinary changes need no claim
			return fmt.Errorf("%w: its member is busy with other large changes; try again later", directory.ErrUnavailable)
		}
		return nil
	}
	var encoded []byte
	for len(encoded) <= maxMessage {
		chunk, err := receive()
		if errors.Is(err, io.EOF) {
			weight, err := requestlimit.Weight(m.ProtoReflect().Descriptor(), encoded)
			if err := cmp.Or(err, hold(weight)); err != nil {
				return err
			}
			return proto.Unmarshal(encoded, m)
		}
		if err := cmp.Or(err, hold(int64(len(encoded)+len(chunk)))); err != nil {
			return err
		}
		encoded = append(encoded, chunk...)
	}
	return fmt.Errorf("the change has more than %d bytes; make it in several parts", maxMessage)
}

// errorKinds are the errors that callers tell apart, by the words under which they travel.
var errorKinds = []struct {
	word string
	is   error
}{
	{"invalid", directory.ErrInvalid}, {"not found", directory.ErrNotFound}, {"conflict", directory.ErrConflict},
	{"touched", directory.ErrTouched}, {"final", directory.ErrFinal}, {"unconfirmed", directory.ErrUnconfirmed},
	{"unavailable", directory.ErrUnavailable}, {"followed", directory.ErrFollowed}, {"mounted", directory.ErrMounted},
	{"too old", directory.ErrTooOld}, {"spent", protocol.ErrSpent}, {"full", protocol.ErrFull}, {"too large", protocol.ErrTooLarge},
}

const (
	unsignedKind  = "unsigned"
	forbiddenKind = "forbidden"
)

func failure(err error) *changev1.Outcome {
	o := &changev1.Outcome{Error: err.Error()}
	if errors.As(err, new(judge.UnsignedError)) {
		o.ErrorKind = unsignedKind
	} else if errors.As(err, new(judge.ForbiddenError)) {
		o.ErrorKind = forbiddenKind
	}
	for _, kind := range errorKinds {
		if o.ErrorKind == "" && errors.Is(err, kind.is) {
			o.ErrorKind = kind.word
		}
	}
	return o
}

// memberError is an error that has arisen in the member.
type memberError struct {
	text string
	kind error
}

func (e memberError) Error() string { return e.text }
func (e memberError) Unwrap() error { return e.kind }

// errorOf is the inverse of failure.
func errorOf(o *changev1.Outcome) error {
	switch {
	case o.GetError() == "":
		return nil
	case o.GetErrorKind() == unsignedKind:
		return protocol.UnsignedError(o.GetError())
	case o.GetErrorKind() == forbiddenKind:
		return protocol.RefusedError(o.GetError())
	}
	e := memberError{text: o.GetError()}
	for _, kind := range errorKinds {
		if kind.word == o.GetErrorKind() {
			e.kind = kind.is
		}
	}
	return e
}

// outcome packs a result. It leaves out the secrets, which the node may have no right to read.
func outcome(changes []directory.Change, revision int64, warnings []directory.Problem, err error) (*changev1.Outcome, error) {
	if err != nil {
		return nil, err
	}
	o := &changev1.Outcome{Revision: revision}
	for _, ch := range changes {
		o.Changes = append(o.Changes, ch.Shown())
	}
	for _, w := range warnings {
		o.Warnings = append(o.Warnings, &changev1.Warning{Kind: w.Kind, Name: w.Name, Field: w.Field, Rule: w.Rule})
	}
	return o, nil
}

// result is the inverse of outcome.
func result(o *changev1.Outcome, err error) (changes []directory.Change, revision int64, warnings []directory.Problem, _ error) {
	for _, ch := range o.GetChanges() {
		changes = append(changes, directory.Change{Action: ch.GetAction(), Before: ch.GetBefore(), After: ch.GetAfter(), Conflicts: ch.GetConflicts(),
			Secrets: ch.GetSecrets()})
	}
	for _, w := range o.GetWarnings() {
		warnings = append(warnings, directory.Problem{Kind: w.GetKind(), Name: w.GetName(), Field: w.GetField(), Rule: w.GetRule()})
	}
	return changes, o.GetRevision(), warnings, err
}

func importOutcome(res directory.Imported, err error) (*changev1.Outcome, error) {
	o, err := outcome(res.Changes, res.Revision, res.Warnings, err)
	if err == nil {
		o.Imported = &directoryv1.ImportResponse{Notes: res.Notes, Unchanged: int32(res.Unchanged), Hold: res.Hold}
	}
	return o, err
}

func importResult(o *changev1.Outcome, err error) (directory.Imported, error) {
	res := directory.Imported{Notes: o.GetImported().GetNotes(), Unchanged: int(o.GetImported().GetUnchanged()), Hold: o.GetImported().GetHold()}
	res.Changes, res.Revision, res.Warnings, err = result(o, err)
	return res, err
}
