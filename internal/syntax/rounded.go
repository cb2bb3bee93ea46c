package syntax

import (
	"fmt"
	"time"
)

// RoundSize writes octets for a reader, in the unit that leaves one to four digits. Unlike
// [FormatSize] it loses precision.
func RoundSize(octets int64) string {
	const units = "KMGTPE"
	if octets < 1024 {
		return fmt.Sprintf("%d B", octets)
	}
	f := float64(octets) / 1024
	i := 0
	for ; f >= 1024 && i < len(units)-1; i++ {
		f /= 1024
	}
	return fmt.Sprintf("%.1f %ciB", f, units[i])
}

// RoundAge writes milliseconds for a reader, to the second below an hour and to the minute above.
func RoundAge(ms int64) string {
	d := time.Duration(ms) * time.Millisecond
	switch {
	case d < 0:
		return "-"
	case d < time.Second:
		return d.String()
	case d < time.Hour:
		return d.Round(time.Second).String()
	}
	return d.Round(time.Minute).String()
}

// Count writes a number with its noun, whose plural must end in a plain "s".
func Count[N ~int | ~int32 | ~int64](n N, noun string) string {
	return CountOf(n, noun, noun+"s")
}

// CountOf is Count for words whose plural is not made with an s, such as "message is".
func CountOf[N ~int | ~int32 | ~int64](n N, one, many string) string {
	if n == 1 {
		return "1 " + one
	}
	return fmt.Sprintf("%d %s", n, many)
}
