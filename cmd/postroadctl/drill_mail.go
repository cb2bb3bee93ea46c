package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"log"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/emersion/go-smtp"

	"github.com/postroad/postroad/internal/phrase"
)

const drillClients = 4

// drillMail is both ends of a drill's mail, and the record of it, which owes nothing to the nodes.
// Each message has a recipient of its own. It ends at an SMTP server, as a maildir hides doubles.
type drillMail struct {
	node                     string // where it is handed in
	domain, waiting, flowing string
	sink                     *smtp.Server
	host                     string // of the sink
	serial                   atomic.Int64

	mu    sync.Mutex
	fates map[string]drillFate // by recipient
}

type drillFate struct {
	acknowledged, takenOver bool
	arrivals                int
}

func newDrillMail(node string) (*drillMail, error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	domain := fmt.Sprintf("drill-%d.invalid", time.Now().UnixMilli())
	m := &drillMail{node: node, domain: domain, waiting: "waiting." + domain, flowing: "flowing." + domain,
		host: fmt.Sprintf("[127.0.0.1]:%d", l.Addr().(*net.TCPAddr).Port), fates: map[string]drillFate{}}
	m.sink = smtp.NewServer(smtp.BackendFunc(func(*smtp.Conn) (smtp.Session, error) { return &drillSession{m: m}, nil }))
	m.sink.ErrorLog = log.New(io.Discard, "", 0) // connections are meant to break
	go m.sink.Serve(l)
	return m, nil
}

// filter means this mail in the nodes' queues.
func (m *drillMail) filter() string { return "recipient ~ *." + m.domain }

func drillBody(to string) string { return strings.Repeat("All of this is for "+to+".\r\n", 30) }

// send hands in n messages for a domain. Each client ends at its first failure.
func (m *drillMail) send(ctx context.Context, domain string, n int) (err error) {
	var left atomic.Int64
	left.Store(int64(n))
	ends := make(chan error)
	for range min(n, drillClients) {
		go func() { ends <- m.client(ctx, domain, &left) }()
	}
	for range min(n, drillClients) {
		err = cmp.Or(err, <-ends)
	}
	if err != nil {
		return fmt.Errorf("%s does not take the drill's mail: %w", m.node, err)
	}
	return nil
}

func (m *drillMail) client(ctx context.Context, domain string, left *atomic.Int64) error {
	c, err := smtp.Dial(m.node)
	if err != nil {
		return err
	}
	defer c.Close()
	c.CommandTimeout, c.SubmissionTimeout = drillStepWithin, drillStepWithin
	// A message that is begun is finished, so that none is accepted after the tidying.
	for ctx.Err() == nil && left.Add(-1) >= 0 {
		from := "drill@" + m.flowing
		to := fmt.Sprintf("%d@%s", m.serial.Add(1), domain)
		text := fmt.Sprintf("From: <%s>\r\nTo: <%s>\r\nMessage-ID: <%[2]s>\r\nSubject: Drill\r\nDate: %s\r\n\r\n%s",
			from, to, time.Now().Format(time.RFC1123Z), drillBody(to))
		if err := c.SendMail(from, []string{to}, strings.NewReader(text)); err != nil {
			return err
		}
		m.note(to, func(f *drillFate) { f.acknowledged = true })
	}
	return ctx.Err()
}

func (m *drillMail) note(to string, change func(*drillFate)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	f := m.fates[to]
	change(&f)
	m.fates[to] = f
}

func (m *drillMail) count() *drillResult {
	m.mu.Lock()
	defer m.mu.Unlock()
	r := &drillResult{}
	for to, f := range m.fates {
		switch {
		case !f.acknowledged:
			r.Unacknowledged++
			continue
		case strings.HasSuffix(to, m.waiting):
			r.Waiting.add(f)
		default:
			r.Flowing.add(f)
		}
		r.add(f)
	}
	return r
}

func (n *drillCount) add(f drillFate) {
	n.Acknowledged++
	n.Arrived += min(f.arrivals, 1)
	n.Lost = n.Acknowledged - n.Arrived
	if f.arrivals > 1 {
		n.Twice++
	}
	if f.takenOver {
		n.TakenOver++
	}
}

// drillSession is one connection to the sink.
type drillSession struct {
	m  *drillMail
	to string
}

func (*drillSession) Reset()                               {}
func (*drillSession) Logout() error                        { return nil }
func (*drillSession) Mail(string, *smtp.MailOptions) error { return nil }

func (s *drillSession) Rcpt(to string, _ *smtp.RcptOptions) error {
	s.to = to
	return nil
}

// Data counts a message only if its body is whole.
func (s *drillSession) Data(r io.Reader) error {
	b, err := io.ReadAll(r)
	if text := string(b); err == nil && strings.Contains(text, drillBody(s.to)) {
		s.m.note(s.to, func(f *drillFate) {
			f.arrivals++
			f.takenOver = f.takenOver || phrase.TakenOver.In(text)
		})
	}
	return err
}
