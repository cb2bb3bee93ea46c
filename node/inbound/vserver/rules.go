package vserver

import (
	"cmp"
	"net/netip"
	"strings"
	"sync"
	"time"

	"github.com/postroad/postroad/node/border/mailrule"
	"github.com/postroad/postroad/node/inbound/smtpd"
	"github.com/postroad/postroad/node/mail"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// These defaults are those of Exchange 2000.
const (
	defaultMaxRecipients = 64000
	defaultMaxErrors     = 20
	defaultTimeout       = 10 * time.Minute
	defaultGreeting      = "Postroad ESMTP"
	defaultLMTPGreeting  = "Postroad LMTP"
)

// rules are a virtual server's settings in the form in which they are asked
// for. They are immutable: another configuration makes new ones.
type rules struct {
	guid             mail.GUID
	fqdn             string
	milterDaemonName string // its name for milters
	hopCount         int
	answersVRFY      bool // VRFY answers
	paused           bool
	reverseLookup    bool // look up each client's name
	strict           bool // the organisation is

	onlyListedClients bool // it serves only the clients in a list
	clients           []netip.Prefix
	oldDevices        *directoryv1.OldDevices

	admission  admission
	senderAuth senderAuthentication

	implicitTLS   bool
	tlsRequired   bool
	authRequired  bool
	noBasic       bool
	noIntegrated  bool
	basicInClear  bool
	dovecotSocket string
	ldap          *ldapRules // nil: none
	windows       *directoryv1.WindowsAuthentication
	// channelBinding offers SCRAM-SHA-256-PLUS.
	channelBinding bool

	maxMessageSize      int64 // octets; 0: no limit
	organizationMaxSize int64 // is one of the limits of which maxMessageSize is the smaller
	maxSessionSize      int64
	// Recipients of one message, and of one message of a sender.
	maxRecipients, organizationMaxRecipients int

	rateLimits []rateLimit

	relay        relayRules
	filters      filters
	sender       senderRules
	recipient    recipientRules
	blockLists   blockLists
	displayNames displayNames
	checks       []check

	serverName  string
	mailRules   mailrule.Rules
	fieldLimits func() mailrule.FieldLimits

	// order has the entries of the settings that are set, and fullOrder has all.
	order, fullOrder order
}

func newRules(v directory.VirtualServer, conf *directory.Configuration) *rules {
	server, _ := conf.Server(v.Spec.GetServer())
	auth := v.Spec.GetAuthentication()
	r := &rules{
		guid:              v.GUID,
		milterDaemonName:  v.Spec.GetMilterDaemonName(),
		fqdn:              cmp.Or(v.Spec.GetFqdn(), server.Spec.GetFqdn(), server.Name),
		hopCount:          cmp.Or(int(v.Spec.GetHopCount()), directory.DefaultHopCount),
		answersVRFY:       v.Spec.GetVerifyRecipients(),
		paused:            v.Spec.GetState() == directoryv1.RunState_RUN_STATE_PAUSED,
		reverseLookup:     v.Spec.GetReverseLookup(),
		strict:            conf.Strict(),
		onlyListedClients: len(v.Spec.GetClients()) > 0,
		clients:           parseNetworks(directory.ClientNetworks(v.Spec)),
		oldDevices:        v.Spec.GetOldDevices(),
		admission:         newAdmission(v),
		senderAuth:        newSenderAuthentication(v.Spec.GetSenderAuthentication(), conf),
		implicitTLS:       v.Spec.GetTls().GetImplicit(),
		tlsRequired:       v.Spec.GetTls().GetRequired(),
		authRequired:      auth.GetRequired(),
		noBasic:           auth.GetNoBasic(),
		noIntegrated:      auth.GetNoIntegrated(),
		basicInClear:      auth.GetBasicInClear(),
		dovecotSocket:     auth.GetDovecotSocket(),
		ldap:              newLDAPRules(v, conf),
		windows:           auth.GetWindows(),
		rateLimits:        newRateLimits(v.Spec.GetRateLimits()),
		channelBinding:    auth.GetChannelBinding(),
		maxMessageSize:    stricterLimit(v.Spec.GetLimits().GetMaxMessageSize(), conf.Organization().Spec.GetMaxMessageSize()),
		maxSessionSize:    v.Spec.GetLimits().GetMaxSessionSize(),
		maxRecipients:     cmp.Or(int(v.Spec.GetLimits().GetMaxRecipients()), defaultMaxRecipients),

		organizationMaxSize:       conf.Organization().Spec.GetMaxMessageSize(),
		organizationMaxRecipients: directory.MaxRecipients(conf.Organization().Spec),
		relay:                     newRelayRules(v, conf),
		filters:                   newFilters(v.Spec.GetFiltering(), conf),
		sender:                    newSenderRules(v.Spec.GetSenderPolicy()),
		recipient:                 newRecipientRules(v.Spec),
		blockLists:                newBlockLists(v.Spec.GetBlockLists()),
		checks:                    newChecks(v.Spec.GetChecks()),
		serverName:                server.Name,
		mailRules:                 mailrule.Of(conf, server.Name),
		fieldLimits:               sync.OnceValue(func() mailrule.FieldLimits { return mailrule.FieldLimitsOf(conf) }),
		displayNames:              newDisplayNames(v.Spec.GetDisplayNames()),
	}
	r.fullOrder = newOrder(r)
	r.order = r.fullOrder.withoutUnset()
	return r
}

// inClients says whether the field clients lets a client in.
func (r *rules) inClients(ip netip.Addr) bool {
	return !r.onlyListedClients || inNetworks(r.clients, ip) || r.relay.list.devices.Lists(ip)
}

// engineConfig is the part of the settings that the protocol engine keeps itself.
func (r *rules) engineConfig(v *directoryv1.VirtualServer) smtpd.Config {
	l, p := v.GetLimits(), v.GetProtocol()
	timeout := cmp.Or(l.GetTimeout().AsDuration(), defaultTimeout)
	c := smtpd.Config{
		Hostname:                 r.fqdn,
		Banner:                   cmp.Or(v.GetGreeting(), defaultGreeting),
		LMTP:                     p.GetLmtp(),
		ImplicitTLS:              v.GetTls().GetImplicit(),
		TLSRequired:              r.tlsRequired,
		AuthRequired:             r.authRequired,
		AllowInsecureAuth:        v.GetAuthentication().GetBasicInClear(),
		Proxies:                  parseNetworks(p.GetProxyNetworks()),
		XClients:                 parseNetworks(p.GetXclientNetworks()),
		Without:                  extensionsNamed(p.GetWithout()),
		StrictPaths:              p.GetStrictPaths(),
		StrictHello:              p.GetStrictHello(),
		MaxHeaderSize:            int(l.GetMaxHeaderSize()),
		MaxHeaderLines:           int(l.GetMaxHeaderLines()),
		MaxRecipientDomains:      int(l.GetMaxRecipientDomains()),
		MaxMessages:              int(l.GetMaxMessagesPerConnection()),
		MaxHold:                  p.GetMaxHold().AsDuration(),
		HoldForAnyone:            p.GetHoldForAnyone(),
		MinDeliverBy:             p.GetMinDeliverBy().AsDuration(),
		MaxConnections:           int(l.GetMaxConnections()),
		MaxConnectionsPerClient:  int(l.GetMaxConnectionsPerAddress()),
		MaxHandshakes:            int(l.GetMaxHandshakes()),
		MaxErrors:                cmp.Or(int(l.GetMaxErrors()), defaultMaxErrors),
		MaxIdleCommands:          int(l.GetMaxIdleCommands()),
		MaxRefusedRecipients:     int(l.GetMaxRefusedRecipients()),
		MaxAuthFailures:          int(l.GetMaxAuthFailures()),
		MaxAuthFailuresPerClient: int(l.GetMaxAuthFailuresPerAddress()),
		AuthFailureWindow:        l.GetAuthFailureWindow().AsDuration(),
		AuthFailureDelay:         l.GetAuthFailureDelay().AsDuration(),
		Timeouts: smtpd.Timeouts{
			Command: timeout, Data: timeout, Message: l.GetMessageTimeout().AsDuration(), Handshake: l.GetHandshakeTimeout().AsDuration(),
		},
	}
	if p.GetLmtp() && v.GetGreeting() == "" {
		c.Banner = defaultLMTPGreeting
	}
	if p.GetLineEnds() == directoryv1.LinePolicy_LINE_POLICY_REPAIR {
		c.LineEnds = smtpd.LineEndsRepair
	}
	if p.GetNuls() == directoryv1.LinePolicy_LINE_POLICY_REPAIR {
		c.NULs = smtpd.NULsDrop
	}
	return c
}

// extensionsNamed reads EHLO keywords.
func extensionsNamed(keywords []string) smtpd.Extensions {
	named := map[string]smtpd.Extensions{
		"PIPELINING":  smtpd.ExtPipelining,
		"DSN":         smtpd.ExtDSN,
		"8BITMIME":    smtpd.Ext8BitMIME,
		"CHUNKING":    smtpd.ExtChunking,
		"SMTPUTF8":    smtpd.ExtSMTPUTF8,
		"STARTTLS":    smtpd.ExtSTARTTLS,
		"AUTH":        smtpd.ExtAuth,
		"BINARYMIME":  smtpd.ExtBinaryMIME,
		"REQUIRETLS":  smtpd.ExtRequireTLS,
		"LIMITS":      smtpd.ExtLimits,
		"DELIVERBY":   smtpd.ExtDeliverBy,
		"MT-PRIORITY": smtpd.ExtMTPriority,
	}
	var e smtpd.Extensions
	for _, k := range keywords {
		e |= named[strings.ToUpper(k)]
	}
	return e
}

// stricterLimit is the stricter of two limits, of which 0 means none.
func stricterLimit(a, b int64) int64 {
	if a == 0 || b != 0 && b < a {
		return b
	}
	return a
}

// client is what the rules need to know of the other end.
type client struct {
	ip      netip.Addr
	host    *hostLookup // its name, when it is asked for; nil: it has none
	account string      // "" if not authenticated as a user
	isNode  bool
	// revision of the directory that the node had when it sent the message.
	revision int64
	supposed *suppositions // nil except in [Inquire]
}

// isStranger is who has not said who he is.
func (c client) isStranger() bool { return !c.isNode && c.account == "" }
