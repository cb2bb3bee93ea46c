package local

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"

	"go.uber.org/zap"

	"github.com/postroad/postroad/node/mail"
)

// The order of a maildir delivery makes it safe against a crash. Nothing is reported as
// delivered before the last step:
//
//  1. write tmp/NAME        a crash leaves a file that no reader looks at
//  2. fsync the file        so that every file in new is complete
//  3. rename to new/NAME    atomic: readers see all of it or nothing
//  4. fsync the new folder  so that the name survives too
//
// A message arrives twice if this node, or one before it, crashes after it has handed the
// message on and before it has recorded that. NAME is made of the ID and the time that the
// first node gave the message, so the second file replaces the first. A duplicate remains only
// if a mail reader has already moved the first file, and after a takeover not even then (see
// duplicates). Names in tmp carry the process ID and a counter, so concurrent attempts never collide.

// Deliver stores a transaction in the mailboxes of its targets.
func (s *Store) Deliver(t *mail.Transaction) []mail.Outcome {
	outcomes := make([]mail.Outcome, len(t.Targets))
	for i := range t.Targets {
		o := mail.Outcome{Result: mail.Delivered, Status: mail.StatusDelivered, Text: "stored in the mailbox"}
		if err := s.store(t, &t.Targets[i]); err != nil {
			o = storeFailed(err)
			s.log.Warn("mailbox_delivery_failed", zap.Stringer("id", t.Envelope.ID), zap.Stringer("recipient", t.Targets[i].Address), zap.Error(err))
		}
		o.At = s.opts.Clock()
		outcomes[i] = o
	}
	return outcomes
}

// storeFailed turns an error into an outcome. A message that exceeds the mailbox's quota fails.
// Every other error is a problem of this host, so the mail waits.
func storeFailed(err error) mail.Outcome {
	var over *overQuota
	switch {
	case errors.As(err, &over):
		return over.outcome()
	case errors.Is(err, syscall.EDQUOT):
		return mail.Defer(mail.Status{Class: 4, Subject: 2, Detail: 2}, "the mailbox is over its quota: "+err.Error())
	case errors.Is(err, fs.ErrPermission):
		return mail.Defer(mail.StatusNotTaken, "this server has no permission to write into the mailbox: "+err.Error())
	case errors.Is(err, syscall.ENOSPC):
		return mail.Defer(mail.StatusSystemFull, "the disk of the mailbox store is full: "+err.Error())
	}
	return mail.Defer(mail.Status{Class: 4, Subject: 3}, "the mailbox store failed: "+err.Error())
}

// store delivers to one mailbox. It creates the maildir again if somebody has removed it.
func (s *Store) store(t *mail.Transaction, target *mail.Target) error {
	folder, err := s.folder(target, s.opts.Mailboxes.Take)
	if err != nil {
		return err
	}
	for again := range 2 {
		if err = s.makeMaildir(folder); err != nil {
			return err
		}
		err = s.storeIn(folder, t, target)
		if again > 0 || !errors.Is(err, fs.ErrNotExist) {
			break
		}
		s.made.Delete(folder)
	}
	return err
}

func (s *Store) storeIn(folder string, t *mail.Transaction, target *mail.Target) error {
	if s.duplicates.has(folder, t.Envelope) {
		return s.disk.SyncFolder(filepath.Join(folder, "new")) // the first delivery may have crashed before this sync
	}
	name := s.fileName(t.Envelope)
	tmp := filepath.Join(folder, "tmp", fmt.Sprintf("%s.P%dQ%d", name, os.Getpid(), s.attempts.Add(1)))
	header := string(mail.Visible(fmt.Appendf(nil, "Return-Path: <%s>\nX-Original-To: %s\nDelivered-To: %s\n",
		t.Envelope.From, t.Envelope.OriginalTo(*target), target.Address)))
	size, err := s.writeSynced(tmp, header, t.Content)
	var quota Quota
	if err == nil {
		quota, err = s.room(folder, s.opts.Quota(*target), size)
	}
	if err == nil {
		err = s.disk.Rename(tmp, filepath.Join(folder, "new", name))
	}
	if err != nil {
		_ = os.Remove(tmp)
		return err
	}
	s.duplicates.stored(folder, t.Envelope)
	if !quota.none() {
		used(folder, size)
	}
	return s.disk.SyncFolder(filepath.Join(folder, "new"))
}

// folder returns the target's maildir, and refuses a name that would lead out of the root.
func (s *Store) folder(target *mail.Target, named func(*mail.Target) (string, error)) (string, error) {
	name, err := named(target)
	if err != nil {
		return "", fmt.Errorf("mailbox %q: %w", target.Address, err)
	}
	belowRoot := name != "" && name != "." && name != ".." && filepath.IsLocal(name)
	if s.opts.MaildirRoot == "" || !belowRoot {
		return "", fmt.Errorf("mailbox %q: %q is not a folder below the maildir root", target.Address, name)
	}
	return filepath.Join(s.opts.MaildirRoot, name), nil
}

// fileName is unique among messages: the origin's ID is, and the host name tells hosts that share a
// file system apart. "/" and ":" have meanings of their own in a maildir.
func (s *Store) fileName(env *mail.Envelope) string {
	host := strings.NewReplacer("/", `\057`, ":", `\072`).Replace(s.opts.Hostname)
	id, at := env.Origin, env.Created
	if id.IsZero() {
		id, at = env.ID, env.Received
	}
	return strconv.FormatInt(at.Unix(), 10) + "." + id.String() + "." + host
}

// makeMaildir creates a maildir, and syncs all folders that hold new names.
func (s *Store) makeMaildir(folder string) error {
	if _, ok := s.made.Load(folder); ok {
		return nil
	}
	if err := makeFolder(s.disk, folder); err != nil {
		return err
	}
	for _, sub := range []string{"tmp", "new", "cur"} {
		if err := os.MkdirAll(filepath.Join(folder, sub), 0o700); err != nil {
			return err
		}
	}
	if err := s.disk.SyncFolder(folder); err != nil {
		return err
	}
	s.made.Store(folder, struct{}{})
	return nil
}

// writeSynced writes the header and the content, with the line ends of this
// system as maildir readers expect them, and syncs the file. It gives its size.
func (s *Store) writeSynced(path, header string, c mail.Content) (size int64, err error) {
	rc, err := c.Open()
	if err != nil {
		return 0, err
	}
	defer func() { _ = rc.Close() }()
	_ = os.Remove(path) // a crashed process may have had the same process ID, as in a container
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return 0, err
	}
	defer func() {
		cerr := f.Close()
		if err == nil {
			err = cerr
		}
	}()
	w := bufio.NewWriterSize(f, 32<<10)
	if _, err := w.WriteString(header); err != nil {
		return 0, err
	}
	lines := &unixLines{w: w}
	if _, err := io.Copy(lines, rc); err != nil {
		return 0, err
	}
	if err := lines.end(); err != nil {
		return 0, err
	}
	if err := w.Flush(); err != nil {
		return 0, err
	}
	info, err := f.Stat()
	if err != nil {
		return 0, err
	}
	return info.Size(), s.disk.Sync(f)
}
