package postfix

import (
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/internal/lazyregexp"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// defectOf returns the defect that a restriction refuses, or zero, and the parameter that has its reply code.
func defectOf(word string) (_ directoryv1.Defect, code string) {
	const address, client, list = "unknown_address_reject_code", "unknown_client_reject_code", "maps_rbl_reject_code"
	switch word {
	case "reject_invalid_helo_hostname", "reject_invalid_hostname":
		return directoryv1.Defect_DEFECT_INVALID_HELO, "invalid_hostname_reject_code"
	case "reject_non_fqdn_helo_hostname", "reject_non_fqdn_hostname":
		return directoryv1.Defect_DEFECT_NON_FQDN_HELO, "non_fqdn_reject_code"
	case "reject_unknown_helo_hostname", "reject_unknown_hostname":
		return directoryv1.Defect_DEFECT_UNKNOWN_HELO, "unknown_hostname_reject_code"
	case "reject_non_fqdn_sender":
		return directoryv1.Defect_DEFECT_NON_FQDN_SENDER, "non_fqdn_reject_code"
	case "reject_non_fqdn_recipient":
		return directoryv1.Defect_DEFECT_NON_FQDN_RECIPIENT, "non_fqdn_reject_code"
	case "reject_unknown_sender_domain", "reject_unknown_address":
		return directoryv1.Defect_DEFECT_UNKNOWN_SENDER_DOMAIN, address
	case "reject_unknown_recipient_domain":
		return directoryv1.Defect_DEFECT_UNKNOWN_RECIPIENT_DOMAIN, address
	case "reject_unknown_client_hostname", "reject_unknown_client":
		return directoryv1.Defect_DEFECT_UNKNOWN_CLIENT_NAME, client
	case "reject_unknown_reverse_client_hostname":
		return directoryv1.Defect_DEFECT_UNKNOWN_REVERSE_NAME, client
	case "reject_unverified_recipient":
		return directoryv1.Defect_DEFECT_UNVERIFIED_RECIPIENT, "unverified_recipient_reject_code"
	case "reject_unverified_sender":
		return directoryv1.Defect_DEFECT_UNVERIFIED_SENDER, "unverified_sender_reject_code"
	case "reject_unauth_pipelining":
		return directoryv1.Defect_DEFECT_UNAUTH_PIPELINING, ""
	case "reject_multi_recipient_bounce":
		return directoryv1.Defect_DEFECT_MULTI_RECIPIENT_BOUNCE, "multi_recipient_bounce_reject_code"
	case "reject_rbl_client", "reject_rbl":
		return directoryv1.Defect_DEFECT_LISTED_CLIENT, list
	case "reject_rhsbl_client":
		return directoryv1.Defect_DEFECT_LISTED_CLIENT_NAME, list
	case "reject_rhsbl_reverse_client":
		return directoryv1.Defect_DEFECT_LISTED_REVERSE_NAME, list
	case "reject_rhsbl_helo":
		return directoryv1.Defect_DEFECT_LISTED_HELO, list
	case "reject_rhsbl_sender":
		return directoryv1.Defect_DEFECT_LISTED_SENDER_DOMAIN, list
	case "reject_rhsbl_recipient":
		return directoryv1.Defect_DEFECT_LISTED_RECIPIENT_DOMAIN, list
	}
	return 0, ""
}

// addDefect adds the step for a restriction that [defectOf] knows. Its argument is a block list.
func (r *restrictionReader) addDefect(word, argument string, s step) {
	defect, code := defectOf(word)
	s.setting += ", " + word
	s.check = &directoryv1.Check{Refuse: []directoryv1.Defect{defect}}
	if code != "" {
		s.check.Code = r.count(code, "code of the checks")
		if r.service.options[code] != nil { // also if it restores the default
			r.converted(code, "code of the checks")
		}
	}
	if directory.NeedsCallout(defect) {
		if s.check.Code/100 == 2 { // Postfix then accepts an address that the next host has refused
			r.unknown(word, "", s)
			return
		}
		name := strings.TrimSuffix(code, "code") + "reason"
		s.check.Reply = reason(strings.Map(printable, r.get(name)))
		r.convertedIfSet("reply of the checks", name)
		r.Converted(s.setting, "address verification, which asks as the postmaster and forgets its answers when the node restarts")
	}
	if directory.NeedsZone(defect) {
		if !r.readList(argument, s) {
			return
		}
		r.convertListReply(argument, s.check)
	}
	r.add(s, inspect)
}

// addUnlistedSender checks the senders in the domains for which Postfix has a list of addresses.
func (r *restrictionReader) addUnlistedSender(s step) {
	s.check = &directoryv1.Check{Refuse: []directoryv1.Defect{directoryv1.Defect_DEFECT_UNLISTED_SENDER}}
	lists := map[class]string{local: "local_recipient_maps", virtualMailbox: "virtual_mailbox_maps", relayed: "relay_recipient_maps"}
	known := r.replacedSenders()
	for _, p := range r.classes.patterns {
		switch of := r.classes.class[p]; {
		case of == foreign, lists[of] != "" && r.peekValue(lists[of]) == "":
			if of != foreign || r.classes.of(parentPattern(p)) != foreign {
				known = append(known, inDomain(filter.Sender, p))
			}
		case p != "*" && (p[0] == '*' || r.isHostName(p)): // no recipient policy can list these
			s.check.SenderDomains = append(s.check.SenderDomains, p)
		}
	}
	s.when = and(s.when, not(or(known...)))
	s.key = accessKey{}
	r.add(s, inspect)
}

// replacedSenders are the senders that Postfix knows from a table whose entries do not become recipients.
func (c *converter) replacedSenders() (each []condition) {
	for _, name := range []string{"sender_canonical_maps", "canonical_maps", "virtual_alias_maps"} {
		for _, t := range c.main.lookupTables(name) {
			for _, e := range t.entries {
				keys := []string{e.key}
				if t.form == patterns {
					each = append(each, matching(filter.Sender, e))
					keys = nil
				} else if !strings.Contains(e.key, "@") {
					keys = inDomains(e.key, c.classes.ownNames())
				}
				for _, key := range keys {
					if name != "virtual_alias_maps" && c.classes.of(domainOf(key)) != foreign {
						each = append(each, selecting(filter.Sender, &directoryv1.AddressRewrite{Address: key}))
					}
				}
			}
		}
	}
	return each
}

// onlyRefuses matches the addresses of postgrey and policyd-spf, which neither hold nor redirect mail.
var onlyRefuses = lazyregexp.New(`postgrey|spf|:10023$`)

// addPolicyService reads "inet:HOST:PORT" or "unix:PATH", which may stand in braces with options.
func (r *restrictionReader) addPolicyService(argument string, s step) {
	const into = "policyService of the checks"
	words := list(unbrace(argument))
	if len(words) == 0 {
		r.unknown("check_policy_service", "", s)
		return
	}
	s.setting += ", check_policy_service " + words[0]
	p := &directoryv1.PolicyService{Address: words[0], Timeout: r.period("smtpd_policy_service_timeout", into), Context: r.get("smtpd_policy_service_policy_context")}
	if r.changed("smtpd_policy_service_default_action") {
		p.DefaultAction = r.get("smtpd_policy_service_default_action")
	}
	r.convertedIfSet(into, "smtpd_policy_service_default_action", "smtpd_policy_service_policy_context")
	for _, option := range words[1:] {
		name, value, _ := cutAssignment(unbrace(option))
		switch d, isTime := parseTime(value, time.Second); {
		case name == "timeout" && isTime:
			p.Timeout = durationpb.New(d)
		case name == "default_action":
			p.DefaultAction = value
		case name == "policy_context":
			p.Context = value
		case !slices.Contains([]string{"max_idle", "max_ttl", "request_limit", "try_limit", "retry_delay"}, name):
			r.NotPossible(s.setting+", "+option, "The converter cannot read this option.", "Set the field like it in "+into+".")
		}
	}
	if p.GetTimeout().AsDuration() > directory.MaxPolicyTimeout { // the client would not have waited longer
		p.Timeout = durationpb.New(directory.MaxPolicyTimeout)
	}
	r.locatePolicyService(p, s.setting)
	if _, _, ok := directory.MilterAddress(p.Address); !ok {
		r.NotPossible(s.setting, "The converter cannot read the address, so the service is not asked.", "Add a policyService to checks of the virtual server.")
		return
	}
	if s.trial && !onlyRefuses().MatchString(p.Address) {
		r.NotPossible(s.setting, "After warn_if_reject, Postfix still obeyed the service's answers HOLD, DISCARD, REDIRECT and BCC. A dry run ignores them.",
			"If the service gives none of these answers, nothing changes. Otherwise remove dryRun from the check.")
	}
	s.check = &directoryv1.Check{PolicyService: p}
	r.add(s, inspect)
}

// locatePolicyService says what the administrator has to do for a service that needs Postfix.
func (r *restrictionReader) locatePolicyService(p *directoryv1.PolicyService, setting string) {
	kind, where, _ := strings.Cut(p.Address, ":")
	name := strings.TrimPrefix(where, "private/")
	switch spawned := r.source.service(name, kind); {
	case spawned != nil && spawned.command == "spawn":
		p.Address = r.writeUnits(spawned, setting)
	case kind == "unix" && !strings.HasPrefix(where, "/"):
		p.Address = "unix:" + r.get("queue_directory") + "/" + where
		if name != where {
			r.NotPossible(setting, "Only Postfix can enter the folder of this socket, so the mail that the service checks gets its defaultAction.",
				"Let the service listen on a port of 127.0.0.1, and write that into address of the policyService.")
			return
		}
		fallthrough
	case kind == "unix":
		p.Address = "unix:" + r.socketPath(where)
		r.Converted(setting, "checks; the user postroad must be able to reach "+p.Address)
	case strings.HasPrefix(where, "127.") || strings.HasPrefix(where, "localhost:") || strings.HasPrefix(where, "[::1]:"):
		r.Step("The policy service " + p.Address + " must run on " + r.Server() + ", so install it on a new host too. " + untilServiceRuns)
	}
}

// checkDraft is a check whose match is not yet written.
type checkDraft struct {
	spec        *directoryv1.Check
	guard, when condition
	wholeScope  bool // guard holds for all clients that reach this check, and so for all that reach a later one of its list
}

// finishChecks joins the neighbours that can be one check, and sets the checks of the virtual server.
func (l *listener) finishChecks() {
	needsLists := slices.ContainsFunc(l.checks, func(d checkDraft) bool { return len(d.spec.Refuse) == 0 }) || repeatsNetworks(l.checks)
	var joined []checkDraft
	for _, d := range l.checks {
		if !needsLists {
			d.spec.List = ""
		}
		if n := len(joined); n == 0 || !joined[n-1].absorb(d) {
			joined = append(joined, d)
		}
	}
	for _, d := range shareGuards(joined) {
		d.spec.Match = and(d.guard, d.when).text
		l.spec.Checks = append(l.spec.Checks, d.spec)
	}
}

// absorb takes over the next check if the two differ only in their defects, or only in their alternatives.
func (d *checkDraft) absorb(next checkDraft) bool {
	if d.guard != next.guard {
		return false
	}
	if when := or(d.when, next.when); d.spec.Action != "" && proto.Equal(d.spec, next.spec) && len(and(d.guard, when).text) <= readableLength {
		d.when = when
		return true
	}
	same := proto.CloneOf(next.spec)
	same.Refuse = d.spec.Refuse
	if d.when != next.when || len(d.spec.Refuse) == 0 || len(next.spec.Refuse) == 0 || !proto.Equal(d.spec, same) {
		return false
	}
	if !slices.Contains(d.spec.Refuse, next.spec.Refuse[0]) {
		d.spec.Refuse = append(d.spec.Refuse, next.spec.Refuse[0])
	}
	return true
}
