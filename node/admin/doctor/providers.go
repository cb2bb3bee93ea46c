package doctor

import (
	"fmt"

	"github.com/postroad/postroad/internal/syntax"
)

// Hold is an alarm that mail to a smart host is held because of our account or its quota.
type Hold struct {
	Connector  string // "": the smart host of a virtual server
	Text, Cure string
	// VirtualServers are the objects that name the smart host, if there is no Connector.
	VirtualServers []string
	// Reply is the smart host's last refusal; "": a limit of the connector holds the mail.
	Reply string
	// All says that no message of the account passes. Messages counts those that were refused.
	All      bool
	Messages int
	// HandedTo is the bridgehead that has taken over refused mail; "": none has.
	HandedTo string
	// Sender is set if a rewrite rule already exists for the refused mail.
	Sender *RefusedSender
}

// Holds judges the alarms of a node.
func Holds(node string, holds []Hold) (found []Finding) {
	for _, h := range holds {
		f := Finding{Code: ProviderHold, Result: Warn, Object: server(node), Text: instruction(h.Text),
			Cure: instruction(h.Cure) + " The mail then leaves by itself.", Paste: "postroadctl queue list"}
		if h.Connector != "" {
			f.Object = "SMTPConnector/" + h.Connector
			f.Paste = "postroadctl queue retry --connector " + shellWord(h.Connector)
		}
		switch {
		case h.Reply == "":
			f.Paste = "postroadctl queue list"
		case h.HandedTo != "" && h.Messages == 0:
			f.Text = fmt.Sprintf("The smart host refuses mail from %s, because %s. The mail was handed to %s. The last error was: %s",
				node, h.Text, h.HandedTo, sentence(h.Reply))
			f.Cure, f.Paste = instruction(h.Cure), "postroadctl queue list"
		case h.All:
			f.Result, f.Text = Fail, fmt.Sprintf("All mail is held, because %s. The last error was: %s", h.Text, sentence(h.Reply))
		default:
			f.Result = Fail
			f.Text = fmt.Sprintf("%s held, because %s. The last error was: %s",
				syntax.CountOf(int64(h.Messages), "message is", "messages are"), h.Text, sentence(h.Reply))
		}
		if h.Sender != nil {
			h.Sender.explain(&f, h.Connector)
		}
		if h.Reply != "" && h.Messages == 0 && h.HandedTo == "" { // The host has refused the connection, so a check can disprove it.
			f.DependsOn = append([]string{f.Object}, h.VirtualServers...)
		}
		found = append(found, f)
	}
	return found
}

// TenantHostCure is for a host of Microsoft 365 that DNS does not know. hosts are those of Microsoft
// in the MX records of the tenant's domain.
func TenantHostCure(domain string, hosts []string) string {
	if len(hosts) > 0 {
		return fmt.Sprintf("The MX record of %s names another host of Microsoft 365. Write `smartHosts: [%s]` into the connector.", domain, hosts[0])
	}
	return "Check tenantDomain, or copy your domain's MX host from the Microsoft 365 admin center (Settings, Domains) into smartHosts. " +
		"Newer domains have a host under mx.microsoft, which cannot be derived from the domain."
}

// RegionCure is for a host of Amazon SES that DNS does not know.
func RegionCure(region string) string {
	return "Check the region " + region + ", or copy the SMTP endpoint from the SES console into smartHosts. Not every region has one."
}
