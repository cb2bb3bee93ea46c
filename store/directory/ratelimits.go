package directory

import (
	"net/netip"
	"strings"
	"time"
	"unicode"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/postroad/postroad/internal/syntax"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// MaxRatePeriod is the longest period of a rate limit.
const MaxRatePeriod = 7 * 24 * time.Hour

// RatePeriod returns the period of a rate limit, with the default filled in.
func RatePeriod(l *directoryv1.RateLimit) time.Duration { return durationOr(l.GetPeriod(), time.Hour) }

func (c *checker) rateLimits(v *directoryv1.VirtualServer) {
	noSignIn := !OffersSignIn(v) && len(v.GetProtocol().GetXclientNetworks()) == 0
	for i, l := range v.GetRateLimits() {
		at := item("rateLimits", i)
		switch l.GetPer() {
		case directoryv1.RateLimitKey_RATE_LIMIT_KEY_UNSPECIFIED:
			c.failf(at+".per", "is missing; write client or account")
		case directoryv1.RateLimitKey_RATE_LIMIT_KEY_ACCOUNT:
			if noSignIn {
				c.warnf(at+".per", "is account, but no user can sign in to this virtual server; write client, or move the limit")
			}
		}
		c.notNegative(at+".messages", int64(l.GetMessages()))
		c.notNegative(at+".recipients", int64(l.GetRecipients()))
		c.notNegative(at+".connections", int64(l.GetConnections()))
		if l.GetMessages() == 0 && l.GetRecipients() == 0 && l.GetConnections() == 0 {
			c.failf(at, "limits nothing; set messages, recipients or connections to 1 or more")
		}
		if l.GetConnections() > 0 && (l.GetPer() == directoryv1.RateLimitKey_RATE_LIMIT_KEY_ACCOUNT ||
			l.GetAction() == directoryv1.RateLimitAction_RATE_LIMIT_ACTION_HOLD) {
			c.failf(at+".connections", "needs per: client and the action defer, because a new connection has no account and no mail; write a limit of its own")
		}
		if p := l.GetPeriod(); p != nil && !durationBetween(p, time.Second, MaxRatePeriod) {
			c.failf(at+".period", "is %s, must be 1s to 168h; leave it out for 1h", syntax.FormatTime(p.AsDuration()))
		}
		c.clientsOrAccounts(at+".only", l.GetOnly())
		c.clientsOrAccounts(at+".except", l.GetExcept())
	}
}

// durationBetween reports whether d is valid and lies between least and most, inclusive.
func durationBetween(d *durationpb.Duration, least, most time.Duration) bool {
	return d.CheckValid() == nil && d.AsDuration() >= least && d.AsDuration() <= most
}

// clientsOrAccounts checks a list of networks and account names. The accounts need not exist, because
// Dovecot or an LDAP directory may have them. A mistyped network must not pass as a name.
func (c *checker) clientsOrAccounts(field string, list []string) {
	for i, entry := range list {
		if _, err := ParseNetwork(entry); err == nil {
			continue
		}
		first, _, _ := strings.Cut(entry, "-")
		_, notRange := netip.ParseAddr(first)
		dotted := strings.Contains(entry, ".") && strings.Trim(entry, "0123456789.") == ""
		mistypedNetwork := notRange == nil || dotted || strings.ContainsAny(entry, `/:*,\`)
		if entry == "" || mistypedNetwork || strings.ContainsFunc(entry, unicode.IsControl) {
			c.failf(item(field, i), "is %q, must be an IP address, a network or the name of an account; write it like 192.0.2.0/24 or newsletter", entry)
		}
	}
}
