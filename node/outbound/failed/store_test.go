package failed

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"

	"github.com/postroad/postroad/node/mail"
)

type text string

func (c text) Open() (io.ReadCloser, error) { return io.NopCloser(strings.NewReader(string(c))), nil }
func (c text) Size() int64                  { return int64(len(c)) }

type rig struct {
	*Store
	t      *testing.T
	limits Limits
}

func newRig(t *testing.T) *rig {
	r := &rig{t: t, limits: Limits{MaxAge: 24 * time.Hour, Bytes: 1 << 30, Spare: 1 << 30}}
	r.open(filepath.Join(t.TempDir(), "failed"))
	return r
}

func (r *rig) open(folder string) {
	r.Store = New(folder, func() Limits { return r.limits }, zap.NewNop())
}

func (r *rig) keep(n byte, content text, to string) {
	r.t.Helper()
	a := mail.Address{Local: to, Domain: "far.test"}
	env := &mail.Envelope{ID: mail.ID{n}, Size: content.Size(), Recipients: []mail.Recipient{{Address: a}}}
	outcomes := []mail.Outcome{mail.Fail(mail.StatusUnknownUser, "no "+to)}
	kept, err := r.Keep(&Message{Envelope: env, Targets: []mail.Target{{Address: a}}, Outcomes: outcomes, BounceSuppressed: to == "suppressed"}, content)
	if _, missing := r.Load(env.ID); err != nil || kept != (missing == nil) {
		r.t.Fatalf("kept: %v, %v; reading it: %v", kept, err, missing)
	}
}

// has checks the index and the folder.
func (r *rig) has(want ...byte) {
	r.t.Helper()
	ids, err := r.IDs(mail.ID{})
	if err != nil {
		r.t.Fatal(err)
	}
	var got []byte
	for id := range ids {
		got = append(got, id[0])
	}
	if files, _ := os.ReadDir(r.folder); !slices.Equal(got, want) || len(files) != 2*len(want) {
		r.t.Errorf("the messages %v are kept in %d files, want %v", got, len(files), want)
	}
}

func TestClockThatJumpsDeletesNothingForADay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.limits.MaxAge = 7 * 24 * time.Hour
		r.keep(1, "scan", "a")
		r.now = func() time.Time { return time.Now().Add(40 * 24 * time.Hour) }
		r.trim(0)
		r.has(1)
		time.Sleep(clockPatience)
		r.trim(0)
		r.has()
	})
}

func TestRecipientsAddUpAndSurviveARestart(t *testing.T) {
	r := newRig(t)
	for _, to := range []string{"a", "b", "a"} {
		r.keep(1, "scan", to)
	}
	for _, leftover := range []string{".eml", ".json.new"} {
		if err := os.WriteFile(r.path(mail.ID{2}, leftover), nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	r.open(r.folder)
	r.has(1)
	refused := errors.New("the spool is full")
	if err := r.Take(mail.ID{1}, func(m *Message) ([]mail.Target, error) { return m.Targets, refused }); err != refused {
		t.Fatal(err)
	}
	for _, want := range [][]string{{"b@far.test", "a@far.test"}, {"a@far.test"}} {
		if err := r.Take(mail.ID{1}, func(m *Message) ([]mail.Target, error) {
			content, err := os.ReadFile(m.path)
			if !slices.Equal(m.Recipients(), want) || string(content) != "scan" || m.Outcomes[0].Explained() != "5.1.1 no "+want[0][:1] {
				t.Errorf("%q for %v (%v), want %v", content, m.Recipients(), m.Outcomes, want)
			}
			return m.Targets[:1], err
		}); err != nil {
			t.Fatal(err)
		}
	}
	r.has()
	if _, err := r.Load(mail.ID{1}); !errors.Is(err, fs.ErrNotExist) {
		t.Error(err)
	}
}

func TestAgeCountsFromTheFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.keep(2, "scan", "a")
		time.Sleep(12 * time.Hour)
		r.keep(1, "scan", "a")
		time.Sleep(12 * time.Hour)
		r.open(r.folder)
		go r.Run(t.Context())
		synctest.Wait()
		r.has(1)
	})
}

func TestDiskIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.limits.Bytes = 7 * leastCharge / 2
		for _, n := range []byte{9, 1, 2, 3} {
			r.keep(n, "scan", "a")
			time.Sleep(time.Second)
		}
		r.has(1, 2, 3)
		r.keep(4, text(strings.Repeat("x", 4*leastCharge)), "a") // what can never fit displaces nothing
		r.has(1, 2, 3)
		r.limits.Spare = -1
		r.trim(0)
		r.has(2, 3)
		if sum, _ := r.Summary(); sum.Lost.Messages != 3 || sum.Messages != 2 || sum.Latest != (mail.ID{3}) {
			t.Errorf("%+v", sum)
		}
	})
}

func TestIDsEndWhereTheyBegan(t *testing.T) {
	r := newRig(t)
	r.keep(1, "scan", "a")
	ids, _ := r.IDs(mail.ID{})
	for id := range ids {
		if id[0] > 1 {
			t.Fatal("a message came up that failed after the walk had begun")
		}
		r.keep(id[0]+1, "scan", "a")
	}
	r.has(1, 2)
}

// No limit counts content that has no record, so it must not stay.
func TestAFailedWriteLeavesNoContent(t *testing.T) {
	r := newRig(t)
	id := mail.ID{1}
	r.has()
	if err := os.MkdirAll(r.path(id, recordSuffix), 0o700); err != nil { // a folder is in the way of the record
		t.Fatal(err)
	}
	if _, err := r.Keep(&Message{Envelope: &mail.Envelope{ID: id}, Targets: []mail.Target{{}}, Outcomes: []mail.Outcome{{}}}, text("scan")); err == nil {
		t.Error("Keep reports no error")
	}
	if _, err := os.Stat(r.path(id, contentSuffix)); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the content stays: %v", err)
	}
}
