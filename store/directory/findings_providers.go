package directory

import (
	"fmt"
	"slices"

	"github.com/postroad/postroad/node/mail/provider"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// This file finds settings with which a provider will refuse mail.

// The words of the finding [CodePasswordEnding]. They are true before and after the date.
const (
	passwordEndingText = "The sign-in at Microsoft 365 uses a password. From the end of December 2026, passwords for SMTP are off by default there, " +
		"and Microsoft will later remove them. When it refuses the password with 535 5.7.139, all mail waits in the queue."
	passwordEndingCure = "Change to OAuth, as \"Microsoft 365 with OAuth\" in the manual's page microsoft-365.md shows. " +
		"To gain time, an administrator of an existing tenant can switch passwords on again, until Microsoft removes them."
)

// endingPasswords finds the connectors and virtual servers that sign in to a mailbox of Microsoft 365 with a password.
// High Volume Email is another service, which keeps its passwords longer.
func (c *Configuration) endingPasswords() (found []Finding) {
	add := func(object Key, field string, servers []string) {
		found = append(found, Finding{Code: CodePasswordEnding, Object: object, Field: field, Servers: servers, Text: passwordEndingText, Cure: passwordEndingCure})
	}
	for _, s := range c.SMTPConnectors() {
		mailbox := ProviderOf(s.Spec).PasswordsEnd || slices.ContainsFunc(s.Spec.GetSmartHosts(), endsPasswords)
		if mailbox && !s.Spec.GetDisabled() && byPassword(s.Spec.GetCredentials()) {
			add(Key{KindSMTPConnector, s.Name}, "credentials.passwordFile", s.Spec.GetLocalBridgeheads())
		}
	}
	for _, v := range c.VirtualServers() {
		if endsPasswords(v.Spec.GetSmartHost()) && byPassword(v.Spec.GetOutbound().GetCredentials()) {
			add(Key{KindVirtualServer, v.Name}, "outbound.credentials.passwordFile", []string{v.Spec.GetServer()})
		}
	}
	return found
}

func endsPasswords(smartHost string) bool { return provider.OfHost(smartHost).PasswordsEnd }

func byPassword(c *directoryv1.OutboundCredentials) bool { return c != nil && c.GetOauth() == nil }

// outsideRecipients finds the connectors that would hand mail for every domain to High Volume Email.
// A named domain is taken to be the tenant's, because only Microsoft has the list.
func (c *Configuration) outsideRecipients() (found []Finding) {
	for _, s := range c.SMTPConnectors() {
		if s.Spec.GetDisabled() || !ProviderOf(s.Spec).InsideOnly || !slices.ContainsFunc(s.Spec.GetAddressSpaces(), isEverywhere) {
			continue
		}
		found = append(found, Finding{Code: CodeOutsideRecipients, Object: Key{KindSMTPConnector, s.Name}, Field: "addressSpaces",
			Servers: s.Spec.GetLocalBridgeheads(),
			Text:    "The connector gets mail for every domain, but High Volume Email refuses recipients outside your tenant.",
			Cure: fmt.Sprintf("Name only your tenant's domains, as in `postroadctl patch SMTPConnector %s 'addressSpaces=[example.com]'`, "+
				"and add a second connector for all other mail.", s.Name)})
	}
	return found
}
