package replay

import "github.com/postroad/postroad/migration/maillog"

// windows names the clients that stop working unless Windows authentication is set up for them.
func (p *page) windows(clients []maillog.WindowsClient, all bool) {
	if len(clients) == 0 {
		return
	}
	p.linef("\nWINDOWS AUTHENTICATION")
	p.linef("  These clients need authentication.windows of their virtual server, and an Account with principals or authentication.ldap.")
	for i, c := range clients {
		if i == shownDevices && !all {
			p.linef("  -o wide lists all %d.", len(clients))
			break
		}
		p.linef("  %s as %s, with %s", c.Client.String(), c.Account, c.Mechanism)
	}
	if len(clients) == maillog.MaxWindowsClients {
		p.linef("  The list ends at %d clients.", len(clients))
	}
}
