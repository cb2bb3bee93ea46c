package postfix

import (
	"strings"

	"github.com/postroad/postroad/filter"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// convertBodyChecks converts body_checks of a cleanup service.
func (v view) convertBodyChecks() {
	const name = "body_checks"
	// A check is about the whole message, so it cannot leave single lines to an earlier entry. After REJECT nothing is left to do.
	earlier := map[string]bool{}
	for _, t := range v.lookupTables(name) {
		for _, e := range t.entries {
			action, _ := cutWord(strings.ToUpper(e.value))
			switch verdict, ok := parseVerdict(e.value); {
			case isDunno(e.value) || isOK(e.value):
				v.NotNeeded(e.where, "The entry changes no message.")
			case !ok || t.form != patterns || e.pattern.negated || len(e.within) > 0:
				v.skip(e, "The entry is left out. Postroad edits no body, and takes only patterns without if or !.", "Let a milter such as rspamd do this.")
			case len(earlier) > 1 || len(earlier) == 1 && !earlier[action]:
				v.skip(e, "The entry is left out, because an earlier entry with another action may take the same line.",
					"Move the entry before the other one in your copy of the table.")
			default:
				v.checkContent(name, filter.BodyLine, e, verdict)
			}
			if action != "REJECT" {
				earlier[action] = true
			}
		}
	}
}

// checkContent gives a check to each virtual server that hands its mail to this cleanup service.
func (v view) checkContent(name string, field filter.Field, e *entry, result verdict) {
	match := compare(field, filter.Regexp, e.pattern.text).text
	if _, err := filter.Parse(filter.Sessions, match); err != nil {
		v.skip(e, "The entry is left out, because its pattern is too long for a check.", "Split the pattern in your copy of the table.")
		return
	}
	for _, l := range v.listeners {
		switch unchecked := (entrance{view: l.view}).unchecked(); {
		case l.service == nil || l.returns():
		case unchecked && l.get("content_filter") != "" && v.rechecked() != never:
			v.notPossible(name, "Postfix made these checks only behind the content filter, where Postroad makes none.",
				"Remove no_header_body_checks from the service before the filter in your copy, and convert again.")
		case !unchecked && l.cleanup().service == v.service:
			l.spec.Checks = append(l.spec.Checks, &directoryv1.Check{List: "content", Stage: directoryv1.CheckStage_CHECK_STAGE_END, Action: result.written(), Match: match})
		}
	}
	v.converted(name, "checks of "+field.String()+"; they see mail that comes by SMTP, and not mail from sendmail")
}
