package deliver

import (
	"bufio"
	"io"
	"net"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/postroad/postroad/node/mail"
)

type reports struct {
	mu   sync.Mutex
	list []mail.TransferProgress
}

func (r *reports) Stalled(string) {}

func (r *reports) Progressed(p mail.TransferProgress) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.list = append(r.list, p)
	return false
}

// thinLine reads 100,000 octets in a second.
type thinLine struct{ net.Conn }

func (l thinLine) Read(b []byte) (int, error) {
	n, err := l.Conn.Read(b[:min(len(b), 4096)])
	time.Sleep(time.Duration(n) * 10 * time.Microsecond)
	return n, err
}

func TestATransferTellsWhereItsTimeGoes(t *testing.T) {
	for ext, depth := range map[string]int{"nothing": 1, "pipelining": 2, "pipelining+chunking": 1} {
		t.Run(ext, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := &fake{ext: combinations[ext], script: func(verb, _ string) string {
					switch verb {
					case "EHLO":
						time.Sleep(80 * time.Millisecond)
					case "DOT", "BDAT":
						time.Sleep(3 * time.Second)
					}
					return ""
				}}
				m := message(strings.Repeat(strings.Repeat("x", 98)+"\r\n", 10_000), "u@x.example")
				seen := &reports{}
				m.Watcher, m.Transfer = seen, &mail.Transfer{}
				if err := serve(t, smartHost(), newFeed(t, m), func(n int, c net.Conn) { f.serve(n, thinLine{c}) }); err != nil {
					t.Fatal(err)
				}
				got := m.Transfer
				sending, reply := got.Sent.Sub(got.Began).Round(2*time.Second), got.Answered.Sub(got.Sent).Truncate(time.Second)
				if sending != 10*time.Second || reply != 3*time.Second || got.RoundTrip.Round(10*time.Millisecond) != 80*time.Millisecond || got.Depth != depth {
					t.Errorf("sending %v, reply %v, %+v", sending, reply, got)
				}
				seen.mu.Lock()
				defer seen.mu.Unlock()
				first, last := seen.list[0], seen.list[len(seen.list)-1]
				if first.Awaits != "" || first.Acked >= first.Size || last.Awaits != "the end of the message" || last.Acked != last.Size || last.Moved {
					t.Errorf("the first report is %+v, and the last %+v", first, last)
				}
			})
		})
	}
}

// Only a message whose end the host may have is not retried early.
func TestALostReplyToTheEndIsMarked(t *testing.T) {
	for at, want := range map[string]bool{"MAIL": false, "RCPT": false, "end": true} {
		f := &fake{ext: combinations["pipelining"], script: saying(at, "drop")}
		feed := newFeed(t, many(1)...)
		_ = serve(t, smartHost(), feed, f.serve)
		if o := feed.got["u0@x.example"]; o.Result != mail.Deferred || o.Unanswered != want {
			t.Errorf("after a drop at %s: %+v", at, o)
		}
	}
	// This host holds its replies back until it has read the chunk, as RFC 2920 allows.
	feed := newFeed(t, many(1)...)
	_ = serve(t, smartHost(), feed, func(_ int, c net.Conn) {
		in := bufio.NewReader(c)
		_, _ = io.WriteString(c, "220 quiet\r\n")
		_, _ = in.ReadString('\n')
		_, _ = io.WriteString(c, "250-quiet\r\n250-PIPELINING\r\n250 CHUNKING\r\n")
		for line, err := "", error(nil); err == nil && line != "end\r\n"; {
			line, err = in.ReadString('\n')
		}
	})
	if o := feed.got["u0@x.example"]; !o.Unanswered {
		t.Errorf("after a drop without any reply: %+v", o)
	}
}

// A host that has gone while its connection was idle must not be taken to have the next message, which could then go no other way.
func TestAnIdleConnectionAsksBeforeItSendsTheEnd(t *testing.T) {
	for idle, wantsEnd := range map[time.Duration]bool{0: true, 5 * time.Second: false} {
		synctest.Test(t, func(t *testing.T) {
			f := &fake{ext: combinations["pipelining+chunking"], script: func(verb, arg string) string {
				if verb == "RCPT" && strings.Contains(arg, "u1@") {
					return "hang"
				}
				return ""
			}}
			list := many(2)
			feed := newFeed(t, list[0])
			feed.idle = func() bool {
				time.Sleep(idle)
				feed.mu.Lock()
				defer feed.mu.Unlock()
				feed.todo, feed.idle = list[1:], nil
				return true
			}
			_ = serve(t, smartHost(), feed, f.serve, func(o *Options) {
				o.Settings = func(mail.Hop) Settings { return Settings{MayDetour: true} }
			})
			if first, second := feed.got["u0@x.example"], feed.got["u1@x.example"]; first.Result != mail.Delivered || second.Unanswered != wantsEnd {
				t.Errorf("after %v: %+v, and then %+v", idle, first, second)
			}
		})
	}
}
