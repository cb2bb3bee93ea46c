//go:build integration

package start

import (
	"fmt"
	"net"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/postroad/postroad/test/e2e/harness"
)

func TestMissingCertificateIsReportedAndRetried(t *testing.T) {
	t.Parallel()
	r := newRelay(t)
	r.restart()
	cert := filepath.Join(t.TempDir(), "crt")
	key := filepath.Join(t.TempDir(), "key")
	r.ctl("patch", "VirtualServer", "submission", "tls.certificateFile="+cert, "tls.keyFile="+key).OK(t)
	r.settle()
	harness.Must(t, r.ctl("node", "restart", "relay", "--force").Says(1, "without its virtual server submission", cert))
	r.awaitReadiness(true)
	r.relaysMail()

	r.ctl("patch", "VirtualServer", "mx", "tls.certificateFile="+cert, "tls.keyFile="+key).OK(t)
	r.restart("POSTROAD_TEST_NOTICE_SPEED=20")
	r.awaitReadiness(false)
	if c, err := net.Dial("tcp", r.Node("relay").SMTP); err == nil {
		c.Close()
		t.Error("the listener has opened without its certificate")
	}
	alerts := new(harness.Notices)
	receiver := httptest.NewServer(alerts)
	defer receiver.Close()
	r.AtNode("relay", object("Channel", "type: webhook, urlFile: "+harness.TempFile(t, receiver.URL)), "apply", "-f", "-").OK(t)
	harness.Shows(t, within, func() string { return fmt.Sprint(alerts.Standing()) }, "cert-unreadable", cert)
	harness.Has(t, r.ctl("route", "explain", "pat@partner.test", "--client", "127.0.0.1").Stdout, "by tls: 421")

	harness.Certificate(t, "relay.example.test", cert, key)
	r.awaitReadiness(true)
	r.relaysMail()
}

func TestNodeIsNotReadyWhileItsMainPortIsTaken(t *testing.T) {
	t.Parallel()
	r := newRelay(t)
	n := r.Node("relay")
	other := harness.Listen(t, n.SMTP)
	r.restart()
	harness.Postroad(t, "health", "--config", n.Config).OK(t)
	harness.Must(t, harness.Postroad(t, "health", "--ready", "--config", n.Config).Says(1, "cannot start"))
	harness.Has(t, r.ctl("virtualserver", "list").Stdout, "failed", "running")
	r.Sendmail("relay", "cron@example.test", "Subject: by sendmail\n\n", "pat@partner.test").OK(t)
	r.receives("by sendmail")

	other.Close()
	r.awaitReadiness(true)
	r.relaysMail()
}

func TestPortsOfTheNodeWin(t *testing.T) {
	t.Parallel()
	r := newRelay(t)
	r.restart()
	n := r.Node("relay")
	for _, patch := range [][]string{
		{"VirtualServer", "submission", fmt.Sprintf("bindings=[%q, %q, %q, %q]", n.Metrics, n.Admin, n.Gossip, r.Endpoints().Etcd.Address)},
		{"Server", "relay", "adminAddress=" + n.Metrics},
	} {
		r.ctl(append([]string{"patch"}, patch...)...).OK(t)
		r.restart()
		r.awaitReadiness(true)
		r.relaysMail()
		harness.Has(t, harness.OneLine(r.ctl("doctor", "--check", "port-taken").Stdout), "reserved for metrics in node.yaml", "!already in use")
		r.undo()
	}
}

// A running node keeps its old ports while a new one is taken, and a restart closes them.
func TestRestartStopsAtALostPort(t *testing.T) {
	t.Parallel()
	r := newRelay(t)
	r.restart()
	values := r.placeholders()
	for _, second := range []string{values["FREE2"], values["TAKEN"]} {
		r.ctl("patch", "VirtualServer", "submission", fmt.Sprintf("bindings=[%q, %q]", values["FREE"], second)).OK(t)
		r.settle()
		harness.AwaitPort(t, values["FREE2"])
	}
	harness.Must(t, r.ctl("node", "restart", "relay", "--force").Says(1, "submission", values["FREE2"]))
	// The fault remains, but this restart makes nothing worse.
	r.ctl("node", "restart", "relay", "--force").OK(t)
}

// systemd passes the SMTP sockets of the previous process, although node.yaml may have been given one of their ports since.
func TestPortsOfTheNodeWinOverAnInheritedSocket(t *testing.T) {
	t.Parallel()
	r := newRelay(t)
	n := r.Node("relay")
	notify, err := net.ListenPacket("unixgram", filepath.Join(t.TempDir(), "n"))
	harness.Must(t, err)
	defer notify.Close()
	socket, err := harness.Listen(t, n.Metrics).(*net.TCPListener).File()
	harness.Must(t, err)
	defer socket.Close()
	cmd := exec.Command("sh", "-c", `LISTEN_PID=$$ exec "$@"`, "sh", harness.Binary(t, "postroad"), "node", "--config", n.Config)
	cmd.ExtraFiles = []*os.File{socket}
	cmd.Env = append(cmd.Environ(), "NOTIFY_SOCKET="+notify.LocalAddr().String(),
		"LISTEN_FDS=1", "LISTEN_FDNAMES=smtp-"+strings.ReplaceAll(n.Metrics, ":", "_"))
	r.node = harness.Start(t, cmd)
	r.settle()
	r.awaitReadiness(true)
	r.relaysMail()
}
