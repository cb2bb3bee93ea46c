package vserver

import (
	"bytes"
	"io"
	"testing"
	"testing/iotest"

	"github.com/postroad/postroad/node/mail"
)

// narrowWay foresees that no recipient can get a message of over a size.
type narrowWay struct {
	Precheck
	limit int64
}

func (w narrowWay) Oversize(_ mail.Address, size int64) *mail.Outcome {
	if size <= w.limit {
		return nil
	}
	return new(mail.Fail(mail.StatusTooLarge, "too large"))
}

func TestOversizeIsRefusedHoweverTheContentIsTaken(t *testing.T) {
	const limit = 2 * mail.SizeAlwaysTaken
	for name, take := range map[string]func(io.Reader) (int64, error){
		"read":   func(r io.Reader) (int64, error) { return io.Copy(io.Discard, iotest.HalfReader(r)) },
		"copied": func(r io.Reader) (int64, error) { return io.Copy(io.Discard, r) },
		"header read, body copied": func(r io.Reader) (int64, error) {
			header, _ := io.CopyN(io.Discard, r, 100)
			body, err := io.Copy(io.Discard, r)
			return header + body, err
		},
	} {
		for size, refused := range map[int64]bool{limit: false, limit + 1: true} {
			g := oversizeGuard{recipients: make([]mail.Address, 1)}
			n, err := take(g.wrap(bytes.NewReader(make([]byte, size)), narrowWay{limit: limit}))
			if n != size || (err != nil) != refused {
				t.Errorf("%s: took %d of %d bytes with error %v, want refused: %v", name, n, size, err, refused)
			}
		}
	}
}

// A copy through a buffer costs each relayed message 32 KiB, twice as much as all else that it allocates.
func TestTheGuardNeedsNoBuffer(t *testing.T) {
	var (
		g       oversizeGuard
		content bytes.Reader
		way     Precheck  = narrowWay{}
		spool   io.Writer = struct{ io.Writer }{io.Discard}
	)
	message := []byte("Subject: small\r\n\r\n")
	if n := testing.AllocsPerRun(10, func() {
		content.Reset(message)
		io.Copy(spool, g.wrap(&content, way))
	}); n != 0 {
		t.Errorf("%v allocations for each message", n)
	}
}
