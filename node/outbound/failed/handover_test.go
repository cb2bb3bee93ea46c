package failed

import (
	"io"
	"os"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/postroad/postroad/node/mail"
)

func TestHandoverKeepsContentRecipientsAndAge(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		leaver := newRig(t)
		heir := newRig(t)
		failed := time.Now()
		leaver.keep(1, "scan", "a")
		leaver.keep(2, "invoice", "b")
		time.Sleep(time.Hour)

		// The answer to the first attempt is lost.
		given, err := leaver.HandOver(t.Context(), func(record []byte, at time.Time, size int64, content io.Reader) error {
			if err := heir.Inherit(record, at, size, content); err != nil {
				t.Error(err)
			}
			return io.ErrClosedPipe
		})
		if given != 0 || err == nil {
			t.Fatalf("%d messages were given without an answer, and the error is %v", given, err)
		}
		leaver.has(1, 2)

		if given, err = leaver.HandOver(t.Context(), heir.Inherit); given != 2 || err != nil {
			t.Fatalf("%d messages were given: %v", given, err)
		}
		leaver.has()
		heir.has(1, 2)
		m, err := heir.Load(mail.ID{1})
		if err != nil {
			t.Fatal(err)
		}
		content, _ := os.ReadFile(m.path)
		if string(content) != "scan" || !slices.Equal(m.Recipients(), []string{"a@far.test"}) {
			t.Errorf("the heir has %q for %v", content, m.Recipients())
		}
		if !m.Failed.Equal(failed) || m.Outcomes[0].Text != "no a" {
			t.Errorf("the message has failed at %v with %q", m.Failed, m.Outcomes[0].Text)
		}
	})
}

func TestMailThatCannotBeHandedOverStays(t *testing.T) {
	leaver := newRig(t)
	heir := newRig(t)
	heir.keep(9, "own", "z")
	for n := range byte(3) {
		leaver.keep(n+1, "scan", "a")
	}
	if err := os.WriteFile(leaver.path(mail.ID{1}, recordSuffix), []byte("{"), 0o600); err != nil {
		t.Fatal(err)
	}
	cut := func(record []byte, at time.Time, size int64, content io.Reader) error {
		return heir.Inherit(record, at, size, io.LimitReader(content, size-1))
	}
	if _, err := leaver.HandOver(t.Context(), cut); err == nil {
		t.Error("the heir has taken a message whose end is missing")
	}
	heir.has(9)

	heir.limits.Bytes = 2 * leastCharge
	if given, err := leaver.HandOver(t.Context(), heir.Inherit); given != 1 || err == nil {
		t.Errorf("%d messages were given to an heir with room for one: %v", given, err)
	}
	leaver.has(1, 3)
	heir.has(2, 9)
}

func TestASmallDiskInheritsAsMuchAsItKeeps(t *testing.T) {
	leaver, heir := newRig(t), newRig(t)
	heir.limits.Spare, heir.limits.Floor = -1<<30, leastCharge
	leaver.keep(1, "scan", "a")
	leaver.keep(2, "scan", "b")
	if given, err := leaver.HandOver(t.Context(), heir.Inherit); given != 1 || err == nil {
		t.Errorf("%d messages were given to an heir with room for one: %v", given, err)
	}
}
