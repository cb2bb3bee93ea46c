//go:build integration

package secondcopy

import (
	"context"
	"fmt"
	"io"
	"log"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/emersion/go-smtp"

	"github.com/postroad/postroad/test/e2e/harness"
)

// record is what clients and the next hop know, by recipient. No two messages share one.
type record struct {
	sink   string
	serial atomic.Int64
	slow   atomic.Bool // the sink is behind with its replies

	mu       sync.Mutex
	owed     map[string]string   // acknowledged, with what it must contain
	again    map[string]int      // how often it may come again
	arrivals map[string][]string // the texts
}

func newRecord(t *testing.T) *record {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	harness.Must(t, err)
	r := &record{sink: fmt.Sprintf("[127.0.0.1]:%d", l.Addr().(*net.TCPAddr).Port),
		owed: map[string]string{}, again: map[string]int{}, arrivals: map[string][]string{}}
	server := smtp.NewServer(smtp.BackendFunc(func(*smtp.Conn) (smtp.Session, error) { return &session{r: r}, nil }))
	server.ErrorLog = log.New(io.Discard, "", 0)
	go server.Serve(l)
	t.Cleanup(func() { server.Close() })
	return r
}

type session struct {
	r    *record
	to   []string
	size int64
}

func (s *session) Reset()      { s.to = nil }
func (*session) Logout() error { return nil }

func (s *session) Mail(_ string, o *smtp.MailOptions) error {
	s.size = o.Size
	return nil
}

func (s *session) Rcpt(to string, _ *smtp.RcptOptions) error {
	if strings.HasPrefix(to, "nobody@") {
		return &smtp.SMTPError{Code: 550, EnhancedCode: smtp.EnhancedCode{5, 1, 1}, Message: "unknown here"}
	}
	s.to = append(s.to, to)
	return nil
}

func (s *session) Data(r io.Reader) error {
	text, err := io.ReadAll(r)
	if err != nil {
		return err
	}
	if int64(len(text)) < s.size { // go-smtp takes a last chunk that is cut short for a whole one
		return io.ErrUnexpectedEOF
	}
	if s.r.slow.Load() {
		<-time.After(20 * time.Millisecond)
	}
	s.r.mu.Lock()
	defer s.r.mu.Unlock()
	for _, to := range s.to {
		s.r.arrivals[to] = append(s.r.arrivals[to], string(text))
	}
	return nil
}

func (r *record) owe(text string, to ...string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, to := range to {
		r.owed[to] = text
	}
}

func (r *record) mayRepeat(times int, to ...string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, to := range to {
		r.again[to] += times
	}
}

func (r *record) got(to string) []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.arrivals[to])
}

const sender = "sender@flow.test"

// submit hands a message to a. Nil is the 250, whatever becomes of the connection then.
func (s *site) submit(from, body string, to ...string) error {
	c, err := smtp.Dial(s.Node("a").SMTP)
	if err != nil {
		return err
	}
	defer c.Close()
	return c.SendMail(from, to, strings.NewReader(harness.Letter(from, to[0], to[0], body)))
}

// post submits a message that must arrive. Like any client it tries again after a refusal, which
// a keeper that is short of processor time causes; then it is another message.
func (s *site) post(body, domain string) (to string) {
	s.Helper()
	harness.Eventually(s.T, soon, func() (err error) {
		to, err = s.try(body, domain)
		return err
	})
	return to
}

func (s *site) try(body, domain string) (to string, err error) {
	to = fmt.Sprintf("m%d@%s", s.serial.Add(1), domain)
	body += "the end of " + to
	if err = s.submit(sender, body, to); err == nil {
		s.owe(body, to)
	}
	return to, err
}

// lines are a body of about that size in which no piece is like another.
func lines(size int) string {
	var b strings.Builder
	for b.Len() < size {
		fmt.Fprintf(&b, "at %070d\r\n", b.Len())
	}
	return b.String()
}

const batch = 20

func (s *site) send(domain string) (to []string) {
	s.Helper()
	for range batch {
		to = append(to, s.post(lines(1000), domain))
	}
	return to
}

// prime leaves a batch that waits, and one that was delivered and whose copies were seen to go.
// Neither may come twice.
func (s *site) prime() (waiting []string) {
	s.Helper()
	waiting = s.send("wait.test")
	s.send("flow.test")
	s.arrived("flow.test")
	s.holds(batch, batch)
	return waiting
}

// underLoad has an accident happen while clients send mail of both kinds. What flows meanwhile
// may come once more if a dies; what waits may not.
func (s *site) underLoad(deaths int, accident func()) {
	s.Helper()
	var clients sync.WaitGroup
	defer clients.Wait()
	ctx, stop := context.WithCancel(s.Context())
	defer stop()
	var acknowledged atomic.Int64
	for _, domain := range []string{"wait.test", "flow.test", "flow.test"} {
		clients.Go(func() {
			for n := 0; ctx.Err() == nil; n++ {
				to, err := s.try(lines(1000), domain)
				if domain == "flow.test" {
					s.mayRepeat(deaths, to)
				}
				if err == nil {
					acknowledged.Add(1)
				}
				if err != nil || n > 300 { // neither spin on a dead node, nor pile up mail without end
					<-time.After(20 * time.Millisecond)
				}
			}
		})
	}
	s.until(func() (bool, string) { return acknowledged.Load() >= 3*batch, "a takes no mail" })
	accident()
}

// arrived waits for all acknowledged mail whose recipient ends so.
func (s *site) arrived(suffix string) {
	s.Helper()
	s.until(func() (bool, string) {
		s.mu.Lock()
		defer s.mu.Unlock()
		var lost []string
		for to := range s.owed {
			if strings.HasSuffix(to, suffix) && len(s.arrivals[to]) == 0 {
				lost = append(lost, to)
			}
		}
		slices.Sort(lost)
		return len(lost) == 0, fmt.Sprintf("%d of %d acknowledged have not arrived: %v", len(lost), len(s.owed), lost[:min(len(lost), 10)])
	})
}

func (s *site) doubles() {
	s.Helper()
	s.mu.Lock()
	defer s.mu.Unlock()
	twice := 0
	for to, texts := range s.arrivals {
		twice += min(len(texts)-1, 1)
		if len(texts) > 1+s.again[to] {
			s.Errorf("%s came %d times, and may %d times", to, len(texts), 1+s.again[to])
		}
		for _, text := range texts {
			if to == sender || !strings.Contains(text, s.owed[to]) {
				s.Errorf("%s got what was not sent:\n%.1500s", to, text)
			}
		}
	}
	s.Logf("%d acknowledged, %d arrived, %d twice", len(s.owed), len(s.arrivals), twice)
}

// takenOver checks that mail came from a keeper, and says so.
func (s *site) takenOver(to ...string) {
	s.Helper()
	for _, to := range to {
		if text := strings.Join(s.got(to), ""); !strings.Contains(text, "taken over from a") {
			s.Fatalf("%s was not taken over:\n%.600s", to, text)
		}
	}
}
