//go:build integration

package slowhosts

import (
	"fmt"
	"maps"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/emersion/go-smtp"

	"github.com/postroad/postroad/test/e2e/harness"
	"github.com/postroad/postroad/test/e2e/sickhost"
	"github.com/postroad/postroad/test/e2e/wan"
)

// site is a relay with its gateway, and with a backup host that no good mail should reach.
type site struct {
	t       *testing.T
	network *wan.Network
	gateway *gateway
	backup  *sickhost.Host
	alerts  harness.Notices

	relay, backupMachine *harness.Machine
	service              *harness.Process
	sent                 []string // These are the recipients of the messages that must arrive.
}

// start runs a gateway with these lines in main.cf, and then `postroad init`.
func start(t *testing.T, settings ...string) *site {
	t.Helper()
	s := &site{t: t, network: wan.New(t), backup: sickhost.New(t)}
	machines := harness.Machines(t, s.network, "office-1", "gateway-1", "backup-1")
	s.relay, s.backupMachine = machines["office-1"], machines["backup-1"]
	s.gateway = startGateway(t, machines["gateway-1"], settings)
	s.backup.Serve(listen(t, s.backupMachine, ":25"))

	line := fmt.Sprintf("sudo postroad init --foreground --type relay --domain example.test --hostname office-1.example.test --group office "+
		"--address %s --smart-host [%s] --relay-networks 127.0.0.1", s.relay.Addr, s.gateway.machine.Addr)
	// An alert waits for minutes before it is sent, so a short test would otherwise see none.
	command := s.relay.Command(line, "POSTROAD_TEST_NOTICE_SPEED=20")
	s.service = harness.StartOn(t, s.relay.Host, filepath.Join(t.ArtifactDir(), "relay.log"), command)
	t.Cleanup(func() { s.service.Stop() })
	s.service.Await(2*time.Minute, func() error { return harness.Contains(s.service.Output(), "host is set up") })

	hook := listen(t, s.relay, "127.0.0.1:0")
	go http.Serve(hook, &s.alerts)
	s.relay.Write(t, "/etc/postroad/hook.url", "http://"+hook.Addr().String())
	s.apply("{kind: Channel, name: hook, spec: {type: webhook, urlFile: /etc/postroad/hook.url}}")
	return s
}

func listen(t *testing.T, m *harness.Machine, address string) net.Listener {
	t.Helper()
	l, err := m.Listen(t.Context(), "tcp", address)
	harness.Must(t, err)
	t.Cleanup(func() { l.Close() })
	return l
}

func (s *site) ctl(arguments string) harness.Result {
	s.t.Helper()
	return s.relay.Run(s.t, "", "postroadctl "+arguments)
}

func (s *site) apply(object string) {
	s.t.Helper()
	s.relay.Run(s.t, object, "postroadctl apply -f -").OK(s.t)
	s.settle()
}

func (s *site) patchConnector(settings string) {
	s.t.Helper()
	s.ctl("patch SMTPConnector internet " + settings).OK(s.t)
	s.settle()
}

func (s *site) settle() {
	s.t.Helper()
	sockets := map[string]string{s.relay.Name: s.relay.Path("/run/postroad/admin.sock")}
	harness.Eventually(s.t, within, func() error { return harness.Settled(sockets) })
}

func (s *site) addBackupConnector() {
	s.t.Helper()
	s.apply(fmt.Sprintf(`{kind: SMTPConnector, name: backup, spec: {routingGroup: office, smartHosts: ["[%s]"], addressSpaces: ["SMTP:*;90"]}}`,
		s.backupMachine.Addr))
}

func (s *site) submit(to string) {
	s.t.Helper()
	const from = "device@example.test"
	conn, err := s.relay.Dial(s.t.Context(), "tcp", "127.0.0.1:25")
	harness.Must(s.t, err)
	c := smtp.NewClient(conn)
	defer c.Close()
	harness.Must(s.t, c.SendMail(from, []string{to}, strings.NewReader(harness.Letter(from, to, to, "A page."))))
}

// send submits good messages, with a pause after each.
func (s *site) send(messages int, pause time.Duration) {
	s.t.Helper()
	for range messages {
		to := fmt.Sprintf("pat%d@%s", len(s.sent), goodDomain)
		s.sent = append(s.sent, to)
		s.submit(to)
		time.Sleep(pause)
	}
}

// allArrive waits until each good message has passed the gateway exactly once.
func (s *site) allArrive(within time.Duration) {
	s.t.Helper()
	harness.Eventually(s.t, within, func() error {
		offers := s.backup.Record().Offers
		maps.DeleteFunc(offers, func(name string, _ []time.Time) bool { return !strings.HasPrefix(name, "pat") })
		if len(offers) > 0 {
			s.t.Fatalf("the backup host was offered %d messages: %v", len(offers), offers)
		}
		for _, to := range s.sent {
			if n := len(s.gateway.filter.Mailbox(to)); n != 1 {
				return fmt.Errorf("the message to %s has passed the gateway %d times, want once", to, n)
			}
		}
		return nil
	})
}

// neverBlamed checks that all good mail arrives, and that neither the log, a command nor an alert calls the gateway failed.
func (s *site) neverBlamed() {
	s.t.Helper()
	s.allArrive(within)
	s.reportedHealthy()
	if lines := harness.With(strings.Split(s.service.Output(), "\n"), "link_degraded", "internet"); len(lines) > 0 {
		s.t.Errorf("the link was degraded: %q", lines)
	}
	for _, alert := range s.alerts.All() {
		if alert.Object == "SMTPConnector/internet" {
			s.t.Errorf("an alert blames the gateway: %+v", alert)
		}
	}
}

// reportedHealthy asks once, because a false report that ends by itself is a fault too.
func (s *site) reportedHealthy() {
	s.t.Helper()
	for _, command := range []string{"doctor", "status"} {
		said := s.ctl(command).Stdout
		if said == "" || harness.Matches(said, `(FAIL|WARN) .*SMTPConnector/internet|internet\s+is\s+(down|degraded)`) == nil {
			s.t.Errorf("%s does not report a healthy gateway:\n%s", command, said)
		}
	}
}
