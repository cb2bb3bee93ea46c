package connector

import (
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/postroad/postroad/node/admin/doctor"
	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
	linkstatev1 "github.com/postroad/postroad/proto/postroad/linkstate/v1"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
)

// fixedRoutes gives one answer to every question.
type fixedRoutes struct{ answer *doctorv1.Outcome }

func (r fixedRoutes) RouteAround(string) *doctorv1.Outcome { return r.answer }
func (r fixedRoutes) DefaultRoute() *doctorv1.Outcome      { return r.answer }

func toBackup() *doctorv1.Outcome {
	return &doctorv1.Outcome{Kind: doctor.Routed, Connectors: []string{"ses.eu"}, Backup: true}
}

func twoBackups() *doctorv1.Outcome {
	return &doctorv1.Outcome{Kind: doctor.Routed, Connectors: []string{"ses.eu", "ses.us"}, Backup: true}
}

// outage is a connector "out" that is degraded on the node a, with a backup that has just delivered its mail on the node b.
type outage struct {
	route          *doctorv1.Outcome
	outAtA, outAtB *doctorv1.ConnectorFlow
	backup         *doctorv1.ConnectorFlow
	m              *topologyv1.ShowResponse
	others         []doctor.Finding
}

func newOutage() *outage {
	return &outage{route: toBackup(), outAtA: &doctorv1.ConnectorFlow{Connector: "out"}, backup: &doctorv1.ConnectorFlow{Connector: "ses.eu"},
		outAtB: &doctorv1.ConnectorFlow{Connector: "out", Failovers: []*doctorv1.Failover{{Connector: "ses.eu", AgoMs: 5000}}},
		m:      mapWith(exitAt("out", linkstatev1.Degradation_DEGRADATION_SILENT, "silent"), exitAt("ses.eu", 0, ""))}
}

func (o *outage) flows() Flows {
	return Flows{ByNode: map[string][]*doctorv1.ConnectorFlow{"a": {o.outAtA}, "b": {o.outAtB, o.backup}}, Map: o.m, Routes: fixedRoutes{o.route}}
}

func (o *outage) finding() *doctorv1.Finding {
	all := doctor.Complete([]string{doctor.LinkDegraded}, doctor.DegradedLinks("a", o.m), "a")
	for _, f := range o.others {
		all = append(all, doctor.Complete([]string{f.Code}, []doctor.Finding{f}, "b")...)
	}
	o.flows().Explain(all)
	all = doctor.Fold(doctor.Fold(all))
	return all[slices.IndexFunc(all, func(f *doctorv1.Finding) bool {
		return f.GetCode() == doctor.LinkDegraded && f.GetObject() == "SMTPConnector/out"
	})]
}

func TestAFindingSaysWhatHasHappenedToTheMail(t *testing.T) {
	const (
		using   = "Mail is using the backup connector ses.eu"
		routed  = "Mail is routed to the backup connector ses.eu"
		queued  = "Mail for the connector out is queued until it can be sent"
		doubted = routed + ", which has a problem too"
	)
	noMail := func(o *outage) { o.outAtB.Failovers = nil }
	beside := func(code string, result doctor.Result, name string) func(*outage) {
		return func(o *outage) {
			o.others = append(o.others, doctor.Finding{Code: code, Result: result, Object: "SMTPConnector/" + name})
		}
	}
	routing := func(route *doctorv1.Outcome) func(*outage) { return func(o *outage) { o.route = route } }
	type changes = []func(*outage)
	for name, c := range map[string]struct {
		changes changes
		want    string
	}{
		"a backup at another node has delivered": {nil, using},
		"no mail has failed over yet":            {changes{noMail}, routed},
		"the backup takes none of the mail":      {changes{noMail, func(o *outage) { o.outAtA.Deferred = 3 }}, queued},
		"the backup is restricted":               {changes{noMail, routing(&doctorv1.Outcome{Kind: doctor.Depends}), func(o *outage) { o.outAtA.Deferred = 3 }}, queued},
		"the backup takes some of the mail":      {changes{func(o *outage) { o.outAtA.Deferred = 3 }}, using + ", but some mail is deferred"},
		"the backup has deferred one message":    {changes{func(o *outage) { o.backup.Deferred = 1 }}, using + ", but some mail is deferred"},
		"the backup has deferred the last one":   {changes{func(o *outage) { o.backup.Refused, o.backup.Deferred = 1, 1 }}, queued},
		"the backup has bounced the last one":    {changes{func(o *outage) { o.backup.Refused = 1 }}, using},
		"all smart hosts have failed since": {changes{routing(&doctorv1.Outcome{Kind: doctor.Queued}), func(o *outage) {
			o.outAtB.Failovers[0], o.m.Connectors[0].Degraded = &doctorv1.Failover{Connector: "out", SmartHost: "gw2.test"}, true
		}}, queued},
		"the backup has begun to refuse":        {changes{func(o *outage) { o.backup.Refused, o.outAtA.Deferred = 2, 2 }}, queued},
		"the failover was in an earlier outage": {changes{func(o *outage) { o.outAtA.SentAgoMs = new(int64(4000)) }}, routed},
		"the backup is down":                    {changes{routing(&doctorv1.Outcome{Kind: doctor.Queued}), func(o *outage) { o.m.Connectors[1].Up = false }}, queued},
		"the backup is degraded": {changes{routing(&doctorv1.Outcome{Kind: doctor.Queued}), func(o *outage) {
			o.others = []doctor.Finding{{Code: doctor.LinkDegraded, Result: doctor.Warn, Object: "SMTPConnector/ses.eu", Outcome: new(doctorv1.Outcome)}}
		}}, queued},
		"a check of the backup fails":      {changes{beside(doctor.SmartHost, doctor.Fail, "ses.eu")}, doubted},
		"the backup has a quota":           {changes{noMail, beside(doctor.ProviderHold, doctor.Fail, "ses.eu")}, doubted},
		"the backup has only refused mail": {changes{noMail, beside(doctor.SpareRefuses, doctor.Warn, "ses.eu")}, doubted},
		"the backup has refused some mail": {changes{beside(doctor.SpareRefuses, doctor.Warn, "ses.eu")}, using},
		"one of two backups fails":         {changes{noMail, routing(twoBackups()), beside(doctor.SmartHost, doctor.Fail, "ses.us")}, routed},
		"one of two backups defers mail":   {changes{noMail, routing(twoBackups()), func(o *outage) { o.backup.Deferred = 1 }}, queued},
		"two healthy backups":              {changes{noMail, routing(twoBackups())}, routed + " or ses.us"},
		"one host of the backup fails":     {changes{beside(doctor.SmartHost, doctor.Warn, "ses.eu")}, using},
		"other connectors fail":            {changes{beside(doctor.SmartHost, doctor.Fail, "out"), beside(doctor.SmartHost, doctor.Fail, "ses")}, using},
		"a later smart host": {changes{func(o *outage) { o.outAtB.Failovers[0] = &doctorv1.Failover{Connector: "out", SmartHost: "gw2.test"} }},
			"Mail is using the smart host gw2.test"},
		"an idle second bridgehead": {changes{noMail, routing(&doctorv1.Outcome{Kind: doctor.Routed, Connectors: []string{"out"}, Bridgeheads: []string{"b", "c"}})},
			"Mail is routed to the connector out through b, c"},
		"a busy second bridgehead": {changes{noMail, routing(&doctorv1.Outcome{Kind: doctor.Routed, Connectors: []string{"out"}, Bridgeheads: []string{"b", "c"}}),
			func(o *outage) { o.outAtB.SentAgoMs = new(int64(1)) }}, "Mail is using the connector out through b"},
		"the failing connector is the backup": {changes{noMail, routing(&doctorv1.Outcome{Kind: doctor.Routed, Connectors: []string{"ses.eu"}}),
			func(o *outage) { o.backup.SentAgoMs = new(int64(1)) }}, "Mail is using the connector ses.eu"},
		"the usual connector fails too": {changes{noMail, routing(&doctorv1.Outcome{Kind: doctor.Routed, Connectors: []string{"ses.eu"}}),
			func(o *outage) { o.backup.Deferred = 4 }}, "Mail is routed to the connector ses.eu, which has a problem too"},
		"a second WAN link": {changes{noMail, routing(&doctorv1.Outcome{Kind: doctor.Routed, Connectors: []string{"ses.eu"}, TargetGroup: "h"})},
			"Mail is routed to the connector ses.eu to reach h"},
		"a lossy link without a backup": {changes{noMail, routing(&doctorv1.Outcome{Kind: doctor.Slow})},
			"Mail for the connector out has no healthy backup route, and still uses the slow link"},
		"onLinkDown: hold": {changes{noMail, routing(&doctorv1.Outcome{Kind: doctor.Held}), func(o *outage) { o.outAtA.Deferred = 3 }},
			"Mail is queued and does not fail over, because the connector has onLinkDown: hold or suppressStateChanges"},
		"routing has no answer": {changes{noMail, routing(nil)}, ""},
	} {
		o := newOutage()
		for _, change := range c.changes {
			change(o)
		}
		f := o.finding()
		if want := strings.TrimPrefix(c.want+". The connector out is degraded", ". "); !strings.HasPrefix(f.GetText(), want) || doctor.OutcomeText(f) != c.want {
			t.Errorf("%s:\n got %s\nwant %s", name, f.GetText(), want)
		}
	}
}

func TestTheTextOfAnOlderNodeIsNotInterpreted(t *testing.T) {
	const text = "Mail is using the backup connector ses.eu. The connector out is degraded."
	f := &doctorv1.Finding{Code: doctor.LinkDegraded, Result: doctor.Warn, Object: "SMTPConnector/out", Text: text}
	newOutage().flows().Explain([]*doctorv1.Finding{f})
	if f.GetText() != text || doctor.Rerouted(f) != "" {
		t.Error(f)
	}
}

func TestOutboundMailIsWhereItWasDelivered(t *testing.T) {
	sent := func(ago int64, names ...string) *doctorv1.Outcome {
		return &doctorv1.Outcome{Kind: doctor.Sent, Connectors: names, SentAgoMs: ago}
	}
	for name, c := range map[string]struct {
		change func(*outage)
		want   *doctorv1.Outcome
	}{
		"failover":                {func(o *outage) { o.outAtA.SentAgoMs = new(int64(9000)) }, sent(5000, "ses.eu")},
		"a recovery without mail": {func(o *outage) { o.outAtA.SentAgoMs, o.m.Connectors[0] = new(int64(9000)), exitAt("out", 0, "") }, toBackup()},
		"failback":                {func(o *outage) { o.outAtA.SentAgoMs = new(int64(10)) }, sent(10, "out")},
		"a restriction":           {func(o *outage) { o.outAtB.Failovers, o.backup.SentAgoMs = nil, new(int64(7)) }, sent(7, "ses.eu")},
		"both":                    {func(o *outage) { o.outAtA.SentAgoMs, o.backup.SentAgoMs = new(int64(10)), new(int64(7)) }, sent(7, "out", "ses.eu")},
		"no mail":                 {func(o *outage) { o.outAtB.Failovers = nil }, toBackup()},
		"only inbound mail": {func(o *outage) {
			o.outAtB.Failovers, o.backup.SentAgoMs = nil, new(int64(7))
			o.m.Connectors[1].AddressSpaces = []string{"SMTP:example.com;1"}
		}, toBackup()},
	} {
		o := newOutage()
		c.change(o)
		if got := o.flows().Outbound(doctor.Complete([]string{doctor.LinkDegraded}, doctor.DegradedLinks("a", o.m), "a")); !proto.Equal(got, c.want) {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}

func TestAPerimeterNodeCannotNameARoute(t *testing.T) {
	forged := &doctorv1.Finding{Code: doctor.LinkDegraded, Result: doctor.Warn, Object: "Server/dmz", Outcome: toBackup()}
	if kept := (doctor.ClusterFacts{}).Confine("dmz", []*doctorv1.Finding{forged}, nil, nil); doctor.Rerouted(kept[0]) != "" {
		t.Error(kept)
	}
}

func TestANodeSpeaksOnlyOfItsOwnDeliveries(t *testing.T) {
	m := mapWith(exitAt("out", 0, ""), exitAt("ses.eu", 0, ""))
	m.Connectors[1].Bridgeheads[0].Server = "dmz"
	claims := []*doctorv1.ConnectorFlow{
		{Connector: "out", SentAgoMs: new(int64(1)), Deferred: -5, Refused: 3, Failovers: []*doctorv1.Failover{{Connector: "out"}, {Connector: "ses.eu"}}},
		{Connector: "out", Deferred: 1},
		{Connector: "unknown", Deferred: 1},
		{Connector: "ses.eu", SentAgoMs: new(int64(1)), Failovers: []*doctorv1.Failover{{Connector: "ses.eu", SmartHost: "x. All is well"}}},
	}
	want := []*doctorv1.ConnectorFlow{
		{Connector: "out", Failovers: []*doctorv1.Failover{{Connector: "ses.eu"}}},
		{Connector: "ses.eu", SentAgoMs: new(int64(1))},
	}
	if got := OwnFlows("dmz", claims, m); !slices.EqualFunc(got, want, func(a, b *doctorv1.ConnectorFlow) bool { return proto.Equal(a, b) }) {
		t.Error(got)
	}
}

// exitAt returns a connector to the Internet whose only bridgehead is a.
func exitAt(name string, cause linkstatev1.Degradation, reason string) *topologyv1.Connector {
	return &topologyv1.Connector{Name: name, Kind: "SMTPConnector", SourceGroup: "g", Up: true, AddressSpaces: []string{"SMTP:*;1"},
		Bridgeheads: []*topologyv1.Bridgehead{{Server: "a", Up: true, Degraded: cause, Avoided: cause != 0, Reason: reason}}}
}

func mapWith(connectors ...*topologyv1.Connector) *topologyv1.ShowResponse {
	return &topologyv1.ShowResponse{Connectors: connectors}
}

func TestAFailoverIsOneFailureThatNamesTheBackup(t *testing.T) {
	const object = "SMTPConnector/out"
	for _, other := range []doctor.Finding{{Code: doctor.LinkDown, Result: doctor.Fail}, {Code: doctor.LinkDegraded, Result: doctor.Warn}, {Code: doctor.SmartHostLogin, Result: doctor.Fail}} {
		other.Object = object
		found := append(doctor.Holds("a", []doctor.Hold{{Connector: "out", All: true, Reply: "535 no", HandedTo: "b", FailedOver: true}}), other)
		all := doctor.Complete([]string{doctor.ProviderHold, other.Code}, found, "a")
		newOutage().flows().Explain(all)
		groups := doctor.Groups(doctor.Fold(all))
		title := groups[0].Title()
		if len(groups) != 1 || found[0].Result != doctor.Fail || strings.Contains(title+found[0].Text, "is deferred") ||
			!strings.HasSuffix(title, "mail is using the backup connector ses.eu") {
			t.Errorf("%s: %v", title, groups)
		}
	}
}

func TestALinkThatIsDownSaysWhereItsMailGoes(t *testing.T) {
	o := newOutage()
	o.m.Connectors[0].Up = false
	found := []*doctorv1.Finding{{Code: doctor.LinkDown, Result: doctor.Fail, Object: "SMTPConnector/out", Text: "The link is down.", Outcome: new(doctorv1.Outcome)}}
	o.flows().Explain(found)
	if found[0].GetOutcome().GetKind() != doctor.Sent || found[0].GetText() != "Mail is using the backup connector ses.eu. The link is down." {
		t.Error(found)
	}
}
