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

// This file translates a VirtualServer object of the configuration into the rules by which sessions decide, and into
// the configuration of the protocol engine (package smtpd). A node is a server of this cluster.

// These defaults are those of Exchange 2000.
const (
	defaultMaxRecipients = 64000
	defaultMaxErrors     = 20
	defaultTimeout       = 10 * time.Minute
	defaultGreeting      = "Postroad ESMTP"
	defaultLMTPGreeting  = "Postroad LMTP"
)

// rules holds a virtual server's settings, and those of the organisation that concern it, in the form in which sessions
// use them. It is immutable, and a change of the configuration makes a new one.
type rules struct {
	guid             mail.GUID
	fqdn             string
	milterDaemonName string
	// hopCount is the most Received fields that a client's message may have.
	hopCount    int
	answersVRFY bool
	paused      bool
	// reverseLookup puts each client's verified host name into the Received field.
	reverseLookup bool

	onlyListedClients bool
	clients           []netip.Prefix
	oldDevices        *directoryv1.OldDevices
	completeAddresses bool
	// server names the Server that runs the virtual server.
	server string

	admission  admission
	senderAuth senderAuthentication

	implicitTLS bool
	tlsRequired bool
	// hidesTLS is nil unless tls.hiddenFrom has entries.
	hidesTLS     func(client netip.Addr, hello string) bool
	authRequired bool
	// noBasic turns off the mechanisms that use a password.
	noBasic bool
	// noIntegrated keeps nodes from signing in with their certificates.
	noIntegrated bool
	// basicInClear allows passwords without TLS.
	basicInClear  bool
	dovecotSocket string
	// ldap is nil unless an LDAP directory checks passwords.
	ldap    *ldapRules
	windows *directoryv1.WindowsAuthentication
	// channelBinding offers SCRAM-SHA-256-PLUS.
	channelBinding bool

	// maxMessageSize is the stricter of the virtual server's limit and organizationMaxSize. Sizes are in octets, and 0
	// means no limit.
	maxMessageSize      int64
	organizationMaxSize int64
	maxSessionSize      int64
	// These are the virtual server's and the organisation's limits for the recipients of one message.
	maxRecipients, organizationMaxRecipients int

	rateLimits []rateLimit

	relay        relayRules
	filters      filters
	sender       senderRules
	recipient    recipientRules
	blockLists   blockLists
	displayNames displayNames
	checks       []check

	serverName string
	mailRules  mailrule.Rules
	// fieldLimits returns how long the header fields may be that rules search. It is computed at its first use.
	fieldLimits func() mailrule.FieldLimits

	// order has only the entries of the settings that are set, and fullOrder has all. See list.go.
	order, fullOrder order
}

// newRules reads the settings of a virtual server.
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
		onlyListedClients: len(v.Spec.GetClients()) > 0,
		clients:           parseNetworks(directory.ClientNetworks(v.Spec)),
		oldDevices:        v.Spec.GetOldDevices(),
		completeAddresses: v.Spec.GetCompleteAddresses(),
		server:            server.Name,
		admission:         newAdmission(v, conf),
		senderAuth:        newSenderAuthentication(v.Spec, conf),
		implicitTLS:       v.Spec.GetTls().GetImplicit(),
		tlsRequired:       v.Spec.GetTls().GetRequired(),
		hidesTLS:          hidesTLS(v, conf),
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
		sender:                    newSenderRules(v.Spec.GetSenderPolicy(), conf),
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

// inClients reports whether the setting clients admits an address. An empty setting admits all.
func (r *rules) inClients(ip netip.Addr) bool {
	return !r.onlyListedClients || inNetworks(r.clients, ip) || r.relay.list.devices.Lists(ip)
}

// engineConfig returns the settings that the protocol engine enforces itself. TLS certificates and the node's own
// dependencies are added by virtual.prepare.
func (r *rules) engineConfig(v *directoryv1.VirtualServer) smtpd.Config {
	l, p := v.GetLimits(), v.GetProtocol()
	timeout := cmp.Or(l.GetTimeout().AsDuration(), defaultTimeout)
	c := smtpd.Config{
		Hostname:                 r.fqdn,
		Banner:                   cmp.Or(v.GetGreeting(), defaultGreeting),
		LMTP:                     p.GetLmtp(),
		ImplicitTLS:              v.GetTls().GetImplicit(),
		HidesTLS:                 r.hidesTLS,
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

// extensionsNamed returns the SMTP extensions that EHLO keywords name. It ignores unknown keywords.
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

// stricterLimit returns the smaller of two limits, where 0 means no limit.
func stricterLimit(a, b int64) int64 {
	switch {
	case a == 0:
		return b
	case b == 0:
		return a
	}
	return min(a, b)
}

// client describes the other end of a connection for the rules.
type client struct {
	ip netip.Addr
	// atOwnAddress is true if ip is an address of the node's container.
	atOwnAddress bool
	// host looks up the client's host name. It is nil if the client is taken to have none.
	host *hostLookup
	// account is the name of the user who has signed in, or empty.
	account string
	// isNode is true if the client has signed in as a node.
	isNode bool
	// revision is the revision of the directory that the node had when it sent the present message.
	revision int64
	// supposed is nil except for the simulated clients of [Inquire].
	supposed *suppositions
}

// isStranger reports whether the client is neither a node nor signed in. A stranger may still be trusted to relay
// because of its address.
func (c client) isStranger() bool { return !c.isNode && c.account == "" }
