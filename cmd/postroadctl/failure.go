package main

import (
	"errors"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/postroad/postroad/internal/phrase"
	"github.com/postroad/postroad/node/admin/verify"
	"github.com/postroad/postroad/node/cluster/transport"
)

// Exit codes; scripts rely on them.
const (
	exitOK          = 0 // The command succeeded.
	exitFailed      = 1 // The command failed, `diff` found a difference, or a check did not pass.
	exitUsage       = 2 // The command line, or a name or value in it, is wrong.
	exitNotFound    = 3 // The object, queue or message does not exist.
	exitConflict    = 4 // Somebody else has changed the object in the meantime, or an import needs confirmation.
	exitUnavailable = 5 // The node or etcd does not answer.
	// Some nodes did not answer, and the answers of the others are printed. A drain that was waited for also
	// returns 6 if it left mail behind, and so does a conversion that left settings out.
	exitPartial = 6
)

// failure is an error after the command line itself was understood.
type failure struct {
	err  error
	code int
}

func (f *failure) Error() string { return f.err.Error() }
func (f *failure) Unwrap() error { return f.err }

// withCode gives an exit code to the verdict of a check. It returns nil if the check passed.
func withCode(verdict error, code int) error {
	if verdict == nil {
		return nil
	}
	return &failure{verdict, code}
}

// failed turns an error into one with an exit code.
func failed(err error) error {
	var f *failure
	if err == nil || errors.As(err, &f) {
		return err
	}
	s, ok := status.FromError(err)
	if !ok {
		return &failure{err, exitFailed}
	}
	code := exitFailed
	text := plain(s.Message())
	switch s.Code() {
	case codes.InvalidArgument:
		code = exitUsage
	case codes.NotFound:
		code = exitNotFound
	case codes.Aborted, codes.AlreadyExists, codes.FailedPrecondition:
		code = exitConflict
	case codes.ResourceExhausted:
		if phrase.MessageTooLarge.In(text) && !strings.Contains(text, "etcd") { // etcd has a limit of its own, with another fix
			text = "this is more than 64 MiB, which is the most that a node takes for a question; " +
				"ask with fewer objects at a time"
		}
	case codes.Unimplemented:
		text = "this node is of an older version, which cannot do that; ask a newer one with --endpoint"
	case codes.DeadlineExceeded:
		code = exitUnavailable
		text = "no answer in time; --timeout gives the node longer"
	case codes.Unavailable, codes.Canceled:
		code = exitUnavailable
	}
	return &failure{errors.New(text), code}
}

// refused is for changes: that the directory's rules forbid one is no wrong usage.
func refused(err error) error {
	if s, ok := status.FromError(err); ok && s.Code() == codes.InvalidArgument {
		return &failure{errors.New(s.Message()), exitFailed}
	}
	return err
}

// memberKept is for the removal of a member of etcd: that etcd needs the member is no conflict with somebody's change.
func memberKept(err error) error {
	if s, ok := status.FromError(err); ok && s.Code() == codes.FailedPrecondition {
		return &failure{errors.New(s.Message()), exitFailed}
	}
	return err
}

// unfinished is [refused] for apply, which may have written objects before the node fell silent.
func unfinished(err error, dryRun bool) error {
	if status.Code(err) != codes.DeadlineExceeded || dryRun {
		return refused(err)
	}
	return &failure{errors.New("no answer in time, so the objects may have been written, all or some of them; " +
		"applying the same files again is safe, and --timeout gives the node longer"), exitUnavailable}
}

const unreachable = "the node cannot be reached: "

// plain removes gRPC's frame from the reason why a node was not reached.
func plain(text string) string {
	cause, found := transport.Cause(text)
	if !found && phrase.FaultOf(text) == phrase.FaultRejected && phrase.ConnectionFailed.Begins(text) {
		cause = "remote error: tls: bad certificate" // it comes after the handshake, in another frame
		found = true
	}
	if !found {
		return text
	}
	if advice := verify.CertificateAdvice(phrase.FaultOf(cause)); advice != "" {
		cause += "; " + advice
	}
	return unreachable + cause
}
