//go:build integration

package migration

import (
	"errors"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

// shopSite has Debian's defaults for TLS, no recipient_delimiter, and routes for one sender and for one recipient.
const shopSite = `compatibility_level = 3.6
myhostname = before.corp.example.test
myorigin = corp.example.test
mydestination =
mynetworks = 10.20.0.0/16
relayhost = [out.isp.example.test]
smtp_tls_security_level = may
smtpd_tls_security_level = may
smtpd_tls_cert_file = /etc/ssl/first.pem
sender_dependent_relayhost_maps = inline:{shop@corp.example.test=[bulk.example.test]}
transport_maps = inline:{tickets@corp.example.test=smtp:[mbx.lab.example.test]}
`

// The settings of init and the defaults of Postfix make differences that no line of main.cf shows. Each is reported, and its cure ends it.
func TestReportedCuresWork(t *testing.T) {
	const (
		device  = "10.20.4.11 ada@corp.example.test joe@elsewhere.example.test "
		program = "sendmail shop@corp.example.test joe@elsewhere.example.test user=www-data "
	)
	onOwnMachine(t, "shop", func(t *testing.T) {
		// Postfix reads its key as root, so only Postroad lacks it.
		p := start(t, map[string]string{"main.cf": shopSite}, 0, func(t *testing.T) { harness.Must(t, os.Chmod("/etc/ssl/first.pem", 0o600)) })
		p.await("", "4xx", "10.20.4.11")
		p.sendWritten(device + `reported="new host: /etc/ssl/first.pem" => 2xx ~> 4xx`)
		harness.Must(t, os.Chmod("/etc/ssl/first.pem", 0o644))
		p.await("tls", "2xx shows first", "10.20.4.11")

		p.sendWritten("10.20.4.11 ada@corp.example.test tickets@corp.example.test => mbx.lab")
		p.sendWritten("10.20.4.11 ada@corp.example.test tickets+42@corp.example.test => out.isp")
		p.sendWritten("203.0.113.9 joe@elsewhere.example.test tickets+42@corp.example.test any-refusal => refused")
		p.sendWritten(device + `tls tls10 reported="TLS 1.0" => 2xx & out.isp ~> no handshake`)
		p.sendWritten(program + `reported="localSenders: [{user: www-data" => bulk & from=<shop@ ~> out.isp & from=<www-data@ & X-Original-From`)
		p.compareSent()

		found := p.replay(p.file).Differences
		if len(found) != 1 || !strings.Contains(found[0].Cure, "localSenders: ") {
			t.Fatalf("the replay of Postfix's own log says %+v", found)
		}
		line := found[0].Cure[strings.Index(found[0].Cure, "localSenders: "):]
		cured := strings.Replace(p.file, "  sendmailDomain:", "  "+line+"\n  sendmailDomain:", 1) + "---\n" + p.copyForOldDevice("10.20.4.11")
		if found := p.replay(cured).Differences; len(found) > 0 {
			t.Errorf("with the cure, the replay says %+v", found)
		}
		harness.Ctl(t, cured, "apply", "-f", "-").OK(t)
		p.await("tls tls10", "2xx", "10.20.4.11")
		p.sendWritten(device + "tls tls10 => 2xx shows first & out.isp")
		p.sendWritten(`10.20.4.12 ada@corp.example.test joe@elsewhere.example.test tls tls10 reported="TLS 1.0" => 2xx ~> no handshake`)
		p.sendWritten(program + "=> bulk & from=<shop@ & From: Device shop@")
		p.compareSent()
	})
}

// await sends mail to Postroad alone until the outcome begins with a text.
func (p *pair) await(options, want, client string) {
	m, _ := parseProbe(p.T, client+" ada@corp.example.test joe@elsewhere.example.test "+options+" => "+want)
	harness.Eventually(p, time.Minute, func() error {
		if got := describe(m, m.send(p.T, p.new[25], "await"), nil); !strings.HasPrefix(got, want) {
			return errors.New("Postroad answers " + got)
		}
		return nil
	})
}

// copyForOldDevice edits a copy of the converted virtual server as the report says.
func (p *pair) copyForOldDevice(client string) string {
	object, _, _ := strings.Cut(p.file[strings.Index(p.file, "kind: VirtualServer\n"):], "---\n")
	return strings.NewReplacer("name: mx\n", "name: old-tls\n", "  defaultSender: true\n", "  clients: ["+client+"]\n",
		"oldDevices: {", "oldDevices: {tls: true, ").Replace(object)
}
