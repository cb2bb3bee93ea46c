package setup

import (
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/postroad/postroad/deploy/e2e/harness"
	"github.com/postroad/postroad/deploy/standin"
)

const appPassword = "abcdefghijklmnop"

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
	e.sh("chgrp 6910 provider.secret && chmod 640 provider.secret").OK(e.t)
}

// quickStart returns the quick start's `docker run`.
func quickStart(t *testing.T) string { return blocks(t, "quick-start.md", "With Docker", "sh")[0] }

// quickStartFor does what the reader does: it turns the provider's flags from printers.md into variables.
func quickStartFor(t *testing.T, heading string) string {
	var variables string
	for _, flag := range regexp.MustCompile(`--(provider\S*) (\S+)`).FindAllStringSubmatch(blocks(t, "printers.md", heading, "sh")[0], -1) {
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
		{"Microsoft 365 with OAuth", standin.Microsoft365Submission(), "587", standin.Secret, "Signed in to microsoft365-submission"},
		{"Google's relay", standin.GoogleRelay("example.com"), "587", "", "Connected to google-relay"},
		{"Gmail", standin.Gmail(), "587", appPassword, "Signed in to gmail"},
		{"Amazon SES", standin.AmazonSES("example.com"), "587", "BOr4+stand/in", "Signed in to amazon-ses"},
	} {
		t.Run(c.provider.Host, func(t *testing.T) {
			e := newEngine(t, 30+i)
			e.provide(c.provider, c.port, c.secret)
			e.start(quickStartFor(t, c.heading))
			harness.Shows(t, patience, e.log, c.said, setUp, "!WARNING")
			e.isWell()
			harness.Must(t, e.send("scan"))
			e.arrives(c.provider, "scan")
			e.isWell()
		})
	}
}

func TestContainerFollowsItsVariables(t *testing.T) {
	e := newEngine(t, 36)
	gmail := e.provide(standin.Gmail(), "587", appPassword)
	run := quickStart(t)

	t.Log("a wrong password and a mistyped variable are reported, and the relay takes mail")
	e.saveSecret("mistyped-password")
	e.start(strings.Replace(run, "-e ", "-e POSTROAD_SMARTHOST=smtp.example.net -e ", 1))
	harness.Shows(t, patience, e.log, "Username and Password not accepted", "POSTROAD_SMART_HOST", setUp, "!mistyped-password")
	harness.Must(t, e.send("early"))
	harness.Shows(t, patience, e.prints("status"), "internet", "!All is well")

	t.Log("the next start has the right password")
	e.saveSecret(appPassword)
	e.start(run)
	e.arrives(gmail, "early")
	e.isWell()

	t.Log("the next start has another provider, sender and network")
	tenant := e.provide(standin.Microsoft365Connector("example.com"), "25", "")
	e.start(strings.NewReplacer("=devices@", "=scans@", "10.1.0.0/16", "10.1.0.0/16,10.2.0.0/16").Replace(quickStartFor(t, "Microsoft 365 connector")))
	harness.Shows(t, patience, e.prints("route explain pat@partner.example --sender scan@mfp3.local --client 10.2.0.40"), tenant.Host, "scans@example.com", "!5.7.1")
	harness.Must(t, e.send("later"))
	harness.Shows(t, patience, func() string { return fmt.Sprintf("%+v", tenant.Accepted()) }, "From:scans@example.com", "Subject: later")
	e.isWell()

	t.Log("the page adds a file to the variables")
	e.write("postroad/organization.yaml", blocks(t, "containers.md", "How do I change the configuration?", "yaml")[0])
	e.start(strings.Replace(quickStartFor(t, "Microsoft 365 connector"), "-e ", `-v "$PWD/postroad:/etc/postroad:ro" -e `, 1))
	harness.Shows(t, patience, e.prints("get Recipient helpdesk"), "helpdesk@example.com")
}

func TestComposeRelay(t *testing.T) {
	e := newEngine(t, 37)
	gmail := e.provide(standin.Gmail(), "587", appPassword)
	file := harness.ReadFile(t, filepath.Join(harness.Root(t), "deploy/docker/relay.yaml"))
	e.write("compose.yaml", strings.Replace(file, `ports: ["25:25"]`, "", 1))
	e.write("enclosed.yaml", fmt.Sprintf(`networks: {default: {external: true, name: %[1]s}}
services:
  relay:
    image: %s
    container_name: %[1]s
    dns: %[3]s.1
    networks: {default: {ipv4_address: %s}}
    volumes: ["%s:/etc/ssl/certs/ca-certificates.crt:ro"]
`, e.name, *image, e.subnet, e.address(), e.authority.File))
	e.sh(strings.Join(composeProgram(t), " ") + " -p " + e.name + " -f compose.yaml -f enclosed.yaml up -d").OK(t)
	harness.Shows(t, patience, e.log, "Signed in to gmail", setUp)
	harness.Must(t, e.send("scan"))
	e.arrives(gmail, "scan")
	e.isWell()
}
