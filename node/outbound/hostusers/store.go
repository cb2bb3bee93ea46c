package hostusers

import (
	"bufio"
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"
)

// Store adds a message to a maildir, whose path ends with a slash, or to an mbox file. The message
// begins with the line "From SENDER DATE". It is on disk when Store returns nil.
func Store(mailbox string, message io.Reader) error {
	in := bufio.NewReader(message)
	first, err := in.ReadString('\n')
	if err != nil {
		return err
	}
	if strings.HasSuffix(mailbox, "/") {
		return storeInMaildir(mailbox, in)
	}
	if err := appendToMbox(mailbox, first, in); err != nil {
		return err
	}
	_ = syncFolder(filepath.Dir(mailbox)) // the folder may be unreadable, and a failure would deliver the message twice
	return nil
}

func storeInMaildir(folder string, message io.Reader) error {
	for _, sub := range []string{"tmp", "new", "cur"} {
		if err := os.MkdirAll(folder+sub, 0o700); err != nil {
			return err
		}
	}
	name := fmt.Sprintf("%d.R%s.postroad", time.Now().Unix(), rand.Text())
	f, err := os.OpenFile(folder+"tmp/"+name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(f, message)
	if err = errors.Join(err, f.Sync(), f.Close()); err == nil {
		err = os.Rename(f.Name(), folder+"new/"+name)
	}
	if err != nil {
		_ = os.Remove(f.Name())
		return err
	}
	return errors.Join(syncFolder(folder+"new"), syncFolder(folder))
}

func syncFolder(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}

// appendToMbox takes both locks that mail readers use. It leaves the file as it was if it fails.
func appendToMbox(path, first string, message *bufio.Reader) error {
	unlock, err := dotLock(path + ".lock")
	if err != nil {
		return err
	}
	defer unlock()
	f, err := os.OpenFile(path, os.O_RDWR|os.O_APPEND|os.O_CREATE|syscall.O_NOFOLLOW|syscall.O_NONBLOCK, 0o600)
	if err != nil {
		return err
	}
	defer f.Close()
	if err := syscall.FcntlFlock(f.Fd(), syscall.F_SETLK, &syscall.Flock_t{Type: syscall.F_WRLCK}); err != nil {
		return fmt.Errorf("another program has locked %s: %w", path, err)
	}
	info, err := f.Stat()
	if err != nil {
		return err
	}
	if s := info.Sys().(*syscall.Stat_t); !info.Mode().IsRegular() || s.Nlink != 1 || int(s.Uid) != os.Getuid() {
		return fmt.Errorf("%s must be a plain file that belongs to its user and has no other name; move it away", path)
	}
	// A crash may have cut the last message short. A reader would take this one for the rest of it.
	end := make([]byte, 2)
	if info.Size() > 0 {
		if _, err := f.ReadAt(end, info.Size()-2); err != nil || string(end) != "\n\n" {
			first = "\n\n" + first
		}
	}
	if err = writeMbox(bufio.NewWriter(f), first, message); err == nil {
		err = f.Sync()
	}
	if err != nil {
		return errors.Join(err, f.Truncate(info.Size()))
	}
	return nil
}

// writeMbox quotes each line that a reader would take for the start of another message. Flush reports the errors of w.
func writeMbox(w *bufio.Writer, first string, message *bufio.Reader) error {
	_, _ = w.WriteString(first)
	for atStart := true; ; {
		part, err := message.ReadSlice('\n')
		if atStart && bytes.HasPrefix(part, []byte("From ")) {
			_ = w.WriteByte('>')
		}
		_, _ = w.Write(part)
		atStart = err == nil
		if err == io.EOF {
			_ = w.WriteByte('\n')
			return w.Flush()
		} else if err != nil && err != bufio.ErrBufferFull {
			return err
		}
	}
}

// dotLock creates a lock file. Its patience and its idea of a stale lock are those of Postfix.
func dotLock(path string) (unlock func(), err error) {
	const patience, stale = 20 * time.Second, 500 * time.Second
	for start := time.Now(); time.Since(start) < patience; time.Sleep(50 * time.Millisecond) {
		f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
		switch {
		case err == nil:
			return func() { _ = os.Remove(path) }, f.Close()
		case errors.Is(err, fs.ErrPermission): // the user's reader cannot make one either
			return func() {}, nil
		case !errors.Is(err, fs.ErrExist):
			return nil, err
		}
		if info, err := os.Lstat(path); err == nil && time.Since(info.ModTime()) > stale {
			_ = os.Remove(path)
		}
	}
	return nil, fmt.Errorf("another program holds the lock %s", path)
}
