package directory

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// This file finds the unsafe settings of virtual servers, and of the devices and LDAP sources that they trust.

// judgeVirtualServer returns the findings of a virtual server that is not stopped.
func (c *Configuration) judgeVirtualServer(v VirtualServer) []Finding {
	server := v.Spec.GetServer()
	siblings := slices.DeleteFunc(slices.Clone(c.VirtualServersOf(server)), func(other VirtualServer) bool { return !runs(other) })
	found := slices.Concat(keysSharedWithOldTLS(v, siblings), rateLimitGap(v, siblings))
	if slices.ContainsFunc(Bindings(v.Spec), func(binding string) bool { return !IsLoopback(binding) }) {
		found = slices.Concat(found, wideTrust(v.Spec), c.perimeterRelay(v, siblings), cleartextSignIn(v.Spec), c.internalCertificate(v))
	}
	for i := range found {
		found[i].Object = Key{KindVirtualServer, v.Name}
		found[i].Servers = []string{server}
	}
	return found
}

// IsLoopback reports whether a "host:port" or a socket's path cannot be reached from another machine.
func IsLoopback(address string) bool {
	if at, err := netip.ParseAddrPort(address); err == nil {
		return at.Addr().IsLoopback()
	}
	return strings.HasPrefix(address, "localhost:") || strings.HasPrefix(address, "/") || strings.HasPrefix(address, "unix:")
}

// wideTrust finds the lists of trusted clients that include the addresses of strangers.
func wideTrust(v *directoryv1.VirtualServer) (found []Finding) {
	judge := func(field, right string, networks []string) {
		if text := wideNetworks(networks, right); text != "" {
			found = append(found, Finding{Code: CodeWideNetworks, Field: field, Text: text, Cure: "Narrow " + field + " to your own hosts."})
		}
	}
	relay := v.GetRelay()
	switch {
	case relay.GetAllExcept(): // the networks are those that may not relay
	case len(v.GetClients()) > 0 && slices.Equal(relay.GetNetworks(), ClientNetworks(v)): // the preset relay has copied them
		judge("clients", "relay", relay.GetNetworks())
	default:
		judge("relay.networks", "relay", relay.GetNetworks())
	}
	const claim = "claim any address, including one that may relay"
	judge("protocol.proxyNetworks", claim, v.GetProtocol().GetProxyNetworks())
	judge("protocol.xclientNetworks", claim, v.GetProtocol().GetXclientNetworks())
	return found
}

// wideNetworks says which of the networks give a right to strangers. It returns "" if none does.
func wideNetworks(networks []string, right string) string {
	wide := slices.DeleteFunc(slices.Clone(networks), func(n string) bool { return !isWideNetwork(n) })
	if len(wide) == 0 {
		return ""
	}
	return fmt.Sprintf("Every host in %s may %s, and that range includes public addresses of others.", firstFew(wide), right)
}

// isWideNetwork also catches a slip such as 172.16.0.0/8, which reaches beyond the private range.
func isWideNetwork(text string) bool {
	p, err := netip.ParsePrefix(text)
	narrow := p.Bits() >= 32 || p.Addr().Is4() && p.Bits() >= 16
	if err != nil || narrow {
		return false
	}
	return !slices.ContainsFunc([]string{"10.0.0.0/8", "127.0.0.0/8", "172.16.0.0/12", "100.64.0.0/10", "fc00::/7", "fe80::/10"}, func(s string) bool {
		inside := netip.MustParsePrefix(s)
		return inside.Bits() <= p.Bits() && inside.Contains(p.Addr())
	})
}

func cleartextSignIn(v *directoryv1.VirtualServer) []Finding {
	auth := v.GetAuthentication()
	alwaysTLS := v.GetTls().GetRequired() || v.GetTls().GetImplicit()
	if !auth.GetBasicInClear() || auth.GetNoBasic() || alwaysTLS {
		return nil
	}
	return []Finding{{Code: CodeCleartextPasswords, Field: "authentication.basicInClear",
		Text:  "Clients may sign in without TLS, so anyone on the network can read their passwords.",
		Cure:  "Remove authentication.basicInClear. Give devices that cannot use TLS a virtual server with the preset relay.",
		Patch: []string{"authentication.basicInClear="}}}
}

// internalCertificate finds a submission port at which somebody can sign in, and that has no certificate of its own.
func (c *Configuration) internalCertificate(v VirtualServer) []Finding {
	auth := v.Spec.GetAuthentication()
	preset := v.Spec.GetPreset()
	hasUsers := len(c.Accounts()) > 0 || auth.GetDovecotSocket() != "" || auth.GetLdap() != nil
	forUsers := preset == directoryv1.Preset_PRESET_SUBMISSION || preset == directoryv1.Preset_PRESET_SUBMISSIONS
	if !hasUsers || !forUsers {
		return nil
	}
	return InternalCertificate(v, "Mail programs are shown the node's internal certificate, which they do not trust.")
}

// InternalCertificate returns a finding if a virtual server has no certificate of its own. The text says who is harmed by that.
func InternalCertificate(v VirtualServer, text string) []Finding {
	tls := v.Spec.GetTls()
	if tls.GetCertificateFile() != "" || len(tls.GetCertificates()) > 0 || tls.GetAcme() != nil {
		return nil
	}
	// There is no command to paste, because naming files that do not exist closes the virtual server at the next restart.
	return []Finding{{Code: CodeInternalCert, Object: Key{KindVirtualServer, v.Name}, Field: "tls", Text: text,
		Cure: "Get a certificate from a public authority with tls.acme. Or copy a certificate and its key to each server, " +
			"and then name them in tls.certificateFile and tls.keyFile."}}
}

// keysSharedWithOldTLS finds the keys that serve both old TLS and a virtual server without it.
func keysSharedWithOldTLS(v VirtualServer, siblings []VirtualServer) (found []Finding) {
	if !v.Spec.GetOldDevices().GetTls() {
		return nil
	}
	own := keyFiles(v.Spec)
	for _, other := range siblings {
		shared := slices.IndexFunc(own, func(file string) bool { return slices.Contains(keyFiles(other.Spec), file) })
		if shared >= 0 && !other.Spec.GetOldDevices().GetTls() {
			found = append(found, Finding{Code: CodeOldDevices, Field: "oldDevices.tls",
				Text: fmt.Sprintf("VirtualServer/%s also uses the key %s. A weakness of old TLS could therefore harm its clients too.", other.Name, own[shared]),
				Cure: "Give this virtual server a certificate with another key, or none: the node then makes one."})
		}
	}
	return found
}

func keyFiles(v *directoryv1.VirtualServer) (files []string) {
	if file := v.GetTls().GetKeyFile(); file != "" {
		files = append(files, file)
	}
	for _, certificate := range v.GetTls().GetCertificates() {
		files = append(files, certificate.GetKeyFile())
	}
	return files
}

// LimitsAccounts reports whether a virtual server enforces a rate limit for accounts.
func LimitsAccounts(v VirtualServer) bool {
	return slices.ContainsFunc(v.Spec.GetRateLimits(), func(l *directoryv1.RateLimit) bool {
		return l.GetPer() == directoryv1.RateLimitKey_RATE_LIMIT_KEY_ACCOUNT && !l.GetDryRun()
	})
}

// rateLimitGap finds a virtual server at which an account can avoid the rate limit of another one on the same server.
func rateLimitGap(v VirtualServer, siblings []VirtualServer) []Finding {
	limited := slices.IndexFunc(siblings, LimitsAccounts)
	if limited < 0 || LimitsAccounts(v) || !OffersSignIn(v.Spec) {
		return nil
	}
	return []Finding{{Code: CodeRateLimitGap, Field: "rateLimits",
		Text: fmt.Sprintf("Users can sign in here and send without the rate limit that VirtualServer/%s has for accounts.", siblings[limited].Name),
		Cure: "Give VirtualServer/" + v.Name + " the same rateLimits, or set authentication.noBasic if nobody needs to sign in there."}}
}

// cleartextSources finds the LDAP sources that get a password unencrypted.
func (c *Configuration) cleartextSources() (found []Finding) {
	for _, s := range c.DirectorySources() {
		remoteWithoutTLS := slices.ContainsFunc(s.Spec.GetUrls(), func(text string) bool {
			address, ldaps, err := SourceAddress(text)
			return err == nil && !ldaps && !IsLoopback(address)
		})
		if !s.Spec.GetPlaintext() || !remoteWithoutTLS {
			continue
		}
		f := Finding{Code: CodeCleartextPasswords, Object: Key{KindDirectorySource, s.Name}, Field: "plaintext",
			Cure: "Give the LDAP server a certificate, and remove plaintext."}
		switch {
		case c.checksPasswordsAt(s.Name):
			f.Text = "The passwords of users cross the network unencrypted on their way to the LDAP directory."
		case s.Spec.GetCredentials() != nil:
			f.Text = "The password for the LDAP directory crosses the network unencrypted."
		default:
			continue
		}
		found = append(found, f)
	}
	return found
}

// checksPasswordsAt reports whether a virtual server sends the passwords of users to an LDAP source.
func (c *Configuration) checksPasswordsAt(source string) bool {
	return slices.ContainsFunc(c.VirtualServers(), func(v VirtualServer) bool {
		return runs(v) && v.Spec.GetAuthentication().GetLdap().GetSource() == source
	})
}

func (c *Configuration) wideDevices() (found []Finding) {
	for _, d := range c.Devices() {
		var networks []string
		for _, r := range DeviceRanges(d.Spec) {
			for _, p := range r.Networks() {
				networks = append(networks, p.String())
			}
		}
		if text := wideNetworks(networks, "relay"); text != "" {
			found = append(found, Finding{Code: CodeDevices, Object: Key{KindDevice, d.Name}, Field: "addresses", Text: text,
				Cure: "Narrow the addresses of the device to your own hosts."})
		}
	}
	return found
}

func (c *Configuration) devicesWithoutEntrance() (found []Finding) {
	entrances := NewEntrances(c.VirtualServers())
	for _, d := range c.Devices() {
		if len(entrances.Serving(d.Spec)) == 0 {
			found = append(found, Finding{Code: CodeDevices, Object: Key{KindDevice, d.Name},
				Text: "The device can relay at no virtual server.",
				Cure: "Name a virtual server in virtualServers of the device, " +
					"and check that neither its connectionControl nor the clients of another one keep the device out."})
		}
	}
	return found
}
