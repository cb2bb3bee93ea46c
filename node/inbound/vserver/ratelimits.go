package vserver

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"go.uber.org/zap"

	"github.com/postroad/postroad/internal/phrase"
	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/node/inbound/ratelimit"
	"github.com/postroad/postroad/node/inbound/smtpd"
	"github.com/postroad/postroad/node/mail"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
	"github.com/postroad/postroad/store/directory"
)

// This file applies a virtual server's setting rateLimits, which limits the messages, recipients and connections of
// each client address or account. Package ratelimit does the counting in meters. A transaction reserves its amount with
// a ticket while it is open, so that parallel connections cannot get around a limit. The ticket is settled at the end,
// and only accepted mail stays counted.

// A rate limit counts mail per client address or per account. The constants index the meters, and rateKeys is their
// number.
const (
	perClient = iota
	perAccount
	rateKeys
)

// These actions say what happens to mail above a rate limit, in the words of logs and metrics.
const (
	RateDefer  = "defer"
	RateHold   = "hold"
	RateDryRun = "dry run"
)

// rateLimit is one entry of rateLimits.
type rateLimit struct {
	ratelimit.Limit
	// connections is the most connections in the period, or 0 for no limit.
	connections int
	// per is perClient or perAccount.
	per    int
	action string
	// only and except choose the clients to which the limit applies. An empty only means all clients.
	only, except clientsAndAccounts
}

// newRateLimits reads the setting rateLimits.
func newRateLimits(list []*directoryv1.RateLimit) (all []rateLimit) {
	for _, spec := range list {
		l := rateLimit{action: RateDefer, only: newClientsAndAccounts(spec.GetOnly()), except: newClientsAndAccounts(spec.GetExcept())}
		if spec.GetPer() == directoryv1.RateLimitKey_RATE_LIMIT_KEY_ACCOUNT {
			l.per = perAccount
		}
		if spec.GetDryRun() {
			l.action = RateDryRun
		} else if spec.GetAction() == directoryv1.RateLimitAction_RATE_LIMIT_ACTION_HOLD {
			l.action = RateHold
		}
		l.Max = ratelimit.Amount{Messages: int(spec.GetMessages()), Recipients: int(spec.GetRecipients())}
		l.connections = int(spec.GetConnections())
		l.Period = directory.RatePeriod(spec)
		l.Refuses = l.action == RateDefer
		all = append(all, l)
	}
	return all
}

// clientsAndAccounts is the list only or except of a rate limit.
type clientsAndAccounts struct {
	networks []netip.Prefix
	// accounts has names in lower case.
	accounts map[string]bool
}

// newClientsAndAccounts reads such a list. An entry that is no address or network is the name of an account.
func newClientsAndAccounts(list []string) clientsAndAccounts {
	l := clientsAndAccounts{networks: parseNetworks(list), accounts: map[string]bool{}}
	for _, entry := range list {
		if _, err := directory.ParseNetwork(entry); err != nil {
			l.accounts[strings.ToLower(entry)] = true
		}
	}
	return l
}

// has reports whether the list names the session's address or its user. An LDAP user also matches by the name in the
// LDAP entry.
func (l *clientsAndAccounts) has(s *session) bool {
	if inNetworks(l.networks, s.client.ip) || l.accounts[strings.ToLower(s.client.account)] {
		return true
	}
	return s.user.ldap != nil && l.accounts[s.user.ldap.Name]
}

// covers reports whether the limit applies to the session's client.
func (l *rateLimit) covers(s *session) bool {
	forEverybody := len(l.only.networks) == 0 && len(l.only.accounts) == 0
	included := forEverybody || l.only.has(s)
	return included && !l.except.has(s)
}

// rates has the counts of a node. Its virtual servers share them, and they outlive changes of the configuration.
type rates struct {
	// meters are separate for clients and accounts, so that a flood of clients cannot push an account out.
	meters    [rateKeys]*ratelimit.Meter
	offenders [rateKeys]offenders
	// connections counts each connection of a client as one message.
	connections *ratelimit.Meter
}

// newRates returns empty counts.
func newRates() *rates {
	r := &rates{connections: ratelimit.NewMeter(directory.MaxRatePeriod)}
	for per := range r.meters {
		r.meters[per] = ratelimit.NewMeter(directory.MaxRatePeriod)
	}
	return r
}

// metering is the state of the open transaction under the rate limits.
type metering struct {
	tickets [rateKeys]ratelimit.Ticket
	// exceeded has the limits that the transaction has exceeded without being deferred, once for each kind and action.
	exceeded []Offender
}

// rateName returns the name under which the session's mail is counted per client or per account, or "" if there is
// none. An IPv6 client is counted by its /64 network, because it can choose any address in it (RFC 6177).
func (s *session) rateName(per int) string {
	if per == perAccount {
		return strings.ToLower(s.client.account)
	}
	ip := s.client.ip.Unmap().WithZone("")
	switch {
	case ip.Is6():
		return netip.PrefixFrom(ip, 64).Masked().String()
	case ip.IsValid():
		return ip.String()
	}
	return ""
}

// reserveRate raises the transaction's reservation to one message with this many recipients, or returns the refusal.
// MAIL, each RCPT and the content all call it, so a new limit also holds for transactions that are already open. Mail
// from other nodes and from content scanners was counted when it entered, and mail that is fetched from a provider is
// not that provider's own.
func (s *session) reserveRate(r *rules, recipients int) error {
	if len(r.rateLimits) == 0 || s.isSecondHand() {
		return nil
	}
	if s.metering == nil {
		s.metering = &metering{}
	}
	var exceeded []Offender
	ticketsBefore := s.metering.tickets
	for per := range rateKeys {
		over := s.reserveAtMeter(r, per, recipients)
		if i := slices.IndexFunc(over, func(o Offender) bool { return o.Action == RateDefer }); i >= 0 {
			// The command is refused, so the meters that have already granted it take the increase back.
			for earlier := range per {
				s.v.rates.meters[earlier].Lower(&s.metering.tickets[earlier], ticketsBefore[earlier].Amount)
			}
			s.reportOffender(over[i], &trackingv1.TopCounts{Refused: 1})
			return deny(reasonRate, 450, mail.Status{Class: 4, Subject: 7, Detail: 1}, "Rate limit exceeded: this %s may send %s, try again later",
				over[i].Per, over[i].Limit)
		}
		exceeded = append(exceeded, over...)
	}
	for _, o := range exceeded {
		isSameKind := func(other Offender) bool { return other.Per == o.Per && other.Action == o.Action }
		if !slices.ContainsFunc(s.metering.exceeded, isSameKind) {
			s.metering.exceeded = append(s.metering.exceeded, o)
		}
	}
	return nil
}

// limitsConnections reports whether any rate limit counts connections.
func (r *rules) limitsConnections() bool {
	return slices.ContainsFunc(r.rateLimits, func(l rateLimit) bool { return l.connections > 0 })
}

// countConnection counts a new connection, or returns the refusal if it exceeds a limit that defers. Addresses from
// which other nodes of the cluster have signed in are exempt.
func (v *virtual) countConnection(r *rules, c *smtpd.Conn) (err error) {
	if !r.limitsConnections() || v.nodes.has(c.ClientIP()) {
		return nil
	}
	s := newSession(v, c) // The real session begins only at HELO. This one serves to match and report the client.
	var limits []ratelimit.Limit
	var actions []string
	for _, l := range r.rateLimits {
		l.Max = ratelimit.Amount{Messages: l.connections} // l is a copy, and this meter counts connections as messages.
		if l.connections > 0 && l.covers(s) {
			limits = append(limits, l.Limit)
			actions = append(actions, l.action)
		}
	}
	name := s.rateName(perClient)
	if name == "" || limits == nil {
		return nil
	}
	var ticket ratelimit.Ticket
	for _, e := range v.rates.connections.Reserve(&ticket, name, ratelimit.Amount{Messages: 1}, limits, time.Now()) {
		l := limits[e.Limit]
		counts := &trackingv1.TopCounts{}
		limit := syntax.Count(l.Max.Messages, "connection") + " in " + syntax.FormatTime(l.Period)
		if l.Refuses {
			counts.Refused = 1
			err = deny(reasonRate, 421, mail.Status{Class: 4, Subject: 7}, "Rate limit exceeded: this client may open %s, try again later", limit)
		}
		s.reportOffender(Offender{VirtualServer: v.name, Per: "client", Name: name, Action: actions[e.Limit], Limit: limit, key: perClient}, counts)
	}
	const accepted = true // A refused connection has reserved nothing, so it is not counted.
	v.rates.connections.Settle(&ticket, accepted, time.Now())
	return err
}

// reserveAtMeter raises the reservation at the meter for clients or for accounts, and returns an Offender for each
// limit that this exceeds. If one of those limits defers, the reservation stays as it was.
func (s *session) reserveAtMeter(r *rules, per, recipients int) (over []Offender) {
	var limits []ratelimit.Limit
	var actions []string
	for i := range r.rateLimits {
		if l := &r.rateLimits[i]; l.per == per && l.covers(s) {
			limits = append(limits, l.Limit)
			actions = append(actions, l.action)
		}
	}
	if len(limits) == 0 {
		return nil
	}
	name := s.rateName(per)
	if name == "" {
		return nil
	}
	total := ratelimit.Amount{Messages: 1, Recipients: recipients}
	for _, e := range s.v.rates.meters[per].Reserve(&s.metering.tickets[per], name, total, limits, time.Now()) {
		l := limits[e.Limit]
		amount := syntax.Count(l.Max.Recipients, "recipient")
		if e.Messages {
			amount = syntax.Count(l.Max.Messages, "message")
		}
		over = append(over, Offender{
			VirtualServer: s.v.name, Per: [...]string{"client", "account"}[per], Name: name, Action: actions[e.Limit],
			Limit: amount + " in " + syntax.FormatTime(l.Period), key: per,
		})
	}
	return over
}

// holdAboveRate marks the message for quarantine if it has exceeded a limit with the action hold. It is then accepted,
// and waits for an administrator.
func (s *session) holdAboveRate() {
	if s.metering == nil {
		return
	}
	for _, o := range s.metering.exceeded {
		if o.Action != RateHold {
			continue
		}
		if s.env.Quarantine != "" {
			s.env.Quarantine += "; "
		}
		s.env.Quarantine += fmt.Sprintf("%s%s %s has exceeded %s", phrase.OfRateLimit, o.Per, o.Name, o.Limit)
	}
}

// settleRate ends the reservations of the transaction. An accepted message stays counted, and the limits that it has
// exceeded are reported. A second call does nothing.
func (s *session) settleRate(outcome transactionOutcome) {
	m := s.metering
	if m == nil {
		return
	}
	s.metering = nil
	accepted := outcome == messageAccepted
	for per := range rateKeys {
		s.v.rates.meters[per].Settle(&m.tickets[per], accepted, time.Now())
	}
	if !accepted {
		return
	}
	for _, o := range m.exceeded {
		reason := reasonRateHold
		if o.Action == RateDryRun {
			reason = reasonRateDry
		}
		s.v.metrics.refused.WithLabelValues(s.v.name, reason).Inc()
		s.reportOffender(o, &trackingv1.TopCounts{Messages: 1, Recipients: int64(len(s.env.Recipients)), Bytes: s.env.Size})
	}
}

// reportOffender adds counts to the offender's row in `postroadctl top`, and logs a warning if the offender is new.
func (s *session) reportOffender(o Offender, counts *trackingv1.TopCounts) {
	s.v.deps.Top(trackingv1.TopTableKind_TOP_TABLE_KIND_LIMITS, fmt.Sprintf("%s %s: %s (%s)", o.Per, o.Name, o.Limit, o.Action), counts)
	if s.v.rates.offenders[o.key].note(o, time.Now()) {
		s.log.Warn("rate_limit_exceeded", zap.String("per", o.Per), zap.String("account", s.client.account),
			zap.String("limit", o.Limit), zap.String("action", o.Action))
	}
}

// transactionOutcome says whether a transaction has ended with a stored message.
type transactionOutcome int

const (
	messageAbandoned transactionOutcome = iota
	messageAccepted
)
