package printers

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/postroad/postroad/deploy/e2e/harness"
	"github.com/postroad/postroad/deploy/e2e/wan"
	"github.com/postroad/postroad/deploy/standin"
)

// postroad is the number of the package's user and group.
const postroad = 6910

// site is a private network with the relay, a name server, and a host for each stand-in.
type site struct {
	network   *wan.Network
	relay     *wan.Host
	root      string // the relay's root folder
	names     *harness.DNS
	authority *standin.Authority
	hosts     byte
}

// newSite gives the relay the two programs, the package's user and its node.yaml, and nothing else.
func newSite(t *testing.T) *site {
	s := &site{network: wan.New(t), root: t.TempDir(), authority: standin.NewAuthority(t), names: harness.StartDNS(t, `
example.com. MX 0 example-com.mail.protection.outlook.com.
example.com. TXT "v=spf1 include:spf.protection.outlook.com -all"
spf.protection.outlook.com. TXT "v=spf1 ip4:192.0.2.0/24 -all"
`)}
	s.relay = s.host("relay.example.com")
	resolver := s.host("dns.example.com")
	questions, err := resolver.ListenPacket(t.Context(), "udp", ":53")
	harness.Must(t, err)
	go func() { _ = dns.ActivateAndServe(nil, questions, s.names) }()
	t.Cleanup(func() { _ = questions.Close() })

	harness.Must(t, os.Chmod(s.root, 0o755))
	s.write(t, "/etc/hosts", "127.0.0.1 localhost\n")
	s.write(t, "/etc/resolv.conf", fmt.Sprintln("nameserver", resolver.Addr))
	s.write(t, "/etc/passwd", fmt.Sprintf("root:x:0:0::/root:\npostroad:x:%d:%[1]d::/var/lib/postroad:\n", postroad))
	s.write(t, "/etc/ssl/certs/ca-certificates.crt", harness.ReadFile(t, s.authority.File))
	s.write(t, "/etc/postroad/node.yaml", harness.ReadFile(t, filepath.Join(harness.Root(t), "deploy/debian/node.yaml")))
	harness.Must(t, errors.Join(os.Chown(s.root+"/etc/postroad", 0, postroad), os.Chmod(s.root+"/etc/postroad", 0o750), os.Mkdir(s.root+"/proc", 0o755)))
	harness.Must(t, s.relay.Mount("/proc", s.root+"/proc"))
	for at, file := range map[string]string{"/dev/null": "/dev/null", "/usr/bin/postroad": harness.Binary(t, "postroad"),
		"/usr/bin/postroadctl": harness.Binary(t, "postroadctl")} {
		s.write(t, at, "")
		harness.Must(t, s.relay.Mount(file, s.root+at))
	}
	return s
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

func (s *site) write(t *testing.T, path, text string) {
	t.Helper()
	harness.Must(t, errors.Join(os.MkdirAll(filepath.Dir(s.root+path), 0o755), os.WriteFile(s.root+path, []byte(text), 0o644)))
}

// command prepares a line that root types on the relay, with its here-document.
func (s *site) command(line string) *exec.Cmd {
	line, input, _ := strings.Cut(line, "<<'EOF'\n")
	words := strings.Fields(line)
	return &exec.Cmd{Path: "/usr/bin/" + words[0], Args: words, Env: []string{"HOME=/root", harness.Editor}, Dir: "/",
		Stdin: strings.NewReader(strings.TrimSuffix(input, "EOF")), SysProcAttr: &syscall.SysProcAttr{Chroot: s.root}}
}

// start runs `postroad init` in the foreground until the test ends, and returns what it has printed.
func (s *site) start(t *testing.T, line string) string {
	out, err := os.Create(filepath.Join(t.TempDir(), "out"))
	harness.Must(t, err)
	cmd := s.command(line + " --foreground")
	log := new(strings.Builder)
	cmd.Stdout, cmd.Stderr = out, log
	harness.Must(t, s.relay.Start(cmd))
	t.Cleanup(func() {
		_ = cmd.Process.Signal(syscall.SIGTERM)
		_ = cmd.Wait()
		_ = out.Close()
		if t.Failed() {
			t.Log(log.String()[max(0, log.Len()-4000):])
		}
	})
	var said string
	harness.Eventually(t, 2*time.Minute, func() error {
		if said = harness.ReadFile(t, out.Name()); !strings.Contains(said, "The host is set up.") {
			return fmt.Errorf("init has said only:\n%s", said)
		}
		return nil
	})
	return said
}

// run types a line on the relay. The relay's root folder has neither Perl nor coreutils, so swaks
// and install come from outside it.
func (s *site) run(t *testing.T, line string) (r harness.Result) {
	t.Helper()
	switch words := strings.Fields(line); words[0] {
	case "swaks":
		s.relay.Visit(t, func() { r = harness.Command(t, "", harness.Program(t, "swaks"), words[1:]...) })
		return r
	case "install":
		words = strings.Fields(strings.Replace(line, "-g postroad", fmt.Sprint("-g ", postroad), 1))
		n := len(words) - 2
		return harness.Command(t, "", "install", append(words[1:n:n], filepath.Join(s.root, words[n]), filepath.Join(s.root, words[n+1]))...)
	}
	var stdout, stderr strings.Builder
	cmd := s.command(line)
	cmd.Stdout = &stdout
	cmd.Stderr = &stderr
	harness.Must(t, s.relay.Start(cmd))
	_ = cmd.Wait() // the result has the exit code
	return harness.Result{Stdout: stdout.String(), Stderr: stderr.String(), Code: cmd.ProcessState.ExitCode()}
}
