package connector

import (
	"testing"

	"github.com/postroad/postroad/node/admin/doctor"
	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
	linkstatev1 "github.com/postroad/postroad/proto/postroad/linkstate/v1"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
)

type change func(*Facts)

func finding(code string, result doctor.Result) change {
	return func(f *Facts) {
		f.Findings = append(f.Findings, &doctorv1.Finding{Code: code, Result: result, Object: "SMTPConnector/out"})
	}
}

func stalled(result doctor.Result, connector string) change {
	return func(f *Facts) {
		f.Findings = append(f.Findings, &doctorv1.Finding{Code: doctor.MailStalled, Result: result, Object: "queue SMTP:a.test", Fault: connector, LastError: "451"})
	}
}

func TestTheFirstRuleDecides(t *testing.T) {
	down := func(f *Facts) { f.Map.Connectors[0].Up = false }
	deferred := func(f *Facts) { f.Failing, f.Deferred = map[string]string{"out": "451"}, map[string]bool{"out": true} }
	queued := func(f *Facts) { f.Queued = map[string]bool{"out": true} }
	drainedNode := func(f *Facts) { f.Map.Groups[0].Servers[0].Drain = "hard" }
	deadNode := func(f *Facts) { f.Map.Groups[0].Servers[0].State = "down" }
	onlyAtA := func(f *Facts) {
		f.Findings[0].Nodes = []string{"a"}
		f.Map.Connectors[0].Bridgeheads = append(f.Map.Connectors[0].Bridgeheads, &topologyv1.Bridgehead{Server: "b", Up: true})
	}
	type changes = []change
	for name, c := range map[string]struct {
		changes      changes
		link, status Status
		cause        Cause
		fate         Fate
	}{
		"mail is on its way":         {changes{queued}, Up, Up, "", ""},
		"one of two hosts is away":   {changes{finding(doctor.SmartHost, doctor.Warn)}, Up, Up, "", ""},
		"a domain is away":           {changes{stalled(doctor.Warn, "")}, Up, Up, "", ""},
		"all mail bounces":           {changes{finding(doctor.MailFailing, doctor.Fail), queued}, Up, Failing, Bounces, ""},
		"the password is wrong":      {changes{finding(doctor.SmartHostLogin, doctor.Fail), queued}, Up, Failing, Refused, Queued},
		"one bridgehead is cut off":  {changes{finding(doctor.SmartHost, doctor.Fail), onlyAtA}, Up, Degraded, Unreachable, ""},
		"one bridgehead bounces all": {changes{finding(doctor.MailFailing, doctor.Fail), onlyAtA}, Up, Failing, Bounces, ""},
		"a daily limit is reached":   {changes{finding(doctor.ProviderHold, doctor.Warn), deferred}, Up, Failing, Deferred, Queued},
		"mail has stalled a little":  {changes{stalled(doctor.Warn, "out"), queued}, Up, Degraded, Stalled, Queued},
		"one queue has stalled long": {changes{stalled(doctor.Warn, "out"), stalled(doctor.Fail, "out"), queued}, Up, Failing, Stalled, Queued},
		"it has refused as a backup": {changes{finding(doctor.SpareRefuses, doctor.Warn)}, Up, Degraded, PartlyRefused, ""},
		"down":                       {changes{down, finding(doctor.SmartHost, doctor.Fail)}, Down, Down, Unreachable, Stopped},
		"mail expires in an outage":  {changes{down, finding(doctor.MailFailing, doctor.Fail), queued}, Down, Down, Unreachable, Queued},
		"its node is drained":        {changes{down, drainedNode}, Drained, Drained, "", ""},
		"its drained node has died":  {changes{down, drainedNode, deadNode}, Down, Down, Unreachable, Stopped},
		"drained with old mail":      {changes{func(f *Facts) { f.Map.Connectors[0].Drain = "soft" }, deferred}, Drained, Drained, "", Queued},
		"disabled":                   {changes{down, func(f *Facts) { f.Map.Connectors[0].Disabled = true }, deferred}, Disabled, Disabled, "", ""},
		"its group is empty":         {changes{down, func(f *Facts) { f.Map.Groups[0].Servers = nil }}, NoServer, NoServer, "", ""},
		"beyond a partition":         {changes{down, func(f *Facts) { f.Map.Connectors[0].BeyondPartition = true }}, Unknown, Unknown, "", ""},
	} {
		f := Facts{Map: mapWith(exitAt("out", 0, ""))}
		f.Map.Groups = []*topologyv1.Group{{Name: "g", Servers: []*topologyv1.Server{{Name: "a", State: "up"}}}}
		for _, change := range c.changes {
			change(&f)
		}
		if s := States(f)[0]; s.Link != c.link || s.Status != c.status || s.Cause != c.cause || s.Fate != c.fate {
			t.Errorf("%s: got %q, %q, %q and %q", name, s.Link, s.Status, s.Cause, s.Fate)
		}
	}
}

func TestAWayOutThatHasFailedIsNotNamed(t *testing.T) {
	ago := new(int64(1000))
	type flows = []*doctorv1.ConnectorFlow
	for name, c := range map[string]struct {
		flows          flows // one for each node
		link           linkstatev1.Degradation
		named, doubted bool
	}{
		"no mail":                         {named: true},
		"a list ends with dead addresses": {flows: flows{{SentAgoMs: ago, Refused: 3}}, named: true, doubted: true},
		"one message is greylisted":       {flows: flows{{SentAgoMs: ago, Refused: 1, Deferred: 1}}, named: true, doubted: true},
		"it has delivered since":          {flows: flows{{SentAgoMs: ago, Deferred: 5}}, named: true},
		"it defers everything":            {flows: flows{{SentAgoMs: ago, Refused: 3, Deferred: 3}}},
		"it has never accepted mail":      {flows: flows{{Refused: 3, Deferred: 3}}},
		"it defers only one node":         {flows: flows{{Refused: 3, Deferred: 3}, {SentAgoMs: ago}}, named: true},
		"only a probe has passed":         {link: linkstatev1.Degradation_DEGRADATION_ON_TRIAL},
	} {
		s := Flows{ByNode: map[string][]*doctorv1.ConnectorFlow{"a": nil}, Map: mapWith(exitAt("out", c.link, "")),
			Routes: fixedRoutes{&doctorv1.Outcome{Kind: doctor.Routed, Connectors: []string{"out"}}}}
		for i, flow := range c.flows {
			flow.Connector = "out"
			s.ByNode[[]string{"a", "b"}[i]] = flows{flow}
		}
		if got := s.Outbound(nil); (got != nil) != c.named || got.GetSomeDeferred() != c.doubted {
			t.Errorf("%s: got %v", name, got)
		}
	}
}

func TestMailThatBouncesIsNotSaidToBeQueued(t *testing.T) {
	o := newOutage()
	o.outAtB.Failovers, o.route = nil, &doctorv1.Outcome{Kind: doctor.Queued}
	o.others = []doctor.Finding{{Code: doctor.MailFailing, Result: doctor.Fail, Object: "SMTPConnector/out"}}
	if got := doctor.OutcomeText(o.finding()); got != "Mail for the connector out is failing" {
		t.Error(got)
	}
}
