package bench

import (
	"bufio"
	"crypto/tls"
	"encoding/base64"
	"fmt"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// Load is what the clients send.
type Load struct {
	Target   string // relay's "host:port"
	Messages int
	Size     int // octets
	Sessions int // client connections at a time
	PerConn  int // messages for each connection
	To       string
	Rate     float64 // messages per second, in even steps; 0: as fast as they are taken
	// With TLS each connection begins with STARTTLS, and with AUTH PLAIN if there is a User.
	TLS            *tls.Config
	User, Password string
	// Accepted, if it has room for all messages, gets the time of each one's 250.
	Accepted []time.Time
	// Client is the address that the connections come from; nil: any.
	Client net.Addr
	// Background messages have no number, so the sink does not wait for them.
	Background bool
	// Mix replaces Size. Its messages are sent in turn, each with a Message-ID of its own.
	Mix []string
}

// idHeader carries the message's number to the sink.
const idHeader = "X-Bench-Number: "

// Send hands all messages in and returns each one's time from MAIL, or with a
// Rate from when MAIL was due, to the reply to its end. The relay must take every
// one of them.
func (l Load) Send() ([]time.Duration, error) {
	body := content(l.Size)
	began := time.Now()
	var next atomic.Int64
	var mu sync.Mutex
	var took []time.Duration
	var firstErr error
	var wg sync.WaitGroup
	for range l.Sessions {
		wg.Go(func() {
			// A client takes its first number before it connects, so that no handshake is made in vain.
			for n := next.Add(1) - 1; n < int64(l.Messages); n = next.Add(1) - 1 {
				mine, err := l.session(body, began, n, &next)
				mu.Lock()
				took = append(took, mine...)
				if firstErr == nil {
					firstErr = err
				}
				mu.Unlock()
				if err != nil {
					return
				}
			}
		})
	}
	wg.Wait()
	return took, firstErr
}

func (l Load) session(body string, began time.Time, n int64, next *atomic.Int64) ([]time.Duration, error) {
	conn, err := (&net.Dialer{LocalAddr: l.Client}).Dial("tcp", l.Target)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(5 * time.Minute)) // a relay that hangs fails its row, and not the whole run
	r := bufio.NewReader(conn)
	w := bufio.NewWriterSize(conn, 64<<10)
	if err := expect(r, "220"); err != nil {
		return nil, err
	}
	say := func(command, code string) {
		if err == nil {
			fmt.Fprint(w, command, "\r\n")
			w.Flush()
			err = expect(r, code)
		}
	}
	say("EHLO client.bench.test", "250")
	if l.TLS != nil {
		say("STARTTLS", "220")
		secure := tls.Client(conn, l.TLS)
		r.Reset(secure)
		w.Reset(secure)
		say("EHLO client.bench.test", "250")
	}
	if l.User != "" {
		say("AUTH PLAIN "+base64.StdEncoding.EncodeToString([]byte("\x00"+l.User+"\x00"+l.Password)), "235")
	}
	if err != nil {
		return nil, err
	}
	var took []time.Duration
	for i := range l.PerConn {
		if i > 0 {
			n = next.Add(1) - 1
		}
		if n >= int64(l.Messages) {
			break
		}
		start := time.Now()
		if l.Rate > 0 {
			start = began.Add(time.Duration(float64(n) / l.Rate * float64(time.Second)))
			time.Sleep(time.Until(start))
		}
		fmt.Fprintf(w, "MAIL FROM:<sender@bench.test>\r\nRCPT TO:<%s>\r\nDATA\r\n", l.To)
		w.Flush()
		for _, code := range []string{"250", "250", "354"} {
			if err := expect(r, code); err != nil {
				return took, err
			}
		}
		if !l.Background {
			fmt.Fprintf(w, "%s%d\r\n", idHeader, n)
		}
		if len(l.Mix) > 0 {
			fmt.Fprintf(w, "Message-ID: <%d.%d@bench.test>\r\n", began.UnixNano(), n)
			body = l.Mix[int(n)%len(l.Mix)]
		}
		w.WriteString(body)
		w.WriteString(".\r\n")
		w.Flush()
		if err := expect(r, "250"); err != nil {
			return took, err
		}
		took = append(took, time.Since(start))
		if int(n) < len(l.Accepted) {
			l.Accepted[n] = time.Now()
		}
	}
	// A client that left without the reply could run into the relay's limit on connections from one address.
	say("QUIT", "221")
	return took, err
}

// expect reads one reply, of several lines perhaps.
func expect(r *bufio.Reader, code string) error {
	for {
		line, err := r.ReadString('\n')
		if err != nil {
			return fmt.Errorf("waiting for %s: %w", code, err)
		}
		if len(line) > 3 && line[3] == '-' {
			continue
		}
		if !strings.HasPrefix(line, code) {
			return fmt.Errorf("expected %s, the relay said %q", code, line)
		}
		return nil
	}
}

const commonFields = "From: <sender@bench.test>\r\nTo: <someone@sink.test>\r\nSubject: bench\r\nDate: Sun, 22 Nov 2026 12:00:00 +0000\r\n"

func content(size int) string {
	var b strings.Builder
	b.WriteString(commonFields + "\r\n")
	for i := 0; b.Len() < size; i++ {
		fmt.Fprintf(&b, "%06d A stagecoach carries mail on the post road, change of horses included.\r\n", i)
	}
	return b.String()
}

// expectAll reads n replies, each of which must have the code.
func expectAll(r *bufio.Reader, code string, n int) error {
	for range n {
		if err := expect(r, code); err != nil {
			return err
		}
	}
	return nil
}
