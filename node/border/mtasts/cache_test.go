package mtasts

import (
	"bytes"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"
)

const day = 24 * time.Hour

// site is the DNS and the web server of all domains, and a cache that asks them.
type site struct {
	*Cache
	t                 *testing.T
	id, text          string // "": gone
	dnsErr            error
	fetches, failures atomic.Int32
}

func (s *site) TXT(context.Context, string) ([]string, bool, error) {
	if s.id == "" {
		return nil, false, s.dnsErr
	}
	return []string{"v=STSv1; id=" + s.id}, true, nil
}

func (s *site) Addrs(context.Context, string) ([]netip.Addr, error) {
	return []netip.Addr{netip.MustParseAddr("127.0.0.1")}, nil
}

func (s *site) start(dir string) {
	s.Cache = NewCache(dir, zap.NewNop(), func(string, error) { s.failures.Add(1) })
	s.fetch = func(context.Context, Resolver, string) (Policy, error) {
		s.fetches.Add(1)
		time.Sleep(time.Second)
		return ParsePolicy([]byte(s.text))
	}
}

func (s *site) expect(domain string, mode Mode, fetches int32) {
	s.t.Helper()
	if p, err := s.Policy(s.t.Context(), s, domain); p.Mode != mode || s.fetches.Load() != fetches {
		s.t.Errorf("%s: mode %q after %d fetches (%v), want %q after %d", domain, p.Mode, s.fetches.Load(), err, mode, fetches)
	}
}

func withSite(t *testing.T, test func(*site)) {
	synctest.Test(t, func(t *testing.T) {
		s := &site{t: t, id: "1", text: sample}
		s.start(filepath.Join(t.TempDir(), "mta-sts"))
		test(s)
		s.Close()
	})
}

func TestLifeOfAPolicy(t *testing.T) {
	withSite(t, func(s *site) {
		s.expect("../a.example", "", 0)
		s.expect("a.example", Enforce, 1)
		s.expect("A.example.", Enforce, 1)

		s.id, s.text = "2", "" // announced, and not to be had
		s.expect("a.example", Enforce, 2)
		s.text = changed("enforce", "testing")
		time.Sleep(4 * time.Minute)
		s.expect("a.example", Enforce, 2)
		time.Sleep(time.Minute)
		_, _ = s.Policy(s.t.Context(), s, "a.example") // After a failure, mail only starts the fetch.
		time.Sleep(2 * time.Second)
		s.expect("a.example", Testing, 3)
		synctest.Wait()

		s.id = ""
		s.start(s.dir)
		time.Sleep(6 * day)
		s.expect("a.example", Testing, 3)
		s.dnsErr = errors.New("SERVFAIL")
		s.expect("a.example", Testing, 3)
		time.Sleep(day)
		s.expect("a.example", "", 3)
		if n := s.failures.Load(); n != 1 {
			s.t.Errorf("%d failures were told", n)
		}
	})
}

func TestOneFetchForMany(t *testing.T) {
	withSite(t, func(s *site) {
		// The first gives up, which must not leave the others without a policy.
		ctx, cancel := context.WithTimeout(s.t.Context(), time.Millisecond)
		defer cancel()
		var all sync.WaitGroup
		all.Go(func() { _, _ = s.Policy(ctx, s, "a.example") })
		synctest.Wait()
		for range 1000 {
			all.Go(func() { s.expect("a.example", Enforce, 1) })
		}
		all.Wait()
	})
}

func TestRefresh(t *testing.T) {
	withSite(t, func(s *site) {
		pass := func(days int) {
			for range 2 * days {
				time.Sleep(day / 2)
				s.Refresh(s.t.Context(), s)
			}
		}
		s.expect("a.example", Enforce, 1)
		s.id = ""
		pass(10)
		s.expect("a.example", Enforce, 11)
		pass(100)
		if files, _ := os.ReadDir(s.dir); len(files) > 0 || s.size != 0 {
			s.t.Errorf("without mail %v stay, of size %d", files, s.size)
		}
	})
}

func TestDamagedFile(t *testing.T) {
	for _, damage := range []func([]byte) []byte{
		func([]byte) []byte { return nil },
		func(b []byte) []byte { return b[:len(b)/2] },
		func(b []byte) []byte { return bytes.Replace(b, []byte("mail."), []byte("nail."), 1) },
	} {
		withSite(t, func(s *site) {
			s.expect("a.example", Enforce, 1)
			s.expect("b.example", Enforce, 2)
			path := filepath.Join(s.dir, "a.example")
			b, err := os.ReadFile(path)
			if err = errors.Join(err, os.WriteFile(path, damage(b), 0o600)); err != nil {
				s.t.Fatal(err)
			}
			s.start(s.dir)
			s.expect("b.example", Enforce, 2)
			s.expect("a.example", Enforce, 3)

			s.start(path) // no folder, so nothing can be written
			s.expect("a.example", Enforce, 4)
			s.expect("a.example", Enforce, 4)
		})
	}
}

func TestCacheIsBounded(t *testing.T) {
	withSite(t, func(s *site) {
		s.capacity = 5 * entrySize
		s.expect("a.example", Enforce, 1)
		s.text = changed("enforce", "testing")
		for i := range int32(50) {
			s.expect(fmt.Sprintf("d%d.example", i), Testing, 2+i)
		}
		s.expect("a.example", Enforce, 51)
		if files, _ := os.ReadDir(s.dir); len(files) != 4 || len(s.entries) != 4 {
			s.t.Errorf("%d files, %d entries", len(files), len(s.entries))
		}
	})
}

// RFC 8461 section 3.3. The certificate of httptest is for *.example.com; site leads each name
// to loopback.
//
// Bound on policies of MTA-STS: 64 KiB for a policy, and 32 MiB for the cache. Beyond the bound, the fetch has failed.
func TestFetch(t *testing.T) {
	t.Setenv("HTTPS_PROXY", "http://proxy.test")
	for _, c := range []struct {
		domain, kind, text string
		status             int
		want               string
	}{
		{"example.com", "Text/Plain; charset=utf-8", sample, 200, "<nil>"},
		{"a.example", "text/plain", sample, 200, "not mta-sts.a.example"},
		{"example.com", "text/plain", sample, 301, "status is 301"},
		{"example.com", "text/html", sample, 200, "content type"},
		{"example.com", "text/plain", sample + strings.Repeat("\n", 10*maxPolicy), 200, "more than 65536"},
	} {
		server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path != "/.well-known/mta-sts.txt" {
				t.Errorf("asked for %s", r.URL)
			}
			w.Header().Set("Content-Type", c.kind)
			w.Header().Set("Location", "/elsewhere")
			w.WriteHeader(c.status)
			_, _ = io.WriteString(w, c.text)
		}))
		w := web{roots: x509.NewCertPool(), port: netip.MustParseAddrPort(server.Listener.Addr().String()).Port()}
		w.roots.AddCert(server.Certificate())
		if p, err := w.fetch(t.Context(), &site{}, c.domain); !strings.Contains(fmt.Sprint(err), c.want) || p.Applies() != (err == nil) {
			t.Errorf("%q, %v; want %q", p, err, c.want)
		}
		server.Close()
	}
}
