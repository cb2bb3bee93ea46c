package directory

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// Words for a connector's schedule that need no object.
const (
	ScheduleAlways = "always"
	ScheduleNever  = "never"
)

// DefaultOversize is the size in octets above which a message is oversize.
const DefaultOversize = 2_000_000

// Quarters of an hour in a week.
const weekQuarters = 7 * 24 * 4

// Week is a schedule as quarters of an hour from Monday 00:00 on, by the clocks of Location.
type Week struct {
	Name     string
	Open     [weekQuarters]bool
	Location *time.Location
}

// ReadSchedule reads the written form of a schedule. Its error is a [Problem].
func ReadSchedule(name string, s *directoryv1.Schedule) (*Week, error) {
	w := &Week{Name: name}
	var err error
	if w.Location, err = time.LoadLocation(s.GetTimeZone()); err != nil {
		return nil, Problem{Field: "timeZone", Rule: fmt.Sprintf("%q is not an IANA name; write it like Europe/Paris", s.GetTimeZone())}
	}
	for i, o := range s.GetOpen() {
		if !w.add(openingHours(o)) {
			return nil, Problem{Field: item("open", i), Rule: fmt.Sprintf(`is %q, must be days and times in quarters of an hour; write it like "Mon-Fri 22:00-06:00"`, o)}
		}
	}
	return w, nil
}

// add opens the quarters of "Mon-Fri 22:00-06:00"; a time that ends before it
// begins ends on the next day. Without days it is every day.
func (w *Week) add(s string) bool {
	days, times, ok := strings.Cut(s, " ")
	if !ok {
		days = "Mon-Sun"
		times = s
	}
	a, b, ok := strings.Cut(times, "-")
	from, ok1 := quarterOf(a)
	to, ok2 := quarterOf(b)
	parsed := ok && ok1 && ok2
	if !parsed || from == to || from == 24*4 {
		return false
	}
	if to < from {
		to += 24 * 4
	}
	for d := range strings.SplitSeq(days, ",") {
		first, last, isRange := strings.Cut(d, "-")
		if !isRange {
			last = first
		}
		i, j := dayOf(first), dayOf(last)
		if i < 0 || j < 0 {
			return false
		}
		if j < i {
			j += 7
		}
		for ; i <= j; i++ {
			for q := from; q < to; q++ {
				w.Open[(i*24*4+q)%weekQuarters] = true
			}
		}
	}
	return true
}

func dayOf(s string) int {
	const days = "MonTueWedThuFriSatSun"
	if i := strings.Index(days, s); len(s) == 3 && i%3 == 0 {
		return i / 3
	}
	return -1
}

func quarterOf(s string) (int, bool) {
	if s == "24:00" {
		return 24 * 4, true
	}
	t, err := time.Parse("15:04", s)
	return t.Hour()*4 + t.Minute()/15, err == nil && len(s) == 5 && t.Minute()%15 == 0
}

// Opening is when a connector may be used.
type Opening struct {
	Week     *Week // nil: always
	Oversize *Week // for messages above Threshold octets; nil: always
	// Threshold: 0 if all messages go by Week.
	Threshold int64
	// Remote: mail waits until the other side asks.
	Remote bool
}

// Opening is when the connector of whatever kind with this GUID may be used.
func (c *Configuration) Opening(g GUID) Opening {
	e, ok := c.connectors.guid(g)
	if !ok {
		return Opening{}
	}
	smtp, _ := e.Spec.(*directoryv1.SMTPConnector)
	o := Opening{Week: c.week(e.Spec.GetSchedule()), Remote: smtp.GetRemoteTriggered()}
	if name := e.Spec.GetOversizeSchedule(); name != "" {
		o.Oversize = c.week(name)
		o.Threshold = cmp.Or(e.Spec.GetOversizeThreshold(), DefaultOversize)
	}
	return o
}

// week reads a schedule by name. One that is gone or cannot be read is always closed: waiting
// mail can be sent later, sent mail cannot be taken back.
func (c *Configuration) week(name string) *Week {
	switch name {
	case "", ScheduleAlways:
		return nil
	case ScheduleNever:
		return &Week{Name: ScheduleNever}
	}
	s, ok := c.Schedule(name)
	if !ok {
		return &Week{Name: name}
	}
	w, err := ReadSchedule(name, s.Spec)
	if err != nil {
		return &Week{Name: name}
	}
	return w
}

// isScheduleWord says whether a connector's schedule needs no object.
func isScheduleWord(name string) bool {
	return name == "" || name == ScheduleAlways || name == ScheduleNever
}

// opening checks when a connector may be used.
func (c *checker) opening(g connectorSpec) {
	c.scheduleNamed("schedule", g.GetSchedule())
	c.scheduleNamed("oversizeSchedule", g.GetOversizeSchedule())
	c.notNegative("oversizeThreshold", g.GetOversizeThreshold())
	if g.GetOversizeThreshold() > 0 && g.GetOversizeSchedule() == "" {
		c.failf("oversizeThreshold", "counts only with oversizeSchedule; write that, or leave it out")
	}
}

func (c *checker) scheduleNamed(field, name string) {
	if !isScheduleWord(name) && !c.exists(KindSchedule, name) && !c.misspelled(field, KindSchedule, name) {
		c.failf(field, "%s/%s does not exist; create it, correct the name, or write always or never", KindSchedule, name)
	}
}

func (c *checker) schedule(s *directoryv1.Schedule) {
	if isScheduleWord(c.at.Name) {
		c.failf("name", "is a word that connectors understand by themselves; choose another name")
	}
	if _, err := ReadSchedule(c.at.Name, s); err != nil {
		p := err.(Problem)
		c.failf(p.Field, "%s", p.Rule)
	}
}
