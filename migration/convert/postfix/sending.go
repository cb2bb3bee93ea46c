package postfix

import (
	"cmp"
	"net/netip"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// convertSending puts the settings of the queue and the SMTP client on the first virtual server.
func (c *converter) convertSending() {
	v := c.main
	spec := c.listeners[0].spec
	spec.DefaultSender = c.servers > 0 || len(c.listeners) > 1
	spec.Retry = v.retryClock()
	out := &directoryv1.Outbound{
		MtaSts: new(false), // Postfix follows MTA-STS only with a resolver, which convertMTASTS looks for.
		MaxConnectionsPerLink: cmp.Or(v.count("smtp_destination_concurrency_limit", "outbound.maxConnectionsPerLink"),
			v.count("default_destination_concurrency_limit", "outbound.maxConnectionsPerLink")),
		MaxMessagesPerConnection: v.count("smtp_connection_reuse_count_limit", "outbound.maxMessagesPerConnection"),
		Timeouts: orNil(&directoryv1.OutboundTimeouts{
			Connect:   v.period("smtp_connect_timeout", "outbound.timeouts"),
			Greeting:  v.period("smtp_helo_timeout", "outbound.timeouts"),
			Mail:      v.period("smtp_mail_timeout", "outbound.timeouts"),
			Recipient: v.period("smtp_rcpt_timeout", "outbound.timeouts"),
			Data:      v.period("smtp_data_init_timeout", "outbound.timeouts"),
			Block:     v.period("smtp_data_xfer_timeout", "outbound.timeouts"),
			End:       v.period("smtp_data_done_timeout", "outbound.timeouts"),
		}),
	}
	if v.changed("smtp_helo_name") || spec.Fqdn != "" {
		out.HeloName = v.get("smtp_helo_name")
		v.converted("smtp_helo_name", "outbound.heloName")
	}
	for _, name := range []string{"smtp_bind_address", "smtp_bind_address6"} {
		switch address, ok := parseNetwork(v.get(name)); {
		case v.get(name) == "":
		case !ok || !address.IsSingleIP():
			v.notPossible(name, "The value is no IP address, so the system chooses the address from which mail is sent.", "Set outbound.sourceAddresses.")
		case !address.Addr().IsUnspecified():
			out.SourceAddresses = append(out.SourceAddresses, address.Addr().String())
			v.converted(name, "outbound.sourceAddresses; an IP version without an address there is not used")
		}
	}
	protocols := strings.ToLower(v.get("inet_protocols"))
	if protocols == "ipv6" {
		v.notPossible("inet_protocols", "Postroad uses IPv4 too.", "List only IPv6 addresses in bindings and outbound.sourceAddresses.")
	} else if len(out.SourceAddresses) == 1 && strings.Contains(out.SourceAddresses[0], ":") {
		v.notPossible("smtp_bind_address6", "Mail for hosts without IPv6 waits, because Postroad has no IPv4 address to send from.",
			"Add the host's IPv4 address to outbound.sourceAddresses.")
	}
	if protocols == "ipv4" {
		out.PreferIpv4 = true
		v.converted("inet_protocols", "outbound.preferIpv4, which still uses IPv6 if IPv4 fails; IPv6 clients can connect, but are not in relay.networks")
	} else if v.get("smtp_address_preference") == "ipv4" {
		out.PreferIpv4 = true
		v.converted("smtp_address_preference", "outbound.preferIpv4")
	}
	spec.Outbound = out
	c.convertProxyInterfaces()
}

// outbound is the settings for all mail that leaves. It is for the steps after convertSending.
func (c *converter) outbound() *directoryv1.Outbound { return c.listeners[0].spec.Outbound }

// paceMXHosts converts the rate delay of a transport without a smart host. Postroad paces hosts and not domains, so only
// the transport for all other mail has its equal.
func (c *converter) paceMXHosts(transport string, perMinute int32) {
	setting := "the rate delay of the transport " + transport
	usual := c.router.clients[strings.TrimSuffix(c.main.get("default_transport"), ":")]
	if usual == nil || usual.way.perMinute != perMinute || c.main.changed(transport+"_transport_rate_delay") || c.main.changed("default_transport_rate_delay") {
		c.NotPossible(setting, "Mail for MX hosts is not slowed down to this rate.", "Set outbound.sites of the virtual server for the domains that need a limit.")
		return
	}
	c.outbound().Sites = []*directoryv1.SiteLimits{{Mx: "*", MaxConnections: 1, MaxMessagesPerHour: 60 * perMinute}}
	c.Converted(setting, "outbound.sites, which paces each set of MX hosts and each smart host")
}

// convertProxyInterfaces keeps a backup MX behind NAT from sending mail to itself.
func (c *converter) convertProxyInterfaces() {
	const name = "proxy_interfaces"
	for _, written := range c.main.list(name) {
		addresses := c.source.host.Addresses[written]
		if address, ok := parseNetwork(written); ok && address.IsSingleIP() {
			addresses = []netip.Addr{address.Addr()}
		}
		for _, a := range addresses {
			c.ServerSpec().PublicAddresses = append(c.ServerSpec().PublicAddresses, a.String())
			c.main.converted(name, "publicAddresses of the Server; mail for USER@[ADDRESS] is not local")
		}
		if addresses == nil {
			c.NotPossible(c.main.label(name)+", "+written, "The addresses of this name are unknown. If they are those of an MX host, mail may loop and bounce.",
				"List them in publicAddresses of the Server.")
		}
	}
}

func (v view) retryClock() *directoryv1.RetryClock {
	const usualFirst = 10 * time.Minute
	lifetime := max(v.time("maximal_queue_lifetime", day), time.Second)
	clock := &directoryv1.RetryClock{
		First:      v.period("minimal_backoff_time", "retry.first"),
		Subsequent: v.period("maximal_backoff_time", "retry.subsequent"),
		Expiration: durationpb.New(lifetime),
	}
	if lifetime < cmp.Or(clock.First.AsDuration(), usualFirst) {
		clock.First = clock.Expiration
	}
	v.converted("maximal_queue_lifetime", "retry.expiration")
	if warning := v.time("delay_warning_time", time.Hour); warning > 0 {
		clock.DelayNotice = durationpb.New(warning)
		v.converted("delay_warning_time", "retry.delayNotice")
	} else {
		clock.DelayNotice = durationpb.New(lifetime + day)
		v.converted("delay_warning_time", "a retry.delayNotice beyond the expiration, because Postfix sent no delay notices")
	}
	return clock
}
