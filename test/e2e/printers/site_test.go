//go:build integration

package printers

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"testing"

	"github.com/miekg/dns"

	"github.com/postroad/postroad/test/e2e/harness"
	"github.com/postroad/postroad/test/e2e/wan"
	"github.com/postroad/postroad/test/standin"
)

// postroad is the number of the package's user and group.
const postroad = 6910

// site is a private network with the relay, a name server, and a host for each stand-in.
type site struct {
	*machine  // the relay
	network   *wan.Network
	resolver  *wan.Host
	names     *harness.DNS
	authority *standin.Authority
	hosts     byte
}

// newSite returns a site whose network has not started, so that a test can add hosts.
func newSite(t *testing.T) *site {
	s := &site{network: wan.New(t), authority: standin.NewAuthority(t), names: harness.StartDNS(t, `
example.com. MX 0 example-com.mail.protection.outlook.com.
example.com. TXT "v=spf1 include:spf.protection.outlook.com -all"
spf.protection.outlook.com. TXT "v=spf1 ip4:192.0.2.0/24 -all"
`)}
	s.resolver = s.host("dns.example.com")
	questions, err := s.resolver.ListenPacket(t.Context(), "udp", ":53")
	harness.Must(t, err)
	go func() { _ = dns.ActivateAndServe(nil, questions, s.names) }()
	t.Cleanup(func() { _ = questions.Close() })
	s.machine = s.install(t, "relay.example.com")
	return s
}

// install adds a host that has the two programs, the package's user and its node.yaml, and nothing else.
func (s *site) install(t *testing.T, name string) *machine {
	m := &machine{Host: s.host(name), root: t.TempDir()}
	harness.Must(t, os.Chmod(m.root, 0o755))
	m.write(t, "/etc/hosts", "127.0.0.1 localhost\n")
	m.write(t, "/etc/resolv.conf", fmt.Sprintln("nameserver", s.resolver.Addr))
	m.write(t, "/etc/passwd", fmt.Sprintf("root:x:0:0::/root:\npostroad:x:%d:%[1]d::/var/lib/postroad:\n", postroad))
	m.write(t, "/etc/ssl/certs/ca-certificates.crt", harness.ReadFile(t, s.authority.File))
	m.write(t, "/etc/postroad/node.yaml", harness.ReadFile(t, filepath.Join(harness.Root(t), "deploy/debian/node.yaml")))
	harness.Must(t, errors.Join(os.Chown(m.root+"/etc/postroad", 0, postroad), os.Chmod(m.root+"/etc/postroad", 0o750), os.Mkdir(m.root+"/proc", 0o755)))
	harness.Must(t, m.Mount("/proc", m.root+"/proc"))
	for at, file := range map[string]string{"/dev/null": "/dev/null", "/usr/bin/postroad": harness.Binary(t, "postroad"),
		"/usr/bin/postroadctl": harness.Binary(t, "postroadctl")} {
		m.write(t, at, "")
		harness.Must(t, m.Mount(file, m.root+at))
	}
	return m
}

// host adds a host to the network and to its DNS.
func (s *site) host(name string) *wan.Host {
	s.hosts++
	h := s.network.HostAt(name, "office", netip.AddrFrom4([4]byte{10, 1, 0, s.hosts}))
	s.names.Add(fmt.Sprintf("%s. A %s", name, h.Addr))
	return h
}

// listen opens a port of a new host.
func (s *site) listen(t *testing.T, name, port string) net.Listener {
	l, err := s.host(name).Listen(t.Context(), "tcp", ":"+port)
	harness.Must(t, err)
	return l
}
