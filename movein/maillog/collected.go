package maillog

import (
	"strings"

	"github.com/postroad/postroad/internal/lazyregexp"
)

// prefix matches what a tool has put before the line that Postfix wrote.
var prefix = lazyregexp.New(`^(?:` + strings.Join([]string{
	`\S+ +\| `,                // docker compose logs
	`\[pod/\S+\] `,            // kubectl logs --prefix
	`\[[ \d.<>*]+\] `,         // journalctl -o short-monotonic and short-delta
	`data: |\x1e`,             // journalctl -o json-sse and json-seq
	` *\d+\s`,                 // cat -n, and the length of a syslog message over TCP
	`(?:[A-Z]:\\)?[^\s:\[]+:`, // a file name or a line number of grep
}, "|") + `)`)

var colour = lazyregexp.New("\x1b\\[[0-9;]*[mK]")

// maxWrappers bounds the work for a line that consists of prefixes.
const maxWrappers = 5

// parseLine reads a line of a system log, after it has taken off the wrappers of the tools that collected it.
func parseLine(line string, wrappers int) (rec record, ok bool) {
	if strings.IndexByte(line, '\x1b') >= 0 {
		line = colour().ReplaceAllString(line, "")
	}
	line = strings.ReplaceAll(line, "\u00a0", " ") // as in text that was copied from a web page
	var inner string
	if !strings.HasPrefix(line, "{") {
		rec, ok = parseSyslog(line)
	} else if rec, ok = parseJournalJSON(line); !ok {
		inner, _ = jsonField(line, `"log"`) // Docker's json-file
	}
	switch {
	case wrappers == maxWrappers:
		return rec, ok
	case ok:
		return rec.ofContainer(), true
	case inner == "":
		if n := len(prefix().FindString(line)); n > 0 {
			inner = line[n:]
		}
	}
	if inner != "" {
		if rec, ok = parseLine(clean(inner), wrappers+1); ok {
			return rec, true
		}
	}
	return parseBare(line)
}

// ofContainer is the line of Postfix that Docker's logging driver has made the text of a record, or else the record itself.
func (rec record) ofContainer() record {
	if daemonOf(rec.tag) == "" {
		if inner, ok := parseSyslog(clean(rec.text)); ok && daemonOf(inner.tag) != "" {
			return inner
		}
	}
	return rec
}
