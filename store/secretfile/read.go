package secretfile

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// MaxSize is several times the size of a bundle with all public certificate authorities.
	MaxSize = 4 << 20
	// pipeTimeout is how long the program behind a named pipe may take to write a secret.
	pipeTimeout = 2 * time.Second
	// pipePause is the time between attempts at a pipe that gave nothing, as when another reader was faster.
	pipePause = 20 * time.Millisecond
)

// Read returns the bytes of a file, which may be none. It follows links, as Kubernetes and certbot need.
// A named pipe serves only if a program writes into it within pipeTimeout, as some secret managers do.
func Read(path string) ([]byte, error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, unopened(path, err)
	}
	if err := checkType(path, info); err != nil { // before the open, which can have an effect on a device
		return nil, err
	}
	isPipe := info.Mode()&fs.ModeNamedPipe != 0
	deadline := time.Now().Add(pipeTimeout)
	content, err := readOnce(path, isPipe, deadline)
	for isPipe && len(content) == 0 && err == nil && time.Now().Before(deadline) {
		time.Sleep(pipePause) // The pipe is closed meanwhile, so a writer in a loop cannot fill it with copies.
		content, err = readOnce(path, isPipe, deadline)
	}
	_, isOfSystem := errors.AsType[*fs.PathError](err)
	switch {
	case errors.Is(err, os.ErrDeadlineExceeded), isPipe && len(content) == 0 && err == nil:
		return nil, unusable(path, "is a pipe that gives no complete content", nameRegularFile)
	case isOfSystem:
		return nil, unopened(path, err)
	}
	return content, err
}

// readOnce returns no content for a pipe whose writer writes nothing.
func readOnce(path string, isPipe bool, deadline time.Time) ([]byte, error) {
	f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK|syscall.O_NOCTTY, 0)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	_ = f.SetReadDeadline(deadline) // fails for a regular file, which needs none
	if isPipe {
		if err := awaitWriter(f, deadline); err != nil {
			return nil, err
		}
	}
	return readBounded(path, f)
}

// awaitWriter blocks until a writer has written to the pipe or closed it. Without a writer, a read returns EOF at once.
// Reopening the pipe until a writer comes would lose a secret that arrives just before a close.
func awaitWriter(f *os.File, deadline time.Time) error {
	raw, err := f.SyscallConn()
	if err != nil {
		return err
	}
	ready, pollErr := 0, error(unix.EINTR)
	err = raw.Control(func(fd uintptr) {
		for pollErr == unix.EINTR {
			timeout := max(time.Until(deadline), 0)
			ready, pollErr = unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}, int(timeout.Milliseconds()))
		}
	})
	if err := errors.Join(err, pollErr); err != nil {
		return &fs.PathError{Op: "poll", Path: f.Name(), Err: err}
	}
	if ready == 0 {
		return os.ErrDeadlineExceeded
	}
	return nil
}

const nameRegularFile = "write the content into a regular file, and name that file"

func checkType(path string, info fs.FileInfo) error {
	switch {
	case info.Mode().IsRegular(), info.Mode()&fs.ModeNamedPipe != 0:
		return nil
	case info.IsDir():
		return unusable(path, "is a folder", "name a regular file, or put one in its place (Docker makes a folder if the source of a mount does not exist)")
	}
	if null, err := os.Stat(os.DevNull); err == nil && os.SameFile(info, null) {
		return nil
	}
	return unusable(path, "is a device or a socket", nameRegularFile)
}

// ReadInput is [Read] for a command that a person runs, never for a node. It waits for a pipe or a terminal,
// such as /dev/stdin. A file that is out of reach gives a bare [*fs.PathError], because the fixes for a node do not apply.
func ReadInput(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return readBounded(path, f)
}

func readBounded(path string, r io.Reader) ([]byte, error) {
	content, err := io.ReadAll(io.LimitReader(r, MaxSize+1))
	switch {
	case err != nil:
		return nil, err
	case len(content) > MaxSize:
		return nil, unusable(path, fmt.Sprintf("is larger than %d MiB", MaxSize>>20), "name the file that holds only the secret or the certificates")
	}
	return content, nil
}
