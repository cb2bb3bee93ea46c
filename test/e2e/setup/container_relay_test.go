//go:build integration

package setup

import (
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/postroad/postroad/test/e2e/harness"
	"github.com/postroad/postroad/test/standin"
)

const appPassword = "abcdefghijklmnop"

// newRelayEngine sends from an address beside the network's gateway, because doctor warns if the gateway may relay.
func newRelayEngine(t *testing.T, number int) *engine {
	e := newEngine(t, number)
	e.sh(fmt.Sprintf("bridge=br-$(docker network inspect -f '{{slice .Id 0 12}}' %s) && ip address add %s/32 dev $bridge && "+
		"ip route replace %s.0/24 dev $bridge src %[2]s", e.name, e.device(), e.subnet)).OK(t)
	return e
}

func (e *engine) device() string { return e.subnet + ".2" }

// forDevice puts the test's address in place of the page's relay network.
func (e *engine) forDevice(text string) string {
	return strings.Replace(text, "10.1.0.0/16", e.device(), 1)
}

// provide starts a stand-in that accepts the secret from the guide's user, and mounts that secret as the quick start does.
func (e *engine) provide(p *standin.Provider, port, secret string) *standin.Provider {
	p.ListedAddress = true
	p.Passwords = map[string]string{"devices@example.com": secret, "AKIAEXAMPLE": secret}
	if secret == standin.Secret {
		p.Passwords = nil
		p.Tokens = new(standin.Tokens)
		p.Tokens.Serve(e.t, e.listen("443"), e.authority)
	}
	e.names.Add(fmt.Sprintf("%s. A %s.1", p.Host, e.subnet))
	e.serve(p, port)
	e.saveSecret(secret)
	return p
}

func (e *engine) saveSecret(secret string) {
	e.write("provider.secret", secret+"\n")
	e.sh(quickStep(e.t, "1. Build the image and prepare the provider")).OK(e.t)
}

// quickStep returns the commands below a heading of the quick start for Docker.
func quickStep(t *testing.T, heading string) string {
	return blocks(t, "containers.md", heading, "sh")[0]
}

// quickStart returns the quick start's `docker run`.
func quickStart(t *testing.T) string { return quickStep(t, "2. Start the relay") }

// quickStartFor does what the reader does: it turns the provider's flags from its page into variables.
func quickStartFor(t *testing.T, heading string) string {
	page := "providers.md"
	if strings.HasPrefix(heading, "Microsoft") {
		page = "microsoft-365.md"
	}
	var variables string
	for _, flag := range regexp.MustCompile(`--(provider\S*) (\S+)`).FindAllStringSubmatch(blocks(t, page, heading, "sh")[0], -1) {
		name := strings.ToUpper(strings.ReplaceAll(flag[1], "-", "_"))
		variables += fmt.Sprintf("-e POSTROAD_%s=%s ", name, strings.Replace(flag[2], "provider.secret", "/run/secrets/provider", 1))
	}
	return regexp.MustCompile(`(-e POSTROAD_PROVIDER\S+ )+`).ReplaceAllLiteralString(quickStart(t), variables)
}

func (e *engine) isWell() {
	e.t.Helper()
	harness.Shows(e.t, patience, e.prints("status"), "All is well", "!WARN", "!FAIL")
}

func TestContainerForEachProvider(t *testing.T) {
	for i, c := range []struct {
		heading      string
		provider     *standin.Provider
		port, secret string
		said         string
	}{
		{"Microsoft 365 connector", standin.Microsoft365Connector("example.com"), "25", "", "Connected to microsoft365-connector"},
		{"Microsoft 365 with OAuth", standin.Microsoft365Submission(), "587", standin.Secret, "Authenticated to microsoft365-submission"},
		{"Microsoft's High Volume Email", standin.Microsoft365HVE("example.com"), "587", standin.Secret, "Authenticated to microsoft365-hve"},
		{"Google's relay", standin.GoogleRelay("example.com"), "587", "", "Connected to google-relay"},
		{"Gmail", standin.Gmail(), "587", appPassword, "Authenticated to gmail"},
		{"Amazon SES", standin.AmazonSES("example.com"), "587", "BOr4+stand/in", "Authenticated to amazon-ses"},
	} {
		t.Run(c.provider.Host, func(t *testing.T) {
			e := newRelayEngine(t, 30+i)
			e.provide(c.provider, c.port, c.secret)
			e.start(e.forDevice(quickStartFor(t, c.heading)))
			harness.Shows(t, patience, e.log, c.said, setUp, "!WARNING")
			to := "pat@partner.example"
			status := []string{"All is well", "!WARN"}
			if strings.HasSuffix(c.said, "-hve") { // which takes no outside recipient
				to = "grace@example.com"
				status = []string{"Nothing is broken", "1 warning", "no-way-out"}
			}
			harness.Shows(t, patience, e.prints("status"), status...)
			harness.Must(t, harness.SendLetter(t, e.address()+":25", "scan@mfp3.local", "scan", "A scan.", to))
			e.arrives(c.provider, "scan")
			harness.Shows(t, patience, e.prints("status"), status...)
		})
	}
}

func TestContainerFollowsItsVariables(t *testing.T) {
	e := newRelayEngine(t, 36)
	gmail := e.provide(standin.Gmail(), "587", appPassword)
	run := e.forDevice(quickStart(t))

	t.Log("a wrong password and a mistyped variable are reported, and the relay takes mail")
	e.saveSecret("qwertzuiop")
	e.start(strings.Replace(run, "-e ", "-e POSTROAD_SMARTHOST=smtp.example.net -e ", 1))
	harness.Shows(t, patience, e.log, "Username and Password not accepted", "POSTROAD_SMART_HOST", setUp, "!qwertzuiop")
	harness.Must(t, e.send("early"))
	harness.Shows(t, patience, e.prints("status"), "internet", "!All is well")

	t.Log("the right password needs no restart")
	e.write("new.secret", appPassword+"\n")
	e.sh(blocks(t, "containers.md", "Replace a secret", "sh")[0]).OK(t)
	e.arrives(gmail, "early")

	t.Log("the next start has no mistyped variable")
	e.start(run)
	e.isWell()
	harness.Has(t, e.sh(quickStep(t, "3. Check it")).OK(t).Stdout, "All is well")
	harness.Shows(t, patience, func() string { return e.sh(quickStep(t, "4. Send a message")).Stdout }, "SEND", "pat@partner.example")

	t.Log("the next start has another provider, sender and network, although their objects are patched")
	e.sh("docker exec " + e.name + " postroadctl patch VirtualServer mx relay.networks+=10.7.0.0/16").OK(t)
	e.sh("docker exec " + e.name + " postroadctl patch MailRule one-sender reportsTo=it@example.com").OK(t)
	tenant := e.provide(standin.Microsoft365Connector("example.com"), "25", "")
	run = e.forDevice(quickStartFor(t, "Microsoft 365 connector"))
	e.start(strings.NewReplacer("=devices@", "=scans@", "NETWORKS=", "NETWORKS=10.2.0.0/16,").Replace(run))
	harness.Shows(t, patience, e.prints("route explain pat@partner.example --sender scan@mfp3.local --client 10.2.0.40"), tenant.Host, "scans@example.com", "!5.7.1")
	harness.Shows(t, patience, e.prints("get VirtualServer mx -o yaml"), "10.2.0.0/16", "10.7.0.0/16")
	harness.Must(t, e.send("later"))
	harness.Shows(t, patience, func() string { return fmt.Sprintf("%+v", tenant.Accepted()) }, "From:scans@example.com", "Subject: later")
	e.isWell()

	t.Log("the page adds a file to the variables")
	e.write("postroad/organization.yaml", blocks(t, "containers.md", "Mount configuration files", "yaml")[0])
	e.start(strings.Replace(run, "-e ", `-v "$PWD/postroad:/etc/postroad:ro" -e `, 1))
	harness.Shows(t, patience, e.prints("get Recipient helpdesk"), "helpdesk@example.com")
}

func TestComposeRelay(t *testing.T) {
	e := newRelayEngine(t, 37)
	gmail := e.provide(standin.Gmail(), "587", appPassword)
	file := harness.ReadFile(t, filepath.Join(harness.Root(t), "deploy/docker/relay.yaml"))
	e.write("compose.yaml", strings.Replace(e.forDevice(file), `ports: ["25:25"]`, "", 1))
	e.write("enclosed.yaml", fmt.Sprintf(`networks: {default: {external: true, name: %[1]s}}
services:
  relay:
    image: %s
    container_name: %[1]s
    networks: {default: {ipv4_address: %[3]s}}
    volumes: ["%s", "%s:/etc/ssl/certs/ca-certificates.crt:ro"]
`, e.name, *image, e.address(), e.resolverMount(), e.authority.File))
	e.sh(strings.Join(composeProgram(t), " ") + " -p " + e.name + " -f compose.yaml -f enclosed.yaml up -d").OK(t)
	harness.Shows(t, patience, e.log, "Authenticated to gmail", setUp)
	harness.Must(t, e.send("scan"))
	e.arrives(gmail, "scan")
	e.isWell()
}
