//go:build integration

package hosts

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/postroad/postroad/test/e2e/harness"
	"github.com/postroad/postroad/test/e2e/wan"
)

// moves is how often a host changes its address; see test/parts.txt.
var moves = flag.Int("moves", 1, "how often a host changes its address")

// named is an organisation in which nothing is known by its address. Each host runs a node and a
// member of etcd, and the two in paris keep second copies for each other.
type named struct {
	*world
	dns     *harness.DNS
	members map[string]*process
	post    *load
	changes int
}

var byName = atlas{
	servers:  []string{"paris-1", "paris-2", "berlin-1"},
	links:    []link{{a: "paris", b: "berlin", cost: 10}},
	asInLife: true,
}

func fqdn(host string) string { return host + ".atlas.test" }

// DNS falls silent, and then every process starts again. Mail, second copies, commands and
// changes go on, and a link that fails meanwhile names DNS.
func TestSilentDNS(t *testing.T) {
	t.Parallel()
	w := startNamed(t)
	w.remembers()
	w.cut("dns", "paris")
	w.cut("dns", "berlin")
	for name := range w.node {
		w.node[name].kill()
		w.members[name].kill()
	}
	w.boot()
	w.works(time.Minute)

	// The nodes in paris are away while berlin-1
	// dies, so that they meet a closed port and not a connection that is being reset.
	for _, name := range byName.servers {
		w.node[name].kill()
	}
	w.node["paris-1"].start()
	w.node["paris-2"].start()
	w.node["paris-1"].ready()
	w.node["paris-2"].ready()
	harness.Eventually(t, time.Minute, func() error { // mail is refused until the keeper is connected
		if !w.post.send("paris-1", "waits@hosts.test", small, "berlin-1") {
			return errors.New("paris-1 does not accept the message")
		}
		return nil
	})
	harness.ShowsMatch(t, time.Minute, func() string { return w.ctl("paris-1", "linkstate", "list").Stdout }, `paris-berlin +DOWN .*DNS is silent; connection refused`)
}

// A host with a node and a member of etcd changes its address while all connections are open.
// Linux alone would keep them for minutes, etcd's for nearly three.
func TestNewAddress(t *testing.T) {
	t.Parallel()
	w := startNamed(t)
	for i := range *moves {
		host := w.node[byName.servers[i%3]].host
		other := byName.servers[(i+1)%3]
		w.works(time.Minute)
		watchPrints := w.watch(w.node[other].host, host.Name)
		watchPrints("alive")

		w.trouble("%s changes its address", host.Name)
		began := time.Now()
		w.net.Move(host)
		w.dns.Remove(fqdn(host.Name))
		w.publish(host)
		w.works(40 * time.Second) // 30 to notice, and time to connect
		watchPrints("the node does not answer any more")
		t.Logf("all works again after %v", time.Since(began).Round(100*time.Millisecond))

		w.members[other].kill() // so the majority needs the member that has moved
		w.change(host.Name, time.Minute)
		w.members[other].start()
		w.node[other].kill()
		w.node[other].start()
		watchPrints(other)
		w.node[other].ready()
	}
}

func startNamed(t *testing.T) *named {
	t.Helper()
	w := &named{
		world: &world{t: t, dir: t.TempDir(), net: wan.New(t), node: make(map[string]*process)},
		dns:   harness.StartDNS(t, ""), members: make(map[string]*process),
	}
	w.post = &load{w: w.world}
	w.serveDNS()
	var cluster, endpoints []string
	for _, name := range byName.servers {
		cluster = append(cluster, name+"="+fqdn(name)+":2380")
		endpoints = append(endpoints, "https://"+fqdn(name)+":2379")
	}
	w.ca("ca", "init")
	w.ca("ca", "issue", "--admin", "ada")
	for _, name := range byName.servers {
		site, _, _ := strings.Cut(name, "-")
		h := w.net.Host(name, site)
		harness.Must(t, h.Mount(w.path("resolv.conf"), "/etc/resolv.conf"))
		w.publish(h)
		w.ca("ca", "issue", "--server", name)
		w.ca("ca", "issue", "--server", "etcd-"+name, "--host", fqdn(name))
		w.members[name] = w.process(h, append([]string{
			"etcd", "--data", w.path("etcd", name), "--name", name,
			"--client", fqdn(name) + ":2379", "--peer", fqdn(name) + ":2380", "--cluster", strings.Join(cluster, ","),
		}, w.identity("etcd-"+name)...)...)
		w.addNode(h, endpoints...)
	}
	w.net.Start()
	for _, m := range w.members {
		m.start()
	}
	w.write("atlas.yaml", harness.Strict(t, namedYAML()))
	w.load(w.node["paris-1"].host, organization, endpoints[0])
	w.startNodes()
	return w
}

// namedYAML has servers with nothing but an fqdn, and the timers of life.
func namedYAML() string {
	docs := []string{
		"kind: Organization\nname: " + organization + "\nspec: {postmaster: paris-1@example.test}",
		"kind: RecipientPolicy\nname: default\nspec: {domains: [{domain: example.test}]}",
		"kind: RoutingGroup\nname: paris\nspec: {secondCopy: {mode: require}}",
		"kind: RoutingGroup\nname: berlin\nspec: {}",
		byName.connector("paris", "berlin", byName.links[0]), byName.connector("berlin", "paris", byName.links[0]),
	}
	for _, name := range byName.servers {
		site, _, _ := strings.Cut(name, "-")
		docs = append(docs, fmt.Sprintf("kind: Server\nname: %s\nspec: {routingGroup: %s, fqdn: %s}", name, site, fqdn(name)),
			fmt.Sprintf("kind: VirtualServer\nname: %[1]s-smtp\nspec: {server: %[1]s, senderPolicy: {refuseOwnDomains: false}}", name),
			fmt.Sprintf("kind: Recipient\nname: %[1]s\nspec: {addresses: [%[1]s@example.test], mailbox: {homeServer: %[1]s}}", name))
	}
	return strings.Join(docs, "\n---\n") + "\n"
}

// serveDNS gives the name server a host in a site of its own, so that it can be cut off.
func (w *named) serveDNS() {
	w.t.Helper()
	h := w.net.Host("dns", "dns")
	conn, err := h.ListenPacket(w.t.Context(), "udp", ":53")
	harness.Must(w.t, err)
	w.t.Cleanup(func() { conn.Close() })
	go func() { _ = dns.ActivateAndServe(nil, conn, w.dns) }()
	w.write("resolv.conf", "nameserver "+h.Addr.String()+"\n")
}

func (w *named) publish(h *wan.Host) { w.dns.Add(fqdn(h.Name) + ". A " + h.Addr.String()) }

func (w *named) boot() {
	for _, m := range w.members {
		m.start()
	}
	w.startNodes()
}

func (w *named) startNodes() {
	for _, p := range w.node {
		p.start()
	}
	for _, p := range w.node {
		p.ready()
	}
}

// remembers waits until every node and member has the addresses of all hosts on its disk.
func (w *named) remembers() {
	w.t.Helper()
	harness.Eventually(w.t, time.Minute, func() error {
		for name := range w.node {
			for _, folder := range []string{"data", "etcd"} {
				known, err := os.ReadFile(w.path(folder, name, "addresses.json"))
				if err != nil || strings.Count(string(known), ".atlas.test") != len(w.node) {
					return fmt.Errorf("%s/%s knows %s (%v)", folder, name, known, err)
				}
			}
		}
		return nil
	})
}

// works waits until every node can ask all others, change the directory and send mail to all
// others. A node in paris accepts mail only when the other one has a copy.
func (w *named) works(within time.Duration) {
	w.t.Helper()
	for _, from := range w.names() {
		harness.Eventually(w.t, within, func() error {
			return w.ctl(from, "linkstate", "validate").Err()
		})
	}
	for _, from := range w.names() {
		w.change(from, within)
		for _, to := range w.names() {
			if to != from {
				w.arrives(w.post, from, to, within)
			}
		}
	}
}

// change waits until a node can write into etcd.
func (w *named) change(node string, within time.Duration) {
	w.t.Helper()
	w.changes++
	recipient := fmt.Sprintf("kind: Recipient\nname: new-%d\nspec: {addresses: [new-%[1]d@example.test], mailbox: {homeServer: paris-1}}\n", w.changes)
	harness.Eventually(w.t, within, func() error { return w.apply(node, recipient).Err() })
}

// watch runs `linkstate watch` against a node from another host. The result waits until the
// command has printed a text after the one that was waited for last.
func (w *named) watch(from *wan.Host, node string) (prints func(text string)) {
	w.t.Helper()
	cmd := exec.Command(harness.Binary(w.t, "postroadctl"), append(w.identity("ada"), "--endpoint", fqdn(node)+":6910", "linkstate", "watch", "--all")...)
	p := harness.StartOn(w.t, from, harness.TempFile(w.t, ""), cmd)
	seen := 0
	return func(text string) {
		w.t.Helper()
		printed := harness.Shows(w.t, time.Minute, func() string { return p.Output()[seen:] }, text)
		seen += strings.Index(printed, text) + len(text)
	}
}
