package directory

import (
	"slices"
	"strings"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// SignerKinds are the kinds of objects that decide which servers get the private DKIM keys.
func SignerKinds() []string {
	return []string{KindOrganization, KindServer, KindVirtualServer, KindSMTPConnector, KindMailRule}
}

// GetsDKIMKeys says whether a server gets the private DKIM keys. In a strict organisation it must
// be able to hand mail to an outside host, which is when mail is signed. Disabled and drained
// connectors count, so that the keys are there when a failover needs them.
func (c *Configuration) GetsDKIMKeys(server string) bool {
	if !c.Strict() {
		return true
	}
	s, ok := c.Server(server)
	return ok && (c.NamedToSign(s) || c.sendsDirectly(s))
}

// NamedToSign says whether an administrator has given a server a way to outside hosts, or the keys.
func (c *Configuration) NamedToSign(s Server) bool {
	among := func(servers []string) bool { return len(servers) == 0 || slices.Contains(servers, s.Name) }
	return s.Spec.GetKeepDkimKeys() ||
		slices.ContainsFunc(c.SMTPConnectors(), func(e SMTPConnector) bool {
			return e.Spec.GetRoutingGroup() == s.Spec.GetRoutingGroup() && among(e.Spec.GetLocalBridgeheads())
		}) ||
		slices.ContainsFunc(c.VirtualServersOf(s.Name), func(v VirtualServer) bool { return v.Spec.GetUnresolvedHost() != "" }) ||
		slices.ContainsFunc(c.MailRules(), func(r MailRule) bool {
			return r.Spec.GetAction() == directoryv1.MailRuleAction_MAIL_RULE_ACTION_REDIRECT &&
				!strings.HasPrefix(r.Spec.GetTo(), ConnectorPrefix) && !RedirectsToAddress(r.Spec) && among(r.Spec.GetServers())
		})
}

// sendsDirectly says whether a server sends mail that no connector matches. It agrees with package
// routing, for which a connector for all addresses closes that way even while it is down.
func (c *Configuration) sendsDirectly(s Server) bool {
	v, _ := c.SendsAs(s.Name)
	return SendsWithoutConnector(v.Spec) && !slices.ContainsFunc(c.SMTPConnectors(), func(e SMTPConnector) bool {
		inScope := e.Spec.GetScope() != directoryv1.Scope_SCOPE_ROUTING_GROUP || e.Spec.GetRoutingGroup() == s.Spec.GetRoutingGroup()
		return inScope && len(e.Spec.GetSenders()) == 0 && slices.ContainsFunc(e.Spec.GetAddressSpaces(), func(a *directoryv1.AddressSpace) bool {
			return a.GetPattern() == "*" && (a.GetType() == "" || strings.EqualFold(a.GetType(), TypeSMTP))
		})
	})
}

// Withheld says whether a DKIM key lacks its private part because etcd has kept it from this node.
// k may be nil.
func Withheld(k *directoryv1.DKIMKey) bool {
	return k != nil && k.GetPrivateKey() == "" && !Destroyed(k)
}
