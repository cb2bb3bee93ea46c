//go:build integration

package doctor

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/postroad/postroad/test/e2e/harness"
	"github.com/postroad/postroad/test/e2e/wan"
)

// chain has three sites in a row: paris, hub and oslo. No server in paris watches oslo-1.
const chain = `
{kind: Organization, name: example, spec: {postmaster: ada@example.com, signedOrders: true, linkState: {keepalive: 500ms, suspectAfter: 4s, refuteWithin: 2s}}}
---
{kind: RecipientPolicy, name: default, spec: {domains: [{domain: example.com}]}}
---
{kind: Recipient, name: ada, spec: {addresses: [ada@example.com], mailbox: {homeServer: paris-1}}}
`

const chainSite = `---
{kind: RoutingGroup, name: %[1]s}
---
{kind: Server, name: %[2]s, spec: {routingGroup: %[1]s, fqdn: %[2]s.example.com}}
---
{kind: VirtualServer, name: %[2]s, spec: {server: %[2]s}}
`

const chainLink = `---
{kind: RoutingGroupConnector, name: %[1]s-%[2]s, spec: {sourceGroup: %[1]s, targetGroup: %[2]s}}
---
{kind: RoutingGroupConnector, name: %[2]s-%[1]s, spec: {sourceGroup: %[2]s, targetGroup: %[1]s}}
`

func newChain(t *testing.T) *site {
	t.Helper()
	s := newSite(t, "paris-1", "mail", "oslo-1")
	s.startBind(insideNames)
	s.install(chain + fmt.Sprintf(chainSite, "paris", "paris-1") + fmt.Sprintf(chainSite, "hub", "mail") + fmt.Sprintf(chainSite, "oslo", "oslo-1") +
		fmt.Sprintf(chainLink, "paris", "hub") + fmt.Sprintf(chainLink, "hub", "oslo"))
	return s
}

func TestNetworkIsNamedFirst(t *testing.T) {
	t.Parallel()
	s := newChain(t)
	s.subtest("silent DNS on the workstation", s.workstationWithoutDNS)
	s.subtest("a detour is no partition on the map", s.detour)
	s.subtest("a node hangs", s.nodeHangs)
	s.subtest("a path drops large packets", s.smallMTU)
	s.subtest("a partition", s.partition)
	s.subtest("one host joins all sites", s.singleHub)
	s.subtest("a path loses packets", s.packetLoss) // It comes last, because connections stay in backoff long after the loss.
}

// ofTheNetwork are the checks that a fault between the hosts can fail.
var ofTheNetwork = []string{"network-partition", "path-mtu", "node-silent", "node-unchecked", "port-closed",
	"etcd-down", "etcd-member-down", "etcd-unreachable", "link-down", "server-down", "group-cut-off", "nodes-disagree"}

// blames waits until doctor names this cause first, lists the checks in effects as effects, and nowhere advises to start a service.
func (s *site) blames(code string, effects ...string) (first finding) {
	s.t.Helper()
	s.eventually(func() error {
		found := s.doctor("--check", strings.Join(ofTheNetwork, ","))
		for _, f := range found {
			if strings.Contains(f.Paste, "systemctl start") {
				s.t.Fatalf("doctor advises to start what runs:\n%v", found)
			}
		}
		missing := slices.ContainsFunc(effects, func(code string) bool { return !slices.Contains(codes(found), code) })
		if !slices.Equal(codes(causes(found)), []string{code}) || missing {
			return fmt.Errorf("want the one cause %s, with the effects %v:\n%v", code, effects, found)
		}
		first = found[0]
		s.t.Logf("doctor finds:\n%v", found)
		return nil
	})
	return first
}

// beyond waits until the map marks exactly these servers and connectors as beyond a partition.
func (s *site) beyond(want ...string) {
	s.t.Helper()
	s.eventually(func() error {
		type part struct {
			Name   string
			Beyond bool `json:"beyond_partition"`
		}
		var m struct {
			Groups     []struct{ Servers []part }
			Connectors []part
		}
		r := s.ctl("topology", "show", "-o", "json")
		harness.Must(s.t, json.Unmarshal([]byte(r.Stdout), &m))
		var got []string
		for _, g := range m.Groups {
			m.Connectors = append(m.Connectors, g.Servers...)
		}
		for _, p := range m.Connectors {
			if p.Beyond {
				got = append(got, p.Name)
			}
		}
		if got = slices.DeleteFunc(got, func(name string) bool { return name == "paris-hub" }); !slices.Equal(slices.Sorted(slices.Values(got)), want) {
			return fmt.Errorf("beyond the partition: %v, want %v\n%s", got, want, r.Stderr) // paris-hub is down as soon as link state has noticed
		}
		return nil
	})
}

func (s *site) partition() {
	s.firewall("paris-1", "mail", wan.Path{Cut: true})
	s.firewall("paris-1", "oslo-1", wan.Path{Cut: true})
	f := s.blames("network-partition", "node-silent", "etcd-down")
	harness.Has(s.t, f.Text, "This side: paris (paris-1).", "Other side: hub (mail), oslo (oslo-1).")
	for _, command := range []string{"status", "doctor"} {
		harness.Has(s.t, harness.OneLine(s.ctl(command).Stdout), "etcd has lost its quorum")
	}
	s.beyond("hub-oslo", "hub-paris", "mail", "oslo-1", "oslo-hub")
	picture := s.ctl("topology", "show").Stdout
	s.t.Log(picture)
	harness.Has(s.t, picture, "● paris-1  up", "? mail  unknown", "? oslo-1  unknown", "oslo-1 UNKNOWN → mail UNKNOWN")
	s.repair()
	s.beyond()
}

// detour cuts paris-1 from oslo-1 only. The hub still passes on the link state of oslo-1.
func (s *site) detour() {
	s.firewall("paris-1", "oslo-1", wan.Path{Cut: true})
	s.eventually(func() error {
		r := s.ctl("topology", "show")
		return harness.Contains(r.Stdout+r.Stderr, "● oslo-1  up", "no answer from oslo-1")
	})
}

func (s *site) smallMTU() {
	s.firewall("paris-1", "oslo-1", wan.Path{MTU: 1200})
	s.firewall("mail", "oslo-1", wan.Path{MTU: 1200})
	f := s.blames("path-mtu")
	harness.Has(s.t, f.Text, "This side: hub (mail), paris (paris-1).", "Other side: oslo (oslo-1).")
	harness.Has(s.t, f.Paste, "ping", "oslo-1.example.com")

	s.firewall("internet", "oslo-1", wan.Path{MTU: 1200})
	harness.Has(s.t, s.workstation("vpn", "doctor", "oslo-1.example.com:6910"), "the network drops large packets")
}

// nodeHangs stops a process. Its connections open and stall too, but the path is sound.
func (s *site) nodeHangs() {
	harness.Must(s.t, syscall.Kill(s.run["oslo-1"].PID, syscall.SIGSTOP))
	s.later(func() { harness.Must(s.t, syscall.Kill(s.run["oslo-1"].PID, syscall.SIGCONT)) })
	harness.Has(s.t, s.blames("node-silent").Cure, "hangs")
}

// packetLoss stops a process, because packet loss alone silences a node only now and then.
func (s *site) packetLoss() {
	s.firewall("paris-1", "oslo-1", wan.Path{Loss: 0.3})
	harness.Must(s.t, syscall.Kill(s.run["oslo-1"].PID, syscall.SIGSTOP))
	s.later(func() { harness.Must(s.t, syscall.Kill(s.run["oslo-1"].PID, syscall.SIGCONT)) })
	s.eventually(func() error {
		return harness.Contains(fmt.Sprint(s.doctor("--check", "node-silent")), "The network loses packets between paris-1 and oslo-1.")
	})
}

// workstation runs a command that must fail, with a new context of these endpoints, on a host without a node.
func (s *site) workstation(context, command string, endpoints ...string) (stderr string) {
	s.t.Helper()
	ctl := "unset POSTROAD_ENDPOINT; POSTROAD_CONFIG=" + context + ".context postroadctl "
	s.on("internet", ctl+"context import --ca ca/ca.crt --cert ca/ada.crt --key ca/ada.key --endpoint "+strings.Join(endpoints, ",")).OK(s.t)
	r := s.on("internet", ctl+command+" --timeout 2s")
	if r.Code != 5 || strings.Contains(r.Stderr, "certificate") {
		s.t.Fatalf("%s: want exit code 5 and no word of certificates, got %d:\n%s", command, r.Code, r.Stderr)
	}
	s.t.Log(r.Stderr)
	return r.Stderr
}

func (s *site) workstationWithoutDNS() {
	s.firewall("internet", "dns", wan.Path{Cut: true})
	harness.Has(s.t, s.workstation("desk", "doctor", "paris-1.example.com:6910", "oslo-1.example.com:6910"), "because DNS fails", "/etc/resolv.conf")
	harness.Has(s.t, s.workstation("named", "node list --endpoint mail.example.com:6910", "mail.example.com:6910"), "DNS does not answer for mail.example.com")
	s.on("internet", "POSTROAD_CONFIG=desk.context postroadctl user whoami --endpoint "+parisAddress+":6910").OK(s.t)
}

func (s *site) singleHub() {
	found := s.doctor("--check", "single-hub")
	if len(found) != 1 || found[0].Object != "Server/mail" || !strings.Contains(found[0].Text, "between oslo and paris") {
		s.t.Fatalf("want a warning of the host mail:\n%v", found)
	}
	s.eventually(func() error { return s.on("paris-1", found[0].Paste).Err() }) // etcd may still be recovering from the partition
	s.eventually(func() error {
		if found := s.doctor("--check", "single-hub"); len(found) > 0 {
			return fmt.Errorf("after the cure:\n%v", found)
		}
		return nil
	})
}
