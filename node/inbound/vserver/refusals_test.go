package vserver

import (
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/postroad/postroad/node/mail"
)

// refusalsOf returns a site, and a function that checks the refusals that it has told since the last call.
func refusalsOf(t *testing.T, virtualServer, extra string, full *atomic.Bool) (*site, func(want ...string)) {
	told := make(chan mail.Event, 100)
	s := newSite(t, virtualServer, extra, func(d *Deps) {
		d.Refused = func(e mail.Event) { told <- e }
		d.Full = full.Load
	})
	return s, func(want ...string) {
		t.Helper()
		if len(told) != len(want) {
			t.Fatalf("%d refusals, want %q", len(told), want)
		}
		for _, w := range want {
			e := <-told
			got := fmt.Sprintf("%s %s <%s> %v %s|%s", e.Command, e.Peer, e.Sender, e.Recipients, e.Status, e.Detail)
			if !strings.HasPrefix(got, w) || e.Kind != mail.EventRefuse || e.VirtualServer != "default" {
				t.Errorf("got %q (%+v), want %q", got, e, w)
			}
		}
	}
}

func TestRefusalsAreTracked(t *testing.T) {
	var full atomic.Bool
	s, expect := refusalsOf(t, ", limits: {maxMessageSize: 100}", "", &full)
	p := s.connect()
	p.say("EHLO", "501")
	expect("EHLO [127.0.0.1] <> []")
	p.say("EHLO c.example", "250")
	p.say("AUTH c2VjcmV0", "5")
	expect("AUTH c.example [127.0.0.1] <> []")
	p.say("MAIL FROM:<spam@bad.test>", "554")
	p.say("RCPT TO:<bob@example.test>", "503")
	expect("MAIL c.example [127.0.0.1] <spam@bad.test> [] 5.1.0|554 5.1.0 Sender denied")
	p.say("MAIL FROM: a@outside.test SIZE=101", "552")
	expect("MAIL c.example [127.0.0.1] <a@outside.test> [] 5.3.4|552")
	full.Store(true)
	p.say("MAIL FROM:<a@outside.test>", "452")
	expect("MAIL c.example [127.0.0.1] <a@outside.test> [] 4.3.1|452")
	full.Store(false)
	p.say("MAIL FROM:<a@outside.test>", "250")
	p.say("RCPT TO:<nobody@example.test> NOTIFY=NEVER", "550")
	p.say("DATA", "554")
	expect("RCPT c.example [127.0.0.1] <a@outside.test> [nobody@example.test] 5.1.1|550 5.1.1 User unknown")
	p.say("RCPT TO:<bob@example.test>", "250")
	p.say("DATA", "354")
	p.say(strings.Repeat("x", 200)+"\r\n.", "552")
	expect("DATA c.example [127.0.0.1] <a@outside.test> [bob@example.test] 5.3.4|552")
	p.say("MAIL FROM:<a@outside.test>", "250")
	p.say("RCPT TO:<bob@example.test>", "250")
	p.say("DATA", "354")
	p.say("x\r\n.", "250")
	p.say("ETRN example.test", "459")
	expect()
	p.say("NOOP", "250")
	p.say("DATA now", "501")
	p.say("NONSENSE", "500")
	expect("DATA c.example [127.0.0.1] <> []", "UNKNOWN c.example [127.0.0.1] <> []")
}

func TestRefusedConnectionIsTracked(t *testing.T) {
	s, expect := refusalsOf(t, ", limits: {maxConnections: 1}", "", &atomic.Bool{})
	s.connect()
	conn, err := net.Dial("tcp", s.set.Addresses()[0].Addr.String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	(&typist{t: t, conn: conn, in: newReader(conn)}).expect("421")
	expect("CONNECT [127.0.0.1] <> []")
}

func TestTrackingNamesTheCheck(t *testing.T) {
	s, expect := refusalsOf(t, ", checks: [{refuse: [non-fqdn-sender]}, {refuse: [non-fqdn-helo]}]", "", &atomic.Bool{})
	p := s.connect()
	p.say("EHLO pc", "250")
	p.say("MAIL FROM:<a@outside.test>", "250")
	p.say("RCPT TO:<bob@example.test>", "504")
	expect("RCPT pc [127.0.0.1] <a@outside.test> [bob@example.test] 5.5.2|504 5.5.2 <pc>: Helo command rejected: need fully-qualified hostname; refused by checks[1]")
}
