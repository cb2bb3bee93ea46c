package directory

import (
	"cmp"
	"net/netip"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/postroad/postroad/node/mail"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

func (c *checker) outbound(v *directoryv1.VirtualServer) {
	o := v.GetOutbound()
	c.notNegative("outbound.maxConnections", int64(o.GetMaxConnections()))
	c.notNegative("outbound.maxConnectionsPerLink", int64(o.GetMaxConnectionsPerLink()))
	c.notNegative("outbound.maxConnectionsPerDomain", int64(o.GetMaxConnectionsPerDomain()))
	c.notNegative("outbound.maxMessagesPerConnection", int64(o.GetMaxMessagesPerConnection()))
	if p := o.GetPort(); p < 0 || p > 65535 {
		c.failf("outbound.port", "is %d, must be 1 to 65535; leave it out for 25", p)
	}
	for i, s := range o.GetDnsServers() {
		if _, err := netip.ParseAddr(s); err != nil {
			c.hostPort(item("outbound.dnsServers", i), s)
		}
	}
	c.proofs(o)
	c.period("outbound.idleTimeout", o.GetIdleTimeout())
	t := o.GetTimeouts()
	c.period("outbound.timeouts.connect", t.GetConnect())
	c.period("outbound.timeouts.greeting", t.GetGreeting())
	c.period("outbound.timeouts.mail", t.GetMail())
	c.period("outbound.timeouts.recipient", t.GetRecipient())
	c.period("outbound.timeouts.data", t.GetData())
	c.period("outbound.timeouts.block", t.GetBlock())
	c.period("outbound.timeouts.end", t.GetEnd())
	c.sites(o.GetSites())
	c.sources(o.GetSourceAddresses())
	c.domainName("outbound.masqueradeDomain", o.GetMasqueradeDomain())
	c.domainName("outbound.heloName", o.GetHeloName())
	if o.GetDirectFirst() && v.GetSmartHost() == "" {
		c.failf("outbound.directFirst", "needs a smartHost to come after; name one, or leave this out")
	}
	if o.GetImplicitTls() {
		c.implicitTLS("outbound.implicitTls", v.GetSmartHost() != "", o.GetTls())
	}
	if cr := o.GetCredentials(); cr != nil {
		c.credentials("outbound.credentials", cr, o.GetTls())
		if cr.GetOauth() != nil && o.GetDirectFirst() {
			c.failf("outbound.credentials.oauth",
				"cannot be used with directFirst, since a token needs stricter TLS than most MX hosts have; remove directFirst")
		}
		if v.GetSmartHost() == "" {
			c.failf("outbound.credentials", "are for the smartHost, and there is none; name one, or leave them out")
		}
	}
}

// implicitTLS checks what stands beside a field that asks for TLS from the start.
func (c *checker) implicitTLS(field string, smartHost bool, tls directoryv1.TLSPolicy) {
	if !smartHost {
		c.failf(field, "is for a smart host, and there is none; name one, or leave this out")
	}
	if tls == directoryv1.TLSPolicy_TLS_POLICY_NONE {
		c.failf(field, "contradicts tls none; remove one of them")
	}
}

// FollowsMTASTS reports whether mail by MX records must satisfy the MTA-STS policy of its domain. o may be nil.
func FollowsMTASTS(o *directoryv1.Outbound) bool { return o == nil || o.MtaSts == nil || *o.MtaSts }

// VerifiesForPassword reports whether the host of a hop must have a valid certificate only because it gets a password, and no tls
// setting says otherwise. Unlike `tls: verified`, that protects just the password. It changes no route, so [DemandsTLS] ignores it.
func (c *Configuration) VerifiesForPassword(server string, hop mail.Hop) bool {
	if hop.Options.PasswordFile == "" || hop.Options.TLS == mail.TLSVerified {
		return false
	}
	connector, _ := c.SMTPConnector(hop.ConnectorName)
	policy := connector.Spec.GetTls()
	if connector.Spec.GetCredentials() == nil { // The virtual server's policy was not chosen with a connector's password in mind.
		policy = cmp.Or(policy, c.SendsBy(server, hop).Spec.GetOutbound().GetTls())
	}
	return policy == directoryv1.TLSPolicy_TLS_POLICY_UNSPECIFIED
}

// NodesNeedTLS reports whether a hop may lead to one of our nodes over an SMTP connector, and no tls setting allows clear text.
func (c *Configuration) NodesNeedTLS(server string, hop mail.Hop) bool {
	if !hop.Options.Joins {
		return false
	}
	connector, _ := c.SMTPConnector(hop.ConnectorName)
	return cmp.Or(connector.Spec.GetTls(), c.SendsBy(server, hop).Spec.GetOutbound().GetTls()) == directoryv1.TLSPolicy_TLS_POLICY_UNSPECIFIED
}

// proofs refuses tls none only beside a written mtaSts. The default gives way to it.
func (c *checker) proofs(o *directoryv1.Outbound) {
	if (o.GetDane() || o.GetMtaSts()) && o.GetTls() == directoryv1.TLSPolicy_TLS_POLICY_NONE {
		c.failf("outbound.tls", "is none, but dane and mtaSts need TLS; remove tls none, or them")
	}
	for i, d := range o.GetExemptDomains() {
		if err := mail.CheckDomain(mail.DomainKey(d)); err != nil {
			c.failf(item("outbound.exemptDomains", i), "is %q: %v; write the domain of the recipients, like example.net", d, err)
		}
	}
}

func (c *checker) domainName(field, name string) {
	if err := mail.CheckDomain(name); name != "" && err != nil {
		c.failf(field, "is %q: %v; write a domain name", name, err)
	}
}

func (c *checker) sources(list []string) {
	var have [2]string
	for i, s := range list {
		at := item("outbound.sourceAddresses", i)
		ip, err := netip.ParseAddr(s)
		if err != nil || ip.IsUnspecified() || ip.IsMulticast() {
			c.failf(at, "is %q, must be an IP address of this host; write it like 192.0.2.1", s)
			continue
		}
		family := 0
		if ip.Is6() {
			family = 1
		}
		if have[family] != "" {
			c.failf(at, "is %s, and %s is of the same family; keep one of them", s, have[family])
		}
		have[family] = s
	}
}

// triggers checks who may ask for a connector's mail.
func (c *checker) triggers(s *directoryv1.SMTPConnector) {
	if !s.GetRemoteTriggered() && len(s.GetTriggerAccounts())+len(s.GetEtrnNetworks()) > 0 {
		c.failf("remoteTriggered", "is not set, so that nobody need ask for the mail; set it, or leave out triggerAccounts and etrnNetworks")
	}
	for i, a := range s.GetTriggerAccounts() {
		c.references(item("triggerAccounts", i), KindAccount, a, c.exists(KindAccount, a))
	}
	c.networks("etrnNetworks", s.GetEtrnNetworks())
}

// sending warns of outbound settings that have no effect: a server sends as one of its
// virtual servers ([Configuration.SendsAs]), unless a connector names another one.
func (c *checker) sending() {
	named := c.namedSenders()
	of := map[Key][]*Object{}
	for _, o := range c.listeners {
		place := placeOf(o.GetVirtualServer())
		of[place] = append(of[place], o)
	}
	for _, list := range of {
		slices.SortFunc(list, func(a, b *Object) int { return cmp.Compare(a.GetMetadata().GetName(), b.GetMetadata().GetName()) })
		used := slices.MinFunc(list, func(a, b *Object) int {
			return bySending(a.GetVirtualServer(), b.GetVirtualServer(), a.GetMetadata().GetAdded(), b.GetMetadata().GetAdded())
		})
		for _, o := range list {
			c.at = KeyOf(o)
			if o != used && o.GetVirtualServer().GetDefaultSender() {
				c.failf("defaultSender", "VirtualServer/%s of the same server has it too; a server sends as one: remove one of them",
					used.GetMetadata().GetName())
			}
			if usesSmartHost, ok := named[c.at.Name]; !ok {
				c.sendsAs(o.GetVirtualServer(), used)
			} else if o != used && o.GetVirtualServer().GetSmartHost() != "" && !usesSmartHost {
				c.warnf("smartHost",
					"is not used: the connectors that name this virtual server have smart hosts, or lead to other groups or gateways; leave it out")
			}
		}
	}
}

// namedSenders has the virtual servers that connectors name. The value says whether one of these
// connectors uses the smart host of the virtual server.
func (c *checker) namedSenders() map[string]bool {
	named := map[string]bool{}
	for _, o := range slices.Concat(c.byKind[KindRoutingGroupConnector], c.byKind[KindSMTPConnector], c.byKind[KindForeignConnector]) {
		smtp := WithConnectorPreset(o.GetSmtpConnector())
		usesSmartHost := len(smtp.GetSmartHosts()) == 0 && len(smtp.GetAddressSpaces()) > 0
		for _, b := range connectorOf(o).GetBridgeheadVirtualServers() {
			named[b.GetVirtualServer()] = named[b.GetVirtualServer()] || usesSmartHost
		}
	}
	return named
}

func (c *checker) sendsAs(v *directoryv1.VirtualServer, sender *Object) {
	used := sender.GetVirtualServer()
	server := cmp.Or(v.GetServer(), "SERVER")
	for _, f := range []struct {
		field  string
		unused bool
	}{
		{"outbound", v.GetOutbound() != nil && !proto.Equal(v.GetOutbound(), used.GetOutbound())},
		{"retry", v.GetRetry() != nil && !proto.Equal(v.GetRetry(), used.GetRetry())},
		{"smartHost", v.GetSmartHost() != "" && v.GetSmartHost() != used.GetSmartHost()},
	} {
		if f.unused {
			c.warnf(f.field, "is not used: %s sends as VirtualServer/%s, and no connector names this one; "+
				"set it there, write defaultSender: true here, or %s/%s into localBridgeheads of a connector",
				server, sender.GetMetadata().GetName(), server, c.at.Name)
		}
	}
}
