//go:build integration

package firewalls

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
	"github.com/postroad/postroad/test/e2e/wan"
)

const (
	// hub is the first host, with etcd and the issuer. Its name sorts last, so that no choice by name favours it.
	hub = "zurich-1"
	// pager receives the alerts, and is outside all firewalls.
	pager = "pager"

	timeout = 90 * time.Second
)

func unfiltered() wan.Path     { return wan.Path{} }
func blocked() wan.Path        { return wan.Path{Cut: true} }
func connectorPorts() wan.Path { return wan.Path{Only: []uint16{25, 691}} }
func smtpOnly() wan.Path       { return wan.Path{Only: []uint16{25}} }

// organization is a set of hosts. A host's name begins with its site.
type organization struct {
	*testing.T
	network  *wan.Network
	hosts    map[string]*harness.Machine
	commands map[string]string // the `init` or `join` that runs each host
	running  map[string]*harness.Process
}

// newOrganization sets up the hub, and prepares the other hosts. There is no firewall yet.
func newOrganization(t *testing.T, others ...string) *organization {
	t.Helper()
	o := &organization{T: t, network: wan.New(t), commands: map[string]string{}, running: map[string]*harness.Process{}}
	o.hosts = harness.Machines(t, o.network, append([]string{hub, pager}, others...)...)
	for name := range o.hosts {
		t.Cleanup(func() { o.powerOff(name) }) // No node may write while its folder is removed.
	}
	o.commands[hub] = "sudo postroad init --foreground --domain example.test --group zurich --admin ada --hostname " + hub + ".example.test"
	o.start(hub)
	o.awaitSetup(hub)
	return o
}

// add runs `node add`, and keeps the command that it prints.
func (o *organization) add(name, flags string) harness.Result {
	o.Helper()
	site, _, _ := strings.Cut(name, "-")
	r := o.await(hub, "node add "+name+" --group "+site+" "+flags)
	o.commands[name] = "sudo " + strings.TrimSpace(r.Stdout) + " --foreground"
	return r
}

// join adds the hosts with the same flags, and sets them up at the same time.
func (o *organization) join(flags string, names ...string) {
	o.Helper()
	for _, name := range names {
		o.add(name, flags)
	}
	o.start(names...)
	o.awaitSetup(names...)
}

func (o *organization) start(names ...string) {
	o.Helper()
	for _, name := range names {
		h := o.hosts[name]
		h.Unplugged.Store(false)
		cmd := h.Command(o.commands[name], "POSTROAD_TEST_NOTICE_SPEED=10")
		// A log of its own for each start keeps old events from satisfying a wait.
		o.running[name] = harness.StartOn(o, h.Host, filepath.Join(o.TempDir(), name+".log"), cmd)
	}
}

func (o *organization) awaitSetup(names ...string) {
	o.Helper()
	for _, name := range names {
		p := o.running[name]
		p.Await(timeout, func() error { return harness.Contains(p.Output(), "The host is set up.") })
		o.copyContext(name)
	}
}

// copyContext lets the administrator work on a host.
func (o *organization) copyContext(name string) {
	o.Helper()
	const file = "/home/ada/.config/postroad/contexts.yaml"
	h := o.hosts[name]
	h.Write(o, file, harness.ReadFile(o, o.hosts[hub].Path(file)))
	harness.Must(o, os.Chown(h.Path(file), harness.Ada, harness.Ada))
	harness.Must(o, os.Chmod(h.Path(file), 0o600))
}

// powerOff unplugs the host first, so that the others get no TCP reset.
func (o *organization) powerOff(name string) {
	o.Helper()
	o.hosts[name].Unplugged.Store(true)
	o.eventually(func() error {
		left := o.processes(name)
		for _, pid := range left {
			_ = syscall.Kill(pid, syscall.SIGKILL)
		}
		if len(left) > 0 {
			return fmt.Errorf("%s still has the processes %v", name, left)
		}
		return nil
	})
	delete(o.running, name)
}

// processes finds a host's processes by their root folder. If only `init` or `join` were killed, the node would shut down cleanly.
func (o *organization) processes(name string) (pids []int) {
	o.Helper()
	own, err := os.Stat(o.hosts[name].Path("/"))
	harness.Must(o, err)
	links, err := filepath.Glob("/proc/[0-9]*/root")
	harness.Must(o, err)
	for _, link := range links {
		if root, err := os.Stat(link); err == nil && os.SameFile(root, own) {
			pid, err := strconv.Atoi(filepath.Base(filepath.Dir(link)))
			harness.Must(o, err)
			pids = append(pids, pid)
		}
	}
	return pids
}

// ctl runs postroadctl on a host as the administrator, connected to that host's node.
func (o *organization) ctl(at, args string) harness.Result {
	o.Helper()
	return o.hosts[at].Run(o, "", "postroadctl --endpoint "+at+".example.test:6910 "+args)
}

// await repeats a command until it succeeds and prints all parts.
func (o *organization) await(at, args string, parts ...string) (r harness.Result) {
	o.Helper()
	o.eventually(func() error {
		r = o.ctl(at, args)
		return r.Says(0, parts...)
	})
	return r
}

func (o *organization) eventually(check func() error) {
	o.Helper()
	harness.Eventually(o, timeout, check)
}

// apply stores objects through a node. It does not require that all nodes confirm them, because some may be off.
func (o *organization) apply(at, objects string) {
	o.Helper()
	const unconfirmed = 6
	o.hosts[at].Write(o, "/change.yaml", objects)
	o.eventually(func() error {
		r := o.ctl(at, "apply -f /change.yaml")
		if r.Code == unconfirmed {
			return nil
		}
		return r.Err()
	})
}
