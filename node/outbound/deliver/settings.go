package deliver

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"time"

	"golang.org/x/sys/unix"

	"github.com/postroad/postroad/node/cluster/transport"
	"github.com/postroad/postroad/node/mail"
)

// Settings are the outbound settings of one virtual server. They may change while an Agent runs, but a
// connection keeps the ones that it began with. Only Timeouts.Idle applies to connections to nodes.
type Settings struct {
	// VirtualServer names the virtual server that these settings are of, for the tap.
	VirtualServer string
	// Resolver finds the hosts; nil: Options.Resolver.
	Resolver Resolver
	// Proofs are DANE and MTA-STS.
	Proofs Proofs
	// VerifyForPassword demands TLS and a valid certificate of the hosts that get the hop's password, whatever its TLS policy is.
	VerifyForPassword bool
	// NodesNeedTLS demands TLS of a host behind a connector that gives the name of one of our nodes, whatever the TLS policy is.
	NodesNeedTLS bool
	// Hostname is the name for EHLO and HELO; "": Options.Hostname.
	Hostname string
	// Timeouts; zero fields are those of Options.
	Timeouts Timeouts
	// Sources are addresses to connect from, at most one of each family; a family
	// without one is not used. Empty: the system chooses.
	Sources []netip.Addr
	// MaxTransactions ends a connection after that many messages; 0: no limit.
	MaxTransactions int
	// MaxRecipients is how many recipients the host takes in one transaction; 0: not known.
	MaxRecipients int
	// MayDetour says that the hop's mail might have another way if its link were degraded.
	MayDetour bool
	// Masquerade hides the organisation's own domains from hosts outside.
	Masquerade Masquerade
	// Scanner reports whether the host at an address is a content scanner, which sends the mail back to
	// us. It may be nil.
	Scanner func(netip.Addr) bool
	// Ticket returns the ENVID for a scanner, and a remark for tracking or "". offered says whether the scanner
	// takes an ENVID. It may be nil.
	Ticket func(e *mail.Envelope, offered bool) (envelopeID, remark string)
	// Protected returns the value of the [mail.ProtectedField], or "" if the host gets none. It may be nil.
	Protected func(*mail.Envelope) string
	// ReversePath returns the envelope sender for outside hosts, which SRS changes for forwarded mail. It
	// may be nil.
	ReversePath func(*mail.Transaction) mail.Address
	// Rewrite applies the departure rules to the copy for a host outside; nil: there are none.
	Rewrite func(*mail.Envelope, Outgoing) (Outgoing, error)
	// UnpackTNEF reports whether a domain is to get Outlook's winmail.dat as ordinary attachments. It may be nil.
	UnpackTNEF func(domain string) bool
}

// smartGreeting is the default timeout for the greeting of a smart host. It is short because a silent
// smart host is more likely broken than busy.
const smartGreeting = time.Minute

// settings returns the current settings for a hop, with the defaults filled in.
func (a *Agent) settings(hop mail.Hop) Settings {
	var s Settings
	if a.opts.Settings != nil {
		s = a.opts.Settings(hop)
	}
	if s.Resolver == nil {
		s.Resolver = a.opts.Resolver
	}
	if s.Hostname == "" {
		s.Hostname = a.opts.Hostname
	}
	return s
}

// limits are the timeouts for the host behind a hop.
func (a *Agent) limits(s *Settings, hop mail.Hop) Timeouts {
	if hop.Kind == mail.HopNode {
		t := a.opts.NodeTimeouts
		if s.Timeouts.Idle > 0 {
			t.Idle = s.Timeouts.Idle
		}
		return t
	}
	t := s.Timeouts
	if t.Greeting <= 0 && a.opts.Timeouts.Greeting == outsideTimeouts.Greeting && hop.Kind == mail.HopSmartHost {
		t.Greeting = smartGreeting
	}
	t.fill(a.opts.Timeouts)
	return t
}

// unackedFor is how long data to another node may stay unacknowledged. TCP outlasts a shorter outage by itself. After a longer
// one, its backoff would keep the connection silent for minutes. Mail with a better way does not wait so long.
const unackedFor = 45 * time.Second

func limitUnacked(c *net.TCPConn) error {
	raw, err := c.SyscallConn()
	if err != nil {
		return err
	}
	var set error
	err = raw.Control(func(fd uintptr) {
		set = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(unackedFor.Milliseconds()))
	})
	return errors.Join(err, set)
}

// dial opens the stream, from the source address that is set for its family.
func (a *Agent) dial(ctx context.Context, s *Settings, hop mail.Hop, at endpoint) (net.Conn, error) {
	outside := hop.Kind == mail.HopMX || hop.Kind == mail.HopSmartHost
	if hop.Kind == mail.HopNode {
		conn, err := a.opts.DialNode(ctx, at.address)
		if c, ok := conn.(*net.TCPConn); ok && err == nil {
			if err := limitUnacked(c); err != nil {
				return nil, errors.Join(err, c.Close())
			}
		}
		return conn, err
	}
	dialer := a.dialer
	if system, ok := dialer.(*net.Dialer); ok && (hop.Kind == mail.HopSmartHost || hop.Kind == mail.HopLMTP) {
		// All mail of the hop waits for this host, so keep-alives look for a dead connection. MX hosts get
		// none, because a connection that is cut before the final reply may deliver twice.
		probing := *system
		probing.KeepAliveConfig = transport.KeepAlive()
		dialer = &probing
	}
	if !outside || len(s.Sources) == 0 || at.network != "tcp" {
		return connectBy(ctx, dialer, at)
	}
	to, err := netip.ParseAddrPort(at.address)
	if err != nil {
		return connectBy(ctx, dialer, at)
	}
	for _, from := range s.Sources {
		if from.Is4() == to.Addr().Unmap().Is4() {
			d := net.Dialer{}
			if own, ok := dialer.(*net.Dialer); ok {
				d = *own
			}
			d.LocalAddr = net.TCPAddrFromAddrPort(netip.AddrPortFrom(from, 0))
			return connectBy(ctx, &d, at)
		}
	}
	return nil, &net.AddrError{Err: "no source address of this family is set", Addr: to.Addr().String()}
}
