package stories

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// listedTimes is how many repetitions of an event a line gives with their times.
const listedTimes = 8

// transcribe puts events with the same words on one line, unless a state has changed between them.
func transcribe(events []event) (lines []string) {
	var groups [][]event
	open := map[string]int{}
	for _, e := range events {
		if e.kind == state {
			clear(open)
		}
		if _, ok := open[e.text]; !ok {
			open[e.text] = len(groups)
			groups = append(groups, nil)
		}
		groups[open[e.text]] = append(groups[open[e.text]], e)
	}
	for _, g := range groups {
		lines = append(lines, lineOf(g))
	}
	return lines
}

func lineOf(group []event) string {
	var subjects, times []string
	var delay time.Duration
	for _, e := range group {
		subjects = append(subjects, strings.TrimSuffix(e.subject, usualDomain))
		times = append(times, seconds(e.at))
		delay = max(delay, e.delay)
	}
	line := fmt.Sprintf("%9s  %s", times[0], group[0].text)
	if list := ranges(subjects); list != "" {
		line += ": " + list
	}
	if delay >= time.Second {
		line += ", delayed by up to " + seconds(delay)
	}
	if len(times) > 2 && len(times) <= listedTimes+1 && group[0].kind != delivery {
		times = slices.Compact(times) // After `queue retry`, a message may or may not be tried once more before it is rerouted.
	}
	switch again := times[1:]; {
	case len(again) == 0:
	case group[0].kind == delivery:
		line += " (until " + again[len(again)-1] + ")"
	case len(again) > listedTimes:
		line += fmt.Sprintf(" (%d times until %s)", len(times), again[len(again)-1])
	default:
		line += " (again at " + strings.Join(again, " ") + ")"
	}
	return line
}

func seconds(d time.Duration) string {
	return fmt.Sprintf("%.1f", d.Truncate(100*time.Millisecond).Seconds())
}

// ranges lists each subject once, and writes m1 m2 m3 as m1-m3.
func ranges(subjects []string) string {
	slices.SortFunc(subjects, func(a, b string) int { return cmp.Or(len(a)-len(b), cmp.Compare(a, b)) })
	var list []string
	var first, next string
	for _, s := range slices.Compact(subjects) {
		switch s {
		case "":
		case next:
			list[len(list)-1] = first + "-" + s
		default:
			list, first = append(list, s), s
		}
		next = ""
		if n, err := strconv.Atoi(strings.TrimPrefix(s, "m")); err == nil {
			next = messageName(n + 1)
		}
	}
	return strings.Join(list, " ")
}
