package directory

import (
	"net/netip"
	"path"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/postroad/postroad/internal/syntax"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// inbound checks what a virtual server allows its clients.
func (c *checker) inbound(v *directoryv1.VirtualServer) {
	c.preset(v)
	c.clients(v)
	c.oldDevices(v)
	c.certificates(v.GetTls())
	c.hiddenTLS(v)
	c.acme(v)
	c.authentication(v.GetAuthentication())
	c.ldapAuthentication(v)
	c.windowsAuthentication(v)
	c.rateLimits(v)
	c.connectionControl(v.GetConnectionControl())
	c.protocol(v.GetProtocol())
	c.lmtpPort(v)
	c.api(v)
	c.networks("senderPolicy.ownDomainsFrom", v.GetSenderPolicy().GetOwnDomainsFrom())
	c.recipientFilter(v.GetRecipientFilter())
	c.senderAuthentication(v.GetSenderAuthentication())
	c.filterUse(v)
	c.milters("milters", v.GetMilters())
	c.milterName("milterDaemonName", v.GetMilterDaemonName(), "ORIGINATING")
	c.blockLists(v.GetBlockLists())
	c.checks(v.GetChecks())
	c.protocolLog(v.GetProtocolLog())
	if a := v.GetNdrCopyTo(); a != "" {
		c.address("ndrCopyTo", a)
	}
	if v.GetTls().GetOnlyTls13() && v.GetOldDevices().GetTls() {
		c.failf("tls.onlyTls13", "contradicts oldDevices.tls; give the old devices a virtual server of their own")
	}
	c.folder("badmailDirectory", v.GetBadmailDirectory())
	if h := v.GetUnresolvedHost(); h != "" {
		c.smartHost("unresolvedHost", h)
		if c.isOwnHost(h, v.GetServer()) {
			c.failf("unresolvedHost", "is %s, which is this server itself: mail would loop; name the host that knows the other recipients", h)
		}
	}
	if d := v.GetDisplayNames(); d.GetAnonymous() && !d.GetFrom() && !d.GetReplyTo() {
		c.failf("displayNames.anonymous", "changes nothing without from or replyTo; set one of them")
	}
}

// preset refuses fields that contradict the preset. The preset would win, and whoever wrote
// the field expects something else.
func (c *checker) preset(v *directoryv1.VirtualServer) {
	r, a := v.GetRelay(), v.GetAuthentication()
	name := EnumText(v.GetPreset().Descriptor(), v.GetPreset().Descriptor().Values().ByNumber(v.GetPreset().Number()))
	switch v.GetPreset() {
	case directoryv1.Preset_PRESET_SUBMISSION, directoryv1.Preset_PRESET_SUBMISSIONS:
		if len(r.GetNetworks()) > 0 || len(r.GetDomains()) > 0 || r.GetAllExcept() {
			c.failf("relay", "preset %s lets authenticated users relay and nobody else; take relay out, or use another virtual server with preset relay", name)
		}
		if a.GetNoBasic() || a.GetBasicInClear() {
			c.failf("authentication", "preset %s offers passwords, under TLS only; take noBasic and basicInClear out", name)
		}
	case directoryv1.Preset_PRESET_RELAY:
		if len(r.GetNetworks()) == 0 && len(r.GetDomains()) == 0 && len(v.GetClients()) == 0 && len(c.devicesOf(c.at.Name).Ranges()) == 0 {
			c.failf("relay", "preset relay serves the clients of relay.networks and relay.domains, and there are none; write them, or clients, or add a Device")
		}
		if r.GetAllExcept() || r.GetForce() {
			c.failf("relay", "preset relay knows no open relay; take allExcept and force out")
		}
		if a.GetRequired() || a.GetDovecotSocket() != "" || a.GetBasicInClear() {
			c.failf("authentication",
				"preset relay is for machines that cannot authenticate; take required, dovecotSocket and basicInClear out, or use preset submission")
		}
	}
}

func (c *checker) certificates(t *directoryv1.ServerTLS) {
	for field, p := range map[string]string{"certificateFile": t.GetCertificateFile(), "keyFile": t.GetKeyFile()} {
		c.relativeFile("tls."+field, p)
	}
	for i, f := range t.GetCertificates() {
		if f.GetCertificateFile() == "" || f.GetKeyFile() == "" {
			c.failf(item("tls.certificates", i), "must have certificateFile and keyFile; write both")
		}
		c.relativeFile(item("tls.certificates", i)+".certificateFile", f.GetCertificateFile())
		c.relativeFile(item("tls.certificates", i)+".keyFile", f.GetKeyFile())
	}
}

// relativeFile warns of a relative path: it depends on the folder in which the node is
// started.
func (c *checker) relativeFile(field, p string) {
	if p != "" && !path.IsAbs(p) {
		c.warnf(field, "is %q, which is looked for where the node was started; write an absolute path", p)
	}
}

func (c *checker) authentication(a *directoryv1.ServerAuthentication) {
	if s := a.GetDovecotSocket(); s != "" {
		if !path.IsAbs(s) {
			c.failf("authentication.dovecotSocket", "is %q, must be an absolute path; write it like /run/dovecot/auth-client", s)
		}
		if a.GetNoBasic() {
			c.failf("authentication.dovecotSocket", "is asked for PLAIN and LOGIN, which noBasic takes away; remove one of the two")
		}
	}
	if a.GetChannelBinding() && (a.GetNoBasic() || a.GetDovecotSocket() != "") {
		c.warnf("authentication.channelBinding", "is not used: SCRAM is not offered with noBasic or dovecotSocket; remove it")
	}
	if a.GetNoBasic() && a.GetBasicInClear() {
		c.failf("authentication.basicInClear", "contradicts noBasic; remove one of the two")
	}
	if a.GetRequired() && a.GetNoBasic() && a.GetNoIntegrated() && a.GetWindows() == nil {
		c.failf("authentication", "is required and nothing is offered: nobody could send; remove required, noBasic or noIntegrated")
	}
}

func (c *checker) connectionControl(cc *directoryv1.ConnectionControl) {
	c.networks("connectionControl.networks", cc.GetNetworks())
	c.clientDomains("connectionControl.domains", cc.GetDomains())
	if cc.GetOnly() && len(cc.GetNetworks()) == 0 && len(cc.GetDomains()) == 0 {
		c.failf("connectionControl.only", "lets nobody connect, because the list is empty; write networks or domains, or set state to stopped")
	}
}

func (c *checker) networks(field string, list []string) {
	for i, n := range list {
		if _, err := ParseNetwork(n); err != nil {
			c.failf(item(field, i), "is %q, must be an IP address or network; write it like 192.0.2.0/24", n)
		}
		c.strayMask(item(field, i), n)
	}
}

// strayMask only warns, because earlier versions have stored such entries.
func (c *checker) strayMask(field, entry string) {
	if isStrayMask(strings.TrimSuffix(entry, "/32")) {
		c.warnf(field, "is %s, which is a subnet mask and matches no client; join it to its network, as in 192.0.2.0/255.255.255.0", entry)
	}
}

func (c *checker) clientDomains(field string, list []string) {
	for i, d := range list {
		c.hostname(item(field, i), d)
	}
}

// addressesOrDomains checks a list of addresses and "@domain".
func (c *checker) addressesOrDomains(field string, list []string) {
	for i, s := range list {
		s = AddressPattern(s)
		if domain, ok := strings.CutPrefix(s, "@"); ok {
			c.hostname(item(field, i), strings.TrimPrefix(domain, "*."))
		} else {
			c.address(item(field, i), s)
		}
	}
}

// Keywords are the EHLO keywords that a virtual server may leave out.
func Keywords() []string {
	return []string{"PIPELINING", "DSN", "8BITMIME", "CHUNKING", "SMTPUTF8", "STARTTLS", "AUTH", "BINARYMIME",
		"REQUIRETLS", "LIMITS", "DELIVERBY", "MT-PRIORITY"}
}

func (c *checker) protocol(p *directoryv1.ProtocolPolicy) {
	for i, k := range p.GetWithout() {
		if !slices.Contains(Keywords(), strings.ToUpper(k)) {
			c.failf(item("protocol.without", i), "is %q, must be one of %s; correct it", k, strings.Join(Keywords(), ", "))
		}
	}
	c.networks("protocol.proxyNetworks", p.GetProxyNetworks())
	c.networks("protocol.xclientNetworks", p.GetXclientNetworks())
	c.period("protocol.maxHold", p.GetMaxHold())
	c.period("protocol.minDeliverBy", p.GetMinDeliverBy())
	if p.GetHoldForAnyone() && p.GetMaxHold() == nil {
		c.failf("protocol.holdForAnyone", "offers nothing without maxHold; write maxHold too")
	}
}

// lmtpPort obeys RFC 2033 section 5: SMTP clients of strangers come to port 25.
func (c *checker) lmtpPort(v *directoryv1.VirtualServer) {
	if !v.GetProtocol().GetLmtp() {
		return
	}
	for _, b := range Bindings(v) {
		if strings.HasSuffix(b, ":25") {
			c.failf("protocol.lmtp", "must not speak on port 25 (%s), which is SMTP's; write bindings with another port, like 127.0.0.1:24", b)
		}
	}
}

// bounds checks the limits of the protocol engine.
func (c *checker) bounds(l *directoryv1.InboundLimits) {
	for field, n := range map[string]int32{
		"maxHeaderLines": l.GetMaxHeaderLines(), "maxRecipientDomains": l.GetMaxRecipientDomains(),
		"maxHandshakes": l.GetMaxHandshakes(), "maxIdleCommands": l.GetMaxIdleCommands(),
		"maxAuthFailures": l.GetMaxAuthFailures(), "maxRefusedRecipients": l.GetMaxRefusedRecipients(),
		"maxAuthFailuresPerAddress": l.GetMaxAuthFailuresPerAddress(),
	} {
		c.notNegative("limits."+field, int64(n))
	}
	c.notNegative("limits.maxHeaderSize", l.GetMaxHeaderSize())
	if l.GetMaxHeaderSize() > 1<<20 {
		c.warnf("limits.maxHeaderSize", "is above 1MiB, but a node takes no larger header; write 1MiB or less")
	}
	c.period("limits.authFailureWindow", l.GetAuthFailureWindow())
	c.clientWait("limits.authFailureDelay", l.GetAuthFailureDelay())
	c.period("limits.messageTimeout", l.GetMessageTimeout())
	c.period("limits.handshakeTimeout", l.GetHandshakeTimeout())
}

// maxTarpit is well below the five minutes that a client waits for the reply to
// RCPT (RFC 5321 section 4.5.3.2.3).
const maxTarpit = time.Minute

// clientWait checks a period during which a client waits for a reply.
func (c *checker) clientWait(field string, period *durationpb.Duration) {
	c.period(field, period)
	if d := period.AsDuration(); d > maxTarpit {
		c.failf(field, "is %s, must be at most %s: clients give up; shorten it", syntax.FormatTime(d), syntax.FormatTime(maxTarpit))
	}
}

func (c *checker) recipientFilter(f *directoryv1.RecipientFilter) {
	c.addressesOrDomains("recipientFilter.refused", f.GetRefused())
	if d := f.GetTarpit(); d != nil && !durationBetween(d, 0, maxTarpit) {
		c.failf("recipientFilter.tarpit", "must be 0s to %s: clients give up; shorten it", syntax.FormatTime(maxTarpit))
	}
}

func (c *checker) filterUse(v *directoryv1.VirtualServer) {
	f := v.GetFiltering()
	if f.GetDisabled() && len(f.GetFilters())+len(f.GetUnfilteredBindings()) > 0 {
		c.failf("filtering.disabled", "leaves nothing to filters and unfilteredBindings; remove disabled or these")
	}
	for i, name := range f.GetFilters() {
		c.references(item("filtering.filters", i), KindMessageFilter, name, c.exists(KindMessageFilter, name))
	}
	for i, b := range f.GetUnfilteredBindings() {
		if !slices.Contains(Bindings(v), b) {
			c.failf(item("filtering.unfilteredBindings", i), "%s is none of the bindings; write one of %s as it stands there",
				b, strings.Join(Bindings(v), ", "))
		}
	}
}

func (c *checker) blockLists(b *directoryv1.BlockLists) {
	seen := map[string]bool{}
	for i, l := range b.GetLists() {
		at := item("blockLists.lists", i)
		if l.GetZone() == "" {
			c.failf(at+".zone", "is missing; write the list's domain")
		} else {
			c.hostname(at+".zone", l.GetZone())
		}
		if key := DomainKey(l.GetZone()); seen[key] {
			c.failf(at+".zone", "%s is asked twice; remove one, its codes can be a list", l.GetZone())
		} else {
			seen[key] = true
		}
		c.listAnswers(at+".codes", l.GetCodes())
		c.replyText(at+".reply", l.GetReply())
	}
	c.networks("blockLists.exemptNetworks", b.GetExemptNetworks())
	c.addressesOrDomains("blockLists.exemptRecipients", b.GetExemptRecipients())
	c.clientWait("blockLists.timeout", b.GetTimeout())
}

func (c *checker) listAnswers(field string, codes []string) {
	for j, code := range codes {
		// RFC 5782 section 2.3.
		if p, err := ParseNetwork(code); err != nil || !netip.MustParsePrefix("127.0.0.0/8").Contains(p.Addr()) || p.Bits() < 8 {
			c.failf(item(field, j), "is %q, must be an address or network in 127.0.0.0/8; write it like 127.0.0.2", code)
		}
	}
}

// replyText is part of a reply line (RFC 5321 sections 4.2 and 4.5.3.1.5).
func (c *checker) replyText(field, s string) {
	if len(s) > 200 || strings.ContainsFunc(s, func(r rune) bool { return r < ' ' || r > '~' }) {
		c.failf(field, "must be at most 200 printable ASCII characters; shorten it")
	}
}

// LogFields are the fields that a protocol log can have, by the names of the
// W3C working draft on extended logs.
func LogFields() []string {
	return []string{
		"date", "time", "c-ip", "c-port", "cs-username", "s-sitename", "s-computername", "s-ip", "s-port",
		"cs-method", "cs-uri-stem", "cs-uri-query", "sc-status", "sc-bytes", "cs-bytes", "time-taken", "cs-version", "x-account",
	}
}

// DefaultLogFields are the fields of a protocol log whose setting names none.
func DefaultLogFields() []string {
	return []string{
		"date", "time", "c-ip", "cs-username", "s-port", "cs-method", "cs-uri-query", "sc-status", "sc-bytes", "cs-bytes", "time-taken",
	}
}

func (c *checker) protocolLog(l *directoryv1.ProtocolLog) {
	for i, f := range l.GetFields() {
		if !slices.Contains(LogFields(), f) {
			c.failf(item("protocolLog.fields", i), "is %q, must be one of %s; correct it", f, strings.Join(LogFields(), ", "))
		} else if slices.Index(l.GetFields(), f) != i {
			c.failf(item("protocolLog.fields", i), "%s is written twice; remove one", f)
		}
	}
	c.notNegative("protocolLog.maxSize", l.GetMaxSize())
	c.notNegative("protocolLog.keep", int64(l.GetKeep()))
	c.folder("protocolLog.directory", l.GetDirectory())
}

// folder checks a path that a node shall write to; relative ones would depend on
// where it was started.
func (c *checker) folder(field, p string) {
	if p != "" && (!path.IsAbs(p) || strings.ContainsRune(p, 0)) {
		c.failf(field, "is %q, must be an absolute path; write it like /var/spool/postroad", p)
	}
}

func (c *checker) virtualServer(v *directoryv1.VirtualServer) {
	for i, b := range v.GetBindings() {
		if !validBinding(b) {
			c.failf(item("bindings", i), `is %q, must be ADDRESS:PORT with an IP address or nothing before the colon; write "127.0.0.1:2525" or ":25"`, b)
		}
	}
	if v.GetFqdn() != "" {
		c.hostname("fqdn", v.GetFqdn())
	}
	c.replyText("greeting", v.GetGreeting())
	if (v.GetTls().GetCertificateFile() == "") != (v.GetTls().GetKeyFile() == "") {
		c.failf("tls", "certificateFile and keyFile belong together; write both or none")
	}
	c.relay(v)
	c.inbound(v)
	c.limits(v.GetLimits())
	c.bounds(v.GetLimits())
	c.retry(v.GetRetry())
	c.outbound(v)
	if n := v.GetHopCount(); n != 0 && (n < 10 || n > MaxHopCount) {
		c.failf("hopCount", "is %d, must be 10 to %d; leave it out for %d", n, MaxHopCount, DefaultHopCount)
	}
	for _, h := range SmartHosts(v.GetSmartHost()) {
		c.smartHost("smartHost", h)
		if c.isOwnHost(h, v.GetServer()) {
			c.failf("smartHost", "is %s, which is this server itself: mail would loop; name the host that shall take the mail", h)
		}
	}
}

func (c *checker) relay(v *directoryv1.VirtualServer) {
	r := v.GetRelay()
	open := slices.ContainsFunc(r.GetNetworks(), func(n string) bool {
		p, err := ParseNetwork(n)
		return err == nil && p.Bits() == 0
	})
	c.networks("relay.networks", r.GetNetworks())
	c.clientDomains("relay.domains", r.GetDomains())
	listsClients := !r.GetAllExcept() && len(r.GetNetworks())+len(r.GetDomains()) > 0
	if r.GetScanner() != directoryv1.Scanner_SCANNER_UNSPECIFIED && !RelaysForClients(v) && !listsClients {
		c.warnf("relay.scanner", "needs the addresses of the scanners; write them in relay.networks, without allExcept")
	}
	if r.GetForce() {
		return
	}
	if r.GetAllExcept() {
		c.failf("relay.allExcept", "makes an open relay; list the networks that may relay, or set relay.force if this is meant")
	} else if open {
		c.failf("relay.networks", "contains every address, which makes an open relay; narrow it, or set relay.force if this is meant")
	}
}

// ParseNetwork reads a network, or an address as the network of that address alone.
func ParseNetwork(s string) (netip.Prefix, error) {
	if a, err := netip.ParseAddr(s); err == nil {
		return netip.PrefixFrom(a, a.BitLen()), nil
	}
	return netip.ParsePrefix(s)
}

func (c *checker) limits(l *directoryv1.InboundLimits) {
	c.notNegative("limits.maxMessageSize", l.GetMaxMessageSize())
	c.notNegative("limits.maxSessionSize", l.GetMaxSessionSize())
	c.notNegative("limits.maxMessagesPerConnection", int64(l.GetMaxMessagesPerConnection()))
	c.notNegative("limits.maxConnections", int64(l.GetMaxConnections()))
	c.notNegative("limits.maxConnectionsPerAddress", int64(l.GetMaxConnectionsPerAddress()))
	c.notNegative("limits.maxErrors", int64(l.GetMaxErrors()))
	// RFC 5321 section 4.5.3.1.8: a server must take 100 recipients.
	if n := l.GetMaxRecipients(); n < 0 {
		c.notNegative("limits.maxRecipients", int64(n))
	} else if n > 0 && n < 100 {
		c.warnf("limits.maxRecipients", "is %d; RFC 5321 asks for at least 100", n)
	}
	c.period("limits.timeout", l.GetTimeout())
	// RFC 5321 section 4.5.3.2.7.
	if d := l.GetTimeout().AsDuration(); d > 0 && d < 5*time.Minute {
		c.warnf("limits.timeout", "is %s; RFC 5321 asks for at least 5m", syntax.FormatTime(d))
	}
	if m, s := l.GetMaxMessageSize(), l.GetMaxSessionSize(); m > 0 && s > 0 && s < m {
		c.failf("limits.maxSessionSize", "is smaller than maxMessageSize; make it at least as large")
	}
}

func (c *checker) retry(r *directoryv1.RetryClock) {
	c.period("retry.first", r.GetFirst())
	c.period("retry.second", r.GetSecond())
	c.period("retry.third", r.GetThird())
	c.period("retry.subsequent", r.GetSubsequent())
	c.period("retry.delayNotice", r.GetDelayNotice())
	c.period("retry.expiration", r.GetExpiration())
	c.period("retry.localDelayNotice", r.GetLocalDelayNotice())
	c.period("retry.localExpiration", r.GetLocalExpiration())
	c.period("retry.stalledAfter", r.GetStalledAfter())
	if t := Retry(r); t.StalledAfter < time.Minute {
		c.failf("retry.stalledAfter", "is below a minute: the watchdog looks once a minute; make it longer")
	}
	c.period("retry.highPriority.delayNotice", r.GetHighPriority().GetDelayNotice())
	c.period("retry.highPriority.expiration", r.GetHighPriority().GetExpiration())
	c.period("retry.lowPriority.delayNotice", r.GetLowPriority().GetDelayNotice())
	c.period("retry.lowPriority.expiration", r.GetLowPriority().GetExpiration())
	t := Retry(r)
	for _, f := range []struct {
		field string
		given bool
		life  time.Duration
	}{
		{"retry.expiration", true, t.Expiration},
		{"retry.localExpiration", r.GetLocalExpiration() != nil, t.LocalExpiration},
		{"retry.highPriority.expiration", r.GetHighPriority().GetExpiration() != nil, t.HighExpiration},
		{"retry.lowPriority.expiration", r.GetLowPriority().GetExpiration() != nil, t.LowExpiration},
	} {
		if f.given && f.life < t.First {
			c.failf(f.field, "is shorter than the first retry (%s): no message would be tried twice; make it longer", syntax.FormatTime(t.First))
		}
	}
}

// WithPreset is the virtual server with what its preset says written into its
// fields; one without a preset comes back itself. A preset only ever tightens,
// so no field can weaken it. Snapshots hold virtual servers in this form.
func WithPreset(v *directoryv1.VirtualServer) *directoryv1.VirtualServer {
	preset := v.GetPreset()
	if preset == directoryv1.Preset_PRESET_UNSPECIFIED {
		return v
	}
	v = proto.CloneOf(v)
	v.Bindings = Bindings(v)
	if v.Tls == nil {
		v.Tls = &directoryv1.ServerTLS{}
	}
	if v.Authentication == nil {
		v.Authentication = &directoryv1.ServerAuthentication{}
	}
	// Nodes deliver to Server.smtpAddress, which is a general virtual server's.
	// On a shared port, a node may have an address among the clients of the preset relay.
	if preset != directoryv1.Preset_PRESET_RELAY || len(v.GetClients()) == 0 {
		v.Authentication.NoIntegrated = true
	}
	switch preset {
	case directoryv1.Preset_PRESET_SUBMISSION, directoryv1.Preset_PRESET_SUBMISSIONS:
		presetSubmission(v)
		v.Tls.Implicit = v.Tls.Implicit || preset == directoryv1.Preset_PRESET_SUBMISSIONS
	case directoryv1.Preset_PRESET_RELAY:
		v.Authentication.NoBasic = true
		completeRelay(v)
		if RelaysForClients(v) {
			v.Relay.Networks = ClientNetworks(v)
		}
		v.Relay.AllExcept, v.Relay.Force = false, false
	}
	return v
}

// presetSubmission makes RFC 6409 sections 4.3 and 6.1 mandatory, and RFC 8314 section 3.3.
func presetSubmission(v *directoryv1.VirtualServer) {
	v.Tls.Required = true
	v.Authentication.Required = true
	v.Authentication.NoBasic, v.Authentication.BasicInClear = false, false
	v.Relay = nil
	if v.SenderPolicy == nil {
		v.SenderPolicy = &directoryv1.SenderPolicy{}
	}
	v.SenderPolicy.OwnAddressesOnly = true
}

// defaultBinding is RFC 6409 section 3.1 and RFC 8314 section 3.3.
func defaultBinding(p directoryv1.Preset) string {
	switch p {
	case directoryv1.Preset_PRESET_SUBMISSION:
		return ":587"
	case directoryv1.Preset_PRESET_SUBMISSIONS:
		return ":465"
	}
	return ":25"
}

// IsScanner says whether a virtual server takes mail back from a scanner at this address.
func (c *Configuration) IsScanner(ip netip.Addr) bool {
	for _, v := range c.VirtualServers() {
		if r := v.Spec.GetRelay(); r.GetScanner() != directoryv1.Scanner_SCANNER_UNSPECIFIED && !r.GetAllExcept() {
			for _, n := range r.GetNetworks() {
				if p, err := ParseNetwork(n); err == nil && p.Contains(ip) {
					return true
				}
			}
		}
	}
	return false
}

// HasScanner reports whether any client or local user may hand mail back as a scanner.
func (c *Configuration) HasScanner() bool {
	return slices.ContainsFunc(c.Servers(), func(s Server) bool { return HasLocalScanner(s.Spec) }) ||
		slices.ContainsFunc(c.VirtualServers(), func(v VirtualServer) bool {
			return v.Spec.GetRelay().GetScanner() != directoryv1.Scanner_SCANNER_UNSPECIFIED
		})
}
