package directory_test

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

func TestChooser(t *testing.T) {
	server := func(name, binding string, clients ...string) directory.VirtualServer {
		return directory.VirtualServer{Name: name, Spec: &directoryv1.VirtualServer{Bindings: []string{binding}, Clients: clients}}
	}
	list := []directory.VirtualServer{
		server("all", ":25"),
		server("office", "0.0.0.0:25", "10.0.0.0/8", "2001:db8::/32", "10.20.8.15"),
		server("printers", "192.0.2.1:25", "10.20.8.10-10.20.8.19", "2001:db8::/64"),
		server("lonely", ":26", "10.0.0.0/8"),
	}
	chooser := directory.NewChooser(list)
	for _, c := range []struct{ local, client, want string }{
		{"192.0.2.1:25", "198.51.100.1", "all "},
		{"192.0.2.1:25", "10.20.8.9", "office 10.0.0.0/8"},
		{"192.0.2.1:25", "10.20.8.10", "printers 10.20.8.10-10.20.8.19"},
		{"192.0.2.1:25", "::ffff:10.20.8.19", "printers 10.20.8.10-10.20.8.19"},
		{"192.0.2.1:25", "10.20.8.20", "office 10.0.0.0/8"},
		{"192.0.2.1:25", "10.20.8.15", "office 10.20.8.15"},
		{"192.0.2.1:25", "2001:db8::1%eth0", "printers 2001:db8::/64"},
		{"192.0.2.1:25", "2001:db8:0:1::1", "office 2001:db8::/32"},
		{"192.0.2.2:25", "10.20.8.10", "office 10.0.0.0/8"},
		{":25", "10.20.8.10", "printers 10.20.8.10-10.20.8.19"},
		{":26", "10.20.8.10", "lonely 10.0.0.0/8"},
		{":26", "11.0.0.0", "none"},
		{":27", "10.20.8.10", "none"},
	} {
		got := "none"
		if i, entry := chooser.Choose(directory.ParseBinding(c.local), netip.MustParseAddr(c.client)); i >= 0 {
			got = list[i].Name + " " + entry
		}
		if got != c.want {
			t.Errorf("%s at %s: got %q, want %q", c.client, c.local, got, c.want)
		}
	}
	for client, want := range map[string]string{"198.51.100.1": " all", "10.20.8.10": " office printers lonely"} {
		got := ""
		for _, v := range directory.ReachedBy(list, netip.MustParseAddr(client)) {
			got += " " + v.Name
		}
		if got != want {
			t.Errorf("%s reaches%s, want%s", client, got, want)
		}
	}
}

func TestValidateClients(t *testing.T) {
	for _, c := range []struct{ a, b, want string }{
		{"", "clients: [10.0.0.0/8]", ""},
		{"", "bindings: ['192.0.2.1:25'], preset: relay, clients: [10.0.0.0/8]", ""},
		{"clients: [10.0.0.0/24]", "clients: [10.0.1.0/24, 10.0.0.200-10.0.1.7]", ""},
		{"clients: [10.0.0.0/24]", "bindings: [':26'], clients: [10.0.0.0/24]", ""},
		{"", "bindings: ['192.0.2.1:25']", "share the port by listing clients"},
		{"clients: [10.0.0.0/24]", "clients: [10.0.0.0-10.0.0.255]", "10.0.0.0-10.0.0.255 overlaps 10.0.0.0/24 of VirtualServer/a on :25, and neither is narrower"},
		{"clients: [10.0.0.1-10.0.0.5]", "clients: [10.0.0.5-10.0.0.9]", "neither is narrower"},
		{"", "clients: [10.0.0.9-10.0.0.1]", "ends before it begins"},
		{"", "clients: [10.0.0.1-9]", "must be an IP address, a network or a range"},
		{"", "clients: ['10.0.0.1-::1']", "mixes IPv4 and IPv6"},
		{"", "preset: relay, clients: [0.0.0.1-255.255.255.255]", "makes an open relay"},
		{"", "preset: relay, clients: ['::/0']", "makes an open relay"},
		{"", "preset: relay, clients: [0.0.0.0/0], relay: {networks: [10.0.0.0/8]}", ""},
		{"", "bindings: [':26', '192.0.2.1:26']", "is covered by an earlier entry"},
		{"", "bindings: [':26'], oldDevices: {bareLineFeeds: true}", "allows SMTP smuggling"},
		{"", "clients: [10.0.0.1], oldDevices: {tls: true, bareLineFeeds: true, senderDomain: example.test}", ""},
		{"", "clients: [10.0.0.1], oldDevices: {senderDomain: '@example.test'}", "oldDevices.senderDomain"},
	} {
		text := fmt.Sprintf("kind: VirtualServer\nname: a\nspec: {server: paris-1, %s}\n---\nkind: VirtualServer\nname: b\nspec: {server: paris-1, %s}", c.a, c.b)
		err := directory.Invalid(directory.Validate(withDocuments(t, text)))
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("{%s} and {%s}: got %v, want %q", c.a, c.b, err, c.want)
		}
	}
}

func TestClientsThatShutOutANode(t *testing.T) {
	for spec, warned := range map[string]bool{"preset: relay": false, "preset: relay, protocol: {without: [starttls]}": true} {
		w := directory.Warnings(withDocuments(t, "kind: VirtualServer\nname: x\nspec: {server: paris-1, bindings: [':2501'], clients: [127.0.0.0/8], "+spec+"}"))
		if got := strings.Contains(fmt.Sprint(w), "cannot deliver to paris-1"); got != warned {
			t.Errorf("%s: %v", spec, w)
		}
	}
}

func TestPresetRelayTakesItsNetworksFromClients(t *testing.T) {
	v := &directoryv1.VirtualServer{Preset: directoryv1.Preset_PRESET_RELAY, Clients: []string{"10.0.0.3-10.0.0.8"}}
	if got := fmt.Sprint(directory.WithPreset(v).GetRelay().GetNetworks()); got != "[10.0.0.3/32 10.0.0.4/30 10.0.0.8/32]" {
		t.Error(got)
	}
	ch, err := directory.Merge(&directoryv1.Object{Spec: &directoryv1.Object_VirtualServer{VirtualServer: v}}, nil)
	if err != nil || ch.After.GetVirtualServer().GetRelay() == nil {
		t.Errorf("stored without relay, on which nodes of 0.3.0 crash: %v", err)
	}
	v.Relay = &directoryv1.RelayPolicy{Networks: []string{"10.0.0.4"}}
	if got := fmt.Sprint(directory.WithPreset(v).GetRelay().GetNetworks()); got != "[10.0.0.4]" {
		t.Errorf("clients widened relay.networks to %s", got)
	}
}

// The networks of a range follow each other without a gap, from its first address to its last.
func FuzzClientRange(f *testing.F) {
	for _, s := range []string{"10.0.0.3 - 10.0.9.8", "::/0", "0.0.0.0-255.255.255.255", "::ffff:10.0.0.0/104", "::1-ffff::", "10.0.0.7/24"} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, text string) {
		r, err := directory.ParseClientRange(text)
		if err != nil {
			return
		}
		next := r.First
		for _, p := range r.Networks() {
			if p.Addr() != next || p != p.Masked() {
				t.Fatalf("%s: %s does not begin at %s", text, p, next)
			}
			b := p.Addr().AsSlice()
			for i := p.Bits(); i < len(b)*8; i++ {
				b[i/8] |= 0x80 >> (i % 8)
			}
			last, _ := netip.AddrFromSlice(b)
			next = last.Next()
		}
		if next != r.Last.Next() {
			t.Fatalf("%s: the networks end before %s", text, next)
		}
	})
}

func TestHeaderSizeWithoutEffectIsWarnedOf(t *testing.T) {
	for size, want := range map[string]int{"1MiB": 0, "2MiB": 1} {
		w := directory.Warnings(withDocuments(t, "kind: VirtualServer\nname: x\nspec: {server: paris-1, bindings: [':2501'], limits: {maxHeaderSize: "+size+"}}"))
		if got := strings.Count(fmt.Sprint(w), "limits.maxHeaderSize"); got != want {
			t.Errorf("%s gives the warnings %v", size, w)
		}
	}
}
