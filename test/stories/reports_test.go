package stories

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/postroad/postroad/internal/testsize"
	"github.com/postroad/postroad/node/admin/view"
	handoverv1 "github.com/postroad/postroad/proto/postroad/handover/v1"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
)

var audits = flag.Int("audits", 8, "how many random stories to compare the traffic reports with")

// audit is a random story, with the hosts' own records of it.
type audit struct {
	*world
	random *rand.Rand
	// entries has the rows by site and by application of each message.
	entries map[string][]string

	mu       sync.Mutex
	runs     map[string]int // how often each node was restarted
	accepted []acceptance
}

type acceptance struct {
	sighting
	run string // the node that sent the message, and the number of its run
}

// connectorOfHost names the only connector that leads to each host.
var connectorOfHost = map[string]string{"gw": "internet", "spare": "far", "partner": "partner"}

func TestTrafficReportsEqualTheHostsRecords(t *testing.T) {
	for seed := range testsize.Cases(*audits) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				time.Sleep(24*time.Hour - 5*time.Minute) // The story passes midnight.
				a := newAudit(t, uint64(seed))
				for range 40 {
					a.step()
				}
				a.settle()
				a.retryInClearText()
				a.compare(90 * 24 * time.Hour)
				a.compare(24 * time.Hour)
				a.removeSecond()
				for range 10 {
					a.step()
				}
				a.settle()
				a.compare(90 * 24 * time.Hour)
			})
		})
	}
}

func newAudit(t *testing.T, seed uint64) *audit {
	a := &audit{world: newWorld(t), random: rand.New(rand.NewPCG(seed, 125)), entries: map[string][]string{}, runs: map[string]int{}}
	a.reviews = true // for the admin API
	a.handsOver = true
	a.nodes, a.sites = append(a.nodes, "second", "far"), []string{"far"}
	a.secondCopy = "mode: prefer, takeOverAfter: 1m"
	a.connectors = []connector{
		{"internet", "smartHosts: [gw.example], localBridgeheads: [relay, second]"},
		{"far", "smartHosts: [spare.example]"},
		{"partner", "smartHosts: [partner.example], localBridgeheads: [second], addressSpaces: [{pattern: partner.test, cost: 1}]"},
	}
	a.moreObjects = "- {kind: Device, name: scanner, spec: {addresses: [198.51.100.21]}}\n- {kind: Device, name: erp, spec: {addresses: [198.51.100.22]}}\n"
	sender := regexp.MustCompile(`\sby (\w+)\.example\.com`)
	a.witness = func(s sighting) {
		if s.accepted {
			a.mu.Lock()
			defer a.mu.Unlock()
			node := sender.FindStringSubmatch(s.content)[1]
			a.accepted = append(a.accepted, acceptance{s, fmt.Sprint(node, a.runs[node])})
		}
	}
	for _, name := range slices.Sorted(maps.Keys(connectorOfHost)) {
		a.host(name).offered.Store(new(pick(a.random, clearText, verified)))
	}
	a.start()
	return a
}

func (a *audit) step() {
	node, h := a.random.IntN(len(a.nodes)), a.host(pick(a.random, "gw", "gw", "spare", "partner"))
	switch n := a.random.IntN(16); {
	case n < 8 && a.relays[node].stops != nil:
		a.mail(node)
	case n < 10:
		a.restartNode(node)
	case n == 10:
		a.relays[node].stop()
	case n == 11:
		h.stop()
	case n == 12:
		h.recover()
	case n == 13:
		h.offered.Store(new(pick(a.random, clearText, untrusted, verified)))
	default:
		deferRecipient(h, pick(a.random, "ada@", "bob@"))
	}
	a.wait(pick(a.random, time.Second, 5*time.Second, 20*time.Second, 90*time.Second))
}

func deferRecipient(h *host, busy string) {
	h.follow(func(at stage, about string) (r reaction) {
		if at == atRcpt && strings.Contains(about, busy) {
			r.reply = "450 4.2.1 Mailbox busy"
		}
		return r
	})
}

// retryInClearText makes messages leave in two parts without a restart in between, which random steps seldom do.
func (a *audit) retryInClearText() {
	for name := range connectorOfHost {
		h := a.host(name)
		h.offered.Store(new(clearText))
		h.stop() // An open connection would keep its TLS.
		h.recover()
		deferRecipient(h, "bob@")
	}
	for range 8 {
		a.mail(a.random.IntN(len(a.nodes)))
	}
	a.wait(2 * time.Minute)
	a.settle()
}

func (a *audit) mail(node int) {
	var to []string
	for _, n := range a.random.Perm(6)[:1+a.random.IntN(3)] {
		to = append(to, []string{"ada@", "bob@"}[n%2]+[]string{"one.test", "two.test", "partner.test"}[n/2])
	}
	client := a.random.IntN(3)
	a.client.Store(int32(21 + client))
	name := a.submit(draft{from: usualSender, to: to, node: node})
	application := []string{"device scanner", "device erp", "(no device or account)"}[client]
	a.entries[name] = []string{"sites " + a.groupOf(a.nodes[node]), "applications " + application}
}

// removeSecond hands the history of an empty node over, and deletes its Server. The first attempt is called off.
func (a *audit) removeSecond() {
	handOver := func() {
		a.emptied = "second"
		a.publish()
		a.wait(time.Second)
		_, err := handoverv1.NewHandoverServiceClient(a.adminConnection()).HandOver(a.t.Context(), &handoverv1.HandOverRequest{Node: "second"})
		must(a.t, err)
	}
	handOver()
	a.emptied = ""
	a.publish()
	a.wait(time.Minute)
	a.mail(1)
	a.settle()
	a.compare(90 * 24 * time.Hour)
	for i, c := range a.connectors {
		a.connectors[i].fields = strings.NewReplacer(", second]", "]", "[second]", "[relay]").Replace(c.fields)
	}
	handOver()
	a.removed = "second"
	a.relays[1].stop()
	a.publish()
}

func (a *audit) restartNode(node int) {
	if a.nodes[node] == a.removed {
		return
	}
	a.relays[node].stop()
	a.mu.Lock()
	a.runs[a.nodes[node]]++
	a.mu.Unlock()
	a.restart(node)
}

// settle ends all faults, and waits for the last message.
func (a *audit) settle() {
	for name := range connectorOfHost {
		a.host(name).recover()
	}
	for node, r := range a.relays {
		if r.stops == nil {
			a.restartNode(node)
		}
	}
	for minutes := 0; len(a.journal.pending()) > 0; minutes++ {
		if minutes > 180 {
			a.t.Fatalf("still queued: %v", a.journal.pending())
		}
		a.wait(time.Minute)
	}
	a.wait(time.Minute)
}

// recorded is a row of a report, as the hosts have seen its mail.
type recorded struct {
	messages, recipients map[string]bool
	// runs has each message once for each run of a node that sent a part of it. The nodes know no more than that.
	runs map[string]bool
}

func (a *audit) records() map[string]recorded {
	a.mu.Lock()
	defer a.mu.Unlock()
	rows := map[string]recorded{}
	note := func(row, message, run, recipient string) {
		if rows[row].messages == nil {
			rows[row] = recorded{map[string]bool{}, map[string]bool{}, map[string]bool{}}
		}
		rows[row].messages[message], rows[row].runs[message+" "+run], rows[row].recipients[message+" "+recipient] = true, true, true
	}
	for i, s := range a.accepted {
		name := subjectOf(s.content)
		for _, to := range s.to {
			_, domain, _ := strings.Cut(to, "@")
			for _, row := range append([]string{"domains " + domain}, a.entries[name]...) {
				note(row, name, "", to)
			}
			copyTo := fmt.Sprint(to, i) // A duplicate has entered once, but has left twice.
			note("connectors "+connectorOfHost[s.host], name, s.run, copyTo)
			if s.security == clearText {
				note("no-tls "+domain, name, s.run, copyTo)
			}
		}
	}
	return rows
}

func (a *audit) compare(period time.Duration) {
	req := &trackingv1.TopRequest{AllNodes: true, Seconds: int64(period.Seconds())}
	for _, name := range []string{"sites", "applications", "connectors", "domains", "no-tls"} {
		req.Tables = append(req.Tables, trackingv1.TopTableKind(slices.Index(view.TopTables(), name)+1))
	}
	m, err := trackingv1.NewTopServiceClient(a.adminConnection()).Top(a.t.Context(), req)
	must(a.t, err)
	if len(m.GetMissing()) > 0 || m.GetTotals().GetMessages() != int64(a.sent) {
		a.t.Errorf("%v: %d messages were sent, but the totals are %v without %v", period, a.sent, m.GetTotals(), m.GetMissing())
	}
	if len(m.GetRemoved()) > 0 {
		a.t.Errorf("%v: the report lacks %v", period, m.GetRemoved())
	}
	want := a.records()
	for _, table := range m.GetTables() {
		for _, row := range table.GetRows() {
			name := view.TopName(table.GetKind()) + " " + row.GetName()
			if strings.HasSuffix(name, "-far") { // No outside host sees the connectors between the sites.
				continue
			}
			seen, messages := want[name], int(row.GetCounts().GetMessages())
			inBounds := len(seen.messages) <= messages && messages <= len(seen.runs)
			if !inBounds || row.GetApproximate() || int(row.GetCounts().GetRecipients()) != len(seen.recipients) {
				a.t.Errorf("%v: %s has %v, but the hosts have %d messages in %d parts for %d recipients",
					period, name, row.GetCounts(), len(seen.messages), len(seen.runs), len(seen.recipients))
			}
			delete(want, name)
		}
	}
	if len(want) > 0 {
		a.t.Errorf("%v: the report lacks %q", period, slices.Sorted(maps.Keys(want)))
	}
}
