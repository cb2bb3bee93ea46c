//go:build integration

package setup

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/node/authority/member"
	"github.com/postroad/postroad/test/e2e/harness"
)

const memberFolder = "/var/lib/postroad-etcd"

// trio is an organisation of three hosts, each with a member of etcd.
type trio struct {
	t       *testing.T
	a, b, c *host
	lines   map[*host]string
	running map[*host]*process
	changes int
}

func newTrio(t *testing.T) *trio {
	t.Helper()
	hosts := newHosts(t, "paris-1", "paris-2", "paris-3")
	o := &trio{t: t, a: hosts["paris-1"], b: hosts["paris-2"], c: hosts["paris-3"], lines: map[*host]string{}, running: map[*host]*process{}}
	o.lines[o.a] = "sudo postroad init --foreground --domain example.test --hostname paris-1.example.test"
	o.start(o.a).says(setUp)
	for _, h := range []*host{o.b, o.c} {
		o.lines[h] = o.a.joinLine("postroadctl node add " + h.Name + " --etcd")
		o.start(h)
	}
	for _, h := range []*host{o.b, o.c} {
		o.running[h].says(setUp)
	}
	o.knowEachOther()
	return o
}

func (o *trio) start(h *host) *process {
	o.running[h] = h.start(o.lines[h])
	return o.running[h]
}

// knowEachOther waits until all three members vote, and every node has noted them.
func (o *trio) knowEachOther() {
	o.t.Helper()
	harness.Eventually(o.t, 2*time.Minute, func() (err error) {
		if list := o.b.run("sudo postroadctl node list").Stdout; strings.Count(list, " follower ") != 2 || strings.Count(list, " leader ") != 1 {
			return fmt.Errorf("etcd has not three voting members:\n%s", list)
		}
		for h := range o.lines {
			known, _ := os.ReadFile(h.path("/var/lib/postroad/etcd-members.json"))
			_, members, _ := strings.Cut(string(known), `"members"`)
			err = errors.Join(err, harness.Contains(members, "paris-1", "paris-2", "paris-3"))
		}
		return err
	})
}

// change returns a line that makes a new object through the node of a host.
func (o *trio) change(through *host) string {
	o.changes++
	o.a.write("/change.yaml", fmt.Sprintf(
		"{kind: Recipient, name: r%d, spec: {addresses: [r%[1]d@example.test], mailbox: {homeServer: paris-1}}}", o.changes))
	return "postroadctl apply -f /change.yaml --endpoint " + through.Name + ".example.test:6910"
}

func (p *process) logs(text string) {
	p.t.Helper()
	harness.Eventually(p.t, 2*time.Minute, func() error { return harness.Contains(p.log.String(), text) })
}

// No member is special: the first one rejoins with an empty disk, a second etcd at its address is
// ignored, and it goes on alone when the other two are lost.
func TestMembersAreLost(t *testing.T) {
	t.Parallel()
	o := newTrio(t)
	a := o.a
	b := o.b
	c := o.c

	t.Log("a second etcd at the first host's address, as earlier versions began it, is used by no node")
	o.running[a].stop().OK(t)
	harness.Must(t, errors.Join(os.RemoveAll(a.path(memberFolder+"/member")), member.AllowFounding(a.path(memberFolder))))
	o.start(a).logs("etcd_listening")
	b.prints("sudo postroadctl node list", " leader ")
	a.prints(o.change(b), "Recipient/r")
	for range 3 {
		for _, h := range []*host{a, b, c} {
			a.prints("postroadctl get Server --endpoint "+h.Name+".example.test:6910", "paris-3")
			a.run(o.change(h)).OK(t)
			harness.Must(t, a.run("postroadctl directory backup /home/ada/backup.yaml --endpoint "+h.Name+".example.test:6910").Err())
			harness.Must(t, errors.Join(harness.Contains(a.read("/home/ada/backup.yaml"), fmt.Sprintf("r%d@", o.changes)), os.Remove(a.path("/home/ada/backup.yaml"))))
		}
	}
	found := a.run("postroadctl doctor")
	harness.Must(t, harness.Contains(found.Stdout, "etcd-foreign-member", "etcd paris-1", "mv "+memberFolder+"/member"))
	for h, p := range o.running {
		if strings.Contains(p.log.String(), "directory_refused") {
			t.Errorf("%s has taken the second etcd for its own", h.Name)
		}
	}

	t.Log("with an empty disk the first host waits for the others, however long they are away, and rejoins")
	for _, p := range o.running {
		p.stop().OK(t)
	}
	harness.Must(t, os.RemoveAll(a.path(memberFolder)))
	o.start(a).logs("paris-3.example.test:2379 for the members")
	if member.HasData(a.path(memberFolder)) {
		t.Fatal("the first host has begun a second etcd")
	}
	o.start(b)
	o.start(c)
	o.running[a].logs("etcd_promoted")
	o.knowEachOther()
	a.prints(o.change(a), "Recipient/r")

	t.Log("the last member goes on alone, with all data")
	for _, h := range []*host{b, c} {
		o.running[h].stop().OK(t)
	}
	kept, err := member.ForceNewCluster(t.Context(), a.path(memberFolder))
	harness.Must(t, err)
	_, err = os.Stat(kept + "/snap/db")
	harness.Must(t, err)
	a.prints("postroadctl get Recipient", fmt.Sprintf("r%d@", o.changes))
	a.prints(o.change(a), "Recipient/r")

	t.Log("the lost members return with their data, stop, and rejoin as they are told")
	o.start(b)
	o.start(c)
	for _, h := range []*host{b, c} {
		o.running[h].logs("move the folder `member` out of its data folder")
		h.prints("sudo postroadctl get Recipient", fmt.Sprintf("r%d@", o.changes))
	}
	for _, h := range []*host{b, c} {
		o.running[h].stop()
		harness.Must(t, os.Rename(h.path(memberFolder+"/member"), h.path("/var/lib/member.old")))
		o.start(h)
	}
	o.knowEachOther()
	a.prints(o.change(c), "Recipient/r")
}
