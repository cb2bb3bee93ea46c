//go:build integration

package setup

import (
	"crypto"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"flag"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

var keep = flag.String("keep", "", "first keep the files of a host and of a container that this version has set up, as NAME.tar.gz below ../upgrade/testdata")

const (
	keptHosts = "../upgrade/testdata/init"
	keptInit  = "sudo postroad init --domain example.test --hostname paris-1.example.test --admin ada --relay-networks 10.0.0.0/8 --foreground"
	contexts  = "/home/ada/.config/postroad/contexts.yaml"
)

// keptObjects hold some mail, and keep tracking files for longer than anybody will run this test.
const keptObjects = `
kind: MailRule
name: look-first
spec: {match: 'header.Subject = held', action: hold, reason: look first}
---
{kind: Channel, name: mail, spec: {type: mail, to: [oncall@partner.test]}}
---
kind: Organization
name: example
spec: {security: strict, forwarding: true, postmaster: ada@example.test, authservId: example.test, maxMessageSize: 50MiB, tracking: {maxAge: 87600h}}
`

// keepHost sets a host up, gives it mail, and packs all that it has stored.
func keepHost(t *testing.T, archive string) {
	h := newHosts(t, "paris-1")["paris-1"]
	running := h.start(keptInit).says("The host is set up.")
	// The host then remembers two sets of answers, and its supervisor still starts it with the first.
	h.run("sudo postroad reconfigure --relay-networks 10.0.0.0/8,192.0.2.0/24").OK(t)
	// It also remembers the address of a channel that its flags have removed, and that keptObjects bring back.
	h.run("sudo postroad reconfigure --channel mail --channel-to oncall@partner.test").OK(t)
	h.run("sudo postroad reconfigure --channel none").OK(t)
	h.write("/objects.yaml", keptObjects)
	h.run("postroadctl apply -f /objects.yaml --overwrite --reason fixture").OK(t)
	harness.Must(t, h.send(h, "ada@example.test", "ada@example.test", "delivered"))
	h.receives("ada@example.test", "delivered")
	harness.Must(t, h.send(h, "ada@example.test", "ada@example.test", "held"))
	harness.Must(t, h.send(h, "ada@example.test", "pat@partner.test", "frozen"))
	h.prints("postroadctl queue messages", "pat@partner.test")
	h.run("postroadctl message freeze --filter recipient=pat@partner.test --reason ask --yes").OK(t)
	h.run("postroadctl node add paris-2").OK(t)
	h.run("postroadctl directory backup /home/ada/backup.yaml").OK(t)
	running.stop()
	h.pack(archive, "etc/postroad", "var/lib", "home/ada")
}

// pack makes an archive of folders of the host, with the numbers of their owners.
func (h *host) pack(archive string, folders ...string) {
	h.t.Helper()
	args := []string{"--sort=name", "--numeric-owner", "--sparse", "--hole-detection=raw", "--exclude=*.tmp", "-czf", archive, "-C", h.root}
	harness.Command(h.t, "", "tar", append(args, folders...)...).OK(h.t)
}

// A host that `postroad init` of a release has set up keeps its mail, its history and its administrator.
func TestHostsOfReleases(t *testing.T) {
	t.Parallel()
	if *keep != "" {
		keepHost(t, filepath.Join(keptHosts, *keep+".tar.gz"))
	}
	archives, _ := filepath.Glob(keptHosts + "/*.tar.gz")
	if len(archives) == 0 {
		t.Fatal("no host of a release in", keptHosts)
	}
	for _, archive := range archives {
		t.Run(filepath.Base(archive), func(t *testing.T) {
			h := newHosts(t, "paris-1")["paris-1"]
			harness.Command(t, "", "tar", "--numeric-owner", "-xzf", archive, "-C", h.root).OK(t)
			h.redate("/var/lib/postroad/issuer/authority.key", "/etc/postroad/node.crt", "/etc/postroad/etcd.crt", "/var/lib/postroad-etcd/trust/chain.crt")
			h.redate("/etc/postroad/ca/ca.key", contexts)
			h.redateTokens()
			h.start(keptInit)

			h.prints("postroadctl get Organization example -o yaml", "security: strict")
			h.prints("postroadctl diff -f /home/ada/backup.yaml", "")
			h.prints("postroadctl directory log", "fixture")
			h.prints("postroadctl user list", "ada")
			h.prints("postroadctl dkim list", "example.test")
			h.prints("postroadctl track find --since 87600h --recipient ada@example.test", "DELIVER")
			h.prints("postroadctl queue messages --filter hold=hand", "pat@partner.test")
			h.prints("postroadctl queue messages --filter hold=rule", "ada@example.test")
			h.receives("ada@example.test", "delivered")
			postmasterRule := "!00-postmaster"
			if !isBefore090(t) {
				postmasterRule = "00-postmaster"
				harness.Shows(t, time.Minute, func() string { return harness.OneLine(h.run("postroadctl status").Stdout) }, "paris-2 has not joined yet")
			}
			harness.Must(t, h.run("postroadctl export").Says(0, postmasterRule))

			h.run("postroadctl delete MailRule look-first").OK(t)
			h.receives("ada@example.test", "held")
			harness.Must(t, h.send(h, "ada@example.test", "ada@example.test", "new"))
			h.receives("ada@example.test", "new")
			h.prints("postroadctl node ledger", "")

			// The networks of the last answers make room for the new ones. Networks that look like somebody's patch would stay.
			h.env = []string{"POSTROAD_CONFIG=" + contexts} // The archive lacks root's context.
			h.run("sudo postroad reconfigure --relay-networks 198.51.100.0/24").OK(t)
			reconfigured := "VirtualServer"
			if !isBefore090(t) {
				reconfigured = "VirtualServer mx" // The copy that paris-2 has of this virtual server keeps its networks.
			}
			harness.Must(t, h.run("postroadctl get "+reconfigured+" -o yaml").Says(0, "198.51.100.0/24", "!10.0.0.0/8", "!192.0.2.0/24"))
			if isBefore080(t) {
				harness.Must(t, h.run("postroadctl export").Says(0, "!forwarding"))
			} else {
				harness.Must(t, h.run("postroadctl export").Says(0, "kind: Channel"))
				h.run("sudo postroad reconfigure --channel none --overwrite").OK(t)
				harness.Must(t, h.run("postroadctl export").Says(0, "forwarding: true", "!kind: Channel"))
			}

			harness.Must(t, h.run("postroadctl recovery create --replace --key-file /home/ada/recovery.key --ca-dir "+h.moveCA()).Says(0, "admin/ada"))
		})
	}
}

// isBefore080 reports whether the archive after which a test is named is older than 0.8.0.
func isBefore080(t *testing.T) bool {
	return slices.Contains([]string{"9f436889", "e52ecf7e", "v0.5.0", "v0.6.0", "v0.7.0"}, strings.TrimSuffix(filepath.Base(t.Name()), ".tar.gz"))
}

// isBefore090 is like isBefore080, for 0.9.0.
func isBefore090(t *testing.T) bool {
	return isBefore080(t) || filepath.Base(t.Name()) == "v0.8.0.tar.gz"
}

// moveCA moves the CA's folder to the user ada, as onto a workstation, and returns its path.
func (h *host) moveCA() string {
	h.t.Helper()
	harness.Command(h.t, "", "mv", h.path("/etc/postroad/ca"), h.path("/home/ada/ca")).OK(h.t)
	harness.Command(h.t, "", "chown", "-R", "--reference", h.path("/home/ada"), h.path("/home/ada/ca")).OK(h.t)
	return "/home/ada/ca"
}

// prints waits until a line succeeds and prints the text.
func (h *host) prints(line, text string) {
	h.t.Helper()
	harness.Eventually(h.t, time.Minute, func() error {
		r := h.run(line)
		return errors.Join(r.Err(), harness.Contains(r.Stdout, text))
	})
}

// redateTokens makes the tokens for new hosts valid for another hour, because the issuer forgets one 30 days after its end.
func (h *host) redateTokens() {
	const book = "/var/lib/postroad/issuer/book.json"
	expires := `"expires": "` + time.Now().Add(time.Hour).Format(time.RFC3339)
	h.write(book, regexp.MustCompile(`"expires": "[^"]+`).ReplaceAllString(h.read(book), expires))
}

// redate signs the certificates of hosts and people in the files again, as if they were issued now.
func (h *host) redate(keyFile string, files ...string) {
	h.t.Helper()
	block, _ := pem.Decode([]byte(h.read(keyFile)))
	key, err := x509.ParsePKCS8PrivateKey(block.Bytes)
	harness.Must(h.t, err)
	certificate := regexp.MustCompile(`(?s)( *)-----BEGIN CERTIFICATE-----.*?-----END CERTIFICATE-----`)
	for _, file := range files {
		h.write(file, certificate.ReplaceAllStringFunc(h.read(file), func(text string) string {
			indent := certificate.FindStringSubmatch(text)[1]
			block, _ := pem.Decode([]byte(strings.ReplaceAll("\n"+text, "\n"+indent, "\n")))
			c, err := x509.ParseCertificate(block.Bytes)
			harness.Must(h.t, err)
			if c.IsCA {
				return text
			}
			age := time.Since(c.NotBefore) - 5*time.Minute
			c.NotBefore = c.NotBefore.Add(age)
			c.NotAfter = c.NotAfter.Add(age)
			c.ExtraExtensions = c.Extensions
			block.Bytes, err = x509.CreateCertificate(rand.Reader, c, &x509.Certificate{RawSubject: c.RawIssuer}, c.PublicKey, key.(crypto.Signer))
			harness.Must(h.t, err)
			return indent + strings.ReplaceAll(strings.TrimSpace(string(pem.EncodeToMemory(block))), "\n", "\n"+indent)
		}))
	}
}
