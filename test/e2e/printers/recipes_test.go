//go:build integration

package printers

import (
	"fmt"
	"net/mail"
	"net/netip"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
	"github.com/postroad/postroad/test/standin"
)

const (
	addBackup   = "Add a backup provider"
	addTenant   = "Add a second tenant"
	keepOwnFrom = "Let applications keep their own From"

	billing     = "billing@example.com"
	webServer   = "www-data@web1.local"
	shopMailbox = "devices@shop.example"
	outage      = "421 4.3.2 Service not available"
)

// recipe returns the commands of a task in providers.md.
func recipe(t *testing.T, heading string) []string {
	t.Helper()
	commands := readGuide(t, "providers.md")[heading].commands
	if len(commands) == 0 || len(commands) > 2 {
		t.Fatalf("%q has the commands %q, want one or two", heading, commands)
	}
	return commands
}

// startMicrosoftRelay runs the init command below a heading of microsoft-365.md, and returns the provider that can become the backup.
func (s *site) startMicrosoftRelay(t *testing.T, heading string) provider {
	amazon := amazonSES().serve(t, s)
	s.network.Start()
	s.write(t, "/provider.secret", standin.Secret+"\n")
	s.write(t, "/backup.secret", amazon.secret+"\n")
	s.start(t, readGuide(t, "microsoft-365.md")[heading].commands[0])
	return amazon
}

// followWithoutWarning types lines, and checks that neither they nor doctor object to senders or rules.
func (s *site) followWithoutWarning(t *testing.T, lines []string) {
	t.Helper()
	for _, line := range lines {
		r := s.run(t, line).OK(t)
		harness.Has(t, strings.ToLower(r.Stdout+r.Stderr), "!warning")
	}
	harness.Shows(t, time.Minute, s.prints(t, "postroadctl doctor --check provider-senders,rule-address,rewriting"), "0 warnings", "3 passed")
}

// senders are the addresses of a message, and the account through which a provider has accepted it.
type senders struct{ account, envelope, from, replyTo string }

// acceptor is a stand-in for SMTP or for Graph.
type acceptor interface{ Accepted() []standin.Message }

// relays sends a message from a client through the relay, and checks how it arrives at a provider.
func (s *site) relays(t *testing.T, client *machine, sent senders, at acceptor, want senders) {
	t.Helper()
	to := fmt.Sprintf("pat-%d@partner.example", time.Now().UnixNano())
	client.run(t, fmt.Sprintf("swaks --server %s --from %s --h-From %s --to %s", s.Addr, sent.envelope, sent.from, to)).OK(t)
	var m standin.Message
	harness.Eventually(t, time.Minute, func() error {
		for _, m = range at.Accepted() {
			if slices.Contains(m.To, to) {
				return nil
			}
		}
		return fmt.Errorf("the message with %+v has not arrived", sent)
	})
	parsed, err := mail.ReadMessage(strings.NewReader(m.Content))
	harness.Must(t, err)
	address := func(field string) string {
		if a, err := mail.ParseAddress(parsed.Header.Get(field)); err == nil {
			return a.Address
		}
		return parsed.Header.Get(field)
	}
	if got := (senders{m.Account, m.From, address("From"), address("Reply-To")}); got != want {
		t.Errorf("the message with %+v has arrived with %+v, want %+v", sent, got, want)
	}
}

func sentBy(address string) senders { return senders{envelope: address, from: address} }

// sentByPHP has the envelope sender of the web server's user.
func sentByPHP() senders { return senders{envelope: webServer, from: billing} }

func TestRecipeForABackupProvider(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	microsoft := microsoftMailbox().serve(t, s)
	amazon := s.startMicrosoftRelay(t, microsoft.heading)
	s.followWithoutWarning(t, recipe(t, addBackup))
	page := harness.ReadFile(t, filepath.Join(harness.Root(t), "docs", "providers.md"))
	s.follow(t, regexp.MustCompile("postroadctl probe send backup [^`]+").FindAllString(page, 1))
	amazon.takes(t, "you@example.net")
	s.relays(t, s.machine, sentBy(scanner), microsoft, senders{devices, devices, devices, scanner})

	microsoft.Refuse(standin.AtMail, outage)
	microsoft.Refuse(standin.AtHello, outage)
	s.relays(t, s.machine, sentBy(scanner), amazon, senders{amazon.account, devices, devices, scanner})

	t.Log("a backup without the policy gets a warning, whose fix works")
	withoutPolicy := regexp.MustCompile(`.*senderPolicy.*\n`).ReplaceAllString(recipe(t, addBackup)[1], "")
	fix := "postroadctl patch SMTPConnector backup senderPolicy.replaceWith=" + devices
	harness.Has(t, harness.OneLine(s.prints(t, withoutPolicy)()), "[provider-senders]", fix)
	harness.Shows(t, time.Minute, s.prints(t, "postroadctl doctor --check provider-senders"), "WARN", fix)
	s.followWithoutWarning(t, []string{fix})
	s.relays(t, s.machine, sentByPHP(), amazon, senders{amazon.account, devices, devices, billing})
}

func TestRecipeForASecondTenant(t *testing.T) {
	t.Parallel()
	const shopScanner = "scanner@shop.example"
	s := newSite(t)
	microsoft := microsoftMailbox()
	microsoft.Tokens.OtherTenants = map[string]string{"shop.onmicrosoft.com": "shop.example"}
	microsoft.serve(t, s)
	inShop := &machine{Host: s.network.HostAt("till.shop.example", "office", netip.MustParseAddr("10.1.20.5"))}
	amazon := s.startMicrosoftRelay(t, microsoft.heading)
	s.write(t, "/shop.secret", standin.Secret+"\n")
	s.followWithoutWarning(t, recipe(t, addTenant))
	shopSends := func() {
		t.Helper()
		s.relays(t, s.machine, sentBy(shopScanner), microsoft, senders{shopMailbox, shopMailbox, shopMailbox, shopScanner})
		s.relays(t, inShop, sentBy(scanner), microsoft, senders{shopMailbox, shopMailbox, shopMailbox, scanner})
	}
	shopSends()
	s.relays(t, s.machine, sentBy(scanner), microsoft, senders{devices, devices, devices, scanner})

	t.Log("the first tenant fails, and only its mail takes the backup")
	s.followWithoutWarning(t, recipe(t, addBackup))
	microsoft.Follow(func(at standin.Stage, from string, _ []string) string {
		if at == standin.AtMail && from == devices {
			return outage
		}
		return ""
	})
	s.relays(t, s.machine, sentBy(scanner), amazon, senders{amazon.account, devices, devices, scanner})
	shopSends()

	t.Log("a redirect cannot send a network to the tenant, and gets a warning")
	s.write(t, "/rule.yaml", "{kind: MailRule, name: tills, spec: {match: client = 10.1.30.0/24, action: redirect, to: 'connector:shop'}}")
	harness.Has(t, harness.OneLine(s.prints(t, "postroadctl apply -f /rule.yaml")()), "The rule's mail waits", "[rule-address]")
	harness.Shows(t, time.Minute, s.prints(t, "postroadctl doctor --check rule-address"), "WARN", "MailRule/tills")
}

func TestRecipeForOwnFromAndAChangeOfProvider(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	microsoft := microsoftMailbox()
	microsoft.SendAs = map[string][]string{devices: {billing}}
	microsoft.serve(t, s)
	amazon := s.startMicrosoftRelay(t, microsoft.heading)
	s.followWithoutWarning(t, slices.Concat(recipe(t, addBackup), recipe(t, keepOwnFrom)))
	sendsThrough := func(p provider) {
		t.Helper()
		s.relays(t, s.machine, sentByPHP(), p, senders{p.account, devices, billing, ""})
		s.relays(t, s.machine, senders{envelope: billing, from: webServer}, p, senders{p.account, billing, devices, webServer})
		s.relays(t, s.machine, sentBy(scanner), p, senders{p.account, devices, devices, scanner})
	}
	sendsThrough(microsoft)

	microsoft.Refuse(standin.AtMail, outage)
	microsoft.Refuse(standin.AtHello, outage)
	sendsThrough(amazon)

	t.Log("the policy stays when the provider changes")
	s.run(t, "postroadctl delete SMTPConnector backup").OK(t)
	s.write(t, "/provider.secret", amazon.secret+"\n")
	s.followWithoutWarning(t, recipe(t, "Change the provider"))
	sendsThrough(amazon)
}

func TestRecipeForSeveralMailboxesThroughGraph(t *testing.T) {
	t.Parallel()
	const alias = "info@example.com"
	const director = "director@example.com" // is in the role's scope, but not in the policy
	s := newSite(t)
	graph := &standin.Graph{Tokens: new(standin.Tokens), Mailbox: devices, Others: []string{billing, director}, SendAs: []string{billing, alias}}
	graph.Tokens.Serve(t, s.listen(t, standin.MicrosoftLogin, "443"), s.authority)
	graph.Serve(t, s.listen(t, standin.GraphHost, "443"), s.authority)
	amazon := s.startMicrosoftRelay(t, "Microsoft Graph")
	s.relays(t, s.machine, sentByPHP(), graph, senders{devices, devices, devices, billing})

	s.followWithoutWarning(t, slices.Concat(recipe(t, addBackup), recipe(t, keepOwnFrom)))
	s.relays(t, s.machine, sentByPHP(), graph, senders{billing, billing, billing, ""})
	s.relays(t, s.machine, sentBy(director), graph, senders{devices, devices, devices, director})

	t.Log("after 404 or 403, the connector's own mailbox sends")
	s.followWithoutWarning(t, []string{strings.Replace(recipe(t, keepOwnFrom)[0], billing, alias, 1)})
	s.relays(t, s.machine, sentBy(alias), graph, senders{devices, alias, alias, ""})
	graph.Fail(standin.GraphError{Status: 403, Code: "ErrorAccessDenied"})
	s.relays(t, s.machine, sentByPHP(), graph, senders{devices, billing, billing, ""})

	t.Log("Graph has an outage")
	graph.Fail(slices.Repeat([]standin.GraphError{{Status: 503, Code: "ServiceUnavailable"}}, 100)...)
	s.run(t, scan(t, early)).OK(t) // One deferred message may be at fault itself, so only a second one causes the failover.
	s.relays(t, s.machine, sentByPHP(), amazon, senders{amazon.account, devices, billing, ""})
	amazon.takes(t, early)
}
