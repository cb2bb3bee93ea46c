//go:build integration

package setup

import (
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"github.com/miekg/dns"

	"github.com/postroad/postroad/test/e2e/harness"
	"github.com/postroad/postroad/test/standin"
)

// volume is the only folder to which a container writes.
const volume = "/var/lib/postroad"

// contained is a host that runs the programs as the image does, and needs no Docker: with the image's variables,
// as the user 6910, and with one volume. High Volume Email and the relay's clients are on a second host.
type contained struct {
	*host
	world    *host
	provider *standin.Provider
	graph    *standin.Graph
}

func newContained(t *testing.T, unknown ...string) *contained {
	t.Helper()
	hosts := newHosts(t, "relay", "world")
	c := contain(hosts["relay"])
	c.world = hosts["world"]
	c.provider = standin.Microsoft365HVE("example.test")

	authority := standin.NewAuthority(t)
	c.write("/etc/ssl/certs/ca-certificates.crt", harness.ReadFile(t, authority.File))
	c.provider.Unknown = unknown
	c.provider.Tokens = new(standin.Tokens)
	c.provider.Tokens.Serve(t, c.listenOutside("443"), authority)
	c.provider.Serve(t, c.listenOutside("587"), authority)

	// The token service has port 443 of the second host, so Graph is on the relay's own loopback.
	c.graph = &standin.Graph{Tokens: c.provider.Tokens, Mailbox: "devices@example.test"}
	port, err := c.Listen(t.Context(), "tcp", "127.0.0.3:443")
	harness.Must(t, err)
	c.graph.Serve(t, port, authority)

	names := harness.StartDNS(t, fmt.Sprintf("%s. A %s\n%s. A %[2]s\n%[4]s. A 127.0.0.3\n", c.provider.Host, c.world.Addr, standin.MicrosoftLogin, standin.GraphHost))
	questions, err := c.ListenPacket(t.Context(), "udp", "127.0.0.1:53")
	harness.Must(t, err)
	go func() { _ = dns.ActivateAndServe(nil, questions, names) }()
	t.Cleanup(func() { _ = questions.Close() })
	return c
}

// contain makes a host look like a new container. It starts no provider.
func contain(h *host) *contained {
	t := h.t
	c := &contained{host: h}
	harness.Must(t, errors.Join(os.Remove(c.path("/etc/postroad/node.yaml")), os.MkdirAll(c.path(volume), 0o755), os.Chown(c.path(volume), postroad, postroad)))
	harness.Must(t, c.Mount(c.path(volume), c.path(volume)))
	c.Visit(t, func() { // Docker lets every user of a container listen on port 25
		harness.Must(t, os.WriteFile("/proc/sys/net/ipv4/ip_unprivileged_port_start", []byte("0"), 0o644))
	})
	return c
}

func (c *contained) listenOutside(port string) net.Listener {
	c.t.Helper()
	l, err := c.world.Listen(c.t.Context(), "tcp", net.JoinHostPort(c.world.Addr.String(), port))
	harness.Must(c.t, err)
	return l
}

// launch starts a line as `docker run` or `docker exec` does.
func (c *contained) launch(line string, variables ...string) *process {
	c.t.Helper()
	words := strings.Fields(line)
	p := &process{t: c.t, ended: make(chan struct{})}
	p.cmd = &exec.Cmd{Path: "/usr/bin/" + words[0], Args: words, Dir: "/", Stdout: &p.out, Stderr: &p.log,
		Env:         append([]string{"PATH=/usr/bin", "HOME=/", "POSTROAD_CONTAINER=true", "POSTROAD_FOREGROUND=true"}, variables...),
		SysProcAttr: &syscall.SysProcAttr{Chroot: c.root, Credential: &syscall.Credential{Uid: postroad, Gid: postroad}}}
	harness.Must(c.t, c.Start(p.cmd))
	go func() { _ = p.cmd.Wait(); close(p.ended) }()
	c.t.Cleanup(func() {
		if c.t.Failed() && words[0] == "postroad" && words[1] != "health" {
			log := p.log.String()
			c.t.Logf("%s\n%s\n%s", line, &p.out, log[max(0, len(log)-4000):])
		}
		p.stop()
	})
	return p
}

// ctl runs postroadctl in the container, as `docker exec` does.
func (c *contained) ctl(args string) harness.Result {
	c.t.Helper()
	return c.launch("postroadctl " + args).result()
}

// ctlSays waits until postroadctl succeeds and prints the parts.
func (c *contained) ctlSays(args string, parts ...string) {
	c.t.Helper()
	harness.Eventually(c.t, patience, func() error { return c.ctl(args).Says(0, parts...) })
}

// provided waits until the provider has accepted a message with the parts. The envelope's sender stands in front of it.
func (c *contained) provided(parts ...string) {
	c.t.Helper()
	harness.Arrives(c.t, patience, func() (all []string) {
		for _, m := range c.provider.Accepted() {
			all = append(all, "sender "+m.From+"\n"+m.Content)
		}
		return all
	}, parts...)
}
