package authenticate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/miekg/dns"

	"github.com/postroad/postroad/internal/lazyregexp"
	"github.com/postroad/postroad/node/mail"
)

// The limits of RFC 7208 section 4.6.4.
const (
	maxLookups = 10 // terms that ask DNS
	maxVoid    = 2  // terms that find nothing
	maxHosts   = 10 // names that one MX or PTR question may lead to
)

// errNoAnswer ends a check with TempError. Any other error ends it with PermError.
var errNoAnswer = errors.New(noAnswer)

var qualifiers = map[byte]Result{'+': Pass, '-': Fail, '~': "softfail", '?': "neutral"}

// domain is the one that SPF checks (RFC 7208 section 2.4).
func (c Client) domain() string { return domainKey(cmp.Or(c.Sender.Domain, c.Hello)) }

func checkSPF(ctx context.Context, r Resolver, c Client) (result Result, reason string) {
	domain := c.domain()
	if mail.CheckDomain(domain) != nil || countLabels(domain) < 2 {
		return None, "" // RFC 7208 section 4.3
	}
	s := &spfCheck{
		dns: r, ip: c.IP.Unmap().WithZone(""), hello: domainKey(c.Hello),
		sender: mail.Address{Local: cmp.Or(c.Sender.Local, "postmaster"), Domain: domain},
	}
	result, err := s.checkHost(ctx, domain)
	switch {
	case errors.Is(err, errNoAnswer):
		return TempError, noAnswer
	case err != nil:
		return PermError, err.Error()
	}
	return result, ""
}

// spfCheck is the evaluation of one client, through all records that it includes.
type spfCheck struct {
	dns    Resolver
	ip     netip.Addr
	hello  string
	sender mail.Address

	lookups, void int
	names         []string // validated names of the client; nil: not asked yet
}

// checkHost is check_host() of RFC 7208 section 4.
func (s *spfCheck) checkHost(ctx context.Context, domain string) (Result, error) {
	terms, found, err := s.record(ctx, domain)
	if err != nil || !found {
		return None, err
	}
	redirect := ""
	for term := range strings.FieldsSeq(terms) {
		if i := strings.IndexAny(term, "=:"); i >= 0 && term[i] == '=' { // a modifier
			if strings.EqualFold(term[:i], "redirect") {
				redirect = term[i+1:]
			}
			continue
		}
		result, qualified := qualifiers[term[0]]
		if qualified {
			term = term[1:]
		}
		if matches, err := s.matches(ctx, term, domain); matches || err != nil {
			return cmp.Or(result, Pass), err
		}
	}
	if redirect == "" {
		return qualifiers['?'], nil
	}
	target, err := s.target(ctx, redirect, domain)
	if err != nil {
		return None, err
	}
	return s.delegate(ctx, target)
}

// record gives the terms of a domain's SPF record, whose syntax it has checked.
func (s *spfCheck) record(ctx context.Context, domain string) (terms string, found bool, err error) {
	texts, _, err := s.dns.Records(ctx, domain, dns.TypeTXT)
	if err != nil {
		return "", false, errNoAnswer
	}
	for _, text := range texts {
		if version, rest, _ := strings.Cut(text, " "); strings.ToLower(version) == "v=spf1" {
			if found {
				return "", false, fmt.Errorf("several SPF records at %s", domain)
			}
			terms, found = rest, true
		}
	}
	return terms, found, checkTerms(terms)
}

// delegate checks the domain that "include" or "redirect" names, which must have a record.
func (s *spfCheck) delegate(ctx context.Context, domain string) (Result, error) {
	result, err := s.checkHost(ctx, domain)
	if err == nil && result == None {
		err = fmt.Errorf("no SPF record at %s", domain)
	}
	return result, err
}

// mechanismParts splits a valid mechanism into name, argument and the two prefix lengths. A "/" may
// also be a part of the domain.
var mechanismParts = lazyregexp.New(`^(\w+):?(.*?)(?:/(\d+))?(?://(\d+))?$`)

// matches evaluates one mechanism (RFC 7208 section 5).
func (s *spfCheck) matches(ctx context.Context, term, domain string) (bool, error) {
	parts := mechanismParts().FindStringSubmatch(term)
	name := strings.ToLower(parts[1])
	argument := parts[2]
	length := parts[3]
	switch name {
	case "all":
		return true, nil
	case "ip4", "ip6":
		return s.inNetwork(argument, length), nil
	}
	if s.ip.Is6() {
		length = parts[4]
	}
	target, err := s.target(ctx, argument, domain)
	if err != nil {
		return false, err
	}
	switch name {
	case "include":
		result, err := s.delegate(ctx, target)
		return result == Pass, err
	case "exists":
		addresses, err := s.ask(ctx, target, dns.TypeA) // whatever the client's family is
		return len(addresses) > 0, err
	case "a":
		addresses, err := s.ask(ctx, target, s.family())
		return s.among(addresses, length), err
	case "mx":
		return s.isMailHost(ctx, target, length)
	}
	err = s.validateNames(ctx) // "ptr" is left
	return slices.ContainsFunc(s.names, func(n string) bool { return within(n, strings.ToLower(target)) }), err
}

// target counts a term that asks DNS, and gives the name that it asks for.
func (s *spfCheck) target(ctx context.Context, spec, domain string) (string, error) {
	if s.lookups++; s.lookups > maxLookups {
		return "", fmt.Errorf("more than %d terms ask DNS", maxLookups)
	}
	if spec == "" {
		return domain, nil
	}
	return s.expand(ctx, spec, domain)
}

// ask puts the question of a term, and counts it if it is void. A host that only lacks an IPv6
// address is not void, or three old hosts would spoil a record for all clients that use IPv6.
func (s *spfCheck) ask(ctx context.Context, name string, kind uint16) ([]string, error) {
	data, exists, err := s.dns.Records(ctx, name, kind)
	if err != nil {
		return nil, errNoAnswer
	}
	if len(data) == 0 && (kind != dns.TypeAAAA || !exists) {
		if s.void++; s.void > maxVoid {
			return nil, fmt.Errorf("more than %d terms find nothing in DNS", maxVoid)
		}
	}
	return data, nil
}

// family is the only type of address record that can match the client.
func (s *spfCheck) family() uint16 {
	if s.ip.Is6() {
		return dns.TypeAAAA
	}
	return dns.TypeA
}

// inNetwork says whether the client shares the first bits with an address; "": all of them.
func (s *spfCheck) inNetwork(address, length string) bool {
	network, err := netip.ParsePrefix(address + "/" + cmp.Or(length, strconv.Itoa(s.ip.BitLen())))
	return err == nil && network.Contains(s.ip)
}

func (s *spfCheck) among(addresses []string, length string) bool {
	return slices.ContainsFunc(addresses, func(a string) bool { return s.inNetwork(a, length) })
}

// isMailHost evaluates "mx". A host that matches makes up for another whose lookup has failed, so
// the order of the answer does not decide.
func (s *spfCheck) isMailHost(ctx context.Context, domain, length string) (bool, error) {
	hosts, err := s.ask(ctx, domain, dns.TypeMX)
	if len(hosts) > maxHosts {
		return false, fmt.Errorf("more than %d MX hosts at %s", maxHosts, domain)
	}
	for _, host := range hosts {
		addresses, _, failed := s.dns.Records(ctx, host, s.family())
		if failed != nil {
			err = errNoAnswer
		} else if s.among(addresses, length) {
			return true, nil
		}
	}
	return false, err
}

// validateNames finds, once, the names of the client that lead back to its address. A lookup that
// fails only costs a name (RFC 7208 section 5.5).
func (s *spfCheck) validateNames(ctx context.Context) error {
	if s.names != nil {
		return nil
	}
	s.names = []string{}
	reverse, err := dns.ReverseAddr(s.ip.String())
	if err != nil {
		return err
	}
	names, err := s.ask(ctx, strings.TrimSuffix(reverse, "."), dns.TypePTR)
	if errors.Is(err, errNoAnswer) {
		return nil
	}
	for _, name := range names[:min(len(names), maxHosts)] {
		if addresses, _, failed := s.dns.Records(ctx, name, s.family()); failed == nil && s.among(addresses, "") {
			s.names = append(s.names, strings.ToLower(name))
		}
	}
	return err
}
