package console

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/node/observe/track"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// today is the period since midnight in the node's time zone.
const today = "today"

const wholeDay = 24 * time.Hour

// records has the organisation's settings for tracking.
type records struct {
	*directoryv1.Tracking
	// known is false without an answer, so that a page claims nothing. The search itself reports the fault.
	known bool
}

func recordsOf(r *request) (all records) {
	m, err := directoryv1.NewDirectoryServiceClient(r.conn).Get(r.Context(), &directoryv1.GetRequest{Kind: directory.KindOrganization})
	for _, o := range m.GetObjects() {
		all.Tracking = cmp.Or(o.GetOrganization().GetTracking(), all.Tracking)
	}
	all.known = err == nil
	return all
}

func (k records) lackSubjects() bool { return k.known && !k.GetSubjects() }

func (k records) age() time.Duration {
	return cmp.Or(k.GetMaxAge().AsDuration(), track.DefaultRetention)
}

// longest is the whole period that is kept. Its label has no capital, for use in a sentence.
func (k records) longest() searchChoice {
	switch age := k.age(); {
	case age == wholeDay:
		return searchChoice{"1d", "24 hours"}
	case age%wholeDay == 0:
		return searchChoice{fmt.Sprintf("%dd", age/wholeDay), fmt.Sprintf("%d days", age/wholeDay)}
	default:
		return searchChoice{syntax.FormatTime(age), syntax.FormatTime(age)}
	}
}

// within returns the period, or the longest one if fewer records are kept.
func (k records) within(since string) string {
	if age, err := syntax.ParseTime(since); err == nil && age >= k.age() {
		return k.longest().Value
	}
	return since
}

// periods lists the periods that are kept. It adds the one in use, because a link from Traffic may name another.
func (k records) periods(since string) []searchChoice {
	all := []searchChoice{{"1h", "Last hour"}, {today, "Today"}, {"1d", "Last 24 hours"}, {"7d", "Last 7 days"}, {"30d", "Last 30 days"}}
	all = slices.DeleteFunc(all, func(c searchChoice) bool {
		return k.within(c.Value) != c.Value || c.Value == today && k.age() < wholeDay
	})
	for _, more := range []searchChoice{k.longest(), {since, since}} {
		if !slices.ContainsFunc(all, func(c searchChoice) bool { return c.Value == more.Value }) {
			all = append(all, searchChoice{more.Value, "Last " + more.Label})
		}
	}
	return all
}

// beginning says how far back the records reach. A file is removed when its whole day (UTC) is too old.
func (k records) beginning(now time.Time) string {
	if !k.known {
		return ""
	}
	first := now.Add(-k.age()).Truncate(wholeDay)
	return fmt.Sprintf("The records are kept for %s, so they begin at %s. They begin later on a newer server, and on a server whose records have filled their disk space.",
		k.longest().Label, first.Format(zonedMinute))
}
