package submit_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/postroad/postroad/node/inbound/submit"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/store/spool"
)

func TestBatchIsAcceptedWholeOrNotAtAll(t *testing.T) {
	for name, c := range map[string]struct {
		full, discard bool
		want          int
	}{"committed": {want: 3}, "no room": {full: true}, "discarded": {discard: true}} {
		t.Run(name, func(t *testing.T) {
			d := newDesk(t)
			announced := 0
			config := submit.Config{Store: d.spool, Next: func(*mail.Envelope) { announced++ }}
			if c.full {
				config.Store = full{d.spool}
			}
			b := submit.New(config).NewBatch()
			stored := func() int {
				ids, err := d.spool.Submitted(spool.ID{}, 10)
				if err != nil {
					t.Fatal(err)
				}
				return len(ids)
			}
			for range 3 {
				if held, err := b.Add(submission(), strings.NewReader("Subject: x\r\n\r\n")); !held || err != nil {
					t.Fatal(held, err)
				}
			}
			if stored()+announced != 0 {
				t.Error("messages were accepted before the commit")
			}
			if c.discard {
				b.Discard()
			}
			if err := b.Commit(); errors.Is(err, spool.ErrFull) != c.full {
				t.Errorf("commit: %v", err)
			}
			if stored() != c.want || announced != c.want {
				t.Errorf("%d stored and %d announced, want %d", stored(), announced, c.want)
			}
		})
	}
}
