package deliver

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/outbound/local"
)

func files(t testing.TB, dir string) []string {
	t.Helper()
	list, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		t.Fatal(err)
	}
	var names []string
	for _, e := range list {
		names = append(names, e.Name())
	}
	return names
}

// folders name maildirs by a rule.
type folders func(*mail.Target) string

func (f folders) Find(t *mail.Target) (string, error) { return f(t), nil }
func (f folders) Take(t *mail.Target) (string, error) { return f(t), nil }

// Many deliveries at once into few mailboxes lose and mix nothing.
func TestMaildirConcurrency(t *testing.T) {
	root := t.TempDir()
	a := New(Options{Local: local.New(local.Options{Hostname: "me.example", MaildirRoot: root, Mailboxes: folders(func(t *mail.Target) string { return t.Address.Domain })})})
	const workers, each = 8, 40
	var wg sync.WaitGroup
	for w := range workers {
		wg.Go(func() {
			var list []*mail.Transaction
			for i := range each {
				m := message(fmt.Sprintf("Subject: %d-%d\r\n\r\n", w, i), fmt.Sprintf("u@box%d.example", i%3))
				m.Envelope.ID = mail.NewID(time.UnixMilli(1), [10]byte{byte(w), byte(i)})
				list = append(list, m)
			}
			feed := newFeed(t, list...)
			if err := a.Serve(t.Context(), mail.Hop{Kind: mail.HopLocal}, feed); err != nil {
				t.Error(err)
			}
			feed.expectTLS(len(feed.got), mail.NoNetwork)
		})
	}
	wg.Wait()
	seen := map[string]bool{}
	for i := range 3 {
		dir := filepath.Join(root, fmt.Sprintf("box%d.example", i), "new")
		for _, name := range files(t, dir) {
			b, err := os.ReadFile(filepath.Join(dir, name))
			if err != nil {
				t.Fatal(err)
			}
			seen[string(b)] = true
		}
	}
	if len(seen) != workers*each {
		t.Errorf("%d different messages, want %d", len(seen), workers*each)
	}
}

func TestHopsThatCannotBeServed(t *testing.T) {
	a := New(Options{Hostname: "me.example"})
	feed := newFeed(t, many(1)...)
	e := connectError(t, a.Serve(t.Context(), mail.Hop{Kind: mail.HopFail, Status: mail.StatusNoRoute, Reason: "no connector"}, feed))
	if e.Temporary || e.Outcome.Status != mail.StatusNoRoute || e.Outcome.Result != mail.Failed {
		t.Errorf("%+v", e)
	}
	for _, kind := range []mail.HopKind{mail.HopUnreachable, mail.HopMX, mail.HopSmartHost, mail.HopNode} {
		if e := connectError(t, a.Serve(t.Context(), mail.Hop{Kind: kind, Domain: "x.example"}, feed)); !e.Temporary || e.Outcome.Status.IsZero() {
			t.Errorf("%v: %+v", kind, e)
		}
	}
	if len(feed.out) != 0 {
		t.Error("a transaction was taken")
	}
}

// What hosts and mailbox stores say is handed on, whatever the code.
func TestCodesPassThrough(t *testing.T) {
	for _, code := range []string{"5.1.4", "5.2.1", "5.2.2", "5.3.3", "5.5.2", "5.0.0"} {
		for _, lmtp := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s/lmtp=%v", code, lmtp), func(t *testing.T) {
				answer := "552 " + code + " no"
				if code == "5.0.0" {
					answer = "554 no" // a host without codes
				}
				f := &fake{lmtp: lmtp, script: func(verb, _ string) string { return map[string]string{"DOT": answer}[verb] }}
				hop := smartHost()
				if lmtp {
					hop.Kind = mail.HopLMTP
				}
				feed := newFeed(t, message(body, "u@x.example"))
				if err := serve(t, hop, feed, f.serve); err != nil {
					t.Fatal(err)
				}
				feed.expect(map[string]string{"u@x.example": "failed " + code})
			})
		}
	}
}

// BenchmarkMaildir stores 10 KiB messages in one mailbox; the disk decides.
func BenchmarkMaildir(b *testing.B) {
	text := "Subject: x\r\n\r\n" + strings.Repeat("0123456789abcdef\r\n", 570)
	a := New(Options{Local: local.New(local.Options{Hostname: "me.example", MaildirRoot: b.TempDir()})})
	feed := &endless{t: message(text, "u@x.example"), left: b.N, unique: true}
	b.ResetTimer()
	if err := a.Serve(b.Context(), mail.Hop{Kind: mail.HopLocal}, feed); err != nil {
		b.Fatal(err)
	}
	b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "msg/s")
	if feed.bad > 0 {
		b.Errorf("%d not delivered", feed.bad)
	}
}
