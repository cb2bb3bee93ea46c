package submit_test

import (
	"bytes"
	"crypto/sha256"
	"strings"
	"testing"

	"github.com/postroad/postroad/node/inbound/submit"
)

func TestFieldsAboveReceived(t *testing.T) {
	d := newDesk(t)
	for above, want := range []string{"", "A: 1\r\n 2\r\n", "A: 1\r\n 2\r\nB: 3\r\n", "A: 1\r\n 2\r\nB: 3\r\n"} {
		s := submission()
		s.Above = above
		if err := submit.New(submit.Config{Store: d.spool}).Submit(s, strings.NewReader("A: 1\r\n 2\r\nB: 3\r\n\r\ntext\r\n")); err != nil {
			t.Fatal(err)
		}
		if got := d.body(t, s.Envelope.ID); !strings.HasPrefix(got, want+"Received: ") {
			t.Errorf("with %d above:\n%s", above, got)
		}
	}
}

func TestBodyIsHashedOnlyForSigning(t *testing.T) {
	d := newDesk(t)
	sum := sha256.Sum256([]byte("a text\r\n"))
	for _, c := range []struct {
		signs, trusted bool
		message        string
		want           []byte
	}{
		{true, true, "A: 1\r\n\r\na  text \r\n\r\n", sum[:]},
		{true, false, "A: 1\r\n\r\na text\r\n", nil},
		{false, true, "A: 1\r\n\r\na text\r\n", nil},
		{true, true, "A: 1\r\na text\r\n", nil},
	} {
		s := submission()
		s.Envelope.Trusted = c.trusted
		s.Envelope.BodyHash = []byte("of an earlier body")
		err := submit.New(submit.Config{Store: d.spool, Signs: func() bool { return c.signs }}).Submit(s, strings.NewReader(c.message))
		if err != nil || !bytes.Equal(s.Envelope.BodyHash, c.want) {
			t.Errorf("%+v: %x, %v", c, s.Envelope.BodyHash, err)
		}
	}
}
