//go:build integration

package providers

import (
	"fmt"
	"math/rand/v2"
	"net/mail"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/postroad/postroad/test/e2e/harness"
	"github.com/postroad/postroad/test/standin"
)

// policedExit is a connector with a sender policy, and the provider behind it.
type policedExit struct {
	*standin.Provider
	name, settings, user, passwordFile string
	allow                              []string
	replaceWith                        string
}

func startPolicedExit(t *testing.T, p *standin.Provider, name, user, settings string) *policedExit {
	l := harness.Listen(t, "127.0.0.1:0")
	p.Passwords = map[string]string{user: "secret"}
	p.Domains = []string{user[strings.Index(user, "@")+1:]}
	p.Rate = standin.Limit{}
	p.Connections = standin.Limit{}
	p.Serve(t, l, standin.NewAuthority(t))
	return &policedExit{Provider: p, name: name, user: user, passwordFile: harness.TempFile(t, "secret"),
		settings: fmt.Sprintf(`%s, smartHosts: ["%s"], tls: required, limits: {maxMessagesPerMinute: 6000}`, settings, smartHost(l))}
}

func (e *policedExit) object(more string) string {
	return fmt.Sprintf("- {kind: SMTPConnector, name: %s, spec: {routingGroup: oslo, %s, credentials: {user: %s, passwordFile: %s}%s}}\n",
		e.name, e.settings, e.user, e.passwordFile, more)
}

// draw gives the connector a new policy, and returns its object.
func (e *policedExit) draw(random *rand.Rand, round int) string {
	domain := "@" + e.Domains[0]
	e.allow = [][]string{nil, {domain}, {"billing" + domain}}[random.IntN(3)]
	e.replaceWith = fmt.Sprint(e.name, round, domain)
	return e.object(fmt.Sprintf(", senderPolicy: {allow: %q, replaceWith: %s}", e.allow, e.replaceWith))
}

func (e *policedExit) sendsAs(address string) string {
	lower := strings.ToLower(address)
	if _, domain, _ := strings.Cut(lower, "@"); slices.Contains(e.allow, lower) || slices.Contains(e.allow, "@"+domain) {
		return address
	}
	return e.replaceWith
}

// check sends a message that must leave over the connector, and compares its senders with the policy and with route explain.
func (e *policedExit) check(t *testing.T, c *harness.Cluster, sender, author, form string) {
	t.Helper()
	before := len(e.Accepted())
	field := fmt.Sprintf(form, author)
	harness.Must(t, harness.Send(t, c.Node("relay").SMTP, sender, "From: "+field+"\r\nTo: "+pat+"\r\n\r\nA page.\r\n", pat))
	accepts(t, e.Provider, before+1)
	got := e.Accepted()[before]
	content, err := mail.ReadMessage(strings.NewReader(got.Content))
	harness.Must(t, err)
	from, err := mail.ParseAddress(content.Header.Get("From"))
	harness.Must(t, err)
	if got.From != e.sendsAs(sender) || from.Address != e.sendsAs(author) {
		t.Errorf("%s allows %q, and has sent <%s> with From %s as <%s> with From %s", e.name, e.allow, sender, field, got.From, from)
	}
	if kept := strings.Contains(content.Header.Get("Reply-To"), author); kept == (from.Address == author) {
		t.Errorf("From %s has become %s, and Reply-To is %q", field, from, content.Header.Get("Reply-To"))
	}
	said := shows(t, c, "route explain "+pat+" --client 127.0.0.1 --sender <"+sender+">", "the sender policy of "+e.name)
	predicted := sender
	for _, step := range regexp.MustCompile(`rewrites sender \S+ to (\S+\w)`).FindAllStringSubmatch(said, -1) {
		predicted = step[1]
	}
	if predicted != got.From {
		t.Errorf("<%s> has arrived as <%s>, but route explain says: %s", sender, got.From, said)
	}
}

func startPolicedPair(t *testing.T) (first, backup *policedExit) {
	return startPolicedExit(t, standin.Microsoft365Submission(), "internet", mailbox, `preset: microsoft365-submission, addressSpaces: ["*"]`),
		startPolicedExit(t, standin.AmazonSES(), "ses", mailbox, `preset: amazon-ses, addressSpaces: ["*;10"]`)
}

func TestNoProviderGetsASenderOutsideItsPolicy(t *testing.T) {
	seed := rand.Uint64()
	t.Log("seed", seed)
	random := rand.New(rand.NewPCG(seed, 0))
	pick := func(values ...string) string { return values[random.IntN(len(values))] }
	addresses := []string{printer, mailbox, "billing@example.test", "Billing@example.test", "rebilling@example.test", "billing@sub.example.test",
		"billing@example.test.local", "billing@shop.example", "scanner@shop.example"}
	first, backup := startPolicedPair(t)
	shop := startPolicedExit(t, standin.Microsoft365Submission(), "shop", "devices@shop.example",
		`preset: microsoft365-submission, addressSpaces: ["*"], senders: ["@shop.example"]`)
	c := harness.Up(t, oneRelay+strings.Replace(oneSender, "action:", "keepInReplyTo: true, action:", 1)+first.object(""))
	usual := first
	for round := range 6 {
		if round == 3 {
			first.passwordFile = harness.TempFile(t, "expired")
			usual = backup
		}
		c.Apply(first.draw(random, round) + backup.draw(random, round) + shop.draw(random, round)).OK(t)
		shows(t, c, "route explain "+pat+" --sender a@shop.example", shop.replaceWith)
		for range 12 {
			exit, sender := usual, pick(append(addresses, "")...)
			if strings.HasSuffix(sender, "@shop.example") {
				exit = shop
			}
			exit.check(t, c, sender, pick(addresses...), pick("%s", "Desk <%s>", `"billing@example.test" <%s>`, "scan@mfp3.local <%s>", "%s (Desk)"))
		}
	}
	for _, e := range []*policedExit{first, backup, shop} {
		for reply := range e.Refusals() {
			if reply != standin.MicrosoftBadLogin {
				t.Errorf("%s has refused mail with %s", e.name, reply)
			}
		}
	}
}

func TestTheFixForARefusingBackupNamesTheSender(t *testing.T) {
	first, backup := startPolicedPair(t)
	first.SetPassword(mailbox, "changed")
	c := harness.Up(t, oneRelay+oneSender+first.object("")+backup.object(""))
	harness.Must(t, c.Send("relay", printer, "scan@mfp3.local", "", pat))
	const fix = "patch SMTPConnector ses senderPolicy.replaceWith="
	shows(t, c, "doctor --check provider-hold,spare-refuses", "The refused mail is from "+printer, fix+"ADDRESS")
	c.Change(strings.Fields(fix + mailbox)...).OK(t)
	harness.Eventually(t, patience, func() error {
		c.Ctl("queue", "retry")
		return harness.Contains(fmt.Sprint(backup.Accepted()), "Reply-To: <"+printer)
	})
}
