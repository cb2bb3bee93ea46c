package queue

import (
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/codec"
	"github.com/postroad/postroad/store/spool"
)

// slowlyLoaded is a store with one message in two queues. Its first read fails.
type slowlyLoaded struct {
	Store
	reads atomic.Int32
}

func (s *slowlyLoaded) Load(id spool.ID) (spool.Stored, error) {
	time.Sleep(time.Second)
	if s.reads.Add(1) == 1 {
		return spool.Stored{}, spool.ErrUnreadable
	}
	to := mail.Address{Local: "all", Domain: "example.com"}
	return spool.Stored{
		Envelope: codec.EncodeEnvelope(&mail.Envelope{ID: mail.ID(id), Recipients: []mail.Recipient{{Address: to}}}),
		Plan:     codec.EncodePlan([]mail.Target{{Address: to}, {Address: to}}),
		Entries:  make([]spool.Entry, 2),
	}, nil
}

func TestConnectionsShareOneReadOfAMessage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := &slowlyLoaded{}
		se := &settler{c: &Config{Store: store}, cache: newCache(10)}
		var connections sync.WaitGroup
		var failures atomic.Int32
		for range 100 {
			connections.Go(func() {
				if _, err := se.load(mail.ID{1}); err != nil {
					failures.Add(1)
				}
			})
		}
		connections.Wait()
		if store.reads.Load() != 2 || failures.Load() != 1 {
			t.Errorf("%d reads and %d failures, want 2 and 1", store.reads.Load(), failures.Load())
		}
	})
}
