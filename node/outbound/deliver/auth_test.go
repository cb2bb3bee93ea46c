package deliver

import (
	"crypto/tls"
	"encoding/base64"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/postroad/postroad/node/mail"
)

// withAccount gives a hop the account tim with the password s3cret.
func withAccount(t *testing.T, hop mail.Hop) mail.Hop {
	hop.Options.Account, hop.Options.PasswordFile = "tim", filepath.Join(t.TempDir(), "password")
	if err := os.WriteFile(hop.Options.PasswordFile, []byte("s3cret\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	return hop
}

// Hosts word the prompts of LOGIN as they like, and many take no initial response.
//
// The client waits for the prompts and answers them by position. It repeats a PLAIN response that the host has overlooked.
func TestPrompts(t *testing.T) {
	b64 := func(s string) string { return base64.StdEncoding.EncodeToString([]byte(s)) }
	login := func(user, password string) map[string]string {
		return map[string]string{"AUTH LOGIN": "334 " + user, b64("tim"): "334 " + password, b64("s3cret"): "235 2.7.0 welcome"}
	}
	const plain = "\x00tim\x00s3cret"
	for name, c := range map[string]struct {
		offer   string
		answers map[string]string
	}{
		"the usual":     {"AUTH LOGIN", login(b64("Username:"), b64("Password:"))},
		"lower case":    {"AUTH LOGIN", login(b64("username:"), b64("password:"))},
		"with NUL":      {"AUTH LOGIN", login(b64("User Name\x00"), b64("Password\x00"))},
		"translated":    {"AUTH LOGIN", login(b64("Benutzer: "), b64("Kennwort: "))},
		"empty":         {"AUTH LOGIN", login("", "")},
		"not in base64": {"AUTH LOGIN", login("Username:", "Password:")},
		"AUTH=LOGIN":    {"AUTH=LOGIN", login(b64("Username:"), b64("Password:"))},
		"PLAIN, initial response ignored": {"AUTH PLAIN", map[string]string{
			"AUTH PLAIN " + b64(plain): "334 ", b64(plain): "235 2.7.0 welcome",
		}},
	} {
		t.Run(name, func(t *testing.T) {
			f := &tlsFake{conf: &tls.Config{Certificates: []tls.Certificate{certificate(t, "smart.example")}}, auth: c.offer}
			signedIn := false
			f.script = func(verb, line string) string {
				if !f.secure || signedIn || verb == "EHLO" {
					return ""
				}
				if answer, ok := c.answers[line]; ok {
					signedIn = strings.HasPrefix(answer, "235")
					return answer
				}
				return "501 5.5.4 not the line that was waited for"
			}
			feed := newFeed(t, many(1)...)
			if err := serve(t, withAccount(t, mail.Hop{Kind: mail.HopSmartHost, Hosts: []string{"smart.example"}}), feed, f.serve); err != nil {
				t.Fatal(err)
			}
			feed.expect(map[string]string{"u0@x.example": "delivered 2.0.0"})
		})
	}
}

// Steady mail keeps a connection open, so a login that the host has ended must not be used for ever.
//
// A login is used for at most five minutes, and no longer once the host answers a later MAIL with 530.
func TestEndedLogin(t *testing.T) {
	for _, c := range []struct {
		name, refusal  string
		accepted, want int // MAIL commands that the host accepts, and that it gets
	}{
		{"the host asks for a new login", "530 5.7.0 who are you?", 1, 2},
		{"an unknown reply", "451 4.7.999 no", 1, 6},
		{"a new login would not help", "530 5.7.0 who are you?", 0, 6},
	} {
		t.Run(c.name, func(t *testing.T) {
			var mails atomic.Int64
			f := &tlsFake{conf: &tls.Config{Certificates: []tls.Certificate{certificate(t, "smart.example")}}, auth: "AUTH PLAIN"}
			f.script = func(verb, _ string) string {
				if verb == "MAIL" && mails.Add(1) > int64(c.accepted) {
					return c.refusal
				}
				return map[string]string{"AUTH": "235 2.7.0 welcome"}[verb]
			}
			began := time.Now()
			hop := withAccount(t, mail.Hop{Kind: mail.HopSmartHost, Hosts: []string{"smart.example"}})
			err := serve(t, hop, newFeed(t, many(20)...), f.serve, func(o *Options) {
				o.Window, o.Clock = 1, func() time.Time { return began.Add(time.Duration(mails.Load()) * time.Minute) }
			})
			if got := int(mails.Load()); err != nil || got < c.want || got > c.want+1 { // one more may be under way
				t.Errorf("the connection has carried %d messages, want %d; error: %v", got, c.want, err)
			}
		})
	}
}
