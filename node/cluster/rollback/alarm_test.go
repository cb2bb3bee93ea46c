package rollback

import (
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"

	"github.com/postroad/postroad/store/spool"
)

// emptySpool has no mail, and passes on the key of each note that is written.
type emptySpool struct{ written chan string }

func (emptySpool) Healed() time.Time                                     { return time.Time{} }
func (emptySpool) Identity() (own [16]byte, accepted [][16]byte)         { return own, nil }
func (emptySpool) Ledger() (none spool.Ledger)                           { return none }
func (emptySpool) ScanNotes(string, string, func(spool.Note) bool) error { return nil }

func (s emptySpool) SetNotes(notes ...spool.Note) error {
	for _, n := range notes {
		s.written <- n.Key
	}
	return nil
}

// A keeper gives its proof only once, so a crash before the next checkpoint would end the alarm.
func TestAKeepersProofIsStoredAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := emptySpool{make(chan string, 10)}
		d := Open(s, zap.NewNop())
		go func() { _ = d.Run(t.Context()) }()
		synctest.Wait()
		d.TakenOver("b", 20, true)
		synctest.Wait()
		if len(s.written) != 1 || <-s.written != noteLoss {
			t.Error("the loss waits for the next checkpoint")
		}
	})
}
