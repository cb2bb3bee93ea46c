//go:build integration

package setup

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
	"github.com/postroad/postroad/test/e2e/wan"
)

var (
	powerCuts = flag.Bool("power-cuts", false, "cut the power of real file systems, also at the first writes of etcd and the node, and during recover")
	cutShare  = flag.Int("cut-share", 100, "cut at this percentage of the writes, which are drawn at random")
)

// cutter ends all processes of a host at the first write at which it has not done so before.
type cutter struct {
	*host
	// disks hold folders of the host. Without them, a cut loses nothing that was written.
	disks map[string]*harness.Disk

	mu    sync.Mutex
	armed bool
	// seen has the writes that have had their turn. Of those, cuts have had a cut, and last is the latest.
	seen map[string]bool
	cuts int
	last string
	// previous is the command's latest write in this run, and repeats counts the writes of the services in it.
	previous string
	repeats  map[string]int
}

func newCutter(h *host) *cutter {
	c := &cutter{host: h, seen: map[string]bool{}, disks: map[string]*harness.Disk{}}
	if *powerCuts { // on one file system, the sync of any file would save all earlier changes
		for _, folder := range []string{"/etc/postroad", "/var/lib"} {
			c.disks[folder] = harness.NewDisk(h.t, 4<<30)
			harness.Must(h.t, os.MkdirAll(h.path(folder), 0o755))
			harness.Must(h.t, h.Attach(c.disks[folder].Dir, h.path(folder)))
		}
	}
	h.BeforeWrites(h.t, c.before)
	return c
}

// varying matches the serial numbers and times in the names of files.
var varying = regexp.MustCompile(`[0-9a-f]{8,}|[0-9]+`)

func (c *cutter) before(w wan.Write) {
	c.mu.Lock()
	defer c.mu.Unlock()
	line, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", w.Thread))
	words := strings.Split(string(line), "\x00")
	if !c.armed || len(words) < 2 || !filepath.IsAbs(w.Path) { // a log syncs its pipe
		return
	}
	write := w.Call + " " + varying.ReplaceAllString(strings.TrimPrefix(w.Path, c.root), "N")
	var point string
	switch command := words[1]; {
	case command == "init" || command == "join" || command == "recover":
		if write == c.previous { // a signal has made the thread repeat its call
			return
		}
		point = write + ", after " + c.previous
		c.previous = write
	case *powerCuts:
		const mostRepeats = 4 // the services write their logs without end
		c.repeats[write] = min(c.repeats[write]+1, mostRepeats)
		point = fmt.Sprintf("%s, number %d of %s", write, c.repeats[write], command)
	default:
		return
	}
	if c.seen[point] {
		return
	}
	c.seen[point] = true
	if rand.IntN(100) < *cutShare {
		c.cuts++
		c.last = point
		c.armed = false
		c.kill()
	}
}

// kill returns when no process is left that has the host's root folder.
func (h *host) kill() {
	for found := true; found; {
		found = false
		links, _ := filepath.Glob("/proc/[0-9]*/root")
		for _, link := range links {
			if root, _ := os.Readlink(link); root == h.root {
				pid, _ := strconv.Atoi(filepath.Base(filepath.Dir(link)))
				_ = syscall.Kill(pid, syscall.SIGKILL)
				found = true
			}
		}
	}
}

// loseUnsynced completes a cut, when the processes have ended.
func (c *cutter) loseUnsynced() {
	for folder, disk := range c.disks {
		disk.CutPower()
		harness.Must(c.t, c.Attach(disk.Dir, c.path(folder)))
	}
}

// finishes runs a line again and again. Each run is cut one write later than the one before, until a run says the text.
func (c *cutter) finishes(line, text string) *process {
	c.t.Helper()
	for {
		c.mu.Lock()
		earlier := c.last
		c.armed = true
		c.previous = "the start"
		c.repeats = map[string]int{}
		c.mu.Unlock()

		p := c.start(line)
		p.awaitEndOr(text)

		c.mu.Lock()
		wasCut := !c.armed
		c.armed = false
		c.mu.Unlock()
		if wasCut {
			p.result()
			p.cut = true
			c.loseUnsynced()
			continue
		}
		if !strings.Contains(p.out.String(), text) && !strings.Contains(p.out.String(), alreadySetUp) {
			c.t.Fatalf("%s does not finish after a cut before %s", line, earlier)
		}
		c.t.Logf("%s has finished after %d cuts", strings.Fields(line)[2], c.cuts)
		return p
	}
}

// alreadySetUp is what a command says if the cut came after its last write.
const alreadySetUp = "This host is already set up."

// awaitEndOr waits until the process has ended or has finished its work, or until it has given up.
func (p *process) awaitEndOr(text string) {
	for limit := time.After(4 * time.Minute); !strings.Contains(p.out.String(), text) && !strings.Contains(p.out.String(), alreadySetUp); {
		select {
		case <-p.ended:
			return
		case <-limit:
			return
		case <-time.After(20 * time.Millisecond):
		}
	}
}

// init and join are cut before each of their writes in turn. The same command then finishes the job.
func TestCutAtEachWrite(t *testing.T) {
	t.Parallel()
	hosts := newHosts(t, "mail", "second")
	first, second := hosts["mail"], hosts["second"]
	if !*powerCuts {
		first.mount("/etc/postroad/ca") // a volume cannot be renamed into place
	}

	newCutter(first).finishes(initMail, setUp)
	first.prints("sudo postroadctl recovery test --key-file /etc/postroad/recovery.key", "ada")
	first.prints("postroadctl get Organization example -o yaml", "security: strict")

	newCutter(second).finishes(first.joinLine("postroadctl node add second --etcd"), setUp)
	first.prints("postroadctl node list", "follower")
	first.prints("postroadctl probe", "second")
	for _, h := range hosts {
		harness.Must(t, h.run("sudo postroadctl doctor --one --check mail-lost").Err())
	}
}

func TestCutAtEachWriteOfARecovery(t *testing.T) {
	if !*powerCuts {
		t.Skip("takes minutes, and needs -power-cuts; `make test-all PART=setup-cuts` runs it")
	}
	t.Parallel()
	a := newAccident(t)
	spare := a.hosts["spare"]
	a.copyBackup(a.hosts["paris-1"], spare, "/root/backup.zip.age")
	stolen := a.stealContext("paris-1")
	a.burn("paris-1")

	newCutter(spare).finishes(fmt.Sprint(recoverLine, " --yes --foreground --backup /root/backup.zip.age --as paris-1 --address ", spare.Addr), recovered)
	spare.prints("sudo postroadctl recovery test --key-file /root/recovery.key", "ada")
	a.shutOut(stolen, spare)
	a.send("spare", "pat@partner.test", "outbound")
	a.outside.Wait("pat@partner.test", "Subject: outbound")
}

// Earlier versions gave node.yaml to the services only after they had written it.
func TestFilesThatACutHasLeftToRoot(t *testing.T) {
	t.Parallel()
	h := newHosts(t, "mail")["mail"]
	h.start(initMail).says(setUp).stop().OK(t)
	for _, file := range []string{"/etc/postroad/node.yaml", "/etc/postroad/node.crt", "/var/lib/postroad/trust/record.json"} {
		harness.Must(t, os.Chown(h.path(file), 0, 0))
		harness.Must(t, os.Chmod(h.path(file), 0o600))
	}
	h.start(initMail).says(alreadySetUp)
	h.prints("postroadctl get Server", "mail")
}
