// Package provider describes each mail provider that has a preset, in one row of one table (table.go). Validation, `init`,
// routing, delivery and `doctor` ask that table, and know no provider by name.
//
// A new provider needs its value in the enum ConnectorPreset, its row, its name in the schema of the chart, and its line in the
// manual's table. A test compares the four.
package provider

import (
	"slices"
	"strings"

	"github.com/postroad/postroad/node/mail"
)

// Provider is one row of the table. The zero value stands for any other smart host.
type Provider struct {
	// Name is that of the preset. Title is what people call the service.
	Name, Title string

	// Host is the smart host with its port. HostFrom says which field of the connector gives the part that is written as "*".
	Host     string
	HostFrom HostSource
	// ImplicitTLS says that the host also listens on port 465.
	ImplicitTLS bool
	// Graph says that the host takes mail by the HTTP API of Microsoft Graph, and not by SMTP.
	Graph bool
	// HostNames are the names by which the provider's hosts are recognised without the preset. One "*" stands for any text.
	HostNames []string

	// Limits are those that the provider publishes. Only a connector with the preset gets them.
	Limits Limits

	// SignIn has the ways in which the provider learns who sends.
	SignIn SignIn
	// Scope is the OAuth scope, if it is not the default of the token service.
	Scope string
	// Password is what `init` asks for, if that is not simply the user's password.
	Password string
	// Credentials is zero unless the provider issues several kinds that are easy to confuse.
	Credentials Credentials
	// PasswordsEnd says that the provider is ending the sign-in by password.
	PasswordsEnd bool
	// PasswordCure and TokenCure replace the usual advice for a refused sign-in. USER stands for the connector's user.
	PasswordCure, TokenCure string

	// OneSender says that the provider takes only the address of the account that has signed in. Otherwise it takes any sender in
	// the customer's domains.
	OneSender bool
	// AcceptsTags says that the provider takes news+tag@ as a sender wherever it takes news@. A mailbox only receives at such addresses.
	AcceptsTags bool
	// RefusesEmptySender says that the provider takes no mail from the empty sender, which bounces have.
	RefusesEmptySender bool
	// RelaysBySender says that the provider finds the customer by the envelope sender, unless the server has a client certificate.
	// Mail from the empty sender then reaches only the customer's own domains.
	RelaysBySender bool
	// VerifiesFrom says that the address in From must be in the customer's domains too.
	VerifiesFrom bool
	// InsideOnly says that the provider takes only recipients in the customer's own domains.
	InsideOnly bool

	// Unsigned is the reason why the mail gets no DKIM signature of ours. It is empty if the mail is signed.
	Unsigned string
	// RefusesRepeats says that the provider refuses a message in which fields such as Date or DKIM-Signature stand twice.
	RefusesRepeats bool

	// Remark is what `route explain` says about the provider, beside the sign-in and the signature. It may be empty.
	Remark string
}

// HostSource names the field of a connector from which its smart host is derived.
type HostSource uint8

const (
	FixedHost HostSource = iota
	FromTenantDomain
	FromRegion
)

// Limits are those of one account. Zero sets no limit.
type Limits struct {
	Connections, MessagesPerMinute   int32
	MessagesPerDay, RecipientsPerDay int32
	RecipientsPerMessage             int32
	MessageSize                      int64
}

// SignIn is a set of ways to sign in.
type SignIn uint8

const (
	ByAddress        SignIn = 1 << iota // The provider knows the server's public IP address.
	ByCertificate                       // The server presents a TLS client certificate.
	ByPassword                          // The server signs in with SMTP AUTH and a password.
	ByEntra                             // An application in Microsoft Entra gets OAuth tokens.
	ByServiceAccount                    // A service account of Google gets OAuth tokens.

	// ByCredentials has the ways for which a connector needs the field credentials.
	ByCredentials = ByPassword | ByEntra | ByServiceAccount
)

// Takes reports whether the provider takes any one of the ways.
func (p Provider) Takes(ways SignIn) bool { return p.SignIn&ways != 0 }

// NeedsCredentials reports whether the provider takes mail only after a sign-in.
func (p Provider) NeedsCredentials() bool { return p.Takes(ByCredentials) && !p.Takes(ByAddress) }

// RefusesCredentials reports whether the provider has no sign-in at all.
func (p Provider) RefusesCredentials() bool { return p.Name != "" && !p.Takes(ByCredentials) }

// AcceptsDomain reports whether the provider accepts any sender in the customer's domains. An unknown smart host that
// wants credentials may accept only one sender, so it counts as a mailbox.
func (p Provider) AcceptsDomain(withCredentials bool) bool {
	if p.Name == "" {
		return !withCredentials
	}
	return !p.OneSender
}

// NeedsIPv4 reports whether the provider can recognise a server without a client certificate only by its IPv4 address.
func (p Provider) NeedsIPv4() bool { return p.HostFrom == FromTenantDomain }

// Named returns the provider of a preset.
func Named(name string) Provider {
	if i := slices.IndexFunc(table, func(p Provider) bool { return p.Name == name }); i >= 0 {
		return table[i]
	}
	return Provider{}
}

// Names returns the names of the presets that meet a condition, which may be nil.
func Names(condition func(Provider) bool) (names []string) {
	for _, p := range table {
		if condition == nil || condition(p) {
			names = append(names, p.Name)
		}
	}
	return names
}

// OfHost returns the provider to which a host belongs. The name may have brackets and a port.
func OfHost(host string) Provider {
	host, _, _ = strings.Cut(strings.ToLower(host), ":")
	host = strings.Trim(host, "[].")
	// The longest pattern wins, because High Volume Email has hosts in the domains of two other services.
	var found Provider
	longest := 0
	for i := range table {
		for _, pattern := range table[i].HostNames {
			if len(pattern) > longest && matches(pattern, host) {
				found, longest = table[i], len(pattern)
			}
		}
	}
	return found
}

func matches(pattern, host string) bool {
	begin, end, open := strings.Cut(pattern, "*")
	return host == pattern || open && strings.HasPrefix(host, begin) && strings.HasSuffix(host, end)
}

// Of returns the provider that mail over a connector really meets: that of the first host that is recognised, or else that of
// the preset, which may be empty.
func Of(preset string, hosts ...string) Provider {
	for _, host := range hosts {
		if p := OfHost(host); p.Name != "" {
			return p
		}
	}
	return Named(preset)
}

// OfHop is [Of] for a hop.
func OfHop(h mail.Hop) Provider { return Of(h.Options.Preset, h.Hosts...) }

// IsTenantHost says whether a name is that of a host at which Microsoft 365 takes the mail of a domain.
func IsTenantHost(name string) bool { return OfHost(name).HostFrom == FromTenantDomain }

// SmartHost returns the provider's host for a connector with these fields. It is empty if the field that it is derived from is.
func (p Provider) SmartHost(tenantDomain, region string, implicitTLS bool) string {
	host := p.Host
	if p.HostFrom != FixedHost {
		part := strings.ToLower(region)
		if p.HostFrom == FromTenantDomain {
			part = tenantLabel(tenantDomain)
		}
		if part == "" {
			return ""
		}
		host = strings.Replace(host, "*", part, 1)
	}
	if implicitTLS && p.ImplicitTLS {
		name, _, _ := strings.Cut(host, ":")
		return name + ":465"
	}
	return host
}

// tenantLabel returns the first label of the host at which Microsoft 365 takes the mail of a domain.
func tenantLabel(domain string) string {
	label := mail.DomainKey(domain)
	// Only the tenant's first domain loses its ending. The hybrid domain contoso.mail.onmicrosoft.com keeps it.
	if tenant, ok := strings.CutSuffix(label, ".onmicrosoft.com"); ok && !strings.Contains(tenant, ".") {
		label = tenant
	}
	return strings.ReplaceAll(label, ".", "-")
}
