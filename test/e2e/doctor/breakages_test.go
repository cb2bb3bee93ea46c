//go:build integration

package doctor

import (
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/miekg/dns"

	"github.com/postroad/postroad/test/e2e/harness"
	"github.com/postroad/postroad/test/e2e/wan"
)

// breakage is one way to damage the healthy installation.
type breakage struct {
	name string
	// The first finding must have this result and code, and its object or text must contain about.
	// All further findings must be listed as its effects.
	result, code, about string
	harm                func(*site)
	// cure follows the finding. Without it the cure is advice in words, and the harm is undone.
	cure func(*site, finding)
}

func (s *site) breakAndCure(lists ...[]breakage) {
	for _, b := range slices.Concat(lists...) {
		s.subtest(b.name, func() { b.try(s) })
	}
}

// subtest leaves the site repaired, whatever f does to it.
func (s *site) subtest(name string, f func()) {
	parent := s.t
	defer func() { s.t = parent }()
	parent.Run(name, func(t *testing.T) {
		s.t = t
		t.Cleanup(s.repair)
		f()
	})
}

func (b breakage) try(s *site) {
	b.harm(s)
	b.findAndCure(s)
	s.well()
}

func (b breakage) findAndCure(s *site) {
	var first finding
	s.eventually(func() error {
		found := s.doctor()
		if len(found) == 0 {
			return fmt.Errorf("doctor finds nothing, want %s", b.code)
		}
		if first = found[0]; first.Result != b.result || first.Code != b.code || !strings.Contains(first.Object+" "+first.Text, b.about) {
			return fmt.Errorf("want %s %s about %q first:\n%v", b.result, b.code, b.about, found)
		}
		if len(causes(found)) > 1 {
			return fmt.Errorf("one cause is shown as several:\n%v", found)
		}
		s.t.Logf("doctor finds:\n%v", found)
		return nil
	})
	if b.cure == nil {
		s.repair()
	} else {
		b.cure(s, first)
	}
}

var hostBreakages = []breakage{
	{name: "another program has a port", result: fail, code: "port-taken", about: ":2587",
		harm: func(s *site) {
			s.occupy("mail", ":2587")
			s.pipe(strings.Replace(s.yaml, "preset: submission", "preset: submission\n  bindings: [\":2587\"]", 1), "apply", "-f", "-").OK(s.t)
			s.t.Cleanup(s.reapply)
		}, cure: lookThenRepair("doctor.test")},
	{name: "a firewall closes port 25 of a node", result: fail, code: "port-closed", about: "SMTP port of paris-1",
		harm: func(s *site) { s.refuse("mail", parisAddress, 25) }},
	{name: "a certificate file is missing", result: fail, code: "cert-unreadable", about: "mx.crt",
		harm: func(s *site) { s.remove("mx.crt") }},
	{name: "a key does not match its certificate", result: fail, code: "cert-unreadable", about: "mx",
		harm: func(s *site) { s.overwrite("mx.key", harness.ReadFile(s.t, s.path("provider.key"))) }},
	{name: "a public certificate has expired", result: fail, code: "cert-expired", about: "mx.crt",
		harm: func(s *site) { s.reissue("mx", "mail.example.com", -day) }},
	{name: "a public certificate ends in five days", result: warn, code: "cert-expiring", about: "mx.crt",
		harm: func(s *site) { s.reissue("mx", "mail.example.com", 5*day) }},
	{name: "a public certificate has another name", result: warn, code: "cert-wrong-name", about: "www.example.com",
		harm: func(s *site) { s.reissue("mx", "www.example.com", 80*day) }},
	{name: "a node's certificate ends in five days", result: warn, code: "cert-expiring", about: "oslo-1",
		harm: func(s *site) { s.shorten("oslo-1", 5*day) }, cure: pasteCommands},
	{name: "the password file of a smart host is missing", result: fail, code: "password-file", about: "provider.password",
		harm: func(s *site) { s.remove("provider.password") }, cure: pasteCommands},
	{name: "the password file of LDAP is empty", result: fail, code: "password-file", about: "corp.password",
		harm: func(s *site) { s.overwrite("corp.password", "") }},
	{name: "a disk is nearly full", result: warn, code: "disk-full", about: "oslo-1",
		harm: func(s *site) { s.shrink("oslo-1", 1024) }, cure: lookThenRepair("spool")},
	{name: "a disk is full", result: fail, code: "disk-full", about: "oslo-1",
		harm: func(s *site) { s.shrink("oslo-1", 100) }},
}

var settingBreakages = []breakage{
	{name: "an open relay", result: fail, code: "open-relay", about: "VirtualServer/mx",
		harm: func(s *site) { s.edit("{networks: [127.0.0.1]}", "{networks: [0.0.0.0/0], force: true}") }, cure: pasteFields},
	{name: "a slip in a network lets strangers relay", result: warn, code: "wide-networks", about: "172.0.0.0/8",
		harm: func(s *site) { s.edit("{networks: [127.0.0.1]}", "{networks: [172.0.0.0/8]}") }},
	{name: "passwords without TLS", result: warn, code: "cleartext-passwords", about: "VirtualServer/oslo-1-smtp",
		harm: func(s *site) {
			s.edit("{server: oslo-1}", "{server: oslo-1, authentication: {basicInClear: true}}")
		}},
	{name: "the MX host makes strangers sign in", result: warn, code: "mx", about: "no virtual server here accepts",
		harm: func(s *site) { s.edit("  senderPolicy:", "  authentication: {required: true}\n  senderPolicy:") }},
	{name: "orders are not signed", result: warn, code: "unsigned-orders", about: "Organization/example",
		harm: func(s *site) { s.edit("  signedOrders: true\n", "") },
		cure: func(s *site, f finding) { // the cure is not applied, because the other cures run without a context
			if f.Paste != "postroadctl patch Organization example security=strict" {
				s.t.Errorf("want the advice to make the organisation strict:\n%v", f)
			}
			s.repair()
		}},
}

var clusterBreakages = []breakage{
	{name: "a member of etcd is down", result: fail, code: "etcd-member-down", about: "oslo-1",
		harm: func(s *site) { s.kill("etcd-oslo-1") },
		cure: func(s *site, f finding) {
			if found := s.doctor(); !slices.ContainsFunc(found, func(f finding) bool { return f.Code == "etcd-no-spare-vote" }) {
				s.t.Errorf("doctor does not say that etcd has no spare vote:\n%v", found)
			}
			pasteCommands(s, f)
		}},
	{name: "etcd has no majority", result: fail, code: "etcd-down", about: "etcd",
		harm: func(s *site) { s.kill("etcd-oslo-1"); s.kill("etcd-mail") }},
	{name: "a node is dead", result: fail, code: "node-silent", about: "oslo-1",
		harm: func(s *site) { s.kill("oslo-1") }, cure: pasteCommands},
	{name: "a firewall closes the admin port", result: warn, code: "node-not-reached", about: ":6910",
		harm: func(s *site) { // A node that still reached the port would take over the alerts, and have nothing to report.
			s.refuse("paris-1", osloAddress, 6910)
			s.refuse("mail", osloAddress, 6910)
		}},
	{name: "a virtual server is paused", result: fail, code: "node-refuses-mail", about: "paused",
		harm: func(s *site) {
			s.order("oslo-1", "virtualserver pause oslo-1-smtp", "virtualserver start oslo-1-smtp")
		}, cure: pasteCommands},
	{name: "the connector back is missing", result: fail, code: "link-one-way", about: "paris-oslo",
		harm: func(s *site) { s.delete("RoutingGroupConnector", "oslo-paris") }, cure: pasteCommands},
	{name: "no connector leads to the Internet", result: fail, code: "no-way-out", about: "paris",
		harm: func(s *site) { s.delete("SMTPConnector", "internet") }},
	{name: "a node stays drained", result: warn, code: "drained", about: "oslo-1",
		harm: func(s *site) { s.order("oslo-1", "node drain oslo-1", "node undrain oslo-1") }, cure: pasteCommands},
	{name: "outbound mail stays disabled", result: warn, code: "outbound-disabled", about: "mail",
		harm: func(s *site) {
			s.order("mail", "node outbound disable --yes --reason spam", "node outbound enable --yes")
		}, cure: pasteCommands},
	{name: "a host is cut off without a word", result: fail, code: "network-partition", about: "The host oslo-1 does not answer",
		harm: func(s *site) {
			s.firewall("oslo-1", "paris-1", wan.Path{Cut: true})
			s.firewall("oslo-1", "mail", wan.Path{Cut: true})
		}},
	{name: "mail stalls on a path that drops large packets", result: fail, code: "mail-stalled", about: "example.org",
		harm: func(s *site) {
			s.firewall("mail", "internet", wan.Path{MTU: 1000})
			harness.Must(s.t, s.send("mail", "known@example.org", strings.Repeat("A line of a long letter.\r\n", 1000)))
		}},
}

const (
	domain  = "example.com."
	reverse = "1.2.0.192.in-addr.arpa."
)

var recordBreakages = []breakage{
	{name: "no MX record", result: fail, code: "mx", about: "example.com",
		harm: func(s *site) { s.publish(domain, dns.TypeMX) }, cure: pasteRecords},
	{name: "the MX record leads elsewhere", result: fail, code: "mx", about: "mx.example.org",
		harm: func(s *site) { s.publish(domain, dns.TypeMX, "10 mx.example.org.") }, cure: pasteRecords},
	{name: "the MX record has a typing error", result: fail, code: "mx", about: "mial.example.com",
		harm: func(s *site) { s.publish(domain, dns.TypeMX, "10 mial.example.com.") }, cure: pasteRecords},
	{name: "no A record", result: fail, code: "host-address", about: "mail.example.com",
		harm: func(s *site) { s.publish("mail.example.com.", dns.TypeA) }, cure: pasteRecords},
	{name: "the A record leads elsewhere", result: fail, code: "host-address", about: internetAddress,
		harm: func(s *site) { s.publish("mail.example.com.", dns.TypeA, internetAddress) }, cure: pasteRecords},
	{name: "no PTR record", result: fail, code: "host-ptr", about: mailAddress,
		harm: func(s *site) { s.publish(reverse, dns.TypePTR) }, cure: pasteRecords},
	{name: "the PTR record is the provider's", result: fail, code: "host-ptr", about: "pool.example.net",
		harm: func(s *site) { s.publish(reverse, dns.TypePTR, "pool.example.net.") }, cure: pasteRecords},
	{name: "no SPF record", result: fail, code: "spf-record", about: "example.com",
		harm: func(s *site) { s.publish(domain, dns.TypeTXT) }, cure: pasteRecords},
	{name: "two SPF records", result: fail, code: "spf-record", about: "2 SPF records",
		harm: func(s *site) { s.publish(domain, dns.TypeTXT, `"v=spf1 mx -all"`, `"v=spf1 include:example.net -all"`) }, cure: pasteRecords},
	{name: "SPF lacks our address", result: fail, code: "spf-address", about: mailAddress,
		harm: func(s *site) { s.publish(domain, dns.TypeTXT, `"v=spf1 include:example.net -all"`) }, cure: pasteRecords},
	{name: "no DKIM record", result: fail, code: "dkim", about: "_domainkey.example.com",
		harm: func(s *site) { s.publish(s.dkimName, dns.TypeTXT) }, cure: pasteRecords},
	{name: "the DKIM record has another key", result: fail, code: "dkim", about: "_domainkey.example.com",
		harm: func(s *site) {
			s.publish(s.dkimName, dns.TypeTXT, `"v=DKIM1; k=ed25519; p=11qYAYKxCrfVS/7TyWQHOg7hcvPapiMlrwIaaPcHURo="`)
		}, cure: pasteRecords},
	{name: "no DMARC record", result: warn, code: "dmarc", about: "example.com",
		harm: func(s *site) { s.publish("_dmarc."+domain, dns.TypeTXT) }, cure: pasteRecords},
}

var peerBreakages = []breakage{
	{name: "the resolver is silent", result: fail, code: "resolver", about: resolverAddress,
		harm: func(s *site) {
			for _, n := range s.nodes {
				s.firewall(n, "dns", wan.Path{Cut: true})
			}
		}},
	{name: "the smart host refuses our password", result: fail, code: "smart-host-login", about: "carol@example.net",
		harm: func(s *site) { s.overwrite("provider.password", "wrong horse\n") }},
	{name: "the smart host's port is closed", result: fail, code: "smart-host", about: "smtp.example.net",
		harm: func(s *site) { s.refuse("oslo-1", internetAddress, 587) }},
	{name: "the smart host's name is wrong", result: fail, code: "smart-host-name", about: "smpt.example.net",
		harm: func(s *site) { s.edit("[smtp.example.net]", "[smpt.example.net]") }},
	{name: "the smart host's certificate has another name", result: fail, code: "smart-host-tls", about: "mx.example.org",
		harm: func(s *site) { s.edit("[smtp.example.net]", "[mx.example.org]") }},
	{name: "rspamd is stopped", result: fail, code: "milter", about: "rspamd",
		harm: func(s *site) { s.stop("mail", s.rspamd) }, cure: pasteCommands},
	{name: "rspamd hangs", result: fail, code: "milter", about: "rspamd",
		harm: func(s *site) {
			harness.Must(s.t, syscall.Kill(-s.rspamd.PID, syscall.SIGSTOP))
			s.later(func() { harness.Must(s.t, syscall.Kill(-s.rspamd.PID, syscall.SIGCONT)) })
		}},
	{name: "Dovecot's mailboxes are stopped", result: fail, code: "lmtp", about: "paris-1",
		harm: func(s *site) { s.stop("paris-1", s.mailboxes) }},
	{name: "Dovecot's logins are stopped", result: fail, code: "dovecot-auth", about: "VirtualServer/submission",
		harm: func(s *site) { s.stop("mail", s.logins) }, cure: pasteCommands},
	{name: "slapd is silent", result: fail, code: "ldap", about: "DirectorySource/corp",
		harm: func(s *site) {
			s.ldap.Cut.Store(true)
			s.later(func() { s.ldap.Cut.Store(false) })
		}},
	{name: "slapd refuses our password", result: fail, code: "ldap", about: "DirectorySource/corp",
		harm: func(s *site) { s.overwrite("corp.password", "wrong horse\n") }},
	{name: "port 25 is closed outwards", result: fail, code: "outbound-port", about: "example.org",
		harm: func(s *site) {
			s.later(func() {
				s.on("mail", "postroadctl queue delete --filter 'connector = internet' --no-ndr --yes --reason gone").OK(s.t)
			})
			s.edit("  senderPolicy:", "  outbound: {timeouts: {connect: 1s}}\n  senderPolicy:")
			s.firewall("mail", "internet", wan.Path{Except: []uint16{25}})
			for _, to := range []string{"known@example.org", "pat@one.example.org", "pat@two.example.org"} {
				harness.Must(s.t, s.send("mail", to, "Hello"))
			}
		},
		cure: func(s *site, f finding) {
			s.net.Between("mail", "internet", wan.Path{})
			pasteCommands(s, f)
		}},
}
