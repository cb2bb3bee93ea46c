package postfix

import (
	"cmp"
	"net/netip"
	"strconv"
	"strings"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// parseList reads "ZONE" or "ZONE=ANSWERS". Answers that differ only in their last octet become networks, which blockLists takes too.
func parseList(text string) (zone string, answers []string, ok bool) {
	zone, written, limited := strings.Cut(text, "=")
	zone = strings.TrimSuffix(zone, ".")
	pattern := directory.ParseAnswerPattern(written)
	if !limited || pattern == nil {
		return zone, nil, isDomain(zone) && !limited
	}
	start, _, _ := strings.Cut(written, "[")
	if strings.Count(start, ".") < 3 {
		return zone, []string{written}, isDomain(zone)
	}
	var set []netip.Prefix
	for n, has := range pattern[3] {
		if network, ok := parseNetwork(start[:strings.LastIndexByte(start, '.')+1] + strconv.Itoa(n)); ok && has {
			set = append(set, network)
		}
	}
	return zone, clientsOf(set...).networks(), isDomain(zone) && set != nil
}

// readList puts the argument of a restriction into its check, or reports it.
func (r *restrictionReader) readList(argument string, s step) (ok bool) {
	if s.check.Zone, s.check.Answers, ok = parseList(argument); !ok {
		r.NotPossible(s.setting, "The converter cannot read the list's zone or its answers, so the list is not asked.",
			"Add it to checks of the virtual server.")
	}
	return ok
}

// addAllowList adds permit_dnswl_client, which Postfix ignores for recipients that need relaying.
func (r *restrictionReader) addAllowList(argument string, s step) {
	s.setting = s.setting + ", permit_dnswl_client"
	s.check = &directoryv1.Check{Action: "OK"}
	if r.readList(argument, s) {
		s.when = and(s.when, r.classes.condition())
		s.key = accessKey{}
		r.add(s, inspect)
	}
}

// convertListReply gives a check the reply that Postfix has for its list. Such a reply often hides an access key in the zone.
func (r *restrictionReader) convertListReply(argument string, k *directoryv1.Check) {
	name := "rbl_reply_maps"
	e, text := r.lookupTables(name).find(strings.ToLower(argument))
	if e == nil {
		r.convertedIfSet("reply of the checks for the lists that it names", name)
		if name = "default_rbl_reply"; !r.changed(name) {
			return
		}
		text = r.get(name)
	}
	known := map[string]string{
		"rbl_code": strconv.Itoa(int(cmp.Or(k.Code, 554))), "rbl_domain": "{zone}", "rbl_what": "{address}", "rbl_reason": "", "rbl_txt": "",
		"rbl_class": "Client host", "client_address": "{address}", "client": "{address}",
	}
	complete := true
	if class, ok := map[directoryv1.Defect]string{
		directoryv1.Defect_DEFECT_LISTED_HELO: "Helo command", directoryv1.Defect_DEFECT_LISTED_SENDER_DOMAIN: "Sender address",
		directoryv1.Defect_DEFECT_LISTED_RECIPIENT_DOMAIN: "Recipient address"}[k.Refuse[0]]; ok {
		known["rbl_class"] = class
	}
	text, err := (&expansion{lookup: func(name string) string {
		value, ok := known[name]
		complete = complete && ok
		return value
	}}).expand(text)
	word, _ := cutWord(text)
	code, _ := strconv.Atoi(word)
	if code < 400 || code > 599 { // as Postfix does
		code = 450
	}
	k.Code = int32(code)
	if code == 554 {
		k.Code = 0
	}
	k.Reply = cmp.Or(reason(strings.Map(printable, text)), "Service unavailable")
	if err != nil || !complete {
		r.notPossible(name, "A reply uses a $name that Postroad does not have, so that part of its text is missing.", "Edit reply of the check.")
	} else {
		r.converted(name, "code and reply of the checks, without the list's own TXT record")
	}
}

func printable(r rune) rune {
	if r < ' ' || r > '~' {
		return ' '
	}
	return r
}
