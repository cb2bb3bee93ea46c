package setup

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/provider"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/document"
)

// Providers returns the names of the connector presets.
func Providers() []string { return provider.Names(nil) }

// providersThat lists the presets that meet a condition, for a message.
func providersThat(condition func(provider.Provider) bool) string {
	return strings.Join(provider.Names(condition), " or ")
}

// provider is the row of the chosen provider. It is empty if there is none.
func (a Answers) provider() provider.Provider { return provider.Named(a.Provider) }

func usesEntra(p provider.Provider) bool { return p.Takes(provider.ByEntra) }

func takesOnlyEntra(p provider.Provider) bool { return p.SignIn == provider.ByEntra }

// needsTenant says whether the provider or the other answers rule a password out.
func (a *Answers) needsTenant() bool {
	hasClientID := a.ProviderClientID != "" && a.ProviderClientID != none
	return takesOnlyEntra(a.provider()) || usesEntra(a.provider()) && hasClientID
}

func isGraphHost(host string) bool {
	_, known := provider.CloudOf(host)
	return known
}

func hasRegions(p provider.Provider) bool { return p.HostFrom == provider.FromRegion }

// providerQuestions are the answers that describe the connector internet and the rule one-sender.
func (a *Answers) providerQuestions() []question {
	relay := func() bool { return a.Type == TypeRelay }
	regional := func() bool { return hasRegions(a.provider()) }
	namesUser := func() bool { return a.provider().NeedsCredentials() && !a.provider().OneSender }
	credentials := func() string { return a.provider().Credentials.String() }
	all := []question{
		{flag: "provider", value: &a.Provider, check: a.checkProvider, asked: func() bool { return relay() && a.SmartHost == "" },
			text: "Your mail provider: Microsoft 365, Google, Amazon SES, or the name of a preset.\nFor another mail server, answer none"},
		{flag: "smart-host", value: &a.SmartHost, text: "The smart host for outbound mail, as HOST or HOST:PORT", check: a.checkSmartHost,
			asked: func() bool { return a.Provider == "" || a.lacksTenantHost() }, needed: a.lacksTenantHost,
			lacking: "the MX host that the Microsoft 365 admin center shows, because it cannot be derived from this domain"},
		{flag: "sender", value: &a.Sender, text: "The address from which all mail of your devices is sent", check: checkMailAddress,
			asked: func() bool { return relay() && !a.AwaitsProvider() }, needed: func() bool { return a.provider().OneSender && a.ProviderUser == "" },
			lacking: "the mailbox as which the relay authenticates and sends"},
		{flag: "provider-region", value: &a.ProviderRegion, text: "The AWS region of your SES account, such as eu-west-1", check: a.checkRegion,
			asked: regional, needed: func() bool { return regional() && a.SmartHost == "" }, lacking: "the region of your SES account, such as eu-west-1"},
		{flag: "provider-user", value: &a.ProviderUser, text: "The user name for SMTP AUTH", source: credentials, check: checkUser,
			asked: func() bool { return namesUser() || relay() && a.Provider == "" && a.SmartHost != "" }, needed: namesUser,
			lacking: "the user name of your " + cmp.Or(credentials(), "SMTP credentials")},
		{flag: "provider-tenant", value: &a.ProviderTenant, check: a.checkTenant,
			text:  "Your tenant for OAuth, such as example.onmicrosoft.com",
			asked: func() bool { return usesEntra(a.provider()) }, needed: a.needsTenant,
			lacking: "OAuth needs both the tenant and the client ID, and " + providersThat(takesOnlyEntra) + " takes no password; " +
				"register an application in Microsoft Entra"},
		{flag: "provider-client-id", value: &a.ProviderClientID, text: "The application (client) ID", check: a.checkClientID,
			asked: func() bool { return a.ProviderTenant != "" }, needed: func() bool { return a.ProviderTenant != "" },
			lacking: "OAuth needs both the tenant and the client ID"},
	}
	for i := range all {
		all[i].optional = true
	}
	return all
}

func (a *Answers) checkProvider(s string) (string, error) {
	s = strings.ToLower(s)
	switch similar := document.Similar(Providers(), s); {
	case slices.Contains(Providers(), s) && a.Type == TypeInternet:
		return "", errors.New("is for a relay, and this host has the type internet; leave one of the two out")
	case slices.Contains(Providers(), s):
		return s, nil
	case len(presetsOf(s)) > 0:
		return "", fmt.Errorf("is not a preset; did you mean %s? See providers.md in the manual", strings.Join(presetsOf(s), " or "))
	case len(similar) > 0:
		return "", fmt.Errorf("is not a known provider; did you mean %s?", strings.Join(similar, " or "))
	}
	return "", fmt.Errorf("must be one of %s; name any other mail server with --smart-host", strings.Join(Providers(), ", "))
}

func checkMailAddress(s string) (string, error) {
	if _, err := mail.ParseAddress(s); err != nil || !strings.Contains(s, "@") || strings.ContainsAny(s, "<>$") {
		return "", errors.New("must be one mail address, such as devices@example.com")
	}
	return s, nil
}

func checkUser(s string) (string, error) {
	if strings.ContainsFunc(s, func(r rune) bool { return r < ' ' }) {
		return "", errors.New("must be a user name on one line")
	}
	return s, nil
}

func (a *Answers) checkRegion(s string) (string, error) {
	if !hasRegions(a.provider()) {
		return "", errors.New("is only used with --provider " + providersThat(hasRegions))
	}
	if refuses(&directoryv1.SMTPConnector{Preset: directoryv1.ConnectorPreset_CONNECTOR_PRESET_AMAZON_SES, Region: s}, "region") {
		return "", errors.New("must be the code of an AWS region, such as eu-west-1")
	}
	return strings.ToLower(s), nil
}

func (a *Answers) checkTenant(s string) (string, error) {
	if err := a.checkEntra(); err != nil {
		return "", err
	}
	connector := &directoryv1.SMTPConnector{Credentials: &directoryv1.OutboundCredentials{Oauth: &directoryv1.OAuth{Tenant: s, SecretFile: "/secret"}}}
	if refuses(connector, "credentials.oauth.tenant") {
		return "", errors.New("must be the ID of your tenant, or one of its domains, such as example.onmicrosoft.com")
	}
	return s, nil
}

func (a *Answers) checkClientID(s string) (string, error) {
	if err := a.checkEntra(); err != nil {
		return "", err
	}
	if !guidForm().MatchString(s) {
		return "", errors.New("must be the application (client) ID, such as 11111111-2222-3333-4444-555555555555")
	}
	return s, nil
}

func (a *Answers) checkEntra() error {
	if usesEntra(a.provider()) {
		return nil
	}
	return errors.New("is only used with --provider " + providersThat(usesEntra))
}

// lacksTenantHost says whether the MX host of Microsoft's connector cannot be derived from the domain, as with a hyphen in it.
func (a *Answers) lacksTenantHost() bool {
	connector := &directoryv1.SMTPConnector{Preset: directoryv1.ConnectorPreset_CONNECTOR_PRESET_MICROSOFT365_CONNECTOR, TenantDomain: a.Domain}
	return a.provider().HostFrom == provider.FromTenantDomain && refuses(connector, "tenantDomain")
}

// refuses asks the rules of the configuration about one field of a connector, so that those rules are written once.
func refuses(connector *directoryv1.SMTPConnector, field string) bool {
	o := &directoryv1.Object{Metadata: &directoryv1.Metadata{Name: "internet"}, Spec: &directoryv1.Object_SmtpConnector{SmtpConnector: connector}}
	return slices.ContainsFunc(directory.Validate([]*directoryv1.Object{o}), func(p directory.Problem) bool { return p.Field == field })
}

// checkProviderFlags refuses flags that are valid each, but do not fit together.
func (a *Answers) checkProviderFlags() error {
	direct := a.Provider == "" && a.SmartHost == ""
	switch {
	case direct && a.ProviderUser != "":
		return errors.New("--provider-user: also give --provider or --smart-host")
	case direct && a.Sender != "" && a.Type != TypeRelay:
		return errors.New("--sender: also give --provider or --smart-host")
	case a.provider().Graph && a.SmartHost != "" && (!isGraphHost(a.SmartHost) || !strings.HasSuffix(a.SmartHost, ":443")):
		return errors.New("--smart-host: Microsoft Graph has its own host; leave the flag out, or give the host of your national cloud, " +
			"such as graph.microsoft.us; name a proxy in the node's variable HTTPS_PROXY")
	case a.provider().RefusesCredentials() && a.ProviderUser != "":
		return errors.New("--provider-user: Microsoft's connector recognises your IP address or certificate, and does not use SMTP AUTH; leave the flag out")
	}
	return nil
}

// User is the name with which the relay signs in.
func (a Answers) User() string { return cmp.Or(a.ProviderUser, a.Sender) }

// ImplicitTLS says whether the smart host's port is that of RFC 8314, on which nobody offers STARTTLS.
func (a Answers) ImplicitTLS() bool {
	return (a.Provider != "" || a.SecretKind != "") && strings.HasSuffix(a.SmartHost, ":465")
}

// NeedsTenantDomain says whether the connector derives its smart host from the domain.
func (a Answers) NeedsTenantDomain() bool {
	return a.provider().HostFrom == provider.FromTenantDomain && a.SmartHost == ""
}

// InsideOnly says whether the provider takes only recipients in the organisation's own domain.
func (a Answers) InsideOnly() bool { return a.provider().InsideOnly }

// SparesUsers says whether clients that have signed in keep their own sender.
func (a Answers) SparesUsers() bool { return a.provider().AcceptsDomain(a.SecretKind != "") }

// SignedMail is the filter for the signed mail whose sender the provider takes, because a new From would break its signature.
func (a Answers) SignedMail() string {
	own := "sender = @" + a.Domain
	if a.provider().VerifiesFrom {
		own += " and header.From ~ *@" + a.Domain + "*"
	}
	return own + " and (" + hasSignature + ")"
}

// hasSignature matches DKIM, both forms of S/MIME (RFC 8551 section 3.5), and PGP/MIME.
const hasSignature = "header = DKIM-Signature or header.Content-Type ~ multipart/signed* or header.Content-Type ~ application/*pkcs7-mime*"

// destination names the provider or the smart host. It is empty if there is neither.
func (a Answers) destination() string {
	host, _, _ := splitSmartHost(a.SmartHost)
	return cmp.Or(a.Provider, host)
}

// withProviderOf returns a with the provider, the sender and the sign-in that the flags of a later start describe.
//
// If those flags describe the whole host, a flag that they leave out has been removed. Otherwise such a flag
// keeps its value, and only the word none removes it.
func (a Answers) withProviderOf(given Answers, whole bool) (Answers, error) {
	next := a
	next.ProviderSecretFile = given.ProviderSecretFile
	next.restatesProvider = given.restatesProvider
	otherProvider := given.Provider != "" && !strings.EqualFold(given.Provider, cmp.Or(a.Provider, none))
	flags := given.providerQuestions()
	for i, q := range next.providerQuestions() {
		// On an older host, a smart host without a provider has always kept its value.
		kept := q.value == &next.SmartHost && a.Provider == "" && !otherProvider && !a.RemovesOmitted
		removed := whole || otherProvider && q.value != &next.Sender
		if *flags[i].value != "" || removed && !kept {
			*q.value = *flags[i].value
		}
	}
	if err := takeAll(next.providerQuestions()...); err != nil {
		return a, err
	}
	if next.Provider != "" && given.Provider == "" && !slices.Contains([]string{"", a.SmartHost}, next.SmartHost) {
		// Otherwise a host that is meant to replace the provider would get the provider's secret.
		return a, fmt.Errorf("--smart-host: also give --provider %s if this is a host of that provider, or else --provider %s", a.Provider, none)
	}
	// Without a new secret, the present one serves for as long as the same destination is signed in to in the same way.
	sameSignIn := next.destination() == a.destination() && (next.ProviderTenant == "") == (a.ProviderTenant == "")
	if !sameSignIn || whole && !next.needsSecret() {
		next.SecretKind = ""
	}
	if err := next.completeSecret(); err != nil {
		return a, err
	}
	return next, nil
}
