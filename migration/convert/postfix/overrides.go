package postfix

import (
	"slices"
	"strings"

	"github.com/postroad/postroad/filter"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

const overrideOptions = "receive_override_options"

// overrides says whether a service leaves out one of the steps that new mail usually passes.
func (v view) overrides(option string) bool {
	return slices.Contains(list(strings.ToLower(v.get(overrideOptions))), option)
}

// pickup is the service that takes mail from sendmail.
func (c *converter) pickup() view {
	if i := slices.IndexFunc(c.source.services, func(s *service) bool { return s.command == "pickup" }); i >= 0 {
		return view{c, c.source.services[i]}
	}
	return c.main
}

// entrance is a service by which mail enters Postfix's queue.
type entrance struct {
	view
	mail    condition
	returns bool // a content filter hands mail back here
}

func (c *converter) entrances() (all []entrance) {
	for _, l := range c.listeners {
		if l.service != nil {
			all = append(all, entrance{l.view, is(filter.VirtualServer, l.name), l.returns()})
		}
	}
	if c.hasPipeFilter() {
		byPipe := is(filter.Submitter, "scanner")
		for _, e := range all {
			if e.returns {
				byPipe = and(byPipe, not(e.mail))
			}
		}
		all = append(all, entrance{c.pickup(), byPipe, true})
	}
	return append(all, entrance{view: c.pickup(), mail: is(filter.Submitter, "local")})
}

// entering holds for the mail of the entrances that pass a test.
func (c *converter) entering(test func(entrance) bool) condition {
	var each []condition
	for _, e := range c.entrances() {
		if test(e) {
			each = append(each, e.mail)
		}
	}
	return or(each...)
}

func (e entrance) unchecked() bool { return e.overrides("no_header_body_checks") }

// convertOverrides accounts for receive_override_options. Postroad maps the addresses of all mail once,
// which is what Postfix does if it leaves that out on only one side of a content filter.
func (c *converter) convertOverrides() {
	const unmapped = "no_address_mappings"
	mappedLater := c.returning() != never && c.entering(func(e entrance) bool { return e.returns && e.overrides(unmapped) }) == never
	neverMapped := func(e entrance) bool {
		if !e.overrides(unmapped) || e.returns {
			return false
		}
		return !mappedLater || e.get("content_filter") == ""
	}
	for _, e := range c.entrances() {
		switch {
		case e.get(overrideOptions) == "":
		case neverMapped(e) && c.mapsAddresses():
			e.notPossible(overrideOptions, "Aliases, rewriting and Bcc copies apply to the mail of this service too.",
				"Exclude its virtual server in match of the rewrite and journal rules.")
		default:
			e.converted(overrideOptions, "the milters and rules that apply to its mail; aliases and rewriting apply once, before a content filter")
		}
	}
}

func (c *converter) mapsAddresses() bool {
	names := "canonical_maps sender_canonical_maps recipient_canonical_maps virtual_alias_maps masquerade_domains always_bcc sender_bcc_maps recipient_bcc_maps"
	return slices.ContainsFunc(list(names), func(name string) bool { return c.main.get(name) != "" })
}

// convertUnlisted converts the ways in which a service can be told to accept unknown recipients.
func (l *listener) convertUnlisted() {
	const name = "smtpd_reject_unlisted_recipient"
	asked := slices.ContainsFunc(l.source.settings, func(s *setting) bool {
		return l.setting(s.name) == s && slices.Contains(list(strings.ToLower(s.value)), "reject_unlisted_recipient")
	})
	var emptied []string
	for _, maps := range []string{"local_recipient_maps", "relay_recipient_maps"} {
		if l.service.options[maps] != nil && l.peek(maps) == "" {
			emptied = append(emptied, maps)
		}
	}
	checksRecipients := !l.overrides("no_unknown_recipient_checks") && (asked || l.yes(name))
	returnsUnchecked := l.returns() && emptied != nil
	if checksRecipients && !returnsUnchecked {
		if l.changed(name) {
			l.notPossible(name, "Unknown recipients in your domains are refused for all clients, and not only where reject_unlisted_recipient stood.",
				"Set recipientFilter.acceptUnknown for a virtual server whose clients want a bounce instead.")
		}
		return
	}
	if l.spec.RecipientFilter == nil {
		l.spec.RecipientFilter = &directoryv1.RecipientFilter{}
	}
	l.spec.RecipientFilter.AcceptUnknown = true
	l.convertedIfSet("recipientFilter.acceptUnknown", name)
	for _, maps := range emptied {
		l.converted(maps, "recipientFilter.acceptUnknown")
	}
}
