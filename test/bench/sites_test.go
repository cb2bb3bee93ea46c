//go:build integration

package bench

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

// row is an organisation of sites in a row, with one node each. Mail enters at s0 and leaves at the last.
func row(sites int, next string) string {
	var s strings.Builder
	s.WriteString("kind: Organization\nname: bench\n")
	add := func(kind string, name any, spec string, args ...any) {
		fmt.Fprintf(&s, "---\nkind: %s\nname: s%v\nspec: {%s}\n", kind, name, fmt.Sprintf(spec, args...))
	}
	for i := range sites {
		add("RoutingGroup", i, "")
		add("Server", i, "routingGroup: s%d, fqdn: s%[1]d.bench.test", i)
		add("VirtualServer", i, "server: s%d, relay: {networks: [127.0.0.0/8]}", i)
		if i > 0 {
			add("RoutingGroupConnector", fmt.Sprint(i, "-in"), "sourceGroup: s%d, targetGroup: s%d", i-1, i)
			add("RoutingGroupConnector", fmt.Sprint(i, "-back"), "sourceGroup: s%d, targetGroup: s%d", i, i-1)
		}
	}
	add("SMTPConnector", "ink", "routingGroup: s%d, smartHosts: ['%s'], addressSpaces: ['*']", sites-1, strings.Replace(next, "127.0.0.1", "[127.0.0.1]", 1))
	return s.String()
}

// throughSites is the relay that all nodes of a row make together, once mail passes through it.
func throughSites(b *testing.B, c *harness.Cluster, sink *Sink) relay {
	nodes := c.Endpoints().Nodes
	var pids []int
	for _, n := range nodes {
		pids = append(pids, n.PID)
	}
	r := relay{"postroad", c.Node("s0").SMTP, func() []int { return pids }, func() {}, c.Node("s1").Metrics}
	r.round(b, sink, Load{Messages: 32, Size: 10 << 10, Sessions: 32, PerConn: 1, To: "someone@sink.test"})
	return r
}

// postfixRow is three Postfix hosts in a row. Each offers STARTTLS, and uses it towards the next.
func postfixRow(b *testing.B, next string) relay {
	var hosts []*harness.Postfix
	for i := range 3 {
		p := startPostfix(b, fmt.Sprintf("hop%d.test", i), map[string]string{"sink.test": next})
		hosts = append(hosts, p)
		next = p.Address()
	}
	return relay{name: "postfix", address: next, rest: func() {}, pids: func() []int {
		return slices.Concat(hosts[0].Processes(), hosts[1].Processes(), hosts[2].Processes())
	}}
}

// BenchmarkSites sends mail through three sites in a row, beside one node alone and beside three
// Postfix hosts. Postfix gets fewer messages, since it would take minutes otherwise.
func BenchmarkSites(b *testing.B) {
	sink := newSink(b)
	alone := relaying(b, sink.Address())[0]
	alone.name = "one node"
	relays := []relay{throughSites(b, harness.UpNotStrict(b, asMeasured, row(3, sink.Address()), upFlags()...), sink), alone, postfixRow(b, sink.Address())}
	rate := make(map[string][]float64)
	cost := make(map[string][]float64)
	transit := make(map[string][]float64)
	for b.Loop() {
		for range rounds {
			for _, r := range relays {
				load := Load{Messages: 2 * messages, Size: 10 << 10, Sessions: 32, PerConn: 50, To: "someone@sink.test"}
				if r.name == "postfix" {
					load.Messages /= 10
				}
				f := r.round(b, sink, load)
				rate[r.name] = append(rate[r.name], f.relayed)
				cost[r.name] = append(cost[r.name], f.cpu)
				load.Messages, load.Rate = 100, 50
				transit[r.name] = append(transit[r.name], ms(r.round(b, sink, load).transit))
			}
		}
	}
	compare(b, "relays through three sites", "messages", rate)
	compareCPU(b, cost)
	one := median(cost["one node"])
	hop := (median(cost["postroad"]) - one) / 2
	fmt.Printf("ratio: a hop between nodes costs %.2f times a plain relay (%.0f µs to %.0f µs)\n", hop/one, hop, one)
	fmt.Printf("at 50 messages a second, the median time from the client's 250 to the last hop is %.1f ms; through Postfix it is %.1f ms\n",
		median(transit["postroad"]), median(transit["postfix"]))
	b.ReportMetric(hop/one, "hop-to-relay")
	b.ReportMetric(median(transit["postroad"]), "transit-ms")
}

// BenchmarkDistance has two sites that are 100 ms apart.
func BenchmarkDistance(b *testing.B) {
	const roundTrip = 100 * time.Millisecond
	sink := newSink(b)
	port := harness.Ports(b, 7)
	at := func(i int) string { return fmt.Sprint("127.0.0.1:", port+i) }
	// With addresses in the file and no --base-port, `postroad up` leaves the way through the proxy alone.
	const addresses = "fqdn: s%d.bench.test, smtpAddress: '%s', gossipAddress: '%s', adminAddress: '%s'"
	organization := strings.NewReplacer(
		"fqdn: s0.bench.test", fmt.Sprintf(addresses, 0, at(0), at(1), at(2)), "server: s0", "server: s0, bindings: ['"+at(0)+"']",
		"fqdn: s1.bench.test", fmt.Sprintf(addresses, 1, at(6), at(4), at(5)), "server: s1", "server: s1, bindings: ['"+at(3)+"']",
	).Replace(row(2, sink.Address()))
	file := filepath.Join(b.TempDir(), "far.yaml")
	if err := os.WriteFile(file, []byte(organization), 0o600); err != nil {
		b.Fatal(err)
	}
	c := harness.UpAgain(b, b.TempDir(), append(upFlags(), "--file", file)...)
	far, err := farAt(at(6), at(3), roundTrip)
	if err != nil {
		b.Fatal(err)
	}
	defer far.Close()
	r := throughSites(b, c, sink)
	if far.Connections() == 0 {
		b.Fatal("mail does not take the long way")
	}
	var transit, rate []float64
	for b.Loop() {
		for range rounds {
			transit = append(transit, ms(r.round(b, sink, Load{Messages: 10, Rate: 3, Size: 2 << 10, Sessions: 1, PerConn: 50, To: "someone@sink.test"}).transit))
			rate = append(rate, 8*float64(5<<20)/1e6*r.round(b, sink, Load{Messages: 30, Size: 5 << 20, Sessions: 4, PerConn: 50, To: "someone@sink.test"}).relayed)
		}
	}
	fmt.Printf("over a round trip of %.0f ms, a small message arrives %.0f ms after the client's 250, and messages of 5 MiB cross at %.0f Mbit/s\n",
		ms(roundTrip), median(transit), median(rate))
	b.ReportMetric(median(transit), "transit-ms")
	b.ReportMetric(median(rate), "Mbit/s")
}
