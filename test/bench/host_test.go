//go:build integration

package bench

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

const (
	hostName    = "relay.bench.test"
	hostAddress = "10.0.0.1"
)

// host is a relay that `postroad init --foreground` has made.
type host struct {
	t               testing.TB
	root, smartHost string
	init            *harness.Process
}

// initHost starts init in an empty root folder, and does not wait for it. next is the smart host.
func initHost(b testing.TB, root, next string) *host {
	harness.Command(b, "", "ip", "address", "add", hostAddress+"/8", "dev", "lo").OK(b)
	b.Cleanup(func() { harness.Command(b, "", "ip", "address", "delete", hostAddress+"/8", "dev", "lo").OK(b) })
	put := func(path, text string) string {
		path = filepath.Join(root, path)
		harness.Must(b, errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(text), 0o644)))
		return path
	}
	mount := func(source, at string) {
		harness.Must(b, syscall.Mount(source, at, "", syscall.MS_BIND, ""))
		b.Cleanup(func() { _ = syscall.Unmount(at, syscall.MNT_DETACH) }) // It is gone after a power cut.
	}
	put("etc/passwd", "root:x:0:0::/root:\npostroad:x:6910:6910::/var/lib/postroad:\n")
	put("etc/hosts", "127.0.0.1 localhost\n"+hostAddress+" "+hostName+"\n")
	put("etc/resolv.conf", "nameserver 127.0.0.1\n")
	mount("/proc", filepath.Dir(put("proc/empty", "")))
	mount("/dev/null", put("dev/null", ""))
	for _, program := range []string{"postroad", "postroadctl"} {
		mount(harness.Binary(b, program), put("usr/bin/"+program, ""))
	}
	_, port, _ := strings.Cut(next, ":")
	h := &host{t: b, root: root, smartHost: "[127.0.0.1]:" + port}
	h.start()
	b.Cleanup(func() { h.init.Stop() })
	return h
}

func (h *host) start() {
	h.init = harness.StartOn(h.t, nil, filepath.Join(h.root, "log"), h.command("postroad", "init", "--foreground", "--type", "relay", "--domain", "bench.test",
		"--hostname", hostName, "--smart-host", h.smartHost, "--relay-networks", "10.0.0.0/24", "--admin", "ada"))
}

func (h *host) awaitSetup() {
	h.init.Await(2*time.Minute, func() error { return harness.Contains(h.init.Output(), "host is set up") })
	h.init.Await(2*time.Minute, Dialogues{Target: hostAddress + ":587", Sessions: 1, AtATime: 1}.Run)
}

func (h *host) command(args ...string) *exec.Cmd {
	return &exec.Cmd{Path: "/usr/bin/" + args[0], Args: args, Dir: "/", Env: []string{"HOME=/root"}, SysProcAttr: &syscall.SysProcAttr{Chroot: h.root}}
}

// ctl runs postroadctl as the host's administrator.
func (h *host) ctl(stdin string, args ...string) error {
	cmd := h.command(append([]string{"postroadctl"}, args...)...)
	cmd.Stdin = strings.NewReader(stdin)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%v: %w\n%s", cmd.Args, err, out)
	}
	return nil
}

func (h *host) etc(name string) string { return filepath.Join(h.root, "etc/postroad", name) }

// pids are those of init, etcd and the node.
func (h *host) pids() []int { return withChildren(h.t, h.init.PID) }

// serveProfiles restarts the node with its profiler, and returns the profiler's address.
func (h *host) serveProfiles() string {
	const address = "127.0.0.1:9691"
	settings := harness.ReadFile(h.t, h.etc("node.yaml")) + "pprof: true\nmetrics: " + address + "\n"
	harness.Must(h.t, os.WriteFile(h.etc("node.yaml"), []byte(settings), 0o644))
	h.init.Stop()
	h.start()
	h.awaitSetup()
	return address
}

func withChildren(t testing.TB, parent int) []int {
	all := []int{parent}
	for _, child := range strings.Fields(harness.Command(t, "", "pgrep", "-P", strconv.Itoa(parent)).OK(t).Stdout) {
		pid, err := strconv.Atoi(child)
		harness.Must(t, err)
		all = append(all, pid)
	}
	return all
}
