//go:build integration

package printers

import (
	"fmt"
	"net/smtp"
	"regexp"
	"sync"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
	"github.com/postroad/postroad/test/e2e/wan"
)

// submit sends so many messages from a host to the relay, over one connection.
func (s *site) submit(t *testing.T, from *wan.Host, to string, messages int) error {
	conn, err := from.Dial(t.Context(), "tcp", s.Addr.String()+":25")
	if err != nil {
		return err
	}
	defer conn.Close()
	c, err := smtp.NewClient(conn, "relay.example.com")
	if err != nil {
		return err
	}
	for i := range messages {
		if err := c.Mail(scanner); err != nil {
			return err
		}
		if err := c.Rcpt(to); err != nil {
			return err
		}
		w, err := c.Data()
		if err != nil {
			return err
		}
		_, _ = fmt.Fprintf(w, "From: %s\r\nTo: %s\r\nSubject: Report %d\r\n\r\nA line.\r\n", scanner, to, i) // Close reports the error
		if err := w.Close(); err != nil {
			return err
		}
	}
	return c.Quit()
}

// A script sends more than Gmail's 2,000 messages of a day through a relay that has only its defaults.
func TestProgramInALoop(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	google := gmail().serve(t, s)
	script, ups := s.host("script.example.com"), s.host("ups.example.com")
	s.network.Start()
	s.write(t, "/provider.secret", google.secret+"\n")
	s.start(t, readGuide(t, "providers.md")[google.heading].commands[0])
	oneLine := func(command string) func() string {
		return func() string { return harness.OneLine(s.prints(t, command)()) }
	}
	harness.Shows(t, time.Minute, oneLine("postroadctl queue limits -o json"), `"reserve_quota": true`)

	var loop sync.WaitGroup
	for range 10 {
		loop.Go(func() {
			if err := s.submit(t, script, pat, 250); err != nil {
				t.Error(err)
			}
		})
	}
	loop.Wait()
	name := script.Addr.String()
	harness.Shows(t, 3*time.Minute, oneLine("postroadctl queue limits"), "1,800 of 2,000", name+" account", "1,800 1,800 700 reached")

	began := time.Now()
	harness.Must(t, s.submit(t, ups, early, 1))
	google.takes(t, early)
	t.Logf("the alarm has left after %v", time.Since(began))

	why := "the share of " + name
	harness.Shows(t, time.Minute, oneLine("postroadctl queue list"), why)
	harness.Has(t, oneLine(explain(name))(), why)
	harness.Has(t, oneLine(explain(ups.Addr.String()))(), "!"+why)
	harness.Shows(t, time.Minute, oneLine("postroadctl status"), "client-floods client "+name, "has used 1800 of the 2000 messages")

	t.Log("the printed command deletes the mail of the script, and leaves its frozen mail and that of another device")
	finding := s.prints(t, "postroadctl doctor --check client-floods")()
	harness.Has(t, finding, "reserveQuota=false")
	command := regexp.MustCompile(`postroadctl message delete .*`).FindString(finding)
	if command == "" {
		t.Fatalf("doctor prints no command:\n%s", finding)
	}
	s.run(t, "postroadctl queue freeze --connector internet --reason test --yes").OK(t)
	harness.Must(t, s.submit(t, ups, signed, 1))
	s.run(t, command+" --yes") // a frozen queue keeps all 700
	harness.Must(t, s.submit(t, script, early, 1))
	harness.Shows(t, time.Minute, oneLine("postroadctl queue messages --filter 'state = frozen and recipient = "+early+"'"), early)
	s.run(t, "postroadctl message freeze --reason test --yes --filter 'recipient = "+early+"'").OK(t)
	s.run(t, "postroadctl queue thaw --connector internet --yes").OK(t)
	harness.Has(t, s.run(t, command+" --yes").OK(t).Stdout, "700 messages")
	harness.Has(t, s.run(t, "postroadctl message delete --no-ndr --reason test --yes --filter 'hold = hand'").OK(t).Stdout, "1 message")
	google.takes(t, signed)
	harness.Shows(t, time.Minute, oneLine("postroadctl queue limits"), "1,802 of 2,000", "1,800 1,800 0 reached")
	if refusals := google.Refusals(); len(refusals) > 0 {
		t.Errorf("Gmail has refused mail: %v", refusals)
	}
}
