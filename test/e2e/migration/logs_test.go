//go:build integration

package migration

import (
	"errors"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

// filteringSite has a filter behind the queue on port 25, and one before the queue on port 2525.
const (
	filteringSite = `compatibility_level = 3.6
myhostname = relay.corp.example.test
mynetworks = 127.0.0.0/8 10.20.0.0/16
mydestination =
relay_domains = brand.example.test
relay_transport = smtp:[mbx.corp.example.test]
relayhost = [out.isp.example.test]
`
	filteringServices = `smtp inet n - n - - smtpd -o content_filter=smtp:[127.0.0.1]:10030
2525 inet n - n - - smtpd -o smtpd_proxy_filter=127.0.0.1:10030
10025 inet n - n - - smtpd -o myhostname=back.corp.example.test
`
	withoutBrand = `{kind: RoutingGroup, name: site}
---
{kind: Server, name: relay, spec: {routingGroup: site, fqdn: relay.corp.example.test}}
---
{kind: VirtualServer, name: smtp, spec: {server: relay, bindings: [":25", ":2525"], relay: {networks: [10.20.0.0/16]}}}
---
{kind: SMTPConnector, name: isp, spec: {routingGroup: site, addressSpaces: ["*"], smartHosts: ["[out.isp.example.test]"]}}
`
	brand = `---
{kind: SMTPConnector, name: in, spec: {routingGroup: site, addressSpaces: [brand.example.test], smartHosts: ["[mbx.corp.example.test]"], allowRelay: true}}
`
)

// The log of a Postfix with content filters shows a forgotten domain, and no difference once the cure is applied.
func TestReplayBehindFilters(t *testing.T) {
	onOwnMachine(t, "filters", func(t *testing.T) {
		startInternet(t)
		postfix, ports := harness.StartPostfixFrom(t, install(t, map[string]string{"main.cf": filteringSite, "master.cf": filteringServices}))
		passOn(t, "127.0.0.1:10030", ports[10025])
		for _, port := range []int{25, 2525} {
			for client, to := range map[string]string{"10.20.4.11": "joe@elsewhere.example.test", "203.0.113.9": "kim@brand.example.test"} {
				probe{port, client, "ada@partner.example.test", to, "Scan", nil}.send(t, ports[port], client)
			}
		}
		harness.Eventually(t, time.Minute, func() error {
			if log := postfix.Log(); strings.Count(log, ": removed") < 6 || strings.Count(log, "proxy-accept") < 2 {
				return errors.New("Postfix has not passed all mail on")
			}
			return nil
		})
		replay := func(organization string) harness.Result {
			return harness.Ctl(t, postfix.Log(), "replay", "-o", "wide", "-f", harness.TempFile(t, organization), "-")
		}
		lacking := replay(withoutBrand).Stdout
		_, devices, _ := strings.Cut(lacking, "DEVICE ")
		harness.Has(t, devices, "10.20.4.11", "!203.0.113.9", "!127.0.0.1")
		harness.Has(t, lacking, "The same: 2. Different: 2.", "brand.example.test (2)", "allowRelay", "!relay.networks")
		harness.Has(t, replay(withoutBrand+brand).OK(t).Stdout, "The same: 4. Different: 0. Not judged: 0.", "Content filter: ", "Not understood: 0.")
	})
}

// passOn is a filter that changes nothing.
func passOn(t *testing.T, from, to string) {
	l, err := net.Listen("tcp", from)
	harness.Must(t, err)
	t.Cleanup(func() { l.Close() })
	pour := func(into, out net.Conn) {
		_, _ = io.Copy(into, out)
		into.Close()
	}
	go func() {
		for in, err := l.Accept(); err == nil; in, err = l.Accept() {
			if out, err := net.Dial("tcp", to); err == nil {
				go pour(in, out)
				go pour(out, in)
			}
		}
	}()
}
