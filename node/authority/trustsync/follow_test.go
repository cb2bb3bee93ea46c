package trustsync

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"

	"github.com/postroad/postroad/internal/pace"
	"github.com/postroad/postroad/node/authority/trust"
)

// memory is a Store that can refuse to be read or written.
type memory struct {
	mu                sync.Mutex
	record            []byte
	unread, unwritten error
	rechecked         error // what a new connection is told
}

func (m *memory) with(change func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	change()
}

func (m *memory) TrustRecord(context.Context) (record []byte, err error) {
	m.with(func() { record, err = m.record, m.unread })
	return record, err
}

func (m *memory) ChangeTrustRecord(_ context.Context, change func([]byte) ([]byte, error)) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	record, err := change(m.record)
	if err == nil && string(record) != string(m.record) {
		if err = m.unwritten; err == nil {
			m.record = record
		}
	}
	return err
}

// FollowTrustRecord calls fn only after a change or an error, as the real one does.
func (m *memory) FollowTrustRecord(ctx context.Context, fn func([]byte, error)) {
	last := "none"
	pace.NowAndEvery(ctx, time.Second, func() {
		if record, err := m.TrustRecord(ctx); err != nil {
			last = "none"
			fn(nil, err)
		} else if string(record) != last {
			last = string(record)
			fn(record, nil)
		}
	})
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// follow runs the follower of paris-1, and returns it with its store and its folder.
func follow(t *testing.T) (*Follower, *memory, string) {
	dir := t.TempDir()
	ca, err := trust.OpenAuthority(dir, "example", time.Now())
	must(t, err)
	files := trust.Files{CA: filepath.Join(dir, trust.AuthorityCert), Cert: filepath.Join(dir, "node.crt"), Key: filepath.Join(dir, "node.key")}
	must(t, ca.Issue(trust.Name{Organization: "example", Role: trust.RoleServer, Name: "paris-1"}, nil, files.Cert, files.Key, time.Now()))
	id, err := trust.Open(files, trust.Folder(dir))
	must(t, err)
	store := &memory{}
	f := &Follower{Identity: id, Store: store, Logger: zap.NewNop()}
	f.Recheck = func(context.Context) (refusal error) {
		store.with(func() { refusal = store.rechecked })
		return refusal
	}
	go f.Run(t.Context())
	return f, store, trust.Folder(dir)
}

func withdrawalOf(server string) trust.Record {
	return trust.Record{Withdrawn: []trust.Withdrawal{{Role: trust.RoleServer, Name: server, At: time.Now()}}}
}

func TestFollowerRepairsEtcd(t *testing.T) {
	for name, left := range map[string]string{"emptied": "", "damaged": "{"} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f, store, _ := follow(t)
				must(t, Add(t.Context(), store, withdrawalOf("oslo-1")))
				time.Sleep(time.Minute)
				store.with(func() {
					store.record = []byte(left)
					store.unwritten = errors.New("unsigned")
				})
				time.Sleep(time.Minute)
				if got := f.State(); got != (State{Unshared: "unsigned"}) {
					t.Errorf("while etcd takes no writes: %+v", got)
				}
				store.with(func() { store.unwritten = nil })
				time.Sleep(time.Minute)
				if r, err := Read(t.Context(), store); err != nil || len(r.Withdrawn) != 1 || f.State() != (State{}) {
					t.Errorf("etcd has %+v, %v; the state is %+v", r, err, f.State())
				}
			})
		})
	}
}

func TestFollowerStoresTheRecordWhenItsDiskWorksAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, store, folder := follow(t)
		must(t, os.WriteFile(folder, nil, 0o600))
		must(t, Add(t.Context(), store, withdrawalOf("oslo-1")))
		time.Sleep(time.Minute)
		if f.State().Unsaved == "" || len(f.Identity.Record().Withdrawn) != 1 {
			t.Errorf("with a file in place of the folder: %+v, %+v", f.State(), f.Identity.Record())
		}
		must(t, os.Remove(folder))
		time.Sleep(time.Minute)
		if _, err := os.Stat(filepath.Join(folder, "record.json")); err != nil || f.State() != (State{}) {
			t.Errorf("afterwards: %v, %+v", err, f.State())
		}
	})
}

func TestFollowerLearnsOfItsOwnWithdrawal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, store, folder := follow(t)
		refusal := f.Identity.With(withdrawalOf("paris-1")).Withdrawn(f.Identity.Chain())
		for _, step := range []struct {
			unread, rechecked error
			withdrawn         bool
		}{
			{errors.New("etcd does not answer"), nil, false},
			{refusal, nil, false}, // of a connection with an earlier certificate, or of a stranger
			{refusal, errors.New("Server/paris-1 was deleted"), false},
			{refusal, refusal, true},
			{nil, nil, true}, // a member with an old record takes nothing back
		} {
			store.with(func() { store.unread, store.rechecked = step.unread, step.rechecked })
			time.Sleep(time.Minute)
			if got := f.State().Withdrawn; (got != "") != step.withdrawn {
				t.Errorf("after %v, and then %v: %q", step.unread, step.rechecked, got)
			}
		}
		files := f.Identity.InUse().Files
		restarted, err := trust.Open(files, folder)
		must(t, err)
		if restarted.OwnWithdrawal() == nil {
			t.Error("a restart forgets the withdrawal")
		}

		ca, err := trust.OpenAuthority(filepath.Dir(files.CA), "example", time.Now())
		must(t, err)
		must(t, ca.Issue(f.Identity.Name, nil, files.Cert, files.Key, time.Now()))
		restarted, err = trust.Open(files, folder)
		must(t, errors.Join(err, restarted.OwnWithdrawal()))
	})
}

// An etcd that knows nothing of withdrawals shows the record to everybody.
func TestFollowerFindsItsOwnWithdrawalInTheRecord(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, store, _ := follow(t)
		must(t, Add(t.Context(), store, withdrawalOf("paris-1")))
		time.Sleep(time.Minute)
		if f.State().Withdrawn == "" {
			t.Error("the node has not noticed its withdrawal in the record")
		}
	})
}
