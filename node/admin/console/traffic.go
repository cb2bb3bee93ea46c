package console

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/node/admin/view"
	"github.com/postroad/postroad/node/authority/trust"
	"github.com/postroad/postroad/node/observe/top"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
)

func trafficSection() section {
	return section{Name: "Traffic", Path: "/traffic", Icon: "M3 12h4l3-7 4 14 3-7h4", pages: []page{
		{pattern: "GET /traffic", refresh: live, load: loadTraffic},
		{pattern: "GET /traffic.csv", timeout: downloadWithin, load: trafficFile},
		{pattern: "GET /traffic/probes", refresh: live, load: loadProbes},
		{pattern: "POST /traffic/probes", role: trust.RoleOperator, load: sendProbes},
	}}
}

// The number of rows when all tables are shown, and when one is shown alone.
const (
	topRowsOfAll = 10
	topRowsOfOne = 200
)

type trafficPage struct {
	Since    string
	Begins   string // the start of the first step that is counted
	ByDay    bool
	Periods  []trafficPeriod
	Download string
	Gaps     []string
	Figures  []keyFigure
	Chart    flowChart
	Tables   []topTable
	Alone    bool
	Unknown  bool // no node has counts for the period
}

type trafficPeriod struct{ Value, Label, Link string }

func trafficPeriods() []trafficPeriod {
	return []trafficPeriod{{Value: "10m"}, {Value: "1h"}, {Value: "24h"}, {Value: "48h"},
		{Value: "7d", Label: "Week"}, {Value: "30d", Label: "Month"}, {Value: "365d", Label: "Year"}}
}

func (p trafficPeriod) length() time.Duration {
	length, _ := syntax.ParseTime(p.Value) // it is one of the periods
	return length
}

type topTable struct {
	Name, Title string
	More        bool
	Table       table
}

func latestTop(r *request, age time.Duration, req *trackingv1.TopRequest) func() reading[*trackingv1.TopResponse] {
	req.AllNodes = true
	return latest(r, fmt.Sprint("top ", req.GetSeconds(), req.GetTables(), req.GetSort(), req.GetLimit()),
		age, func(r *request) (*trackingv1.TopResponse, error) {
			return trackingv1.NewTopServiceClient(r.conn).Top(r.Context(), req)
		})
}

// oneOf returns the place of a setting among its choices, counted from 1, or 0 if it is not set.
func oneOf(r *request, setting string, choices []string) (int, error) {
	value := r.Form.Get(setting)
	i := slices.Index(choices, value)
	if i < 0 && value != "" {
		return 0, status.Errorf(codes.InvalidArgument, "The setting %s is %q, but must be one of %s.", setting, value, strings.Join(choices, ", "))
	}
	return i + 1, nil
}

// trafficRequest reads the period, the order and the table of the page.
func trafficRequest(r *request) (*trackingv1.TopRequest, error) {
	var periods []string
	for _, p := range trafficPeriods() {
		periods = append(periods, p.Value)
	}
	_, badPeriod := oneOf(r, "since", periods)
	sort, badSort := oneOf(r, "sort", view.TopColumns())
	only, badTable := oneOf(r, "table", view.TopTables())
	length := trafficPeriod{Value: cmp.Or(r.Form.Get("since"), "1h")}.length()
	req := &trackingv1.TopRequest{AllNodes: true, Seconds: int64(length.Seconds()), Sort: trackingv1.TopColumn(max(sort, 1)), Limit: topRowsOfAll}
	if only > 0 {
		req.Tables = []trackingv1.TopTableKind{trackingv1.TopTableKind(only)}
		req.Limit = topRowsOfOne
	}
	return req, cmp.Or(badPeriod, badSort, badTable)
}

// entryTables are not among the default tables of a short period.
func entryTables() []trackingv1.TopTableKind {
	return []trackingv1.TopTableKind{trackingv1.TopTableKind_TOP_TABLE_KIND_APPLICATIONS, trackingv1.TopTableKind_TOP_TABLE_KIND_SITES,
		trackingv1.TopTableKind_TOP_TABLE_KIND_NO_TLS}
}

// trafficAge is how long an answer is shown. The longer the period, the more work the answer is.
func trafficAge(period time.Duration) time.Duration {
	switch {
	case period <= time.Hour:
		return live
	case period <= 7*wholeDay:
		return 15 * time.Second
	case period <= 30*wholeDay:
		return time.Minute
	}
	return 10 * time.Minute
}

func loadTraffic(r *request) (*content, error) {
	req, err := trafficRequest(r)
	if err != nil {
		return nil, err
	}
	period := time.Duration(req.GetSeconds()) * time.Second
	p := trafficPage{Since: cmp.Or(r.Form.Get("since"), "1h"), ByDay: period > top.Reach, Alone: len(req.GetTables()) > 0,
		Periods: periodTabs(r, req), Download: address("/traffic.csv", r.URL.Query(), nil)}
	asked := []func() reading[*trackingv1.TopResponse]{latestTop(r, trafficAge(period), req)}
	if !p.Alone && !p.ByDay { // in one request, a node without these tables would be missing from all
		asked = append(asked, latestTop(r, trafficAge(period), &trackingv1.TopRequest{Seconds: req.GetSeconds(), Sort: req.GetSort(), Limit: req.GetLimit(), Tables: entryTables()}))
	}
	main := asked[0]()
	if main.Err != nil {
		return nil, main.Err
	}
	p.Chart = newFlowChart("Mail in and out", main)
	if main.Value != nil {
		p.Begins = view.TopTime(main.Value, main.Value.GetSinceUnixMs(), time.Local).Format(zonedMinute)
		p.Figures = trafficFigures(r, main.Value)
		p.Unknown = view.TopUnknown(main.Value)
	}
	p.addTables(r, main.Value, req.GetSort())
	missing := silence(main.Value.GetMissing())
	for _, await := range asked[1:] {
		more := await()
		p.addTables(r, more.Value, req.GetSort())
		missing = append(missing, missingFromEntryTables(more, main.Value)...)
	}
	return &content{title: "Traffic", template: "traffic", data: p, missing: missing}, nil
}

func missingFromEntryTables(more reading[*trackingv1.TopResponse], main *trackingv1.TopResponse) []string {
	const subject = "The tables by application, site and TLS "
	if more.Err != nil {
		return []string{subject + "are missing. " + more.absence()}
	}
	nodes := slices.DeleteFunc(slices.Sorted(maps.Keys(more.Value.GetMissing())), func(node string) bool { return main.GetMissing()[node] != "" })
	if len(nodes) == 0 {
		return nil
	}
	return []string{subject + "lack the counts of " + view.Some(nodes, ", ") + ", which may need an upgrade."}
}

func (p *trafficPage) addTables(r *request, m *trackingv1.TopResponse, sort trackingv1.TopColumn) {
	p.Gaps = append(p.Gaps, view.TopGaps(m, time.Local)...)
	for _, t := range m.GetTables() {
		if len(t.GetRows()) > 0 || t.GetMore() {
			p.Tables = append(p.Tables, newTopTable(r, t, sort))
		}
	}
}

// periodTabs keeps the chosen table for each period that has it.
func periodTabs(r *request, req *trackingv1.TopRequest) []trafficPeriod {
	tabs := trafficPeriods()
	for i, tab := range tabs {
		settings := []string{"since", tab.Value}
		if tab.length() > top.Reach && !slices.ContainsFunc(req.GetTables(), top.KeptByDay) {
			settings = append(settings, "table", "")
		}
		tabs[i].Link = address(r.URL.Path, r.URL.Query(), settings)
	}
	return tabs
}

func trafficFigures(r *request, m *trackingv1.TopResponse) []keyFigure {
	t := m.GetTotals()
	errors := link("/traffic", "since", r.Form.Get("since"), "table", "errors")
	if view.TopByDay(m) {
		errors = link("/traffic", "since", r.Form.Get("since"), "table", "domains")
	}
	figures := []keyFigure{
		{Name: "Accepted", Value: view.Thousands(t.GetMessages()), Detail: "messages, " + syntax.RoundSize(t.GetBytes())},
		{Name: "Delivered", Value: view.Thousands(t.GetDelivered()), Detail: "to mailboxes"},
		{Name: "Sent", Value: view.Thousands(t.GetSent()), Detail: "to other hosts"},
		{Name: "Deferred", Value: view.Thousands(t.GetDeferred()), Detail: "recipients", Link: errors + "&sort=deferred"},
		{Name: "Failed", Value: view.Thousands(t.GetFailed()), Detail: "recipients", Link: errors + "&sort=failed"},
		{Name: "Refused", Value: view.Thousands(t.GetRefused()), Detail: "SMTP commands", Link: errors + "&sort=refused"},
	}
	if view.TopUnknown(m) {
		for i, f := range figures {
			figures[i] = keyFigure{Name: f.Name, Value: "unknown", Detail: "no counts"}
		}
	}
	return figures
}

// trafficFile gives the tables of the page as CSV, with as many rows as a node gives.
func trafficFile(r *request) (*content, error) {
	req, err := trafficRequest(r)
	if err != nil {
		return nil, err
	}
	whole := len(req.GetTables()) == 0
	if whole && req.GetSeconds() <= int64(top.Reach.Seconds()) {
		for i := range view.TopTables() {
			req.Tables = append(req.Tables, trackingv1.TopTableKind(i+1))
		}
	}
	req.Limit = top.MaxRows
	m, err := trackingv1.NewTopServiceClient(r.conn).Top(r.Context(), req)
	if err != nil {
		return nil, err
	}
	return &content{csv: &csvFile{"traffic-" + r.now.Format("2006-01-02-150405") + ".csv", view.TopCSV(m, req.GetSort(), whole)}}, nil
}

func newTopTable(r *request, m *trackingv1.TopTable, sort trackingv1.TopColumn) topTable {
	t := plainTable(view.TopTable(m, sort))
	for i, name := range view.TopColumns() {
		t.Columns[i+1].Link = address(r.URL.Path, r.URL.Query(), []string{"sort", name})
		for _, row := range t.Rows {
			row.Cells[i+1].Number = true
		}
	}
	for i, row := range m.GetRows() {
		t.Rows[i].Cells[0].Link = topLink(m.GetKind(), row.GetName(), cmp.Or(r.Form.Get("since"), "1h"))
	}
	t.Columns[sort].Sorted = "descending"
	title := heading(t.Columns[0].Name) + "s"
	if m.GetKind() == trackingv1.TopTableKind_TOP_TABLE_KIND_DEVICES { // a new printer that is refused is listed too
		title = "Devices that were refused or needed an allowance"
		t.Columns[0].Name = "CLIENT AND CAUSE"
	}
	if m.GetKind() == trackingv1.TopTableKind_TOP_TABLE_KIND_NO_TLS {
		title = "Domains reached without TLS"
	}
	return topTable{Name: view.TopName(m.GetKind()), Title: title, More: m.GetMore(), Table: t}
}
