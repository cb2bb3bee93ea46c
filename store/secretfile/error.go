package secretfile

import (
	"errors"
	"io/fs"
	"strings"
	"syscall"

	"github.com/postroad/postroad/internal/container"
	"github.com/postroad/postroad/node/mail/cure"
)

// ErrEmpty is wrapped by the error for a file that holds nothing but line ends.
var ErrEmpty = errors.New("is empty")

// Error says why a file cannot be used. It wraps the error of the system, such as [fs.ErrNotExist].
type Error struct {
	Path string
	// Reason is a predicate such as "is a folder". It is empty if the system has refused the file.
	Reason string
	// Fix is a clause that begins in lower case, and suits the place where this process runs. It lacks the path.
	Fix string
	err error
}

func (e *Error) Error() string {
	if e.Reason == "" {
		return e.err.Error() + "; " + e.Fix
	}
	return e.Path + " " + e.Reason + "; " + e.Fix
}

func (e *Error) Unwrap() error { return e.err }

// Explain splits an error for a caller that shows the fix apart. The fix is empty unless err wraps an [*Error].
func Explain(err error) (problem, fix string) {
	if e, ok := errors.AsType[*Error](err); ok {
		return strings.Replace(err.Error(), "; "+e.Fix, "", 1), e.Fix
	}
	return err.Error(), ""
}

// IsAbsent reports whether the fix for an error is to supply the secret, because its file is missing or empty.
func IsAbsent(err error) bool { return isMissing(err) || errors.Is(err, ErrEmpty) }

func isMissing(err error) bool {
	return errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR)
}

func unusable(path, reason, fix string) error { return &Error{Path: path, Reason: reason, Fix: fix} }

func empty(path string) error {
	return &Error{Path: path, Reason: ErrEmpty.Error(), Fix: "write the content into the file again", err: ErrEmpty}
}

// unopened words an error of the system alike, whichever call has met it.
func unopened(path string, err error) error {
	if call, ok := errors.AsType[*fs.PathError](err); ok && call.Op == "stat" {
		call.Op = "open"
	}
	e := &Error{Path: path, Fix: "check the path and its file system", err: err}
	switch {
	case isMissing(err):
		e.Fix = cure.InstallFile(container.Here())
	case errors.Is(err, fs.ErrPermission):
		e.Fix = cure.LetRead(container.Here())
	}
	return e
}
