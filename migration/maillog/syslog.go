package maillog

import (
	"strconv"
	"strings"
	"time"
)

// record is one entry of syslog or of the journal, such as
//
//	Dec  6 05:58:04 mail postfix/smtpd[812]: connect from unknown[192.0.2.1]
type record struct {
	stamp       string // This is the time as text. Most lines do not need it, so it is parsed on demand.
	stampFormat stampFormat
	host        string
	tag         string // This names the program, as in "postfix/smtpd".
	pid         string // This is only compared with other process IDs, so it may retain the closing bracket.
	text        string
}

// stampFormat is the way in which a record writes its time.
type stampFormat uint8

const (
	stampClassic     stampFormat = iota // Dec  6 05:58:04
	stampISO                            // 2026-12-06T05:58:04+01:00
	stampDateTime                       // 2026-12-06 05:58:04
	stampUnixSeconds                    // 1796536684
	stampUnixMicro                      // 1796536684123456, only in the journal's own fields (see journal.go)
)

// cutWord splits s at its first run of spaces.
func cutWord(s string) (first, rest string) {
	first, rest, _ = strings.Cut(s, " ")
	for len(rest) > 0 && rest[0] == ' ' {
		rest = rest[1:]
	}
	return first, rest
}

// isDigits reports whether s consists of one or more decimal digits.
func isDigits(s string) bool {
	for i := range len(s) {
		if s[i] < '0' || s[i] > '9' {
			return false
		}
	}
	return s != ""
}

// beginsWithDate reports whether the beginning of s has the shape of "2026-12-06". It does not validate the date.
func beginsWithDate(s string) bool {
	if len(s) < len("2026-12-06") {
		return false
	}
	return s[4] == '-' && s[7] == '-' && isDigits(s[:4])
}

// beginsWithClock reports whether the beginning of s has the shape of "05:58:04". It does not validate the time.
func beginsWithClock(s string) bool {
	if len(s) < len("05:58:04") {
		return false
	}
	return s[2] == ':' && s[5] == ':' && isDigits(s[:2])
}

// parseSyslog reads a line of a syslog file, of Postfix's maillog_file, or of journalctl's short formats. ok is false
// if the line does not begin with a time. If the line has a time but no tag, the record's tag and text are both empty.
func parseSyslog(line string) (rec record, ok bool) {
	if strings.HasPrefix(line, "<") { // A line that was captured from the network begins with its priority.
		_, line, _ = strings.Cut(line, ">")
	}
	if afterVersion, ok := strings.CutPrefix(line, "1 "); ok {
		return parseRFC5424(afterVersion)
	}
	rest, ok := rec.cutStamp(line)
	if !ok {
		return rec, false
	}
	// Docker and Kubernetes put their own time before the line. The line's second time is skipped.
	rest = strings.TrimPrefix(strings.TrimPrefix(rest, "stdout F "), "stderr F ")
	if afterSecondStamp, ok := new(record).cutStamp(rest); ok {
		rest = afterSecondStamp
	}
	const tagWithinWords = 4 // Some programs write no host, and some write the facility between the host and the tag.
	rec.readFromHost(rest, tagWithinWords)
	return rec, true
}

// truncatedTagLength is the length at which rsyslog cuts a tag that it forwards. The cut removes the colon, and perhaps
// the process ID or a part of it.
const truncatedTagLength = 32

// isTag reports whether a word looks like a syslog tag, such as "postfix/smtpd[812]:".
func isTag(word string) bool {
	if strings.HasSuffix(word, ":") || strings.IndexByte(word, '[') > 0 {
		return true
	}
	return len(word) == truncatedTagLength && strings.HasPrefix(word, "postfix") && strings.Contains(word, "/")
}

// readFromHost fills in the host, tag, process ID and text from the part of a line that follows the time. It looks for
// the tag in the first maxWords words. The first word is the host, unless it is the tag. A line without a time gets a lower
// maxWords, because nothing else shows that it comes from syslog.
func (rec *record) readFromHost(rest string, maxWords int) {
	for i := range maxWords {
		var word string
		word, rest = cutWord(rest)
		if isTag(word) {
			rec.tag, rec.pid, _ = strings.Cut(strings.TrimSuffix(word, ":"), "[")
			rec.text = rest
			if strings.HasPrefix(rest, "[ID ") { // Solaris writes "[ID 197553 mail.info]" before the text.
				_, rec.text, _ = strings.Cut(rest, "] ")
			}
			return
		}
		if i == 0 {
			rec.host = word
		}
	}
}

// cutStamp stores the time at the beginning of a line in rec, and returns the rest of the line. ok is false if the line
// does not begin with a time.
func (rec *record) cutStamp(line string) (rest string, ok bool) {
	first, afterFirst := cutWord(line)
	const isoClockOffset = len("2026-12-06T")
	if beginsWithDate(first) && len(first) > isoClockOffset && beginsWithClock(first[isoClockOffset:]) {
		rec.setStamp(first, stampISO)
		return afterFirst, true
	}
	second, afterSecond := cutWord(afterFirst)
	third, afterThird := cutWord(afterSecond)
	// A month or a weekday may be in any language, so any word without a colon passes for one. A word such as
	// "mail.log:Dec" is rejected, so that parseWrapped removes grep's file name and tries again.
	mayBeMonthOrWeekday := !strings.Contains(first, ":")
	secondIsDay := len(second) <= 2 && isDigits(second)
	seconds, fraction, _ := strings.Cut(first, ".")
	switch {
	case mayBeMonthOrWeekday && secondIsDay && beginsWithClock(third): // Dec  6 05:58:04
		rec.setStamp(line[:len(line)-len(afterThird)], stampClassic)
		return afterThird, true
	case beginsWithDate(first) && beginsWithClock(second): // 2026-12-06 05:58:04
		rec.setStamp(line[:len(line)-len(afterSecond)], stampDateTime)
		return afterSecond, true
	case mayBeMonthOrWeekday && beginsWithDate(second) && beginsWithClock(third): // Sun 2026-12-06 05:58:04 CET
		rec.setStamp(afterFirst[:len(afterFirst)-len(afterThird)], stampDateTime)
		_, afterZone := cutWord(afterThird)
		return afterZone, true
	case len(seconds) == 10 && isDigits(seconds) && isDigits(fraction): // 1796536684.123456
		rec.setStamp(seconds, stampUnixSeconds)
		return afterFirst, true
	}
	return "", false
}

// setStamp stores the text of the record's time together with its format.
func (rec *record) setStamp(stamp string, format stampFormat) {
	rec.stamp = stamp
	rec.stampFormat = format
}

// parseRFC5424 reads the part of a syslog message that follows the version (RFC 5424 section 6).
func parseRFC5424(s string) (rec record, ok bool) {
	rec.stampFormat = stampISO
	rec.stamp, s = cutWord(s)
	rec.host, s = cutWord(s)
	rec.tag, s = cutWord(s)
	rec.pid, s = cutWord(s)
	_, s = cutWord(s) // This skips the MSGID.
	// The structured data is skipped too. It is either "-", or ends at the first "] " whose bracket is not escaped.
	if strings.HasPrefix(s, "[") {
		_, s, _ = strings.Cut(strings.ReplaceAll(s, `\] `, `\]`), "] ")
	} else {
		_, s = cutWord(s)
	}
	rec.text = strings.TrimPrefix(strings.TrimLeft(s, " "), "\uFEFF")
	return rec, beginsWithDate(rec.stamp)
}

// time parses the record's stamp. It returns zero if that fails, as with a month in another language. A stamp
// without a zone is read as local time. modified is the file's modification time, which supplies a missing year.
func (rec *record) time(modified time.Time) time.Time {
	stamp := strings.TrimSpace(rec.stamp)
	switch rec.stampFormat {
	case stampISO:
		t, err := time.Parse(time.RFC3339, stamp)
		if err != nil {
			t, err = time.Parse("2006-01-02T15:04:05-0700", stamp)
		}
		if err != nil {
			t, _ = time.ParseInLocation("2006-01-02T15:04:05", stamp, time.Local)
		}
		return t
	case stampDateTime:
		t, _ := time.ParseInLocation(time.DateTime, stamp, time.Local)
		return t
	case stampUnixSeconds:
		return parseUnixMicro(stamp + "000000")
	case stampUnixMicro:
		return parseUnixMicro(stamp)
	default:
		return parseClassicStamp(stamp, modified)
	}
}

// parseClassicStamp reads a time such as "Dec  6 05:58:04", or returns zero. It chooses the latest year in which the
// time is not after the file's modification time, with some slack for time zones. February 29 gets a leap year.
func parseClassicStamp(stamp string, modified time.Time) time.Time {
	const slack = 48 * time.Hour
	day, err := time.Parse(time.Stamp, stamp)
	if err != nil {
		return time.Time{}
	}
	hour, minute, second := day.Clock()
	for year := modified.Year() + 1; ; year-- {
		t := time.Date(year, day.Month(), day.Day(), hour, minute, second, 0, time.Local)
		yearLacksDay := day.Month() == time.February && t.Month() == time.March
		if !yearLacksDay && t.Sub(modified) <= slack {
			return t
		}
	}
}

// parseUnixMicro reads a number of microseconds since 1970. It returns zero for any other text, and for a time that
// is too late to be written as JSON.
func parseUnixMicro(s string) time.Time {
	const endOfYear9999 = 253402214400e6
	n, err := strconv.ParseInt(s, 10, 64)
	if err != nil || n < 0 || n > endOfYear9999 {
		return time.Time{}
	}
	return time.UnixMicro(n)
}
