package vserver

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"net/netip"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/zap"

	"github.com/postroad/postroad/internal/budget"
	"github.com/postroad/postroad/node/border/authenticate"
	"github.com/postroad/postroad/node/border/mailrule"
	"github.com/postroad/postroad/node/border/milter"
	"github.com/postroad/postroad/node/cluster/cutoff"
	"github.com/postroad/postroad/node/inbound/checkpoint"
	"github.com/postroad/postroad/node/inbound/httpd"
	"github.com/postroad/postroad/node/inbound/smtpd"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/dialog"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
	"github.com/postroad/postroad/store/directory"
)

// This file lists what the virtual servers need from the rest of their node, which is one server of the cluster.

// Directory is the node's copy of the organisation's configuration and recipients. An error of Lookup means that the
// answer is not known now.
type Directory interface {
	// Config is the present configuration, never nil.
	Config() *directory.Configuration
	// Lookup finds a recipient by any of its addresses (directory.AddressKey).
	Lookup(addressKey string) (*directoryv1.Object, bool, error)
	// RecipientByName finds a recipient by its exact name.
	RecipientByName(name string) (*directoryv1.Object, bool, error)
}

// Submitter stores accepted messages. When Submit returns nil, the message is durable and s.Envelope is complete. An
// error with a method "Reply() mail.Reply" gives the client that reply. An error from reading content keeps its own
// reply, and any other error becomes 451.
type Submitter interface {
	Submit(s *mail.Submission, content io.Reader) error
}

// Precheck tells during one transaction whether mail for a recipient could only bounce. A recipient that is refused in
// the dialogue needs no bounce later. Its methods must be fast.
type Precheck interface {
	// Recipient returns the failure that mail for an address would meet. It returns nil if none is known, or if that
	// cannot be told now.
	Recipient(to mail.Address) *mail.Outcome
	// Oversize returns the failure that a message of a size would meet on its way to a recipient, or nil.
	Oversize(to mail.Address, size int64) *mail.Outcome
	// Counts reports whether the sender has a personal limit of recipients. Recipient then enforces that limit, and the
	// organisation's limit does not apply.
	Counts() bool
}

// Deps holds the dependencies of a node's virtual servers. Self, Directory and Submitter are needed to accept mail. The
// comments say what happens without the others.
type Deps struct {
	// Self is the GUID of this node's Server object.
	Self      mail.GUID
	Directory Directory
	Submitter Submitter
	// NewBatch begins a batch for the mail of another node. If it is nil, each message is stored alone.
	NewBatch func() Batch
	// Transfers remembers the transfers from other nodes. If it is nil, XCHECKPOINT is not offered.
	Transfers *checkpoint.Store
	// API serves the api.bindings of all virtual servers. If it is nil, they are ignored.
	API *httpd.Service
	// Precheck begins the precheck of a transaction. size is the size that the client has declared, or 0. If the
	// function is nil, there is no precheck.
	Precheck func(e *mail.Envelope, size int64) Precheck
	// Callout says what the next host would answer to mail for an address. If it is nil, all addresses pass.
	Callout func(context.Context, mail.Address) mail.Outcome
	// Full reports whether the node lacks room for new messages, which then get 452 4.3.1. It may be nil.
	Full func() bool
	// Copies reports whether another node can store the second copies of messages that a virtual server requires. If it
	// is nil, mail never waits for that.
	Copies func(virtualServer mail.GUID) bool
	// HasKeeper gives the answer of Copies without counting a refusal. It may be nil.
	HasKeeper func(virtualServer mail.GUID) bool
	// Provisional reports whether the configuration may be out of date, so that no refusal may be permanent. It may be
	// nil.
	Provisional func() bool
	// Outdated reports whether the directory is known to lack changes, so that unknown recipients are deferred. It may be
	// nil.
	Outdated func() bool
	// Requirements returns the version of the require rules by which this node routes. It may be nil.
	Requirements func() uint64
	// Slow reports whether untrusted clients are to be delayed, because the node is short of resources. It may be nil.
	Slow func() bool
	// DefersBlocked reports whether a new message is to be deferred, because its client is blocked and disk space runs short. It may be nil.
	DefersBlocked func(*mail.Envelope) bool
	// Node identifies the node of this cluster at the other end of a TLS connection. If it is nil, no client is a node.
	Node func(tls.ConnectionState) (mail.GUID, bool)
	// Connections ends the connections of withdrawn certificates. It may be nil.
	Connections *cutoff.Set
	// LinkState takes over the connections on which nodes send X-LINK2STATE to exchange routing information. If it is
	// nil, that command is not offered.
	LinkState LinkState
	// Forwarder takes over the connections on which hosts of the organisation ask for forwarding. It may be nil.
	Forwarder smtpd.Tunnel
	// Triggers releases mail that waits until its receiver asks for it. If it is nil, ETRN, ATRN and TURN are not
	// offered.
	Triggers Triggers
	// TLS has the node's certificate, which virtual servers without their own use. If it is nil, those offer no
	// STARTTLS.
	TLS *tls.Config
	// ACME returns the certificate of a host name in tls.acme and its file, or nil before the first has arrived. If the
	// function is nil, tls.acme is ignored.
	ACME func(name string) (_ *tls.Certificate, file string)
	// ForNode reports whether a TLS client asks for the node's certificate rather than for that of a host name. It may
	// be nil.
	ForNode func(*tls.ClientHelloInfo) bool
	// ForForwarding reports whether a TLS client asks for forwarding, even while that is off. It may be nil.
	ForForwarding func(*tls.ClientHelloInfo) bool
	// HasNodeCertificate is like Node, but also accepts a node that the configuration does not list yet. It grants no
	// right, and may be nil.
	HasNodeCertificate func(tls.ConnectionState) bool
	// Resolver asks DNS. If it is nil, no client has a host name or is on a block list.
	Resolver Resolver
	// SenderDNS gives the resolver for SPF, DKIM and DMARC to a virtual server that checks them. If it is nil, every
	// lookup fails.
	SenderDNS func(virtualServer mail.GUID) (authenticate.Resolver, error)
	// Archive keeps a message that a message filter has caught. If it is nil, the message is thrown away.
	Archive func(e *mail.Envelope, why string, content io.Reader) error
	// Milters has the milters of the virtual servers. If it is nil, none is asked.
	Milters *milter.Set
	// ClientRoots verify the client certificates that milters are told of. If it is nil, the system's roots do.
	ClientRoots *x509.CertPool
	// Discarded tells message tracking of recipients that a milter has dropped. It must be set if Milters is.
	Discarded func(e *mail.Envelope, to []mail.Recipient, why string)
	// NoteDiscarded stores the events for webhooks about recipients that a milter, a check or a message filter drops in
	// silence. If the message has other recipients, it calls store, which writes the events together with the message.
	// Otherwise store is nil. If NoteDiscarded is nil, there are no events.
	NoteDiscarded func(e *mail.Envelope, to []mail.Recipient, why string, store func([]mail.SpoolNote) error) error
	// Refused gets an event for each refusal of a client. It must not block, and may be nil.
	Refused func(mail.Event)
	// Top adds to a row of `postroadctl top`. It must not block, and may be nil.
	Top func(table trackingv1.TopTableKind, name string, counts *trackingv1.TopCounts)
	// Devices records what relay clients send, and which clients are refused. It may be nil.
	Devices DeviceRecorder
	// IsOwnAddress reports whether an address is that of the node's container. It may be nil.
	IsOwnAddress func(netip.Addr) bool
	// Memory is the node's budget, from which large headers and long lists of recipients are held. It may be nil.
	Memory *budget.Budget
	// Data is the node's folder. Protocol logs, temporary files and self-signed certificates go there.
	Data string
	// Inbound gets the lines of the virtual servers' dialogues. Outbound supplies the lines of delivery's dialogues,
	// for protocol logs. Both may be nil.
	Inbound, Outbound *dialog.Tap
	// Metrics registers the metrics. It may be nil.
	Metrics prometheus.Registerer
	// MaxConnections limits the connections of all virtual servers together. 0 means no limit.
	MaxConnections int
	// Listen opens a listener for a binding, and defaults to TCP. If the listener has a method Leave, Shutdown calls
	// that before Close, so that the port can stay open for the next process.
	Listen func(address string) (net.Listener, error)
	// Logger may be nil.
	Logger *zap.Logger

	// searches makes the long content searches of all virtual servers take turns.
	searches *searchLane
	// ownClients has the clients that have come from the container's own address.
	ownClients *ownClientLog
	// passwordCache spares all virtual servers the hash of a password that one of them has just accepted.
	passwordCache *passwordCache
	// requirements has the require rules, which a message needs if its header is rewritten.
	requirements *mailrule.RequirementsCache
}

// withDefaults returns a copy in which many optional dependencies have a default, so that their callers need not test
// for nil.
func (d Deps) withDefaults() Deps {
	if d.searches == nil {
		d.searches = newSearchLane()
	}
	if d.ownClients == nil {
		d.ownClients = &ownClientLog{last: map[string]OwnClients{}}
	}
	if d.passwordCache == nil {
		d.passwordCache = newPasswordCache()
	}
	if d.requirements == nil {
		d.requirements = &mailrule.RequirementsCache{}
	}
	if d.IsOwnAddress == nil {
		d.IsOwnAddress = func(netip.Addr) bool { return false }
	}
	if d.SenderDNS == nil {
		d.SenderDNS = func(mail.GUID) (authenticate.Resolver, error) { return nil, errors.ErrUnsupported }
	}
	if d.Logger == nil {
		d.Logger = zap.NewNop()
	}
	if d.NoteDiscarded == nil {
		d.NoteDiscarded = func(_ *mail.Envelope, _ []mail.Recipient, _ string, store func([]mail.SpoolNote) error) error {
			if store == nil {
				return nil
			}
			return store(nil)
		}
	}
	if d.Refused == nil {
		d.Refused = func(mail.Event) {}
	}
	if d.Top == nil {
		d.Top = func(trackingv1.TopTableKind, string, *trackingv1.TopCounts) {}
	}
	if d.Slow == nil {
		d.Slow = func() bool { return false }
	}
	if d.Provisional == nil {
		d.Provisional = func() bool { return false }
	}
	if d.Requirements == nil {
		d.Requirements = func() uint64 { return 0 }
	}
	if d.Outdated == nil {
		d.Outdated = func() bool { return false }
	}
	if d.Full == nil {
		d.Full = func() bool { return false }
	}
	if d.Node == nil {
		d.Node = func(tls.ConnectionState) (mail.GUID, bool) { return mail.GUID{}, false }
	}
	if d.ForNode == nil {
		d.ForNode = func(*tls.ClientHelloInfo) bool { return false }
	}
	if d.ForForwarding == nil {
		d.ForForwarding = func(*tls.ClientHelloInfo) bool { return false }
	}
	if d.HasNodeCertificate == nil {
		d.HasNodeCertificate = func(tls.ConnectionState) bool { return false }
	}
	if d.Archive == nil {
		d.Archive = func(_ *mail.Envelope, _ string, content io.Reader) error {
			_, err := io.Copy(io.Discard, content)
			return err
		}
	}
	if d.Listen == nil {
		d.Listen = func(address string) (net.Listener, error) { return net.Listen("tcp", address) }
	}
	return d
}

// isDrained reports whether an administrator has drained this node fully, so that it takes mail only from other nodes.
func (d *Deps) isDrained() bool {
	conf := d.Directory.Config()
	s, _ := conf.ServerByGUID(d.Self)
	return conf.DrainOf(s) == directoryv1.DrainMode_DRAIN_MODE_HARD
}
