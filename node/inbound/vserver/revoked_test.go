package vserver

import (
	"fmt"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestSignInEndsWithItsPassword(t *testing.T) {
	const ended = "421 4.7.0 The account or its password has changed"
	for name, c := range map[string]struct{ account, want string }{
		"new password":  {strings.Replace(accounts, "s3cret", "other", 1), ended},
		"disabled":      {strings.Replace(accounts, "s3cret", "s3cret, disabled: true", 1), ended},
		"deleted":       {"", ended},
		"same password": {strings.Replace(accounts, "[alice@", "[info@example.test, alice@", 1), "250"},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t, guarded, accounts)
			after := func(lines ...string) *typist {
				p := s.from("192.0.2.1")
				p.say("AUTH PLAIN "+plain("alice", "s3cret"), "235")
				for _, l := range lines {
					p.say(l, "")
				}
				return p
			}
			const from, to = "MAIL FROM:<alice@example.test>", "RCPT TO:<x@outside.test>"
			next := map[string]*typist{
				from: after(), "NOOP": after(), to: after(from),
				"text\r\n.": after(from, to, "DATA"), "BDAT 2 LAST\r\n": after(from, to, "BDAT 2\r\n"),
			}
			proving := s.from("192.0.2.1")
			proof := proving.proof("alice", "s3cret")

			s.book.set(t, base+fmt.Sprintf(anyVirtualServer, guarded)+c.account)
			for line, p := range next {
				p.say(line, c.want)
				if c.want == ended {
					p.expect("EOF")
				}
			}
			proving.say(proof, "334")
			if in := strings.HasPrefix(proving.say("", ""), "235"); in == (c.want == ended) {
				t.Errorf("SCRAM that began before the change lets in: %t", in)
			}
			if c.want == ended && len(s.tray.got) > 0 {
				t.Errorf("accepted: %q", s.tray.text)
			}
		})
	}
}

func TestNewPasswordEndsATrigger(t *testing.T) {
	s := triggered(t, "192.0.2.0/24")
	p := s.connect()
	p.begin()
	p.login("branch")
	changed := strings.NewReplacer("%s", "192.0.2.0/24", "secret", "other").Replace(pulled)
	s.book.set(t, base+fmt.Sprintf(anyVirtualServer, "")+changed)
	p.say("ATRN", "421 4.7.0")
}

func TestDovecotIsAskedAgain(t *testing.T) {
	var answer atomic.Value
	answer.Store("OK\t1\tuser=carol\n")
	f := newFakeDovecot(t, func(f *fakeDovecot) { f.answer = func(string) string { return answer.Load().(string) } })
	b := &book{}
	b.set(t, base+fmt.Sprintf(anyVirtualServer, ", authentication: {basicInClear: true, dovecotSocket: "+f.path+"}"))
	synctest.Test(t, func(t *testing.T) {
		set := NewSet(Deps{Self: guid(2), Directory: b, Listen: func(string) (net.Listener, error) { return make(silentListener), nil }})
		if err := set.Start(); err != nil {
			t.Fatal(err)
		}
		defer set.Shutdown(t.Context())
		ours, theirs := net.Pipe()
		defer ours.Close()
		for _, v := range set.running {
			go v.engine.ServeConn(theirs)
		}
		p := &typist{t, ours, newReader(ours)}
		p.expect("220")
		p.begin()
		p.say("AUTH PLAIN "+plain("carol", "right"), "235")
		for _, c := range []struct {
			after        time.Duration
			answer, want string
		}{
			{time.Second, "FAIL\t1\n", "250"}, // Dovecot is not asked at each command
			{time.Minute, "OK\t1\tuser=carol\n", "250"},
			{time.Minute, "FAIL\t1\ttemp\n", "250"},
			{time.Minute, "FAIL\t1\n", "421 4.7.0"},
		} {
			answer.Store(c.answer)
			time.Sleep(c.after)
			p.say("NOOP", c.want)
		}
	})
}

// silentListener has no clients, and lets simulated time pass.
type silentListener chan struct{}

func (l silentListener) Addr() net.Addr { return &net.TCPAddr{} }

func (l silentListener) Accept() (net.Conn, error) {
	<-l
	return nil, io.EOF
}

func (l silentListener) Close() error {
	select {
	case <-l:
	default:
		close(l)
	}
	return nil
}
