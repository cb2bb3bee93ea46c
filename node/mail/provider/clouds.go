package provider

import (
	"net/url"
	"strings"
)

// Cloud is one of Microsoft's clouds. A token of one cloud is not valid in another.
type Cloud struct {
	// Graph is the host of Microsoft Graph, and login is that of the token service.
	Graph, login string
}

// Worldwide returns the cloud of most tenants, which includes plain GCC.
func Worldwide() Cloud { return Cloud{"graph.microsoft.com", "login.microsoftonline.com"} }

// CloudOf returns the cloud to which a host of Graph belongs. The name may have brackets and a port.
func CloudOf(host string) (c Cloud, known bool) {
	switch name := bareName(host); name {
	case Worldwide().Graph:
		return Worldwide(), true
	case "graph.microsoft.us", "dod-graph.microsoft.us":
		return Cloud{name, "login.microsoftonline.us"}, true
	case "microsoftgraph.chinacloudapi.cn":
		return Cloud{name, "login.chinacloudapi.cn"}, true
	}
	return Cloud{}, false
}

// TokenURL returns the URL at which a tenant's applications request tokens.
func (c Cloud) TokenURL(tenant string) string {
	return "https://" + c.login + "/" + url.PathEscape(tenant) + "/oauth2/v2.0/token"
}

// GraphScope returns the OAuth scope for Graph.
func (c Cloud) GraphScope() string { return "https://" + c.Graph + "/.default" }

// bareName returns a smart host in lower case, without its brackets and port.
func bareName(host string) string {
	host, _, _ = strings.Cut(strings.ToLower(host), ":")
	return strings.Trim(host, "[].")
}
