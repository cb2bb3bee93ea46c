// Package printers follows docs/printers.md, with the commands and the YAML of that page, against
// stand-ins that have the providers' host names.
package printers

import (
	"fmt"
	"net/mail"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/deploy/e2e/harness"
	"github.com/postroad/postroad/deploy/standin"
)

const (
	scanner = "scan@mfp3.local"
	devices = "devices@example.com"
	pat     = "pat@partner.example"
	early   = "early@partner.example"
	signed  = "signed@partner.example"
	nobody  = "nobody@example.com"
)

// section has the commands and the YAML below one heading of the guide.
type section struct {
	commands []string
	yaml     string
}

func readGuide(t *testing.T) map[string]section {
	guide := map[string]section{}
	block := regexp.MustCompile("(?s)```(sh|yaml)\n(.*?)```")
	command := regexp.MustCompile(`.*<<'EOF'\n(?s:.*?)\nEOF|.+`)
	for _, text := range regexp.MustCompile(`(?m)^#+ `).Split(harness.ReadFile(t, filepath.Join(harness.Root(t), "docs/printers.md")), -1) {
		var s section
		for _, b := range block.FindAllStringSubmatch(text, -1) {
			if b[1] == "yaml" {
				s.yaml += b[2]
			} else {
				s.commands = append(s.commands, command.FindAllString(strings.ReplaceAll(b[2], "\\\n", ""), -1)...)
			}
		}
		heading, _, _ := strings.Cut(text, "\n")
		guide[heading] = s
	}
	return guide
}

// provider is one of the guide's five choices, and the proof that its stand-in must see.
type provider struct {
	heading string
	*standin.Provider
	port                 string
	account, certificate string
	explained            string
}

// startProviders also leaves the secrets where the guide's reader would have saved them.
func startProviders(t *testing.T, s *site) []provider {
	connector := standin.Microsoft365Connector("example.com")
	submission := standin.Microsoft365Submission()
	relay := standin.GoogleRelay("example.com")
	gmail := standin.Gmail()
	ses := standin.AmazonSES("example.com")

	connector.ListedAddress = true
	submission.Tokens = new(standin.Tokens)
	submission.Tokens.Serve(t, s.listen(t, standin.MicrosoftLogin, "443"), s.authority)
	s.write(t, "/entra.secret", standin.Secret+"\n")
	relay.ListedAddress = true
	gmail.Passwords = map[string]string{devices: "abcdefghijklmnop"}
	s.write(t, "/gmail.password", "abcdefghijklmnop\n")
	ses.Passwords = map[string]string{"AKIAEXAMPLE": "BOr4+stand/in"}
	s.write(t, "/ses.password", "BOr4+stand/in\n")

	all := []provider{
		{"Microsoft 365 connector", connector, "25", "", "", "connects over IPv4 only"},
		{"Microsoft 365 with OAuth", submission, "587", devices, "", "signs in as devices@example.com with an OAuth token"},
		{"Google's relay", relay, "587", "", "", "TLS is required, and the host's certificate must be valid"},
		{"Gmail", gmail, "587", devices, "", "signs in as devices@example.com with the password in /etc/postroad/gmail.password"},
		{"Amazon SES", ses, "587", "AKIAEXAMPLE", "", "signs in as AKIAEXAMPLE with the password"},
	}
	for _, p := range all {
		p.Unknown = []string{nobody}
		p.Serve(t, s.listen(t, p.Host, p.port), s.authority)
	}
	return all
}

// takes waits for a message to a recipient, and checks its sender and the relay's proof.
func (p provider) takes(t *testing.T, recipient string) (mail.Header, string) {
	t.Helper()
	var m standin.Message
	harness.Eventually(t, time.Minute, func() error {
		for _, m = range p.Accepted() {
			if slices.Contains(m.To, recipient) {
				return nil
			}
		}
		return fmt.Errorf("%s has no message for %s; its refusals are %v", p.Host, recipient, p.Refusals())
	})
	parsed, err := mail.ReadMessage(strings.NewReader(m.Content))
	harness.Must(t, err)
	if from, err := mail.ParseAddress(parsed.Header.Get("From")); err != nil || from.Address != devices || m.From != devices {
		t.Errorf("the sender is <%s>, and From is %q; want %s in both", m.From, parsed.Header.Get("From"), devices)
	}
	if m.Account != p.account || m.Certificate != p.certificate {
		t.Errorf("the account is %q and the certificate %q, want %q and %q", m.Account, m.Certificate, p.account, p.certificate)
	}
	return parsed.Header, m.Content
}

// One relay takes the providers in turn, because each connector replaces the one before it.
func TestGuide(t *testing.T) {
	guide := readGuide(t)
	s := newSite(t)
	providers := startProviders(t, s)
	teams := s.listen(t, teamsHost, "443")
	s.network.Start()
	setUp := guide["1. Set the host up"].commands
	rule := guide["3. Give the devices one sender"].yaml
	check := guide["4. Apply and check"].commands
	scan := guide["5. Send a scan"].commands

	harness.Has(t, s.start(t, setUp[0]), "printers.md")
	harness.Has(t, s.run(t, "postroadctl get Organization example -o yaml").OK(t).Stdout, "security: strict")
	// Mail that comes before the connector waits for it.
	s.run(t, strings.Replace(scan[0], pat, early, 1)).OK(t)

	for _, p := range providers {
		t.Run(p.heading, func(t *testing.T) {
			own := guide[p.heading]
			commands := slices.Concat(own.commands, check, scan)
			if n, lines := len(setUp)+len(commands), strings.Count(own.yaml+rule, "\n"); n > 5 || lines > 20 {
				t.Errorf("the guide needs %d commands and %d lines of YAML, and promises 5 and 20", n, lines)
			}
			for _, line := range commands {
				line = strings.NewReplacer("CONNECTOR\n", own.yaml, "RULE\n", rule).Replace(line)
				r := s.run(t, line).OK(t)
				if strings.HasPrefix(line, "postroadctl doctor") {
					// Other warnings, such as those of a full disk, depend on the machine.
					if needless := regexp.MustCompile(`WARN +(internal-certificate|dkim|spf|smart-host|rewriting|connector)`); needless.MatchString(r.Stdout) {
						t.Errorf("doctor warns of the guide's own setup:\n%s", r.Stdout)
					}
				}
			}
			header, _ := p.takes(t, pat)
			harness.Has(t, header.Get("Reply-To"), scanner)
			harness.Has(t, s.run(t, "postroadctl route explain "+pat+" --sender "+scanner+" --client 10.1.0.40").OK(t).Stdout, p.Host, p.explained)

			s.run(t, strings.Replace(scan[0], pat, nobody, 1)).OK(t)
			_, bounce := p.takes(t, "ada@example.com")
			harness.Has(t, bounce, nobody, "Status: 5.1.1", scanner)
		})
	}
	providers[0].takes(t, early)

	// The last provider is Amazon SES. The relay has a DKIM key, and this application signs twice.
	s.run(t, strings.Replace(scan[0], pat, signed, 1)+" --add-header DKIM-Signature:s=one --add-header DKIM-Signature:s=two").OK(t)
	if header, _ := providers[len(providers)-1].takes(t, signed); !slices.Equal(header["Dkim-Signature"], []string{"s=one"}) {
		t.Errorf("Amazon SES got the signatures %q", header["Dkim-Signature"])
	}
	harness.Has(t, s.run(t, "postroadctl route explain ada@example.com --sender "+scanner+" --client 10.2.0.40").Stdout, "5.7.1", "relay.only")
	allow := guide["How do I allow another device?"].commands
	s.run(t, allow[0]).OK(t)
	harness.Shows(t, time.Minute, func() string {
		return s.run(t, "postroadctl route explain "+pat+" --sender "+scanner+" --client 10.3.0.40").Stdout
	}, "is the device scanner-2", "!5.7.1")
	harness.Has(t, s.run(t, allow[1]).OK(t).Stdout, "scanner-2", "Facilities", "not known", "127.0.0.1", "active")
	followChannelStep(t, s, guide["6. Be told of trouble"], teams, providers[len(providers)-1])
	// Scripts apply the file that init has written, and that must not undo the connector.
	s.run(t, "postroadctl diff -f /etc/postroad/organization.yaml").OK(t)

	harness.InstallEditor(t, s.root, "  relay: {only: true, networks: [10.1.0.0/16, 10.2.0.40]}\n")
	harness.Has(t, s.run(t, "postroadctl edit VirtualServer mx").OK(t).Stderr, "!file")
	harness.Shows(t, time.Minute, func() string {
		return s.run(t, "postroadctl route explain "+pat+" --sender "+scanner+" --client 10.2.0.40").Stdout
	}, providers[len(providers)-1].Host, "!5.7.1")
}
