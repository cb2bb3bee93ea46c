package directory

import (
	"slices"
	"strings"

	"golang.org/x/net/publicsuffix"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// HasLoginForAnyHost reports whether a connector has credentials, but delivers to the MX hosts of domains that anybody may own.
func HasLoginForAnyHost(s *directoryv1.SMTPConnector) bool {
	hasSmartHost := len(s.GetSmartHosts()) > 0 || s.GetPreset() != directoryv1.ConnectorPreset_CONNECTOR_PRESET_UNSPECIFIED
	return s.GetCredentials() != nil && !hasSmartHost && slices.ContainsFunc(s.GetAddressSpaces(), coversStrangers)
}

// coversStrangers reports whether an address space has domains of many owners, as *, *.com and *.co.uk have.
func coversStrangers(a *directoryv1.AddressSpace) bool {
	parent, wild := strings.CutPrefix(a.GetPattern(), "*.")
	if !wild || a.GetType() != "" && !strings.EqualFold(a.GetType(), TypeSMTP) {
		return isEverywhere(a)
	}
	parent = DomainKey(parent)
	suffix, _ := publicsuffix.PublicSuffix("any." + parent)
	return len(suffix) >= len(parent)
}

// loginsWithoutSmartHost finds the connectors whose mail is held to keep their password from strangers.
func (c *Configuration) loginsWithoutSmartHost() (found []Finding) {
	for _, e := range c.SMTPConnectors() {
		if e.Spec.GetDisabled() || !HasLoginForAnyHost(e.Spec) {
			continue
		}
		heads := e.Spec.GetLocalBridgeheads()
		holding := slices.DeleteFunc(slices.Clone(heads), func(server string) bool {
			v, named := c.SendsOver(e.GUID, server)
			return named && len(SmartHosts(v.Spec.GetSmartHost())) > 0
		})
		if len(heads) > 0 && len(holding) == 0 {
			continue
		}
		found = append(found, Finding{Code: CodeLoginWithoutHost, Object: Key{KindSMTPConnector, e.Name}, Field: "credentials", Servers: holding,
			Text: "The connector has credentials but no smart host. Its mail waits, because the MX host of any recipient would get the password.",
			Cure: "Give the connector smartHosts or a preset, or remove its credentials."})
	}
	return found
}
