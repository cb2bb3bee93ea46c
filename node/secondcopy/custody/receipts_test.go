package custody

import (
	"testing"

	"github.com/postroad/postroad/node/mail"
)

func TestReceipts(t *testing.T) {
	r := NewOwner().Receipts(first)
	r.Sent(1, []mail.ID{nth(1)})
	r.Sent(3, []mail.ID{nth(2)})
	r.Answered()
	for stream := range 2 {
		r.Connected()
		if r.NeverSent(nth(1), 1) || r.NeverSent(nth(2), 3) {
			t.Errorf("stream %d: what was sent is disowned", stream)
		}
		if !r.NeverSent(nth(3), 2) || !r.NeverSent(nth(4), 4) {
			t.Errorf("stream %d: what was never sent is taken for finished", stream)
		}
		r.Sent(9, nil)
		r.Answered()
		if len(r.unconfirmed) > 0 {
			t.Errorf("stream %d: %v is left", stream, r.unconfirmed)
		}
	}
	if r.NeverSent(nth(3), 9) {
		t.Error("a copy stays disowned after an update")
	}
}
