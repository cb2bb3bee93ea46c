package maillog

import (
	"strconv"
	"strings"
	"time"
)

// record is one entry of syslog or of the journal.
type record struct {
	stamp string // the time, which is read only if it is needed
	form  stampForm
	host  string
	tag   string // "postfix/smtpd"
	pid   string
	text  string
}

type stampForm uint8

const (
	stampClassic stampForm = iota // Dec  6 05:58:04
	stampISO                      // 2026-12-06T05:58:04+01:00
	stampWords                    // 2026-12-06 05:58:04
	stampSeconds                  // 1796536684.123456
	stampMicro                    // 1796536684123456
)

// word cuts the first word off.
func word(s string) (first, rest string) {
	first, rest, _ = strings.Cut(s, " ")
	for len(rest) > 0 && rest[0] == ' ' {
		rest = rest[1:]
	}
	return first, rest
}

func isDigits(s string) bool {
	for i := range len(s) {
		if s[i] < '0' || s[i] > '9' {
			return false
		}
	}
	return s != ""
}

func isDate(s string) bool  { return len(s) >= 10 && s[4] == '-' && s[7] == '-' && isDigits(s[:4]) }
func isClock(s string) bool { return len(s) >= 8 && s[2] == ':' && s[5] == ':' && isDigits(s[:2]) }

// parseSyslog reads a line of a syslog file, of Postfix's maillog_file, or of journalctl's short
// formats. A line that has a time but no tag gives a record without one.
func parseSyslog(line string) (rec record, ok bool) {
	if strings.HasPrefix(line, "<") { // as it came over the network
		_, line, _ = strings.Cut(line, ">")
	}
	if rest, ok := strings.CutPrefix(line, "1 "); ok {
		return parseRFC5424(rest)
	}
	rest, ok := rec.cutStamp(line)
	if !ok {
		return rec, false
	}
	// Docker and Kubernetes put their own time before the line.
	rest = strings.TrimPrefix(strings.TrimPrefix(rest, "stdout F "), "stderr F ")
	if inner, ok := new(record).cutStamp(rest); ok {
		rest = inner
	}
	rec.cutTag(rest, 4) // some programs write no host, and some write the facility behind it
	return rec, true
}

// cutTagLength is where rsyslog cuts a tag that it forwards, with the colon and perhaps a part of the process ID.
const cutTagLength = 32

func isTag(w string) bool {
	return strings.HasSuffix(w, ":") || strings.IndexByte(w, '[') > 0 || len(w) == cutTagLength && strings.HasPrefix(w, "postfix") && strings.Contains(w, "/")
}

// cutTag reads the host, the tag and the text, if the tag is among the first words.
func (rec *record) cutTag(rest string, words int) {
	for i := range words {
		var w string
		if w, rest = word(rest); isTag(w) {
			rec.tag, rec.pid, _ = strings.Cut(strings.TrimSuffix(w, ":"), "[")
			rec.text = rest
			if strings.HasPrefix(rest, "[ID ") { // Solaris
				_, rec.text, _ = strings.Cut(rest, "] ")
			}
			break
		}
		if i == 0 {
			rec.host = w
		}
	}
}

// cutStamp takes the time off the beginning of a line.
func (rec *record) cutStamp(line string) (rest string, ok bool) {
	first, afterFirst := word(line)
	second, afterSecond := word(afterFirst)
	if isDate(first) && len(first) >= 19 && isClock(first[11:]) {
		rec.stamp, rec.form = first, stampISO
		return afterFirst, true
	}
	third, afterThird := word(afterSecond)
	seconds, fraction, _ := strings.Cut(first, ".")
	switch {
	case !strings.Contains(first, ":") && len(second) <= 2 && isDigits(second) && isClock(third):
		rec.stamp, rec.form, rest = line[:len(line)-len(afterThird)], stampClassic, afterThird
	case isDate(first) && isClock(second):
		rec.stamp, rec.form, rest = line[:len(line)-len(afterSecond)], stampWords, afterSecond
	case isDate(second) && isClock(third) && !strings.Contains(first, ":"): // short-full, with the weekday and the zone
		rec.stamp, rec.form = afterFirst[:len(afterFirst)-len(afterThird)], stampWords
		_, rest = word(afterThird)
	case len(seconds) == 10 && isDigits(seconds) && isDigits(fraction):
		rec.stamp, rec.form, rest = seconds, stampSeconds, afterFirst
	default:
		return "", false
	}
	return rest, true
}

// parseRFC5424 reads what follows the version (RFC 5424 section 6).
func parseRFC5424(s string) (rec record, ok bool) {
	rec.form = stampISO
	rec.stamp, s = word(s)
	rec.host, s = word(s)
	rec.tag, s = word(s)
	rec.pid, s = word(s)
	_, s = word(s)
	if strings.HasPrefix(s, "[") {
		_, s, _ = strings.Cut(strings.ReplaceAll(s, `\] `, `\]`), "] ")
	} else {
		_, s = word(s)
	}
	rec.text = strings.TrimPrefix(strings.TrimLeft(s, " "), "\uFEFF")
	return rec, isDate(rec.stamp)
}

// time is zero if the stamp cannot be read, as with a month in another language. A time without a
// zone is local. A time without a year is the latest one that is not after the file was written.
func (rec *record) time(modified time.Time) (t time.Time) {
	stamp := strings.TrimSpace(rec.stamp)
	switch rec.form {
	case stampISO:
		var err error
		if t, err = time.Parse(time.RFC3339, stamp); err != nil {
			t, _ = time.Parse("2006-01-02T15:04:05-0700", stamp)
		}
	case stampWords:
		t, _ = time.ParseInLocation(time.DateTime, stamp, time.Local)
	case stampSeconds:
		t = parseMicro(stamp + "000000")
	case stampMicro:
		t = parseMicro(stamp)
	default:
		day, err := time.Parse(time.Stamp, stamp)
		if err != nil {
			return time.Time{}
		}
		const slack = 48 * time.Hour // for time zones
		hour, minute, second := day.Clock()
		for year := modified.Year() + 1; t.IsZero() || t.Sub(modified) > slack; year-- {
			t = time.Date(year, day.Month(), day.Day(), hour, minute, second, 0, time.Local)
		}
	}
	return t
}

func parseMicro(s string) time.Time {
	const year9999 = 253402214400e6 // JSON has no later time
	n, err := strconv.ParseInt(s, 10, 64)
	if err != nil || n < 0 || n > year9999 {
		return time.Time{}
	}
	return time.UnixMicro(n)
}
