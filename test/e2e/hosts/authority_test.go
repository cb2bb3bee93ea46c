//go:build integration

package hosts

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
	"github.com/postroad/postroad/test/e2e/wan"
)

// The authority is replaced while etcd runs, as the manual says, and nobody restarts a member.
// Then the members' certificates expire, and validate says what apply does.
func TestEtcdFollowsItsAuthority(t *testing.T) {
	t.Parallel()
	names := []string{"etcd-a"}
	if *longCertificates {
		names = append(names, "etcd-b", "etcd-c")
	}
	w, members := startWithMembers(t, names)
	w.agree(time.Minute)
	node := w.node["paris-1"]
	changes := 0
	change := func() error {
		changes++
		if r := w.apply("paris-1", fmt.Sprintf("kind: Recipient\nname: r%[1]d\nspec: {addresses: [r%[1]d@example.test], mailbox: {homeServer: paris-1}}",
			changes)); r.Code != 0 {
			return fmt.Errorf("apply: %s", r.Stderr)
		}
		return nil
	}
	// Only a member with peers restarts for a new authority.
	taken := (*process).starts
	if len(members) == 1 {
		taken = func(m *process) int { return strings.Count(m.Output(), "etcd_ca_changed") }
	}
	trust := func(authorities string) {
		t.Helper()
		var before []int
		for _, m := range members {
			before = append(before, taken(m))
		}
		w.write(filepath.Join("ca", "ca.crt"), authorities)
		for i, m := range members {
			harness.Eventually(t, time.Minute, func() error {
				if taken(m) == before[i] {
					return fmt.Errorf("%s has not taken the file", m.host.Name)
				}
				return nil
			})
		}
	}

	t.Log("the new authority joins the old one in ca.crt, and issues all certificates again")
	w.ca("new", "init")
	trust(w.read("ca", "ca.crt") + w.read("new", "ca.crt"))
	for _, p := range append(members, node) {
		name := p.host.Name
		w.ca("new", "issue", "--server", name, "--host", p.host.Addr.String())
		for _, file := range []string{name + ".key", name + ".crt"} {
			w.write(filepath.Join("ca", file), w.read("new", file))
		}
	}
	w.ca("new", "issue", "--admin", "ada")
	for _, file := range []string{"ada.key", "ada.crt"} {
		w.write(filepath.Join("ca", file), w.read("new", file))
	}

	t.Log("the old authority goes; every connection to and between members is made anew")
	trust(w.read("new", "ca.crt"))
	harness.Eventually(t, time.Minute, change)
	w.agree(time.Minute)

	t.Log("the members' certificates expire while connections are open")
	var day string
	for _, name := range names {
		day = w.expire("new", name, 8*time.Second) // a member takes no certificate that has already expired
	}
	w.shows("paris-1", validate, 1, "server etcd-a: peer certificate expired "+day, "changes still work", "!nothing can be changed")
	harness.Eventually(t, time.Minute, change)

	t.Log("the connections end")
	node.kill()
	node.start()
	node.ready()
	w.shows("paris-1", validate, 1, "server etcd-a: peer certificate expired "+day, "nothing can be changed through this node")
	if change() == nil {
		t.Error("apply works, although validate says that it cannot")
	}
	for _, name := range names {
		w.expire("new", name, 365*24*time.Hour)
	}
	harness.Eventually(t, time.Minute, change)
	w.agree(time.Minute)
}

// startWithMembers starts members of etcd on hosts of their own, and the node paris-1.
func startWithMembers(t *testing.T, names []string) (*world, []*process) {
	t.Helper()
	w := &world{t: t, dir: t.TempDir(), net: wan.New(t), node: make(map[string]*process)}
	paris := w.net.Host("paris-1", "paris")
	var hosts []*wan.Host
	var cluster, endpoints []string
	for _, name := range names {
		h := w.net.Host(name, "etcd")
		hosts = append(hosts, h)
		cluster = append(cluster, fmt.Sprintf("%s=%s:2380", name, h.Addr))
		endpoints = append(endpoints, fmt.Sprintf("https://%s:2379", h.Addr))
	}
	w.net.Start()
	w.ca("ca", "issue", "--admin", "ada")
	w.ca("ca", "issue", "--server", paris.Name)
	var members []*process
	for _, h := range hosts {
		w.ca("ca", "issue", "--server", h.Name, "--host", h.Addr.String())
		m := w.process(h, append([]string{"etcd", "--data", w.path(h.Name), "--name", h.Name, "--cluster", strings.Join(cluster, ","),
			"--client", h.Addr.String() + ":2379", "--peer", h.Addr.String() + ":2380"}, w.identity(h.Name)...)...)
		m.start()
		members = append(members, m)
	}
	w.write("atlas.yaml", harness.Strict(t, atlas{servers: []string{paris.Name}}.yaml([]*wan.Host{paris})))
	w.load(paris, strings.ToUpper(organization), endpoints[0])
	node := w.addNode(paris, endpoints...)
	node.start()
	node.ready()
	return w, members
}

// ca runs `postroad ca` in a folder.
func (w *world) ca(folder string, args ...string) {
	w.t.Helper()
	harness.Postroad(w.t, append([]string{"ca", "--organization", organization, "--dir", w.path(folder)}, args...)...).OK(w.t)
}

func (w *world) read(parts ...string) string {
	w.t.Helper()
	return harness.ReadFile(w.t, w.path(parts...))
}

// starts counts how often a member of etcd has begun to listen.
func (p *process) starts() int {
	return strings.Count(p.Output(), `"event":"etcd_listening"`)
}
