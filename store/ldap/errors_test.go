package ldap

import (
	"context"
	"errors"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	goldap "github.com/go-ldap/ldap/v3"
	"google.golang.org/protobuf/types/known/durationpb"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/secretfile"
)

func fails(t *testing.T, r *Reader, want string) {
	t.Helper()
	res, err := r.Read(t.Context(), false)
	if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "\x1b") || res.Entries != nil {
		t.Errorf("%d entries and %q, want none and %q", len(res.Entries), err, want)
	}
}

func file(t *testing.T, content string) string {
	name := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(name, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return name
}

// failing has so many later pages end halfway.
func (s *server) failing(times, how int) {
	s.with(func() {
		s.before = func(q search) int {
			if !q.laterPage() || times == 0 {
				return 0
			}
			times--
			return how
		}
	})
}

func TestAPartIsAnError(t *testing.T) {
	s := newServer(t, pageSize+10)
	for how, want := range map[int]string{
		cut:                                "the connection broke",
		goldap.LDAPResultSizeLimitExceeded: "size=unlimited",
		goldap.LDAPResultTimeLimitExceeded: "lift the account's time limit",
		goldap.LDAPResultNoSuchObject:      `"ou=in" does not exist`,
		goldap.LDAPResultReferral:          "kept by another server",
		goldap.LDAPResultOperationsError:   "give the source credentials",
		goldap.LDAPResultBusy:              "result 51, Busy",
	} {
		r := readerOf(t, s)
		s.failing(2, how)
		fails(t, r, want)
		s.failing(0, 0)
		agrees(t, r, s, false)
	}
}

func TestReconnectsThenAsksTheNext(t *testing.T) {
	a := newServer(t, pageSize+10)
	b := newServer(t, 3)
	r := readerOf(t, a, b)
	for cuts, want := range []*server{a, a, b} {
		a.failing(cuts, cut)
		if res := agrees(t, r, want, false); res.URL != want.url {
			t.Errorf("after %d cuts: read from %s, want %s", cuts, res.URL, want.url)
		}
	}
}

func TestAServerHangs(t *testing.T) {
	s := newServer(t, 4)
	ctx, cancel := context.WithCancel(t.Context())
	s.with(func() { s.before = func(search) int { cancel(); return hang } })
	r := readerOf(t, s)
	if _, err := r.Read(ctx, false); !errors.Is(err, context.Canceled) {
		t.Errorf("cancelled: %v", err)
	}
	r.spec.Timeout = durationpb.New(100 * time.Millisecond)
	fails(t, r, "timeout")
}

func TestSigningIn(t *testing.T) {
	for _, tc := range []struct {
		password, refusal, want string
		binds                   int
	}{
		{"", "", "is empty", 0},
		{"\r\n", "", "is empty", 0},
		{"-----BEGIN\nkey\n", "", "one line", 0},
		{strings.Repeat("x", secretfile.MaxSize+1), "", "larger than 4 MiB", 0},
		{"x", "data 52e, v4563", "the name or the password is wrong", 1},
		{"x ", "data 52e, v4563", "passwordFile has spaces at the end of the line; write it again", 1},
		{"x ", "data 775, v4563", "locked, and passwordFile has spaces at the end", 1},
		{"x", "data 532, v4563", "password has expired", 1},
		{"x", "data 533, v4563", "disabled", 1},
		{"x", "data 775, v4563", "locked", 1},
	} {
		s := newServer(t, 1)
		s.with(func() { s.refusal = tc.refusal })
		r := readerOf(t, s, s)
		r.spec.Credentials = &directoryv1.OutboundCredentials{User: "reader", PasswordFile: file(t, tc.password)}
		fails(t, r, tc.want)
		s.with(func() {
			if s.binds != tc.binds {
				t.Errorf("%s: %d binds, want %d", tc.want, s.binds, tc.binds)
			}
		})
	}
}

func TestNoPasswordWithoutTrust(t *testing.T) {
	web := httptest.NewTLSServer(nil) // for its certificate
	web.Close()
	s := newServer(t, 1)
	r := readerOf(t, s)
	r.spec.Plaintext, r.spec.Credentials = false, &directoryv1.OutboundCredentials{User: "reader", PasswordFile: file(t, "x")}
	fails(t, r, "refuses StartTLS")
	s.with(func() { s.tls = web.TLS })
	fails(t, r, "unknown authority")
	r.spec.CaFile = file(t, "text")
	fails(t, r, "has no certificate")
	r.spec.CaFile = t.TempDir()
	fails(t, r, "regular file")
	r.spec.CaFile = file(t, string(web.Certificate().Raw))
	r.spec.Urls[0] = strings.Replace(s.url, "127.0.0.1", "localhost", 1)
	fails(t, r, "not localhost")
	r.spec.Urls[0] = strings.Replace(s.url, "ldap", "ldaps", 1)
	fails(t, r, "TLS does not begin")
	r.spec.Urls[0] = s.url
	agrees(t, r, s, false)
	s.with(func() {
		if s.binds != 1 {
			t.Errorf("%d binds, want only the last", s.binds)
		}
	})
}
