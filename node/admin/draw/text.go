package draw

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
	"unicode/utf8"

	"github.com/postroad/postroad/node/admin/connector"
	linkstatev1 "github.com/postroad/postroad/proto/postroad/linkstate/v1"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
)

// Text shows the groups as boxes, below them one line for each connector, and last what
// is not as it should be.
func Text(w io.Writer, m *topologyv1.ShowResponse) error {
	boxes(w, m.GetGroups())
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fates := fatesOf(m)
	for _, s := range connector.States(connector.Facts{Map: m}) {
		k := s.Connector
		spaces, _ := Spaces(k)
		to := cmp.Or(k.GetTargetGroup(), spacesText(spaces))
		if senders := k.GetSenders(); len(senders) == 1 {
			to += " for " + senders[0]
		} else if len(senders) > 1 {
			to += fmt.Sprintf(" for %s +%d", senders[0], len(senders)-1)
		}
		e := edge{connector: k, link: s.Link}
		state := cmp.Or(e.stateWords(), "UP")
		if n := k.GetQueued(); n > 0 {
			state += fmt.Sprintf(" %d queued", n)
		}
		fmt.Fprintf(t, "%s\t%s\t%s\t%s\t%s\t%s\t%s\n", k.GetSourceGroup(), arrow(k), to, state, carried(k), plain(k.GetName()), fates.carriers(k))
	}
	if err := t.Flush(); err != nil {
		return err
	}
	for i, l := range troubles(m) {
		if i == 0 {
			fmt.Fprintln(w)
		}
		fmt.Fprintln(w, l)
	}
	return nil
}

// spacesText names few address spaces: a line is for a terminal.
func spacesText(list []string) string {
	const few = 2
	if len(list) <= few+1 {
		return strings.Join(list, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(list[:few], ", "), len(list)-few)
}

// carried is the load of the last 24 hours.
func carried(k *topologyv1.Connector) string {
	if l := load(k); l != "" {
		return l + "/24h"
	}
	return "-"
}

// arrow carries the cost.
func arrow(k *topologyv1.Connector) string {
	dash := "─"
	if !k.GetUp() || k.GetBeyondPartition() {
		dash = "╌"
	}
	return fmt.Sprintf("%s%4s %s▶", dash+dash, Cost(k, k.GetTargetGroup()), dash+dash)
}

// fates has a word for each server that is down or beyond a partition.
type fates map[string]string

const (
	fateDown    = " DOWN"
	fateUnknown = " UNKNOWN"
)

func fatesOf(m *topologyv1.ShowResponse) fates {
	d := make(fates)
	for _, g := range m.GetGroups() {
		for _, s := range g.GetServers() {
			if s.GetBeyondPartition() {
				d[s.GetName()] = fateUnknown
			} else if ServerState(s) == "down" {
				d[s.GetName()] = fateDown
			}
		}
	}
	return d
}

// carriers tells which servers send and who receives.
func (d fates) carriers(k *topologyv1.Connector) string {
	var from []string
	for _, b := range k.GetBridgeheads() {
		s := b.GetServer()
		if by := b.GetVirtualServer(); by != "" {
			s += "/" + by // as it is written in localBridgeheads
		}
		if d[b.GetServer()] == fateUnknown {
			s += fateUnknown
		} else if !b.GetUp() {
			if d[b.GetServer()] != fateDown {
				s += " LINK" // the server itself lives
			}
			s += " DOWN (" + b.GetReason() + ")"
		} else if b.GetDegraded() == linkstatev1.Degradation_DEGRADATION_ON_TRIAL {
			s += " (being probed)"
		} else if b.GetDegraded() != linkstatev1.Degradation_DEGRADATION_UNSPECIFIED {
			s += " DEGRADED (" + b.GetReason() + ")"
		}
		from = append(from, s)
	}
	var to []string
	for _, s := range k.GetRemoteBridgeheads() {
		to = append(to, s+d[s])
	}
	if len(to) == 0 {
		to = Hosts(k)
	}
	s := strings.Join(from, ", ") + " → " + strings.Join(to, ", ")
	if k.GetReason() != "" && !k.GetBeyondPartition() && !slices.ContainsFunc(k.GetBridgeheads(), func(b *topologyv1.Bridgehead) bool { return !b.GetUp() }) {
		s += ": " + k.GetReason()
	}
	return s
}

// boxes draws the groups side by side, as many in a row as 100 columns hold.
func boxes(w io.Writer, groups []*topologyv1.Group) {
	const columns = 100
	var row [][]string
	width := 0
	for _, g := range groups {
		b := box(g)
		if n := utf8.RuneCountInString(b[0]) + 2; width+n > columns && len(row) > 0 {
			printRow(w, row)
			row = nil
			width = 0
		}
		row = append(row, b)
		width += utf8.RuneCountInString(b[0]) + 2
	}
	printRow(w, row)
	fmt.Fprintln(w)
}

func box(g *topologyv1.Group) []string {
	inner := utf8.RuneCountInString(g.GetName()) + 3
	var lines []string
	for _, s := range g.GetServers() {
		l := fmt.Sprintf("%s %s  %s", serverMark(s), s.GetName(), ServerState(s))
		if s.GetDrain() != "" {
			l += ", drained " + s.GetDrain()
		}
		if s.GetRefusal() != "" {
			l += ", refuses mail"
		}
		if s.GetSlowDisk() {
			l += ", slow disk"
		}
		lines = append(lines, l)
		inner = max(inner, utf8.RuneCountInString(l))
	}
	pad := func(s, fill string) string { return s + strings.Repeat(fill, inner-utf8.RuneCountInString(s)) }
	out := []string{"┌" + pad("─ "+g.GetName()+" ", "─") + "──┐"}
	for _, l := range lines {
		out = append(out, "│ "+pad(l, " ")+" │")
	}
	return append(out, "└"+pad("", "─")+"──┘")
}

func printRow(w io.Writer, row [][]string) {
	height := 0
	for _, b := range row {
		height = max(height, len(b))
	}
	for i := range height {
		var line strings.Builder
		for _, b := range row {
			s := strings.Repeat(" ", utf8.RuneCountInString(b[0]))
			if i < len(b) {
				s = b[i]
			}
			line.WriteString(s + "  ")
		}
		fmt.Fprintln(w, strings.TrimRight(line.String(), " "))
	}
}
