//go:build integration

package renewal

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/emersion/go-smtp"

	"github.com/postroad/postroad/test/e2e/harness"
)

// send gives a node a message for the mailbox on another.
func (s *site) send(from, to string) error {
	conn, err := s.host["new"].Dial(s.Context(), "tcp", s.host[from].Addr.String()+":25")
	if err != nil {
		return err
	}
	c := smtp.NewClient(conn)
	defer c.Close()
	text := harness.Letter("pat@example.org", to+"@example.com", fmt.Sprint(time.Now().UnixNano(), "@example.org"), "Hello")
	if err := c.SendMail("pat@example.org", []string{to + "@example.com"}, strings.NewReader(text)); err != nil {
		return err
	}
	return c.Quit()
}

func (s *site) delivered(to string) int {
	files, _ := os.ReadDir(s.path(to + "/maildir/" + to + "@example.com/new")) // it is made with the first message
	return len(files)
}

func (s *site) awaitDelivered(to string, want int) {
	s.Helper()
	s.eventually(func() error {
		if got := s.delivered(to); got != want {
			return fmt.Errorf("%s has %d messages, want %d", to, got, want)
		}
		return nil
	})
}

// mail checks that one message gets from one node to another.
func (s *site) mail(from, to string) {
	s.Helper()
	before := s.delivered(to)
	s.eventually(func() error { return s.send(from, to) })
	s.awaitDelivered(to, before+1)
}

// underLoad sends mail both ways between two nodes while work runs. Every message must be accepted,
// and must arrive at the first attempt.
func (s *site) underLoad(a, b string, work func()) {
	s.Helper()
	atA := s.delivered(a)
	atB := s.delivered(b)
	sent := 0
	logged := map[string]int{a: len(s.log(a)), b: len(s.log(b))}
	stop := make(chan struct{})
	stopped := make(chan error, 1)
	go func() {
		for {
			select {
			case <-stop:
				stopped <- nil
				return
			case <-time.After(100 * time.Millisecond):
			}
			for _, err := range []error{s.send(a, b), s.send(b, a)} {
				if err != nil {
					stopped <- err
					return
				}
			}
			sent++
		}
	}()
	func() {
		defer close(stop)
		work()
	}()
	harness.Must(s, <-stopped)
	s.awaitDelivered(a, atA+sent)
	s.awaitDelivered(b, atB+sent)
	for node, from := range logged {
		for line := range strings.Lines(s.log(node)[from:]) {
			if strings.Contains(line, `"event":"link_failed"`) || strings.Contains(line, `"kind":"DEFER"`) {
				s.Fatalf("mail was late on %s: %s", node, line)
			}
		}
	}
	s.Logf("%d messages", 2*sent)
}

func (s *site) log(service string) string { return harness.ReadFile(s, s.path(service+".log")) }

func (s *site) metrics(node string) string {
	s.Helper()
	client := http.Client{Transport: &http.Transport{DialContext: s.host[node].Dial, DisableKeepAlives: true}}
	resp, err := client.Get("http://127.0.0.1:9691/metrics")
	harness.Must(s, err)
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	harness.Must(s, err)
	return string(text)
}
