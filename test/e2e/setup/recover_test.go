//go:build integration

package setup

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

const (
	recoverLine = "sudo postroad recover --key-file /root/recovery.key"
	recovered   = "The recovery on this host is complete."
	backups     = "/var/lib/postroad-etcd/backups"
)

// accident is an organisation in Paris whose outbound mail goes to a smart host on the host "outside".
type accident struct {
	t       *testing.T
	hosts   map[string]*host
	running map[string]*process
	outside *harness.Outside
	key     string
}

// newAccident sets up paris-1 and lets the hosts of the `node add` lines join. Every host gets the recovery key.
func newAccident(t *testing.T, adds ...string) *accident {
	t.Helper()
	a := &accident{t: t, hosts: newHosts(t, "paris-1", "paris-2", "paris-3", "spare", "outside"), running: map[string]*process{}}
	first, outside := a.hosts["paris-1"], a.hosts["outside"]
	l, err := outside.Listen(t.Context(), "tcp", outside.Addr.String()+":25")
	harness.Must(t, err)
	a.outside = new(harness.Outside).Serve(t, l)
	a.running[first.Name] = first.start(fmt.Sprintf("sudo postroad init --foreground --domain example.test --hostname paris-1.example.test --group paris "+
		"--smart-host %s --relay-networks %[1]s", outside.Addr)).says(setUp)
	first.run("postroadctl group bridgeheads paris paris-1 --connector internet").OK(t) // so that outbound mail depends on the host that burns
	a.key = first.read("/etc/postroad/recovery.key")
	for _, h := range a.hosts {
		h.write("/root/recovery.key", a.key)
	}
	for _, add := range adds {
		a.join(first, add)
	}
	return a
}

func (a *accident) join(admin *host, add string) {
	a.t.Helper()
	var line harness.Result
	harness.Eventually(a.t, time.Minute, func() error { // members restart in turn after the issuer has moved
		line = admin.run(add)
		return line.Err()
	})
	name := strings.Fields(add)[3]
	a.running[name] = a.hosts[name].start("sudo " + strings.TrimSpace(line.Stdout) + " --foreground").says(setUp)
}

// burn ends a host, and leaves an empty one in its place.
func (a *accident) burn(name string) {
	a.t.Helper()
	a.running[name].stop()
	for _, folder := range []string{"/etc/postroad", "/var/lib/postroad", "/var/lib/postroad-etcd", "/root/.config", "/home/ada/.config"} {
		harness.Must(a.t, os.RemoveAll(a.hosts[name].path(folder)))
	}
}

// send hands a node a message from the relay network.
func (a *accident) send(node, recipient, subject string) {
	a.t.Helper()
	harness.Eventually(a.t, time.Minute, func() error {
		return a.hosts["outside"].send(a.hosts[node], "ada@example.test", recipient, subject+"@example.test")
	})
}

// copyBackup waits until `recovery test` says these parts of the host's newest backup, and copies it to another host.
func (a *accident) copyBackup(from, to *host, path string, parts ...string) {
	a.t.Helper()
	harness.Eventually(a.t, time.Minute, func() error {
		all, _ := filepath.Glob(from.path(backups + "/*.zip.age"))
		if len(all) == 0 {
			return errors.New("there is no backup")
		}
		newest := strings.TrimPrefix(all[len(all)-1], from.root)
		if err := from.run("sudo postroadctl recovery test --key-file /root/recovery.key "+newest).Says(0, parts...); err != nil {
			return err
		}
		to.write(path, from.read(newest))
		return nil
	})
}

// stealContext copies the context of a host. The result uses it at a node.
func (a *accident) stealContext(name string) func(node *host) harness.Result {
	thief := a.hosts["outside"]
	thief.write("/home/ada/.config/postroad/contexts.yaml", a.hosts[name].read("/home/ada/.config/postroad/contexts.yaml"))
	return func(node *host) harness.Result {
		return thief.run(fmt.Sprintf("postroadctl get Server --endpoint %s:6910", node.Addr))
	}
}

// shutOut waits until a node that answers its own host refuses a stolen context.
func (a *accident) shutOut(stolen func(*host) harness.Result, node *host) {
	a.t.Helper()
	harness.Eventually(a.t, time.Minute, func() error {
		if stolen(node).Code == 0 {
			return errors.New("the context of the lost host is still valid")
		}
		return node.run("sudo postroadctl get Server").Err()
	})
}

// advised returns the command that `postroad recover` has printed.
func advised(t *testing.T, output, start string) string {
	t.Helper()
	line := regexp.MustCompile(regexp.QuoteMeta(start) + `.*`).FindString(output)
	if line == "" {
		t.Fatalf("%q is not advised:\n%s", start, output)
	}
	return line
}

// The first of three hosts burns with the CA and the only context, and then the second one does.
func TestRecoverOnSurvivors(t *testing.T) {
	t.Parallel()
	a := newAccident(t, "postroadctl node add paris-2 --etcd", "postroadctl node add paris-3 --etcd")
	second, third := a.hosts["paris-2"], a.hosts["paris-3"]
	a.copyBackup(second, a.hosts["spare"], "/root/backup.zip.age")
	a.copyBackup(third, a.hosts["spare"], "/root/backup.zip.age")
	stolen := a.stealContext("paris-1")
	a.burn("paris-1")
	a.send("paris-3", "pat@partner.test", "outbound")
	a.send("paris-3", "ada@example.test", "inbound")
	harness.Eventually(t, time.Minute, func() error { return stolen(third).Err() })

	before := second.files()
	harness.Must(t, second.run(recoverLine+" --dry-run").Says(0, "paris-1 is lost", "Make paris-2 the issuer", "dry run"))
	second.refuses(recoverLine, "--yes")
	second.refuses("sudo postroad recover", "--key-file")
	if r := second.run("sudo postroad recover " + strings.TrimSpace(a.key)); r.Code == 0 || strings.Contains(r.Stderr, "AGE-SECRET") {
		t.Errorf("the key as an argument: exit code %d, %s", r.Code, r.Stderr)
	}
	if !maps.Equal(before, second.files()) {
		t.Error("a run that was to change nothing has changed /etc/postroad")
	}
	said := second.run(recoverLine + " --yes").OK(t).Stdout
	harness.Has(t, said, "postroadctl node replace paris-1", "postroadctl ca retire")
	a.shutOut(stolen, third)
	second.prints(advised(t, said, "postroadctl group bridgeheads"), "")
	a.outside.Wait("pat@partner.test", "Subject: outbound")
	harness.Must(t, second.run(recoverLine).Says(0, "nothing to recover"))
	spare := a.hosts["spare"]
	line := fmt.Sprint(recoverLine, " --backup /root/backup.zip.age --yes --foreground --address ", spare.Addr)
	spare.refuses(line+" --as paris-2", "paris-2 still runs")
	harness.Must(t, spare.run(line+" --as paris-1").Says(0, "only has to join"))

	t.Log("two of three members are gone")
	stolen = a.stealContext("paris-2")
	second.prints("sudo postroadctl user add kim --role admin", "kim")
	a.copyBackup(third, spare, "/root/backup.zip.age", "kim") // so this backup is later than the recovery
	a.burn("paris-2")
	a.send("paris-3", "pat@partner.test", "later")
	r := third.run(recoverLine + " --yes")
	harness.Must(t, r.Says(0, "only member of etcd", "paris-3 is the issuer"))
	a.shutOut(stolen, third)
	third.prints(advised(t, r.Stdout, "postroadctl group bridgeheads"), "")
	a.outside.Wait("pat@partner.test", "Subject: later")
	a.join(third, advised(t, r.Stdout, "postroadctl node add paris-1 --etcd"))
	a.hosts["paris-1"].receives("ada@example.test", "inbound")
}

// The only member burns with the first host. Later all hosts are gone.
func TestRecoverFromBackup(t *testing.T) {
	t.Parallel()
	a := newAccident(t, "postroadctl node add paris-2", "postroadctl node add paris-3")
	first := a.hosts["paris-1"]
	second := a.hosts["paris-2"]
	third := a.hosts["paris-3"]
	spare := a.hosts["spare"]
	desk := a.hosts["outside"]
	second.write("/var/lib/postroad/acme/account.key", "the account's key")
	for _, user := range []string{"kim", "eve"} {
		first.run("sudo postroadctl user add " + user + " --role admin").OK(t)
		desk.write("/home/ada/"+user+".context", first.read("/"+user+".context"))
		desk.run("postroadctl context import /home/ada/" + user + ".context").OK(t)
	}
	keys := first.run("postroadctl dkim list -o name").OK(t).Stdout
	a.copyBackup(first, second, "/root/old.zip.age", "kim", "eve")
	first.run("sudo postroadctl user remove eve --reason left --yes").OK(t)
	first.write("/home/ada/bob.yaml", "{kind: Recipient, name: bob, spec: {addresses: [bob@example.test], mailbox: {homeServer: paris-3}}}")
	first.run("postroadctl apply -f /home/ada/bob.yaml").OK(t)
	for _, h := range []*host{second, third} {
		h.prints("sudo postroadctl route explain bob@example.test", "paris-3")
	}
	a.burn("paris-1")
	a.send("paris-3", "pat@partner.test", "outbound")

	second.refuses(recoverLine+" --yes", "--backup")
	second.refuses(recoverLine+" --yes --backup /root/old.zip.age", "--foreground")
	a.running["paris-2"].stop().OK(t)
	otherMTA, err := second.Listen(t.Context(), "tcp", ":25")
	harness.Must(t, err)
	p := second.start(recoverLine + " --yes --backup /root/old.zip.age --foreground").says(recovered)
	harness.Has(t, harness.OneLine(p.out.String()), "Warning: the node cannot open its main SMTP listener")
	harness.Must(t, otherMTA.Close())
	harness.Eventually(t, time.Minute, func() error { return second.run("sudo postroad health --ready").Err() })
	a.running["paris-2"] = p
	harness.Must(t, harness.Contains(p.out.String(), "Recipient/bob", "that the backup lacks: eve"))
	second.prints(advised(t, p.out.String(), "postroadctl group bridgeheads"), "")
	a.outside.Wait("pat@partner.test", "Subject: outbound") // so paris-3 follows the new etcd
	second.run("postroadctl get Recipient bob").OK(t)

	t.Log("all hosts are gone, and the new one has another address")
	a.copyBackup(second, spare, "/root/new.zip.age", "ACME keys of paris-2")
	a.burn("paris-2")
	a.burn("paris-3")
	line := recoverLine + " --yes --foreground --backup /root/new.zip.age"
	spare.refuses(line, "--as")
	spare.refuses(line+" --as paris-2", "--address")
	line += fmt.Sprint(" --as paris-2 --address ", spare.Addr)
	spare.failsAtEach(line, "/etc/postroad/ca.crt", "/etc/postroad/etcd.key", "/etc/postroad/node.yaml")
	spare.refuses("sudo postroad join --foreground", "has not finished")
	p = spare.start(line).says(recovered)
	at := fmt.Sprintf("postroadctl --endpoint %s:6910 --context ", spare.Addr)
	if now := desk.run(at + "kim@example dkim list -o name").OK(t).Stdout; now != keys {
		t.Errorf("the DKIM keys are %q, and were %q", now, keys)
	}
	if r := desk.run(at + "eve@example get Server"); r.Code == 0 {
		t.Error("the withdrawn administrator is back")
	}
	harness.Must(t, spare.run("sudo postroadctl user list").Says(0, "kim"))
	harness.Must(t, harness.Contains(spare.read("/var/lib/postroad/acme/account.key"), "the account's key"))
	a.send("spare", "bob@example.test", "inbound")
	a.join(spare, advised(t, p.out.String(), "postroadctl node add paris-3"))
	third.receives("bob@example.test", "inbound")
	if all := p.out.String() + p.log.String(); strings.Contains(all, "AGE-SECRET") {
		t.Error("the recovery key is in the log")
	}
}
