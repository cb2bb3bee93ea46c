package directory

import (
	"cmp"
	"math"
	"net/netip"
	"strings"
	"time"

	"github.com/postroad/postroad/internal/syntax"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

func (c *checker) organization(o *directoryv1.Organization) {
	if o.GetPostmaster() != "" {
		c.address("postmaster", o.GetPostmaster())
	}
	if id := o.GetAuthservId(); id != "" {
		c.hostname("authservId", id)
	}
	c.notNegative("maxRecipients", int64(o.GetMaxRecipients()))
	c.notNegative("reports.perSender", int64(o.GetReports().GetPerSender()))
	c.notNegative("reports.perSource", int64(o.GetReports().GetPerSource()))
	c.notNegative("reports.total", int64(o.GetReports().GetTotal()))
	c.notNegative("maxMessageSize", o.GetMaxMessageSize())
	if d := o.GetCertificateLifetime(); d != nil && d.AsDuration() < 10*time.Second {
		c.failf("certificateLifetime", "must be 10s or more; leave it out for 90 days")
	}
	if d := o.GetProbeInterval(); d != nil && d.AsDuration() < 10*time.Second {
		c.failf("probeInterval", "must be 10s or more; leave it out to send no test messages")
	}
	c.tracking(o.GetTracking())
	c.period("failedMail.maxAge", o.GetFailedMail().GetMaxAge())
	if n := o.GetFailedMail().GetMaxDiskPercent(); n < 0 || n > 50 {
		c.failf("failedMail.maxDiskPercent", "is %d, must be between 1 and 50; leave it out for 10", n)
	}
	t := o.GetLinkState()
	c.period("linkState.keepalive", t.GetKeepalive())
	c.period("linkState.suspectAfter", t.GetSuspectAfter())
	c.period("linkState.refuteWithin", t.GetRefuteWithin())
	c.period("linkState.antiEntropy", t.GetAntiEntropy())
	c.period("linkState.divergedAfter", t.GetDivergedAfter())
	if l := LinkState(o); l.SuspectAfter <= l.Keepalive {
		c.failf("linkState.suspectAfter", "must be longer than keepalive (%s), or live servers are suspected; write %s or more",
			syntax.FormatTime(l.Keepalive), syntax.FormatTime(3*l.Keepalive))
	}
}

// minTrackingSize leaves room for closed tracking files beside the open ones.
const minTrackingSize = 128 << 20

func (c *checker) tracking(t *directoryv1.Tracking) {
	c.period("tracking.maxAge", t.GetMaxAge())
	if size := t.GetMaxSize(); size != 0 && size < minTrackingSize {
		c.failf("tracking.maxSize", "is %d bytes, must be 128MiB or more; leave it out for the default", size)
	}
}

// PostmasterOf is the address of the postmaster in a domain that is the organisation's
// alone; "" if it is elsewhere, where it cannot be looked up.
func PostmasterOf(config []*Object) string {
	c := newChecker(config)
	if len(c.byKind[KindOrganization]) == 0 {
		return ""
	}
	first := ""
	for d, shared := range c.domains {
		if !shared && (first == "" || d < first) {
			first = d
		}
	}
	a := Postmaster(c.byKind[KindOrganization][0].GetOrganization(), first)
	at := strings.LastIndexByte(a, '@')
	if shared, ours := c.domains[DomainKey(a[at+1:])]; !ours || shared {
		return ""
	}
	return a
}

func catchAllOf(a string) string { return CatchAll(a[strings.LastIndexByte(a, '@')+1:]) }

func (c *checker) postmaster(a string, exists bool) {
	if exists {
		return
	}
	c.at = KeyOf(c.byKind[KindOrganization][0])
	c.warnf("postmaster",
		"nobody has the address %s, and mail for the postmaster waits until somebody has; give it to a recipient, or name another one here", a)
}

func (c *checker) server(s *directoryv1.Server) {
	c.group("routingGroup", s.GetRoutingGroup())
	c.serverSignIn(s)
	c.milters("localMilters", s.GetLocalMilters())
	for i, name := range s.GetFormerNames() {
		c.hostname(item("formerNames", i), name)
	}
	if s.GetFqdn() == "" {
		c.failf("fqdn", "is missing; write the fully qualified domain name of the host")
	} else {
		c.hostname("fqdn", s.GetFqdn())
		if other := c.fqdns[DomainKey(s.GetFqdn())]; other != "" && other != c.at.Name {
			c.failf("fqdn", "is that of Server/%s too; give each server its own", other)
		}
	}
	for field, a := range map[string]string{
		"smtpAddress": s.GetSmtpAddress(), "gossipAddress": s.GetGossipAddress(), "adminAddress": s.GetAdminAddress(),
	} {
		if a != "" {
			c.hostPort(field, a)
		}
	}
	c.hashedServer(s)
	c.localSenders(s.GetLocalSenders())
	for i, text := range s.GetPublicAddresses() {
		if _, err := netip.ParseAddr(text); err != nil {
			c.failf(item("publicAddresses", i), "is %q, must be an IP address; write one like 192.0.2.25", text)
		}
	}
	if d := s.GetSendmailDomain(); d != "" {
		c.domainName("sendmailDomain", d)
	}
	c.backPressure(s.GetBackPressure())
	c.notNegative("outbound.maxConnections", int64(s.GetOutbound().GetMaxConnections()))
	if l := s.GetLocalDelivery().GetLmtp(); l != nil {
		c.lmtp("localDelivery.lmtp.address", l.GetAddress())
	}
	if m := s.GetLocalDelivery().GetMaildir(); strings.ContainsRune(m.GetRoot(), 0) {
		c.failf("localDelivery.maildir.root", "must be a path; remove the NUL character")
	}
}

func (c *checker) backPressure(b *directoryv1.BackPressure) {
	p := Pressure(b)
	for _, r := range []struct {
		name         string
		medium, high int64
		limit        int64 // greatest value
		grows        bool
	}{
		{"diskSize", p.GetDiskSizeMedium(), p.GetDiskSizeHigh(), math.MaxInt64, false},
		{"inodes", int64(p.GetInodesMedium()), int64(p.GetInodesHigh()), 100, false},
		{"memory", int64(p.GetMemoryMedium()), int64(p.GetMemoryHigh()), 100, true},
		{"messages", p.GetMessagesMedium(), p.GetMessagesHigh(), math.MaxInt64, true},
	} {
		field := "backPressure." + r.name
		switch {
		case r.medium < 0 || r.high < 0 || r.medium > r.limit || r.high > r.limit:
			c.failf(field+"High", "%sMedium and %sHigh must be between 0 and %d", r.name, r.name, r.limit)
		case r.grows && r.medium > r.high:
			c.failf(field+"High", "is %d, below %sMedium (%d); medium comes first, so write %d or more", r.high, r.name, r.medium, r.medium)
		case !r.grows && r.medium < r.high:
			c.failf(field+"High", "is %d, above %sMedium (%d); medium comes first, so write %d or less", r.high, r.name, r.medium, r.medium)
		}
	}
}

// serverAddresses checks that no two services share an address: link state would talk to the
// wrong server, and mail would come back to its sender.
func (c *checker) serverAddresses() {
	type owner struct{ server, field string }
	taken := map[string]owner{}
	for _, o := range c.byKind[KindServer] {
		c.at = KeyOf(o)
		s := o.GetServer()
		for _, a := range []struct{ field, address string }{
			{"smtpAddress", SMTPAddress(s)}, {"gossipAddress", GossipAddress(s)}, {"adminAddress", AdminAddress(s)},
		} {
			key := strings.ToLower(a.address)
			if other, ok := taken[key]; ok && s.GetFqdn() != "" {
				c.failf(a.field, "is %s, which is %s of Server/%s; choose another port or address", a.address, other.field, other.server)
			}
			taken[key] = owner{c.at.Name, a.field}
		}
	}
}

// EffectiveDrain is how far a server is drained: the stronger of its own drain and that of its routing group.
func EffectiveDrain(s *directoryv1.Server, g *directoryv1.RoutingGroup) directoryv1.DrainMode {
	return max(s.GetDrain(), g.GetDrain())
}

// DrainOf returns the [EffectiveDrain] of a server. Only the removal of a server, as in [Leaves], goes by its own drain.
func (c *Configuration) DrainOf(s Server) directoryv1.DrainMode {
	g, _ := c.Group(s.Spec.GetRoutingGroup())
	return EffectiveDrain(s.Spec, g.Spec)
}

// DrainWord is what operators type and see: "none", "soft" or "hard".
func DrainWord(m directoryv1.DrainMode) string {
	switch m {
	case directoryv1.DrainMode_DRAIN_MODE_SOFT:
		return "soft"
	case directoryv1.DrainMode_DRAIN_MODE_HARD:
		return "hard"
	}
	return "none"
}

// Pressure gives a server's thresholds with the defaults in place of what it does
// not say. b may be nil.
func Pressure(b *directoryv1.BackPressure) *directoryv1.BackPressure {
	return &directoryv1.BackPressure{
		DiskSizeMedium: cmp.Or(b.GetDiskSizeMedium(), 2<<30),
		DiskSizeHigh:   cmp.Or(b.GetDiskSizeHigh(), 512<<20),
		InodesMedium:   cmp.Or(b.GetInodesMedium(), 5),
		InodesHigh:     cmp.Or(b.GetInodesHigh(), 2),
		MemoryMedium:   cmp.Or(b.GetMemoryMedium(), 75),
		MemoryHigh:     cmp.Or(b.GetMemoryHigh(), 85),
		MessagesMedium: cmp.Or(b.GetMessagesMedium(), 750_000),
		MessagesHigh:   cmp.Or(b.GetMessagesHigh(), 1_000_000),
	}
}
