//go:build integration

// Package hosts runs an organisation as it is in life: every node, and etcd, on a
// host of its own, in sites that a wide-area network joins. Links are cut,
// healed, cut in one direction only; hosts die; and afterwards every message that
// was acknowledged is accounted for.
package hosts

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
	"github.com/postroad/postroad/test/e2e/wan"
)

// world is a running organisation.
type world struct {
	t    *testing.T
	dir  string
	net  *wan.Network
	etcd *process
	node map[string]*process
	// troubles is when something was done to the network or to a process.
	troubles []harness.Fault
	letters  int
}

// process runs on a host and may be started again.
type process struct {
	*harness.Process
	w    *world
	host *wan.Host
	args []string
}

const organization = "atlas"

// start makes the hosts of the map, does to their network what is asked, starts
// etcd and every node, and waits until all of them are ready.
func start(t *testing.T, m atlas, before func(*wan.Network)) *world {
	t.Helper()
	w := &world{t: t, dir: t.TempDir(), net: wan.New(t), node: make(map[string]*process)}
	etcd := w.net.Host("etcd", "etcd")
	var hosts []*wan.Host
	for _, s := range m.servers {
		site, _, _ := strings.Cut(s, "-")
		hosts = append(hosts, w.net.Host(s, site))
	}
	before(w.net)
	w.net.Start()

	w.ca("ca", "init")
	w.ca("ca", "issue", "--admin", "ada")
	w.ca("ca", "issue", "--server", "etcd", "--host", etcd.Addr.String())
	address := net.JoinHostPort(etcd.Addr.String(), "2379")
	w.etcd = w.process(etcd, append([]string{"etcd", "--data", w.path("etcd"), "--client", address}, w.identity("etcd")...)...)
	w.etcd.start()

	w.write("atlas.yaml", harness.Strict(t, m.yaml(hosts)))
	w.load(etcd, organization, "https://"+address)

	for _, h := range hosts {
		w.ca("ca", "issue", "--server", h.Name)
		w.addNode(h, "https://"+address)
		w.node[h.Name].start()
	}
	for _, h := range hosts {
		w.node[h.Name].ready()
	}
	return w
}

func (w *world) path(parts ...string) string {
	return filepath.Join(append([]string{w.dir}, parts...)...)
}

func (w *world) write(name, text string) {
	w.t.Helper()
	harness.WriteFile(w.t, w.path(name), text)
}

// identity gives the flags that name the certificate of a server or administrator.
func (w *world) identity(name string) []string {
	return []string{"--ca", w.path("ca", "ca.crt"), "--cert", w.path("ca", name+".crt"), "--key", w.path("ca", name+".key")}
}

func (w *world) process(h *wan.Host, args ...string) *process {
	return &process{w: w, host: h, args: args}
}

// start runs the process; it ends with the test.
func (p *process) start() {
	p.w.t.Helper()
	log := p.w.path(p.host.Name + "-" + p.args[0] + ".log")
	p.Process = harness.StartOn(p.w.t, p.host, log, exec.Command(harness.Binary(p.w.t, "postroad"), p.args...))
}

// kill is the death of the process; the host goes on and refuses connections.
func (p *process) kill() {
	p.w.t.Helper()
	if p.Ended() {
		p.w.t.Fatalf("%s has ended by itself", p.host.Name)
	}
	p.w.trouble("%s is killed", p.host.Name)
	p.Kill()
}

// ready waits until the node has started. It may still refuse mail, for example while its keeper is away.
func (p *process) ready() {
	p.w.t.Helper()
	p.Await(time.Minute, func() error {
		r, err := p.request("/readyz")
		if err != nil {
			return err
		}
		defer r.Body.Close()
		return harness.Contains(r.Header.Get("Postroad-Phase"), "started")
	})
}

// request asks the node's metrics listener, which is on its loopback.
func (p *process) request(path string) (*http.Response, error) {
	c := http.Client{Timeout: 2 * time.Second, Transport: &http.Transport{
		DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
			return p.host.Dial(ctx, network, address)
		},
		DisableKeepAlives: true,
	}}
	return c.Get("http://127.0.0.1:9691" + path)
}

// get returns a page of the metrics listener.
func (p *process) get(path string) (string, error) {
	r, err := p.request(path)
	if err != nil {
		return "", err
	}
	defer r.Body.Close()
	b, err := io.ReadAll(r.Body)
	if r.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s", r.Status, b)
	}
	return string(b), err
}

// trouble notes that something is done, now, and says what.
func (w *world) trouble(format string, args ...any) {
	w.t.Helper()
	now := time.Now()
	w.troubles = append(w.troubles, harness.Fault{From: now, To: now})
	w.t.Logf(format, args...)
}

func (w *world) cut(a, b string) {
	w.t.Helper()
	w.trouble("%s and %s: cut", a, b)
	w.net.Between(a, b, wan.Path{Cut: true})
}

func (w *world) heal(a, b string) {
	w.t.Helper()
	w.trouble("%s and %s: healed", a, b)
	w.net.Between(a, b, wan.Path{})
}

// ctl asks one node, as root of its host does.
func (w *world) ctl(node string, args ...string) harness.Result {
	w.t.Helper()
	return harness.Ctl(w.t, "", append([]string{"--endpoint", w.path("data", node, "admin.sock")}, args...)...)
}

// apply writes objects through one node, with the administrator's signature.
func (w *world) apply(node, yaml string) harness.Result {
	w.t.Helper()
	return harness.Ctl(w.t, yaml, append(w.identity("ada"), "--endpoint", w.path("data", node, "admin.sock"), "apply", "-f", "-")...)
}

// agree waits until all nodes live and have settled, and `linkstate validate` passes, which also needs every link up.
func (w *world) agree(within time.Duration) {
	w.t.Helper()
	sockets := map[string]string{}
	for node := range w.node {
		sockets[node] = w.path("data", node, "admin.sock")
	}
	harness.Eventually(w.t, within, func() error {
		if err := harness.Settled(sockets); err != nil {
			return err
		}
		for node := range w.node {
			if r := w.ctl(node, "linkstate", "validate"); r.Code != 0 {
				return fmt.Errorf("as %s sees it:\n%s%s", node, r.Stdout, r.Stderr)
			}
			return nil // it has asked all others
		}
		return errors.New("no nodes")
	})
}

// load imports atlas.yaml from a host. etcd may take longer to start than the command waits.
func (w *world) load(from *wan.Host, organization, etcd string) {
	w.t.Helper()
	args := append([]string{"import", "--file", w.path("atlas.yaml"), "--organization", organization, "--etcd", etcd}, w.identity("ada")...)
	harness.Eventually(w.t, time.Minute, func() error {
		p := w.process(from, args...)
		p.start()
		if p.ExitCode() != 0 {
			return errors.New(p.Output())
		}
		return nil
	})
}

// addNode writes the node.yaml of a host, and does not start the node yet.
func (w *world) addNode(h *wan.Host, etcd ...string) *process {
	w.write(h.Name+".yaml", fmt.Sprintf(`name: %s
organization: %s
data: data/%[1]s
tls: {ca: ca/ca.crt, cert: ca/%[1]s.crt, key: ca/%[1]s.key}
etcd: {endpoints: ["%[3]s"]}
metrics: 127.0.0.1:9691
minFree: 1048576
`, h.Name, organization, strings.Join(etcd, `", "`)))
	w.node[h.Name] = w.process(h, "node", "--config", w.path(h.Name+".yaml"))
	return w.node[h.Name]
}
