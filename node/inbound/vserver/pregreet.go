package vserver

import (
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/node/inbound/smtpd"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// These are the times of Postfix's postscreen. It uses this pause when it is busy.
const (
	greetPause  = 2 * time.Second
	greetMemory = 24 * time.Hour
)

// Screen implements smtpd.Screener. It delays the greeting only for a client that a check of the defect pregreet may concern.
func (v *virtual) Screen(c *smtpd.Conn) {
	r := v.rules.Load()
	tests := func(chk check) bool {
		return slices.Contains(chk.defects, directoryv1.Defect_DEFECT_PREGREET) && chk.match.Judge(ungreetedClient{r, v.clientOf(c)}) != filter.No
	}
	ip := c.ClientIP()
	if slices.ContainsFunc(r.checks, tests) && !v.patient.has(ip, time.Now()) && !v.nodes.has(ip) && c.Pause(greetPause) {
		v.patient.add(ip, time.Now())
	}
}

// ungreetedClient is the filter.Record of a client that has said nothing yet.
type ungreetedClient struct {
	rules  *rules
	client client
}

func (ungreetedClient) Number(filter.Field) (int64, bool) { return 0, false }

func (n ungreetedClient) Text(f filter.Field) ([]string, bool) {
	switch f {
	case filter.Client:
		return []string{n.client.ip.String()}, true
	case filter.Submitter:
		if trusted, _ := n.rules.relay.trusts(n.client); trusted {
			return []string{"relay"}, true
		}
	}
	return nil, false
}

// patientClients remembers when clients have waited for the greeting. Forgetting one costs it only another pause.
type patientClients struct {
	mu     sync.Mutex
	passed map[netip.Addr]time.Time
}

func (p *patientClients) has(ip netip.Addr, now time.Time) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return now.Sub(p.passed[ip]) < greetMemory
}

func (p *patientClients) add(ip netip.Addr, now time.Time) {
	const most = 50_000
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.passed == nil || len(p.passed) >= most {
		p.passed = map[netip.Addr]time.Time{}
	}
	p.passed[ip] = now
}
