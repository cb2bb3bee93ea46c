package console

import (
	"cmp"
	"net/url"
	"strconv"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/postroad/postroad/node/admin/view"
	auditv1 "github.com/postroad/postroad/proto/postroad/audit/v1"
)

const (
	auditPath = "/configuration/audit"
	// auditPageSize is the number of records on one page. The download has more.
	auditPageSize = 200
)

// auditPeriods are the choices of the filter. The first is the default.
var auditPeriods = []auditPeriod{{"30d", "Last 30 days"}, {"1d", "Last 24 hours"}, {"7d", "Last 7 days"}, {"90d", "Last 90 days"}, {"400d", "Last 400 days"}}

type auditPeriod struct{ Value, Name string }

// auditFilter is the data of the form that searches the audit records.
type auditFilter struct {
	Since, User string
	Periods     []auditPeriod
}

func auditFilterOf(form url.Values) auditFilter {
	return auditFilter{Since: cmp.Or(form.Get("since"), auditPeriods[0].Value), User: strings.TrimSpace(form.Get("user")), Periods: auditPeriods}
}

// auditList is the data of the page of audit records.
type auditList struct {
	Filter          auditFilter
	Table           table
	Download, Older string
	Begins          []string
}

func auditRecords(r *request, limit int32) (*auditv1.ListRecordsResponse, error) {
	f := auditFilterOf(r.Form)
	from, to, err := searchedPeriod(func(name string) string {
		if name == "since" {
			return f.Since
		}
		return r.Form.Get(name)
	}, r.now)
	if err != nil {
		return nil, err
	}
	req := &auditv1.ListRecordsRequest{SinceUnixMs: from / 1000, UntilUnixMs: to / 1000, User: f.User, Limit: limit, AllNodes: true}
	if text := r.Form.Get("before"); text != "" {
		if req.BeforeUnixMs, err = strconv.ParseInt(text, 10, 64); err != nil {
			return nil, status.Errorf(codes.InvalidArgument, "%q is not the start of a page. Search again.", text)
		}
	}
	return auditv1.NewAuditServiceClient(r.conn).ListRecords(r.Context(), req)
}

func auditPage(r *request) (*content, error) {
	m, err := auditRecords(r, auditPageSize)
	if err != nil {
		return nil, err
	}
	list := auditList{Filter: auditFilterOf(r.Form), Table: plainTable(view.AuditRecords(m.GetRecords(), false)),
		Download: address(auditPath+".csv", r.URL.Query(), []string{"before", ""})}
	for i, record := range m.GetRecords() {
		if record.GetRevision() != 0 {
			list.Table.Rows[i].Cells[0].Link = loggedChangeLink(record.GetRevision())
		}
	}
	if m.GetLimited() {
		list.Older = address(auditPath, r.URL.Query(), []string{"before", strconv.FormatInt(m.GetNextBeforeUnixMs(), 10)})
		m.Limited = false // the link says it
	}
	list.Begins, m.BeginUnixMs = view.LateRecords(m), nil // a new node is no fault
	return &content{title: "Who changed what", template: "configuration_audit", data: list, missing: append(silence(m.GetMissing()), view.AuditGaps(m)...)}, nil
}

func auditFile(r *request) (*content, error) {
	m, err := auditRecords(r, 0)
	if err != nil {
		return nil, err
	}
	return &content{csv: &csvFile{"changes-" + r.now.Format(time.DateOnly) + ".csv", view.AuditCSV(m)}}, nil
}
