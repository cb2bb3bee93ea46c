package postfix

import (
	_ "embed"
	"maps"
	"slices"
	"strings"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

//go:embed differences.txt
var differencesFile []byte

// difference is a row of differences.txt.
type difference struct {
	traits []string
	text   string
}

func differences() (all []difference) {
	lines, _ := logicalLines(differencesFile) // a test reads the file
	for _, l := range lines {
		traits, text, _ := strings.Cut(l.text, "|")
		all = append(all, difference{strings.Fields(traits), strings.Join(strings.Fields(text), " ")})
	}
	return all
}

// differs records a difference that needs words of its own.
func (c *converter) differs(text string) {
	if !slices.Contains(c.Differences, text) {
		c.Differences = append(c.Differences, text)
	}
}

// noteDifferences records the known differences that concern the site.
func (c *converter) noteDifferences() {
	has := c.traits()
	for _, d := range differences() {
		if !slices.ContainsFunc(d.traits, func(trait string) bool { return !has[trait] }) {
			c.differs(d.text)
		}
	}
}

// traits are the features of Postfix that are in use, and the further facts on which a difference depends.
func (c *converter) traits() map[string]bool {
	has := c.features()
	maps.Copy(has, c.serviceTraits())
	maps.Copy(has, c.ruleTraits())
	value := func(name string) string { return strings.ToLower(c.main.peekValue(name)) }
	maps.Copy(has, map[string]bool{
		"any":                   true,
		"local":                 has["local"] || has["own-mailboxes"] || c.hasLocalDomains,
		"tags":                  value("recipient_delimiter") != "",
		"tags-outside-policy":   c.tags.outsidePolicy,
		"tags-at-host-name":     c.tags.atHostName,
		"routing-in-local-part": value("allow_percent_hack") == "yes" || value("swap_bangpath") == "yes",
		"own-domains":           slices.ContainsFunc(c.classes.patterns, func(domain string) bool { return !c.isHostName(domain) }),
		"by-sender":             c.routesBySender(),
		"passwords":             c.hasConnector(func(s *directoryv1.SMTPConnector) bool { return s.Credentials != nil }),
		"recipient-lists":       has["relay-list"] || has["mailbox-list"],
		"one-recipient":         value("mailbox_transport")+value("recipient_bcc_maps") != "",
		"old-relay-domains":     strings.Contains(value("relay_domains"), c.host) && c.main.matchesSubdomains("relay_domains"),
		"completes-names":       value("append_dot_mydomain") == "yes",
		"local-milters":         value("non_smtpd_milters") != "",
	})
	return has
}

// serviceTraits holds each trait that at least one service has.
func (c *converter) serviceTraits() map[string]bool {
	listens := func(test func(l *listener) bool) bool {
		return slices.ContainsFunc(c.listeners, func(l *listener) bool { return l.service != nil && test(l) })
	}
	sends := func(test func(v view) bool) bool {
		return slices.ContainsFunc(c.source.services, func(s *service) bool { return s.command == "smtp" && s.used && test(view{c, s}) })
	}
	usesTLS := func(v view) bool {
		return v.peekValue("smtp_tls_security_level") != "" || v.peekValue("smtp_use_tls") == "yes" || v.peekValue("smtp_enforce_tls") == "yes"
	}
	return map[string]bool{
		"listening": listens(func(*listener) bool { return true }),
		"strangers": listens(func(l *listener) bool { return !l.all.minus(loopback()).empty() }),
		"deferred-relaying": listens(func(l *listener) bool {
			return strings.Contains(l.peekValue("smtpd_relay_restrictions")+l.peekValue("smtpd_recipient_restrictions"), "defer_unauth_destination")
		}),
		"unlisted-recipients": listens(func(l *listener) bool {
			return l.peekValue("local_recipient_maps") == "" || l.peekValue("smtpd_reject_unlisted_recipient") == "no"
		}),
		"header-checks": slices.ContainsFunc(c.source.settings, func(s *setting) bool {
			return (s.name == "header_checks" || s.name == "mime_header_checks") && s.value != ""
		}),
		"passes-nuls": listens(func(l *listener) bool {
			return l.cleanup().peekValue("message_reject_characters")+l.cleanup().peekValue("message_strip_characters") == ""
		}),
		"sends-in-clear": sends(func(v view) bool { return !usesTLS(v) }),
		"sends-old-tls": sends(func(v view) bool {
			protocols := v.peekValue("smtp_tls_protocols")
			return usesTLS(v) && (allowsTLS(protocols, "tlsv1") || allowsTLS(protocols, "tlsv1.1"))
		}),
		"ipv4-only": c.main.peekValue("inet_protocols") == "ipv4" || sends(func(v view) bool { return v.peekValue("inet_protocols") == "ipv4" }),
	}
}

// ruleTraits holds each trait that at least one converted rule has.
func (c *converter) ruleTraits() map[string]bool {
	some := func(test func(r *directoryv1.MailRule) bool) bool {
		return slices.ContainsFunc(c.rules, func(r rule) bool { return test(r.spec) })
	}
	return map[string]bool{
		"copies": some(func(r *directoryv1.MailRule) bool { return r.Action == actionJournal }),
		"rewrites-senders": some(func(r *directoryv1.MailRule) bool {
			return len(r.Addresses) > 0 && (len(r.Fields) == 0 || slices.Contains(r.Fields, "sender"))
		}),
		"edits-received": some(func(r *directoryv1.MailRule) bool {
			return slices.ContainsFunc(r.Headers, func(h *directoryv1.HeaderEdit) bool {
				return strings.EqualFold(h.GetRemove()+h.GetReplace(), "Received")
			})
		}),
		"late-rules": some(func(r *directoryv1.MailRule) bool {
			return r.Action == actionDiscard || r.Action == actionHold || r.Action == actionRedirect
		}),
	}
}

// tagTraits say where an address with a tag fares otherwise than in Postfix.
type tagTraits struct{ outsidePolicy, atHostName bool }

// findTagTraits looks for aliases and routes in the domains whose separator no converted policy sets.
func (r *recipients) findTagTraits() {
	delimiters := r.main.peek("recipient_delimiter")
	for address := range r.byAddress {
		switch domain := domainOf(address); {
		case r.isHostName(domain):
			takesUnknown := r.classes.of(domain) == foreign || r.acceptsAll(domain) || r.byAddress["*@"+domain] != nil
			r.tags.atHostName = r.tags.atHostName || takesUnknown && !strings.Contains(delimiters, "+")
		case !r.policyDomains[domain] && delimiters != "":
			redirects := !slices.Equal(r.byAddress[address].targets, []string{address}) || r.router.mailHosts[address] != ""
			r.tags.outsidePolicy = r.tags.outsidePolicy || redirects
		}
	}
}
