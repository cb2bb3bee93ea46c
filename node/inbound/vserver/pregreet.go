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

// This file implements the pregreet test of Postfix's postscreen. The server pauses in the middle of its greeting, and
// a spam bot gives itself away by talking too early. The protocol engine notes that, and an entry of the setting checks
// with the defect pregreet refuses the client later.

// These times are those of postscreen. greetPause is its pause when it is busy, and greetMemory is how long a client
// that has passed is not tested again.
const (
	greetPause  = 2 * time.Second
	greetMemory = 24 * time.Hour
)

// Screen implements smtpd.Screener. It pauses the greeting if a pregreet check may apply to the client, and remembers a
// client that stays silent. Addresses that have passed recently, and those of other nodes of the cluster, are greeted
// at once.
func (v *virtual) Screen(c *smtpd.Conn) {
	r := v.rules.Load()
	mayTestClient := func(chk check) bool {
		return slices.Contains(chk.defects, directoryv1.Defect_DEFECT_PREGREET) && chk.match.Judge(ungreetedClient{r, v.clientOf(c)}) != filter.No
	}
	if !slices.ContainsFunc(r.checks, mayTestClient) {
		return
	}
	ip := c.ClientIP()
	if v.patient.has(ip, time.Now()) || v.nodes.has(ip) {
		return
	}
	if stayedSilent := c.Pause(greetPause); stayedSilent {
		v.patient.add(ip, time.Now())
	}
}

// ungreetedClient is the filter.Record with which a check's condition is judged before the client has said anything.
type ungreetedClient struct {
	rules  *rules
	client client
}

// Number implements filter.Record. No number is known yet.
func (ungreetedClient) Number(filter.Field) (int64, bool) { return 0, false }

// Text implements filter.Record. Only the client's address is known, and that it is a relay client if it may relay.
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

// has reports whether the address has passed the test within greetMemory.
func (p *patientClients) has(ip netip.Addr, now time.Time) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return now.Sub(p.passed[ip]) < greetMemory
}

// add records that the address has passed. When the table is full, all earlier addresses are forgotten.
func (p *patientClients) add(ip netip.Addr, now time.Time) {
	const most = 50_000
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.passed == nil || len(p.passed) >= most {
		p.passed = map[netip.Addr]time.Time{}
	}
	p.passed[ip] = now
}
