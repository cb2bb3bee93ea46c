package directory_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/postroad/postroad/store/directory"
)

func TestReviewCountsRelayAddresses(t *testing.T) {
	object := func(kind, name, fields string) string {
		return "\n---\n{kind: " + kind + ", name: " + name + ", spec: {" + fields + "}}"
	}
	mx := func(fields string) string { return object("VirtualServer", "mx", "routingGroup: paris, "+fields) }
	relay := func(networks string) string { return mx("relay: {only: true, networks: [" + networks + "]}") }
	device := func(fields string) string { return object("Device", "d", "addresses: "+fields) }
	lab := object("VirtualServer", "lab", "server: a, clients: [10.1.0.0/30]")
	other := object("VirtualServer", "other", "server: a, clients: [10.7.0.1]")
	second := object("Server", "b", "routingGroup: paris")
	blocking := mx("relay: {only: true}, connectionControl: {networks: [10.1.0.0/25]}")
	for name, c := range map[string]struct{ before, after, want string }{
		"wider":               {relay("10.0.0.0/24"), relay("10.0.0.0/23"), "256 more addresses"},
		"narrower":            {relay("10.0.0.0/23"), relay("10.0.0.0/24"), ""},
		"wrong length":        {relay(""), relay("172.16.0.0/8"), "16,777,216 more addresses, 15,728,640 of them public"},
		"host bits":           {relay(""), relay("192.168.1.10/11"), "2,097,152 more addresses, 2,031,616 of them public"},
		"wrong digit":         {relay(""), relay("192.169.1.0/24"), "256 more public addresses"},
		"IPv6":                {relay(""), relay("'fd00::/64'"), "2^64 more addresses"},
		"public IPv6":         {relay(""), relay("'2001:db8::/48', 10.0.0.1"), "over 2^80 more addresses, 2^80 of them public"},
		"device":              {relay(""), relay("") + device("[10.1.0.4]"), "1 more address"},
		"public device":       {relay(""), relay("") + device("[11.1.0.4]"), "1 more public address"},
		"range":               {relay(""), relay("") + device("[10.9.0.44 - 10.200.0.9]"), "12,517,342 more addresses"},
		"device in a network": {relay("10.0.0.0/8"), relay("10.0.0.0/8") + device("[10.1.0.4]"), ""},
		"device to network":   {relay("") + device("[10.1.0.4]"), relay("10.1.0.4"), ""},
		"device's note":       {relay("") + device("[10.1.0.4]"), relay("") + device("[10.1.0.4], note: x"), ""},
		"idle device":         {mx(""), mx("") + device("[10.1.0.4]"), ""},
		"device gets a port":  {mx("") + device("[10.1.0.4]"), relay("") + device("[10.1.0.4]"), "1 more address"},
		"blocked device":      {blocking, blocking + device("[10.1.0.0/24]"), "128 more addresses"},
		"shared port":         {relay("") + lab, relay("") + lab + device("[10.1.0.0/24]"), "252 more addresses"},
		"device as a client":  {lab + other, lab + other + device("[10.1.0.0/24], virtualServers: [other]"), "252 more addresses"},
		"nested clients": {mx("") + lab, mx("") + lab + object("VirtualServer", "wide", "server: a, preset: relay, clients: [10.1.0.1, 10.1.0.2-10.1.0.9, 10.1.0.0/24]"),
			"253 more addresses"},
		"proxy":           {relay("10.0.0.1"), mx("relay: {only: true}, protocol: {proxyNetworks: [10.2.0.0/24]}"), "256 more addresses"},
		"one more server": {relay("10.0.0.0/8"), relay("10.0.0.0/8") + second, ""},
		"server with a network": {lab, lab + second + object("VirtualServer", "b", "server: b, relay: {networks: [10.0.0.0/24]}"),
			"256 more addresses"},
	} {
		const server = "{kind: Server, name: a, spec: {routingGroup: paris}}"
		before, after := decodeAll(t, server+c.before), decodeAll(t, server+c.after)
		var counts []string
		for _, w := range directory.AccessWarnings(before, changesBetween(before, after)) {
			_, count, _ := strings.Cut(w.Rule, "(")
			count, _, _ = strings.Cut(count, ")")
			counts = append(counts, count)
		}
		if got := strings.Join(counts, " | "); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

// largeReview returns the review of one more Device among 2,000 clients and 2,000 Devices.
func largeReview(t *testing.T, servers int) []directory.Problem {
	var clients, objects []string
	for i := range 2000 {
		clients = append(clients, fmt.Sprintf("10.1.%d.%d", i/100, i%100*2))
		objects = append(objects, fmt.Sprintf("{kind: Device, name: d%d, spec: {addresses: [10.2.%d.%d], virtualServers: [mx]}}", i, i/100, i%100*2))
	}
	for i := range servers {
		objects = append(objects, fmt.Sprintf("{kind: Server, name: s%d, spec: {routingGroup: paris}}", i))
	}
	objects = append(objects, "{kind: VirtualServer, name: mx, spec: {routingGroup: paris, preset: relay, clients: ["+strings.Join(clients, ", ")+"]}}")
	all := decodeAll(t, strings.Join(objects, "\n---\n"))
	return directory.AccessWarnings(all[1:], []directory.Change{{After: all[0]}})
}

func TestReviewOfALargeOrganization(t *testing.T) {
	if got := largeReview(t, 200); len(got) != 1 || !strings.Contains(got[0].Rule, "197 more, this change lets 10.2.0.0 relay") {
		t.Errorf("got %v", got)
	}
}
