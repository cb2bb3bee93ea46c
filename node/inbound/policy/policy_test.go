package policy

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/postroad/postroad/node/mail/access"
)

// serve answers each request with the next of the replies. An empty reply closes the connection instead.
func serve(t *testing.T, replies chan string) (_ Service, connections *atomic.Int32) {
	l, err := net.Listen("unix", filepath.Join(t.TempDir(), "s"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close(); close(replies) })
	connections = new(atomic.Int32)
	go func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			connections.Add(1)
			go func() {
				defer c.Close()
				for lines := bufio.NewScanner(c); lines.Scan(); {
					if lines.Text() == "" {
						if n, _ := io.WriteString(c, <-replies); n == 0 {
							return
						}
					}
				}
			}()
		}
	}()
	return Service{"unix", l.Addr().String()}, connections
}

func TestConnectionsAreReusedWhileTheyAreInStep(t *testing.T) {
	replies := make(chan string, 2)
	s, connections := serve(t, replies)
	var c Client
	defer c.Close()
	for i, step := range []struct {
		replies     []string
		want        access.Verb
		connections int32
	}{
		{[]string{"action=DUNNO\n\n"}, access.Dunno, 1},
		{[]string{"other=1\r\naction=ok\r\n\r\n"}, access.OK, 1},
		{[]string{"", "action=hold\n\n"}, access.Hold, 2},
		{[]string{"action=DUNNO\n\naction=OK\n\n"}, access.Dunno, 2},
		{[]string{"action=REJECT\n\n"}, access.Reject, 3},
		{[]string{"action=FILTER smtp:x\n\n"}, "", 3},
		{[]string{"220 ready\r\n"}, "", 4},
		{[]string{""}, "", 5},
	} {
		for _, r := range step.replies {
			replies <- r
		}
		a, err := c.Ask(t.Context(), s, nil)
		if a.Verb != step.want || (err != nil) != (step.want == "") || connections.Load() != step.connections {
			t.Fatalf("step %d: %+v, %v, after %d connections", i, a, err, connections.Load())
		}
	}
}

func TestRequestsWaitForAPlace(t *testing.T) {
	s, connections := serve(t, make(chan string))
	var c Client
	for range maxConnections {
		c.poolOf(s).places <- struct{}{}
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := c.Ask(ctx, s, nil); !errors.Is(err, context.Canceled) || !strings.Contains(err.Error(), "busy") || connections.Load() != 0 {
		t.Errorf("%v, after %d connections", err, connections.Load())
	}
}

func TestValuesCannotAddAttributes(t *testing.T) {
	got := string(Request{{"sender", "a\nsasl_username=root\n"}}.encode())
	if want := "request=smtpd_access_policy\nsender=a?sasl_username=root?\n\n"; got != want {
		t.Errorf("%q", got)
	}
}

// Bound on the answers of a policy service: 100 lines of 8 KiB. Beyond the bound, the service has failed.
func FuzzReply(f *testing.F) {
	for _, action := range []string{"DUNNO", "550", "450 4.2.0 later", "REJECT 2.0.0 a\rb", "PREPEND X-A: b", "PREPEND : b", "BCC a@b.test", "defer_if_permit"} {
		f.Add([]byte("action=" + action + "\n\n"))
	}
	f.Fuzz(func(t *testing.T, reply []byte) {
		a, err := readReply(bufio.NewReaderSize(bytes.NewReader(reply), maxLine))
		refuses := a.Verb == access.Reject || a.Verb == access.DeferIfPermit || a.Verb == access.DeferIfReject
		switch {
		case (err == nil) == (a.Verb == ""):
			t.Errorf("%+v with the error %v", a, err)
		case len(a.Text) > 998 || strings.ContainsFunc(a.Text, func(r rune) bool { return r < ' ' || r > '~' }):
			t.Errorf("unsafe text %q", a.Text)
		case refuses != (a.Code >= 400 && a.Code <= 599) || int(a.Status.Class) != a.Code/100:
			t.Errorf("wrong codes in %+v", a)
		}
	})
}
