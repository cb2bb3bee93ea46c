package directory

import (
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// redirectRule is a redirect rule with its parsed filter.
type redirectRule struct {
	MailRule
	match filterTerm
}

// cancelledRedirects finds the redirects to an address that lose mail to an earlier rule which only chooses a route.
func (c *Configuration) cancelledRedirects(now time.Time) (found []Finding) {
	var routes []redirectRule
	for _, r := range c.redirectsInForce(now) {
		if redirectsRoute(r.Spec) {
			if to := r.Spec.GetTo(); c.redirectFault(to) == nil && !c.mayLeadToScanner(to) {
				routes = append(routes, r)
			}
			continue
		}
		var earlier []Key
		for _, route := range routes {
			if route.sharesServer(r) && route.match.mayOverlap(r.match) {
				earlier = append(earlier, Key{KindMailRule, route.Name})
			}
		}
		if len(earlier) > 0 {
			found = append(found, r.cancelledBy(earlier))
		}
	}
	return found
}

func (c *Configuration) redirectsInForce(now time.Time) (rules []redirectRule) {
	for _, r := range c.MailRules() {
		end, _ := RuleEnd(r.Spec) // validation reports a wrong time, and a wrong filter
		expired := !end.IsZero() && !now.Before(end)
		if expired || r.Spec.GetAction() != directoryv1.MailRuleAction_MAIL_RULE_ACTION_REDIRECT {
			continue
		}
		if f, err := RuleFilter(r.Spec); err == nil {
			rules = append(rules, redirectRule{r, termOf(f.Expr(), false)})
		}
	}
	return rules
}

// mayLeadToScanner reports whether the target of a rule can be a content scanner. A scanner returns
// the mail, which then meets the later rules, so its rule belongs first.
func (c *Configuration) mayLeadToScanner(to string) bool {
	if strings.HasPrefix(to, ConnectorPrefix) {
		return false
	}
	target, _ := HostPort(to) // validation reports a wrong one
	host, _, _ := net.SplitHostPort(target)
	ip, _ := netip.ParseAddr(host)
	local := IsSocket(to) || ip.IsLoopback() || host == "localhost" ||
		slices.ContainsFunc(c.Servers(), func(s Server) bool { return strings.EqualFold(s.Spec.GetFqdn(), host) })
	return local && slices.ContainsFunc(c.Servers(), func(s Server) bool { return HasLocalScanner(s.Spec) }) ||
		slices.ContainsFunc(c.VirtualServers(), func(v VirtualServer) bool {
			relay := v.Spec.GetRelay()
			return relay.GetScanner() != directoryv1.Scanner_SCANNER_UNSPECIFIED && (local || mayReturnFrom(relay, ip))
		})
}

// mayReturnFrom reports whether another host can be a relay client. Its address is zero if only its name is known.
func mayReturnFrom(relay *directoryv1.RelayPolicy, ip netip.Addr) bool {
	if relay.GetAllExcept() || len(relay.GetDomains()) > 0 || len(relay.GetNetworks()) == 0 {
		return true
	}
	remote := without(setOf(relay.GetNetworks()...), setOf("127.0.0.0/8", "::1"))
	return remote.Contains(ip.Unmap()) || !ip.IsValid() && len(remote.Ranges()) > 0
}

func (r redirectRule) sharesServer(other redirectRule) bool {
	a, b := r.Spec.GetServers(), other.Spec.GetServers()
	return len(a) == 0 || len(b) == 0 || slices.ContainsFunc(a, func(name string) bool { return slices.Contains(b, name) })
}

func (r redirectRule) cancelledBy(earlier []Key) Finding {
	key := Key{KindMailRule, r.Name}
	text := fmt.Sprintf("Mail can reach its original recipients instead of %s: %s sorts before %s and only chooses a route, "+
		"and only the first matching rule applies.", r.Spec.GetTo(), earlier[0], key)
	if len(earlier) > 1 {
		text += " The same is true of " + listed(earlier[1:]) + "."
	}
	return Finding{Code: CodeRuleAddress, Object: key, Field: "match", Servers: r.Spec.GetServers(), Text: text,
		Cure: fmt.Sprintf("Give %s a name that sorts before %s. If the exception is intended, exclude that mail in the match of %[1]s with `and not (...)`.",
			r.Name, earlier[0].Name)}
}
