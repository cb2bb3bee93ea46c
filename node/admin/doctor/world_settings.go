package doctor

import (
	"fmt"
	"net/netip"
	"slices"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// Listener is a virtual server of this node that is not stopped.
type Listener struct {
	directory.VirtualServer
	// Addresses are those that it listens on, without loopback, and Port25 those with that port.
	Addresses, Port25 []netip.Addr
	// Strangers says that most clients on the Internet may send to it, and OpenRelay that they may relay.
	Strangers, OpenRelay bool
	// Users says that somebody has a password with which to sign in.
	Users bool
	// Gateways are empty outside a container.
	Gateways []Gateway
}

// Object is the virtual server's kind and name.
func (l Listener) Object() string { return directory.KindVirtualServer + "/" + l.Name }

func (l Listener) exposed() bool { return Face{Local: l.Addresses}.Exposed() }

// SettingChecks are the checks that [JudgeSettings] judges.
func SettingChecks() []string {
	return []string{OpenRelay, WideNetworks, OldDevices, CleartextPasswords, InternalCert, Backscatter, UnsignedOrders, NoSecondCopy}
}

// JudgeSettings finds the settings that are unsafe where this node runs.
func JudgeSettings(conf *directory.Configuration, self directory.Server, listeners []Listener) (found []Finding) {
	for _, l := range listeners {
		found = slices.Concat(found, l.judgeRelay(conf), l.judgeGateways(conf), l.judgeExposure(), l.judgeOldDevices(listeners))
	}
	org := directory.KindOrganization + "/" + conf.Organization().Name
	exposed := slices.ContainsFunc(listeners, func(l Listener) bool { return l.Strangers && l.exposed() })
	if len(conf.Servers()) > 1 && !directory.SignsActions(conf.Organization().Spec) && (exposed || self.Spec.GetHashedRecipients()) {
		found = append(found, Finding{Code: UnsignedOrders, Result: Warn, Object: org,
			Text: "An intruder on a node that faces the Internet could stop, redirect or delete the mail on all other nodes.",
			Cure: "Read \"How do I make an organisation strict?\" in docs/security.md. " + addToSpec(org) +
				" Such actions and every change then need an administrator's context.", Paste: "security: strict"})
	}
	if undecidedOnCopies(conf, self) && !Loopback(directory.SMTPAddress(self.Spec)) && conf.NoKeeper(self) == "" {
		// In the Organization, the mode would also apply to servers that have no keeper, and become their fault.
		where := org
		if slices.ContainsFunc(conf.Servers(), func(s directory.Server) bool { return conf.NoKeeper(s) != "" }) {
			where = directory.KindRoutingGroup + "/" + self.Spec.GetRoutingGroup()
		}
		found = append(found, Finding{Code: NoSecondCopy, Result: Warn, Object: where,
			Text: "Queued mail exists on one server only and is lost with it, although another server could keep a second copy.",
			Cure: addToSpec(where) + " If you want no second copies, set the mode to off.", Paste: "secondCopy: {mode: prefer}"})
	}
	return found
}

func undecidedOnCopies(conf *directory.Configuration, self directory.Server) bool {
	group, _ := conf.Group(self.Spec.GetRoutingGroup())
	sets := []*directoryv1.SecondCopy{conf.Organization().Spec.GetSecondCopy(), group.Spec.GetSecondCopy()}
	for _, v := range conf.VirtualServersOf(self.Name) {
		sets = append(sets, v.Spec.GetSecondCopy())
	}
	return !slices.ContainsFunc(sets, func(s *directoryv1.SecondCopy) bool {
		return s.GetMode() != directoryv1.SecondCopyMode_SECOND_COPY_MODE_UNSPECIFIED
	})
}

func (l Listener) judgeRelay(conf *directory.Configuration) (found []Finding) {
	if l.OpenRelay {
		f := Finding{Code: OpenRelay, Result: failIf(l.exposed()), Object: l.Object(),
			Text:  "Any client that reaches this virtual server may send mail to any domain. Spammers find an open relay within hours.",
			Cure:  "Run " + editCommand(l.Object()) + ", and replace the relay block with one that lists only your own networks.",
			Paste: "relay: {networks: [127.0.0.1]}"}
		for _, c := range conf.SMTPConnectors() {
			if c.Spec.GetAllowRelay() && !c.Spec.GetDisabled() && slices.ContainsFunc(c.Spec.GetAddressSpaces(), isWideSpace) {
				f.Object, f.Text = directory.KindSMTPConnector+"/"+c.Name,
					"The connector lets any client send mail to almost any domain. Spammers find an open relay within hours."
				f.Cure, f.Paste = "Remove allowRelay and forceOpenRelay, or narrow addressSpaces to the domains that you relay for.", ""
			}
		}
		found = append(found, f)
	}
	const claim = "claim any address, including one that may relay"
	relayField := "relay.networks"
	if len(l.Spec.GetClients()) > 0 && slices.Equal(l.Spec.GetRelay().GetNetworks(), directory.ClientNetworks(l.Spec)) {
		relayField = "clients" // the preset relay has copied them
	}
	for _, trusted := range []struct {
		field, right string
		networks     []string
	}{
		{relayField, "relay", l.Spec.GetRelay().GetNetworks()},
		{"protocol.proxyNetworks", claim, l.Spec.GetProtocol().GetProxyNetworks()},
		{"protocol.xclientNetworks", claim, l.Spec.GetProtocol().GetXclientNetworks()},
	} {
		wide := slices.DeleteFunc(slices.Clone(trusted.networks), func(n string) bool { return !isWideNetwork(n) })
		if len(wide) > 0 && len(l.Addresses) > 0 && (trusted.right == claim || !l.Spec.GetRelay().GetAllExcept()) {
			found = append(found, Finding{Code: WideNetworks, Result: Warn, Object: l.Object(),
				Text: fmt.Sprintf("Every host in %s may %s, and that range includes public addresses of others.", firstFew(wide), trusted.right),
				Cure: "Narrow " + trusted.field + " to your own hosts."})
		}
	}
	return found
}

func isWideSpace(s *directoryv1.AddressSpace) bool {
	return s.GetPattern() == "*" || s.GetPattern() == "*.com"
}

// isWideNetwork also catches a slip such as 172.16.0.0/8, which reaches beyond the private range.
func isWideNetwork(text string) bool {
	p, err := netip.ParsePrefix(text)
	if err != nil || p.Bits() >= 32 || p.Addr().Is4() && p.Bits() >= 16 {
		return false
	}
	return !slices.ContainsFunc([]string{"10.0.0.0/8", "127.0.0.0/8", "172.16.0.0/12", "100.64.0.0/10", "fc00::/7", "fe80::/10"}, func(s string) bool {
		inside := netip.MustParsePrefix(s)
		return inside.Bits() <= p.Bits() && inside.Contains(p.Addr())
	})
}

func (l Listener) judgeExposure() (found []Finding) {
	if len(l.Addresses) == 0 {
		return nil
	}
	warn := func(code, text, cure, paste string) {
		found = append(found, Finding{Code: code, Result: Warn, Object: l.Object(), Text: text, Cure: cure, Paste: paste})
	}
	auth, tls, preset := l.Spec.GetAuthentication(), l.Spec.GetTls(), l.Spec.GetPreset()
	if auth.GetBasicInClear() && !auth.GetNoBasic() && !tls.GetRequired() && !tls.GetImplicit() {
		warn(CleartextPasswords, "Clients may sign in without TLS, so anyone on the network can read their passwords.",
			"Remove authentication.basicInClear. Give devices that cannot use TLS a virtual server with the preset relay.", "")
	}
	if tls.GetCertificateFile() == "" && len(tls.GetCertificates()) == 0 && tls.GetAcme() == nil {
		const files = "tls: {certificateFile: /etc/postroad/mx.crt, keyFile: /etc/postroad/mx.key}"
		cure := "Get a certificate from a public authority with tls.acme, or install one. " + addToSpec(l.Object())
		if l.Users && (preset == directoryv1.Preset_PRESET_SUBMISSION || preset == directoryv1.Preset_PRESET_SUBMISSIONS) {
			warn(InternalCert, "Mail programs are shown the node's internal certificate, which they do not trust.", cure, files)
		} else if l.Strangers && (Face{Local: l.Port25}).Exposed() {
			warn(InternalCert, "Internet hosts are shown the node's internal certificate. Senders that verify certificates do not deliver here.", cure, files)
		}
	}
	if l.Spec.GetRecipientFilter().GetAcceptUnknown() && l.Strangers && l.exposed() {
		warn(Backscatter, "Spam to unknown recipients is accepted and then bounces to its forged senders, which puts this host on block lists.",
			"Remove recipientFilter.acceptUnknown.", "")
	}
	return found
}

// JudgeSourcePasswords is given the LDAP sources to which a node sends passwords, and finds those
// that get them unencrypted.
func JudgeSourcePasswords(sources []directory.Entry[*directoryv1.DirectorySource]) (found []Finding) {
	for _, s := range sources {
		inClear := slices.ContainsFunc(s.Spec.GetUrls(), func(text string) bool {
			address, ldaps, err := directory.SourceAddress(text)
			return err == nil && !ldaps && !Loopback(address)
		})
		if inClear && s.Spec.GetPlaintext() {
			found = append(found, Finding{Code: CleartextPasswords, Result: Warn, Object: directory.KindDirectorySource + "/" + s.Name,
				Text: "The password for the LDAP directory crosses the network unencrypted.",
				Cure: "Give the LDAP server a certificate, and remove plaintext."})
		}
	}
	return found
}
