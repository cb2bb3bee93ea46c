package secondcopy

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	secondcopyv1 "github.com/postroad/postroad/proto/postroad/secondcopy/v1"
	"github.com/postroad/postroad/store/directory"
)

func (h *host) giveFailed(_ context.Context, take TakeFailed) (given int, err error) {
	for record, content := range h.failed.Range {
		text := content.(string)
		if err := take([]byte(record.(string)), time.Now(), int64(len(text)), strings.NewReader(text)); err != nil {
			return given, err
		}
		h.failed.Delete(record)
		given++
	}
	return given, nil
}

func (h *host) takeFailed(record []byte, _ time.Time, _ int64, content io.Reader) error {
	if h.full.Load() {
		return errors.New("there is no room")
	}
	text, err := io.ReadAll(content)
	if err == nil {
		h.failed.Store(string(record), string(text))
	}
	return err
}

func TestFailedMailGoesToAnHeirThatTakesIt(t *testing.T) {
	simulate(t, off, func(t *testing.T, c *cluster) {
		content := strings.Repeat("0123456789", pieceSize/4)
		isOnlyOn := func(want *host) {
			t.Helper()
			sleep(10 * time.Second)
			for _, h := range c.hosts {
				if got, _ := h.failed.Load("scan"); (got == content) != (h == want) {
					t.Fatalf("the failed message should be on %s alone; on %s: %v", want.name, h.name, got != nil)
				}
			}
		}
		c.b.service = secondcopyv1.UnimplementedSecondCopyServiceServer{}
		start(c.a, c.b, c.c)
		c.a.failed.Store("scan", content)
		drainFor("maintenance", c.a)
		c.configure(off)
		isOnlyOn(c.a)

		c.c.full.Store(true)
		drainFor(directory.ReasonLeaving, c.a)
		c.configure(off)
		isOnlyOn(c.a)
		if n := c.logs.FilterMessage("failed_mail_not_handed_over").Len(); n != 2 {
			t.Errorf("the log has %d refusals, want one for each heir", n)
		}

		c.c.full.Store(false)
		isOnlyOn(c.c)
	})
}
