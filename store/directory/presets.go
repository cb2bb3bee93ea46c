package directory

import (
	"cmp"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/postroad/postroad/internal/lazyregexp"
	"github.com/postroad/postroad/node/mail"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// WithConnectorPreset returns the connector with the smart host, TLS policy and limits of its
// preset in the fields that it leaves empty. A connector without a preset comes back itself.
// Snapshots hold connectors in this form.
func WithConnectorPreset(s *directoryv1.SMTPConnector) *directoryv1.SMTPConnector {
	if s.GetPreset() == directoryv1.ConnectorPreset_CONNECTOR_PRESET_UNSPECIFIED {
		return s
	}
	s = proto.CloneOf(s)
	host, limits := presetOf(s)
	if len(s.SmartHosts) == 0 && host != "" {
		s.SmartHosts = []string{host}
	}
	s.Tls = cmp.Or(s.Tls, directoryv1.TLSPolicy_TLS_POLICY_VERIFIED)
	proto.Merge(limits, s.Limits)
	s.Limits = limits
	if s.Preset == directoryv1.ConnectorPreset_CONNECTOR_PRESET_MICROSOFT365_HVE {
		fillHighVolumeEmail(s)
	}
	return s
}

// fillHighVolumeEmail sets the size limit and the OAuth scope that Microsoft publishes for High Volume Email.
// A larger message then takes another connector, if there is one.
func fillHighVolumeEmail(s *directoryv1.SMTPConnector) {
	s.Restrictions = cmp.Or(s.Restrictions, &directoryv1.Restrictions{})
	s.Restrictions.MaxMessageSize = cmp.Or(s.Restrictions.MaxMessageSize, 10<<20)
	if o := s.GetCredentials().GetOauth(); o != nil {
		o.Scope = cmp.Or(o.Scope, "https://outlook.office.com/.default")
	}
}

// UsesHighVolumeEmail reports whether a connector leads to Microsoft's High Volume Email, by its preset or by the name of a smart host.
func UsesHighVolumeEmail(s *directoryv1.SMTPConnector) bool {
	return s.GetPreset() == directoryv1.ConnectorPreset_CONNECTOR_PRESET_MICROSOFT365_HVE || slices.ContainsFunc(s.GetSmartHosts(), mail.IsHighVolumeEmail)
}

// presetOf returns the smart host and the published limits of a connector's provider. The host is
// empty if the connector lacks the field that it is derived from.
func presetOf(s *directoryv1.SMTPConnector) (host string, limits *directoryv1.ConnectorLimits) {
	port := ":587"
	if s.GetImplicitTls() {
		port = ":465"
	}
	switch s.GetPreset() {
	case directoryv1.ConnectorPreset_CONNECTOR_PRESET_MICROSOFT365_CONNECTOR:
		// The tenant's daily limit depends on its licences, and counts only outside recipients.
		return tenantHost(s.GetTenantDomain()), &directoryv1.ConnectorLimits{}
	case directoryv1.ConnectorPreset_CONNECTOR_PRESET_MICROSOFT365_SUBMISSION:
		return "smtp.office365.com:587", &directoryv1.ConnectorLimits{MaxConnections: 3, MaxMessagesPerMinute: 30, MaxRecipientsPerDay: 10_000}
	case directoryv1.ConnectorPreset_CONNECTOR_PRESET_MICROSOFT365_HVE:
		return "smtp.hve.mx.microsoft:587", &directoryv1.ConnectorLimits{MaxConnections: 100, MaxRecipientsPerMessage: 50}
	case directoryv1.ConnectorPreset_CONNECTOR_PRESET_GOOGLE_RELAY:
		return "smtp-relay.gmail.com" + port, &directoryv1.ConnectorLimits{MaxMessagesPerDay: 10_000, MaxRecipientsPerMessage: 100}
	case directoryv1.ConnectorPreset_CONNECTOR_PRESET_GMAIL:
		return "smtp.gmail.com" + port, &directoryv1.ConnectorLimits{MaxMessagesPerDay: 2000, MaxRecipientsPerDay: 10_000, MaxRecipientsPerMessage: 100}
	case directoryv1.ConnectorPreset_CONNECTOR_PRESET_AMAZON_SES:
		if s.GetRegion() != "" {
			host = "email-smtp." + strings.ToLower(s.GetRegion()) + ".amazonaws.com" + port
		}
		// Each account has its own rate and daily quota.
		return host, &directoryv1.ConnectorLimits{MaxRecipientsPerMessage: 50}
	}
	return "", &directoryv1.ConnectorLimits{}
}

// tenantHost returns the host at which Microsoft 365 takes the mail of a domain.
func tenantHost(domain string) string {
	if domain == "" {
		return ""
	}
	label := DomainKey(domain)
	// Only the tenant's first domain loses its ending. The hybrid domain contoso.mail.onmicrosoft.com keeps it.
	if tenant, ok := strings.CutSuffix(label, ".onmicrosoft.com"); ok && !strings.Contains(tenant, ".") {
		label = tenant
	}
	return strings.ReplaceAll(label, ".", "-") + ".mail.protection.outlook.com:25"
}

// IsTenantHost says whether a name is that of a host at which Microsoft 365 takes the mail of a domain.
func IsTenantHost(name string) bool {
	if mail.IsHighVolumeEmail(name) {
		return false
	}
	return strings.HasSuffix(DomainKey(name), ".mail.protection.outlook.com") || strings.HasSuffix(DomainKey(name), ".mx.microsoft")
}

// connectorPreset checks the preset and the limits of a connector as it was written.
func (c *checker) connectorPreset(s *directoryv1.SMTPConnector) {
	l := s.GetLimits()
	c.notNegative("limits.maxConnections", int64(l.GetMaxConnections()))
	c.notNegative("limits.maxMessagesPerMinute", int64(l.GetMaxMessagesPerMinute()))
	c.notNegative("limits.maxMessagesPerDay", int64(l.GetMaxMessagesPerDay()))
	c.notNegative("limits.maxRecipientsPerDay", int64(l.GetMaxRecipientsPerDay()))
	c.notNegative("limits.maxRecipientsPerMessage", int64(l.GetMaxRecipientsPerMessage()))
	c.tenantDomain(s)
	c.region(s)
	preset := s.GetPreset()
	if preset == directoryv1.ConnectorPreset_CONNECTOR_PRESET_UNSPECIFIED {
		return
	}
	if _, known := directoryv1.ConnectorPreset_name[int32(preset)]; !known {
		c.failf("preset", "is unknown to this version; upgrade this node, or write smartHosts instead")
	}
	if s.GetUseHelo() {
		c.failf("useHelo", "rules out TLS, which the provider of the preset requires; leave it out")
	}
	if len(s.GetConnectedGroups()) > 0 {
		c.failf("connectedGroups", "cannot be reached through the provider of the preset; give them a connector of their own")
	}
	byAddress := preset == directoryv1.ConnectorPreset_CONNECTOR_PRESET_MICROSOFT365_CONNECTOR
	switch {
	case byAddress && s.GetCredentials() != nil:
		c.failf("credentials", "are not accepted by a connector of Microsoft 365, which recognises a clientCertificate or your IP address; "+
			"leave them out, or use the preset microsoft365-submission")
	case !byAddress && preset != directoryv1.ConnectorPreset_CONNECTOR_PRESET_GOOGLE_RELAY && s.GetCredentials() == nil:
		c.failf("credentials", "are missing, and the provider of the preset takes mail only after a sign-in; write the user with a passwordFile or oauth")
	}
	microsoft := byAddress || preset == directoryv1.ConnectorPreset_CONNECTOR_PRESET_MICROSOFT365_SUBMISSION ||
		preset == directoryv1.ConnectorPreset_CONNECTOR_PRESET_MICROSOFT365_HVE
	if microsoft && s.GetImplicitTls() && len(s.GetSmartHosts()) == 0 {
		c.failf("implicitTls", "is not offered by Microsoft 365, which uses STARTTLS; leave it out")
	}
}

func (c *checker) tenantDomain(s *directoryv1.SMTPConnector) {
	domain := s.GetTenantDomain()
	derived := len(s.GetSmartHosts()) == 0
	switch {
	case s.GetPreset() != directoryv1.ConnectorPreset_CONNECTOR_PRESET_MICROSOFT365_CONNECTOR:
		if domain != "" {
			c.failf("tenantDomain", "counts only with the preset microsoft365-connector; write that, or leave it out")
		}
	case domain == "":
		if derived {
			c.failf("tenantDomain", "is missing; write a domain of your tenant, like example.com, or write its MX host into smartHosts")
		}
	case mail.CheckDomain(DomainKey(domain)) != nil || !strings.Contains(domain, "."):
		c.failf("tenantDomain", "is %q, must be a domain of your tenant; write it like example.com", shown(domain))
	case strings.HasSuffix(DomainKey(domain), ".outlook.com") || strings.HasSuffix(DomainKey(domain), ".mx.microsoft"):
		c.failf("tenantDomain", "is %s, which is a mail host; write it into smartHosts instead", domain)
	case derived && strings.Contains(DomainKey(domain), "-"):
		// Microsoft drops hyphens and appends a code of its own, so a guess could be another tenant's host.
		c.failf("tenantDomain", "is %s, and the mail host of a domain with a hyphen or with letters outside ASCII cannot be derived; "+
			"write your domain that ends in .onmicrosoft.com, or write the MX host from the Microsoft 365 admin center into smartHosts", domain)
	}
}

var awsRegion = lazyregexp.New(`(?i)^[a-z]{2,4}(-[a-z]+){1,2}-[0-9]{1,2}$`)

func (c *checker) region(s *directoryv1.SMTPConnector) {
	switch region := s.GetRegion(); {
	case s.GetPreset() != directoryv1.ConnectorPreset_CONNECTOR_PRESET_AMAZON_SES:
		if region != "" {
			c.failf("region", "counts only with the preset amazon-ses; write that, or leave it out")
		}
	case region == "":
		if len(s.GetSmartHosts()) == 0 {
			c.failf("region", "is missing; write the AWS region of your SES account, like eu-west-1")
		}
	case !awsRegion().MatchString(region):
		c.failf("region", "is %q, must be the code of an AWS region; write it like eu-west-1", shown(region))
	}
}
