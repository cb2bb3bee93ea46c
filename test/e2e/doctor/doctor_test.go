//go:build integration

package doctor

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/miekg/dns"

	"github.com/postroad/postroad/test/e2e/harness"
)

// There are three installations, because much of the time is spent waiting for silent hosts.
func TestDoctor(t *testing.T) {
	t.Parallel()
	for name, steps := range map[string]func(*site){
		"hosts": func(s *site) {
			s.subtest("doctor changes nothing and sends no mail", s.leavesNoTrace)
			s.breakAndCure(hostBreakages, clockBreakages, settingBreakages, recordBreakages)
			s.subtest("six faults at once", s.sixFaults)
			s.subtest("a node does not start", s.doesNotStart)
		},
		"cluster": func(s *site) {
			s.subtest("may stop", s.mayStop)
			s.breakAndCure(clusterBreakages)
		},
		"peers": func(s *site) { s.breakAndCure(peerBreakages) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := healthy(t)
			s.well()
			steps(s)
		})
	}
}

func (s *site) leavesNoTrace() {
	state := func() string {
		return s.ctl("get", "-o", "yaml").OK(s.t).Stdout +
			s.on("mail", "find mail paris-1 oslo-1 -path '*/track*' -type f -size +0 -o -path '*/maildir/*'").OK(s.t).Stdout
	}
	before := state()
	logins := strings.Count(s.provider.Log(), "auth=1")
	s.eventually(func() error {
		if out := s.ctl("doctor").Stdout; !strings.Contains(out, "Checked 3 nodes: 0 failed, ") || strings.Contains(out, "PASS") ||
			strings.Contains(out, "unknown") {
			return fmt.Errorf("want the counts, and no check that has passed:\n%s", out)
		}
		return nil
	})
	s.eventually(func() error { // Postfix sums up each session when it ends
		if log := s.provider.Log(); strings.Count(log, "auth=1") <= logins {
			return fmt.Errorf("doctor has not signed in at the smart host:\n%s", log)
		}
		return nil
	})
	if after := state(); after != before {
		s.t.Errorf("before:\n%s\nafter:\n%s", before, after)
	}
	if log := s.provider.Log(); strings.Contains(log, " mail=") {
		s.t.Errorf("the smart host has seen MAIL FROM:\n%s", log)
	}
	for _, n := range s.nodes {
		if octets := s.net.Octets(n, "internet", 25); octets > 0 {
			s.t.Errorf("%s has sent %d octets to a stranger's MX host", n, octets)
		}
	}
	if mail := s.mailboxes.Mailbox("ada@example.com"); len(mail) > 0 {
		s.t.Errorf("the postmaster has mail: %q", mail)
	}
}

// `linkstate validate` passes in this state, although no mail comes in and nobody can sign in.
func (s *site) sixFaults() {
	s.stop("mail", s.rspamd)
	s.stop("mail", s.logins)
	s.publish(domain, dns.TypeMX)
	s.publish(domain, dns.TypeTXT)
	s.publish(reverse, dns.TypePTR)
	s.publish(s.dkimName, dns.TypeTXT)
	if err := s.send("internet", "ada@example.com", "Hello"); err == nil || !strings.Contains(err.Error(), "451") {
		s.t.Errorf("want 451 for inbound mail, got %v", err)
	}
	var found []finding
	s.eventually(func() error {
		found = causes(s.doctor())
		if want := []string{"host-ptr", "mx", "spf-record", "dkim", "milter", "dovecot-auth"}; !slices.Equal(codes(found), want) {
			return fmt.Errorf("want the causes %v:\n%v", want, found)
		}
		return nil
	})
	for _, f := range found[:4] {
		pasteRecords(s, f)
	}
	for _, f := range found[4:] {
		pasteCommands(s, f)
	}
	s.well()
	harness.Must(s.t, s.send("internet", "ada@example.com", "Cured"))
	s.eventually(func() error {
		if mail := s.mailboxes.Mailbox("ada@example.com"); len(mail) != 1 {
			return fmt.Errorf("Ada has %d messages", len(mail))
		}
		return nil
	})
}

func codes(found []finding) (all []string) {
	for _, f := range found {
		all = append(all, f.Code)
	}
	return all
}

// failures returns the codes of the checks that fail.
func failures(found []finding) []string {
	return codes(slices.DeleteFunc(slices.Clone(found), func(f finding) bool { return f.Result != fail }))
}

func (s *site) mayStop() {
	objections := func(node string, want ...string) {
		s.t.Helper()
		s.eventually(func() error {
			if found := s.doctor("--may-stop", node); !slices.Equal(failures(found), want) {
				return fmt.Errorf("--may-stop %s: want the failures %v:\n%v", node, want, found)
			}
			return nil
		})
	}
	objections("oslo-1")
	objections("mail", "stop-routes") // paris-1 has no other way to the Internet

	s.order("oslo-1", "node outbound disable --yes --reason test", "node outbound enable --yes")
	s.host["oslo-1"].Visit(s.t, func() {
		harness.Must(s.t, harness.SendLetter(s.t, "127.0.0.1:25", "pat@example.org", "waits@example.org", "Hello", "ada@example.com"))
	})
	objections("oslo-1", "stop-mail")
	s.repair()
	objections("oslo-1")

	s.kill("etcd-mail")
	objections("oslo-1", "stop-etcd")
	s.repair()
	objections("oslo-1")
}

// Each fault keeps the node from starting, and `postroad doctor` names it without changing a file.
func (s *site) doesNotStart() {
	const node = "oslo-1"
	s.run[node].Stop()
	diagnose := func() []finding {
		const files = "find oslo-1 -printf '%p %s %T@ %m\\n'"
		before := s.on(node, files).OK(s.t).Stdout
		found := faults(s.t, s.on(node, "postroad doctor --config oslo-1.yaml -o json"))
		if after := s.on(node, files).OK(s.t).Stdout; after != before {
			s.t.Errorf("the data folder was:\n%s\nand is now:\n%s", before, after)
		}
		return found
	}
	config := harness.ReadFile(s.t, s.path(node+".yaml"))
	for _, c := range []struct {
		name, code string
		harm       func()
	}{
		{"a typing error in node.yaml", "config-invalid", func() { s.overwrite(node+".yaml", config+"metrcis: off\n") }},
		{"the key is missing", "cert-unreadable", func() { s.remove("ca/oslo-1.key") }},
		{"the certificate is another node's", "cert-wrong-name", func() { s.overwrite(node+".yaml", strings.ReplaceAll(config, "ca/oslo-1", "ca/mail")) }},
		{"the admin port of node.yaml is taken", "port-taken", func() {
			s.overwrite(node+".yaml", config+"admin: ':6910'\n")
			s.occupy(node, ":6910")
		}},
	} {
		s.subtest(c.name, func() {
			c.harm()
			if r := s.on(node, "exec postroad node --config oslo-1.yaml"); r.Code == 0 {
				s.t.Fatalf("the node has run:\n%s", r.Stderr)
			}
			if found := diagnose(); !slices.Equal(codes(causes(found)), []string{c.code}) || found[0].Result != fail {
				s.t.Errorf("want the failure %s alone:\n%v", c.code, found)
			}
		})
	}
	if found := diagnose(); len(found) > 0 {
		s.t.Errorf("after the cures:\n%v", found)
	}
	s.restart(node)
	s.well()
}

const insideRelay = `
{kind: Organization, name: example, spec: {postmaster: ada@example.com}}
---
{kind: RecipientPolicy, name: default, spec: {domains: [{domain: example.com}]}}
---
{kind: RoutingGroup, name: paris}
---
{kind: Server, name: paris-1, spec: {routingGroup: paris, fqdn: paris-1.example.com}}
---
{kind: VirtualServer, name: relay, spec: {server: paris-1, preset: relay, relay: {networks: [10.0.0.0/8]}}}
---
{kind: SMTPConnector, name: internet, spec: {routingGroup: paris, addressSpaces: ["SMTP:*"], smartHosts: ["[` + osloAddress + `]"]}}
---
{kind: Recipient, name: ada, spec: {addresses: [ada@example.com], mailbox: {homeServer: paris-1}}}
`

// The relay hands all mail to a gateway. At first it has no name server, and then one that knows
// only inside names.
func TestInsideRelayHasNoFailure(t *testing.T) {
	t.Parallel()
	s := newSite(t, "paris-1")
	s.host["oslo-1"].Visit(t, func() {
		harness.StartPostfixAt(t, 25, "example.org", nil, "inet_interfaces = all", "smtpd_peername_lookup = no")
	})
	s.install(insideRelay)
	s.well()
	s.startBind(insideNames)
	s.well()
}

func TestDemoHasNoFailure(t *testing.T) {
	t.Parallel()
	c := harness.UpNotStrict(t, "this is the demo as `make run` starts it", harness.Demo(t))
	harness.Eventually(t, *patience, func() error { // Nothing listens at the demo's smart host.
		if found := faults(t, c.Ctl("doctor", "-o", "json")); !slices.Equal(codes(causes(found)), []string{"smart-host"}) || found[0].Result != warn {
			return fmt.Errorf("want one warning:\n%v", found)
		}
		return nil
	})
}
