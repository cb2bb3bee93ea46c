package examine

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"testing"

	"github.com/miekg/dns"

	"github.com/postroad/postroad/internal/testport"
	"github.com/postroad/postroad/node/admin/doctor"
)

// Each fault of a record is found, and is gone when the records of its cure are published.
func TestRecordsAndTheirCures(t *testing.T) {
	change := func(old, with string) string { return strings.Replace(internetZone, old, with, 1) }
	for _, c := range []struct{ name, zone, addresses, want string }{
		{"four records removed", without(internetZone, "MX", "spf1", "PTR", "DKIM1"), "", "FAIL host-ptr, FAIL mx, FAIL spf-record, FAIL dkim"},
		{"no MX", without(internetZone, "MX"), "", "FAIL mx, effect spf-address"},
		{"no address", without(internetZone, "A 192.0.2.1"), "", "FAIL host-address, effect host-ptr, effect mx, effect spf-address"},
		{"old address", change("A 192.0.2.1", "A 192.0.2.9"), "", "FAIL host-address, effect host-ptr, effect spf-address"},
		{"MX with a slip", change("10 mail.", "10 mial."), "", "FAIL mx, effect spf-address"},
		{"MX elsewhere", change("10 mail.example.com", "10 gate.example.net"), "", "FAIL mx, effect spf-address"},
		{"PTR of the provider", change("PTR mail.example.com", "PTR host1.example.net"), "", "FAIL host-ptr"},
		{"PTR with another name", change("PTR mail.", "PTR www.") + "www.example.com. A 192.0.2.1", "", "WARN host-ptr"},
		{"SPF of an earlier provider", change("spf1 mx", "spf1 a:gate.example.net"), "", "FAIL spf-address"},
		{"earlier provider, and the hosts file", strings.Replace(change("spf1 mx", "spf1 a:gate.example.net"), "A 192.0.2.1", "A 127.0.1.1", 1), "", "FAIL spf-address"},
		{"SPF declines mail", change("spf1 mx", "spf1"), "", "FAIL spf-address"},
		{"two SPF records", internetZone + `example.com. TXT "v=spf1 ip4:198.51.100.25 -all"`, "", "FAIL spf-record"},
		{"another key", change("p=a2V5", "p=b2xk"), "", "FAIL dkim"},
		{"key in test mode", change("k=rsa;", "t=y;"), "", "WARN dkim"},
		{"no DMARC", without(internetZone, "DMARC1"), "", "WARN dmarc"},
		{"two DMARC records", internetZone + `_dmarc.example.com. TXT "v=DMARC1; p=reject"`, "", "WARN dmarc"},
		{"IPv6 forgotten", internetZone, "192.0.2.1 2001:db8::1", "FAIL host-address, effect spf-address, FAIL host-ptr"},
		{"behind NAT", without(internetZone, "MX", "spf1", "PTR"), "10.0.0.1", "WARN host-ptr, WARN mx, WARN spf-record"},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := newWorldRig(t, internetHost, c.zone, cmp.Or(c.addresses, "192.0.2.1"))
			for _, f := range r.expect(c.want) {
				if f.GetCausedBy() == "" {
					r.publish(f.GetPaste())
				}
			}
			r.expect("")
		})
	}
}

func TestHealthyInstallationsRaiseNoAlarm(t *testing.T) {
	unsigned := without(internetHost, "DKIMKey")
	inside := "example.com. NS dc.example.com.\ndc.example.com. A 10.0.0.2\nmail.example.com. A 10.0.0.1"
	gateway := strings.NewReplacer("10 mail.example.com", "10 gate.example.net", "spf1 mx", "spf1 a:mail.example.com").Replace(internetZone)
	for _, c := range []struct{ name, yaml, zone, addresses string }{
		{"Internet host", internetHost, internetZone, "192.0.2.1"},
		{"NAT", internetHost, internetZone, "10.0.0.1"},
		{"inside relay with an empty DNS", internetHost, "", "10.0.0.1"},
		{"inside relay with an office's IPv6 address", unsigned, "", "10.0.0.1 2001:db8::1"},
		{"split DNS behind NAT", internetHost, inside, "10.0.0.1"},
		{"split DNS on a public address", internetHost, inside + "\n1.2.0.192.in-addr.arpa. PTR mail.example.com.", "192.0.2.1"},
		{"own name from the hosts file", internetHost, strings.NewReplacer("A 192.0.2.1", "A 127.0.1.1", "spf1 mx", "spf1 ip4:192.0.2.1").Replace(internetZone), "192.0.2.1"},
		{"SPF names the host of the hosts file", internetHost, strings.Replace(internetZone, "A 192.0.2.1", "A 127.0.1.1", 1), "192.0.2.1"},
		{"private address in the hosts file", internetHost, strings.Replace(internetZone, "A 192.0.2.1", "A 10.0.0.1", 1), "192.0.2.1 10.0.0.1"},
		{"hosts file beside a public AAAA record", internetHost, strings.Replace(internetZone, "A 192.0.2.1", "A 127.0.1.1\nmail.example.com. AAAA 2001:db8::1", 1), "192.0.2.1"},
		{"gateway that alone may connect", withSettings("connectionControl: {only: true, networks: [198.51.100.25]}"), gateway, "192.0.2.1"},
		{"gateway before NAT", internetHost, gateway, "10.0.0.1"},
		{"provider shares the domain", strings.Replace(internetHost, "domain: example.com}", "domain: example.com, shared: true}", 1), gateway, "192.0.2.1"},
		{"smart host", internetHost + "---\n{kind: SMTPConnector, name: out, spec: {routingGroup: paris, addressSpaces: ['*'], smartHosts: ['[127.0.0.1]:1'], schedule: never}}",
			without(internetZone, "PTR", "spf1"), "192.0.2.1"},
		{"MX with another name of ours", internetHost, strings.Replace(internetZone, "10 mail.", "10 mx.", 1) + "mx.example.com. A 192.0.2.1", "192.0.2.1"},
		{"parked domain", strings.Replace(internetHost, "corp.internal", "old.example.com", 1),
			internetZone + "old.example.com. MX 0 .\nold.example.com. TXT \"v=spf1 -all\"", "192.0.2.1"},
	} {
		t.Run(c.name, func(t *testing.T) { newWorldRig(t, c.yaml, c.zone, c.addresses).expect("") })
	}
}

func TestTrialAsksNoNameServer(t *testing.T) {
	yaml := strings.Replace(withSettings("bindings: ['127.0.0.1:2525']"), `outbound: {dnsServers: ["$DNS"]},`, "", 1)
	if w := newWorldRig(t, yaml, "", "").node.newWorld(); len(w.serverSets()) > 0 {
		t.Fatalf("a node on loopback with a made-up name would ask %s", w.serverSets()[0].Object)
	}
}

func TestFailingResolverIsOneFinding(t *testing.T) {
	r := newWorldRig(t, internetHost+"---\n{kind: SMTPConnector, name: out, spec: {routingGroup: paris, addressSpaces: [example.org], smartHosts: ['[gate.example.net]']}}", "", "192.0.2.1")
	r.mu.Lock()
	r.rcode = dns.RcodeRefused
	r.mu.Unlock()
	r.expect("FAIL resolver, effect smart-host-name")

	newWorldRig(t, strings.Replace(internetHost, `["$DNS"]`, `["`+testport.Address(t)+`", "$DNS"]`, 1), internetZone, "192.0.2.1").expect("WARN resolver")
	newWorldRig(t, strings.Replace(internetHost, `["$DNS"]`, `["$DNS"], dane: true`, 1), internetZone, "192.0.2.1").expect("WARN resolver-dnssec")
}

func TestSmartHostInTheHostsFileNeedsNoDNS(t *testing.T) {
	host := strings.Replace(startProvider(t).address, "127.0.0.1", "listed.example.net", 1)
	const settings = "connectorsOnly: true, senderAuthentication: {exemptNetworks: [0.0.0.0/0, '::/0']}"
	r := newWorldRig(t, withSettings(settings)+connectorTo("a", "", host), "", "192.0.2.1")
	r.expect("", smartHostChecks()...)
	r.mu.Lock()
	r.rcode = dns.RcodeRefused
	r.mu.Unlock()
	r.expect("", append(smartHostChecks(), doctor.Resolver)...)
}

func TestSilentDNSBetweenNodes(t *testing.T) {
	const second = "---\n{kind: Server, name: paris-2, spec: {routingGroup: paris, fqdn: two.example.com%s}}"
	for _, c := range []struct {
		more  string
		fault error
		want  string
	}{
		{"", nil, ""},
		{"", &net.DNSError{IsTimeout: true}, "WARN resolver"},
		{"", &net.DNSError{IsNotFound: true}, ""},
		{", adminAddress: '10.0.0.2:6910'", &net.DNSError{IsTimeout: true}, ""},
	} {
		r := newWorldRig(t, internetHost+fmt.Sprintf(second, c.more), internetZone, "192.0.2.1")
		r.lookUpFault = c.fault
		r.expect(c.want, doctor.Resolver)
	}
}

func TestManyDomains(t *testing.T) {
	const n = 1000
	var domains, zone strings.Builder
	for i := range n {
		fmt.Fprintf(&domains, "{domain: d%d.example}, ", i)
		fmt.Fprintf(&zone, "d%d.example. MX 10 mail.example.com.\nd%[1]d.example. TXT \"v=spf1 mx -all\"\n", i)
	}
	r := newWorldRig(t, strings.Replace(internetHost, "{domain: corp", domains.String()+"{domain: corp", 1), without(internetZone, "DKIM1")+zone.String(), "192.0.2.1")
	found := r.examine(doctor.DKIM, doctor.DMARC)
	if f := found[0]; f.GetCode() != doctor.DKIM || f.GetResult() != doctor.Fail {
		t.Errorf("the fault of the main domain does not come first: %v", f)
	}
	// All other domains lack DMARC. Each is listed, summed up, or said to be left out.
	count := 0
	for _, f := range found {
		more := 1
		if _, rest, ok := strings.Cut(f.GetText(), " and "); ok && f.GetObject() == "others" {
			_, _ = fmt.Sscan(rest, &more)
			more += 3
		} else if f.GetResult() == doctor.Skip {
			_, _ = fmt.Sscan(f.GetObject(), &more)
			t.Log("left out:", more)
		}
		if f.GetCode() == doctor.DMARC {
			count += more
		}
	}
	if count != n || len(found) > 25 {
		t.Errorf("%d findings account for %d of %d domains", len(found), count, n)
	}
}

func TestUnsafeSettings(t *testing.T) {
	const second = "---\n{kind: Server, name: paris-2, spec: {routingGroup: paris, fqdn: two.example.com}}"
	const public, private = "192.0.2.1", "10.0.0.1"
	ownCertificate := strings.Replace(internetHost, "tls: {certificateFile: /mx.crt, keyFile: /mx.key}, $MORE", "$MORE", 1)
	for _, c := range []struct{ name, yaml, address, want string }{
		{"all except", withSettings("relay: {allExcept: true, force: true, networks: [198.51.100.0/24]}"), public, "FAIL open-relay"},
		{"two halves", withSettings("relay: {networks: [0.0.0.0/1, 128.0.0.0/1]}"), public, "FAIL open-relay, effect wide-networks"},
		{"all of IPv6", withSettings("relay: {networks: ['2000::/3']}"), public, "FAIL open-relay, effect wide-networks"},
		{"open on a private address", withSettings("relay: {allExcept: true, force: true}"), private, "WARN open-relay"},
		{"open to those who may connect", withSettings("relay: {allExcept: true, force: true}, connectionControl: {only: true, networks: [10.0.0.0/8]}"), public, ""},
		{"open after signing in", withSettings("relay: {allExcept: true, force: true}, authentication: {required: true}"), public, ""},
		{"open connector", internetHost + "---\n{kind: SMTPConnector, name: out, spec: {routingGroup: paris, addressSpaces: ['*'], allowRelay: true, forceOpenRelay: true}}", public, "FAIL open-relay"},
		{"two public /8", withSettings("relay: {networks: [12.0.0.0/7], force: true}"), public, "FAIL open-relay, effect wide-networks"},
		{"two public /8, one refused", withSettings("relay: {networks: [12.0.0.0/7], force: true}, connectionControl: {networks: [12.0.0.0/8]}"), public, "WARN wide-networks"},
		{"private networks", withSettings("relay: {networks: [10.0.0.0/8, 172.16.0.0/12, 192.168.0.0/16, 127.0.0.0/8, 'fd00::/8', 192.0.2.0/24]}"), public, ""},
		{"beyond a private network", withSettings("relay: {networks: [172.16.0.0/8]}"), public, "WARN wide-networks"},
		{"XCLIENT for all", withSettings("protocol: {xclientNetworks: [0.0.0.0/0]}"), public, "WARN wide-networks"},
		{"passwords in the clear", withSettings("authentication: {basicInClear: true}"), private, "WARN cleartext-passwords"},
		{"passwords on loopback", withSettings("authentication: {basicInClear: true}, bindings: ['127.0.0.1:25']"), private, ""},
		{"unknown recipients", withSettings("recipientFilter: {acceptUnknown: true}"), public, "WARN backscatter"},
		{"internal certificate in public", ownCertificate, public, "WARN internal-certificate"},
		{"internal certificate inside", ownCertificate, private, ""},
		{"internal certificate for users", strings.Replace(ownCertificate, "$MORE", "preset: submission, authentication: {dovecotSocket: /auth}", 1), private, "WARN internal-certificate"},
		{"internal certificate without users", strings.Replace(ownCertificate, "$MORE", "preset: submission", 1), private, ""},
		{"two public servers", internetHost + second, public, "WARN unsigned-orders"},
		{"two inside servers without copies", withSettings("secondCopy: {mode: off}") + second, private, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := newWorldRig(t, c.yaml, "", c.address)
			r.expect(c.want, doctor.SettingChecks()...)
			if r.questions.Load() > 0 {
				t.Error("a cheap check has asked DNS")
			}
		})
	}
}

func TestTrustedGatewayOfAContainer(t *testing.T) {
	const device = "---\n{kind: Device, name: host, spec: {addresses: [172.17.0.1], virtualServers: [mx]}}"
	for yaml, want := range map[string]string{
		withSettings("relay: {networks: [172.16.0.0/12]}"):                                              "WARN open-relay",
		withSettings("relay: {networks: ['fd00::/8']}"):                                                 "WARN open-relay",
		withSettings("relay: {networks: [172.17.0.2, 10.0.0.0/8]}"):                                     "",
		withSettings("relay: {networks: [172.16.0.0/12]}, authentication: {required: true}"):            "",
		withSettings("relay: {networks: [172.16.0.0/12]}, connectionControl: {networks: [172.17.0.1]}"): "",
		withSettings("relay: {networks: [172.16.0.0/12]}, bindings: ['127.0.0.1:25']"):                  "",
		withSettings("relay: {allExcept: true, force: true}"):                                           "WARN open-relay",
		withSettings("preset: relay, clients: [172.17.0.1-172.17.0.9]"):                                 "WARN open-relay",
		internetHost + device: "WARN open-relay",
		withSettings("protocol: {xclientNetworks: [172.17.0.0/16]}"):                                       "WARN wide-networks",
		withSettings("protocol: {proxyNetworks: ['fd00:1::1']}"):                                           "WARN wide-networks",
		withSettings("senderAuthentication: {exemptNetworks: [172.17.0.0/16]}"):                            "WARN wide-networks",
		withSettings("connectionControl: {only: true, networks: [172.17.0.0/16]}"):                         "WARN wide-networks",
		withSettings("rateLimits: [{per: client, recipients: 10, period: 1h, except: [app, 172.17.0.1]}]"): "WARN wide-networks",
	} {
		r := newWorldRig(t, yaml, "", "172.17.0.2")
		r.gateways = []netip.Addr{netip.MustParseAddr("172.17.0.1"), netip.MustParseAddr("fd00:1::1")}
		r.expect(want, doctor.OpenRelay, doctor.WideNetworks)
	}
}

func TestKernelTellsTheSourceAddress(t *testing.T) {
	if ip, ok := sourceFor(netip.MustParseAddr("127.0.0.9")); !ok || ip != netip.MustParseAddr("127.0.0.1") {
		t.Errorf("the source for loopback is %v, %v", ip, ok)
	}
}

func TestTLSAIsComparedWithTheRunningCertificate(t *testing.T) {
	yaml := strings.Replace(internetHost, "tls: {certificateFile: /mx.crt, keyFile: /mx.key}", "bindings: ['"+testport.Address(t)+"']", 1)
	r := newWorldRig(t, yaml, internetZone+"_25._tcp.mail.example.com. TLSA 3 1 1 "+strings.Repeat("ab", 32), "192.0.2.1")
	r.onPort25 = true
	servers := r.node.Stages.Servers
	if err := servers.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = servers.Shutdown(context.Background()) })
	r.publish(r.expect("FAIL tlsa", doctor.TLSA)[0].GetPaste())
	r.expect("", doctor.TLSA)
}

// Doctor ends `postroad init`, so it must advise the same SPF record, and no second DKIM key.
func TestAdviceForANewHost(t *testing.T) {
	host := strings.Replace(internetHost, "state: signing", "state: created", 1)
	zone := without(internetZone, "MX", "spf1", "DKIM1")
	for more, spf := range map[string]string{"": doctor.FirstSPF, "example.com. MX 10 gate.example.net.": "v=spf1 ip4:192.0.2.1 ~all"} {
		pastes := map[string]string{}
		for _, f := range newWorldRig(t, host, zone+"\n"+more, "192.0.2.1").examine(doctor.SPFRecord, doctor.DKIM) {
			pastes[f.GetCode()] = f.GetPaste()
		}
		if !strings.Contains(pastes[doctor.SPFRecord], spf) || pastes[doctor.DKIM] != "postroadctl dkim publish example.com" {
			t.Errorf("with %q, the cures are %q", more, pastes)
		}
	}
}
