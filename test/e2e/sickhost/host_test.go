//go:build integration

package sickhost

import (
	"errors"
	"os"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

func TestMain(m *testing.M) { harness.Isolate(m, harness.LocalResolver) }

// dial talks to a host on loopback that needs no time for a message.
func dial(t *testing.T) (*Host, *harness.Dialogue) {
	h := New(t)
	h.Change(func(b *Behaviour) { b.PerMessage = 0 })
	l := harness.Listen(t, "127.0.0.1:0")
	h.Serve(l)
	return h, harness.Dial(t, l.Addr().String())
}

// transaction lacks its last line end, which Say adds.
func transaction(name string) string {
	return "MAIL FROM:<a@office.test>\r\nRCPT TO:<" + name + "@partner.test>\r\nBDAT 3 LAST\r\nx"
}

func saysNothing(t *testing.T, d *harness.Dialogue) {
	t.Helper()
	harness.Must(t, d.Conn.SetReadDeadline(time.Now().Add(200*time.Millisecond)))
	if line, err := d.Text.ReadLine(); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Fatalf("the host has said %q (%v), want silence", line, err)
	}
	harness.Must(t, d.Conn.SetReadDeadline(time.Now().Add(time.Minute)))
}

func TestWithheldReplyHoldsUpItsConnection(t *testing.T) {
	h, d := dial(t)
	release := h.Withhold("twice")
	d.Say(transaction("twice")+"\r\n"+transaction("twice"), "250")
	d.Say("", "250")
	saysNothing(t, d)
	harness.Eventually(t, 10*time.Second, func() error {
		if r := h.Record(); r.MostUnanswered != 2 || len(r.Arrivals["twice"]) != 1 {
			return errors.New("want two unanswered ends and one arrival")
		}
		return nil
	})
	release()
	for range 4 {
		d.Say("", "250")
	}
	if r := h.Record(); r.Duplicates() != 1 || len(r.Connections) != 1 {
		t.Errorf("the record is %+v", r)
	}
}

func TestHangingHostKeepsTheMessage(t *testing.T) {
	h, d := dial(t)
	h.Change(func(b *Behaviour) { b.Hangs = true })
	d.Say("MAIL FROM:<a@office.test>", "250")
	d.Say("RCPT TO:<letter@partner.test>", "250")
	d.Say("DATA", "354")
	harness.Must(t, d.Text.PrintfLine("x\r\n."))
	if _, ok := h.Await("letter", time.Now().Add(time.Minute)); !ok {
		t.Fatal("the message has not arrived")
	}
	saysNothing(t, d)
}

func TestFaultsReachOpenConnections(t *testing.T) {
	h, d := dial(t)
	h.Change(func(b *Behaviour) { b.Rcpt = Always(OwnTrouble) })
	d.Say(transaction("letter"), "250")
	d.Say("", "451 4.3.0")
	d.Say("", "554")
	h.Change(func(b *Behaviour) { b.Unavailable = true })
	d.Say("NOOP", "421")

	h, d = dial(t)
	h.Change(func(b *Behaviour) { b.Silent = true })
	harness.Must(t, d.Text.PrintfLine("NOOP"))
	saysNothing(t, d)
}
