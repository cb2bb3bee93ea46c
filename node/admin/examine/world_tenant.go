package examine

import (
	"context"
	"slices"

	"github.com/miekg/dns"

	"github.com/postroad/postroad/node/admin/doctor"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/provider"
	"github.com/postroad/postroad/store/directory"
)

// missingHostCure says how to correct a connector whose preset has a smart host that DNS does not
// know. It is empty for other connectors.
func (w *world) missingHostCure(ctx context.Context, h mail.Hop, host string) string {
	c, _ := w.conf.SMTPConnector(h.ConnectorName)
	if region := c.Spec.GetRegion(); region != "" {
		return doctor.RegionCure(region)
	}
	if !provider.IsTenantHost(hostName(host)) {
		return ""
	}
	var hosts []string
	domain := directory.DomainKey(c.Spec.GetTenantDomain())
	if r := w.dns().fresh; r != nil && domain != "" {
		hosts, _, _ = r.Records(ctx, domain, dns.TypeMX) // without an answer, the cure is the general one
	}
	// Another MX host would be a filter in front of the tenant, which does not relay.
	hosts = slices.DeleteFunc(hosts, func(mx string) bool { return !provider.IsTenantHost(mx) || mx == hostName(host) })
	slices.Sort(hosts)
	return doctor.TenantHostCure(domain, hosts)
}
