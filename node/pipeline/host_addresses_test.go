package pipeline

import (
	"cmp"
	"fmt"
	"strings"
	"testing"

	"github.com/postroad/postroad/node/mail"
)

const relayOrganization = `
{kind: Organization, name: example, spec: {security: strict, postmaster: %q}}
---
{kind: RecipientPolicy, name: default, spec: {domains: [{domain: example.test, shared: true}]}}
---
{kind: RoutingGroup, name: paris}
---
{kind: Server, name: paris-1, spec: {routingGroup: paris, fqdn: relay.example.test, %s}}
---
{kind: VirtualServer, name: smtp, spec: {routingGroup: paris, bindings: ["127.0.0.1:2525"], fqdn: %s}}
---
{kind: Server, name: paris-2, spec: {routingGroup: paris, fqdn: relay2.example.test}}
---
{kind: SMTPConnector, name: provider, spec: {routingGroup: paris, addressSpaces: ["SMTP:*", "SMTP:*.example.test", "SMTP:partner.test"]}}
`

// The addresses are completed and then resolved, as those of sendmail and of trusted clients are.
func TestWhoGetsThePostmastersMailOnARelay(t *testing.T) {
	const ada, own, atProvider = "ada@example.test", "postmaster@relay.example.test", "postmaster@example.test"
	contact := func(address string) string {
		return fmt.Sprintf("---\n{kind: Recipient, name: team, spec: {addresses: [%s], contact: {targetAddress: team@far.test}}}", address)
	}
	for name, c := range map[string]struct{ postmaster, server, listener, more, to, want string }{
		"the host's name":            {postmaster: ada, to: own, want: ada},
		"another spelling":           {postmaster: ada, to: "PostMaster@RELAY.example.test.", want: ada},
		"localhost":                  {postmaster: ada, to: "postmaster@localhost", want: ada},
		"another server":             {postmaster: ada, to: "postmaster@relay2.example.test", want: ada},
		"a virtual server":           {postmaster: ada, to: "postmaster@SMTP.example.test", want: ada},
		"with sendmailDomain":        {postmaster: ada, server: "sendmailDomain: far.test", to: own, want: ada},
		"sendmailDomain's own":       {postmaster: ada, server: "sendmailDomain: far.test", to: "postmaster@localhost", want: "postmaster@far.test"},
		"the shared domain":          {postmaster: ada, to: atProvider, want: atProvider},
		"another user":               {postmaster: ada, to: "bob@relay.example.test", want: "bob@example.test"},
		"named as the shared domain": {postmaster: ada, listener: "example.test", to: atProvider, want: atProvider},
		"named as an address space":  {postmaster: ada, listener: "partner.test", to: "postmaster@partner.test", want: "postmaster@partner.test"},
		"a recipient has it":         {postmaster: ada, more: contact(own), to: own, want: "team@far.test"},
		"or its complete form":       {postmaster: ada, more: contact(atProvider), to: own, want: "team@far.test"},
		"or the virtual server's":    {postmaster: ada, more: contact("postmaster@smtp.example.test"), to: "postmaster@smtp.example.test", want: "team@far.test"},
		"no administrator":           {to: own, want: atProvider},
		"none, at a virtual server":  {to: "postmaster@smtp.example.test", want: "postmaster@smtp.example.test"},
		"it is the administrator's":  {postmaster: own, to: own, want: atProvider},
		"a dead administrator":       {postmaster: "root@relay2.example.test", to: own, want: atProvider},
		"a live one at the host":     {postmaster: "it@relay.example.test", more: contact("it@relay.example.test"), to: own, want: "team@far.test"},
		"one at the virtual server":  {postmaster: "postmaster@smtp.example.test", to: "postmaster@smtp.example.test", want: "postmaster@smtp.example.test"},
	} {
		t.Run(name, func(t *testing.T) {
			p := pipelineOf(t, fmt.Sprintf(relayOrganization, c.postmaster, c.server, cmp.Or(c.listener, "smtp.example.test"))+c.more)
			r, err := p.Category.Resolve(&mail.Envelope{Recipients: []mail.Recipient{{Address: p.hostRecipient(target(t, c.to).Address)}}})
			if err != nil || len(r.Targets) != 1 || !strings.EqualFold(r.Targets[0].Address.String(), c.want) {
				t.Errorf("got %v and the failures %v (%v), want %s", r.Targets, r.Failed, err, c.want)
			}
		})
	}
}

const hostSenders = `sendAs: [webmaster@localhost, "@localhost"]`

func TestLocalSendersAreCompletedLikeTheSender(t *testing.T) {
	p := pipelineOf(t, fmt.Sprintf(relayOrganization, "", "localSenders: [{user: www, "+hostSenders+"}]", "smtp.example.test"))
	for sender, want := range map[string]string{"webmaster@example.test": "", "ceo@example.test": "ceo@example.test"} {
		if got, err := p.LocalSenders.Forbidden("www", "33", target(t, sender).Address); got.String() != want || err != nil {
			t.Errorf("%s: %q is forbidden, want %q (%v)", sender, got, want, err)
		}
	}
}

func TestACompletedSenderIsTheAccountsOwn(t *testing.T) {
	p := pipelineOf(t, fmt.Sprintf(relayOrganization, "", "", "smtp.example.test")+"---\n{kind: Account, name: django, spec: {dovecot: true, "+hostSenders+"}}")
	for sender, want := range map[string]bool{"webmaster@example.test": true, "ceo@example.test": false} {
		if got := p.Category.Genuine(&mail.Envelope{From: target(t, sender).Address, Account: "django"}); got != want {
			t.Errorf("%s is genuine: %t, want %t", sender, got, want)
		}
	}
}
