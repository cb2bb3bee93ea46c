package doctor

import (
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/node/admin/verify"
	linkstatev1 "github.com/postroad/postroad/proto/postroad/linkstate/v1"
	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
)

var degradedAt = time.Date(2026, 3, 4, 5, 6, 0, 0, time.UTC)

// exitAt returns a connector to the Internet whose only bridgehead is a.
func exitAt(name string, cause linkstatev1.Degradation, reason string) *topologyv1.Connector {
	return &topologyv1.Connector{Name: name, Kind: "SMTPConnector", SourceGroup: "g", Up: true, AddressSpaces: []string{"SMTP:*;1"},
		Bridgeheads: []*topologyv1.Bridgehead{
			{Server: "a", Up: true, Degraded: cause, Avoided: cause != 0, Reason: reason, SinceUnixMs: degradedAt.UnixMilli()}}}
}

func mapWith(connectors ...*topologyv1.Connector) *topologyv1.ShowResponse {
	return &topologyv1.ShowResponse{Connectors: connectors}
}

func TestADegradedLinkHasItsMeasureAndACureThatFits(t *testing.T) {
	for cause, cure := range map[linkstatev1.Degradation]string{
		linkstatev1.Degradation_DEGRADATION_LOSSY:     "mtr",
		linkstatev1.Degradation_DEGRADATION_SILENT:    "not overloaded",
		linkstatev1.Degradation_DEGRADATION_REFUSING:  "connection limit",
		linkstatev1.Degradation_DEGRADATION_DEFERRING: "a temporary server error",
		linkstatev1.Degradation_DEGRADATION_HANGING:   "does not confirm",
		linkstatev1.Degradation_DEGRADATION_MUTE:      "does not reply",
		linkstatev1.Degradation_DEGRADATION_FORBIDDEN: "permission to send",
		99: "not overloaded",
	} {
		out := exitAt("out", cause, "loses 30 % of packets")
		m := mapWith(out, out, exitAt("spare", 0, ""))
		found := DegradedLinks("a", m)
		if got := foldedLines(found...); len(found) != 1 || got != "WARN link-degraded SMTPConnector/out" {
			t.Fatalf("%v: %v", cause, found)
		}
		const text = "The connector out is degraded: loses 30 % of packets. This began on 2026-03-04 at 05:06 UTC."
		if f := found[0]; f.Text != text || !strings.Contains(f.Cure, cure) {
			t.Errorf("%v: %s\n%s", cause, f.Text, f.Cure)
		}
		if found := DegradedLinks("b", m); len(found) > 0 {
			t.Errorf("another node tells the fault too: %v", found)
		}
	}
}

func TestADegradedLinkNamesItsSmartHosts(t *testing.T) {
	out := exitAt("out", linkstatev1.Degradation_DEGRADATION_SILENT, "silent")
	out.SmartHosts = []string{"h.test:587"}
	if got := DegradedLinks("a", mapWith(out))[0].Text; !strings.HasSuffix(got, "sends to h.test:587.") {
		t.Error(got)
	}
}

func TestALinkThatIsDownAsksWhereItsMailGoes(t *testing.T) {
	m := mapWith(exitAt("out", 0, ""))
	m.Connectors[0].Up = false
	c := ClusterFacts{Map: m, Validated: []verify.Check{{Name: verify.LinksUp, Failures: []verify.Detail{{Object: "out", Bridgehead: "a", Reason: "timed out"}}}}}
	found := Complete([]string{LinkDown}, c.validated())
	if found[0].GetOutcome() == nil || found[0].GetObject() != "SMTPConnector/out" || !strings.HasPrefix(found[0].GetText(), "The link is down") {
		t.Error(found)
	}
}

func TestALinkOnTrialIsNeitherAFaultNorWell(t *testing.T) {
	judge := func(cause linkstatev1.Degradation) []Finding {
		return DegradedLinks("a", mapWith(exitAt("out", cause, "why")))
	}
	fault := Complete([]string{LinkDegraded}, judge(linkstatev1.Degradation_DEGRADATION_HANGING), "a")[0]
	trial := Complete([]string{LinkDegraded}, judge(linkstatev1.Degradation_DEGRADATION_ON_TRIAL), "a")[0]
	if trial.GetResult() != Skip || Unknown(trial) || !Hides(trial, fault) {
		t.Error(trial)
	}
}

func TestADegradedLinkIsToldOnce(t *testing.T) {
	out := exitAt("out", linkstatev1.Degradation_DEGRADATION_DEFERRING, "451 4.3.0 disk full")
	out.RemoteBridgeheads = []string{"b"}
	m := mapWith(out)
	stalled := Queues("a", []Queue{{Queue: &queuev1.Queue{Destination: "x", Connector: "out", Messages: 2, State: queuev1.State_STATE_RETRY,
		LastError: "451 4.3.0 disk full", OldestAgeMs: 2 * time.Minute.Milliseconds()}}}, nil, m)[0]
	spare := RefusingSpares("a", []RefusingSpare{{Connector: "spare", Around: "out"}}, mapWith(out, exitAt("spare", 0, "")))[0]
	const degraded = "WARN link-degraded SMTPConnector/out"
	for want, other := range map[string]Finding{
		degraded + "\n> WARN mail-stalled queue x":            stalled,
		degraded + "\nWARN spare-refuses SMTPConnector/spare": spare,
		"FAIL smart-host SMTPConnector/out\n> " + degraded:    {Code: SmartHost, Result: Fail, Object: "SMTPConnector/out"},
		"FAIL node-silent Server/b b\n> " + degraded:          {Code: NodeSilent, Result: Fail, Object: "Server/b", Nodes: []string{"b"}},
	} {
		if got := foldedLines(DegradedLinks("a", m)[0], other); got != want {
			t.Errorf("got\n%s\nwant\n%s", got, want)
		}
	}
}

func TestASpareThatRefusesIsNamed(t *testing.T) {
	for _, c := range []struct{ connector, around, object, begins string }{
		{"spare", "out", "SMTPConnector/spare",
			"Mail was refused by the backup spare (relay.example). The mail, for 2 recipients, was not bounced. It returns to the connector out"},
		{"", "", "Server/a", "Mail was refused by the backup relay.example. The mail, for 2 recipients, was not bounced. It returns to its usual connector"},
	} {
		s := RefusingSpare{Connector: c.connector, Around: c.around, NextHop: "relay.example", Reply: "550 5.7.1 relay denied", At: degradedAt, Refused: 2}
		f := RefusingSpares("a", []RefusingSpare{s}, mapWith(exitAt("spare", 0, "")))[0]
		const ends = ", and stays queued while that is down. The last refusal was on 2026-03-04 at 05:06 UTC: 550 5.7.1 relay denied."
		if f.Result != Warn || f.Object != c.object || f.Text != c.begins+ends || !strings.HasPrefix(f.Cure, "Allow the IP address of a,") {
			t.Errorf("%+v", f)
		}
	}
}

func TestALaterSmartHostThatRefusesBlamesNoOtherConnector(t *testing.T) {
	got := RefusingSpares("a", []RefusingSpare{{Connector: "out", LaterHost: true}}, nil)[0].Text
	if !strings.Contains(got, "a later smart host of out") || strings.Contains(got, "connector") {
		t.Error(got)
	}
}

func TestADeferringHostIsReportedOnceWithTheExitOfItsMail(t *testing.T) {
	h := DeferringHost{Connector: "out", Reply: "451 4.3.0 Error", Messages: 2}
	for _, cause := range []linkstatev1.Degradation{0, linkstatev1.Degradation_DEGRADATION_DEFERRING} {
		out := exitAt("out", cause, h.Reply)
		m := mapWith(out, out, exitAt("spare", 0, ""))
		found := WithDeferringHost(DegradedLinks("a", m), h, m)
		if len(found) != 1 || foldedLines(found...) != "WARN link-degraded SMTPConnector/out" {
			t.Fatalf("%v: %v", cause, found)
		}
		if !strings.Contains(found[0].Text, h.Reply) || found[0].Outcome == nil {
			t.Errorf("%v: %+v", cause, found[0])
		}
	}
}
