//go:build integration

// Package setup follows the quick starts and the guides to installation: `postroad init` and `postroad join`
// on hosts that have the two programs, the package's users and its node.yaml, and nothing else.
package setup

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
	"github.com/postroad/postroad/test/e2e/wan"
)

// The users of a host beside root.
const (
	postroad = harness.NodeUser
	etcdUser = harness.MemberUser
	ada      = harness.Ada
)

// host is a machine with the test that uses it.
type host struct {
	*harness.Machine
	t       *testing.T
	root    string
	network *wan.Network
	env     []string // of every command
}

func newHosts(t *testing.T, names ...string) map[string]*host {
	t.Helper()
	network := wan.New(t)
	hosts := map[string]*host{}
	for name, m := range harness.Machines(t, network, names...) {
		hosts[name] = &host{Machine: m, t: t, root: m.Path("/"), network: network}
	}
	return hosts
}

func (h *host) path(path string) string { return h.Path(path) }

func (h *host) write(path, text string) {
	h.t.Helper()
	h.Write(h.t, path, text)
}

func (h *host) read(path string) string {
	h.t.Helper()
	return harness.ReadFile(h.t, h.path(path))
}

// files has the content of each file in /etc/postroad.
func (h *host) files() map[string]string {
	h.t.Helper()
	all := map[string]string{}
	harness.Must(h.t, filepath.WalkDir(h.path("/etc/postroad"), func(path string, d os.DirEntry, err error) error {
		path = strings.TrimPrefix(path, h.root)
		if err == nil && !d.IsDir() {
			all[path] = h.read(path)
		}
		return err
	}))
	return all
}

// process is a command line that was typed on a host.
type process struct {
	t        *testing.T
	cmd      *exec.Cmd
	out, log output
	ended    chan struct{}
	// cut says that the test has killed the process, so its output explains no failure.
	cut bool
}

type output struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (o *output) Write(b []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.text.Write(b)
}

func (o *output) String() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.text.String()
}

// start types a line as the user ada, who may begin it with sudo.
func (h *host) start(line string) *process {
	h.t.Helper()
	p := &process{t: h.t, cmd: h.Command(line, h.env...), ended: make(chan struct{})}
	p.cmd.Stdout, p.cmd.Stderr = &p.out, &p.log
	harness.Must(h.t, h.Start(p.cmd))
	go func() { _ = p.cmd.Wait(); close(p.ended) }()
	h.t.Cleanup(func() {
		if h.t.Failed() && !p.cut && slices.Contains(p.cmd.Args, "--foreground") {
			log := p.log.String()
			h.t.Logf("%s: %s\n%s\n%s", h.Name, line, &p.out, log[max(0, len(log)-4000):])
		}
		p.stop()
	})
	return p
}

func (h *host) run(line string) harness.Result {
	h.t.Helper()
	return h.start(line).result()
}

func (p *process) result() harness.Result {
	p.t.Helper()
	select {
	case <-p.ended:
	case <-time.After(4 * time.Minute):
		p.t.Fatalf("%s does not end:\n%s\n%s", p.cmd.Args, &p.out, &p.log)
	}
	return harness.Result{Stdout: p.out.String(), Stderr: p.log.String(), Code: p.cmd.ProcessState.ExitCode()}
}

func (p *process) stop() harness.Result {
	p.t.Helper()
	_ = p.cmd.Process.Signal(syscall.SIGTERM)
	return p.result()
}

// says waits until the process, which stays, has printed the text.
func (p *process) says(text string) *process {
	p.t.Helper()
	harness.Eventually(p.t, 2*time.Minute, func() error {
		select {
		case <-p.ended:
			p.t.Fatalf("%s has ended without %q:\n%s\n%s", p.cmd.Args, text, &p.out, &p.log)
		default:
		}
		if !strings.Contains(p.out.String(), text) {
			return fmt.Errorf("%s has not said %q", p.cmd.Args, text)
		}
		return nil
	})
	return p
}

// refuses checks that a line fails with a message that has the text.
func (h *host) refuses(line, text string) {
	h.t.Helper()
	if r := h.run(line); r.Code != 1 || !strings.Contains(r.Stderr, text) {
		h.t.Fatalf("%s: exit code %d, want 1 and %q:\n%s%s", line, r.Code, text, r.Stdout, r.Stderr)
	}
}

// failsAtEach lets a line fail at the writing of each file in turn, as on a full disk.
func (h *host) failsAtEach(line string, files ...string) {
	h.t.Helper()
	for _, file := range files {
		h.write(file+".new/obstacle", "")
		h.refuses(line, file)
		harness.Must(h.t, os.RemoveAll(h.path(file+".new")))
	}
}

// receives waits until a mailbox on the host has the message with that subject.
func (h *host) receives(mailbox, subject string) {
	h.t.Helper()
	dir := h.path("/var/lib/postroad/maildir/" + mailbox)
	harness.Arrives(h.t, time.Minute, func() []string { return harness.Maildir(h.t, dir) }, "Subject: "+subject)
}

// send hands a message to port 25 of another host, without signing in.
func (h *host) send(to *host, sender, recipient, subject string) (err error) {
	h.t.Helper()
	h.Visit(h.t, func() {
		err = harness.SendLetter(h.t, to.Addr.String()+":25", sender, subject, "Hello.", recipient)
	})
	return err
}
