package movein

import (
	"os/exec"
	"testing"
	"time"

	"github.com/postroad/postroad/deploy/e2e/harness"
)

// startPolicyServices runs Debian's postgrey and policyd-spf. The latter is started for each
// connection, as a socket unit of systemd does it.
func startPolicyServices(t *testing.T) {
	harness.Start(t, exec.Command(harness.Program(t, "/usr/sbin/postgrey"), "--inet=127.0.0.1:10023", "--delay=3600"))
	harness.Start(t, exec.Command("systemd-socket-activate", "--listen=127.0.0.1:10024", "--accept", "--inetd", harness.Program(t, "/usr/bin/policyd-spf")))
	harness.AwaitPort(t, "127.0.0.1:10023")
	harness.AwaitPort(t, "127.0.0.1:10024")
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
