package replay

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/node/admin/view"
)

// How much the text shows unless all is asked for.
const (
	shownCauses  = 20
	shownMost    = 5
	shownDevices = 25
)

const minute = "2006-01-02 15:04"

// page collects lines. What they quote of a log stays on its line.
type page struct{ strings.Builder }

func (p *page) linef(format string, args ...any) {
	for i, a := range args {
		if s, ok := a.(string); ok {
			args[i] = view.OneLine(s)
		}
	}
	fmt.Fprintf(p, format+"\n", args...)
}

// Text is the report for people, without the devices. With all, no list is cut short.
func (r *Report) Text(all bool) string {
	var p page
	period := ""
	if !r.From.IsZero() {
		period = fmt.Sprintf(", from %s to %s", r.From.Local().Format(minute), r.Until.Local().Format(minute))
	}
	if len(r.Log.Formats) > 0 {
		period += " (" + strings.Join(r.Log.Formats, ", ") + ")"
	}
	p.linef("Replayed %s with %s%s.", syntax.Count(r.Messages, "message"), syntax.Count(r.Recipients, "recipient"), period)
	p.linef("The same: %d. Different: %d. Not judged: %d.", r.Same, r.Different, r.NotJudged)
	p.causes("DIFFERENCES", "Fix", r.Differences, all)
	p.causes("NOT JUDGED", "Advice", r.Open, all)
	if len(r.Unchecked) > 0 {
		p.linef("\nNOT CHECKED")
		for _, text := range r.Unchecked {
			p.linef("  %s", text)
		}
	}
	p.windows(r.Log.WindowsClients, all)
	p.clients(r.Log.Clients, all)
	p.log(r)
	return p.String()
}

func (p *page) causes(heading, cure string, list []*Cause, all bool) {
	if len(list) == 0 {
		return
	}
	p.linef("\n%s", heading)
	for i, c := range list {
		if i == shownCauses && !all {
			p.linef("\n-o wide shows %s more.", syntax.Count(len(list)-i, "cause"))
			return
		}
		if i > 0 {
			p.linef("")
		}
		x := c.Example
		p.linef("%d. %s: %s", i+1, syntax.Count(c.Recipients, "recipient"), c.Text)
		p.linef("   %-11s %s", strings.ToUpper(c.Subject[:1])+c.Subject[1:]+":", c.most(all))
		p.linef("   Example:    %s", x.String())
		p.linef("   Before:     %s", x.Before)
		p.linef("   Postroad:   %s", x.After)
		p.linef("   %-11s %s", cure+":", c.Cure)
	}
}

func (c *Cause) most(all bool) string {
	var names []string
	for i, m := range c.Most {
		if i == shownMost && !all {
			break
		}
		names = append(names, fmt.Sprintf("%s (%d)", m.Name, m.Recipients))
	}
	if c.More {
		names = append(names, "and many more")
	} else if left := len(c.Most) - len(names); left > 0 {
		names = append(names, fmt.Sprintf("and %d more", left))
	}
	return strings.Join(names, ", ")
}

func (x Example) String() string {
	text := x.Client
	if x.Account != "" {
		text += " as " + x.Account
	}
	if x.Recipient != "" || x.Sender != "" {
		text += " from <" + x.Sender + ">"
	}
	if x.Recipient != "" {
		text += " to <" + x.Recipient + ">"
	}
	switch {
	case x.Line > 0:
		return fmt.Sprintf("%s (%s:%d)", text, x.File, x.Line)
	case x.File != "":
		return fmt.Sprintf("%s (message %s)", text, x.File)
	}
	return fmt.Sprintf("%s (%s)", text, x.Time.Local().Format(time.DateTime))
}

func (p *page) log(r *Report) {
	l := &r.Log
	p.linef("\nLOG")
	if l.Files == 0 {
		p.linef("  Read %s.", syntax.Count(l.Lines, "event"))
	} else {
		p.linef("  Read %s in %s. From other programs: %d. Not understood: %d.",
			syntax.Count(l.Lines, "line"), syntax.Count(l.Files, "file"), l.OtherPrograms, l.NotUnderstood)
	}
	for _, x := range l.Examples {
		p.linef("    %s:%d: %s", x.File, x.Line, x.Text)
	}
	for _, why := range slices.Sorted(maps.Keys(l.LeftOut)) {
		p.linef("  Left out %s: %s.", syntax.Count(l.LeftOut[why], "message"), why)
	}
	for _, gap := range l.Gaps {
		p.linef("  Incomplete: %s.", gap)
	}
}

// DeviceTable lists the devices, the busiest first.
func (r *Report) DeviceTable(all bool) view.Table {
	t := view.NewTable("DEVICE", "NAME", "ACCOUNT", "MESSAGES", "DIFFERENT", "LAST", "SENDER").Wide("WITHOUT TLS", "FIRST")
	when := func(t time.Time) string {
		if t.IsZero() {
			return "-"
		}
		return t.Local().Format(minute)
	}
	some := func(names []string) string {
		if len(names) > 1 && !all {
			return names[0] + ", ..."
		}
		return cmp.Or(strings.Join(names, ", "), "-")
	}
	number := func(n int64) string { return strconv.FormatInt(n, 10) }
	for i, d := range r.Devices {
		if i == shownDevices && !all {
			t.Notes = append(t.Notes, fmt.Sprintf("-o wide lists all %d devices.", len(r.Devices)))
			break
		}
		t.Add(d.Client, cmp.Or(d.Name, "-"), some(d.Accounts), number(d.Messages), number(d.Different),
			when(d.Last), some(d.Senders), number(d.WithoutTLS), when(d.First))
	}
	if len(r.Devices) == maxDevices {
		t.Notes = append(t.Notes, fmt.Sprintf("The list ends at %d devices.", maxDevices))
	}
	if r.OtherMessages > 0 {
		t.Notes = append(t.Notes, fmt.Sprintf("Other hosts sent %s.", syntax.Count(r.OtherMessages, "message")))
	}
	return t
}
