//go:build integration

package migration

import (
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

// startPolicyServices runs Debian's postgrey and policyd-spf. The latter is started for each
// connection, as a socket unit of systemd does it.
func startPolicyServices(t *testing.T) {
	harness.Start(t, exec.Command(harness.Program(t, "/usr/sbin/postgrey"), "--inet=127.0.0.1:10023", "--delay=3600"))
	harness.Start(t, exec.Command("systemd-socket-activate", "--listen=127.0.0.1:10024", "--accept", "--inetd", harness.Program(t, "/usr/bin/policyd-spf")))
	harness.AwaitPort(t, "127.0.0.1:10023")
	harness.AwaitPort(t, "127.0.0.1:10024")
}

// startResolver runs Debian's postfix-mta-sts-resolver.
func startResolver(t *testing.T) {
	t.Setenv("SSL_CERT_FILE", "/etc/ssl/certs/ca-certificates.crt")
	harness.Start(t, exec.Command(harness.Program(t, "/usr/bin/mta-sts-daemon")))
	harness.AwaitPort(t, "127.0.0.1:8461")
}

// startUnits does what systemd does with the socket units that the converter has written.
func startUnits(t *testing.T) {
	sockets, err := filepath.Glob("/etc/postroad/*.socket")
	harness.Must(t, err)
	for _, socket := range sockets {
		services, err := filepath.Glob(strings.TrimSuffix(socket, ".socket") + "*.service")
		harness.Must(t, err)
		units := harness.ReadFile(t, socket) + harness.ReadFile(t, services[0])
		value := func(key string) string {
			return regexp.MustCompile("(?m)^" + key + "=(.*)").FindStringSubmatch(units)[1]
		}
		args := []string{"--listen=" + value("ListenStream")}
		if strings.Contains(units, "Accept=yes") {
			args = append(args, "--accept", "--inetd", "runuser", "-u", value("User"), "--")
		}
		harness.Start(t, exec.Command("systemd-socket-activate", append(args, "sh", "-c", "exec "+value("ExecStart"))...))
		harness.Eventually(t, time.Minute, func() error { return exec.Command("chown", value("SocketUser"), value("ListenStream")).Run() })
	}
}

func TestDoctorAsksPolicyServices(t *testing.T) {
	onOwnMachine(t, "node", func(t *testing.T) {
		startInternet(t)
		startPolicyServices(t)
		initRelay(t)
		harness.Ctl(t, `{kind: VirtualServer, name: gate, spec: {server: relay, bindings: [":2525"], checks: [
			{policyService: {address: "127.0.0.1:10023"}}, {policyService: {address: "127.0.0.1:10024"}}, {policyService: {address: "127.0.0.1:10025"}}]}}`,
			"apply", "-f", "-").OK(t)
		doctor := func() string { return harness.OneLine(harness.Ctl(t, "", "doctor").Stdout) }
		found := harness.Shows(t, time.Minute, doctor, "the policy service 127.0.0.1:10025 does not work")
		if harness.Matches(found, "1002[34]") == nil {
			t.Errorf("a service that works is reported: %s", found)
		}
	})
}
