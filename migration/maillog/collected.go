package maillog

import (
	"strings"

	"github.com/postroad/postroad/internal/lazyregexp"
)

// Administrators collect logs with tools such as docker, kubectl and grep. Each tool may wrap the original line in a
// prefix or in JSON, and the wrappers may be nested. This file removes them.

// toolPrefix matches the text that such a tool has put before the original line.
var toolPrefix = lazyregexp.New(`^(?:` + strings.Join([]string{
	`\S+ +\| `,                // docker compose logs
	`\[pod/\S+\] `,            // kubectl logs --prefix
	`\[[ \d.<>*]+\] `,         // journalctl -o short-monotonic and short-delta
	`data: |\x1e`,             // journalctl -o json-sse and json-seq
	` *\d+\s`,                 // cat -n, and the length of a syslog message over TCP
	`(?:[A-Z]:\\)?[^\s:\[]+:`, // a file name or a line number of grep
}, "|") + `)`)

// colourCode matches the terminal escape sequences with which tools colour their output.
var colourCode = lazyregexp.New("\x1b\\[[0-9;]*[mK]")

// maxWrappers bounds the work for a line that consists of prefixes.
const maxWrappers = 5

// parseLine reads a line of a system log, with or without wrappers, and reports whether it is such a line.
func parseLine(line string) (rec record, ok bool) { return parseWrapped(line, 0) }

// parseWrapped does the work of parseLine for a line from which depth wrappers have been removed already. It tries the
// line as it is, then without its outermost wrapper, and last as a line of Postfix that has no time.
func parseWrapped(line string, depth int) (rec record, ok bool) {
	if strings.IndexByte(line, '\x1b') >= 0 {
		line = colourCode().ReplaceAllString(line, "")
	}
	line = strings.ReplaceAll(line, "\u00a0", " ") // Text that was copied from a web page has no-break spaces.
	if strings.HasPrefix(line, "{") {
		rec, ok = parseJournalJSON(line)
	} else {
		rec, ok = parseSyslog(line)
	}
	if depth == maxWrappers {
		return rec, ok
	}
	if ok {
		return rec.unwrapContainer(), true
	}
	if inner := removeWrapper(line); inner != "" {
		if rec, ok = parseWrapped(trimLine(inner), depth+1); ok {
			return rec, true
		}
	}
	return parseWithoutTime(line)
}

// removeWrapper returns the line inside the outermost wrapper, or "" if it recognises no wrapper.
func removeWrapper(line string) string {
	if strings.HasPrefix(line, "{") {
		if inner, _ := jsonField(line, `"log"`); inner != "" { // This is the format of Docker's json-file driver.
			return inner
		}
	}
	if n := len(toolPrefix().FindString(line)); n > 0 {
		return line[n:]
	}
	return ""
}

// unwrapContainer handles Docker's syslog and journald drivers, which log a container's whole line as the text of a
// record with their own tag. If the text is such a line of Postfix, it returns that line's record. Otherwise it returns rec.
func (rec record) unwrapContainer() record {
	if daemonOf(rec.tag) != "" {
		return rec
	}
	if inner, ok := parseSyslog(trimLine(rec.text)); ok && daemonOf(inner.tag) != "" {
		return inner
	}
	return rec
}
