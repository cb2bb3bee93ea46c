//go:build integration

package hosts

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"syscall"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
	"github.com/postroad/postroad/test/e2e/wan"
)

// Mail waits for no retry interval when the disks of bridgeheads fill up. Between paris and
// oslo the way over berlin is the cheaper one, and the intervals are ten minutes, as in life.
func TestBridgeheadsDiskIsFull(t *testing.T) {
	t.Parallel()
	w := start(t, atlas{
		servers:  []string{"paris-1", "berlin-1", "berlin-2", "oslo-1"},
		links:    []link{{a: "paris", b: "berlin", cost: 10}, {a: "berlin", b: "oslo", cost: 10}, {a: "paris", b: "oslo", cost: 30}},
		asInLife: true,
	}, func(*wan.Network) {})
	for name, p := range w.node {
		w.apply(name, fmt.Sprintf("kind: VirtualServer\nname: %[1]s-smtp\nspec: {server: %[1]s, bindings: [\"%[2]s:25\"], senderPolicy: {refuseOwnDomains: false}}\n",
			name, p.host.Addr)).OK(t)
	}
	// first is the bridgehead that paris-1 prefers.
	first, second := w.smallDisk("berlin-1"), w.smallDisk("berlin-2")
	w.agree(time.Minute)
	if w.nextHop("paris-1", "oslo-1") != first.node {
		first, second = second, first
	}
	l := &load{w: w}
	w.arrives(l, "paris-1", "oslo-1", 30*time.Second)
	w.ctl(first.node, "node", "outbound", "disable", "--yes", "--reason", "to have a queue").OK(t)
	l.submit(first.node, "its-own@hosts.test", small, "oslo-1")

	// The first messages may run into the 452, before link state has told of it.
	first.fill()
	l.submit("paris-1", "for-its-mailbox@hosts.test", small, first.node)
	w.arrives(l, "paris-1", "oslo-1", 30*time.Second)
	const why = "refuses mail: disk space is low"
	w.says("paris-1", 1, []string{"FAIL  no node refuses mail", first.node + ": " + why}, "linkstate", "validate")
	w.says("paris-1", 0, []string{"REFUSES", first.node + ": " + why}, "node", "list")
	w.says("paris-1", 0, []string{"server " + first.node + ": " + why}, "queue", "list", "--busy")
	w.way("paris-1", "oslo-1", "cost 20", why)

	second.fill()
	w.arrives(l, "paris-1", "oslo-1", 30*time.Second)
	w.way("paris-1", "oslo-1", "cost 30")

	// With room for its notes, though not for new mail, a node sends what it holds.
	first.free(8 << 20)
	w.says(first.node, 0, nil, "node", "outbound", "enable", "--yes")
	w.receives(time.Minute, "oslo-1", "oslo-1", "its-own@")
	w.says("paris-1", 1, []string{first.node + ": " + why}, "linkstate", "validate")

	first.free(diskSize)
	second.free(diskSize)
	l.arrived(30 * time.Second)
	w.way("paris-1", "oslo-1", "cost 20")
	w.agree(time.Minute)
	if len(l.Acknowledged()) != w.letters+2 {
		t.Errorf("%d of %d messages were accepted", len(l.Acknowledged()), w.letters+2)
	}
	l.account()
}

// disk is a file system that has nothing but the data folder of a node.
type disk struct {
	w    *world
	node string
}

const diskSize = 128 << 20

// smallDisk moves the data of a node to a file system of its own. The node refuses mail below
// 32 MiB of free space.
func (w *world) smallDisk(node string) disk {
	w.t.Helper()
	p, data := w.node[node], w.path("data", node)
	w.apply(node, fmt.Sprintf(`kind: Server
name: %[1]s
spec:
  routingGroup: %[2]s
  fqdn: %[1]s.atlas.test
  smtpAddress: "%[3]s:25"
  gossipAddress: "%[3]s:691"
  adminAddress: "%[3]s:6910"
  backPressure: {diskSizeMedium: 32MiB, diskSizeHigh: 32MiB}
`, node, p.host.Site, p.host.Addr)).OK(w.t)
	p.kill()
	harness.Must(w.t, errors.Join(os.Rename(data, data+".before"), os.Mkdir(data, 0o700)))
	harness.Command(w.t, "", "mount", "-t", "tmpfs", "-o", fmt.Sprint("size=", diskSize), "tmpfs", data).OK(w.t)
	w.t.Cleanup(func() { harness.Command(w.t, "", "umount", "-l", data) })
	harness.Command(w.t, "", "cp", "-a", data+".before/.", data).OK(w.t)
	p.start()
	p.ready()
	return disk{w, node}
}

func (d disk) ballast() string { return d.w.path("data", d.node, "ballast") }

// fill leaves no free octet, and returns when the node has noticed.
func (d disk) fill() {
	d.w.t.Helper()
	d.w.trouble("the disk of %s is full", d.node)
	if err := os.WriteFile(d.ballast(), make([]byte, diskSize), 0o600); !errors.Is(err, syscall.ENOSPC) {
		d.w.t.Fatalf("filling the disk: %v", err)
	}
	harness.Eventually(d.w.t, 30*time.Second, func() error {
		if level := d.w.node[d.node].metric("postroad_back_pressure_level"); level != 2 {
			return fmt.Errorf("back pressure on %s is %v", d.node, level)
		}
		return nil
	})
}

// free takes up to so many octets of the ballast away.
func (d disk) free(octets int64) {
	d.w.t.Helper()
	d.w.trouble("%s gets up to %d MiB back", d.node, octets>>20)
	info, err := os.Stat(d.ballast())
	if err == nil {
		err = os.Truncate(d.ballast(), max(info.Size()-octets, 0))
	}
	harness.Must(d.w.t, err)
}

var nextHopField = regexp.MustCompile(`"next_?[hH]op":\s*"([^"]+)"`)

// nextHop is the node to which one node would hand mail for the mailbox of another.
func (w *world) nextHop(from, to string) string {
	w.t.Helper()
	out := w.ctl(from, "route", "explain", to+"@example.test", "-o", "json").OK(w.t).Stdout
	m := nextHopField.FindStringSubmatch(out)
	if m == nil || w.node[m[1]] == nil {
		w.t.Fatalf("no node is the next hop:\n%s", out)
	}
	return m[1]
}

// says waits until a command ends with an exit code and prints all these words.
func (w *world) says(node string, code int, words []string, args ...string) {
	w.t.Helper()
	harness.Eventually(w.t, 30*time.Second, func() error { return w.ctl(node, args...).Says(code, words...) })
}
