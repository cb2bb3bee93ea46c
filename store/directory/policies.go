package directory

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/node/mail"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

func (c *checker) policy(p *directoryv1.RecipientPolicy) {
	if s := p.GetTagSeparator(); s != "" && s != noSeparator && !isTagSeparator(s) {
		c.failf("tagSeparator", `is %q, must be one of + - = _ # or none; leave it out for "+"`, s)
	}
	c.templates(p)
	if len(p.GetDomains())+len(p.GetRetiredAddresses())+len(p.GetSecondaryAddresses()) == 0 && p.GetPrimaryAddress() == "" {
		c.failf("domains", "are missing; write at least one domain")
	}
	for i, d := range p.GetDomains() {
		at := item("domains", i) + ".domain"
		if d.GetDomain() == "" {
			c.failf(at, "is missing; write the domain")
			continue
		}
		c.mailDomain(at, d.GetDomain())
	}
}

// isTagSeparator reports whether s is one of the characters that may separate a tag from the local part.
func isTagSeparator(s string) bool { return len(s) == 1 && strings.Contains("+-=_#", s) }

func (c *checker) mailDomain(field, domain string) {
	c.hostname(field, domain)
	// Mail to x@server.example.com is addressed to the server itself; if the
	// domain is a policy's too, it loops (5.4.8).
	if server, clash := c.fqdns[DomainKey(domain)]; clash {
		c.failf(field, "%s is the FQDN of Server/%s, which makes mail loop (5.4.8); rename the server or take the domain out", domain, server)
	}
}

func (c *checker) templates(p *directoryv1.RecipientPolicy) {
	check := func(field, text string) {
		if t, err := parseTemplate(text); err != nil {
			c.failf(field, `is %q: %v; write it like "%%g.%%s@example.com" or "@example.com"`, text, err)
		} else if t.domain != "" {
			c.mailDomain(field, t.domain)
		}
	}
	if p.GetPrimaryAddress() != "" {
		check("primaryAddress", p.GetPrimaryAddress())
	}
	for i, text := range p.GetSecondaryAddresses() {
		check(item("secondaryAddresses", i), text)
	}
	for i, text := range p.GetRetiredAddresses() {
		check(item("retiredAddresses", i), text)
	}
	c.query("filter", p.GetFilter())
	c.notNegative("order", int64(p.GetOrder()))
	if p.GetFilter() != "" && p.GetPrimaryAddress() == "" && len(p.GetSecondaryAddresses()) == 0 {
		c.warnf("filter", "has no effect without templates; write primaryAddress or secondaryAddresses")
	}
}

// policyOverlaps finds a domain that two policies call ours alone and shared.
func (c *checker) policyOverlaps() {
	type claim struct {
		by     Key
		shared bool
	}
	claims := map[string]claim{}
	for _, o := range c.byKind[KindRecipientPolicy] {
		c.at = KeyOf(o)
		for i, d := range o.GetRecipientPolicy().GetDomains() {
			key := DomainKey(d.GetDomain())
			other, taken := claims[key]
			switch {
			case taken && other.by == c.at:
				c.failf(item("domains", i), "%s is written twice; remove one", d.GetDomain())
			case taken && other.shared != d.GetShared():
				c.failf(item("domains", i), "%s is shared by one policy and not by %s; make them agree", d.GetDomain(), other.by)
			}
			claims[key] = claim{c.at, d.GetShared()}
		}
	}
}

func (c *checker) filter(f *directoryv1.MessageFilter) {
	c.addressesOrDomains("senders", f.GetSenders())
	if f.GetBlankSenders() {
		c.warnf("blankSenders", "keeps reports from own users too, which RFC 5321 section 6.1 asks to accept")
	}
}

// formatDomains checks that no two message formats are for one domain.
func (c *checker) formatDomains() {
	taken := map[string]string{}
	for _, o := range c.byKind[KindMessageFormat] {
		c.at = KeyOf(o)
		domain := DomainKey(o.GetMessageFormat().GetDomain())
		if other, ok := taken[domain]; ok {
			c.failf("domain", "is %s, for which there is MessageFormat/%s already; change that one", o.GetMessageFormat().GetDomain(), other)
		}
		taken[domain] = c.at.Name
	}
}

func (c *checker) format(f *directoryv1.MessageFormat) {
	if f.GetDomain() != "*" {
		c.hostname("domain", strings.TrimPrefix(f.GetDomain(), "*."))
	}
}

// Bounds of a rule's words, in octets: its name becomes part of the names of queues.
const (
	maxRuleName   = 64
	maxRuleReason = 200
)

// ConnectorPrefix begins the name of a connector where a host may stand too.
const ConnectorPrefix = "connector:"

// IsSocket says whether an address is that of a Unix socket.
func IsSocket(address string) bool { return strings.HasPrefix(address, "unix:/") }

// HostPort gives "host:port" of what somebody wrote: the name or address of an SMTP
// host, with or without a port. The socket of an LMTP server stays as it is.
func HostPort(text string) (string, error) {
	if IsSocket(text) {
		return text, nil
	}
	host, port, err := net.SplitHostPort(text)
	if err != nil {
		host = strings.Trim(text, "[]")
		port = "25"
	}
	n, err := strconv.ParseUint(port, 10, 16)
	isHost := net.ParseIP(host) != nil || mail.CheckDomain(host) == nil
	if err != nil || n == 0 || !isHost {
		return "", fmt.Errorf("%q must be connector:NAME, or a host name or address with or without a port", shown(text))
	}
	return net.JoinHostPort(strings.ToLower(host), port), nil
}

// RuleEnd is when a rule ends; zero: when it is deleted.
func RuleEnd(r *directoryv1.MailRule) (time.Time, error) {
	if r.GetExpires() == "" {
		return time.Time{}, nil
	}
	at, err := time.Parse(time.RFC3339, r.GetExpires())
	if err != nil {
		return time.Time{}, errors.New("must be a time like 2026-05-04T12:30:00Z")
	}
	return at, nil
}

// strayInFilter names the typographic quote or invisible character of a filter that has no other fault.
func strayInFilter(text string) error {
	if _, err := filter.ParseStored(filter.Messages, text); err != nil {
		return nil
	}
	_, err := filter.Parse(filter.Messages, text)
	return err
}

func (c *checker) mailRule(r *directoryv1.MailRule) {
	if len(c.at.Name) > maxRuleName {
		c.failf("name", "has %d bytes, must have at most %d", len(c.at.Name), maxRuleName)
	}
	f, err := RuleFilter(r)
	if err != nil {
		c.failf("match", "%s", err)
	} else if err := strayInFilter(r.GetMatch()); err != nil {
		c.warnf("match", "%s", err) // a rule that is in force does not stop other changes
	}
	c.filterNames("match", f)
	if IsRewrite(r) {
		c.rewriteConnectors(f)
	}
	c.ruleExpressions(f)
	c.refusal(r, f)
	c.rewriteRule(r, f)
	c.requireRule(r, f)
	redirects := r.GetAction() == directoryv1.MailRuleAction_MAIL_RULE_ACTION_REDIRECT
	switch {
	case r.GetAction() == directoryv1.MailRuleAction_MAIL_RULE_ACTION_UNSPECIFIED:
		c.failf("action", "is missing; write hold, bounce, refuse, discard, redirect, rewrite, journal or require")
	case journals(r):
		c.journalRule(r, f)
	case redirects && r.GetTo() == "":
		c.failf("to", "is missing; write connector:NAME, host:port, unix:/PATH or a mail address, or another action")
	case !redirects && r.GetTo() != "":
		c.failf("to", "counts only with action redirect or journal; write that, or leave it out")
	case RedirectsToAddress(r):
		c.ruleAddress(r, "one mail address, connector:NAME or a host")
	case redirects:
		c.ruleWay(r.GetTo())
		c.scansUnresolved(r, f)
	}
	if len(r.GetReason()) > maxRuleReason {
		c.failf("reason", "has %d bytes, must have at most %d", len(r.GetReason()), maxRuleReason)
	}
	if _, err := RuleEnd(r); err != nil {
		c.failf("expires", "is %q, %s", r.GetExpires(), err)
	}
	for i, s := range r.GetServers() {
		c.references(item("servers", i), KindServer, s, c.servers[s] != nil)
	}
}

// scansUnresolved warns of a rule that may hand a scanner mail that nobody has resolved yet. On its
// return it would pass for resolved.
func (c *checker) scansUnresolved(r *directoryv1.MailRule, f *filter.Filter) {
	scanner := func(o *Object) bool {
		return o.GetVirtualServer().GetRelay().GetScanner() != directoryv1.Scanner_SCANNER_UNSPECIFIED || HasLocalScanner(o.GetServer())
	}
	hashed := func(o *Object) bool {
		return o.GetServer().GetHashedRecipients() && (len(r.GetServers()) == 0 || slices.Contains(r.GetServers(), o.GetMetadata().GetName()))
	}
	if slices.ContainsFunc(slices.Concat(c.byKind[KindVirtualServer], c.byKind[KindServer]), scanner) && slices.ContainsFunc(c.byKind[KindServer], hashed) &&
		!slices.ContainsFunc(f.Comparisons(), func(is filter.Compare) bool { return is.Field == filter.Destination }) {
		c.warnf("match",
			`what a server with hashedRecipients sends to a scanner skips restrictions, forwarding and journal; `+
				`if this rule leads to one, add "and destination != inside"`)
	}
}

// PassesOn says whether a connector names exactly this domain and has smart hosts, or is a gateway with allowRelay.
// Mail for a server's own name then has somewhere to go, whereas DNS would lead it back to the server.
func (c *Configuration) PassesOn(domain string) bool {
	domain = DomainKey(domain)
	for _, gateway := range c.ForeignConnectors() {
		for _, space := range gateway.Spec.GetAddressSpaces() {
			if gateway.Spec.GetAllowRelay() && DomainKey(space.GetPattern()) == domain {
				return true
			}
		}
	}
	for _, connector := range c.SMTPConnectors() {
		for _, space := range connector.Spec.GetAddressSpaces() {
			if len(connector.Spec.GetSmartHosts()) > 0 && DomainKey(space.GetPattern()) == domain {
				return true
			}
		}
	}
	return false
}
