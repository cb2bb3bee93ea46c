package admin

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/dialog"
	"github.com/postroad/postroad/node/observe/livelog"
	logv1 "github.com/postroad/postroad/proto/postroad/log/v1"
	"github.com/postroad/postroad/store/directory"
)

const (
	// tracedLines is how many lines a node holds for one trace before it drops the oldest.
	tracedLines = 4096
	// lookupWithin bounds the search for a peer's addresses. Without them its name still matches.
	lookupWithin = 2 * time.Second
)

// TraceSMTP sends the dialogues with a peer from now on.
func (l *logService) TraceSMTP(req *logv1.TraceSMTPRequest, out grpc.ServerStreamingServer[logv1.TraceSMTPResponse]) (err error) {
	l.s.spellRequest(req)
	ctx := out.Context()
	self := l.s.cfg.Node.Status().GetName()
	one := &logv1.TraceSMTPRequest{Peer: req.GetPeer(), Match: req.GetMatch(), By: l.s.who(ctx, req.GetBy())}
	if one.GetMatch() == nil {
		if one.Match, err = l.match(ctx, req.GetPeer()); err != nil {
			return status.Errorf(codes.InvalidArgument, "peer: %v", err)
		}
	}
	matches, err := matcher(one.GetMatch())
	if err != nil {
		return status.Errorf(codes.InvalidArgument, "match: %v", err)
	}
	stream := live[*logv1.DialogLine]{s: l.s, node: req.GetNode(), allNodes: req.GetAllNodes()}
	stream.own = func(ctx context.Context, emit func(batch[*logv1.DialogLine]) bool) {
		// The event admin_change follows only when the trace has ended.
		l.s.cfg.Logger.Info("smtp_trace_started", zap.String("peer", one.GetPeer()), zap.Strings("networks", one.GetMatch().GetNetworks()),
			zap.Strings("names", one.GetMatch().GetNames()), zap.String("who", one.GetBy()))
		ring := livelog.NewRing[dialog.Line](tracedLines)
		start := ring.After(0).Position
		for _, tap := range l.s.cfg.Taps {
			defer tap.Listen(func(line dialog.Line) {
				if matches(line.Peer) {
					ring.Add(line)
				}
			})()
		}
		drain(ctx, ring, self, start, func(heard []dialog.Line, _ bool) (lines []*logv1.DialogLine) {
			for _, line := range heard {
				lines = append(lines, dialogLine(self, line))
			}
			return lines
		}, emit)
	}
	stream.ask = func(ctx context.Context, conn grpc.ClientConnInterface, _ string, _ uint64) (func() (batch[*logv1.DialogLine], error), error) {
		from, err := logv1.NewLogServiceClient(conn).TraceSMTP(ctx, one)
		return receiver[*logv1.DialogLine](from), err
	}
	stream.send = func(b batch[*logv1.DialogLine], first bool) error {
		resp := &logv1.TraceSMTPResponse{Lines: b.lines, Progress: b.progress}
		if first {
			resp.Match = one.GetMatch()
		}
		return out.Send(resp)
	}
	return stream.run(ctx)
}

func dialogLine(node string, l dialog.Line) *logv1.DialogLine {
	line := &logv1.DialogLine{
		TimeUnixUs: l.Time.UnixMicro(), Node: node, Connection: l.Connection, Outbound: l.Outbound, Host: l.Host, Sent: l.Sent(), Text: l.Text,
		Kind: logv1.DialogKind(logv1.DialogKind_value["DIALOG_KIND_"+strings.ToUpper(l.Kind.String())]), VirtualServer: l.VirtualServer,
	}
	if l.Remote.IsValid() {
		line.Remote = l.Remote.String()
	}
	return line
}

// match finds the networks and names that a peer stands for.
func (l *logService) match(ctx context.Context, peer string) (*logv1.PeerMatch, error) {
	m := &logv1.PeerMatch{}
	if peer == "" {
		return m, nil
	}
	if ip, err := netip.ParseAddr(strings.Trim(peer, "[]")); err == nil {
		return &logv1.PeerMatch{Networks: []string{networkOf(ip)}}, nil
	}
	if network, err := netip.ParsePrefix(peer); err == nil {
		return &logv1.PeerMatch{Networks: []string{network.Masked().String()}}, nil
	}
	host := mail.DomainKey(peer)
	m.Names = []string{host}
	servers, _, _, _ := l.s.cfg.Catalog.Objects(directory.KindServer, l.s.spell(peer, directory.KindServer))
	switch {
	case len(servers) > 0:
		spec := servers[0].GetServer()
		m.Names = slices.Compact([]string{mail.DomainKey(servers[0].GetMetadata().GetName()), mail.DomainKey(spec.GetFqdn())})
		host, _, _ = net.SplitHostPort(directory.SMTPAddress(spec))
	case !isHostName(host):
		return nil, fmt.Errorf(
			"%q is not an IP address, a network, a host name or a node; write it without a port, like 192.0.2.7, 192.0.2.0/24 or mx.example.com", peer)
	}
	ctx, cancel := context.WithTimeout(ctx, lookupWithin)
	defer cancel()
	addresses, _ := l.s.cfg.Lookup(ctx, "ip", host) // The caller sees which addresses were found.
	for _, ip := range addresses {
		// Nodes on one host share the loopback address with each other and with all local clients.
		if len(servers) == 0 || !ip.IsLoopback() {
			m.Networks = append(m.Networks, networkOf(ip))
		}
	}
	return m, nil
}

func networkOf(ip netip.Addr) string {
	ip = ip.Unmap().WithZone("")
	return netip.PrefixFrom(ip, ip.BitLen()).String()
}

// isHostName refuses a mistyped address, which would match nothing in silence.
func isHostName(name string) bool {
	const digits = "0123456789."
	return strings.Trim(name, digits) != "" && strings.Trim(name, digits+"abcdefghijklmnopqrstuvwxyz-_") == ""
}

// matcher returns the test for the connections that m selects. The test runs for every line of
// every dialogue, so it does not allocate.
func matcher(m *logv1.PeerMatch) (func(dialog.Peer) bool, error) {
	var networks []netip.Prefix
	for _, text := range m.GetNetworks() {
		network, err := netip.ParsePrefix(text)
		if err != nil {
			return nil, err
		}
		networks = append(networks, network)
	}
	names := m.GetNames()
	return func(p dialog.Peer) bool {
		return len(networks)+len(names) == 0 ||
			slices.ContainsFunc(networks, func(n netip.Prefix) bool { return n.Contains(p.Remote.Addr()) }) ||
			slices.ContainsFunc(names, func(n string) bool {
				return n != "" && (strings.EqualFold(n, strings.TrimSuffix(p.Host, ".")) || strings.EqualFold(n, p.NextHop))
			})
	}, nil
}
