// Package failed keeps the mail that has failed or expired on a node, so that an administrator can
// send it again.
//
// A message is two files in one folder: ID.eml has the content, and ID.json has the envelope and the
// recipients that failed. ID.json is written last and removed first, and its modification time is the
// time of the failure. Memory holds 40 bytes for each of at most [MaxMessages] messages.
package failed

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/postroad/postroad/internal/pace"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/store/safefile"
)

// MaxMessages bounds the number of kept messages.
const MaxMessages = 500_000

const (
	contentSuffix = ".eml"
	recordSuffix  = ".json"
	// leastCharge is the least that a message counts as. It keeps small messages to their share of
	// the inodes, of which ext4 has one for each 16 KiB.
	leastCharge = 32 << 10
	// blockSlack is the most that two files waste in their last blocks.
	blockSlack = 8 << 10
	trimEvery  = 10 * time.Second
)

// Store is the folder of failed mail. It is safe for many goroutines.
type Store struct {
	folder string
	limits func() Limits
	log    *zap.Logger
	now    func() time.Time
	clock  pace.JumpWatch

	// files serialises the changes of one message. Its holder may take mu.
	files    [64]sync.Mutex
	trimming sync.Mutex

	mu     sync.Mutex
	loaded bool
	index  []entry // in the order of IDs
	bytes  int64
	lost   Losses
}

type entry struct {
	id     mail.ID
	failed int64 // Unix ms
	charge int64
	traits
}

// traits are what diagnosis asks of every message. They are valid once its record has been read or written.
type traits struct{ read, spam, mistyped, suppressed bool }

func traitsOf(m *Message) traits {
	return traits{read: true, spam: m.Spam, mistyped: isMistyped(m), suppressed: m.BounceSuppressed}
}

// New does no I/O. The folder is read when it is first needed, and made with the first message.
func New(folder string, limits func() Limits, log *zap.Logger) *Store {
	return &Store{folder: folder, limits: limits, log: log, now: time.Now}
}

// Run deletes the messages that exceed the limits until ctx ends.
func (s *Store) Run(ctx context.Context) {
	pace.NowAndEvery(ctx, trimEvery, func() {
		if s.load() == nil { // Keep, IDs and Summary report the error
			s.trim(0)
		}
	})
}

// Keep stores a message, or adds recipients to one that is stored. kept says that the message
// is on disk. A lack of room is logged, and is no error.
func (s *Store) Keep(m *Message, content mail.Content) (kept bool, err error) {
	if err := s.load(); err != nil {
		return false, err
	}
	env := m.Envelope
	s.mu.Lock()
	_, known := s.find(env.ID)
	s.mu.Unlock()
	if !known && !s.trim(charge(content.Size())) {
		s.lose(1)
		s.log.Warn("failed_mail_not_kept", zap.Stringer("id", env.ID), zap.Int64("size", content.Size()),
			zap.String("cure", "free disk space, or raise failedMail.maxDiskPercent of the Organization"))
		return false, nil
	}
	err = s.add(m, content, time.Now())
	return err == nil, err
}

// add stores recipients that have failed at some time. It reads the content only if the message is new.
func (s *Store) add(more *Message, content mail.Content, at time.Time) error {
	env := more.Envelope
	defer s.lock(env.ID)()
	s.mu.Lock()
	_, known := s.find(env.ID)
	s.mu.Unlock()
	m, err := s.Load(env.ID)
	first := err != nil // a damaged record must not keep the other recipients out
	if first {
		m = &Message{Envelope: env, path: s.path(env.ID, contentSuffix)}
		if err := s.writeContent(m.path, content); err != nil {
			return fmt.Errorf("failed mail: %w", err)
		}
	}
	m = m.without(more.Targets) // they fail a second time if the node stops before the spool has their outcome
	m.Targets = append(m.Targets, more.Targets...)
	m.Outcomes = append(m.Outcomes, more.Outcomes...)
	m.BounceSuppressed = m.BounceSuppressed || more.BounceSuppressed
	m.Spam = m.Spam || more.Spam
	m.Failed = at
	if err = s.writeRecord(m); err != nil && first && !known {
		_ = s.remove(env.ID) // no limit counts content that is not in the index
	}
	return err
}

// Load reads a message. The error is fs.ErrNotExist if it is not kept.
func (s *Store) Load(id mail.ID) (*Message, error) {
	path := s.path(id, recordSuffix)
	info, err := os.Stat(path)
	if err != nil {
		return nil, err
	}
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	m := &Message{Failed: info.ModTime(), path: s.path(id, contentSuffix)}
	if err := m.decode(text); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return m, nil
}

// Has reports whether a message is kept, with a readable record and its content.
func (s *Store) Has(id mail.ID) bool {
	m, err := s.Load(id)
	if err == nil {
		_, err = os.Stat(m.path)
	}
	return err == nil
}

// IDs yields the messages from an ID on, in order. It ends with the message that is the last now, so
// mail that is sent again and fails again meanwhile does not come up a second time.
func (s *Store) IDs(from mail.ID) (iter.Seq[mail.ID], error) {
	if err := s.load(); err != nil {
		return nil, err
	}
	var last mail.ID
	s.mu.Lock()
	if n := len(s.index); n > 0 {
		last = s.index[n-1].id
	}
	s.mu.Unlock()
	return func(yield func(mail.ID) bool) {
		for id, ok := s.next(from, true); ok && id.Compare(last) <= 0 && yield(id); {
			id, ok = s.next(id, false)
		}
	}, nil
}

func (s *Store) next(from mail.ID, including bool) (mail.ID, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	i, found := s.find(from)
	if found && !including {
		i++
	}
	if i == len(s.index) {
		return mail.ID{}, false
	}
	return s.index[i].id, true
}

// Take calls use with a message, and forgets the recipients that it returns. Nobody else changes the
// message meanwhile, so two administrators cannot send it twice.
func (s *Store) Take(id mail.ID, use func(*Message) ([]mail.Target, error)) error {
	if err := s.load(); err != nil {
		return err
	}
	defer s.lock(id)()
	m, err := s.Load(id)
	if err != nil {
		return err
	}
	taken, err := use(m)
	if err != nil || len(taken) == 0 {
		return err
	}
	if m = m.without(taken); len(m.Targets) > 0 {
		return s.writeRecord(m)
	}
	if err := s.remove(id); err != nil {
		return err
	}
	s.forget(id)
	return safefile.SyncFolder(s.folder)
}

// Summary describes the content of a Store.
type Summary struct {
	Messages int
	// Latest is the message that failed last, and Oldest is the time of the first failure.
	Latest mail.ID
	Oldest time.Time
	Lost   Losses
}

// Losses counts the messages for which there was no room since the node started.
type Losses struct {
	Messages int
	Last     time.Time
}

func (s *Store) lose(messages int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lost = Losses{s.lost.Messages + messages, time.Now()}
}

// Summary reads no message.
func (s *Store) Summary() (Summary, error) {
	err := s.load()
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.index) == 0 {
		return Summary{Lost: s.lost}, err
	}
	return Summary{len(s.index), slices.MaxFunc(s.index, byFailure).id, time.UnixMilli(slices.MinFunc(s.index, byFailure).failed), s.lost}, nil
}

func byFailure(a, b entry) int { return cmp.Or(cmp.Compare(a.failed, b.failed), a.id.Compare(b.id)) }

func charge(size int64) int64 { return max(size+blockSlack, leastCharge) }

func (s *Store) path(id mail.ID, suffix string) string {
	return filepath.Join(s.folder, id.String()+suffix)
}

func (s *Store) lock(id mail.ID) (unlock func()) {
	mu := &s.files[int(id[len(id)-1])%len(s.files)]
	mu.Lock()
	return mu.Unlock
}

// find needs mu.
func (s *Store) find(id mail.ID) (int, bool) {
	return slices.BinarySearchFunc(s.index, id, func(e entry, id mail.ID) int { return e.id.Compare(id) })
}

func (s *Store) writeContent(path string, content mail.Content) error {
	if err := safefile.MakeFolder(s.folder, 0o700); err != nil {
		return err
	}
	r, err := content.Open()
	if err != nil {
		return err
	}
	defer r.Close()
	f, err := os.OpenFile(path+safefile.Suffix, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	return safefile.Replace(path, f, func(w io.Writer) error { _, err := io.Copy(w, r); return err })
}

// writeRecord also syncs the folder, and with it the name of the content.
func (s *Store) writeRecord(m *Message) error {
	id := m.Envelope.ID
	text, err := m.encode()
	if err == nil {
		err = safefile.Write(s.path(id, recordSuffix), text, 0o600)
	}
	if err == nil {
		err = os.Chtimes(s.path(id, recordSuffix), m.Failed, m.Failed)
	}
	if err != nil {
		return fmt.Errorf("failed mail: %w", err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	i, found := s.find(id)
	if !found {
		s.index = slices.Insert(s.index, i, entry{id: id})
	}
	now := entry{id: id, failed: m.Failed.UnixMilli(), charge: charge(m.Size() + int64(len(text))), traits: traitsOf(m)}
	s.bytes += now.charge - s.index[i].charge
	s.index[i] = now
	return nil
}

func (s *Store) remove(id mail.ID) error {
	for _, suffix := range []string{recordSuffix, contentSuffix} {
		if err := os.Remove(s.path(id, suffix)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

func (s *Store) forget(id mail.ID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	i, found := s.find(id)
	if !found {
		return
	}
	s.bytes -= s.index[i].charge
	if i < len(s.index)/2 { // the oldest messages leave first, so most removals move little
		copy(s.index[1:], s.index[:i])
		s.index = s.index[1:]
	} else {
		s.index = slices.Delete(s.index, i, i+1)
	}
}

// load builds the index, and removes what a crash has left half written.
func (s *Store) load() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.loaded {
		return nil
	}
	s.index = nil
	s.bytes = 0
	f, err := os.Open(s.folder)
	if err == nil {
		defer f.Close()
	}
	for err == nil {
		var names []string
		names, err = f.Readdirnames(1024)
		for _, name := range names {
			s.loadFile(name)
		}
	}
	if err != io.EOF && !errors.Is(err, fs.ErrNotExist) {
		s.index = nil
		return fmt.Errorf("failed mail: %w", err)
	}
	slices.SortFunc(s.index, func(a, b entry) int { return a.id.Compare(b.id) })
	s.loaded = true
	return nil
}

func (s *Store) loadFile(name string) {
	text, _, _ := strings.Cut(name, ".")
	id, err := mail.ParseID(text)
	if err != nil {
		return // the file is not ours
	}
	content, noContent := os.Stat(s.path(id, contentSuffix))
	record, noRecord := os.Stat(s.path(id, recordSuffix))
	switch {
	case strings.HasSuffix(name, safefile.Suffix), errors.Is(noContent, fs.ErrNotExist), errors.Is(noRecord, fs.ErrNotExist):
		_ = os.Remove(filepath.Join(s.folder, name)) // the next start tries again
	case name == id.String()+recordSuffix && noContent == nil && noRecord == nil:
		e := entry{id: id, failed: record.ModTime().UnixMilli(), charge: charge(content.Size() + record.Size())}
		s.index = append(s.index, e)
		s.bytes = s.bytes + e.charge
	}
}
