//go:build integration

package bench

import (
	"fmt"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/postroad/postroad/store/spool"
	"github.com/postroad/postroad/test/e2e/harness"
)

// The flushes that BenchmarkFlushes counts must be enough on a real file system.
func TestPowerCutUnderLoadLosesNoAcceptedMail(t *testing.T) {
	const most = 100_000
	sink, err := NewSink(most)
	harness.Must(t, err)
	defer sink.Close()
	r := postroadOnDisk(t, harness.NewDisk(t, 16<<30), sink.Address())
	harness.Eventually(t, 2*time.Minute, func() error { return SendOne(r.address, 1000, []string{"someone@sink.test"}) })
	accepted := make([]time.Time, most)
	ended := make(chan error, 1)
	go func() {
		_, err := Load{Target: r.address, Messages: most, Size: 4000, Sessions: 2, PerConn: 10, To: "someone@sink.test", Accepted: accepted}.Send()
		ended <- err
	}()
	harness.Eventually(t, time.Minute, func() error {
		if n := sink.Tally().Transactions; n < 100 {
			return fmt.Errorf("only %d messages have arrived", n)
		}
		return nil
	})
	r.disk.CutPower(r.pids()...)
	t.Log("the clients ended with:", <-ended)

	s, err := spool.Open(filepath.Join(r.disk.Dir, "var/lib/postroad/spool"), spool.Options{})
	harness.Must(t, err)
	defer s.Close()
	acknowledged := int64(1 + len(slices.DeleteFunc(accepted, time.Time.IsZero)))
	stored := s.Ledger()[spool.Accepted].Messages
	queued := s.Ledger().Queued().Messages
	arrived := int64(sink.Tally().Transactions)
	if stored < acknowledged || queued+arrived < acknowledged {
		t.Errorf("of %d acknowledged messages, the spool knows %d; %d are queued and %d have arrived", acknowledged, stored, queued, arrived)
	}
}
