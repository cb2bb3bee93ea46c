package vserver

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"go.uber.org/zap"

	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/node/inbound/ratelimit"
	"github.com/postroad/postroad/node/inbound/smtpd"
	"github.com/postroad/postroad/node/mail"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
	"github.com/postroad/postroad/store/directory"
)

// Whose mail a rate limit counts together.
const (
	perClient = iota
	perAccount
	rateKeys
)

// What happens to mail above a rate limit, in the words of logs and metrics.
const (
	RateDefer  = "defer"
	RateHold   = "hold"
	RateDryRun = "dry run"
)

// rateLimit is one entry of rateLimits.
type rateLimit struct {
	ratelimit.Limit
	connections  int
	per          int
	action       string
	only, except clientsAndAccounts
}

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
		l.Period, l.Refuses = directory.RatePeriod(spec), l.action == RateDefer
		all = append(all, l)
	}
	return all
}

// clientsAndAccounts is the list only or except of a rate limit.
type clientsAndAccounts struct {
	networks []netip.Prefix
	accounts map[string]bool // in lower case
}

func newClientsAndAccounts(list []string) clientsAndAccounts {
	l := clientsAndAccounts{networks: parseNetworks(list), accounts: map[string]bool{}}
	for _, entry := range list {
		if _, err := directory.ParseNetwork(entry); err != nil {
			l.accounts[strings.ToLower(entry)] = true
		}
	}
	return l
}

func (l *clientsAndAccounts) has(s *session) bool {
	return inNetworks(l.networks, s.client.ip) || l.accounts[strings.ToLower(s.client.account)] || s.user.ldap != nil && l.accounts[s.user.ldap.Name]
}

func (l *rateLimit) covers(s *session) bool {
	everybody := len(l.only.networks)+len(l.only.accounts) == 0
	return (everybody || l.only.has(s)) && !l.except.has(s)
}

// rates has the counts of a node. Its virtual servers share them, and no configuration replaces them.
type rates struct {
	meters    [rateKeys]*ratelimit.Meter // apart, so that a flood of clients pushes out no account
	offenders [rateKeys]offenders
	// connections counts each connection of a client as one message.
	connections *ratelimit.Meter
}

func newRates() *rates {
	r := &rates{connections: ratelimit.NewMeter(directory.MaxRatePeriod)}
	for per := range r.meters {
		r.meters[per] = ratelimit.NewMeter(directory.MaxRatePeriod)
	}
	return r
}

// metering is what the rate limits know of the open transaction.
type metering struct {
	tickets [rateKeys]ratelimit.Ticket
	// exceeded are the limits that the transaction has exceeded without being deferred.
	exceeded []Offender
}

// rateName returns the name under which the session's mail is counted, or "" if there is none. An
// IPv6 client has a whole /64 network to choose its address from (RFC 6177).
func (s *session) rateName(per int) string {
	switch ip := s.client.ip.Unmap().WithZone(""); {
	case per == perAccount:
		return strings.ToLower(s.client.account)
	case ip.Is6():
		return netip.PrefixFrom(ip, 64).Masked().String()
	case ip.IsValid():
		return ip.String()
	}
	return ""
}

// reserveRate reserves the open message with so many recipients, or defers it. Each step of a
// transaction calls it, so a new limit also holds for transactions that were opened before. Mail from
// nodes and scanners was counted when it entered, and fetched mail is not its provider's own.
func (s *session) reserveRate(r *rules, recipients int) error {
	if len(r.rateLimits) == 0 || s.client.isNode || s.env.Scanned || s.conn.Turned() {
		return nil
	}
	if s.metering == nil {
		s.metering = &metering{}
	}
	var above []Offender
	before := s.metering.tickets
	for per := range rateKeys {
		over := s.reserveAtMeter(r, per, recipients)
		if i := slices.IndexFunc(over, func(o Offender) bool { return o.Action == RateDefer }); i >= 0 {
			for earlier := range per {
				s.v.rates.meters[earlier].Lower(&s.metering.tickets[earlier], before[earlier].Amount)
			}
			s.reportOffender(over[i], &trackingv1.TopCounts{Refused: 1})
			return deny(reasonRate, 450, mail.Status{Class: 4, Subject: 7, Detail: 1}, "Rate limit exceeded: this %s may send %s, try again later",
				over[i].Per, over[i].Limit)
		}
		above = append(above, over...)
	}
	for _, o := range above {
		if !slices.ContainsFunc(s.metering.exceeded, func(p Offender) bool { return p.Per == o.Per && p.Action == o.Action }) {
			s.metering.exceeded = append(s.metering.exceeded, o)
		}
	}
	return nil
}

func (r *rules) limitsConnections() bool {
	return slices.ContainsFunc(r.rateLimits, func(l rateLimit) bool { return l.connections > 0 })
}

// countConnection counts a new connection, or refuses it.
func (v *virtual) countConnection(r *rules, c *smtpd.Conn) (err error) {
	if !r.limitsConnections() || v.nodes.has(c.ClientIP()) {
		return nil
	}
	s := newSession(v, c)
	var limits []ratelimit.Limit
	var actions []string
	for _, l := range r.rateLimits {
		if l.Max = (ratelimit.Amount{Messages: l.connections}); l.connections > 0 && l.covers(s) {
			limits, actions = append(limits, l.Limit), append(actions, l.action)
		}
	}
	name := s.rateName(perClient)
	if name == "" || limits == nil {
		return nil
	}
	var ticket ratelimit.Ticket
	for _, e := range v.rates.connections.Reserve(&ticket, name, ratelimit.Amount{Messages: 1}, limits, time.Now()) {
		l, counts := limits[e.Limit], &trackingv1.TopCounts{}
		limit := syntax.Count(l.Max.Messages, "connection") + " in " + syntax.FormatTime(l.Period)
		if l.Refuses {
			counts.Refused = 1
			err = deny(reasonRate, 421, mail.Status{Class: 4, Subject: 7}, "Rate limit exceeded: this client may open %s, try again later", limit)
		}
		s.reportOffender(Offender{VirtualServer: v.name, Per: "client", Name: name, Action: actions[e.Limit], Limit: limit, key: perClient}, counts)
	}
	v.rates.connections.Settle(&ticket, true, time.Now())
	return err
}

// reserveAtMeter asks one meter, and returns the limits that are exceeded.
func (s *session) reserveAtMeter(r *rules, per, recipients int) (over []Offender) {
	var limits []ratelimit.Limit
	var actions []string
	for i := range r.rateLimits {
		if l := &r.rateLimits[i]; l.per == per && l.covers(s) {
			limits, actions = append(limits, l.Limit), append(actions, l.action)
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

// holdAboveRate has the message frozen if it has exceeded a limit that holds.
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
		s.env.Quarantine += fmt.Sprintf("rate limit: %s %s has exceeded %s", o.Per, o.Name, o.Limit)
	}
}

// settleRate ends the reservations of the transaction. Only accepted mail counts.
func (s *session) settleRate(accepted bool) {
	m := s.metering
	if m == nil {
		return
	}
	s.metering = nil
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

// reportOffender tells the administrator of mail above a limit.
func (s *session) reportOffender(o Offender, counts *trackingv1.TopCounts) {
	s.v.deps.Top(trackingv1.TopTableKind_TOP_TABLE_KIND_LIMITS, fmt.Sprintf("%s %s: %s (%s)", o.Per, o.Name, o.Limit, o.Action), counts)
	if s.v.rates.offenders[o.key].note(o, time.Now()) {
		s.log.Warn("rate_limit_exceeded", zap.String("per", o.Per), zap.String("account", s.client.account),
			zap.String("limit", o.Limit), zap.String("action", o.Action))
	}
}
