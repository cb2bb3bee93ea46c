//go:build integration

package withdraw

import (
	"crypto/tls"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

// beginMessage signs in as a node, and stops in the middle of a message.
func (w world) beginMessage(h holder, node string) <-chan struct{} {
	w.Helper()
	s := harness.Dial(w.T, w.Node(node).SMTP)
	s.StartTLS(w.tlsOf(h, "postroad"))
	s.Say("AUTH EXTERNAL =", "235")
	s.Say("MAIL FROM:<paris-2@example.test>", "250")
	s.Say("RCPT TO:<"+node+"@example.test>", "250")
	s.Say("DATA", "354")
	harness.Must(w.T, errors.Join(s.Text.PrintfLine("Subject: unfinished"), s.Conn.SetDeadline(time.Time{})))
	return w.ending(s.Conn)
}

// holdEtcd asks etcd for its version, and keeps the connection.
func (w world) holdEtcd(h holder) <-chan struct{} {
	w.Helper()
	conn, err := tls.Dial("tcp", w.Endpoints().Etcd.Address, w.tlsOf(h, "http/1.1"))
	harness.Must(w.T, err)
	_, err = fmt.Fprint(conn, "GET /version HTTP/1.1\r\nHost: etcd\r\n\r\n")
	harness.Must(w.T, err)
	_, err = conn.Read(make([]byte, 1))
	harness.Must(w.T, err)
	return w.ending(conn)
}

// connectionsTo counts the established connections to an address on the loopback interface.
func (w world) connectionsTo(address string) int {
	w.Helper()
	table := harness.ReadFile(w.T, "/proc/net/tcp")
	port, err := strconv.Atoi(address[strings.LastIndex(address, ":")+1:])
	harness.Must(w.T, err)
	return strings.Count(table, fmt.Sprintf(" 0100007F:%04X 01 ", port))
}

func TestWithdrawnNodeIsCutOffAndLosesNoMail(t *testing.T) {
	t.Parallel()
	w := start(t)
	thief, lost := w.copyOf("paris-2"), w.Node("paris-2")
	harness.Must(w.T, w.send("paris-1", "paris-2", "before"))
	w.awaitMail("paris-2", "before")
	held := map[string]<-chan struct{}{
		"gossip port": w.hold(thief, w.Node("paris-1").Gossip),
		"admin port":  w.hold(thief, w.Node("oslo-1").Admin),
		"mail port":   w.beginMessage(thief, "paris-1"),
		"etcd":        w.holdEtcd(thief),
	}
	bystander := w.hold(w.copyOf("oslo-1"), w.Node("paris-1").Admin)

	if out := w.ctl("ca", "withdraw", "paris-2", "--dry-run").Stdout; !strings.Contains(out, "server/paris-2") {
		t.Errorf("the dry run shows:\n%s", out)
	}
	for port, ended := range held {
		if hasEnded(ended) {
			t.Fatalf("the connection to the %s has ended before the withdrawal", port)
		}
	}
	ports := []string{lost.SMTP, lost.Gossip, lost.Admin}
	harness.Eventually(t, patience, func() error {
		for _, address := range ports {
			if w.connectionsTo(address) == 0 {
				harness.Must(w.T, w.send("paris-1", "paris-2", "again"))
				w.ctl("ca", "list")
				return fmt.Errorf("no node is connected to %s of paris-2, so nothing would be proved", address)
			}
		}
		return nil
	})

	w.ctl("node", "outbound", "disable", "paris-2", "--reason", "mail is to wait", "--yes")
	harness.Must(w.T, w.send("paris-2", "oslo-1", "outward"))
	w.ctl("ca", "withdraw", "PARIS-2", "--reason", "disk was stolen", "--yes")
	harness.Eventually(t, promised, func() error {
		for port, ended := range held {
			if !hasEnded(ended) {
				return fmt.Errorf("the connection to the %s is open", port)
			}
		}
		for _, address := range ports {
			if w.connectionsTo(address) > 0 {
				return fmt.Errorf("a node is connected to %s of paris-2", address)
			}
		}
		return nil
	})
	if hasEnded(bystander) {
		t.Error("the connection of another holder was cut")
	}
	w.shutsOut("oslo-1", thief)

	harness.Must(w.T, w.send("oslo-1", "paris-2", "inward"))
	harness.Must(w.T, w.send("paris-1", "oslo-1", "others"))
	w.awaitMail("oslo-1", "others")
	harness.Eventually(t, patience, func() error { return w.logs("paris-2", "identity_withdrawn") })
	w.refuses("certificate is revoked", func() harness.Result {
		return w.Ctl("doctor", "--one", "--node", "paris-2", "--check", "cert-withdrawn")
	})
	if w.send("paris-2", "oslo-1", "refused") == nil {
		t.Error("the withdrawn node accepts mail")
	}
	if w.has("paris-2", "<inward@test>") || w.has("oslo-1", "<outward@test>") || w.has("paris-1", "unfinished") {
		t.Error("mail has passed to or from the withdrawn node")
	}
	list := w.ctl("ca", "list", "--ca-dir", w.caFolder()).Stdout
	for _, line := range []string{`server/paris-2 .* withdrawn\n`, `server/oslo-1 .* in use\n`, `admin/operator .* valid\n`,
		`server/paris-2 .* disk was stolen\n`} {
		if !regexp.MustCompile(line).MatchString(list) {
			t.Errorf("ca list has no line %q:\n%s", line, list)
		}
	}

	// A new key and certificate bring the node back, and the thief stays out.
	w.issue("--server", "paris-2")
	w.awaitMail("paris-2", "inward")
	w.ctl("node", "outbound", "enable", "paris-2", "--yes")
	w.awaitMail("oslo-1", "outward")
	harness.Eventually(t, patience, func() error {
		return w.Ctl("doctor", "--one", "--node", "paris-2", "--check", "cert-withdrawn").Err()
	})
	w.shutsOut("paris-1", thief)
	w.noBounces()
}

func TestWithdrawalOutlivesEtcd(t *testing.T) {
	t.Parallel()
	w := world{t, harness.UpNotStrict(t, "nodes of a strict organisation cannot write a withdrawal back into etcd",
		harness.AllowOwnSenders(t, organization()))}
	w.issue("--admin", "ada")
	ada, operator := w.copyOf("ada"), w.copyOf("operator")
	w.carriedOut(func() harness.Result { return w.asks(ada, "oslo-1") })
	earlier := filepath.Join(t.TempDir(), "earlier.yaml")
	later := filepath.Join(t.TempDir(), "later.yaml")
	group := filepath.Join(t.TempDir(), "group.yaml")
	harness.WriteFile(w.T, group, "{kind: RoutingGroup, name: rome, spec: {}}")
	w.Ctl("directory", "backup", earlier).OK(t)

	for target, words := range map[string]string{operator.ca: "only root", "operator": "that you are using", "etcd": "members of etcd",
		"nobody": "no certificate is known"} {
		w.refuses(words, func() harness.Result {
			return w.Ctl("ca", "withdraw", target, "--reason", "mistake", "--yes", "--force")
		})
	}
	w.refuses("--reason", func() harness.Result { return w.Ctl("ca", "withdraw", ada.cert, "--yes") })
	w.refuses("--yes", func() harness.Result { return w.Ctl("ca", "withdraw", ada.cert, "--reason", "nobody confirms") })
	w.carriedOut(func() harness.Result { return w.asks(ada, "oslo-1") })
	w.ctl("ca", "withdraw", ada.cert, "--reason", "laptop was stolen", "--yes")
	w.Ctl("directory", "backup", later).OK(t)

	shutOut := func(etcd string) {
		t.Helper()
		w.refuses("certificate withdrawn", func() harness.Result { return w.imports(ada, etcd, group) })
		w.carriedOut(func() harness.Result { return w.imports(operator, etcd, group) })
	}

	t.Log("a node that starts without etcd still refuses the certificate")
	func() {
		w.Signal(w.Endpoints().Etcd.PID, syscall.SIGSTOP)
		defer w.Signal(w.Endpoints().Etcd.PID, syscall.SIGCONT)
		w.restart("oslo-1")
		w.carriedOut(func() harness.Result { return w.asks(operator, "oslo-1") })
		w.shutsOut("oslo-1", ada)
	}()

	t.Log("a backup carries the withdrawal into an etcd that no node knows")
	spare := w.spareEtcd()
	w.carriedOut(func() harness.Result { return w.imports(operator, spare, later) })
	shutOut(spare)

	t.Log("the nodes carry it into an empty etcd that gets an earlier backup")
	w.RestartEtcd("--data", t.TempDir())
	harness.Eventually(t, patience, func() error { return w.imports(operator, w.Endpoints().Etcd.Address, earlier).Err() })
	shutOut(w.Endpoints().Etcd.Address)
}

// spareEtcd starts an empty etcd of the same CA, and returns its address.
func (w world) spareEtcd() string {
	w.Helper()
	port := harness.Ports(w.T, 2)
	address := fmt.Sprint("127.0.0.1:", port)
	etcd := exec.Command(harness.Binary(w.T, "postroad"),
		append([]string{"etcd", "--data", w.TempDir(), "--client", address, "--peer", fmt.Sprint("127.0.0.1:", port+1)}, w.copyOf("etcd").flags()...)...)
	harness.Start(w.T, etcd)
	harness.AwaitPort(w.T, address)
	return address
}
