//go:build integration

// Package renewal lets the certificates of real nodes and etcd members renew themselves. Every host
// has a network namespace of its own.
package renewal

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/json"
	"encoding/pem"
	"flag"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
	"github.com/postroad/postroad/test/e2e/wan"
)

var long = flag.Bool("long", false, "also the tests that wait for certificates to expire")

func TestMain(m *testing.M) { harness.Isolate(m, "") }

const patience = 90 * time.Second

// site is an organisation that was installed by hand, with a node and an etcd member on each host.
// Such an organisation is not strict, so the issuer alone must refuse what no administrator has signed.
type site struct {
	*testing.T
	dir   string
	names []string
	host  map[string]*wan.Host
	args  map[string][]string // of each service: a node by its name, a member as "etcd-NAME"
	run   map[string]*harness.Process
}

// install sets up the named hosts. The host "new" is there too, and has nothing on it.
func install(t *testing.T, names ...string) *site {
	t.Helper()
	s := &site{T: t, names: names, host: map[string]*wan.Host{}, args: map[string][]string{}, run: map[string]*harness.Process{}}
	var err error
	s.dir, err = os.MkdirTemp("", "postroad-renewal-") // short enough for the names of sockets
	harness.Must(s, err)
	t.Cleanup(func() { os.RemoveAll(s.dir) })
	network := wan.New(t)
	for i, name := range append(names[:len(names):len(names)], "new") {
		s.host[name] = network.HostAt(name, name, netip.AddrFrom4([4]byte{10, 69, byte(i), 1}))
	}
	network.Start()

	s.releasedRoot()
	s.postroad("ca issue --organization example --admin ada")
	org := `{kind: Organization, name: example, spec: {postmaster: ` + names[0] + `@example.com}}
---
{kind: RecipientPolicy, name: default, spec: {domains: [{domain: example.com}]}}
---
{kind: RoutingGroup, name: europe}
`
	var peers, endpoints []string
	for _, n := range names {
		peers = append(peers, fmt.Sprintf("%s=%s:2380", n, s.host[n].Addr))
		endpoints = append(endpoints, fmt.Sprintf("https://%s:2379", s.host[n].Addr))
		// Without idle connections, each message needs a handshake with the certificates of the moment.
		org += "---\n" + s.server(n) + fmt.Sprintf(`---
{kind: VirtualServer, name: %[1]s-smtp, spec: {server: %[1]s, bindings: ["%[2]s:25"], outbound: {idleTimeout: 10ms}}}
---
{kind: Recipient, name: %[1]s, spec: {addresses: [%[1]s@example.com], mailbox: {homeServer: %[1]s}}}
`, n, s.host[n].Addr)
	}
	for _, n := range names {
		s.postroad(fmt.Sprintf("ca issue --organization example --server %[1]s --host %[1]s.example.com", n))
		s.postroad(fmt.Sprintf("ca issue --organization example --server etcd-%s --host %s", n, s.host[n].Addr))
		s.write(n+".yaml", fmt.Sprintf("{name: %[1]s, organization: example, data: %[1]s, tls: {ca: ca/ca.crt, cert: ca/%[1]s.crt, key: ca/%[1]s.key}, etcd: {endpoints: [\"%[2]s\"]}}",
			n, strings.Join(endpoints, `", "`)))
		s.args[n] = []string{"node", "--config", s.path(n + ".yaml")}
		s.args["etcd-"+n] = strings.Fields(fmt.Sprintf("etcd --data etcd-%[1]s --name %[1]s --client %[2]s:2379 --peer %[2]s:2380 --cluster %[3]s %[4]s",
			n, s.host[n].Addr, strings.Join(peers, ","), s.identity("etcd-"+n)))
		s.start("etcd-" + n)
	}
	s.write("org.yaml", org)
	s.eventually(func() error {
		return s.on(names[0], "postroad", "import --file org.yaml --organization example --etcd "+endpoints[0]+" "+s.identity("ada")).Err()
	})
	s.start(names...)
	s.await("linkstate validate")
	return s
}

func (s *site) server(name string) string {
	return fmt.Sprintf(`{kind: Server, name: %[1]s, spec: {routingGroup: europe, fqdn: %[1]s.example.com, smtpAddress: "%[2]s:25", gossipAddress: "%[2]s:691", adminAddress: "%[2]s:6910"}}
`, name, s.host[name].Addr)
}

// releasedRoot makes the CA that released versions made, whose path length of 0 allows no intermediate.
func (s *site) releasedRoot() {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	harness.Must(s, err)
	root := &x509.Certificate{
		Subject: pkix.Name{CommonName: "Postroad cluster CA", Organization: []string{"example"}}, NotBefore: time.Now().Add(-time.Hour),
		NotAfter: time.Now().AddDate(10, 0, 0),
		IsCA:     true, MaxPathLenZero: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
	}
	der, err := x509.CreateCertificate(rand.Reader, root, root, key.Public(), key)
	harness.Must(s, err)
	harness.Must(s, os.Mkdir(s.path("ca"), 0o700))
	s.writePair("ca", key, der)
}

func (s *site) writePair(name string, key *ecdsa.PrivateKey, chain ...[]byte) {
	secret, err := x509.MarshalPKCS8PrivateKey(key)
	harness.Must(s, err)
	var text []byte
	for _, der := range chain {
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})...)
	}
	s.write("ca/"+name+".crt", string(text))
	s.write("ca/"+name+".key", string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: secret})))
}

func (s *site) identity(name string) string {
	return fmt.Sprintf("--ca ca/ca.crt --cert ca/%[1]s.crt --key ca/%[1]s.key", name)
}

func (s *site) start(services ...string) {
	s.Helper()
	for _, name := range services {
		cmd := exec.Command(harness.Binary(s, "postroad"), s.args[name]...)
		cmd.Dir = s.dir
		s.run[name] = harness.StartOn(s, s.host[strings.TrimPrefix(name, "etcd-")], s.path(name+".log"), cmd)
	}
}

// stop is a power cut.
func (s *site) stop(services ...string) {
	for _, name := range services {
		if p := s.run[name]; p != nil {
			p.Kill()
			delete(s.run, name)
		}
	}
}

// services returns the nodes and the members of these hosts.
func services(hosts ...string) (all []string) {
	for _, h := range hosts {
		all = append(all, "etcd-"+h, h)
	}
	return all
}

// on runs one of Postroad's programs on a host, in the folder of the site.
func (s *site) on(host, program, args string) (r harness.Result) {
	s.Helper()
	script := fmt.Sprintf("cd %s && POSTROAD_CONFIG=contexts.yaml exec %s %s", s.dir, harness.Binary(s, program), args)
	s.host[host].Visit(s, func() { r = harness.Command(s, "", "sh", "-c", script) })
	return r
}

func (s *site) postroad(args string) { s.on(s.names[0], "postroad", args).OK(s) }

// ctl asks the first node that runs, as an administrator with the original CA file.
func (s *site) ctl(args string) harness.Result {
	s.Helper()
	via := s.names[slices.IndexFunc(s.names, func(n string) bool { return s.run[n] != nil })]
	return s.on("new", "postroadctl", fmt.Sprintf("--endpoint %s:6910 %s %s", s.host[via].Addr, s.identity("ada"), args))
}

func (s *site) await(args string) {
	s.Helper()
	s.eventually(func() error { return s.ctl(args).Err() })
}

// lifetime sets how long certificates are valid.
func (s *site) lifetime(d time.Duration) {
	s.Helper()
	s.write("lifetime.yaml", fmt.Sprintf("{kind: Organization, name: example, spec: {postmaster: %s@example.com, certificateLifetime: %v}}",
		s.names[0], d))
	s.await("apply -f lifetime.yaml")
}

// diagnosis waits until doctor's checks of certificates have exactly these findings, as "CODE OBJECT".
func (s *site) diagnosis(want ...string) {
	s.Helper()
	s.eventually(func() error {
		r := s.ctl("doctor -o json --check no-issuer,issuer-broken,renewal-overdue,cert-expiring,cert-expired")
		var report struct {
			Findings []struct{ Code, Result, Object string }
		}
		if json.Unmarshal([]byte(r.Stdout), &report) != nil || len(report.Findings) == 0 {
			return fmt.Errorf("doctor: %s%s", r.Stdout, r.Stderr)
		}
		var got []string
		for _, f := range report.Findings {
			if f.Result == "RESULT_WARN" || f.Result == "RESULT_FAIL" {
				got = append(got, f.Code+" "+f.Object)
			}
		}
		slices.Sort(got)
		if !slices.Equal(got, want) {
			return fmt.Errorf("doctor finds %q, want %q", got, want)
		}
		return nil
	})
}

// shown returns the chain that a service shows to a client now.
func (s *site) shown(service string) ([]*x509.Certificate, error) {
	host, member := strings.CutPrefix(service, "etcd-")
	port := map[bool]string{false: ":6910", true: ":2379"}[member]
	ada, err := tls.LoadX509KeyPair(s.path("ca/ada.crt"), s.path("ca/ada.key"))
	harness.Must(s, err)
	raw, err := s.host["new"].Dial(s.Context(), "tcp", s.host[host].Addr.String()+port)
	if err != nil {
		return nil, err
	}
	defer raw.Close()
	_ = raw.SetDeadline(time.Now().Add(5 * time.Second))
	conn := tls.Client(raw, &tls.Config{InsecureSkipVerify: true, Certificates: []tls.Certificate{ada}, NextProtos: []string{"h2"}})
	if err := conn.Handshake(); err != nil {
		return nil, fmt.Errorf("%s: %w", service, err)
	}
	return conn.ConnectionState().PeerCertificates, nil
}

// fresh waits until each service shows a valid certificate that the issuer has signed since the
// given time. It returns when the last of them ends.
func (s *site) fresh(issuer string, since time.Time, services ...string) (end time.Time) {
	s.Helper()
	for _, name := range services {
		s.eventually(func() error {
			chain, err := s.shown(name)
			if err != nil {
				return err
			}
			const backdated = 5 * time.Minute
			c := chain[0]
			if !strings.HasSuffix(c.Issuer.CommonName, " on "+issuer) || c.NotBefore.Add(backdated).Before(since.Truncate(time.Second)) || time.Now().After(c.NotAfter) {
				return fmt.Errorf("%s shows a certificate of %q from %v until %v", name, c.Issuer.CommonName, c.NotBefore.Add(backdated), c.NotAfter)
			}
			if c.NotAfter.After(end) {
				end = c.NotAfter
			}
			return nil
		})
	}
	return end
}

// eventually rests between its tries, which cost a process or a connection each.
func (s *site) eventually(check func() error) {
	s.Helper()
	harness.Eventually(s, patience, func() error {
		err := check()
		if err != nil {
			<-time.After(300 * time.Millisecond)
		}
		return err
	})
}

func (s *site) refused(r harness.Result, text string) {
	s.Helper()
	if r.Code == 0 || !strings.Contains(r.Stderr, text) {
		s.Errorf("want a refusal with %q, got the exit code %d:\n%s%s", text, r.Code, r.Stdout, r.Stderr)
	}
}

func (s *site) path(name string) string { return filepath.Join(s.dir, name) }

func (s *site) write(name, text string) {
	s.Helper()
	harness.WriteFile(s, s.path(name), text)
}
