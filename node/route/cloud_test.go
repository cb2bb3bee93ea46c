package route

import (
	"fmt"
	"testing"

	"github.com/postroad/postroad/internal/testnode"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/routing"
)

// Delivery, fetching and every check get their credentials from these hops. An empty value stands for the worldwide cloud.
func TestTheSMTPHostDecidesTheTokenURLAndTheScope(t *testing.T) {
	const (
		government, china = "https://login.microsoftonline.us/t.example/oauth2/v2.0/token", "https://login.chinacloudapi.cn/t.example/oauth2/v2.0/token"
		high, dod         = "https://outlook.office365.us/.default", "https://outlook-dod.office365.us/.default"
		objects           = `
- {kind: Organization, name: example}
- {kind: RoutingGroup, name: office}
- {kind: Server, name: relay, spec: {routingGroup: office, fqdn: relay.example.com}}
- {kind: VirtualServer, name: mx, spec: {server: relay, smartHost: %[1]q, outbound: {%[2]s}}}
- {kind: SMTPConnector, name: plain, spec: {%[3]s, smartHosts: [%[1]q], %[2]s, dequeue: {%[4]s}}}
- {kind: SMTPConnector, name: preset, spec: {%[3]s, preset: microsoft365-submission, smartHosts: [%[1]q], %[2]s}}
- {kind: SMTPConnector, name: second, spec: {%[3]s, smartHosts: ["[192.0.2.1]", %[1]q], %[2]s}}
- {kind: SMTPConnector, name: fetch, spec: {%[3]s, smartHosts: [smtp.example.net], dequeue: {%[4]s, host: %[1]q, %[2]s}}}
`
	)
	for _, c := range []struct{ host, oauth, tokenURL, scope string }{
		{"smtp.office365.com:587", "", "", ""},
		{"smtp.office365.us.example:587", "", "", ""},
		{"notoffice365.us", "", "", ""},
		{"[SMTP.Office365.us]:587", "", government, high},
		{"outlook.office365.us:587", "", government, high},
		{"outlook-dod.office365.us:587", "", government, dod},
		{"webmail.apps.mil:587", "", government, dod},
		{"smtp.partner.outlook.cn:587", "", china, "https://partner.outlook.cn/.default"},
		{"smtp.office365.us", `, tokenUrl: "https://own.example/"`, "https://own.example/", high},
		{"smtp.office365.us", ", scope: own", government, "own"},
	} {
		login := "credentials: {user: u@example.com, oauth: {tenant: t.example, clientId: c, secretFile: /s" + c.oauth + "}}"
		conf := testnode.Configuration(t, fmt.Sprintf(objects, c.host, login,
			`routingGroup: office, addressSpaces: ["*"]`, "method: ETRN, domains: [example.com]"))
		self, _ := conf.Server("relay")
		s := &snapshot{common: common{config: conf}, self: self, outbound: outboundByConnector(conf, self.Name, conf.NamingVirtualServers()),
			table: routing.Build(routing.Topology{})}
		r := new(Route)
		r.current.Store(s)
		hops := map[string]mail.Hop{"virtual server": s.sampleHop(mail.GUID{})}
		for _, k := range conf.SMTPConnectors() {
			if k.Spec.GetCredentials() != nil {
				hops[k.Name] = s.sampleHop(k.GUID)
			}
			if fetching, ok := conf.Dequeuing(k.Spec); ok {
				hops["dequeue of "+k.Name] = r.Provider(k, fetching)
			}
		}
		if len(hops) != 6 {
			t.Fatalf("the hops are %v", hops)
		}
		for name, hop := range hops {
			if o := hop.Options.OAuth; o == nil || o.TokenURL != c.tokenURL || o.Scope != c.scope {
				t.Errorf("%s, %s: got %+v, want %q and %q", c.host, name, o, c.tokenURL, c.scope)
			}
		}
	}
}
