package vserver

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"io"
	"net"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/zap"

	"github.com/postroad/postroad/internal/budget"
	"github.com/postroad/postroad/node/border/authenticate"
	"github.com/postroad/postroad/node/border/milter"
	"github.com/postroad/postroad/node/cluster/cutoff"
	"github.com/postroad/postroad/node/inbound/httpd"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/dialog"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
	"github.com/postroad/postroad/store/directory"
)

// Directory is what a virtual server asks; the catalog of the node. An error
// means that it cannot tell now.
type Directory interface {
	// Config is the present configuration, never nil.
	Config() *directory.Configuration
	// Lookup finds a recipient by any of its addresses (directory.AddressKey).
	Lookup(addressKey string) (*directoryv1.Object, bool, error)
}

// Submitter takes messages in. When Submit returns nil the message is durable
// and s.Envelope is complete. An error with a method "Reply() mail.Reply" is
// answered in its words, an error that content gave in that error's; any other
// gets 451.
type Submitter interface {
	Submit(s *mail.Submission, content io.Reader) error
}

// Precheck knows what would become of the recipients of one transaction: what can be refused now
// needs no report later. It must be fast.
type Precheck interface {
	// Recipient says why a recipient, whom this virtual server would take, could only be returned
	// to the sender. nil: nothing is known against it, or nobody can tell now.
	Recipient(to mail.Address) *mail.Outcome
	// Oversize says why a message of a size could not leave for such a recipient. nil: it could.
	Oversize(to mail.Address, size int64) *mail.Outcome
	// Counts says that the sender has a limit of recipients in place of the organisation's, to
	// which Recipient holds him.
	Counts() bool
}

// Deps is what the virtual servers of a node work with.
type Deps struct {
	Self      mail.GUID // this node's Server object
	Directory Directory
	Submitter Submitter
	// NewBatch begins a batch for the mail of another node. nil: each message is stored alone.
	NewBatch func() Batch
	// API serves the api.bindings of all virtual servers; nil: they are ignored.
	API *httpd.Service
	// Precheck begins the forecast for a transaction. size is what the client has declared, 0
	// if nothing. nil: nothing is foreseen.
	Precheck func(e *mail.Envelope, size int64) Precheck
	// Callout says what the next host would answer to mail for an address. If it is nil, all addresses pass.
	Callout func(context.Context, mail.Address) mail.Outcome
	// Full says whether new messages must wait for room: 452 4.3.1. nil: never.
	Full func() bool
	// Copies says whether a virtual server can have the second copies that it requires. nil: always.
	Copies func(virtualServer mail.GUID) bool
	// HasKeeper gives the answer of Copies without counting a refusal. nil: always.
	HasKeeper func(virtualServer mail.GUID) bool
	// Provisional says that the configuration may be out of date, so that no refusal may be permanent. nil: never.
	Provisional func() bool
	// Slow says whether mail from outside is to come more slowly. nil: never.
	Slow func() bool
	// Node names the node of this organisation at the other end of a TLS
	// connection. nil: nobody is a node.
	Node func(tls.ConnectionState) (mail.GUID, bool)
	// Connections ends the connections of withdrawn certificates. It may be nil.
	Connections *cutoff.Set
	// LinkState takes connections of nodes that send X-LINK2STATE; nil: it is not
	// offered.
	LinkState LinkState
	// Triggers gives out the mail of remote-triggered connectors; nil: ETRN, ATRN
	// and TURN are not offered.
	Triggers Triggers
	// TLS is the node's own identity, for virtual servers without a certificate
	// of their own. nil: those offer no STARTTLS.
	TLS *tls.Config
	// ACME gives the certificate of a host name in tls.acme and its file, or nil before the first
	// arrives. nil: tls.acme is ignored.
	ACME func(name string) (_ *tls.Certificate, file string)
	// ForNode says whether a client asks for the node's own identity rather than
	// for a host; nil: nobody does.
	ForNode func(*tls.ClientHelloInfo) bool
	// Resolver asks DNS; nil: nothing has a name, and nobody is on a list.
	Resolver Resolver
	// SenderDNS gives the resolver for SPF, DKIM and DMARC to a virtual server that checks them.
	SenderDNS func(virtualServer mail.GUID) (authenticate.Resolver, error)
	// Archive keeps a message that a filter has caught; nil: they are not kept.
	Archive func(e *mail.Envelope, why string, content io.Reader) error
	// Milters has the mail filters of virtual servers; nil: none is asked.
	Milters *milter.Set
	// ClientRoots verify the client certificates that milters are told of; nil: the system's.
	ClientRoots *x509.CertPool
	// Discarded is told of recipients whom they have dropped in silence. Milters needs it.
	Discarded func(e *mail.Envelope, to []mail.Recipient, why string)
	// NoteDiscarded stores the events for webhooks about recipients that a milter or a message filter drops in silence. If the message
	// has other recipients, store writes the events together with it; otherwise store is nil. nil: there are no events.
	NoteDiscarded func(e *mail.Envelope, to []mail.Recipient, why string, store func([]mail.SpoolNote) error) error
	// Refused gets an event for each refusal of a client. It must not block. nil: nobody wants them.
	Refused func(mail.Event)
	// Top adds to a row of `postroadctl top`. It must not block. nil: nothing is counted.
	Top func(table trackingv1.TopTableKind, name string, counts *trackingv1.TopCounts)
	// Devices records what relay clients send, and which clients are refused. nil: nothing is recorded.
	Devices DeviceRecorder
	// Memory is the node's budget, from which large headers and long lists of recipients are held. It may be nil.
	Memory *budget.Budget
	// Data is the node's folder, for protocol logs.
	Data string
	// Inbound hears the dialogues of the virtual servers. Outbound has the dialogues of delivery, for
	// protocol logs. Both may be nil.
	Inbound, Outbound *dialog.Tap
	// Metrics; nil: none.
	Metrics prometheus.Registerer
	// MaxConnections is how many clients may be connected to all virtual servers
	// together; 0: no bound.
	MaxConnections int
	// Listen opens a listener for a binding; nil: TCP. If the listener has a method Leave, Shutdown
	// calls that before Close, so that the port can stay open for the next process.
	Listen func(address string) (net.Listener, error)
	Logger *zap.Logger // nil logs nothing

	searches *searchLane // shared by all virtual servers
}

func (d Deps) withDefaults() Deps {
	if d.searches == nil {
		d.searches = newSearchLane()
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
	if d.Full == nil {
		d.Full = func() bool { return false }
	}
	if d.Node == nil {
		d.Node = func(tls.ConnectionState) (mail.GUID, bool) { return mail.GUID{}, false }
	}
	if d.ForNode == nil {
		d.ForNode = func(*tls.ClientHelloInfo) bool { return false }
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

// isDrained: this server takes no new mail but what other nodes hand over for its
// own mailboxes.
func (d *Deps) isDrained() bool {
	s, _ := d.Directory.Config().ServerByGUID(d.Self)
	return s.Spec.GetDrain() == directoryv1.DrainMode_DRAIN_MODE_HARD
}
