package console

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/node/admin/view"
	"github.com/postroad/postroad/node/authority/trust"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
)

func trafficSection() section {
	return section{Name: "Traffic", Path: "/traffic", Icon: "M3 12h4l3-7 4 14 3-7h4", pages: []page{
		{pattern: "GET /traffic", refresh: live, load: loadTraffic},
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
	Since   string
	Begins  string // the start of the first step that is counted
	Periods []string
	Figures []keyFigure
	Chart   flowChart
	Tables  []topTable
	Alone   bool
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

func loadTraffic(r *request) (*content, error) {
	p := trafficPage{Since: cmp.Or(r.Form.Get("since"), "1h"), Periods: []string{"10m", "1h", "24h", "48h"}}
	_, badPeriod := oneOf(r, "since", p.Periods)
	sort, badSort := oneOf(r, "sort", view.TopColumns())
	only, badTable := oneOf(r, "table", view.TopTables())
	if err := cmp.Or(badPeriod, badSort, badTable); err != nil {
		return nil, err
	}
	period, _ := time.ParseDuration(p.Since) // it is one of the periods
	req := &trackingv1.TopRequest{Seconds: int64(period.Seconds()), Sort: trackingv1.TopColumn(max(sort, 1)), Limit: topRowsOfAll}
	if p.Alone = only > 0; p.Alone {
		req.Tables = []trackingv1.TopTableKind{trackingv1.TopTableKind(only)}
		req.Limit = topRowsOfOne
	}
	age := live
	if period > time.Hour {
		age = 15 * time.Second
	}
	top := latestTop(r, age, req)()
	if top.Err != nil {
		return nil, top.Err
	}
	p.Chart = newFlowChart("Mail in and out", top)
	if top.Value != nil {
		p.Begins = time.UnixMilli(top.Value.GetSinceUnixMs()).Format(zonedMinute)
		t := top.Value.GetTotals()
		errors := link("/traffic", "since", r.Form.Get("since"), "table", "errors")
		p.Figures = []keyFigure{
			{Name: "Accepted", Value: view.Thousands(t.GetMessages()), Detail: "messages, " + syntax.RoundSize(t.GetBytes())},
			{Name: "Delivered", Value: view.Thousands(t.GetDelivered()), Detail: "to mailboxes"},
			{Name: "Sent", Value: view.Thousands(t.GetSent()), Detail: "to other hosts"},
			{Name: "Deferred", Value: view.Thousands(t.GetDeferred()), Detail: "recipients", Link: errors + "&sort=deferred"},
			{Name: "Failed", Value: view.Thousands(t.GetFailed()), Detail: "recipients", Link: errors + "&sort=failed"},
			{Name: "Refused", Value: view.Thousands(t.GetRefused()), Detail: "SMTP commands", Link: errors + "&sort=refused"},
		}
	}
	for _, t := range top.Value.GetTables() {
		if len(t.GetRows()) > 0 {
			p.Tables = append(p.Tables, newTopTable(r, t, req.GetSort()))
		}
	}
	return &content{title: "Traffic", template: "traffic", data: p, missing: silence(top.Value.GetMissing())}, nil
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
	return topTable{Name: view.Word(m.GetKind().String(), "TOP_TABLE_KIND_"), Title: title, More: m.GetMore(), Table: t}
}
