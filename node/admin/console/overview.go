package console

import (
	"fmt"
	"time"

	"google.golang.org/grpc/status"

	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/node/admin/verify"
	"github.com/postroad/postroad/node/cluster/trust"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
)

func overviewSection() section {
	return section{Name: "Overview", Path: "/", Icon: "M4 4h7v9H4zM15 4h5v5h-5zM15 13h5v7h-5zM4 17h7v3H4z", pages: []page{
		{pattern: "GET /{$}", refresh: live, load: loadOverview},
		// Every POST makes the shared answers out of date, that of doctor too.
		{pattern: "POST /doctor", role: trust.RoleOperator, load: func(*request) (*content, error) { return &content{redirect: "/#doctor"}, nil }},
	}}
}

type overviewPage struct {
	Verdict   verdict
	Figures   []keyFigure
	Hour, Day flowChart
	Doctor    diagnosis
	Waiting   waitingMail
	// WaitingUnknown says why Waiting is empty although mail may wait.
	WaitingUnknown string
	Map            *picture
}

// keyFigure is the data of the part "key-figure": a number that leads to its details.
type keyFigure struct {
	Name, Value, Detail, Link string
	Level                     string // shows the detail as a state
}

func loadOverview(r *request) (*content, error) {
	// Link state is the node's own knowledge, so this call waits for no other node.
	links, err := topologyv1.NewTopologyServiceClient(r.conn).Show(r.Context(), &topologyv1.ShowRequest{})
	if err != nil {
		return nil, err
	}
	readQueues := latestWaitingMail(r)
	readHour, readDay := latestTotals(r, time.Hour), latestTotals(r, 24*time.Hour)
	readDoctor := latestDiagnosis(r, links)
	var p overviewPage
	if p.Map, err = mapPicture(r); err != nil {
		return nil, err
	}
	queues, hour, day := readQueues(), readHour(), readDay()
	verify.CopyPartition(links, p.Map.shown)
	health := linkHealthOf(links)
	p.Doctor, p.Waiting, p.WaitingUnknown = readDoctor(), queues.Value, queues.absence()
	p.Verdict = judge(health, queues, p.Doctor)
	p.Hour, p.Day = newFlowChart("Last hour", hour), newFlowChart("Last 24 hours", day)
	p.Figures = append([]keyFigure{health.nodeFigure(queues.Value.missing), health.connectorFigure(), waitingFigure(queues)}, flowFigures(hour)...)
	return &content{title: "Overview", template: "overview", data: p, missing: silence(hour.Value.GetMissing(), queues.Value.missing)}, nil
}

// latestTotals asks for the totals of a period. Top always returns a table, so it gets the shortest.
func latestTotals(r *request, period time.Duration) func() reading[*trackingv1.TopResponse] {
	return latestTop(r, live, &trackingv1.TopRequest{Seconds: int64(period.Seconds()), Limit: 1,
		Tables: []trackingv1.TopTableKind{trackingv1.TopTableKind_TOP_TABLE_KIND_CONNECTORS}})
}

func flowFigures(hour reading[*trackingv1.TopResponse]) []keyFigure {
	in := keyFigure{Name: "In, last hour", Value: "–", Detail: "not known", Link: "/traffic"}
	out := keyFigure{Name: "Out, last hour", Value: "–", Detail: "not known", Link: "/traffic"}
	if hour.Value != nil {
		t := hour.Value.GetTotals()
		in.Value, in.Detail = thousands(t.GetRecipients()), "recipients, "+syntax.RoundSize(t.GetBytes())
		out.Value, out.Detail = thousands(t.GetDelivered()+t.GetSent()), fmt.Sprintf("recipients, %s failed", thousands(t.GetFailed()))
	}
	return []keyFigure{in, out}
}

// absence says why there is no value. It is empty if there is one.
func (a reading[T]) absence() string {
	switch {
	case a.Err != nil:
		return "There is no answer: " + status.Convert(a.Err).Message()
	case a.At.IsZero():
		return "The nodes are being asked."
	}
	return ""
}

// thousands writes a count with commas.
func thousands(n int64) string {
	if n < 1000 {
		return fmt.Sprint(n)
	}
	return fmt.Sprintf("%s,%03d", thousands(n/1000), n%1000)
}

// roughSpan writes a length of time in one unit, so that a live page does not tick.
func roughSpan(d time.Duration) string {
	switch {
	case d < 2*time.Minute:
		return fmt.Sprintf("%d s", max(d, 0)/time.Second)
	case d < 2*time.Hour:
		return fmt.Sprintf("%d min", d/time.Minute)
	case d < 48*time.Hour:
		return fmt.Sprintf("%d h", d/time.Hour)
	}
	return thousands(int64(d/(24*time.Hour))) + " days"
}
