package recovery

import (
	"bytes"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"github.com/postroad/postroad/internal/pace"
	"github.com/postroad/postroad/node/authority/trust"
	"github.com/postroad/postroad/node/authority/trustsync"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/safefile"
)

// Source is the whole directory with all its secrets; see the methods of etcd.Directory.
type Source interface {
	Store
	trustsync.Store
	LastChange(ctx context.Context) (int64, error)
	Origin(ctx context.Context) (*directoryv1.BackupOrigin, error)
	ReadWhole(ctx context.Context, revision int64, fn func(page []*directoryv1.Object) error) error
	Deposits(ctx context.Context) (map[string][]byte, error)
}

// Maker makes the backups of one member of etcd.
type Maker struct {
	identity *trust.Identity
	folder   string
	offsite  Offsite
	log      *zap.Logger
	schedule schedule
	made     chan struct{} // wakes RunCopies

	mu        sync.Mutex
	status    *directoryv1.Backups // nil before the first look at etcd
	newest    string
	copyBegan time.Time // zero unless a copy is under way
}

// NewMaker returns the Maker of the member with this identity and data folder.
func NewMaker(member *trust.Identity, data string, offsite Offsite, log *zap.Logger) *Maker {
	return &Maker{identity: member, folder: Folder(data), offsite: offsite, log: log, made: make(chan struct{}, 1)}
}

// Run makes backups until ctx ends. It may be called again afterwards.
//
// A watch would cost less traffic, but these reads also keep etcd moving on a slow link. etcd repeats a quorum read every
// 500 ms, and stops its Raft loop for a second at each surplus answer but one, unless another read takes the answer.
func (m *Maker) Run(ctx context.Context, s Source) {
	pace.NowAndEvery(ctx, time.Second, func() {
		revision, err := s.LastChange(ctx)
		began := time.Now()
		// Nothing changes without a majority, and doctor reports a backup that grows old.
		if err != nil || !m.schedule.due(revision, began) {
			return
		}
		e, path, err := m.backUp(ctx, s, began)
		if ctx.Err() != nil {
			return
		}
		if err == nil && path == "" {
			m.schedule.idle()
		} else {
			m.schedule.tried(began, time.Now(), err == nil)
		}
		m.report(e, path, err)
	})
}

// backUp returns no path while there is no recovery key, or no organisation.
func (m *Maker) backUp(ctx context.Context, s Source, now time.Time) (e *Escrow, path string, err error) {
	origin, err := s.Origin(ctx)
	if err != nil || origin.GetIdentity() == "" { // an empty etcd must not push good backups out
		return nil, "", err
	}
	if record, err := trustsync.Read(ctx, s); err == nil {
		_, _ = m.identity.Learn(record) // the member reports a record that it cannot read or store
	}
	if e, err = m.escrow(ctx, s); e == nil || err != nil {
		return e, "", err
	}
	c := Contents{Created: now, Escrow: e, Origin: origin, Objects: func(add func([]*directoryv1.Object) error) error {
		return s.ReadWhole(ctx, origin.GetRevision(), add)
	}}
	if c.ACME, err = s.Deposits(ctx); err != nil {
		return e, "", err
	}
	path = filepath.Join(m.folder, m.nameAt(now))
	if err := m.put(path, func(w io.Writer) error { return Write(w, m.identity, c) }); err != nil {
		return e, "", err
	}
	m.log.Info("backup_made", zap.String("file", path), zap.Int64("revision", origin.GetRevision()))
	return e, path, nil
}

// escrow returns the later of the member's own copy and the one in etcd, and repairs the other. So
// a node that may write to etcd can neither stop the backups nor bring an earlier key back.
func (m *Maker) escrow(ctx context.Context, s Store) (*Escrow, error) {
	stored, err := s.Escrow(ctx)
	if err != nil {
		return nil, err
	}
	saved, err := os.ReadFile(filepath.Join(m.folder, escrowFile))
	if stored == nil && errors.Is(err, os.ErrNotExist) {
		return nil, nil
	}
	own, _ := ParseEscrow(saved, m.identity.Roots())
	e, err := ParseEscrow(stored, m.identity.Roots())
	switch {
	case own != nil && own.Follows(e):
		return own, s.PutEscrow(ctx, saved)
	case err != nil:
		return nil, fmt.Errorf("%w; run 'postroadctl recovery create --replace'", err)
	case bytes.Equal(stored, saved):
		return e, nil
	}
	if err := safefile.MakeFolder(m.folder, 0o700); err != nil {
		return e, err
	}
	return e, e.Save(m.folder)
}

func (m *Maker) nameAt(created time.Time) string {
	return fileName(m.identity.Name.Organization, m.identity.Name.Name, created)
}

// put writes a backup so that its name appears only when it is whole, and then applies the retention.
func (m *Maker) put(path string, fill func(io.Writer) error) error {
	folder := filepath.Dir(path)
	f, err := os.OpenFile(filepath.Join(folder, "."+m.nameAt(time.Time{})), os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	if err := safefile.Replace(path, f, fill); err != nil {
		return err
	}
	if err := safefile.SyncFolder(folder); err != nil && folder == m.folder { // some network file systems sync no folders
		return err
	}
	return m.prune(path)
}

func (m *Maker) report(e *Escrow, path string, failure error) {
	paths, _ := m.ownIn(m.folder) // a folder that cannot be read has failed the backup too
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.status == nil {
		m.status = new(directoryv1.Backups)
	}
	if failure != nil && m.status.Fault == "" {
		m.log.Error("backup_failed", zap.Error(failure))
	}
	m.status.Fault = ""
	if failure != nil {
		m.status.Fault = failure.Error()
	}
	if e != nil {
		m.status.Key = e.Key
		m.status.RootOutdated = e.Root() != newestRoot(m.identity.Roots())
	}
	if path != "" {
		m.newest = path
		pace.Wake(m.made)
	} else if m.newest == "" && len(paths) > 0 {
		m.newest = paths[0]
	}
	if m.newest != "" {
		m.status.NewestUnixMs = TimeOf(m.newest).UnixMilli()
	}
}

func newestRoot(roots []*x509.Certificate) trust.KeyID {
	if len(roots) == 0 {
		return ""
	}
	slices.SortStableFunc(roots, func(a, b *x509.Certificate) int { return a.NotBefore.Compare(b.NotBefore) })
	return trust.KeyOf(roots[len(roots)-1])
}

// Status returns the state of the backups, or nil while that is not known.
func (m *Maker) Status() *directoryv1.Backups {
	m.mu.Lock()
	defer m.mu.Unlock()
	status := proto.CloneOf(m.status)
	if !m.copyBegan.IsZero() && time.Since(m.copyBegan) > copyWithin {
		status.CopyFault = fmt.Sprintf("the copy has not ended within %v", copyWithin)
	}
	return status
}

// Newest returns the path of the newest backup, or "" if there is none.
func (m *Maker) Newest() string {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.newest != "" {
		return m.newest
	}
	if paths, _ := m.ownIn(m.folder); len(paths) > 0 { // a member without a majority has made none since its start
		return paths[0]
	}
	return ""
}
