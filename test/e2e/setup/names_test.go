//go:build integration

package setup

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"

	"github.com/miekg/dns"

	"github.com/postroad/postroad/test/e2e/harness"
)

// resolveBy gives the host a resolver on a loopback address, which has only these A records.
func (h *host) resolveBy(records map[string]string) {
	h.t.Helper()
	socket, err := h.ListenPacket(h.t.Context(), "udp", "127.0.0.53:53")
	harness.Must(h.t, err)
	h.t.Cleanup(func() { socket.Close() })
	answer := func(w dns.ResponseWriter, ask *dns.Msg) {
		m := new(dns.Msg).SetReply(ask)
		q := ask.Question[0]
		m.RecursionAvailable = true
		if address, known := records[strings.TrimSuffix(q.Name, ".example.test.")]; !known {
			m.Rcode = dns.RcodeNameError
		} else if q.Qtype == dns.TypeA {
			rr, _ := dns.NewRR(q.Name + " 1 A " + address)
			m.Answer = []dns.RR{rr}
		}
		_ = w.WriteMsg(m)
	}
	go func() { _ = (&dns.Server{PacketConn: socket, Handler: dns.HandlerFunc(answer)}).ActivateAndServe() }()
	h.write("/etc/resolv.conf", "nameserver 127.0.0.53\noptions edns0 trust-ad\nsearch example.test\n")
	h.write("/etc/hosts", fmt.Sprintf("127.0.0.1 localhost\n127.0.1.1 %s\n", h.Name))
}

// Each host has a local resolver that answers from Debian's line for the host's own name.
func TestLocalResolvers(t *testing.T) {
	t.Parallel()
	hosts := newHosts(t, "mail", "second")
	first, second := hosts["mail"], hosts["second"]
	first.resolveBy(map[string]string{"mail": "127.0.1.1", "second": second.Addr.String(), "nat": "192.0.2.9"})
	second.resolveBy(map[string]string{"mail": "127.0.1.1", "second": "127.0.1.1"}) // It forwards to the first host.

	const line = "sudo postroad init --foreground --domain example.test --hostname "
	first.refuses(line+"second.example.test", "cannot reach itself there")
	// An address that no interface has, but that leads back here, passes, so the next check is reached.
	hairpin := exec.Command(harness.Program(t, "ip"), "route", "add", "local", "192.0.2.9", "dev", "lo")
	harness.Must(t, first.Start(hairpin))
	harness.Must(t, hairpin.Wait())
	first.refuses(line+"nat.example.test --smart-host typo.example.test", "--smart-host typo.example.test")
	if p := first.start(line + "mail.example.test").says(setUp); strings.Contains(p.out.String(), "IN A 127.") {
		t.Errorf("init asks to publish a loopback address:\n%s", &p.out)
	}
	join := first.joinLine("postroadctl node add second --etcd")
	second.refuses(join, "mail.example.test leads to 127.0.1.1, which is this host itself")
	second.write("/etc/hosts", second.read("/etc/hosts")+first.Addr.String()+" mail.example.test\n")
	second.start(join).says("has joined the etcd cluster").says(setUp)
	harness.Must(t, first.send(second, "pat@partner.test", "ada@example.test", "resolved@partner.test"))
	first.receives("ada@example.test", "resolved")
}
