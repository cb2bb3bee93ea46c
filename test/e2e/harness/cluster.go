package harness

import (
	"cmp"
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

	"github.com/postroad/postroad/cmd/endpoints"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory/document"
)

// Cluster is a running `postroad up`.
type Cluster struct {
	t    testing.TB
	Data string
	up   *Process
	// byHand has the processes that the test has started in place of those of `postroad up`, by node or as etcdProcess.
	byHand *sync.Map
	// hasty is set by [Cluster.WithoutSettling].
	hasty bool
	// allowsOwnSenders is set by [Up].
	allowsOwnSenders bool
}

// etcdProcess cannot be the name of a node.
const etcdProcess = "(etcd)"

// Demo is the organisation of `make run`.
func Demo(t testing.TB) string {
	t.Helper()
	return ReadFile(t, filepath.Join(Root(t), "deploy", "scenarios", "three-sites.yaml"))
}

// DemoWithoutCopies is [Demo] for a test that loses a node, and whose subject is the mail or the report without a keeper's help.
func DemoWithoutCopies(t testing.TB) string {
	t.Helper()
	const start = "kind: Organization\nname: example\nspec:\n"
	Has(t, Demo(t), start)
	return strings.Replace(Demo(t), start, start+"  secondCopy: {mode: off}\n", 1)
}

// Strict returns the objects with `security: strict` in their Organization, as `postroad init` writes it.
// It adds an Organization if there is none.
func Strict(t testing.TB, organization string) string {
	t.Helper()
	objects, err := document.DecodeYAML(strings.NewReader(organization), "the test's organisation")
	Must(t, err)
	i := slices.IndexFunc(objects, func(o *directoryv1.Object) bool { return o.GetOrganization() != nil })
	if i < 0 {
		return Strict(t, "{kind: Organization, name: example}\n---\n"+organization)
	}
	objects[i].GetOrganization().Security = directoryv1.Security_SECURITY_STRICT
	var text strings.Builder
	Must(t, document.EncodeYAML(&text, objects))
	return text.String()
}

// AllowOwnSenders returns the objects with `refuseOwnDomains: false` in each virtual server that has no preset and does
// not mention the setting, because tests send as the organisation's people without a password. Text that cannot be
// decoded is returned as it is.
func AllowOwnSenders(t testing.TB, text string) string {
	t.Helper()
	objects, err := document.DecodeYAML(strings.NewReader(text), "the test's objects")
	changed := false
	for _, o := range objects {
		v := o.GetVirtualServer()
		if v == nil || v.Preset != directoryv1.Preset_PRESET_UNSPECIFIED {
			continue
		}
		if v.SenderPolicy = cmp.Or(v.SenderPolicy, &directoryv1.SenderPolicy{}); v.SenderPolicy.RefuseOwnDomains == nil {
			v.SenderPolicy.RefuseOwnDomains = new(false)
			changed = true
		}
	}
	if err != nil || !changed {
		return text
	}
	var out strings.Builder
	Must(t, document.EncodeYAML(&out, objects))
	return out.String()
}

// Up starts an organisation that is given as YAML, on ports of its own, and waits as [Cluster.Settle] does.
// The organisation is made strict, because that is what users get. Its listeners, and those of [Cluster.Apply],
// get [AllowOwnSenders].
func Up(t testing.TB, organization string, flags ...string) *Cluster {
	t.Helper()
	c := up(t, AllowOwnSenders(t, Strict(t, organization)), flags)
	c.allowsOwnSenders = true
	return c
}

// UpNotStrict is [Up] for a test that needs the organisation as it is given, and says why.
func UpNotStrict(t testing.TB, why, organization string, flags ...string) *Cluster {
	t.Helper()
	if why == "" {
		t.Fatal("say why the organisation is not strict")
	}
	return up(t, organization, flags)
}

func up(t testing.TB, organization string, flags []string) *Cluster {
	t.Helper()
	c := UpAgain(t, t.TempDir(), append([]string{"--file", TempFile(t, organization), "--base-port", fmt.Sprint(Ports(t, 64))}, flags...)...)
	c.Settle()
	return c
}

// UpAgain starts `postroad up` on a data folder that may hold an organisation. It waits until all nodes
// are ready, but does not settle, because its callers measure or disturb the start.
func UpAgain(t testing.TB, data string, flags ...string) *Cluster {
	t.Helper()
	Must(t, os.MkdirAll(data, 0o700))
	log := filepath.Join(data, "up.out")
	_, err := os.Stat(log)
	first := err != nil // only the first Cluster of a folder shows the logs
	cmd := exec.Command(Binary(t, "postroad"), append([]string{"up", "--quiet", "--data", data}, flags...)...)
	c := &Cluster{t: t, Data: data, up: StartOn(t, nil, log, cmd), byHand: new(sync.Map)}
	t.Cleanup(func() {
		c.Stop()
		if t.Failed() && first {
			for _, l := range must(filepath.Glob(filepath.Join(data, "log", "*.log"))) {
				text := File(l)()
				t.Logf("%s ends:\n%s", filepath.Base(l), text[max(0, len(text)-6000):])
			}
		}
	})
	c.up.Await(90*time.Second, func() error {
		f, err := endpoints.Read(data)
		if err == nil && f.PID != c.up.PID {
			err = fmt.Errorf("%s is of process %d, which was killed", endpoints.FileName, f.PID)
		}
		return err
	})
	return c
}

// Output is what `postroad up` printed so far.
func (c *Cluster) Output() string { return c.up.Output() }

// Stop ends the cluster as Ctrl-C does and waits for it.
func (c *Cluster) Stop() { c.up.Stop() }

// KillUp sends SIGKILL to `postroad up` itself. Its nodes may live a little longer.
func (c *Cluster) KillUp() { c.up.Kill() }

func must[T any](v T, err error) T {
	if err != nil {
		panic(err) // only for calls whose arguments are constant
	}
	return v
}

// Endpoints reads endpoints.json anew.
func (c *Cluster) Endpoints() *endpoints.File {
	c.t.Helper()
	f, err := endpoints.Read(c.Data)
	if err != nil {
		c.t.Fatal(err)
	}
	return f
}

// Node is one node's addresses and its process as they are now.
func (c *Cluster) Node(name string) endpoints.Node {
	c.t.Helper()
	n, ok := c.Endpoints().Node(name)
	if !ok {
		c.t.Fatalf("no node %q in endpoints.json", name)
	}
	return n
}

// Kill sends SIGKILL to a node and waits until the process is gone.
func (c *Cluster) Kill(name string) {
	c.t.Helper()
	c.Signal(c.Node(name).PID, syscall.SIGKILL)
}

// PIDs are the processes that `postroad up` started.
func (c *Cluster) PIDs() []int {
	c.t.Helper()
	f := c.Endpoints()
	pids := []int{f.Etcd.PID}
	for _, n := range f.Nodes {
		pids = append(pids, n.PID)
	}
	return pids
}

// Signal sends a signal to a process of the cluster; after SIGKILL it waits
// until the process is gone.
func (c *Cluster) Signal(pid int, sig syscall.Signal) {
	c.t.Helper()
	if err := syscall.Kill(pid, sig); err != nil {
		c.t.Fatalf("%v to process %d: %v", sig, pid, err)
	}
	if sig == syscall.SIGKILL {
		c.awaitEnd(pid, 10*time.Second)
	}
}

// Terminate stops a process of the cluster so that `postroad up` does not start it again.
func (c *Cluster) Terminate(pid int) {
	c.t.Helper()
	c.Signal(pid, syscall.SIGTERM)
	c.awaitEnd(pid, time.Minute)
}

func (c *Cluster) awaitEnd(pid int, within time.Duration) {
	c.t.Helper()
	Eventually(c.t, within, func() error {
		if syscall.Kill(pid, 0) == nil {
			return fmt.Errorf("process %d does not end", pid)
		}
		return nil
	})
}

// StartNode runs one node by hand, as an administrator does after a stop, and settles.
func (c *Cluster) StartNode(name string) {
	c.t.Helper()
	c.StartNodeWith(Binary(c.t, "postroad"), name)
}

// StartNodeWith is StartNode with any version's program, and names the process.
func (c *Cluster) StartNodeWith(program, name string) (pid int) {
	c.t.Helper()
	p := StartOn(c.t, nil, c.Node(name).Log, exec.Command(program, "node", "--config", c.Node(name).Config))
	c.byHand.Store(name, p)
	if !c.hasty {
		c.Settle()
		if p.Ended() {
			c.t.Fatalf("%s has ended after its start with exit code %d", name, p.ExitCode())
		}
	}
	return p.PID
}

// RestartEtcd has etcd run with more flags than `postroad up` gave it, and names its log and
// its peer address.
func (c *Cluster) RestartEtcd(flags ...string) (log, peer string) {
	c.t.Helper()
	pid := c.Endpoints().Etcd.PID
	args := strings.Split(strings.TrimSuffix(ReadFile(c.t, fmt.Sprintf("/proc/%d/cmdline", pid)), "\x00"), "\x00")
	c.Terminate(pid)
	p := Start(c.t, exec.Command(args[0], append(args[1:], flags...)...))
	c.byHand.Store(etcdProcess, p)
	return p.Log, args[slices.Index(args, "--peer")+1]
}

// Mailbox lists the messages of a mailbox, oldest name first.
func (c *Cluster) Mailbox(node, address string) []string {
	c.t.Helper()
	return Maildir(c.t, filepath.Join(c.Node(node).Maildir, strings.ToLower(address)))
}

// WaitMail waits until a mailbox has a message that contains text, and returns it.
func (c *Cluster) WaitMail(within time.Duration, node, address, text string) string {
	c.t.Helper()
	return Arrives(c.t, within, func() []string { return c.Mailbox(node, address) }, text)
}

// For returns the same cluster for a subtest, to which it then reports its failures.
func (c *Cluster) For(t testing.TB) *Cluster {
	sub := *c
	sub.t = t
	return &sub
}
