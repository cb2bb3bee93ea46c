package checkpoint

import (
	"bytes"
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"os"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"github.com/postroad/postroad/node/mail"
)

// connection is a Sender.
type connection struct {
	ctx   context.Context
	abort context.CancelFunc
}

func connect() *connection {
	ctx, cancel := context.WithCancel(context.Background())
	return &connection{ctx, cancel}
}

func (c *connection) Context() context.Context { return c.ctx }
func (c *connection) Abort()                   { c.abort() }

func newStore(t *testing.T) *Store {
	s := NewStore(t.TempDir(), func(mail.GUID) {})
	t.Cleanup(s.DropParts)
	return s
}

func to(names ...string) (list []mail.Recipient) {
	for _, name := range names {
		list = append(list, mail.Recipient{Address: mail.Address{Local: name, Domain: "x.test"}})
	}
	return list
}

// A recipient is left out exactly if a transfer with the same node and ID has stored the message for it.
func TestOnlyStoredRecipientsAreKnownAgain(t *testing.T) {
	rapid.Check(t, func(r *rapid.T) {
		s, stored := NewStore("", nil), map[string]bool{}
		for range 30 {
			node, id := mail.GUID{rapid.ByteMax(1).Draw(r, "node")}, rapid.SampledFrom([]string{"a", "ab"}).Draw(r, "id")
			all := to(rapid.SliceOfN(rapid.SampledFrom([]string{"c", "bc", "d"}), 1, 3).Draw(r, "to")...)
			all[0].Notify = rapid.SampledFrom([]mail.Notify{0, mail.NotifyNever}).Draw(r, "notify")
			name := func(one mail.Recipient) string { return fmt.Sprintln(node, id, one.Address, one.Notify == 0) }
			want := slices.DeleteFunc(slices.Clone(all), func(one mail.Recipient) bool { return stored[name(one)] })
			transfer := s.Begin(node, id, all, connect())
			if got := transfer.Missing(all); !slices.Equal(got, want) {
				r.Fatalf("missing %v, want %v", got, want)
			}
			if rapid.Bool().Draw(r, "refused") {
				transfer.End()
				continue
			}
			transfer.Stored(mail.ID{1})
			for _, one := range all {
				stored[name(one)] = true
			}
		}
		if len(s.open) > 0 {
			r.Fatalf("%d transfers stay open", len(s.open))
		}
	})
}

func TestATransferGoesOnAfterAnyBreaks(t *testing.T) {
	s, n := newStore(t), 0
	rapid.Check(t, func(r *rapid.T) {
		content := rapid.SliceOfN(rapid.Byte(), 1, 300).Draw(r, "content")
		digest, size := sha256.Sum256(content), int64(len(content))
		n++
		for have := int64(0); ; {
			transfer := s.Begin(mail.GUID{}, fmt.Sprint(n), to("a"), connect())
			if offset := transfer.Keep(size); offset != have {
				r.Fatalf("%d octets are offered, want %d", offset, have)
			}
			from, got := rapid.Int64Range(0, have).Draw(r, "from"), []byte(nil)
			if from > 0 {
				kept, err := transfer.Resume(from, digest[:])
				if err != nil {
					r.Fatal(err)
				}
				got, _ = io.ReadAll(kept)
			}
			have = min(rapid.Int64Range(from+1, 2*size).Draw(r, "break"), size)
			transfer.Add(content[from:have])
			if have < size {
				transfer.End()
				continue
			}
			if !bytes.Equal(append(got, content[from:]...), content) || !transfer.Whole() {
				r.Fatal("the content has changed")
			}
			transfer.Stored(mail.ID{1})
			break
		}
		if s.parts.count != 0 || s.parts.octets != 0 {
			r.Fatalf("%+v is left", s.parts)
		}
	})
	if files, _ := os.ReadDir(s.parts.folder); len(files) > 0 {
		t.Errorf("files are left: %v", files)
	}
}

// breakOff leaves three octets of a transfer.
func breakOff(s *Store, id string, size int64) (offset int64) {
	transfer := s.Begin(mail.GUID{}, id, to("a"), connect())
	offset = transfer.Keep(size)
	transfer.Add([]byte("old"))
	transfer.End()
	return offset
}

func TestPartsThatDoNotFitAreDropped(t *testing.T) {
	s := newStore(t)
	breakOff(s, "a", 6)
	transfer, digest := s.Begin(mail.GUID{}, "a", to("a"), connect()), sha256.Sum256([]byte("newend"))
	transfer.Keep(6)
	if _, err := transfer.Resume(4, digest[:]); err == nil {
		t.Error("it goes on behind its part")
	}
	kept, _ := transfer.Resume(3, digest[:])
	_, _ = io.Copy(io.Discard, kept)
	transfer.Add([]byte("end"))
	if transfer.Whole() {
		t.Error("other octets count as whole")
	}
	transfer.End()
	if offset := breakOff(s, "a", 6); offset != 0 {
		t.Errorf("the next attempt begins at %d", offset)
	}
}

// Bound on the parts of broken transfers from other nodes: 256 parts, for messages of 1 GiB together.
func TestPartsAreBounded(t *testing.T) {
	for name, push := range map[string]func(*Store){
		"time": func(*Store) { time.Sleep(keptFor + time.Second) },
		"size": func(s *Store) { breakOff(s, "large", maxOctets) },
		"number": func(s *Store) {
			for i := range maxParts {
				breakOff(s, fmt.Sprint(i), 10)
			}
		},
		"a full disk": (*Store).DropParts,
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newStore(t)
				breakOff(s, "a", 10)
				if breakOff(s, "a", 10) != 3 {
					t.Fatal("the part was not kept")
				}
				push(s)
				if breakOff(s, "a", 10) != 0 || s.parts.count > maxParts || s.parts.octets > maxOctets {
					t.Errorf("%d parts with %d octets are kept, and the oldest is among them", s.parts.count, s.parts.octets)
				}
			})
		})
	}
}

func TestTheMemoryIsBounded(t *testing.T) {
	s := NewStore("", nil)
	for i := range 2*keptRecipients + 1 {
		s.remember(key{byte(i), byte(i >> 8), byte(i >> 16)}, mail.ID{1})
	}
	if n := len(s.recent) + len(s.older); n != keptRecipients+1 {
		t.Errorf("%d recipients are remembered", n)
	}
}

func TestANewConnectionWaitsForTheOldOne(t *testing.T) {
	for name, c := range map[string]struct {
		end     func(*Transfer)
		missing int
	}{
		"it has stored the message": {func(old *Transfer) { old.Stored(mail.ID{7}) }, 0},
		"it has not":                {(*Transfer).End, 1},
		"it hangs":                  {func(*Transfer) {}, 1},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s, first, second := newStore(t), connect(), connect()
				old := s.Begin(mail.GUID{}, "a", to("a"), first)
				go func() {
					<-first.ctx.Done()
					time.Sleep(30 * time.Second) // as for a second copy
					c.end(old)
				}()
				if got := s.Begin(mail.GUID{}, "a", to("a"), second).Missing(to("a")); len(got) != c.missing {
					t.Errorf("missing: %v", got)
				}
				s.Begin(mail.GUID{}, "a", to("a"), first)
				if second.ctx.Err() != nil {
					t.Error("the old connection has ended the new one")
				}
			})
		})
	}
}
