package mtasts

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

// blockHTTPS lets fetches time out, as behind a firewall that drops packets, until the result is called.
func (s *site) blockHTTPS() (open func()) {
	working := s.fetch
	opened := make(chan struct{})
	s.fetch = func(ctx context.Context, dns Resolver, domain string) (Policy, error) {
		select {
		case <-opened:
			return working(ctx, dns, domain)
		default:
		}
		s.fetches.Add(1)
		time.Sleep(fetchWithin)
		return Policy{}, context.DeadlineExceeded
	}
	return func() { close(opened) }
}

// mailFor asks for a policy once a minute, refreshes as often, and counts the calls that had to wait. The clock is simulated.
func (s *site) mailFor(d time.Duration, dns Resolver) (delayed int) {
	for range d / time.Minute {
		began := time.Now()
		_, _ = s.Policy(s.t.Context(), dns, "a.example")
		if time.Since(began) > 0 {
			delayed++
		}
		time.Sleep(time.Minute)
		s.Refresh(s.t.Context(), dns)
	}
	return delayed
}

func TestAnUnreachablePolicyDelaysMailOnce(t *testing.T) {
	withSite(t, func(s *site) {
		open := s.blockHTTPS()
		if n := s.mailFor(3*time.Hour, s); n != 1 {
			s.t.Errorf("mail was delayed %d times", n)
		}
		if _, err := s.Policy(s.t.Context(), s, "a.example"); err == nil {
			s.t.Error("REQUIRETLS cannot tell this domain from one without a policy")
		}
		before := s.fetches.Load()
		for range 7 * 24 {
			time.Sleep(time.Hour)
			s.Refresh(s.t.Context(), s)
		}
		if n := s.fetches.Load() - before; n < 1 || n > 15 {
			s.t.Errorf("%d fetches in a week without mail", n)
		}
		if n := s.mailFor(time.Minute, s); n != 0 {
			s.t.Error("mail was delayed again after a quiet week")
		}

		open()
		time.Sleep(day)
		s.Refresh(s.t.Context(), s)
		s.expect("a.example", Enforce, s.fetches.Load())
	})
}

func TestASlowPolicyIsFetchedToTheEnd(t *testing.T) {
	withSite(t, func(s *site) {
		quick := s.fetch
		s.fetch = func(ctx context.Context, dns Resolver, domain string) (Policy, error) {
			time.Sleep(fetchWithin - 2*time.Second)
			return quick(ctx, dns, domain)
		}
		s.expect("a.example", "", 0)
		s.expect("a.example", "", 0)
		time.Sleep(fetchWithin)
		s.expect("a.example", Enforce, 1)
	})
}

// silentDNS does not answer for TXT records until a time.
type silentDNS struct {
	*site
	until time.Time
}

func (d silentDNS) TXT(ctx context.Context, name string) ([]string, bool, error) {
	if time.Now().Before(d.until) {
		time.Sleep(10 * time.Second)
		return nil, false, errors.New("no DNS server answered")
	}
	return d.site.TXT(ctx, name)
}

func TestSilentDNSDelaysMailOnce(t *testing.T) {
	for _, c := range []struct {
		id     string
		cached bool
		mode   Mode
	}{{"1", false, Enforce}, {"1", true, Enforce}, {"", false, ""}} {
		withSite(t, func(s *site) {
			if s.id = c.id; c.cached {
				s.expect("a.example", Enforce, 1)
			}
			dns := silentDNS{s, time.Now().Add(2 * time.Hour)}
			if n := s.mailFor(time.Hour, dns); n != 1 {
				s.t.Errorf("%+v: mail was delayed %d times", c, n)
			}
			if p, _ := s.Policy(s.t.Context(), dns, "a.example"); p.Applies() != c.cached {
				s.t.Errorf("%+v: the policy is %q during the outage", c, p)
			}
			time.Sleep(time.Hour)
			s.mailFor(time.Minute, dns)
			synctest.Wait()
			if p, err := s.Policy(s.t.Context(), dns, "a.example"); p.Mode != c.mode || err != nil {
				s.t.Errorf("%+v: the policy is %q (%v) after the outage", c, p, err)
			}
			if c.id == "" && s.size > 0 {
				s.t.Error("a domain without a policy keeps an entry")
			}
		})
	}
}
