package maillog

import "strings"

// parseBare reads a line of Postfix that has no time. The lines of `journalctl -o cat` have no tag either.
func parseBare(line string) (rec record, ok bool) {
	id, _, _ := strings.Cut(line, ": ")
	if id == "NOQUEUE" || isQueueID(id) && id != line || isAboutSession(line) {
		return record{tag: "postfix", text: line}, true
	}
	rec.cutTag(line, 2)
	return rec, daemonOf(rec.tag) != "" && !strings.Contains(rec.host, `"`)
}

func isAboutSession(text string) bool {
	_, afterFirst := word(text)
	return strings.HasPrefix(text, "connect from ") || strings.HasPrefix(text, "disconnect from ") ||
		strings.HasPrefix(afterFirst, "TLS connection established from ") || strings.HasPrefix(text, proxyAccept)
}

// daemonByText tells the programs apart whose lines are read differently. It serves where the tag is only
// "postfix", as in rsyslog's RFC 5424 form, or the name of a unit.
func daemonByText(text string) string {
	_, rest, _ := strings.Cut(text, ": ")
	_, stage, _ := strings.Cut(rest, ": ")
	relay, _ := attribute(rest, ">, relay=", ", ")
	switch {
	case isAboutSession(text):
		return "smtpd"
	case strings.HasPrefix(stage, "header ") || strings.HasPrefix(stage, "body ") ||
		strings.HasPrefix(rest, "milter-") && strings.HasPrefix(stage, "END-OF-MESSAGE "):
		return "cleanup"
	case relay == "local":
		return "local"
	case relay == "none" && strings.Contains(rest, " status=sent "):
		return "discard"
	case strings.HasSuffix(relay, "]:24"):
		return "lmtp"
	}
	return "other"
}
