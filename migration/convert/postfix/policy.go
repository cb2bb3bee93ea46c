package postfix

import (
	"maps"
	"slices"
	"strings"

	"github.com/postroad/postroad/filter"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// addPolicy lists the domains in which Postroad has to know the recipients.
func (r *recipients) addPolicy() {
	inUse := maps.Clone(r.router.gatewayDomains)
	for address, a := range r.byAddress {
		inUse[domainOf(address)] = inUse[domainOf(address)] || len(a.targets) != 1 ||
			!strings.EqualFold(a.targets[0], address) || !r.acceptsAll(domainOf(address))
	}
	for address := range r.router.mailHosts { // the policy lets their tagged addresses take the same way
		inUse[domainOf(address)] = inUse[domainOf(address)] || r.main.peek("recipient_delimiter") != ""
	}
	policy := &directoryv1.RecipientPolicy{}
	r.policyDomains = map[string]bool{}
	var from []string
	for _, domain := range slices.Compact(slices.Sorted(slices.Values(slices.Concat(r.classes.patterns,
		slices.Collect(maps.Keys(inUse)), slices.Collect(maps.Keys(r.shared)))))) {
		of := r.classes.of(domain)
		if !r.canHavePolicy(domain) || domain[0] == '*' {
			continue
		}
		if of == relayed && r.main.get("relay_recipient_maps") == "" && !inUse[domain] {
			continue
		}
		policy.Domains = append(policy.Domains, &directoryv1.PolicyDomain{Domain: domain, Shared: r.acceptsAll(domain)})
		r.policyDomains[domain] = true
		name := []string{local: "mydestination", virtualAlias: "virtual_alias_domains", virtualMailbox: "virtual_mailbox_domains", relayed: "relay_domains"}[of]
		r.main.converted(name, "a recipient policy")
		if !slices.Contains(from, name) {
			from = append(from, name)
		}
	}
	delimiter := r.main.get("recipient_delimiter")
	if delimiter != "" {
		r.main.converted("recipient_delimiter",
			"tagSeparator, keepTag and the rules; a connector's senders, and aliases outside the recipient policy, match only addresses without a tag")
	}
	if len(policy.Domains) == 0 {
		return
	}
	switch {
	case delimiter == "":
		policy.TagSeparator = "none"
	case !isSeparator(delimiter):
		r.main.notPossible("recipient_delimiter", "Postroad has one separator, which is one of + - = _ and #. It uses +.", "Choose one in tagSeparator.")
	case delimiter != "+":
		policy.TagSeparator = delimiter
	}
	r.Add("domains", "From "+strings.Join(from, " and ")+".", policy)
}

// acceptsAll says whether Postfix took mail for every address of a domain or pattern.
func (r *recipients) acceptsAll(domain string) bool {
	return r.shared[domain] || r.classes.of(domain) == relayed && r.main.get("relay_recipient_maps") == ""
}

// refuseUnknown covers the domains that no policy can list: the host's own names, and all subdomains.
// Without the rule, mail for their unknown addresses would leave like mail for the Internet.
func (r *recipients) refuseUnknown() {
	var hostNames []string
	var match []condition
	for _, p := range r.classes.patterns {
		switch {
		case r.classes.class[p] == foreign || r.acceptsAll(p):
		case r.isHostName(p):
			hostNames = append(hostNames, p)
		case p[0] == '*':
			known := map[string]condition{}
			for _, key := range slices.Concat(r.classes.patterns, slices.Collect(maps.Keys(r.shared)), slices.Collect(maps.Keys(r.byAddress))) {
				listed := strings.Contains(key, "@")
				domain := domainOf(key)
				if domain == p || !strings.HasSuffix(domain, p[1:]) {
					continue
				}
				if listed || r.shared[domain] || r.classes.of(domain) != relayed {
					known[domain] = inDomain(filter.Recipient, domain)
				}
			}
			var others []condition
			for _, domain := range slices.Sorted(maps.Keys(known)) {
				others = append(others, known[domain])
			}
			match = append(match, and(inDomain(filter.Recipient, p), not(or(others...))))
		}
	}
	if !r.mirrorHostNames(hostNames) {
		match = append(match, r.unknownAt(hostNames))
	}
	replaced := r.replacedRecipients(func(key string) bool {
		_, listed := r.classes.class[domainOf(key)]
		return r.byAddress[key] == nil && (r.isHostName(domainOf(key)) || !listed && r.classes.of(domainOf(key)) != foreign)
	})
	origin := "mydestination and relay_domains. Postfix refused unknown recipients at these names, which a recipient policy cannot list"
	if r.system.names == nil {
		origin += ". If you add a recipient there, change the rule too"
	}
	r.rule("unknown-recipients", origin,
		and(or(match...), not(replaced)), &directoryv1.MailRule{Action: actionRefuse, Reason: "user unknown"})
}
