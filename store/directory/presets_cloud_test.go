package directory_test

import (
	"testing"

	"github.com/postroad/postroad/store/directory"
)

func TestGraphsHostDecidesTheTokenURLAndTheScope(t *testing.T) {
	const path = "/t.example/oauth2/v2.0/token"
	for _, c := range []struct{ host, oauth, tokenURL, scope string }{
		{"graph.microsoft.com:443", "", "", "https://graph.microsoft.com/.default"},
		{"[Graph.Microsoft.us]:443", "", "https://login.microsoftonline.us" + path, "https://graph.microsoft.us/.default"},
		{"dod-graph.microsoft.us", "", "https://login.microsoftonline.us" + path, "https://dod-graph.microsoft.us/.default"},
		{"microsoftgraph.chinacloudapi.cn", "", "https://login.chinacloudapi.cn" + path, "https://microsoftgraph.chinacloudapi.cn/.default"},
		{"graph.microsoft.us.example", "", "", "https://graph.microsoft.com/.default"},
		{"graph.microsoft.us", `, tokenUrl: "https://own.example/", scope: own`, "https://own.example/", "own"},
	} {
		fields := `preset: microsoft365-graph, smartHosts: ["` + c.host + `"], ` +
			`credentials: {user: u, oauth: {tenant: t.example, clientId: c, secretFile: /s` + c.oauth + `}}`
		o := directory.WithConnectorPreset(connectorWith(t, fields)[1].GetSmtpConnector()).GetCredentials().GetOauth()
		if o.GetTokenUrl() != c.tokenURL || o.GetScope() != c.scope {
			t.Errorf("%s: got %q and %q, want %q and %q", c.host, o.GetTokenUrl(), o.GetScope(), c.tokenURL, c.scope)
		}
	}
}
