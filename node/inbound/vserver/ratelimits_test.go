package vserver

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
)

const (
	fromAlice = "MAIL FROM:<alice@example.test>"
	toBob     = "RCPT TO:<bob@example.test>"
)

func limited(limits string) string {
	return guarded + allowsOwnSenders + ", rateLimits: [" + limits + "]"
}

func (s *site) alice(address, spelling string) *typist {
	s.t.Helper()
	p := s.from(address)
	p.say("AUTH PLAIN "+plain(spelling, "s3cret"), "235")
	return p
}

// finish sends the content of the open transaction.
func (p *typist) finish(want string) {
	p.t.Helper()
	p.say("DATA", "354")
	p.say("Subject: a scan\r\n\r\ntext\r\n.", want)
}

// sendsToBob sends a message that names Bob so many times.
func (p *typist) sendsToBob(recipients int) {
	p.t.Helper()
	p.say(fromAlice, "250")
	for range recipients {
		p.say(toBob, "250")
	}
	p.finish("250")
}

func TestOpenTransactionsCountTowardsARateLimit(t *testing.T) {
	s := newSite(t, limited("{per: account, messages: 2, recipients: 3}"), accounts)
	a := s.alice("192.0.2.1", "alice")
	b := s.alice("192.0.2.2", "ALICE")
	c := s.alice("192.0.2.3", "Alice")
	a.say(fromAlice, "250")
	b.say(fromAlice, "250")
	c.say(fromAlice, "450 4.7.1 Rate limit exceeded: this account may send 2 messages in 1h, try again later")
	a.say(toBob, "250")
	a.say("RCPT TO:<nobody@example.test>", "550")
	a.say(toBob, "250")
	b.say(toBob, "250")
	b.say(toBob, "450 4.7.1 Rate limit exceeded: this account may send 3 recipients in 1h")
	b.finish("250")

	t.Log("what is not accepted is given back")
	a.say("RSET", "250")
	s.tray.mu.Lock()
	s.tray.err = errors.New("no disk")
	s.tray.mu.Unlock()
	c.say(fromAlice, "250")
	c.say(toBob, "250")
	c.finish("451")
	s.tray.mu.Lock()
	s.tray.err = nil
	s.tray.mu.Unlock()
	c.say(fromAlice, "250")
	c.say("QUIT", "221")
	c.expect("EOF")
	for end := time.Now().Add(time.Minute); strings.HasPrefix(a.say(fromAlice, ""), "450") && time.Now().Before(end); {
		a = s.alice("192.0.2.1", "alice") // the session of c may not have ended yet
	}
	a.say(toBob, "250")
	a.say(toBob, "250")
	a.finish("250")
	a.say(fromAlice, "450")
	s.from("192.0.2.1").sendsToBob(4) // has no account
}

func TestRateLimitsOutliveAChangeAndSpanVirtualServers(t *testing.T) {
	s := newSite(t, limited("{per: client, messages: 5, period: 1m, dryRun: true}"), "")
	change := func(limits, more string) {
		s.book.set(t, base+fmt.Sprintf(anyVirtualServer, limited(limits))+more)
		s.set.Update()
	}
	p := s.from("127.0.0.1")
	p.sendsToBob(1)
	change("", "")
	p.say(fromAlice, "250")
	p.say(toBob, "250")

	const limit = "{per: client, messages: 1, period: 24h}"
	change(limit, "---\n{kind: VirtualServer, name: other, spec: {server: paris-1, bindings: ['127.0.0.2:0']"+limited(limit)+"}}")
	p.finish("450 4.7.1")
	c := dial(t, s.set.Addresses()[1].Addr.String())
	c.begin()
	c.say(fromAlice, "450 4.7.1")

	t.Log("a node at the same address is not counted")
	n := s.connect()
	n.startTLS(serial(t, nodeSerial))
	n.say("AUTH EXTERNAL =", "235")
	n.sendsToBob(1)
}

func TestWhomARateLimitCovers(t *testing.T) {
	s := newSite(t, limited(`{per: client, messages: 1, only: [192.0.2.0/24, "2001:db8::/32"], except: [192.0.2.9, ALICE]}`), accounts)
	for _, c := range []struct {
		first, second *typist
		want          string
	}{
		{s.from("192.0.2.1"), s.from("192.0.2.1"), "450"},
		{s.from("192.0.2.2"), s.from("192.0.2.3"), "250"},
		{s.from("192.0.2.4"), s.alice("192.0.2.4", "alice"), "250"},
		{s.from("192.0.2.9"), s.from("192.0.2.9"), "250"},
		{s.from("198.51.100.1"), s.from("198.51.100.1"), "250"},
		{s.from("IPV6:2001:db8:0:1::1"), s.from("IPV6:2001:db8:0:1::2"), "450"},
		{s.from("IPV6:2001:db8:0:2::1"), s.from("IPV6:2001:db8:0:3::1"), "250"},
	} {
		c.first.sendsToBob(1)
		c.second.say(fromAlice, c.want)
	}
}

func TestADeferredAccountTakesNothingFromItsClient(t *testing.T) {
	s := newSite(t, limited("{per: client, recipients: 2}, {per: account, recipients: 1}"), accounts)
	p := s.alice("192.0.2.1", "alice")
	p.say(fromAlice, "250")
	p.say(toBob, "250")
	p.say(toBob, "450 4.7.1 Rate limit exceeded: this account")
	s.from("192.0.2.1").sendsToBob(1)
}

func TestMailAboveARateLimitIsShown(t *testing.T) {
	var mu sync.Mutex
	rows := map[string][3]int64{}
	core, logs := observer.New(zap.WarnLevel)
	registry := prometheus.NewRegistry()
	s := newSite(t, limited("{per: client, messages: 1, dryRun: true}, {per: account, recipients: 4, action: hold}, {per: account, messages: 4}"), accounts, func(d *Deps) {
		d.Logger = zap.New(core)
		d.Metrics = registry
		d.Top = func(table trackingv1.TopTableKind, name string, c *trackingv1.TopCounts) {
			if table != trackingv1.TopTableKind_TOP_TABLE_KIND_LIMITS {
				return
			}
			mu.Lock()
			defer mu.Unlock()
			rows[name] = [3]int64{rows[name][0] + c.GetMessages(), rows[name][1] + c.GetRecipients(), rows[name][2] + c.GetRefused()}
		}
	})
	p := s.alice("192.0.2.1", "alice")
	for _, recipients := range []int{1, 2, 2, 1} {
		p.sendsToBob(recipients)
	}
	p.say(fromAlice, "450")
	p.say(fromAlice, "450")

	const why = "rate limit: account alice has exceeded 4 recipients in 1h"
	for i, want := range []string{"", "", why, why} {
		if got := s.tray.got[i].Envelope.Quarantine; got != want {
			t.Errorf("message %d is held for %q, want %q", i+1, got, want)
		}
	}
	mu.Lock()
	defer mu.Unlock()
	const top = "map[account alice: 4 messages in 1h (defer):[0 0 2] account alice: 4 recipients in 1h (hold):[2 3 0] client 192.0.2.1: 1 message in 1h (dry run):[3 5 0]]"
	if got := fmt.Sprint(rows); got != top {
		t.Errorf("top has %s", got)
	}
	if n := logs.FilterMessage("rate_limit_exceeded").Len(); n != 3 {
		t.Errorf("%d log events, want one for each limit", n)
	}
	if n := namedOffenders(t, registry); n != 3 {
		t.Errorf("%d series", n)
	}
}

func namedOffenders(t *testing.T, r *prometheus.Registry) int {
	families, err := r.Gather()
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range families {
		if f.GetName() == "postroad_rate_limit_exceeded" {
			return len(f.GetMetric())
		}
	}
	return 0
}

func TestOffendersAreBounded(t *testing.T) {
	registry := prometheus.NewRegistry()
	s := NewSet(Deps{Metrics: registry})
	now := time.Now()
	logged := 0
	clients := &s.rates.offenders[perClient]
	for i := range 5000 {
		if clients.note(Offender{Per: "client", Name: fmt.Sprint(i), Action: RateDefer}, now) {
			logged++
		}
	}
	s.rates.offenders[perAccount].note(Offender{Per: "account", Name: "alice", Action: RateDefer}, now)
	if series := namedOffenders(t, registry); logged != maxOffenders || series != offendersInMetric+1 {
		t.Errorf("%d are logged and %d have a series", logged, series)
	}
	if left := clients.list(now.Add(OffenderLasts)); len(left) > 0 {
		t.Errorf("%d are never forgotten", len(left))
	}
}
