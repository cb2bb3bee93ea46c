package sickhost

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/postroad/postroad/test/e2e/harness"
	"github.com/postroad/postroad/test/e2e/wan"
)

// Branch is two sites of one relay each, with only one line between them. Mail for partner.test leaves at paris for the usual
// smart host, and mail for branch.test leaves at berlin for the spare one. The paths to the smart hosts take no time.
type Branch struct{ *Sites }

// NewBranch makes the relays by `postroad init` and `postroad join`. The name tells the logs of several branches apart.
func NewBranch(t testing.TB, name string) Branch {
	t.Helper()
	s := NewSites(t, Plan{Name: name})
	s.SetPaths(wan.Path{})
	b := Branch{s}
	b.apply(`{kind: SMTPConnector, name: spare, spec: {routingGroup: berlin, smartHosts: ["[%s]"], addressSpaces: ["SMTP:branch.test"]}}`,
		s.Address("spare"))
	return b
}

// NewPostfixBranch has Postfix as its relays, with these lines in main.cf. Methods that ask a node do not work on it.
func NewPostfixBranch(t testing.TB, settings ...string) Branch {
	t.Helper()
	s := &Sites{Network: wan.New(t), t: t, machines: map[string]*harness.Machine{}}
	for _, m := range harness.Machines(t, s.Network, "usual-1", "spare-1", "paris-1", "berlin-1") {
		s.machines[m.Site] = m
	}
	s.Usual, s.Spare = s.serve("usual"), s.serve("spare")
	for site, next := range map[string][2]string{"paris": {"usual", "berlin"}, "berlin": {"paris", "spare"}} {
		routes := map[string]string{"partner.test": s.Address(next[0]) + ":25", "branch.test": s.Address(next[1]) + ":25"}
		own := append([]string{"inet_interfaces = all", "smtpd_peername_lookup = no"}, settings...) // The hosts have no name server.
		s.machines[site].Visit(t, func() { harness.StartPostfixAt(t, 25, site+".test", routes, own...) })
	}
	return Branch{s}
}

func (b Branch) apply(objects string, arguments ...any) {
	b.t.Helper()
	b.machines["paris"].Run(b.t, fmt.Sprintf(objects, arguments...), "postroadctl apply -f -").OK(b.t)
	b.Settle()
}

// SetLine says how packets fare between the two sites.
func (b Branch) SetLine(p wan.Path) { b.Network.Between("paris", "berlin", p) }

// Reset ends all connections on the line, and returns their number.
func (b Branch) Reset() int { return b.machines["paris"].Reset(b.t, b.machines["berlin"].Host) }

// Status runs `postroadctl status -o json` on the host of a site.
func (b Branch) Status(site string) harness.Result {
	b.t.Helper()
	return b.machines[site].Run(b.t, "", "sudo postroadctl --endpoint unix:/run/postroad/admin.sock status -o json")
}

// Notices gives the organisation a Channel, which each node reaches on its own host.
func (b Branch) Notices() *harness.Notices {
	b.t.Helper()
	notices := new(harness.Notices)
	for _, site := range b.Names() {
		m := b.machines[site]
		port, err := m.Listen(b.t.Context(), "tcp", "127.0.0.1:0")
		harness.Must(b.t, err)
		b.t.Cleanup(func() { port.Close() })
		go http.Serve(port, notices)
		m.Write(b.t, "/etc/postroad/hook.url", "http://"+port.Addr().String())
	}
	b.apply("{kind: Channel, name: hook, spec: {type: webhook, urlFile: /etc/postroad/hook.url}}")
	return notices
}
