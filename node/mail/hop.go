package mail

import (
	"strconv"
	"time"
)

// HopKind is the way a hop is delivered over.
type HopKind uint8

// Hop kinds.
const (
	HopUnreachable HopKind = iota // no path now; wait for the map to change
	HopLocal                      // the mailbox store of this server
	HopNode                       // another node, by mutually authenticated SMTP
	HopSmartHost                  // smart hosts of an SMTP connector or virtual server
	HopMX                         // the MX hosts of Domain
	HopLMTP                       // an LMTP gateway of a foreign connector
	HopDrop                       // a drop directory of a foreign connector
	HopFail                       // never deliverable: Reason and Status tell why
	HopHeld                       // not to be delivered yet: its sender asked for a later time
	HopFrozen                     // not to be delivered: an administrator stopped it
)

// Hop is a next hop: what a link is for. Two hops with equal Key are one link.
type Hop struct {
	Kind HopKind
	// Name is what an operator reads: "paris-2", "smart host relay.example",
	// "example.com (MX)", "local delivery".
	Name string
	// Server is the next node (HopNode).
	Server GUID
	// Connector is the connector the hop leads over; zero inside a group.
	Connector GUID
	// ConnectorName is its name in the directory. HopUnreachable has no Connector, but
	// the name of one that the mail waits for, where there is one.
	ConnectorName string
	// Travel is the connector chosen for the messages, which travels with them
	// to the next node (HopNode, Options.Joins); zero: that node chooses. It may be the one the
	// hop leads over, and often lies further on.
	Travel GUID
	// Exit is the name of the connector over which the mail is to leave the organisation, here or
	// at another node, even while it cannot be reached; "": there is none.
	Exit string
	// RefusedFrom is this server if the hop hands mail to another bridgehead of the connector, because
	// the smart host refuses it from here (HopNode). It is added to Envelope.Visited on the way.
	RefusedFrom GUID
	// Around is the exit that the mail would take if no link were degraded or down, or [NoDetour]. It is added to Envelope.Visited on
	// the way. AroundIsWell says that this exit is sound again, and AroundIsDown that mail cannot go back to it now.
	Around                     GUID
	AroundIsWell, AroundIsDown bool
	// SentBack says that a backup has sent the mail back to the exit Travel, which is added to Envelope.Visited on the way.
	SentBack bool
	// ByRule says that the mark of that name is added to Envelope.Visited on the way (HopNode, Options.Joins).
	ByRule bool
	// Sideways says that the mail goes to the next node in place of leaving here, or fails over, so it may be just as stuck there (HopNode).
	Sideways bool
	// HasTaker says that another bridgehead would try the mail if the smart host refused it from here (HopSmartHost).
	HasTaker bool
	// HeldBefore says that some bridgehead has already held the mail for the smart host (HopSmartHost).
	HeldBefore bool
	// VirtualServer is the one by whose settings mail for the hop is sent, and
	// VirtualServerName its name in the directory; zero: by none of its own.
	VirtualServer     GUID
	VirtualServerName string
	// Hosts are the SMTP addresses to try, in order: "host:port", or "[1.2.3.4]".
	// For HopNode they belong to one server; for HopSmartHost each is one host.
	Hosts []string
	// Domain is the domain to look up (HopMX).
	Domain string
	// Status and Reason: for HopFail and HopUnreachable, and why this way was
	// taken otherwise.
	Status Status
	Reason string
	// TableVersion is the version of the routing table that decided.
	TableVersion uint64
	// Rules are the require rules that apply to the mail.
	Rules Names
	// Redirected says that a rule or an administrator has bound the mail to the connector in its destination.
	Redirected bool
	// RefusesNew says that new mail would fail where this mail waits; see [Hop.ForQueued].
	RefusesNew bool
	// ByHand: an administrator, or a rule, named the host, or it is a server of ours. A slip of theirs returns no
	// mail: what cannot be found is waited for.
	ByHand  bool
	Options HopOptions
}

// HopOptions are the outbound settings of the connector, and of Hop.VirtualServer
// where that leaves them open; zero values mean the defaults.
type HopOptions struct {
	TLS            TLSPolicy
	ImplicitTLS    bool   // smart hosts begin with TLS on any port (RFC 8314 section 3)
	UseHELO        bool   // HELO instead of EHLO
	Account        string // user for AUTH; empty: no AUTH
	PasswordFile   string
	OAuth          *OAuth             // signs Account in with a token instead of a password
	Certificate    *ClientCertificate // is presented to hosts outside
	IPv4Only       bool               // the smart host knows this server by its IPv4 address
	Preset         string             // the connector's preset, which names a row of package provider
	Port           int                // HopMX and smart hosts without a port; 0: 25
	MaxConnections int
	// CertificateNames replace the host's own name under TLSVerified, in the words of the connector.
	CertificateNames []string
	// Glitch is how many failed connections are retried, GlitchWait apart,
	// before the link counts as failed.
	Glitch     int
	GlitchWait time.Duration
	// GlitchChosen says that an administrator has set GlitchWait or ruled such retries out, so no earlier ones are added.
	GlitchChosen bool
	Directory    string // HopDrop
	// RequireTLS: the host must prove who it is and offer REQUIRETLS (RFC 8689
	// section 4.2.1); one that does not never gets the mail.
	RequireTLS bool
	// TLSOptional: DANE and MTA-STS do not hold (RFC 8689 section 4.2.2). Delivery sets it for
	// one connection; no link has it.
	TLSOptional bool
	// NodeOnly: a host that does not prove to be a node gets no mail (Joins).
	NodeOnly bool
	// Stricter says that a rule demands more of the host than the connector does, so a failure says nothing about other mail.
	Stricter bool
	// Shares are those of Hosts, in their order (HopSmartHost); nil: as they are
	// written, the others being spares.
	Shares []int
	// Smart are smart hosts to turn to when no host of Domain answers (HopMX).
	Smart []string
	// Joins: the connector leads to routing groups, so that the host may be a node. One
	// that proves it is met as such ([HopNode]), any other one as a host outside.
	Joins bool
	// Oversize: for messages above the connector's oversize threshold, whose
	// timetable may be another.
	Oversize bool
	// Timetable is when the connector may be used; nil: always.
	Timetable *Timetable
	// Remote: mail waits until the other side asks for it.
	Remote bool
	// Settings is a digest of the settings of Hop.VirtualServer that delivery reads when it
	// opens a connection.
	Settings uint64
}

// TLSPolicy is what a connector asks of the channel.
type TLSPolicy uint8

// TLS policies, weakest first.
const (
	TLSOpportunistic TLSPolicy = iota // use STARTTLS if offered, never verify
	TLSNone
	TLSRequired
	TLSVerified
)

// ForQueued returns the hop for mail that has had a route. If a change takes the route away, the mail waits, so that an undo saves it.
func (h Hop) ForQueued() Hop {
	if h.Kind == HopFail {
		h.Kind, h.Name, h.RefusesNew = HopUnreachable, "currently unreachable", true
	}
	return h
}

// Key tells links apart. A connection keeps the settings that it was opened with, so the key
// has all of them: when one changes, mail moves to another link, and the open connections
// get no more of it.
func (h Hop) Key() string {
	key := h.key()
	if !h.VirtualServer.IsZero() {
		key += "|by " + h.VirtualServer.String()
	}
	if h.Options.Joins && !h.Travel.IsZero() {
		key += "|for " + h.Travel.String() // as for HopNode
	}
	if !h.RefusedFrom.IsZero() {
		key += "|refused"
	}
	if !h.Around.IsZero() {
		key += "|around " + h.Around.String()
	}
	if h.SentBack {
		key += "|back"
	}
	if h.ByRule {
		key += "|by rule"
	}
	if h.Options.RequireTLS {
		key += "|requiretls"
	}
	if h.Options.Oversize {
		key += "|oversize"
	}
	return key + h.channel()
}

// channel is the part of the key that says how connections are made.
func (h Hop) channel() string {
	o := &h.Options
	switch h.Kind {
	case HopNode, HopLMTP, HopDrop, HopSmartHost, HopMX:
	default:
		return ""
	}
	b := make([]byte, 0, 128)
	for _, n := range [...]uint64{o.Settings, uint64(o.TLS), uint64(o.Port)} {
		b = strconv.AppendUint(append(b, '|'), n, 36)
	}
	for _, on := range [...]bool{o.UseHELO, o.ImplicitTLS, o.IPv4Only, o.Joins, o.NodeOnly, o.Stricter, h.ByHand && h.Kind != HopNode} {
		b = strconv.AppendBool(append(b, '|'), on)
	}
	for _, list := range [...][]string{{o.Account, o.PasswordFile, o.Directory, o.Preset, string(h.Rules)}, h.Hosts, o.Smart} {
		for _, text := range list {
			b = append(append(b, ';'), text...)
		}
		b = append(b, '|')
	}
	for _, name := range o.CertificateNames {
		b = append(append(b, name...), ',')
	}
	return string(o.appendSignIn(b))
}

func (h Hop) key() string {
	switch h.Kind {
	case HopUnreachable:
		return "unreachable"
	case HopLocal:
		return "local"
	case HopNode:
		// All messages of a link get one passport's worth of routing.
		return "node:" + h.Server.String() + ":" + h.Connector.String() + ":" + h.Travel.String()
	case HopSmartHost:
		return "smarthost:" + h.Connector.String()
	case HopMX:
		return "mx:" + h.Connector.String() + ":" + h.Domain
	case HopLMTP:
		return "lmtp:" + h.Connector.String()
	case HopDrop:
		return "drop:" + h.Connector.String()
	case HopHeld:
		return "held"
	case HopFrozen:
		return "frozen"
	}
	return "fail:" + h.Status.String() + h.Exit // reports depend on the exit
}
