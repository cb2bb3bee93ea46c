// Package syntax reads sizes, times, dates and addresses as people write them: in organisation files,
// node.yaml, flags and filters alike. The page docs/reference/syntax.md has examples.
package syntax

import (
	"errors"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

type unit struct {
	name   string
	factor int64
}

// sizeUnits has the larger factor first, binary before decimal, so that FormatSize picks the
// form in which administrators think of message sizes.
func sizeUnits() []unit {
	return []unit{
		{"TiB", 1 << 40}, {"GiB", 1 << 30}, {"MiB", 1 << 20}, {"KiB", 1 << 10},
		{"TB", 1e12}, {"GB", 1e9}, {"MB", 1e6}, {"kB", 1e3},
		{"T", 1 << 40}, {"G", 1 << 30}, {"M", 1 << 20}, {"K", 1 << 10}, {"B", 1}, {"", 1},
	}
}

// ErrSize says what a size must be.
var ErrSize = errors.New("must be bytes, as a number with or without a unit, such as 500, 10K, 1.5M, 1GiB or 20MB")

// sizeForm has two decimals at most: with three, "1.500 MB" is 1500 MB to some people.
var sizeForm = regexp.MustCompile(`^\s*([0-9]+)(?:\.([0-9]{1,2}))?\s*([A-Za-z]*)\s*$`)

// ParseSize reads octets: "512", "10MB" (10^6), "10MiB" or "10M" (2^20), "1.5 MiB", in any letter case.
func ParseSize(s string) (int64, error) {
	m := sizeForm.FindStringSubmatch(s)
	if m == nil {
		return 0, ErrSize
	}
	units := sizeUnits()
	i := slices.IndexFunc(units, func(u unit) bool { return strings.EqualFold(u.name, m[3]) })
	if i < 0 || m[2] != "" && units[i].factor == 1 {
		return 0, ErrSize
	}
	hundredths, _ := strconv.ParseInt((m[2] + "00")[:2], 10, 64)
	n, err := strconv.ParseInt(m[1], 10, 64)
	if err != nil || n >= math.MaxInt64/units[i].factor && units[i].factor > 1 {
		return 0, fmt.Errorf("%s: is more than %d bytes", s, int64(math.MaxInt64))
	}
	return n*units[i].factor + hundredths*units[i].factor/100, nil
}

// FormatSize writes octets with the largest unit that divides them, or none.
func FormatSize(n int64) string {
	for _, u := range sizeUnits() {
		// Versions before this one know no terabytes.
		if n > 0 && u.factor > 1 && u.factor < 1e12 && n%u.factor == 0 {
			return strconv.FormatInt(n/u.factor, 10) + u.name
		}
	}
	return strconv.FormatInt(n, 10)
}

// ErrTime says what a time must be.
var ErrTime = errors.New("must be a time with its unit, such as 500ms, 90s, 10m, 1h30m, 48h or 2d")

// maxWeeks fit into a time.Duration.
const maxWeeks = math.MaxInt64 / int64(7*24*time.Hour)

// ErrLong is for a time of more than 290 years; ParseTime gives the longest one with it.
var ErrLong = fmt.Errorf("is too long a time, must be at most %dw", maxWeeks)

var timeForm = regexp.MustCompile(`^([0-9]+\.?[0-9]*|\.[0-9]+)\s*([a-zµμ]+)\s*`)

// timeUnit gives a unit as so many of one that time.ParseDuration knows; 0 if there is none.
func timeUnit(name string) (unit string, times time.Duration) {
	switch name {
	case "ns", "us", "µs", "μs", "ms":
		return name, 1
	case "s", "sec", "secs", "second", "seconds":
		return "s", 1
	case "m", "min", "mins", "minute", "minutes":
		return "m", 1
	case "h", "hour", "hours":
		return "h", 1
	case "d", "day", "days":
		return "h", 24
	case "w", "week", "weeks":
		return "h", 7 * 24
	}
	return "", 0
}

// ParseTime reads how long something lasts: numbers with units, which are added up.
func ParseTime(s string) (time.Duration, error) {
	if d, err := time.ParseDuration(s); err == nil {
		return d, nil
	}
	rest := strings.ToLower(strings.TrimSpace(s))
	rest, negative := strings.CutPrefix(rest, "-")
	if rest == "" {
		return 0, ErrTime
	}
	var sum time.Duration
	for rest != "" {
		m := timeForm.FindStringSubmatch(rest)
		if m == nil {
			return 0, ErrTime
		}
		unit, times := timeUnit(m[2])
		if times == 0 {
			return 0, ErrTime
		}
		d, err := time.ParseDuration(m[1] + unit)
		if err != nil || d > (math.MaxInt64-sum)/times {
			return time.Duration(maxWeeks) * 7 * 24 * time.Hour, ErrLong
		}
		sum = sum + d*times
		rest = rest[len(m[0]):]
	}
	if negative {
		sum = -sum
	}
	return sum, nil
}

// FormatTime is the form of time.Duration without trailing zero units: "10m", not "10m0s".
func FormatTime(d time.Duration) string {
	s := d.String()
	if strings.HasSuffix(s, "m0s") {
		s = s[:len(s)-2]
	}
	if strings.HasSuffix(s, "h0m") {
		s = s[:len(s)-2]
	}
	return s
}

// ErrDate says what a date must be.
var ErrDate = errors.New(`must be a date, such as 2026-12-24T12:00:00Z, "2026-12-24 12:00" or 2026-12-24`)

// ParseDate reads a date with or without a time. Without a zone it is one of the place.
func ParseDate(s string, place *time.Location) (time.Time, error) {
	s = strings.ToUpper(strings.TrimSpace(s))
	for _, layout := range []string{time.RFC3339, "2006-01-02 15:04:05Z07:00", "2006-01-02T15:04Z07:00", "2006-01-02 15:04Z07:00",
		time.DateTime, "2006-01-02 15:04", "2006-01-02T15:04:05", "2006-01-02T15:04", time.DateOnly} {
		if t, err := time.ParseInLocation(layout, s, place); err == nil {
			return t, nil
		}
	}
	return time.Time{}, ErrDate
}
