package review

import (
	"slices"
	"strings"
	"testing"

	"github.com/postroad/postroad/store/directory"
)

func TestWhichRoutesAreLost(t *testing.T) {
	const (
		provider = `addressSpaces: ["SMTP:*"], smartHosts: [smtp.provider.test]`
		waiting  = " waiting in the queue, without a working route"
	)
	shop := connector("shop", provider+`, senders: ["@shop.test"]`)
	backup := connector("backup", `addressSpaces: ["SMTP:*;50"], smartHosts: [backup.test]`)
	partner := connector("partner", `addressSpaces: ["SMTP:partner.test"], smartHosts: [gw.partner.test]`)
	partnerOfShop := connector("partner", `addressSpaces: ["SMTP:partner.test"], smartHosts: [gw.partner.test], senders: ["@shop.test"]`)
	connectorsOnly := "{kind: VirtualServer, name: office, spec: {server: branch, connectorsOnly: true}}\n"
	for name, c := range map[string]struct {
		first, change string
		want          []string
	}{
		"a tenant is deleted": {shop, "delete SMTPConnector shop",
			[]string{"this change sends mail of @shop.test to the Internet through SMTPConnector/internet instead of SMTPConnector/shop"}},
		"a tenant loses a sender": {connector("shop", provider+`, senders: ["@shop.test", "@store.test"]`), shop,
			[]string{"this change sends mail of @store.test to the Internet through SMTPConnector/internet instead of SMTPConnector/shop"}},
		"a rule for all mail hides nothing": {shop + "{kind: MailRule, name: scan, spec: {match: 'sender != nobody@example.test', action: redirect, to: 'host:scanner.test:25'}}",
			"delete SMTPConnector shop", []string{"mail of @shop.test to the Internet through SMTPConnector/internet"}},
		"a partner's connector is deleted": {partner, "delete SMTPConnector partner",
			[]string{"this change sends mail to partner.test through SMTPConnector/internet instead of SMTPConnector/partner"}},
		"a partner takes a sender's mail from its gateway": {shop, partner,
			[]string{"this change sends mail of @shop.test to partner.test through SMTPConnector/partner instead of SMTPConnector/shop"}},
		"the gateway has acceptFrom": {connector("internet", `addressSpaces: ["SMTP:*;9"], smartHosts: [smtp.provider.test]`) +
			connector("dlp", provider+`, restrictions: {acceptFrom: ["@shop.test"]}`), partner,
			[]string{"this change sends mail of @shop.test to partner.test through SMTPConnector/partner instead of SMTPConnector/dlp"}},
		"the partner's connector is for a wider list": {connector("dlp", provider+`, senders: [cfo@shop.test]`), partnerOfShop,
			[]string{"this change sends mail of cfo@shop.test to partner.test through SMTPConnector/partner instead of SMTPConnector/dlp"}},
		"the only exit is drained": {"", connector("internet", provider+", drain: hard"), []string{"this change leaves mail to the Internet" + waiting}},
		"only one server may not deliver directly": {connectorsOnly, "delete SMTPConnector internet", []string{
			"this change sends mail from mail to the Internet directly to the recipient's domain instead of SMTPConnector/internet",
			"this change bounces mail from branch to the Internet, with 5.4.4"}},
		"a site is cut off": {"", "delete RoutingGroupConnector wan", []string{"mail from branch to the Internet, the routing group paris"}},

		"a tenant is added":                 {"", shop, nil},
		"a more specific connector":         {"", partner, nil},
		"a partner for the same senders":    {shop, partnerOfShop, nil},
		"a tenant within a tenant":          {shop, connector("ceo", provider+", senders: [ceo@shop.test]"), nil},
		"a backup is added":                 {"", backup, nil},
		"a backup is deleted":               {backup, "delete SMTPConnector backup", nil},
		"the backup becomes the first":      {backup, connector("internet", `addressSpaces: ["SMTP:*;90"], smartHosts: [smtp.provider.test]`), nil},
		"an exit with a backup is drained":  {backup, connector("internet", provider+", drain: hard"), nil},
		"a soft drain":                      {"", connector("internet", provider+", drain: soft"), nil},
		"a drain ends":                      {connector("internet", provider+", drain: hard"), connector("internet", provider), nil},
		"a connector is renamed":            {"", "delete SMTPConnector internet\n" + connector("provider", provider), nil},
		"another smart host":                {"", connector("internet", `addressSpaces: ["SMTP:*"], smartHosts: [other.test]`), nil},
		"a size limit":                      {"", connector("internet", provider+", restrictions: {maxMessageSize: 10MB}"), nil},
		"a branch is drained":               {"", "{kind: Server, name: branch, spec: {routingGroup: oslo, fqdn: branch.example.test, drain: hard}}", nil},
		"a new site without a way out":      {"", "{kind: RoutingGroup, name: rome}\n{kind: Server, name: r, spec: {routingGroup: rome, fqdn: r.example.test}}", nil},
		"a site is closed with its servers": {"", "delete RoutingGroupConnector wan\ndelete Server branch\ndelete RoutingGroup oslo", nil},
	} {
		t.Run(name, func(t *testing.T) {
			stored := objects{}
			stored.apply(t, relay+"\n"+c.first)
			before := stored.inMemory()
			changes := stored.apply(t, c.change)
			for _, catalog := range []Stored{before, stored.inMemory()} {
				got := only(t, (*comparison).routes, Request{Stored: catalog, Changes: changes})
				saysAll := len(got) == len(c.want)
				for _, want := range c.want {
					saysAll = saysAll && slices.ContainsFunc(got, func(p directory.Problem) bool { return strings.Contains(p.Error(), want) })
				}
				if !saysAll {
					t.Errorf("got %q\nwant %q", got, c.want)
				}
			}
		})
	}
}
