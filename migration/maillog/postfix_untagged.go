package maillog

import "strings"

// parseWithoutTime reads a line of Postfix that does not begin with a time, and reports whether it is such a line. The
// line may begin with a host and a syslog tag. The lines of `journalctl -o cat` have neither, and are recognised by their text.
func parseWithoutTime(line string) (rec record, ok bool) {
	id, _, hasColon := strings.Cut(line, ": ")
	beginsWithQueueID := hasColon && isQueueID(id)
	if id == "NOQUEUE" || beginsWithQueueID || isAboutSession(line) {
		return record{tag: "postfix", text: line}, true
	}
	const tagWithinWords = 2
	rec.readFromHost(line, tagWithinWords)
	hostIsQuoted := strings.Contains(rec.host, `"`) // The line is then some unknown JSON or CSV.
	return rec, daemonOf(rec.tag) != "" && !hostIsQuoted
}

// isAboutSession reports whether text is one of the lines without a queue ID by which smtpd's sessions are followed.
func isAboutSession(text string) bool {
	if strings.HasPrefix(text, "connect from ") || strings.HasPrefix(text, "disconnect from ") {
		return true
	}
	_, afterTrustLevel := cutWord(text) // The line about TLS begins with a word such as "Anonymous" or "Trusted".
	return strings.HasPrefix(afterTrustLevel, "TLS connection established from ") || strings.HasPrefix(text, proxyAccept)
}

// guessDaemon infers from the text of a line which daemon of Postfix wrote it. It serves where the tag is only
// "postfix", as in rsyslog's RFC 5424 form, or the name of a systemd unit. It tells apart only the daemons whose lines the
// parser treats specially, and returns "other" for the rest.
func guessDaemon(text string) string {
	_, afterQueueID, _ := strings.Cut(text, ": ")
	_, afterAction, _ := strings.Cut(afterQueueID, ": ")
	isContentCheck := strings.HasPrefix(afterAction, "header ") || strings.HasPrefix(afterAction, "body ")
	isMilterOnContent := strings.HasPrefix(afterQueueID, "milter-") && strings.HasPrefix(afterAction, "END-OF-MESSAGE ")
	relay, _ := textBetween(afterQueueID, ">, relay=", ", ")
	switch {
	case isAboutSession(text):
		return "smtpd"
	case isContentCheck || isMilterOnContent:
		return "cleanup"
	case relay == "local":
		return "local"
	case relay == "none" && strings.Contains(afterQueueID, " status=sent "):
		return "discard"
	case strings.HasSuffix(relay, "]:24"): // Port 24 is the usual port of LMTP.
		return "lmtp"
	}
	return "other"
}
