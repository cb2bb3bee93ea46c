package directory_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/postroad/postroad/store/directory"
)

func virtualServerWith(name, spec string) string {
	return fmt.Sprintf("{kind: VirtualServer, name: %s, spec: {server: oslo-1, %s}}\n---\n", name, spec)
}

func TestCheckGivesTheFindingsOfDoctor(t *testing.T) {
	const (
		key     = "tls: {certificateFile: /mx.crt, keyFile: /mx.key}"
		devices = "bindings: [':26'], clients: [10.0.0.1], "
		limit   = "bindings: [':26'], rateLimits: [{per: account, recipients: 10, period: 1h"
		source  = "{kind: DirectorySource, name: ad, spec: {passwordsOnly: true, plaintext: true, bases: ['dc=corp'], urls: "
	)
	x := func(spec string) string { return virtualServerWith("x", spec) }
	device := func(address string) string {
		return x("relay: {only: true}") + "{kind: Device, name: d, spec: {virtualServers: [x], addresses: [" + address + "]}}"
	}
	for _, c := range []struct{ add, want string }{
		{x("relay: {networks: [11.0.0.0/9]}"), "VirtualServer/x: relay.networks: Every host in 11.0.0.0/9 may relay, and that range " +
			"includes public addresses of others. Narrow relay.networks to your own hosts. [wide-networks]"},
		{x("protocol: {xclientNetworks: [11.0.0.0/9]}"), "protocol.xclientNetworks: Every host in 11.0.0.0/9 may claim any address"},
		{x("preset: relay, clients: [11.0.0.0/15]"), "clients: Every host in 11.0.0.0/15 may relay"},
		{x("relay: {networks: [11.0.0.0/16, 10.0.0.0/8, 'fd00::/8']}"), ""},
		{x("relay: {networks: [11.0.0.0/9]}, state: stopped"), ""},
		{x("relay: {networks: [11.0.0.0/9]}, bindings: ['127.0.0.1:26']"), ""},
		{x("relay: {networks: [11.0.0.0/9, nonsense]}"), ""},
		{x("authentication: {basicInClear: true}"), "[cleartext-passwords]"},
		{x("authentication: {basicInClear: true}, tls: {required: true}"), ""},
		{x("authentication: {ldap: {source: ad}}") + source + "['ldap://dc.corp.example']}}", "DirectorySource/ad: plaintext: The passwords of users"},
		{x("authentication: {ldap: {source: ad}}") + source + "['ldap://127.0.0.1']}}", ""},
		{x("preset: submission"), "and then name them in tls.certificateFile and tls.keyFile. [internal-certificate]"},
		{x("preset: submission, " + key), ""},
		{x(devices+"oldDevices: {tls: true}, "+key) + virtualServerWith("z", key), "VirtualServer/z also uses the key /mx.key"},
		{x(devices+"oldDevices: {bareLineFeeds: true}, "+key) + virtualServerWith("z", key), ""},
		{x(limit + "}]"), "VirtualServer/oslo-1-smtp: rateLimits: Users can sign in here and send without the rate limit that VirtualServer/x has"},
		{x(limit + ", dryRun: true}]"), ""},
		{device("10.0.0.0/8"), ""},
		{device("172.0.0.0/9"), "Device/d: addresses: Every host in 172.0.0.0/9 may relay"},
		{device("11.0.0.0-11.2.0.50"), "Every host in 11.0.0.0/15 may relay"},
		{strings.Replace(device("10.1.0.40"), "relay:", "connectionControl: {networks: [10.1.0.0/16]}, relay:", 1), "can relay at no virtual server"},
	} {
		_, warnings := directory.CheckOffline(withDocuments(t, strings.TrimSuffix(c.add, "---\n")))
		coded := slices.DeleteFunc(warnings, func(p directory.Problem) bool { return !strings.HasSuffix(p.Rule, "]") })
		if len(coded) != min(len(c.want), 1) || !strings.Contains(fmt.Sprint(coded), c.want) {
			t.Errorf("%s\ngot  %v\nwant %s", c.add, coded, c.want)
		}
	}
}

func TestAChangeGivesOnlyTheWarningsThatItBringsAbout(t *testing.T) {
	const standing = "relay: {networks: [11.0.0.0/9]}, limits: {timeout: 1m}"
	stored := withDocuments(t, strings.TrimSuffix(virtualServerWith("x", standing), "---\n"))
	config := map[directory.Key]*directory.Object{}
	for _, o := range stored {
		if o.GetRecipient() == nil {
			config[directory.KeyOf(o)] = o
		}
	}
	nobody := func(string) string { return "" }
	for _, c := range []struct{ name, spec, want string }{
		{"z", "bindings: [':26']", ""},
		{"z", "bindings: [':26'], " + standing, "z limits.timeout, z relay.networks"},
		{"x", "greeting: hello, " + standing, ""},
		{"x", "bindings: [':26'], " + standing, ""},
		{"x", strings.Replace(standing, "11.", "12.", 1), "x relay.networks"},
		{"z", "bindings: [':26'], authentication: {basicInClear: true}", "z authentication.basicInClear"},
	} {
		all := withDocuments(t, strings.TrimSuffix(virtualServerWith(c.name, c.spec), "---\n"))
		after := all[len(all)-1]
		changes := []directory.Change{{Before: config[directory.KeyOf(after)], After: after}}
		applied, err := directory.Stored{Config: config, AddressOwner: nobody, GUIDOwner: nobody}.Validate(changes)
		var got []string
		for _, w := range applied {
			got = append(got, w.Name+" "+w.Field)
		}
		if err != nil || strings.Join(got, ", ") != c.want {
			t.Errorf("%s with %s: got %v and %v, want %s", c.name, c.spec, applied, err, c.want)
		}
		if compared := directory.NewWarnings(stored, changes); !slices.Equal(compared, applied) {
			t.Errorf("%s with %s: a viewer gets %v, and an administrator %v", c.name, c.spec, compared, applied)
		}
	}
}

func TestCheckHasTheThresholdsOfDoctor(t *testing.T) {
	const (
		rome    = "{kind: RoutingGroup, name: rome}\n---\n{kind: RoutingGroupConnector, name: out, spec: {sourceGroup: paris, targetGroup: rome}}\n---\n"
		back    = rome + "{kind: RoutingGroupConnector, name: back, spec: {sourceGroup: rome, targetGroup: paris, disabled: %t}}"
		bySMTP  = rome + "{kind: SMTPConnector, name: back, spec: {routingGroup: rome, smartHosts: [mx.example.com], connectedGroups: [{group: paris}]}}"
		oneWay  = "no connector leads from rome back to paris"
		forAll  = "oldDevices: applies to every client"
		shutOut = "has that address among its clients"
	)
	x := func(spec string) string { return virtualServerWith("x", "bindings: [':26'], "+spec) }
	for _, c := range []struct {
		add, warning string
		want         bool
	}{
		{fmt.Sprintf(back, false), oneWay, false},
		{fmt.Sprintf(back, true), oneWay, true},
		{bySMTP, oneWay, false},
		{x("oldDevices: {tls: true}"), forAll, true},
		{x("oldDevices: {tls: true}"), "a copy of this virtual server, without its RSA certificate, that", true},
		{x("oldDevices: {senderDomain: example.com}"), "RSA", false},
		{x("oldDevices: {tls: true}, clients: [0.0.0.0/0]"), forAll, true},
		{x("oldDevices: {tls: true}, clients: [10.0.0.0/8]"), forAll, false},
		{x("oldDevices: {tls: true}, authentication: {required: true}"), forAll, true},
		{x("oldDevices: {senderDomain: example.com}"), forAll, true},
		{x("oldDevices: {senderDomain: example.com}, authentication: {required: true}"), forAll, false},
		{x("oldDevices: {senderDomain: example.com}, relay: {only: true, networks: [10.0.0.0/8]}"), forAll, false},
		{"{kind: VirtualServer, name: paris-1-smtp, spec: {server: paris-1, bindings: [':2501'], clients: [10.0.0.0/8]}}", shutOut, true},
	} {
		warnings := directory.Warnings(withDocuments(t, strings.TrimSuffix(c.add, "---\n")))
		if got := strings.Contains(fmt.Sprint(warnings), c.warning); got != c.want {
			t.Errorf("%s\nwarns %q: %t, want %t; all warnings: %v", c.add, c.warning, got, c.want, warnings)
		}
	}
}
