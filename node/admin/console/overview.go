package console

import (
	"slices"
	"time"

	"google.golang.org/grpc/status"

	"github.com/postroad/postroad/node/admin/verify"
	"github.com/postroad/postroad/node/admin/view"
	"github.com/postroad/postroad/node/authority/trust"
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
	Verdict   view.Verdict
	Figures   []keyFigure
	Hour, Day flowChart
	Doctor    diagnosis
	Waiting   waitingMail
	// WaitingUnknown says why Waiting is empty although mail may wait.
	WaitingUnknown string
	Map            *picture
	// Relay takes the place of the map on a relay.
	Relay *relayPanel
}

// keyFigure is the data of the part "key-figure".
type keyFigure = view.Figure

func loadOverview(r *request) (*content, error) {
	// Link state is the node's own knowledge, so this call waits for no other node.
	links, err := topologyv1.NewTopologyServiceClient(r.conn).Show(r.Context(), &topologyv1.ShowRequest{})
	if err != nil {
		return nil, err
	}
	readQueues := latestWaitingMail(r)
	readHour := latestTotals(r, time.Hour)
	readDay := latestTotals(r, 24*time.Hour)
	readDoctor := latestDiagnosis(r, links, readQueues)
	readDevices := func() reading[relayDevices] { return reading[relayDevices]{} }
	if isRelay(links) {
		readDevices = latest(r, "relay devices", relayDevicesAge, askRelayDevices)
	}
	var p overviewPage
	if p.Map, err = mapPicture(r); err != nil {
		return nil, err
	}
	queues := readQueues()
	hour := readHour()
	day := readDay()
	devices := readDevices()
	verify.CopyPartition(links, p.Map.shown)
	p.Doctor = readDoctor()
	p.Waiting = queues.Value
	p.WaitingUnknown = queues.absence()
	all := view.Overview{Links: view.LinkHealthOf(links), Waiting: queues.Value.Waiting, QueuesFailed: queues.Err != nil, Hour: hour.Value,
		Findings: p.Doctor.faults, Failures: p.Doctor.failures, Warnings: p.Doctor.warnings, Unknown: p.Doctor.unknown, DoctorFailed: p.Doctor.failed,
		DoctorName: "the health checks", Outbound: p.Doctor.outbound}
	all.Findings = slices.Concat(all.Findings, p.Doctor.untested)
	all.Refused = devices.Value.refusedIn(hour.Value)
	all.Complete = p.Doctor.Absence == "" && !p.Doctor.outdated && !queues.At.IsZero()
	p.Verdict, p.Figures = all.Verdict(), all.Figures()
	p.Map.judge(p.Doctor.faults, queues.Value)
	p.Verdict.Details = slices.DeleteFunc(p.Verdict.Details, p.Doctor.repeats)
	if isRelay(links) {
		p.Relay = newRelayPanel(links, relayFacts{p.Doctor, queues, hour, day}, devices)
	}
	p.Hour = newFlowChart("Last hour", hour)
	p.Day = newFlowChart("Last 24 hours", day)
	return &content{title: "Overview", template: "overview", data: p, missing: silence(hour.Value.GetMissing(), queues.Value.Missing)}, nil
}

// connectorsCounted bounds the connectors whose mail the panel of a relay can count.
const connectorsCounted = 50

// latestTotals asks for the totals of a period, and for the mail of each connector.
func latestTotals(r *request, period time.Duration) func() reading[*trackingv1.TopResponse] {
	return latestTop(r, live, &trackingv1.TopRequest{Seconds: int64(period.Seconds()), Limit: connectorsCounted,
		Tables: []trackingv1.TopTableKind{trackingv1.TopTableKind_TOP_TABLE_KIND_CONNECTORS}})
}

// absence says why there is no value. It is empty if there is one.
func (a reading[T]) absence() string {
	switch {
	case a.Err != nil:
		return "The request failed: " + status.Convert(a.Err).Message()
	case a.At.IsZero():
		return "Loading…"
	}
	return ""
}
