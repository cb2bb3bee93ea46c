//go:build integration

package printers

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
	"github.com/postroad/postroad/test/standin"
)

const relayTo = "postroad init --domain example.com --hostname relay.example.com --admin ada --type relay --relay-networks 127.0.0.1 --sender " +
	devices + " --smart-host "

// gateway is a smart host that takes the relay's mail without a password.
func (s *site) gateway(t *testing.T, name string) provider {
	p := microsoftConnector()
	p.Host = name
	return p.serve(t, s)
}

func TestSmartHostThatDNSDoesNotKnowAsWritten(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	gateway := s.gateway(t, "gateway.mail.svc.cluster.example")
	listed := fmt.Sprintf("127.0.0.1 localhost\n10.1.0.%d gate\n", s.hosts)
	s.write(t, "/etc/resolv.conf", fmt.Sprintf("search svc.cluster.example cluster.example\noptions ndots:5\nnameserver %s\n", s.resolver.Addr))
	s.network.Start()

	t.Log("the search list finds the smart host")
	harness.Has(t, s.start(t, relayTo+"gateway.mail.svc"), "Connected to gateway.mail.svc", "!WARNING")
	s.run(t, scan(t, pat)).OK(t)
	gateway.takes(t, pat)

	t.Log("it does not choose the name that the certificate must have")
	s.run(t, "postroadctl patch SMTPConnector internet tls=verified").OK(t)
	harness.Shows(t, time.Minute, s.prints(t, "postroadctl doctor --check smart-host-tls"), "FAIL", "gateway.mail.svc")

	t.Log("the first message for a name that is nowhere waits, and leaves when /etc/hosts has it")
	s.run(t, "postroadctl patch SMTPConnector internet tls= smartHosts=gate").OK(t)
	finding := func() string { return harness.OneLine(s.prints(t, "postroadctl doctor --check smart-host-name")()) }
	harness.Shows(t, time.Minute, finding, "FAIL", "gate cannot be found", "/etc/hosts")
	s.run(t, scan(t, early)).OK(t)
	harness.Shows(t, time.Minute, s.prints(t, "postroadctl queue list"), "cannot be found", "/etc/hosts")
	s.write(t, "/etc/hosts", listed)
	s.run(t, "postroadctl queue retry --connector internet").OK(t)
	gateway.takes(t, early)

	t.Log("a silent name server stops neither the mail nor doctor")
	s.write(t, "/etc/resolv.conf", "nameserver 10.1.0.250\n")
	s.write(t, "/etc/hosts", strings.Replace(listed, "gate", "gate other.lan", 1))
	s.run(t, "postroadctl patch SMTPConnector internet smartHosts=other.lan:25").OK(t)
	s.run(t, scan(t, signed)).OK(t)
	gateway.takes(t, signed)
	harness.Has(t, s.run(t, "postroadctl doctor --check resolver,smart-host-name,smart-host").OK(t).Stdout, "!FAIL", "!WARN")
}

func TestClosedPortIsReportedOnAHostWithoutIPv6(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.host("smtp.example.net")
	s.names.Add("smtp.example.net. AAAA 2001:db8::25")
	s.network.Start()
	harness.Has(t, s.start(t, relayTo+"smtp.example.net:587"), "WARNING", "connection refused", "!unreachable")
	s.run(t, scan(t, pat)).OK(t)
	harness.Shows(t, time.Minute, s.prints(t, "postroadctl queue list"), "connection refused", "!network is unreachable")
}

func TestMailOfHostsToRootPassesAmazonSES(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	amazon := amazonSES().serve(t, s)
	s.network.Start()
	s.write(t, "/provider.secret", amazon.secret+"\n")
	s.start(t, readGuide(t, "providers.md")[amazon.heading].commands[0])
	const cron = "swaks --server 127.0.0.1 --from root@localhost --to root@localhost --h-From root --h-To root --h-Cc bob@localhost.localdomain"

	s.run(t, cron).OK(t)
	header, _ := amazon.takes(t, "ada@example.com")
	if got := header.Get("To") + " " + header.Get("Cc") + " " + header.Get("Reply-To"); got != "root@example.com bob@example.com root@example.com" {
		t.Errorf("To, Cc and Reply-To are %q", got)
	}
	harness.Has(t, s.run(t, "postroadctl route explain root@localhost --client 127.0.0.1").OK(t).Stdout, "root@localhost to ada@example.com", amazon.Host)

	t.Log("the manual's contact for root gets that mail too")
	s.write(t, "/root.yaml", readGuide(t, "programs.md")["Forward root's mail"].yaml)
	s.run(t, "postroadctl apply -f /root.yaml").OK(t)
	harness.Shows(t, time.Minute, s.prints(t, "postroadctl route explain root@localhost --client 127.0.0.1"), "team@example.net")
	s.run(t, strings.ReplaceAll(cron, "root@localhost", "root")).OK(t)
	amazon.takes(t, "team@example.net")

	t.Log("without the setting, the provider refuses the message")
	s.run(t, "postroadctl patch VirtualServer mx completeAddresses=false").OK(t)
	harness.Shows(t, time.Minute, s.prints(t, "postroadctl route explain root@localhost --client 127.0.0.1"), "!completeAddresses")
	s.run(t, cron).OK(t)
	harness.Eventually(t, time.Minute, func() error {
		if refusals := amazon.Refusals(); refusals[standin.SESNoDomain] == 0 {
			return fmt.Errorf("the refusals are %v", refusals)
		}
		return nil
	})
}
