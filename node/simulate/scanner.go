package simulate

import (
	"net"
	"net/netip"
	"slices"
	"strings"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/node/border/mailrule"
	"github.com/postroad/postroad/node/border/scanticket"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/rewrite"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// A scanner returns a message as a new one. This file asks the rewrite rules about the message as its client has sent it, and
// about the message that returns, with and without its ticket (package scanticket).

// ScanLoss is something that a rewrite rule would do to a trusted client's mail, or spare it, if no scanner came between.
type ScanLoss struct {
	// Scan names the MailRule that sends the mail to the scanner. Rule is the name of a [rewrite.Rule].
	Scan, Rule string
	Part       LostPart
	Cause      ScanCause
}

// LostPart says what the mail loses of a rule.
type LostPart uint8

// These are the values of a LostPart.
const (
	LostRule      LostPart = iota // A departure rule no longer applies.
	LostReportsTo                 // An arrival rule has applied, but its reportsTo is forgotten.
	LostExemption                 // A departure rule applies, although it exempts the client.
)

// ScanCause says why the mail loses it.
type ScanCause uint8

// These are the values of a ScanCause.
const (
	ReturnsUntrusted ScanCause = iota // The mail can return only as inbound mail.
	ForgetsClient                     // No ticket carries the fact, or the scanner is one that gets no ticket.
	DropsTicket                       // It is lost only if the scanner does not pass ENVID on, which no configuration shows.
)

// noteScan notes the losses of one recipient's mail, which the rule scan reroutes over hop.
func (s *Server) noteScan(j journey, to mail.Address, hop *mail.Hop, scan string) {
	if j.env.Scanned || !j.env.Ours() || !hop.ByHand {
		return
	}
	bare := s.returned(hop)
	if bare == nil {
		return
	}
	bare.From = j.env.From
	bare.Recipients = []mail.Recipient{{Address: to}}
	bare.Size = j.env.Size
	bare.SentSize = j.env.Size
	bare.Scanned = true
	bare.Resolved = true
	bare.Visited = []mail.GUID{s.group}
	ticketed := *bare
	if hop.Kind == mail.HopSmartHost {
		ticketed.EnvelopeID, _ = scanticket.Attach(s.cluster.conf, j.env)
		scanticket.Redeem(s.cluster.conf, &ticketed)
	}
	note := func(rule string, part LostPart, despiteTicket bool) {
		loss := ScanLoss{Scan: scan, Rule: rule, Part: part, Cause: DropsTicket}
		if despiteTicket {
			loss.Cause = ForgetsClient
		}
		if despiteTicket && part == LostRule && !bare.Trusted {
			loss.Cause = ReturnsUntrusted
		}
		s.cluster.ScanLosses[loss] = true
	}
	if j.reportsBy != "" {
		note(j.reportsBy, LostReportsTo, ticketed.ReportsTo != j.env.ReportsTo)
	}
	for _, o := range s.resolve(nil, journey{env: bare}) {
		if o.Fate != Sent {
			continue
		}
		exit := s.cluster.Server(o.leavesBy)
		direct := exit.acting(j.env, to, &o.Hop)
		with := exit.acting(&ticketed, to, &o.Hop)
		without := exit.acting(bare, to, &o.Hop)
		for _, rule := range s.cluster.conf.Rewrites() {
			switch {
			case direct[rule] == with[rule] && direct[rule] == without[rule]:
			case direct[rule]:
				note(rule.Name, LostRule, !with[rule])
			case !s.isForScanner(rule, bare):
				note(rule.Name, LostExemption, with[rule])
			}
		}
	}
}

// returned is the way in of the mail that a scanner at hop returns. It is nil if hop leads to no scanner. The configuration does
// not say to which port a scanner returns mail, so it is taken to use an outbound one if it may.
func (s *Server) returned(hop *mail.Hop) (back *mail.Envelope) {
	if hop.Kind == mail.HopLMTP && s.localScanner() != 0 {
		isOutbound := func(u *directoryv1.LocalSender) bool { return u.GetScanner() == directoryv1.Scanner_SCANNER_OUTBOUND }
		return &mail.Envelope{Trusted: slices.ContainsFunc(s.Spec.GetLocalSenders(), isOutbound)}
	}
	if hop.Kind != mail.HopLMTP && hop.Kind != mail.HopSmartHost {
		return nil
	}
	ip := addressOf(hop.Hosts[0])
	// A name or a socket may lead anywhere, so it counts only if the scanner is not accounted for.
	if !ip.IsValid() && slices.ContainsFunc(s.all, s.namesScanner) {
		return nil
	}
	for _, v := range s.cluster.conf.VirtualServers() {
		relay := v.Spec.GetRelay()
		client, listed := scannerIn(relay, ip)
		if listed && (back == nil || !back.Trusted) {
			back = &mail.Envelope{VirtualServer: v.GUID, ClientHost: client.String(), Trusted: relay.GetScanner() == directoryv1.Scanner_SCANNER_OUTBOUND}
		}
	}
	return back
}

func (s *Server) namesScanner(r mailrule.Rule) bool {
	return s.cluster.conf.IsScanner(addressOf(r.Route.Host))
}

// addressOf is zero for a socket, and for a host name that only DNS can resolve.
func addressOf(hostPort string) netip.Addr {
	host, _, _ := net.SplitHostPort(hostPort)
	host = strings.Trim(host, "[]")
	if host == "localhost" {
		host = "127.0.0.1"
	}
	ip, _ := netip.ParseAddr(host)
	return ip.Unmap()
}

// scannerIn reports whether a relay policy takes an address for a scanner's. For the zero address, it returns any such address.
func scannerIn(relay *directoryv1.RelayPolicy, ip netip.Addr) (netip.Addr, bool) {
	if relay.GetScanner() == directoryv1.Scanner_SCANNER_UNSPECIFIED || relay.GetAllExcept() {
		return ip, false
	}
	for _, text := range relay.GetNetworks() {
		switch network, err := directory.ParseNetwork(text); {
		case err != nil:
		case !ip.IsValid():
			return network.Addr(), true
		case network.Contains(ip):
			return ip, true
		}
	}
	return ip, false
}

// acting returns the departure rules that change a message, or would if its header and its size were right.
func (s *Server) acting(env *mail.Envelope, to mail.Address, hop *mail.Hop) map[*rewrite.Rule]bool {
	res := s.rewritten(rewrite.Departure, s.rewritable(env, []mail.Address{to}, hop))
	acts := map[*rewrite.Rule]bool{}
	for _, rule := range slices.Concat(res.Applied, res.Open) {
		// A policy matches all mail of its connector, so only its steps show whom it exempts.
		idle := rule.Policy != nil && !slices.ContainsFunc(res.Steps, func(step rewrite.Step) bool { return step.Rule == rule.Name })
		acts[rule] = !idle && (env.Ours() || !rule.ChangesSender())
	}
	return acts
}

// isForScanner reports whether a rule names the scanner, and so is meant for the mail that returns.
func (s *Server) isForScanner(rule *rewrite.Rule, back *mail.Envelope) bool {
	entrance, _ := s.cluster.conf.VirtualServerByGUID(back.VirtualServer)
	own := map[filter.Field]string{filter.Submitter: back.Submitter(), filter.Client: back.ClientHost, filter.VirtualServer: entrance.Name}
	return slices.ContainsFunc(rule.Match.Comparisons(), func(is filter.Compare) bool {
		return is.Op != filter.NotEqual && own[is.Field] != "" && is.Holds([]string{own[is.Field]})
	})
}
