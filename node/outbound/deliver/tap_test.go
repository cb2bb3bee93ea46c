package deliver

import (
	"crypto/tls"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/dialog"
)

// tapped keeps the texts of a dialogue.
type tapped struct {
	mu        sync.Mutex
	all, sent []string
}

func (tr *tapped) hear(l dialog.Line) {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	tr.all = append(tr.all, l.Text)
	if l.Sent() {
		tr.sent = append(tr.sent, l.Text)
	}
}

func (tr *tapped) tap(o *Options) {
	o.Tap = new(dialog.Tap)
	o.Tap.Listen(tr.hear)
}

func TestTapHearsAllButContent(t *testing.T) {
	content := fmt.Sprintf("[%d bytes of content]", len(body))
	for name, c := range map[string]struct{ ext, end []string }{
		"stepwise":  {nil, []string{"DATA", content, "."}},
		"pipelined": {[]string{"PIPELINING"}, []string{"DATA", content, "."}},
		"chunked":   {[]string{"PIPELINING", "CHUNKING"}, []string{fmt.Sprintf("BDAT %d LAST", len(body)), content}},
	} {
		t.Run(name, func(t *testing.T) {
			var tr tapped
			if err := serve(t, smartHost(), newFeed(t, many(1)...), (&fake{ext: c.ext}).serve, tr.tap); err != nil {
				t.Fatal(err)
			}
			want := slices.Concat([]string{"EHLO me.example", "MAIL FROM:<a@a.example>", "RCPT TO:<u0@x.example>"}, c.end, []string{"QUIT"})
			if !slices.Equal(tr.sent, want) {
				t.Errorf("sent %q, want %q", tr.sent, want)
			}
			if !slices.Equal(tr.all[:3], []string{"connecting to [192.0.2.1]:25", "connected to pipe from pipe", "220 fake.example ESMTP"}) ||
				!slices.Equal(tr.all[len(tr.all)-4:], []string{"250 2.0.0 taken", "QUIT", "221 2.0.0 bye", "closed"}) {
				t.Errorf("dialogue %q", tr.all)
			}
		})
	}
}

// The host repeats each line of AUTH in its refusal, as sendmail does with unknown commands.
func TestTapHearsNoPassword(t *testing.T) {
	for mechanism, prompts := range map[string]int{"PLAIN": 1, "LOGIN": 2, "CRAM-MD5": 1} {
		t.Run(mechanism, func(t *testing.T) {
			f := &tlsFake{conf: &tls.Config{Certificates: []tls.Certificate{certificate(t, "smart.example")}}, auth: "AUTH " + mechanism}
			secrets := []string{"s3cret"}
			f.script = func(verb, line string) string {
				if !f.secure || verb == "EHLO" || verb == "QUIT" {
					return ""
				}
				if secret := strings.TrimSpace(strings.TrimPrefix(line, "AUTH "+mechanism)); secret != "" {
					secrets = append(secrets, secret)
				}
				if prompts--; prompts >= 0 {
					return "334 Z28gb24="
				}
				return "535 5.7.8 no: " + strings.Join(secrets[1:], " ")
			}
			var tr tapped
			_ = serve(t, withAccount(t, mail.Hop{Kind: mail.HopSmartHost, Hosts: []string{"smart.example"}}), newFeed(t, many(1)...), f.serve, tr.tap)
			text := strings.Join(tr.all, "\n")
			for _, secret := range secrets {
				if strings.Contains(text, secret) {
					t.Errorf("%q is in the dialogue:\n%s", secret, text)
				}
			}
			for _, want := range []string{"TLS 1.3, ", "AUTH " + mechanism, "535 5.7.8 no: [hidden]", "closed: "} {
				if !strings.Contains(text, "\n"+want) {
					t.Errorf("%q is not in the dialogue:\n%s", want, text)
				}
			}
		})
	}
}

func TestListenerOfOneCall(t *testing.T) {
	var own, others tapped
	d := &pipeDialer{server: new(fake).serve}
	o := Options{Hostname: "me.example", Dialer: d}
	others.tap(&o)
	if err := New(o).probe(WithListener(t.Context(), own.hear), smartHost()); err != nil {
		t.Fatal(err)
	}
	d.wg.Wait()
	if !slices.Equal(own.sent, []string{"EHLO me.example", "QUIT"}) || len(others.all) > 0 {
		t.Errorf("the listener heard %q, and the tap heard %q", own.all, others.all)
	}
}
