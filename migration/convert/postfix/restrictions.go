package postfix

import (
	"fmt"
	"slices"
	"strings"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// effect is what a step of a restriction list does to the mail that it matches.
type effect int

const (
	permit         effect = iota + 1 // ends the list
	permitSignedIn                   // the same, for clients that have authenticated
	permitOwn                        // the same, for recipients that need no relaying
	rejectForeign                    // refuses to relay
	act                              // becomes a rule, or a check where a rule would not do
	inspect                          // becomes a check
	ownSenders                       // keeps clients that have authenticated to their own senders
	mayReject                        // refuses clients for reasons that the files do not tell
)

// step is a restriction, or an entry of an access table.
type step struct {
	effect  effect
	setting string
	clients *clients  // nil for all
	when    condition // on sender or recipient
	key     accessKey // set if when comes from a key of an indexed table
	unless  condition // entries of the same table that say DUNNO
	verdict verdict
	check   *directoryv1.Check
	trial   bool // after warn_if_reject

	myNetworks   bool // the step is permit_mynetworks
	permitsNamed bool // it also permits all mail of the host names there, because no table has led to it
}

func (s step) conditional() bool { return s.when != always || s.unless != always }

// restrictionList is one of smtpd's lists. Mail must pass all of them.
type restrictionList struct {
	name  string
	steps []step
}

// restrictionLists reads the lists in the order in which Postfix applies them.
func (l *listener) restrictionLists() (lists []restrictionList) {
	for _, stage := range []string{"client", "helo", "sender", "relay", "recipient", "data", "end_of_data"} {
		name := "smtpd_" + stage + "_restrictions"
		words := l.list(name)
		if stage == "relay" && !l.changed(name) && !slices.ContainsFunc(slices.Concat(words, l.list("smtpd_recipient_restrictions")), endsRelaying) {
			words = list(usualRelayRestrictions) // without them, only a Postfix that has them as its default would start
		}
		r := restrictionReader{listener: l, name: name, stage: stage}
		r.read(words, step{setting: l.label(name)})
		lists = append(lists, restrictionList{name, r.steps})
	}
	if !l.yes("smtpd_relay_before_recipient_restrictions") {
		lists[3], lists[4] = lists[4], lists[3]
	}
	if name := "smtpd_reject_unlisted_sender"; l.yes(name) { // no OK in the sender's list gets around it
		r := restrictionReader{listener: l, name: name}
		r.addUnlistedSender(step{setting: l.label(name)})
		lists = slices.Insert(lists, 3, restrictionList{"unlisted", r.steps})
	}
	return lists
}

const usualRelayRestrictions = "permit_mynetworks, permit_sasl_authenticated, defer_unauth_destination"

func endsRelaying(word string) bool {
	return slices.Contains([]string{"reject", "defer", "reject_unauth_destination", "defer_unauth_destination", "check_relay_domains"}, word)
}

// restrictionReader turns a restriction list into steps.
type restrictionReader struct {
	*listener
	name, stage string
	steps       []step
	open        []string // the classes and tables that are being read
}

// read adds the steps for words. They apply only to the mail that matches base.
func (r *restrictionReader) read(words []string, base step) {
	for len(words) > 0 {
		trial := words[0] == "warn_if_reject" && len(words) > 1
		if trial {
			words = words[1:]
		}
		word := words[0]
		argument := ""
		words = words[1:]
		if strings.Contains(word, ":") {
			argument = word
			word = "check_" + r.stage + "_access"
		} else if takesArgument(word) && len(words) > 0 {
			argument, words = words[0], words[1:]
		}
		s := base
		s.trial = s.trial || trial
		r.restriction(strings.ToLower(word), word, argument, s)
	}
}

func takesArgument(word string) bool {
	return strings.HasPrefix(word, "check_") && word != "check_relay_domains" || word == "sleep" ||
		strings.Contains(word, "_rbl") && word != "reject_maps_rbl" || strings.Contains(word, "_rhs") || strings.Contains(word, "_dnswl_")
}

func (r *restrictionReader) add(s step, e effect) {
	s.effect = e
	switch {
	case s.trial && e == act && s.verdict.action == actionRefuse:
		s.effect = inspect
		s.check = &directoryv1.Check{Action: s.verdict.written()}
	case s.trial && (e == rejectForeign || e == mayReject):
		return
	}
	r.steps = append(r.steps, s)
}

func (r *restrictionReader) refuse(s step, when condition, v verdict) {
	if when != always {
		s.when = and(s.when, when)
		s.key = accessKey{}
	}
	s.verdict = v
	r.add(s, act)
}

func (r *restrictionReader) restriction(word, written, argument string, s step) {
	if word == "check_sender_mx_access" && strings.HasPrefix(argument, "cidr:") {
		r.senderMXAccess(r.table(r.name, argument), s)
		return
	}
	switch word {
	case "permit":
		r.add(s, permit)
	case "permit_mynetworks":
		s.myNetworks = true
		s.permitsNamed = s.clients == nil && !s.conditional()
		r.add(s.narrowed(r.myNetworks()), permit)
		r.convertedIfSet("relay.networks", "mynetworks")
	case "permit_inet_interfaces":
		r.add(s.narrowed(r.ownAddresses()), permit)
	case "permit_sasl_authenticated":
		r.add(s, permitSignedIn)
	case "permit_auth_destination":
		r.add(s, permitOwn)
	case "reject_unauth_destination", "defer_unauth_destination", "check_relay_domains":
		r.add(s, rejectForeign)
	case "reject", "defer":
		r.refuse(s, always, verdict{action: actionRefuse, temporary: word == "defer"})
	case "check_policy_service":
		r.addPolicyService(argument, s)
	case "check_client_access", "check_helo_access", "check_sender_access", "check_recipient_access", "check_reverse_client_hostname_access":
		r.nested(argument, s, func() { r.access(word, r.table(r.name, argument), s) })
	case "reject_sender_login_mismatch", "reject_authenticated_sender_login_mismatch", "reject_unauthenticated_sender_login_mismatch",
		"reject_known_sender_login_mismatch":
		r.loginMismatch(word, s)
	case "reject_unlisted_sender":
		s.setting += ", " + word
		r.addUnlistedSender(s)
	case "permit_dnswl_client":
		r.addAllowList(argument, s)
	case "reject_unlisted_recipient":
		r.NotNeeded(s.setting+", "+word, "Postroad refuses unknown recipients by default.")
	case "sleep":
		r.NotNeeded(s.setting+", "+word, "The restriction only delays the reply.")
	default:
		if defect, _ := defectOf(word); defect != 0 {
			r.addDefect(word, argument, s)
		} else if slices.Contains(r.list("smtpd_restriction_classes"), written) {
			r.convertedIfSet("the restrictions that name the class", "smtpd_restriction_classes", written)
			r.nested(written, s, func() { r.read(r.list(written), s) })
		} else {
			r.unknown(word, argument, s)
		}
	}
}

// nested reads a class or a table, unless it leads back to itself.
func (r *restrictionReader) nested(name string, s step, read func()) {
	const mostSteps = 1 << 21
	if slices.Contains(r.open, name) || len(r.open) > 8 || len(r.steps) > mostSteps {
		r.fail(fmt.Errorf("%s: its restriction classes and tables form a loop or are nested too deeply; simplify them", s.setting))
	}
	if r.err == nil {
		r.open = append(r.open, name)
		read()
		r.open = r.open[:len(r.open)-1]
	}
}

func (s step) narrowed(to clients) step {
	if s.clients != nil {
		to = to.within(*s.clients)
	}
	s.clients = &to
	return s
}

// unknown reports a restriction that Postroad cannot apply.
func (r *restrictionReader) unknown(word, argument string, s step) {
	namesTable := strings.Contains(argument, ":") && !strings.Contains(argument, "{")
	if strings.HasPrefix(argument, "/") || namesTable || isDomain(argument) {
		argument = " " + argument
	} else {
		argument = ""
	}
	s.setting += ", " + word + argument
	const milter = "If you need the check, let a milter such as rspamd make it."
	switch {
	case s.trial && strings.HasPrefix(word, "reject_"):
		r.NotNeeded(s.setting, "After warn_if_reject, the restriction only wrote warnings into the log.")
	case strings.HasSuffix(word, "_access") && r.isEmptyTable(strings.TrimSpace(argument)):
		r.NotNeeded(s.setting, emptyTables)
	case word == "permit_tls_clientcerts" && r.peekValue("relay_clientcerts") == "",
		strings.HasPrefix(word, "permit_tls_") && !strings.Contains(strings.ToLower(r.peekValue("smtpd_tls_ask_ccert")+r.peekValue("smtpd_tls_req_ccert")), "yes"):
		r.NotNeeded(s.setting, "Postfix asks for no client certificate or lists none, so the restriction permits no client.")
	case strings.HasPrefix(word, "permit_"):
		r.NotPossible(s.setting, "Postroad has no such exception, so the restrictions after it apply to these clients too.",
			"Add the addresses of such clients to relay.networks, or give them accounts.")
	case strings.Contains(word, "sender"), strings.Contains(word, "recipient"), strings.Contains(word, "helo"):
		r.NotPossible(s.setting, "Postroad does not make this check, so it accepts the mail that the check refused.", milter)
	default:
		r.NotPossible(s.setting, "Postroad does not make this check, so it accepts the mail for your domains that the check refused.", milter)
		r.add(s, mayReject)
	}
}
