//go:build integration

// Package doctor breaks a healthy installation in many ways, and checks that `postroadctl doctor`
// names each cause first and that its cure works. Every host has a network namespace of its own.
package doctor

import (
	"context"
	"flag"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/postroad/postroad/test/e2e/harness"
	"github.com/postroad/postroad/test/e2e/wan"
)

const (
	mailAddress     = "192.0.2.1"
	parisAddress    = "10.69.0.1"
	osloAddress     = "10.69.1.1"
	internetAddress = "198.51.100.25"
	resolverAddress = "198.51.100.53"

	password = "correct horse"
	diskSize = "100G"
)

func TestMain(m *testing.M) {
	_ = flag.Set("test.parallel", "5") // The tests wait more than they compute. The command line can override this.
	harness.Isolate(m, "nameserver "+resolverAddress+"\n")
}

// site is an installation and the world around it.
type site struct {
	t       *testing.T // the test or subtest that runs now
	owner   *testing.T // the test with which the processes end
	ctx     context.Context
	dir     string
	bin     string
	net     *wan.Network
	host    map[string]*wan.Host
	run     map[string]*process // nodes by their names, members of etcd as "etcd-NODE"
	nodes   []string            // postroadctl asks the first
	yaml    string
	repairs []func()

	rspamd            *harness.Milter
	mailboxes         *harness.Dovecot
	logins            *harness.DovecotAuth
	ldap              *harness.LDAP
	provider, partner *harness.Postfix
	dkimName          string
}

// newSite makes the hosts, and starts nothing yet.
func newSite(t *testing.T, nodes ...string) *site {
	t.Helper()
	s := &site{t: t, owner: t, ctx: context.WithoutCancel(t.Context()), net: wan.New(t), nodes: nodes, host: map[string]*wan.Host{}, run: map[string]*process{}}
	var err error
	s.dir, err = os.MkdirTemp("", "postroad-doctor-") // short enough for the names of sockets
	harness.Must(s.t, err)
	t.Cleanup(func() { os.RemoveAll(s.dir) })
	s.mount(".")
	s.bin = filepath.Dir(harness.Binary(t, "postroad"))
	for name, address := range map[string]string{"mail": mailAddress, "paris-1": parisAddress, "oslo-1": osloAddress, "internet": internetAddress,
		"dns": resolverAddress} {
		s.host[name] = s.net.HostAt(name, name, netip.MustParseAddr(address))
		s.on(name, "ip route add default dev wan").OK(t)
	}
	s.net.Start()
	s.issue("public", "", 80*day)
	return s
}

// mount gives a folder a file system of its own, so that its free space is not that of this machine.
func (s *site) mount(name string) {
	s.t.Helper()
	harness.Must(s.t, os.MkdirAll(s.path(name), 0o700))
	harness.Must(s.t, syscall.Mount("tmpfs", s.path(name), "tmpfs", 0, "mode=700,size="+diskSize))
	s.t.Cleanup(func() { _ = syscall.Unmount(s.path(name), syscall.MNT_DETACH) })
}

// healthy starts testdata/organization.yaml with all the programs that it names.
func healthy(t *testing.T) *site {
	t.Helper()
	s := newSite(t, "paris-1", "mail", "oslo-1")
	s.startBind(insideNames + publicNames)
	s.issue("mx", "mail.example.com", 80*day)
	s.issue("provider", "smtp.example.net", 80*day)
	s.write("provider.password", password+"\n")
	s.write("corp.password", harness.LDAPPassword+"\n")
	s.host["internet"].Visit(t, func() {
		customers := harness.StartDovecotAuth(t, map[string]string{"carol@example.net": password})
		s.partner = harness.StartPostfixAt(t, 25, "example.org", nil, "inet_interfaces = all", "smtpd_peername_lookup = no", "smtpd_tls_security_level = none")
		s.provider = harness.StartPostfixAt(t, 587, "example.net", nil, "inet_interfaces = all", "smtpd_peername_lookup = no",
			"smtpd_tls_cert_file = "+s.path("provider.crt"), "smtpd_tls_key_file = "+s.path("provider.key"), "smtpd_tls_auth_only = yes",
			"smtpd_sasl_auth_enable = yes", "smtpd_sasl_type = dovecot", "smtpd_sasl_path = "+customers.AuthSocket())
	})
	s.host["mail"].Visit(t, func() {
		s.rspamd = harness.StartRspamd(t, "")
		s.logins = harness.StartDovecotAuth(t, map[string]string{"ada@example.com": password})
	})
	s.host["paris-1"].Visit(t, func() {
		s.mailboxes = harness.StartDovecot(t, "ada@example.com", "bo@example.com")
		s.ldap = harness.StartSlapd(t, staff)
	})
	s.write("corp-ca.pem", harness.ReadFile(s.t, s.ldap.CAFile))
	s.install(strings.NewReplacer("$DIR", s.dir, "$LMTP", s.mailboxes.Address(), "$RSPAMD", s.rspamd.Address,
		"$AUTH", s.logins.AuthSocket(), "$LDAP", s.ldap.SecureURL).Replace(harness.ReadFile(s.t, "testdata/organization.yaml")))

	key := records(s.ctl("dkim", "create").OK(t).Stdout)[0]
	s.dkimName = key.Header().Name
	key.Header().Ttl = 1
	s.replace(s.dkimName, dns.TypeTXT, key)
	s.await("dkim", "publish")
	s.await("get", "Recipient", "bo")
	return s
}

const staff = `dn: ou=Staff,dc=corp,dc=test
objectClass: organizationalUnit

dn: uid=bo,ou=Staff,dc=corp,dc=test
objectClass: inetOrgPerson
cn: bo
sn: bo
mail: bo@example.com
`

// install follows "Set up by hand" in docs/install.md: each host gets a node and a member of etcd. Such an organisation
// is not strict, which lets its nodes read LDAP, and lets the cures run as root without a context.
func (s *site) install(yaml string) {
	s.t.Helper()
	s.yaml = yaml
	s.write("org.yaml", yaml)
	postroad := s.bin + "/postroad"
	ca := func(args string) { s.on(s.nodes[0], "postroad ca --organization example "+args).OK(s.t) }
	identity := func(name string) string {
		return fmt.Sprintf("--ca ca/ca.crt --cert ca/%[1]s.crt --key ca/%[1]s.key", name)
	}
	ca("init")
	ca("issue --admin ada")
	var peers, endpoints []string
	for _, n := range s.nodes {
		peers = append(peers, fmt.Sprintf("%s=%s:2380", n, s.host[n].Addr))
		endpoints = append(endpoints, fmt.Sprintf("https://%s:2379", s.host[n].Addr))
	}
	for _, n := range s.nodes {
		ca(fmt.Sprintf("issue --server %[1]s --host %[1]s.example.com", n))
		ca(fmt.Sprintf("issue --server etcd-%s --host %s", n, s.host[n].Addr))
		s.start(s.host[n], "etcd-"+n, postroad, strings.Fields(fmt.Sprintf("etcd --data etcd-%[1]s --name %[1]s --client %[2]s:2379 --peer %[2]s:2380 --cluster %[3]s %[4]s",
			n, s.host[n].Addr, strings.Join(peers, ","), identity("etcd-"+n)))...)
	}
	harness.Eventually(s.t, time.Minute, func() error {
		r := s.on(s.nodes[0], "postroad import --file org.yaml --organization example --etcd "+endpoints[0]+" "+identity("ada"))
		if r.Code == 2 {
			r.OK(s.t)
		}
		return r.Err()
	})
	for _, n := range s.nodes {
		s.mount(n)
		s.write(n+".yaml", fmt.Sprintf(`name: %[1]s
organization: example
data: %[1]s
tls: {ca: ca/ca.crt, cert: ca/%[1]s.crt, key: ca/%[1]s.key}
etcd: {endpoints: [%[2]s]}
`, n, strings.Join(endpoints, ", ")))
		s.start(s.host[n], n, postroad, "node", "--config", s.path(n+".yaml"))
	}
	s.await("linkstate", "validate")
}

// process runs on a host until the test ends.
type process struct {
	*harness.Process
	host *wan.Host
	args []string
}

func (s *site) start(h *wan.Host, name, program string, args ...string) {
	s.t.Helper()
	cmd := exec.Command(program, args...)
	cmd.Dir, cmd.Env = s.dir, append(os.Environ(), "SSL_CERT_FILE="+s.path("public.crt"))
	s.run[name] = &process{harness.StartOn(s.owner, h, s.path(name+".log"), cmd), h, args}
}

// restart stops a node or a member of etcd, if it still runs, and starts it again.
func (s *site) restart(name string) {
	s.t.Helper()
	p := s.run[name]
	p.Stop()
	s.start(p.host, name, s.bin+"/postroad", p.args...)
}

// on runs a shell script as root on a host would, in the folder of the site.
func (s *site) on(host, script string) (r harness.Result) {
	s.t.Helper()
	setup := fmt.Sprintf("cd %s; export PATH=%s:$PATH POSTROAD_ENDPOINT=%s SSL_CERT_FILE=%s\n",
		s.dir, s.bin, s.socket(host), s.path("public.crt"))
	s.host[host].Visit(s.t, func() { r = harness.Command(s.t, "", "sh", "-c", setup+script) })
	return r
}

func (s *site) socket(node string) string { return "unix:" + s.path(node+"/admin.sock") }

func (s *site) ctl(args ...string) harness.Result {
	s.t.Helper()
	return s.pipe("", args...)
}

// pipe runs postroadctl with this standard input.
func (s *site) pipe(stdin string, args ...string) harness.Result {
	s.t.Helper()
	return harness.Ctl(s.t, stdin, append([]string{"--endpoint", s.socket(s.nodes[0])}, args...)...)
}

// await repeats a command until it succeeds.
func (s *site) await(args ...string) {
	s.t.Helper()
	s.eventually(func() error { return s.ctl(args...).Err() })
}

// eventually rests between its tries, each of which costs a process and work on every node.
func (s *site) eventually(check func() error) {
	s.t.Helper()
	harness.Eventually(s.t, *patience, func() error {
		err := check()
		if err != nil {
			<-time.After(300 * time.Millisecond)
		}
		return err
	})
}

var patience = flag.Duration("patience", time.Minute, "how long to wait for an event")

func (s *site) path(name string) string { return filepath.Join(s.dir, name) }

func (s *site) write(name, text string) {
	s.t.Helper()
	harness.WriteFile(s.t, s.path(name), text)
}
