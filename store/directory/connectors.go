package directory

import (
	"cmp"
	"net"
	"net/netip"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/postroad/postroad/internal/secret"
	"github.com/postroad/postroad/node/mail"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

func (c *checker) groupConnector(r *directoryv1.RoutingGroupConnector) {
	c.group("sourceGroup", r.GetSourceGroup())
	c.group("targetGroup", r.GetTargetGroup())
	if s := r.GetSourceGroup(); s != "" && s == r.GetTargetGroup() {
		c.failf("targetGroup", "is the source group; servers of one group need no connector, name another group")
	}
	c.oneToHundred("cost", r.GetCost())
	c.bridgeheads("localBridgeheads", r.GetLocalBridgeheads(), r.GetSourceGroup())
	c.bridgeheads("remoteBridgeheads", r.GetRemoteBridgeheads(), r.GetTargetGroup())
	c.connector(r, append(
		c.sendersOf(r.GetLocalBridgeheads(), r.GetSourceGroup()),
		c.sendersOf(r.GetRemoteBridgeheads(), r.GetTargetGroup())...))
	c.bandwidth("bandwidth", r.GetBandwidth())
}

// GroupLink is a way from one routing group to another, over a connector that is not disabled.
type GroupLink struct {
	Connector Key
	From, To  string
}

// OneWay returns the links without one in the other direction. Of parallel links, it returns the last.
func OneWay(links []GroupLink) (found []GroupLink) {
	last := map[[2]string]int{}
	for i, l := range links {
		last[[2]string{l.From, l.To}] = i
	}
	for i, l := range links {
		if _, back := last[[2]string{l.To, l.From}]; !back && last[[2]string{l.From, l.To}] == i {
			found = append(found, l)
		}
	}
	return found
}

// oneWay warns of a connector without one in the other direction: replies would find no route.
func (c *checker) oneWay() {
	var links []GroupLink
	for _, o := range c.byKind[KindRoutingGroupConnector] {
		if r := o.GetRoutingGroupConnector(); !r.GetDisabled() {
			links = append(links, GroupLink{KeyOf(o), r.GetSourceGroup(), r.GetTargetGroup()})
		}
	}
	for _, o := range c.byKind[KindSMTPConnector] {
		if s := o.GetSmtpConnector(); !s.GetDisabled() && !lacksGroup(o) {
			for _, g := range s.GetConnectedGroups() {
				links = append(links, GroupLink{KeyOf(o), s.GetRoutingGroup(), g.GetGroup()})
			}
		}
	}
	for _, l := range OneWay(links) {
		field := "targetGroup"
		if l.Connector.Kind == KindSMTPConnector {
			field = "connectedGroups"
		}
		c.at = l.Connector
		c.warnf(field, "no connector leads from %s back to %s", l.To, l.From)
	}
}

func (c *checker) smtpConnector(s *directoryv1.SMTPConnector) {
	known := len(c.problems)
	c.connectorPreset(s)
	if len(c.problems) == known {
		s = WithConnectorPreset(s) // a host that is derived from a wrong field would be reported too
	}
	c.connectorGroup(s.GetRoutingGroup())
	c.bridgeheads("localBridgeheads", s.GetLocalBridgeheads(), s.GetRoutingGroup())
	senders := c.sendersOf(s.GetLocalBridgeheads(), s.GetRoutingGroup())
	for i, h := range s.GetSmartHosts() {
		at := item("smartHosts", i)
		c.smartHost(at, h)
		for _, server := range senders {
			if c.isOwnHost(h, server) {
				c.failf(at, "is %s, which is the bridgehead Server/%s itself: mail would loop; name the host that shall take the mail", h, server)
			}
		}
	}
	c.smartHostShares(s)
	c.connectionsShared(s, senders)
	if s.GetImplicitTls() {
		c.implicitTLS("implicitTls", len(s.GetSmartHosts()) > 0 || s.GetPreset() != 0, s.GetTls())
		if len(s.GetConnectedGroups()) > 0 {
			c.failf("implicitTls", "cannot be used with connectedGroups, since nodes recognise each other by STARTTLS; leave it out")
		}
	}
	c.milters("milters", s.GetMilters())
	c.addressSpaces(s.GetAddressSpaces())
	c.connectedGroups(s)
	c.reservations(s)
	c.connectorSenderPolicy(s)
	if len(s.GetAddressSpaces()) == 0 && len(s.GetConnectedGroups()) == 0 {
		c.failf("addressSpaces", `are missing, so that the connector serves nothing; write one, such as "SMTP:*;1"`)
	}
	if s.GetAllowRelay() && !s.GetForceOpenRelay() && slices.ContainsFunc(s.GetAddressSpaces(), isEverywhere) {
		c.failf("allowRelay", `with the address space "*" makes an open relay; narrow the address space, or set forceOpenRelay if this is meant`)
	}
	if cr := s.GetCredentials(); cr != nil {
		c.credentials("credentials", cr, s.GetTls())
	}
	c.tokenHosts(s)
	c.certificateNames(s)
	c.clientCertificate(s, senders)
	c.triggers(s)
	c.dequeue(s)
	c.connector(s, senders)
	c.bandwidth("bandwidth", s.GetBandwidth())
}

func isEverywhere(a *directoryv1.AddressSpace) bool {
	pattern, _ := SMTPPattern(a)
	return pattern == anyDomain
}

func (c *checker) connectedGroups(s *directoryv1.SMTPConnector) {
	seen := map[string]bool{}
	for i, g := range s.GetConnectedGroups() {
		at := item("connectedGroups", i)
		c.group(at+".group", g.GetGroup())
		c.oneToHundred(at+".cost", g.GetCost())
		if g.GetGroup() != "" && g.GetGroup() == s.GetRoutingGroup() {
			c.failf(at+".group", "is the connector's own group; name another group")
		}
		if seen[g.GetGroup()] {
			c.failf(at+".group", "%s is named twice; remove one", g.GetGroup())
		}
		seen[g.GetGroup()] = true
	}
}

func (c *checker) foreignConnector(f *directoryv1.ForeignConnector) {
	if f.GetAllowRelay() && slices.ContainsFunc(f.GetAddressSpaces(), isEverywhere) {
		c.failf("allowRelay", "would let any client send to any address; list your own domains in addressSpaces")
	}
	c.connectorGroup(f.GetRoutingGroup())
	c.bridgeheads("localBridgeheads", f.GetLocalBridgeheads(), f.GetRoutingGroup())
	senders := c.sendersOf(f.GetLocalBridgeheads(), f.GetRoutingGroup())
	c.needsDetails("localBridgeheads", "know the addresses that contacts have in other systems", senders...)
	c.milters("milters", f.GetMilters())
	if len(f.GetAddressSpaces()) == 0 {
		c.failf("addressSpaces", `are missing, so that the connector serves nothing; write one, such as "X400:c=us;a=example;1"`)
	}
	c.addressSpaces(f.GetAddressSpaces())
	switch g := f.GetGateway().(type) {
	case *directoryv1.ForeignConnector_DropDirectory:
		if !path.IsAbs(g.DropDirectory) {
			c.failf("dropDirectory", "is %q, must be an absolute path; write it in full", g.DropDirectory)
		}
	case *directoryv1.ForeignConnector_Lmtp:
		c.lmtp("lmtp.address", g.Lmtp.GetAddress())
	default:
		c.failf("", "has no gateway; write dropDirectory or lmtp")
	}
	c.connector(f, senders)
}

func (c *checker) addressSpaces(spaces []*directoryv1.AddressSpace) {
	seen := map[string]bool{}
	for i, a := range spaces {
		at := item("addressSpaces", i)
		c.oneToHundred(at, a.GetCost())
		typ := cmp.Or(strings.ToUpper(a.GetType()), TypeSMTP)
		if !validType(typ) {
			c.failf(at, "has the type %q, must be letters and digits; write it like SMTP or X400", a.GetType())
		}
		pattern := strings.ToLower(a.GetPattern())
		if typ == TypeSMTP {
			c.domainPattern(at, pattern)
		} else if pattern == "" {
			c.failf(at, "has no pattern; write * for all addresses of the type")
		}
		if seen[typ+":"+pattern] {
			c.failf(at, "%s:%s is written twice; remove one", typ, pattern)
		}
		seen[typ+":"+pattern] = true
	}
}

func (c *checker) domainPattern(field, pattern string) {
	if pattern == "*" {
		return
	}
	domain := strings.TrimPrefix(pattern, "*.")
	if err := mail.CheckDomain(domain); err != nil {
		c.failf(field, `has the pattern %q, must be "*", a domain, or "*." and a domain; correct it`, pattern)
	} else if shared, ours := c.domains[DomainKey(pattern)]; ours && !shared {
		c.warnf(field,
			"is used only for relay recipients: %s is ours alone by a RecipientPolicy; mark the domain shared if unknown recipients are to go there too",
			pattern)
	}
}

// sendersOf lists the bridgeheads of one side of a connector: those that are
// named, else the whole group. If the group is not known, any server may be one.
func (c *checker) sendersOf(bridgeheads []string, group string) []string {
	if len(bridgeheads) > 0 {
		return slices.Clip(bridgeheads)
	}
	return slices.Clip(c.serversIn[group])
}

// smartHost checks "host", "host:port", "[1.2.3.4]", "[1.2.3.4]:port". An IP
// address must be in brackets, or it would be looked up as a name.
func (c *checker) smartHost(field, h string) {
	failf := func(format string, args ...any) {
		if MayHoldPassword(h) {
			format = "is %s, must be only a host and a port, like mail.example.com:587; write an account into credentials, with a passwordFile"
			args = []any{secret.Withheld}
		}
		c.failf(field, format, args...)
	}
	host, port := splitSmartHost(h)
	if ip, err := netip.ParseAddr(strings.Trim(host, "[]")); err == nil && !strings.HasPrefix(host, "[") {
		failf("is the bare IP address %s; put it into brackets: [%s]", h, ip)
		return
	}
	if port != "" && !validPort(port) {
		failf("has the port %q, must be 1 to 65535; correct it", port)
		return
	}
	if strings.HasPrefix(host, "[") {
		inner := strings.TrimSuffix(host[1:], "]")
		_, err := netip.ParseAddr(strings.TrimPrefix(inner, "IPv6:"))
		if err != nil && mail.CheckDomain(inner) != nil || !strings.HasSuffix(host, "]") {
			failf("is %q, must be a host name, or an IP address or a host name in brackets; write it like [192.0.2.1] or mail.example.com", h)
		}
	} else if err := mail.CheckDomain(strings.TrimSuffix(host, ".")); err != nil {
		failf("is %q: %v; write a host name or an IP address in brackets", h, err)
	}
}

// smartHostShares checks how connections are spread over smart hosts.
func (c *checker) smartHostShares(s *directoryv1.SMTPConnector) {
	even := s.GetSmartHostOrder() == directoryv1.SmartHostOrder_SMART_HOST_ORDER_EVEN
	seen := map[string]bool{}
	for i, w := range s.GetSmartHostWeights() {
		at := item("smartHostWeights", i)
		c.oneToHundred(at+".weight", w.GetWeight())
		switch host := strings.ToLower(w.GetHost()); {
		case !even:
			c.failf(at, "counts only with smartHostOrder even; write that, or leave it out")
		case !slices.ContainsFunc(s.GetSmartHosts(), func(h string) bool { return strings.EqualFold(h, host) }):
			c.failf(at+".host", "%s is none of the smartHosts; write it as it stands there", shown(w.GetHost()))
		case seen[host]:
			c.failf(at+".host", "%s is named twice; remove one", shown(w.GetHost()))
		default:
			seen[host] = true
		}
	}
}

// splitSmartHost keeps the brackets with the host. A bare IPv6 address comes
// back whole.
func splitSmartHost(h string) (host, port string) {
	i := strings.LastIndexByte(h, ':')
	if i < 0 || strings.HasSuffix(h, "]") {
		return h, ""
	}
	if _, err := netip.ParseAddr(h); err == nil {
		return h, ""
	}
	return h[:i], h[i+1:]
}

// IPOfHost returns the IP address in a setting that names a host, such as a smart host, an LMTP server or a milter.
// The result is invalid if the text has none.
func IPOfHost(text string) netip.Addr {
	if network, address, ok := MilterAddress(text); ok && network == "tcp" {
		text = address
	}
	host, _ := splitSmartHost(text)
	ip, _ := netip.ParseAddr(strings.TrimPrefix(strings.ToLower(strings.Trim(host, "[]")), "ipv6:"))
	return ip.Unmap()
}

// isOwnHost says whether a smart host is one of the addresses under which the
// server itself takes mail.
func (c *checker) isOwnHost(h, server string) bool {
	s := c.servers[server]
	if s == nil || MayHoldPassword(h) {
		return false
	}
	host, port := splitSmartHost(h)
	port = cmp.Or(port, "25")
	host = strings.ToLower(strings.TrimPrefix(strings.Trim(host, "[]"), "IPv6:"))
	target := net.JoinHostPort(host, port)
	if target == strings.ToLower(SMTPAddress(s)) || (DomainKey(host) == DomainKey(s.GetFqdn()) && port == "25") {
		return true
	}
	for _, o := range c.listeners {
		v := o.GetVirtualServer()
		if v.GetServer() != server {
			continue
		}
		sameName := v.GetFqdn() != "" && DomainKey(host) == DomainKey(v.GetFqdn())
		if slices.Contains(v.GetBindings(), target) || sameName {
			return true
		}
	}
	return false
}

// connectorSpec has the fields that all three kinds of connector share.
type connectorSpec interface {
	GetLocalBridgeheads() []string
	GetBridgeheadVirtualServers() []*directoryv1.BridgeheadVirtualServer
	GetBridgeheadWeights() []*directoryv1.BridgeheadWeight
	GetWeight() int32
	GetRestrictions() *directoryv1.Restrictions
	GetDetection() *directoryv1.Detection
	GetSchedule() string
	GetOversizeSchedule() string
	GetOversizeThreshold() int64
}

// connectorOf returns the spec of a connector of any kind, and nil for other objects.
func connectorOf(o *Object) connectorSpec {
	switch s := o.GetSpec().(type) {
	case *directoryv1.Object_RoutingGroupConnector:
		return s.RoutingGroupConnector
	case *directoryv1.Object_SmtpConnector:
		return s.SmtpConnector
	case *directoryv1.Object_ForeignConnector:
		return s.ForeignConnector
	}
	return nil
}

// connector checks the shared fields. bridgeheads are the servers that may be given a weight.
func (c *checker) connector(s connectorSpec, bridgeheads []string) {
	c.bridgeheadVirtualServers(s)
	c.restrictions(s.GetRestrictions())
	c.shares(s.GetWeight(), s.GetBridgeheadWeights(), bridgeheads...)
	c.detection(s.GetDetection())
	c.opening(s)
}

// bridgeheadFields gives pointers to the bridgehead fields of a connector; nil for other
// objects.
func bridgeheadFields(o *Object) (local *[]string, by *[]*directoryv1.BridgeheadVirtualServer) {
	switch s := o.GetSpec().(type) {
	case *directoryv1.Object_RoutingGroupConnector:
		return &s.RoutingGroupConnector.LocalBridgeheads, &s.RoutingGroupConnector.BridgeheadVirtualServers
	case *directoryv1.Object_SmtpConnector:
		return &s.SmtpConnector.LocalBridgeheads, &s.SmtpConnector.BridgeheadVirtualServers
	case *directoryv1.Object_ForeignConnector:
		return &s.ForeignConnector.LocalBridgeheads, &s.ForeignConnector.BridgeheadVirtualServers
	}
	return nil, nil
}

// SplitBridgeheads reads "SERVER/VIRTUAL SERVER", the written form. The schema has the
// server alone, so that nodes that know no virtual servers there still know who sends.
func SplitBridgeheads(o *Object) {
	local, by := bridgeheadFields(o)
	if local == nil {
		return
	}
	for i, text := range *local {
		if server, name, ok := strings.Cut(text, "/"); ok && ValidName(server) && ValidName(name) {
			(*local)[i] = server
			*by = append(*by, &directoryv1.BridgeheadVirtualServer{Server: server, VirtualServer: name})
		}
	}
}

// JoinBridgeheads returns the object in the written form. What that cannot say, because no
// rule allows it, stays as the schema has it.
func JoinBridgeheads(o *Object) *Object {
	if _, by := bridgeheadFields(o); by == nil || len(*by) == 0 {
		return o
	}
	joined := proto.CloneOf(o)
	local, by := bridgeheadFields(joined)
	for _, b := range *by {
		if i := slices.Index(*local, b.GetServer()); i >= 0 {
			(*local)[i] += "/" + b.GetVirtualServer()
		}
	}
	*by = nil
	back := proto.CloneOf(joined)
	SplitBridgeheads(back)
	if !proto.Equal(back, o) {
		return o
	}
	return joined
}

// SendsOver is the virtual server by whose outbound, retry and smart host a server sends
// over a connector: the one that the connector names for it, and named is true; else
// that of all its mail, see [Configuration.SendsAs]. Without any it is the zero value.
func (c *Configuration) SendsOver(connector GUID, server string) (v VirtualServer, named bool) {
	if e, ok := c.connectors.guid(connector); ok {
		for _, b := range e.Spec.GetBridgeheadVirtualServers() {
			if v, ok := c.VirtualServerOn(server, b.GetVirtualServer()); ok && b.GetServer() == server {
				return v, true
			}
		}
	}
	v, _ = c.SendsAs(server)
	return v, false
}

// NamingVirtualServers lists the connectors that name a virtual server for any of their bridgeheads.
func (c *Configuration) NamingVirtualServers() (connectors []GUID) {
	for _, e := range c.connectors.list {
		if len(e.Spec.GetBridgeheadVirtualServers()) > 0 {
			connectors = append(connectors, e.GUID)
		}
	}
	return connectors
}

// NamedBy lists the connectors over which a virtual server sends because they name it.
func (c *Configuration) NamedBy(v VirtualServer) []string {
	var names []string
	for _, e := range c.connectors.list {
		if by, named := c.SendsOver(e.GUID, v.Spec.GetServer()); named && by.GUID == v.GUID {
			names = append(names, e.Name)
		}
	}
	return names
}

// bridgeheadVirtualServers checks by what local bridgeheads send.
func (c *checker) bridgeheadVirtualServers(h connectorSpec) {
	as := map[string]string{} // by server
	for i, b := range h.GetBridgeheadVirtualServers() {
		server, name := b.GetServer(), b.GetVirtualServer()
		at := item("bridgeheadVirtualServers", i)
		n := slices.Index(h.GetLocalBridgeheads(), server)
		if n < 0 {
			c.failf(at, "Server/%s is no local bridgehead of the connector; write %s/%s into localBridgeheads", server, server, name)
			continue
		}
		at = item("localBridgeheads", n) // as it is written
		if other, twice := as[server]; twice {
			c.failf(at, "Server/%s would send as VirtualServer/%s and as %s, must send over a connector as one; remove one of them", server, other, name)
			continue
		}
		as[server] = name
		v, exists := c.virtualServers[name]
		switch {
		case !c.references(at, KindVirtualServer, name, exists) || c.runsOn(name, server):
		case OfGroup(v) && c.servers[server] == nil: // the Server is missing, or in other files
		case OfGroup(v):
			c.failf(at, "VirtualServer/%s of routing group %s does not cover Server/%s; name a virtual server of that server", name, v.GetRoutingGroup(), server)
		default:
			c.failf(at, "VirtualServer/%s is one of Server/%s, must be one of Server/%s; name a virtual server of that server", name, v.GetServer(), server)
		}
	}
}

// PortODMR is that of ATRN (RFC 2645 section 4).
const PortODMR = 366

// Bounds of dequeue.interval; it is in whole minutes.
const (
	minDequeueInterval = time.Minute
	maxDequeueInterval = 24 * time.Hour
	// A schedule without an interval asks in each of its quarters of an hour.
	quarterHour = 15 * time.Minute
)

// Dequeuing is how a connector fetches mail from a provider, with the defaults
// filled in.
type Dequeuing struct {
	Method        directoryv1.DequeueMethod
	Host          string // with port
	What          []string
	Credentials   *directoryv1.OutboundCredentials // nil: none
	Week          *Week                            // nil: always
	Interval      time.Duration                    // 0: not by the clock
	WithDelivery  bool
	VirtualServer string
}

// Dequeuing of a connector; ok is false if it fetches nothing.
func (c *Configuration) Dequeuing(s *directoryv1.SMTPConnector) (d Dequeuing, ok bool) {
	q := s.GetDequeue()
	if q == nil {
		return d, false
	}
	d = Dequeuing{
		Method: q.GetMethod(), What: q.GetDomains(), Credentials: dequeueCredentials(s), Interval: q.GetInterval().AsDuration(),
		WithDelivery: q.GetWithDelivery(), VirtualServer: q.GetVirtualServer(), Host: dequeueHost(s),
	}
	switch name := q.GetSchedule(); {
	case name != "":
		d.Week = c.week(name)
		d.Interval = durationOr(q.GetInterval(), quarterHour)
	case d.Interval == 0:
		d.Week = c.week(ScheduleNever)
	}
	return d, true
}

// dequeueHost is the provider with its port; "" if none is named.
func dequeueHost(s *directoryv1.SMTPConnector) string {
	q := s.GetDequeue()
	host := s.GetDequeue().GetHost()
	if host == "" && len(s.GetSmartHosts()) > 0 {
		host = s.GetSmartHosts()[0]
		if q.GetMethod() == directoryv1.DequeueMethod_DEQUEUE_METHOD_ATRN {
			host, _ = splitSmartHost(host) // its port is that of mail
		}
	}
	name, port := splitSmartHost(host)
	if name == "" || port != "" {
		return host
	}
	port = strconv.Itoa(PortSMTP)
	if q.GetMethod() == directoryv1.DequeueMethod_DEQUEUE_METHOD_ATRN {
		port = strconv.Itoa(PortODMR)
	}
	return net.JoinHostPort(strings.TrimPrefix(strings.Trim(name, "[]"), "IPv6:"), port)
}

// dequeueCredentials are the connector's own only for a host that it sends to: a
// password is not for others.
func dequeueCredentials(s *directoryv1.SMTPConnector) *directoryv1.OutboundCredentials {
	q := s.GetDequeue()
	if q.GetCredentials() != nil {
		return q.GetCredentials()
	}
	host, _ := splitSmartHost(q.GetHost())
	if host == "" || slices.ContainsFunc(s.GetSmartHosts(), func(h string) bool {
		name, _ := splitSmartHost(h)
		return strings.EqualFold(name, host)
	}) {
		return s.GetCredentials()
	}
	return nil
}

// dequeue checks what is to be asked of a provider.
func (c *checker) dequeue(s *directoryv1.SMTPConnector) {
	q := s.GetDequeue()
	if q == nil {
		return
	}
	host := q.GetHost()
	switch {
	case host != "":
		c.smartHost("dequeue.host", host)
	case len(s.GetSmartHosts()) == 0:
		c.failf("dequeue.host", "is missing, and the connector has no smart host; write the provider's host")
	}
	if cr := q.GetCredentials(); cr != nil {
		c.credentials("dequeue.credentials", cr, s.GetTls())
	}
	c.dequeueWhat(q, dequeueCredentials(s) != nil)
	c.scheduleNamed("dequeue.schedule", q.GetSchedule())
	c.dequeueInterval(q)
	if v := q.GetVirtualServer(); v != "" {
		c.references("dequeue.virtualServer", KindVirtualServer, v, c.virtualServers[v] != nil)
	}
}

func (c *checker) dequeueWhat(q *directoryv1.Dequeue, proven bool) {
	etrn := q.GetMethod() == directoryv1.DequeueMethod_DEQUEUE_METHOD_ETRN
	switch q.GetMethod() {
	case directoryv1.DequeueMethod_DEQUEUE_METHOD_UNSPECIFIED:
		c.failf("dequeue.method", "is missing; write ETRN, ATRN or TURN")
		return
	case directoryv1.DequeueMethod_DEQUEUE_METHOD_ETRN:
		if len(q.GetDomains()) == 0 {
			c.failf("dequeue.domains", "are missing; write the domains that ETRN shall name")
		}
	case directoryv1.DequeueMethod_DEQUEUE_METHOD_TURN:
		if len(q.GetDomains()) > 0 {
			c.failf("dequeue.domains", "cannot be named with TURN; leave them out, or use ATRN")
		}
	}
	if !etrn && !proven {
		// RFC 2645 section 5, RFC 5321 appendix F.1.
		c.failf("dequeue.credentials", "are missing; %s goes to a provider that knows who asks", methodWord(q.GetMethod()))
	}
	for i, d := range q.GetDomains() {
		name := d
		if etrn {
			if queue, named := strings.CutPrefix(d, "#"); named && queue != "" && !strings.ContainsAny(queue, " \t\r\n") {
				continue
			}
			name = strings.TrimPrefix(d, "@")
		}
		if err := mail.CheckDomain(name); err != nil {
			c.failf(item("dequeue.domains", i), "is %q, must be a domain (with ETRN also @domain or #queue); correct it", d)
		}
	}
}

func methodWord(m directoryv1.DequeueMethod) string {
	return strings.TrimPrefix(m.String(), "DEQUEUE_METHOD_")
}

func (c *checker) dequeueInterval(q *directoryv1.Dequeue) {
	if q.GetInterval() == nil {
		return
	}
	d := q.GetInterval().AsDuration()
	if q.GetInterval().CheckValid() != nil || d < minDequeueInterval || d > maxDequeueInterval || d%time.Minute != 0 {
		c.failf("dequeue.interval", "must be whole minutes from 1m to 24h; correct it")
	}
}
