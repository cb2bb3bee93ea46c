package postfix

import (
	"slices"
	"strconv"
	"strings"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// postscreen is the service that tests the clients of a listener before smtpd gets them.
type postscreen struct {
	view
	listener *listener
}

// screens says whether a postscreen does more than log the results of its tests.
func (v view) screens() bool {
	return slices.ContainsFunc(list("dnsbl_action greet_action blacklist_action denylist_action bare_newline_enable non_smtp_command_enable "+
		"pipelining_enable whitelist_interfaces allowlist_interfaces upstream_proxy_protocol"), func(name string) bool {
		return !slices.Contains([]string{"", "ignore", "no", "static:all"}, strings.ToLower(v.peekValue("postscreen_"+name)))
	})
}

// peekValue is get without counting as a use of the parameter.
func (v view) peekValue(name string) string {
	value, _ := (&expansion{lookup: v.peek}).expand(v.peek(name)) // get reports the error
	return strings.Trim(value, blanks)
}

// convert writes the tests before the greeting as the first checks of the virtual server.
func (p postscreen) convert() {
	tested, denied := p.accessList()
	if p.enforces("postscreen_denylist_action", "postscreen_blacklist_action") {
		p.add(denied, &directoryv1.Check{Action: "550 5.3.2 Service currently unavailable"})
	} else {
		tested = tested.plus(denied)
	}
	if p.enforces("postscreen_greet_action") {
		p.add(tested, &directoryv1.Check{Refuse: []directoryv1.Defect{directoryv1.Defect_DEFECT_PREGREET}})
		if p.get("postscreen_greet_banner") == "" {
			p.notPossible("postscreen_greet_banner", "Postroad sends a first line of the greeting before its pause, so a client that answers that line is refused.",
				"Set dryRun of the check for pregreet, and look for check_would_refuse in the log.")
		}
	}
	if p.enforces("postscreen_dnsbl_action") {
		p.convertLists(tested)
	}
}

// enforces reads an action, which may have had another name in older versions.
func (p postscreen) enforces(names ...string) bool {
	action := strings.ToLower(p.get(names[0]))
	for _, former := range names[1:] {
		if p.setting(names[0]) == nil && p.setting(former) != nil {
			action = strings.ToLower(p.get(former))
		}
	}
	if action != "enforce" && action != "drop" {
		return false
	}
	p.convertedIfSet("checks, which refuse the client at RCPT TO and do not hang up", names...)
	return true
}

func (p postscreen) add(to clients, spec *directoryv1.Check) {
	if !to.empty() {
		(&walk{listener: p.listener, name: "postscreen"}).addCheck(p.service.String(), spec, always, to.condition(p.listener.all))
	}
}

// accessList returns the clients that are neither permitted nor rejected for good, and the rejected ones.
func (p postscreen) accessList() (left, denied clients) {
	const name = "postscreen_access_list"
	left = p.listener.all
	decide := func(matched clients, action string) {
		switch strings.ToLower(action) {
		case "dunno":
		case "permit_mynetworks":
			left = left.minus(matched.within(p.myNetworks()))
		case "permit":
			left = left.minus(matched)
		case "reject":
			denied = denied.plus(left.within(matched))
			left = left.minus(matched)
		default:
			p.NotPossible(p.label(name)+", "+action, "The converter cannot read this action, so it is left out.", "Write permit, reject or dunno.")
		}
	}
	for _, word := range p.list(name) {
		if !strings.Contains(word, ":") {
			decide(left, word)
			continue
		}
		r := restrictionReader{listener: p.listener, name: name}
		entries, _ := r.networkEntries(p.table(name, word))
		eachNetwork(entries, func(e *entry, matched clients) {
			action, _ := cutWord(e.value)
			decide(matched, action)
		})
	}
	p.convertedIfSet("match of the checks", name)
	return left, denied
}

// convertLists reads the entries "ZONE=ANSWERS*WEIGHT".
func (p postscreen) convertLists(tested clients) {
	const name = "postscreen_dnsbl_sites"
	spec := &directoryv1.Check{Refuse: []directoryv1.Defect{directoryv1.Defect_DEFECT_LISTED_CLIENT}}
	for _, site := range p.list(name) {
		site, factor, weighted := strings.Cut(site, "*")
		weight, err := strconv.ParseInt(factor, 10, 32)
		switch zone, answers, ok := parseList(site); {
		case !ok || weighted && err != nil:
			p.NotPossible(p.label(name)+", "+site, "The converter cannot read the entry, so the list is not asked.", "Add it to zones of the check.")
		case !weighted || weight != 0:
			spec.Zones = append(spec.Zones, &directoryv1.WeightedList{Zone: zone, Answers: answers, Weight: int32(weight)})
		}
	}
	if spec.Zones == nil {
		return
	}
	if spec.Threshold = p.count("postscreen_dnsbl_threshold", "threshold of a check"); p.changed("postscreen_dnsbl_threshold") && spec.Threshold == 0 {
		p.notPossible("postscreen_dnsbl_threshold", "Postroad refuses a client only from a sum of 1.", "Raise the weights and the threshold.")
	}
	if p.get("postscreen_dnsbl_reply_map") != "" {
		spec.Reply = "Service unavailable; client [{address}] blocked using a DNS block list"
		p.converted("postscreen_dnsbl_reply_map", "reply of a check, which names no zone")
	}
	p.converted(name, "zones of a check")
	p.add(tested, spec)
}
