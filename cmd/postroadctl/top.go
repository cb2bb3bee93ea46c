package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"

	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/node/admin/client"
	"github.com/postroad/postroad/node/admin/view"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
)

// topFlags are the options of top, as they were typed.
type topFlags struct {
	once, csv                  bool
	since, until, sort, server string
	limit                      int32
}

func topCommand(c *cli) *cobra.Command {
	var o topFlags
	cmd := &cobra.Command{
		Use:   "top [TABLE...]",
		Short: "Show the top senders, destinations and errors",
		Long: `Show the top senders, destinations and errors. The tables are senders,
accounts, clients, domains (of recipients), connectors, errors, limits (who has exceeded a rate
limit), devices (which of your clients need oldDevices, or were refused), applications (by device
or account), sites (where mail entered) and no-tls (domains that were sent mail without TLS).
Without arguments, the first eight tables are shown if they have rows.

A period that begins more than 48 hours ago is counted in whole UTC days, and its dates are read as
UTC. It has only the tables applications, sites, connectors, domains and no-tls, which nodes keep
for 400 days.

On a terminal the last minutes or hours are redrawn until Ctrl-C. With --once, with -o json, yaml or
name, or if the output goes to a pipe or a file, they are printed once. --watch repeats them there too.

Each message counts once, however many nodes it passes and however often it is retried. DEFERRED
and FAILED count recipients. A count with + may be too low, because there were too many names to
keep them all. -o wide explains the errors, and -o json adds the totals of each minute, hour or day.`,
		Example: `  postroadctl top
  postroadctl top --once --since 24h
  postroadctl top accounts --sort failed --limit 20
  postroadctl top sites no-tls --since 90d
  postroadctl top applications --since 60d --until 30d --csv`,
		ValidArgs: view.TopTables(),
		RunE: func(cmd *cobra.Command, args []string) error {
			if o.csv && !cmd.Flags().Changed("limit") {
				o.limit = mostTopRows
			}
			req, err := o.request(args)
			if err != nil {
				return err
			}
			if o.once && c.watch {
				return errors.New("--once and --watch contradict each other; leave one out")
			}
			if o.csv && (c.watch || c.format != "table") {
				return errors.New("--csv cannot be combined with --watch or --output; leave one out")
			}
			if c.format == "name" && len(args) != 1 {
				return errors.New("-o name needs exactly one table, as in: postroadctl top senders -o name")
			}
			screen := c.screen()
			live := !o.once && !o.csv && req.GetSinceUnixMs() == 0
			c.watch = c.watch || screen != nil && live && (c.format == "table" || c.format == "wide")
			return c.run(func(ctx context.Context, _ []string) error {
				if err := o.setPeriod(req, time.Now()); err != nil {
					return err
				}
				req.Node, req.AllNodes = c.targetNode(o.server)
				m, err := trackingv1.NewTopServiceClient(c.conn).Top(ctx, req)
				if err != nil {
					return err
				}
				if err := client.CheckTopPeriod(req, m); err != nil {
					return err
				}
				if o.csv {
					return cmp.Or(c.printCSV(view.TopCSV(m, req.GetSort(), len(args) == 0)), c.missing(m.GetMissing()))
				}
				if c.watch && screen != nil && !c.structured() && !cmd.Flags().Changed("limit") {
					fitTop(m, height(screen))
				}
				return cmp.Or(c.printTop(m, req), c.missingBelow(m.GetMissing(), c.watch && screen != nil))
			})(cmd, args)
		},
	}
	f := cmd.Flags()
	f.BoolVar(&o.once, "once", false, "print the tables once, also on a terminal")
	f.StringVar(&o.since, "since", "1h", "start of the period: how long ago (10m, 24h, 90d; at most 400d), or a date and time")
	f.StringVar(&o.until, "until", "", "end of the period, written like --since; a date means the start of that day (default: now)")
	f.BoolVar(&o.csv, "csv", false, "print CSV for a spreadsheet (5000 rows of each table unless --limit is given)")
	f.StringVar(&o.sort, "sort", "messages", "column to sort by: "+strings.Join(view.TopColumns(), ", "))
	f.Int32Var(&o.limit, "limit", 10, "show at most this many rows of each table; the live view shows fewer if the screen is small")
	c.serverFlag(cmd, &o.server)
	return cmd
}

const mostTopRows = 5000

func (o *topFlags) request(tables []string) (*trackingv1.TopRequest, error) {
	sort := slices.Index(view.TopColumns(), strings.ToLower(o.sort))
	if sort < 0 {
		return nil, fmt.Errorf("--sort %s: must be one of %s", o.sort, strings.Join(view.TopColumns(), ", "))
	}
	if o.limit < 1 || o.limit > mostTopRows {
		return nil, fmt.Errorf("--limit %d: must be between 1 and %d", o.limit, mostTopRows)
	}
	req := &trackingv1.TopRequest{Sort: trackingv1.TopColumn(sort + 1), Limit: o.limit}
	for _, name := range tables {
		i := slices.Index(view.TopTables(), strings.TrimSuffix(strings.ToLower(name), "s")+"s")
		if i < 0 {
			return nil, fmt.Errorf("top has no table %q; it has %s", name, strings.Join(view.TopTables(), ", "))
		}
		req.Tables = append(req.Tables, trackingv1.TopTableKind(i+1))
	}
	return req, o.setPeriod(req, time.Now())
}

// setPeriod gives the last minutes or hours as a length, which grows in the live view if --since is a time of day.
// Any other period gets a fixed start, so that the node's clock cannot move it into another day.
func (o *topFlags) setPeriod(req *trackingv1.TopRequest, now time.Time) error {
	const byDays, kept = 48 * time.Hour, 400 * 24 * time.Hour
	from, to, err := searchedTime(o.since, o.until, now)
	if now.UnixMicro()-from > byDays.Microseconds() { // local midnight would add a part of another UTC day, and so all of it
		from, to, err = searchedTime(o.since, o.until, now.UTC())
		// The day of `--until 30d` belongs to `--since 30d`, so that the two periods add up.
		if midnight := time.UnixMicro(to).Truncate(24 * time.Hour).UnixMicro(); isAgo(o.until) && midnight > from {
			to = midnight
		}
	}
	length := time.Duration(now.UnixMicro()-from) * time.Microsecond
	req.Seconds, req.SinceUnixMs, req.UntilUnixMs = 0, from/1000, 0
	switch {
	case err != nil:
		return err
	case time.UnixMicro(from).Before(now.Add(-kept).Truncate(24 * time.Hour)):
		return fmt.Errorf("--since %s: nodes keep these counts for 400 days", o.since)
	case from >= now.UnixMicro():
		return fmt.Errorf(`--since %s: must be how long ago (10m, 24h, 90d) or a time in the past ("2026-05-04 12:30", 12:30)`, o.since)
	case o.until != "" && to < now.UnixMicro():
		req.UntilUnixMs = to / 1000
	case length <= byDays:
		req.Seconds, req.SinceUnixMs = max(int64(length.Seconds()), 1), 0
	}
	return nil
}

func isAgo(text string) bool {
	ago, err := syntax.ParseTime(text)
	return err == nil && ago > 0
}

func (p *printer) printTop(m *trackingv1.TopResponse, req *trackingv1.TopRequest) error {
	if done, err := p.message(p.out, m); done {
		return err
	}
	var err error
	if p.format != "name" {
		err = printText(p.out, view.TopSummary(m, time.Local))
		p.printSummary(view.TopGaps(m, time.Local))
	} else {
		p.note(view.TopGaps(m, time.Local))
	}
	for _, t := range m.GetTables() {
		if len(t.GetRows()) == 0 && len(req.GetTables()) == 0 {
			continue
		}
		if p.format != "name" {
			fmt.Fprintln(p.out)
		}
		err = cmp.Or(err, p.printTable(p.out, view.TopTable(t, req.GetSort())))
	}
	return err
}

// missingBelow is missing for a view that may be live. Clearing the screen would wipe the names
// from standard error, so a live view has them as its last lines.
func (p *printer) missingBelow(m map[string]string, live bool) error {
	if !live {
		return p.missing(m)
	}
	for _, n := range sortedKeys(m) {
		fmt.Fprintf(p.out, "no answer from %s: %s\n", n, m[n])
	}
	return nil
}

// fitTop takes rows from the longest tables until all fit on a screen of so many lines.
func fitTop(m *trackingv1.TopResponse, lines int) {
	const summaryAndCursor, blankAndHeading = 4, 2
	for {
		need := summaryAndCursor + len(m.GetMissing()) + len(view.TopGaps(m, time.Local))
		longest := &trackingv1.TopTable{}
		for _, t := range m.GetTables() {
			if len(t.GetRows()) > 0 {
				need += blankAndHeading + len(t.GetRows()) + len(view.TopTable(t, 0).Notes)
			}
			if len(t.GetRows()) >= len(longest.GetRows()) {
				longest = t
			}
		}
		last := len(longest.GetRows()) - 1
		if need <= lines || last < 1 {
			return
		}
		longest.Rows = longest.Rows[:last]
	}
}

// screen returns the terminal to which the output goes, or nil.
func (p *printer) screen() *os.File {
	if v, ok := p.out.(visible); ok {
		if f, ok := v.Writer.(*os.File); ok && height(f) > 0 {
			return f
		}
	}
	return nil
}

// height returns the number of lines of a terminal, or 0 for anything else, such as /dev/null.
func height(f *os.File) int {
	size, err := unix.IoctlGetWinsize(int(f.Fd()), unix.TIOCGWINSZ)
	if err != nil {
		return 0
	}
	return cmp.Or(int(size.Row), 24)
}
