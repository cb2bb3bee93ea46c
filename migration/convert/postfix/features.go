package postfix

import (
	"slices"
	"strings"
)

// features says which features of Postfix are in use. The rows of parameters.txt name them.
func (c *converter) features() map[string]bool {
	// A restriction may stand in any list, class or access table.
	var words strings.Builder
	for _, s := range c.source.settings {
		words.WriteString(s.value + " ")
	}
	for _, t := range c.tables {
		for _, e := range t.entries {
			words.WriteString(e.value + " ")
		}
	}
	restrictions := strings.ToLower(words.String())
	named := func(parts ...string) bool {
		return slices.ContainsFunc(parts, func(part string) bool { return strings.Contains(restrictions, part) })
	}
	runs := func(command string, withMail bool) bool {
		return slices.ContainsFunc(c.source.services, func(s *service) bool { return s.command == command && (s.used || !withMail) })
	}
	set := func(names ...string) bool {
		return slices.ContainsFunc(c.source.settings, func(s *setting) bool {
			return slices.Contains(names, s.name) && !slices.Contains([]string{"", "no", "none"}, strings.ToLower(view{c, s.service}.get(s.name)))
		})
	}
	return map[string]bool{
		"postscreen": slices.ContainsFunc(c.source.services, func(s *service) bool { return s.command == "postscreen" && view{c, s}.screens() }),
		"postscreen-lists": slices.ContainsFunc(c.source.services, func(s *service) bool {
			return s.command == "postscreen" && !strings.EqualFold(view{c, s}.peekValue("postscreen_dnsbl_action"), "ignore")
		}),
		"postscreen-dialogue": set("postscreen_bare_newline_enable", "postscreen_non_smtp_command_enable", "postscreen_pipelining_enable"),
		"qmqpd":               runs("qmqpd", false),
		"lmtp":                runs("lmtp", true) || named("lmtp:"),
		"lmtp-tls":            set("lmtp_tls_security_level", "lmtp_use_tls", "lmtp_enforce_tls", "lmtp_tls_policy_maps", "lmtp_tls_per_site", "lmtp_tls_wrappermode"),
		"smtp":                runs("smtp", true),
		"pipe":                runs("pipe", true),
		"local":               runs("local", true),
		"own-mailboxes":       c.fillsMailboxes,
		"virtual":             runs("virtual", true),
		"verification":        named("reject_unverified_"),
		"policy":              named("check_policy_service"),
		"block-lists":         named("reject_rbl", "reject_rhsbl", "reject_maps_rbl"),
		"mx-backup":           named("permit_mx_backup"),
		"client-certificates": named("permit_tls_all", "check_ccert_access") || named("permit_tls_") && set("relay_clientcerts") || c.asksOwnPolicy() ||
			set("smtpd_tls_req_ccert"),
		"sender-logins":       named("_login_mismatch"),
		"unknown-names":       named("reject_unknown_", "reject_unverified_"),
		"name-syntax":         named("reject_invalid_", "reject_non_fqdn_"),
		"plaintext":           named("reject_plaintext_session"),
		"bounce-check":        named("reject_multi_recipient_bounce"),
		"proxy-filter":        set("smtpd_proxy_filter"),
		"content-filter":      set("content_filter") || named("filter "),
		"milters":             set("smtpd_milters", "non_smtpd_milters", "smtpd_milter_maps"),
		"server-auth":         set("smtpd_sasl_auth_enable"),
		"client-auth":         set("smtp_sasl_auth_enable"),
		"server-tls":          set("smtpd_tls_security_level", "smtpd_use_tls", "smtpd_enforce_tls", "smtpd_tls_wrappermode"),
		"required-tls":        slices.ContainsFunc(c.listeners, func(l *listener) bool { return l.spec.GetTls().GetRequired() || l.spec.GetTls().GetImplicit() }),
		"required-client-tls": c.router.requiresTLS,
		"local-list":          c.main.peekValue("local_recipient_maps") != "" && c.main.peekValue("mydestination") != "" || set("local_recipient_maps"),
		"relay-list":          set("relay_recipient_maps"),
		"mailbox-list":        set("virtual_mailbox_maps"),
		"verified-tls":        c.router.verifies,
		"notices":             strings.Contains(c.main.get("notify_classes"), "bounce") || strings.Contains(c.main.get("notify_classes"), "delay"),
		"delay-notices":       strings.Trim(c.main.get("delay_warning_time"), "0smhdw") != "",
		"verp":                set("smtpd_authorized_verp_clients", "authorized_verp_clients"),
		"body-checks":         set("body_checks", "smtp_body_checks"),
	}
}

// asksOwnPolicy says whether a policy service is neither postgrey nor policyd-spf, and so may look at anything.
func (c *converter) asksOwnPolicy() bool {
	return slices.ContainsFunc(c.listeners, func(l *listener) bool {
		return slices.ContainsFunc(l.checks, func(d checkDraft) bool {
			return d.spec.PolicyService != nil && !onlyRefuses().MatchString(d.spec.PolicyService.Address)
		})
	})
}
