//go:build integration

// Package start restarts a relay with stored objects that its host cannot satisfy. The node must start, relay the mail
// that does not need the broken part, and let postroadctl undo the change.
package start

import (
	"crypto/rand"
	"fmt"
	"net/http"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/encoding/protojson"

	"github.com/postroad/postroad/cmd/endpoints"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/test/e2e/harness"
)

const within = time.Minute

const organization = `
- {kind: Organization, name: example}
- {kind: RecipientPolicy, name: default, spec: {domains: [{domain: example.test}]}}
- {kind: RoutingGroup, name: office}
- {kind: Server, name: relay, spec: {routingGroup: office, fqdn: relay.example.test, signIn: true,
   backPressure: {diskSizeMedium: 64MiB, diskSizeHigh: 32MiB}}}
- {kind: VirtualServer, name: mx, spec: {server: relay, relay: {networks: [127.0.0.1/32]}, outbound: {dnsServers: [%q]}}}
- {kind: VirtualServer, name: submission, spec: {server: relay, preset: submission}}
- {kind: SMTPConnector, name: internet, spec: {routingGroup: office, addressSpaces: ["SMTP:*"], smartHosts: [%q]}}
- {kind: Recipient, name: ada, spec: {addresses: [ada@example.test], mailbox: {homeServer: relay}}}
`

type relay struct {
	*harness.Cluster
	t        *testing.T
	provider *harness.Outside
	dns      *harness.DNS
	node     *harness.Process
}

// newRelay returns a relay whose node is stopped.
func newRelay(t *testing.T) *relay {
	r := &relay{t: t, provider: harness.StartOutside(t), dns: harness.StartDNS(t, "")}
	r.Cluster = harness.Up(t, fmt.Sprintf(organization, r.dns.Address, r.provider.Host), "--console", "relay")
	n := r.Node("relay")
	// `postroad up` would put changed addresses back, so the test runs etcd and the node itself.
	endpointsFile := filepath.Join(r.Data, endpoints.FileName)
	addresses := harness.ReadFile(t, endpointsFile)
	etcd := strings.Split(strings.TrimSuffix(harness.ReadFile(t, fmt.Sprintf("/proc/%d/cmdline", r.Endpoints().Etcd.PID)), "\x00"), "\x00")
	r.Stop()
	harness.WriteFile(t, endpointsFile, addresses)
	harness.Start(t, exec.Command(etcd[0], etcd[1:]...))
	// As after init, the Server object names the ports for link state and the admin API.
	harness.WriteFile(t, n.Config, regexp.MustCompile(`(?m)^(gossip|admin): .*\n`).ReplaceAllString(harness.ReadFile(t, n.Config), ""))
	return r
}

// restart starts the node, and first stops it if it runs.
func (r *relay) restart(env ...string) {
	r.t.Helper()
	if r.node != nil {
		r.settle()
		if code := r.node.Stop(); code != 0 {
			r.t.Fatalf("the node has stopped with exit code %d", code)
		}
	}
	cmd := exec.Command(harness.Binary(r.t, "postroad"), "node", "--config", r.Node("relay").Config)
	cmd.Env = append(cmd.Environ(), env...)
	harness.AwaitPort(r.t, r.Endpoints().Etcd.Address)
	r.node = harness.Start(r.t, cmd)
	r.settle()
}

func (r *relay) settle() {
	r.t.Helper()
	r.node.Await(within, func() error { return harness.Settled(map[string]string{"relay": r.Node("relay").AdminSocket}) })
}

func (r *relay) ctl(args ...string) harness.Result {
	r.t.Helper()
	return r.AtNode("relay", "", args...)
}

// undo takes the last change back.
func (r *relay) undo() {
	r.t.Helper()
	var log directoryv1.LogResponse
	harness.Must(r.t, protojson.Unmarshal([]byte(r.ctl("directory", "log", "--limit", "1", "-o", "json").OK(r.t).Stdout), &log))
	r.ctl("directory", "undo", fmt.Sprint(log.GetEntries()[0].GetRevision())).OK(r.t)
	r.settle()
}

func (r *relay) relaysMail() {
	r.t.Helper()
	id := rand.Text()
	harness.Must(r.t, r.Send("relay", "printer@example.test", id, "scan", "pat@partner.test"))
	r.receives(id)
}

func (r *relay) receives(text string) {
	r.t.Helper()
	harness.Arrives(r.t, within, func() []string { return r.provider.Mailbox("pat@partner.test") }, text)
}

func (r *relay) awaitReadiness(ready bool) {
	r.t.Helper()
	harness.Eventually(r.t, within, func() error {
		resp, err := http.Get("http://" + r.Node("relay").Metrics + "/readyz")
		if err != nil {
			return err
		}
		defer resp.Body.Close()
		if (resp.StatusCode == http.StatusOK) != ready {
			return fmt.Errorf("/readyz answers %s", resp.Status)
		}
		return nil
	})
}
