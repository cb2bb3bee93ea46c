package rollback

import (
	"context"
	"slices"
	"testing"
	"time"

	"go.uber.org/zap"

	"github.com/postroad/postroad/store/spool"
)

// emptySpool has no mail, and remembers the key of each note that is written.
type emptySpool struct{ written []string }

func (*emptySpool) Healed() time.Time                                     { return time.Time{} }
func (*emptySpool) Identity() (own [16]byte, accepted [][16]byte)         { return own, nil }
func (*emptySpool) Ledger() (none spool.Ledger)                           { return none }
func (*emptySpool) ScanNotes(string, string, func(spool.Note) bool) error { return nil }

func (s *emptySpool) SetNotes(notes ...spool.Note) error {
	for _, n := range notes {
		s.written = append(s.written, n.Key)
	}
	return nil
}

func (s *emptySpool) SetNotesLazily(_ context.Context, notes ...spool.Note) error {
	return s.SetNotes(notes...)
}

// A keeper forgets its proof once it is answered, so a crash before the next checkpoint would end the alarm.
func TestAKeepersProofIsStoredBeforeItIsAnswered(t *testing.T) {
	s := &emptySpool{}
	d := Open(s, zap.NewNop())
	d.TakenOver("b", 2, false)
	if len(s.written) > 0 {
		t.Errorf("a takeover that proves nothing has written %q", s.written)
	}
	d.TakenOver("b", 20, true)
	if !slices.Equal(s.written, []string{noteLoss}) {
		t.Errorf("the proof has written %q, want the loss", s.written)
	}
}
