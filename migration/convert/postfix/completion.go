package postfix

import (
	"slices"
	"strings"

	"github.com/postroad/postroad/filter"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// convertCompletion converts what Postfix adds to incomplete addresses and headers, before any table sees them.
func (c *converter) convertCompletion() {
	c.ServerSpec().SendmailDomain = c.origin
	if domain := strings.ToLower(c.main.get("mydomain")); c.main.yes("append_dot_mydomain") && isDomain(domain) {
		c.rewriteOnArrival("append_dot_mydomain", "", []*directoryv1.AddressRewrite{{Pattern: `^(.+@[^.@\[]+)$`, To: "${1}." + domain}})
	}
	for _, l := range c.listeners {
		if l.changed("local_header_rewrite_clients") {
			l.rewriteClients()
		}
	}
}

// withTags lets the entries of a rule for addresses cover their extensions. The kind is a word of propagate_unmatched_extensions.
func (c *converter) withTags(kind string, spec *directoryv1.MailRule) *directoryv1.MailRule {
	delimiters := c.main.get("recipient_delimiter")
	if delimiters == "" || !slices.ContainsFunc(spec.Addresses, func(e *directoryv1.AddressRewrite) bool { return e.Address != "" }) {
		return spec
	}
	if strings.Trim(delimiters, "+-=_#") != "" {
		c.main.notPossible("recipient_delimiter", "Postroad's separators are + - = _ and #, so rewrite rules match only addresses without a tag.",
			"Add entries with a pattern to the rules.")
		return spec
	}
	spec.TagSeparators = delimiters
	spec.DropTags = !c.propagates(kind)
	return spec
}

func (c *converter) propagates(kind string) bool {
	return c.main.get("recipient_delimiter") != "" && slices.Contains(c.main.list("propagate_unmatched_extensions"), kind)
}

// convertRelocated refuses the addresses of people who have moved.
func (c *converter) convertRelocated() {
	const name = "relocated_maps"
	var d drafts
	for _, t := range c.main.lookupTables(name) {
		for _, e := range t.entries {
			rule := draft{name: "relocated", setting: name, verdict: verdict{action: actionRefuse, reason: reason("User has moved to " + e.value)}}
			switch {
			case t.form != indexed:
				d.add(rule, matching(filter.Recipient, e), nil)
			case strings.HasPrefix(e.key, "@"):
				d.add(rule, inDomain(filter.Recipient, e.key[1:]), nil)
			case strings.Contains(e.key, "@"):
				d.add(rule, c.addressCondition(e.key), nil)
			default:
				for _, address := range inDomains(e.key, c.classes.ownNames()) {
					d.add(rule, c.addressCondition(address), nil)
				}
			}
		}
	}
	d.finish(c)
}
