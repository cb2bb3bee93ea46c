//go:build integration

package install

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

// directory is an etcd of three members with certificates of a cluster's authority.
type directory struct {
	t       *testing.T
	dir     string
	clients map[string]string // addresses by member
	peers   map[string]string
	running map[string]*harness.Process
	spare   int // two ports, for another member
	flags   []string
}

var memberNames = []string{"a", "b", "c"}

// newDirectory starts these of its members.
func newDirectory(t *testing.T, start ...string) *directory {
	return newDirectoryWith(t, nil, start...)
}

func newDirectoryWith(t *testing.T, flags []string, start ...string) *directory {
	d := &directory{t: t, flags: flags, dir: t.TempDir(), clients: map[string]string{}, peers: map[string]string{}, running: map[string]*harness.Process{}}
	d.ca("init")
	d.ca("issue", "--admin", "ada")
	port := harness.Ports(t, 8)
	d.spare = port + 6
	for i, name := range memberNames {
		d.add(name, port+2*i)
	}
	for _, name := range start {
		d.start(name)
	}
	return d
}

// add puts a member on the list, with this port and the next one.
func (d *directory) add(name string, port int) {
	d.t.Helper()
	d.ca("issue", "--server", "etcd-"+name, "--host", "127.0.0.1")
	d.clients[name] = fmt.Sprintf("127.0.0.1:%d", port)
	d.peers[name] = fmt.Sprintf("127.0.0.1:%d", port+1)
}

func (d *directory) path(parts ...string) string {
	return filepath.Join(append([]string{d.dir}, parts...)...)
}

func (d *directory) ca(args ...string) {
	d.t.Helper()
	harness.Postroad(d.t, append([]string{"ca", "--organization", "example", "--dir", d.path("ca")}, args...)...).OK(d.t)
}

func (d *directory) identity(name string) []string {
	return []string{"--ca", d.path("ca", "ca.crt"), "--cert", d.path("ca", name+".crt"), "--key", d.path("ca", name+".key")}
}

// start starts a member; it is ready when another one is.
func (d *directory) start(name string) {
	d.t.Helper()
	var list []string
	for n, address := range d.peers {
		list = append(list, n+"="+address)
	}
	args := append([]string{"etcd", "--data", d.path(name), "--name", name, "--client", d.clients[name], "--peer", d.peers[name],
		"--cluster", strings.Join(list, ",")}, append(d.flags, d.identity("etcd-"+name)...)...)
	cmd := exec.Command(harness.Binary(d.t, "postroad"), args...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	d.running[name] = harness.StartOn(d.t, nil, d.path(name+".log"), cmd)
}

func (d *directory) kill(name string) { d.running[name].Kill() }

// stop ends a member as systemd does.
func (d *directory) stop(name string) {
	d.t.Helper()
	p := d.running[name]
	hangs := time.AfterFunc(40*time.Second, p.Kill)
	defer hangs.Stop()
	if p.Ended() || p.Stop() != 0 {
		d.t.Errorf("%s did not end by SIGTERM", name)
	}
}

func (d *directory) endpoints() (all []string) {
	for _, name := range memberNames {
		all = append(all, "https://"+d.clients[name])
	}
	return all
}

// load writes objects, as soon as etcd has a leader, and returns what it says.
func (d *directory) load(yaml string) (said string) {
	d.t.Helper()
	harness.WriteFile(d.t, d.path("org.yaml"), yaml)
	args := append([]string{"import", "--file", d.path("org.yaml"), "--organization", "example", "--etcd", strings.Join(d.endpoints(), ",")}, d.identity("ada")...)
	harness.Eventually(d.t, 40*time.Second, func() error {
		r := harness.Postroad(d.t, args...)
		said = r.Stdout
		return r.Err()
	})
	return said
}

// awaitStart waits until a member takes part for the nth time, which is later than that its
// port is open.
func (d *directory) awaitStart(name string, nth int) {
	d.t.Helper()
	harness.Eventually(d.t, 40*time.Second, func() error {
		log, err := os.ReadFile(d.path(name + ".log"))
		if n := strings.Count(string(log), "etcd_listening"); err == nil && n < nth {
			err = fmt.Errorf("%s has started %d times, want %d:\n%s", name, n, nth, log)
		}
		return err
	})
}

const organization = "kind: Organization\nname: example\nspec: {postmaster: %q}\n"

// A member that is alone of three waits for another one, and ends when it is told to: one
// that never answered, and one that lost the others.
func TestMemberAlone(t *testing.T) {
	t.Parallel()
	d := newDirectory(t, "a")
	harness.AwaitPort(t, d.peers["a"])
	d.stop("a")
	d.start("a")
	harness.AwaitPort(t, d.peers["a"])
	d.start("b")
	d.load(fmt.Sprintf(organization, "two@example.test"))
	d.kill("b")
	d.stop("a")
}

// A member that lost its disk comes back by a start with an empty folder, and another one
// is added in the same way. Both have a vote, and nothing of the directory is lost.
func TestMembersJoin(t *testing.T) {
	t.Parallel()
	d := newDirectoryWith(t, []string{"--nodes-read-only"}, memberNames...)
	d.load(fmt.Sprintf(organization, "all@example.test"))
	harness.AwaitPort(t, d.clients["a"])
	d.kill("a")
	harness.Must(t, os.RemoveAll(d.path("a")))
	d.load(fmt.Sprintf(organization, "without-a@example.test"))
	d.start("a")
	d.load(fmt.Sprintf(organization, "beside-a@example.test"))
	harness.AwaitPort(t, d.clients["a"])

	// Members that nodes cannot write into take only those whom they know.
	d.ca("issue", "--server", "etcd-e", "--host", "127.0.0.2")
	e := fmt.Sprintf("127.0.0.2:%d", d.spare)
	r := harness.Postroad(t, append([]string{"etcd", "--data", d.path("e"), "--name", "e", "--peer", e,
		"--cluster", "e=" + e + ",a=" + d.peers["a"]}, d.identity("etcd-e")...)...)
	if r.Code != 1 || !strings.Contains(r.Stderr, "does not take the certificate of this member") {
		t.Errorf("a member nobody knows: exit code %d, %s", r.Code, r.Stderr)
	}

	d.add("d", d.spare)
	d.start("d")
	harness.AwaitPort(t, d.clients["d"])
	d.kill("b") // three of four have to agree
	if said := d.load(fmt.Sprintf(organization, "a-c-d@example.test")); !strings.Contains(said, "directory revision 5") {
		t.Errorf("after 4 changes: %s", said)
	}
}

// Each of three members may be killed, the leader among them; what was written is kept
// by the others, and it comes back by itself.
func TestMembers(t *testing.T) {
	t.Parallel()
	d := newDirectory(t, memberNames...)
	d.load(fmt.Sprintf(organization, "all@example.test"))
	for _, name := range memberNames {
		d.awaitStart(name, 1)
		d.kill(name)
		d.load(fmt.Sprintf(organization, "without-"+name+"@example.test"))
		d.start(name)
	}
	for _, name := range memberNames {
		d.awaitStart(name, 2)
	}
	for _, bad := range []struct {
		args []string
		want string
	}{
		{[]string{"--name", "d", "--peer", d.peers["a"]}, `the members are a, this one's name is "d"`},
		{[]string{"--name", "a", "--peer", d.peers["b"]}, "both must be the same address"},
	} {
		args := append([]string{"etcd", "--data", d.path("bad"), "--cluster", "a=" + d.peers["a"]}, bad.args...)
		r := harness.Postroad(t, append(args, d.identity("etcd-a")...)...)
		if r.Code != 1 || !strings.Contains(r.Stderr, bad.want) {
			t.Errorf("%v: exit code %d, %s", bad.args, r.Code, r.Stderr)
		}
	}
}
