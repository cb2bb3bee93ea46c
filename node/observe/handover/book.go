package handover

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/google/uuid"
	"go.uber.org/zap"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	handoverv1 "github.com/postroad/postroad/proto/postroad/handover/v1"
	"github.com/postroad/postroad/store/daily"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/safefile"
)

const bookFile = "handover.json"

// A book keeps the latest maxRemoved removals, and at most maxCopies copies.
const (
	maxRemoved = 1000
	maxCopies  = 200
)

// Config describes the node that keeps a book.
type Config struct {
	Dir  string // the data folder
	Name string
	// Stores are the kinds of history, by a name that all versions share.
	Stores map[string]Store
	// LowOnSpace stops a handover before it takes the room that mail needs.
	LowOnSpace func() bool
	Now        func() time.Time
	Logger     *zap.Logger
}

// Book is one node's record of the removed hosts, and of the histories that it has. It is safe for many goroutines.
type Book struct {
	cfg Config
	// receiving keeps an earlier handover from writing over the files of its repetition.
	receiving chan struct{}

	mu    sync.Mutex
	state *handoverv1.Inventory // is replaced, and never changed
	conf  *directory.Configuration
}

// Open reads the book of a data folder. A damaged book starts again, and reports then name the hosts that it has forgotten.
func Open(cfg Config) *Book {
	b := &Book{cfg: cfg, receiving: make(chan struct{}, 1), state: new(handoverv1.Inventory), conf: new(directory.Configuration)}
	text, err := safefile.ReadFile(b.path())
	if err == nil {
		err = protojson.UnmarshalOptions{DiscardUnknown: true}.Unmarshal(text, b.state)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		cfg.Logger.Error("host_history_record_damaged", zap.String("file", b.path()), zap.Error(err))
		_ = os.Rename(b.path(), b.path()+".damaged") // it names the inherited folders, and the fault may pass
	}
	if err != nil || b.state.GetOwn().GetName() != cfg.Name {
		b.note(&handoverv1.Inventory{Own: &handoverv1.History{Name: cfg.Name, Id: uuid.NewString(), SinceUnixMs: cfg.Now().UnixMilli()}})
	}
	return b
}

func (b *Book) path() string { return filepath.Join(b.cfg.Dir, bookFile) }

func (b *Book) save(next *handoverv1.Inventory) error {
	text, err := protojson.MarshalOptions{Multiline: true}.Marshal(next)
	if err != nil {
		return err
	}
	return safefile.Write(b.path(), text, 0o600)
}

// note takes a new state even if the disk does not. The next change stores it.
func (b *Book) note(next *handoverv1.Inventory) {
	b.state = next
	if err := b.save(next); err != nil {
		b.cfg.Logger.Error("host_history_record_unsaved", zap.Error(err))
	}
}

// Observe notes the Servers that a configuration adds and removes. It must get every configuration of the node.
func (b *Book) Observe(conf *directory.Configuration) {
	if len(conf.Servers()) == 0 {
		return // etcd has not answered yet
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.conf = conf
	now := b.cfg.Now().UnixMilli()
	before := map[string]*handoverv1.Membership{}
	for _, m := range b.state.GetPresent() {
		before[m.GetGuid()] = m
	}
	next := b.unexpired()
	next.Present = nil
	for _, s := range conf.Servers() {
		m := &handoverv1.Membership{Name: s.Name, Guid: s.GUID.String(), Revision: s.Revision, NeverJoined: directory.NeverJoined(s.Spec)}
		if old := before[m.Guid]; old != nil {
			m.AddedUnixMs = old.GetAddedUnixMs()
		} else if len(b.state.GetPresent()) > 0 {
			m.AddedUnixMs = now
		}
		delete(before, m.Guid)
		next.Present = append(next.Present, m)
	}
	for _, m := range before {
		m = proto.CloneOf(m)
		m.RemovedUnixMs, m.RemovedRevision = now, conf.Revision()
		next.Removed = append(next.Removed, m)
	}
	next.Removed = latest(merged(next.Removed))
	if !proto.Equal(next, b.state) {
		b.note(next)
	}
}

// unexpired returns a copy of the state, without the entries that are older than all history.
func (b *Book) unexpired() *handoverv1.Inventory {
	first := b.cfg.Now().Add(-daily.Keep - daily.Day).UnixMilli()
	inv := proto.CloneOf(b.state)
	inv.Removed = slices.DeleteFunc(inv.Removed, func(m *handoverv1.Membership) bool { return m.GetRemovedUnixMs() < first })
	inv.Copies = slices.DeleteFunc(inv.Copies, func(h *handoverv1.History) bool { return h.GetUntilUnixMs() < first })
	return inv
}

// Inventory returns what the node tells other nodes.
func (b *Book) Inventory() *handoverv1.Inventory {
	b.mu.Lock()
	defer b.mu.Unlock()
	inv := b.unexpired()
	inv.Present = nil
	return inv
}

// self returns the node's Server in the last configuration.
func (b *Book) self() directory.Server {
	b.mu.Lock()
	defer b.mu.Unlock()
	s, _ := b.conf.Server(b.cfg.Name)
	return s
}
