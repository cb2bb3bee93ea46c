package doctor

import (
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/node/admin/verify"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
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
		const text = "Mail is using the backup connector spare. The connector out is degraded: loses 30 % of packets. " +
			"This began on 2026-03-04 at 05:06 UTC."
		if f := found[0]; f.Text != text || !strings.Contains(f.Cure, cure) {
			t.Errorf("%v: %s\n%s", cause, f.Text, f.Cure)
		}
		if found := DegradedLinks("b", m); len(found) > 0 {
			t.Errorf("another node tells the fault too: %v", found)
		}
	}
}

func TestADegradedLinkSaysWhereItsMailGoes(t *testing.T) {
	const round, none, stays = "using the backup connector spare.", "no healthy backup route", "onLinkDown: hold"
	const unsure = "queued unless"
	second := &topologyv1.Bridgehead{Server: "b", Up: true}
	for name, c := range map[string]struct {
		change func(out, spare *topologyv1.Connector)
		want   string
	}{
		"a sound spare":     {func(_, _ *topologyv1.Connector) {}, round},
		"only reported":     {func(out, _ *topologyv1.Connector) { out.Bridgeheads[0].Avoided = false }, stays},
		"the spare is down": {func(_, spare *topologyv1.Connector) { spare.Up = false }, none},
		"both are degraded": {func(out, spare *topologyv1.Connector) { spare.Bridgeheads = out.Bridgeheads }, none},
		"a second bridgehead": {func(out, spare *topologyv1.Connector) {
			spare.Up, out.Bridgeheads = false, append(out.Bridgeheads, second)
		}, "using the connector out through b."},
		"the spare has other domains": {func(_, spare *topologyv1.Connector) { spare.AddressSpaces = []string{"SMTP:fax.test;1"} }, unsure},
		"a smart host":                {func(out, _ *topologyv1.Connector) { out.SmartHosts = []string{"h.test:587"} }, "sends to h.test:587."},
		"the spare is reserved":       {func(_, spare *topologyv1.Connector) { spare.Senders = []string{"a.test"} }, unsure},
		"the spare is out of reach":   {func(_, spare *topologyv1.Connector) { spare.SourceGroup = "h" }, none},
		"the spare is drained":        {func(_, spare *topologyv1.Connector) { spare.Drain = "hard" }, none},
		"only the backup fails":       {func(out, _ *topologyv1.Connector) { out.AddressSpaces = []string{"SMTP:*;9"} }, "using the connector spare."},
		"a second WAN link":           {func(out, spare *topologyv1.Connector) { out.TargetGroup, spare.TargetGroup = "h", "h" }, "spare to reach h."},
		"a WAN link to elsewhere":     {func(out, spare *topologyv1.Connector) { out.TargetGroup, spare.TargetGroup = "h", "i" }, none},
		"a second bridgehead to a host that hangs": {func(out, spare *topologyv1.Connector) {
			spare.Up, out.Bridgeheads = false, append(out.Bridgeheads, second)
			out.Bridgeheads[0].Degraded = linkstatev1.Degradation_DEGRADATION_HANGING
		}, none},
		"a second bridgehead without the permission": {func(out, spare *topologyv1.Connector) {
			spare.Up, out.Bridgeheads = false, append(out.Bridgeheads, second)
			out.Bridgeheads[0].Degraded = linkstatev1.Degradation_DEGRADATION_FORBIDDEN
		}, none},
		"the only way out of a routing group": {func(out, spare *topologyv1.Connector) { out.TargetGroup, spare.SourceGroup = "h", "h" }, none},
	} {
		out, spare := exitAt("out", linkstatev1.Degradation_DEGRADATION_SILENT, "silent"), exitAt("spare", 0, "")
		c.change(out, spare)
		if got := DegradedLinks("a", mapWith(out, spare))[0].Text; !strings.Contains(got, c.want) {
			t.Errorf("%s: %s", name, got)
		}
	}
}

func TestALinkThatIsDownSaysWhereItsMailGoes(t *testing.T) {
	out := exitAt("out", 0, "")
	out.Up = false
	for mode, want := range map[directoryv1.OnLinkDown]string{
		0:                                        "Mail is using the backup connector spare. ",
		directoryv1.OnLinkDown_ON_LINK_DOWN_HOLD: "Mail is queued and does not fail over",
	} {
		spec := &directoryv1.Object_SmtpConnector{SmtpConnector: &directoryv1.SMTPConnector{OnLinkDown: mode}}
		c := ClusterFacts{Map: mapWith(out, exitAt("spare", 0, "")), Objects: []*directoryv1.Object{{Metadata: &directoryv1.Metadata{Name: "out"}, Spec: spec}},
			Validated: []verify.Check{{Name: verify.LinksUp, Failures: []verify.Detail{{Object: "out", Bridgehead: "a", Reason: "timed out"}}}}}
		if got := c.validated()[0].Text; !strings.HasPrefix(got, want) {
			t.Errorf("%v: %s", mode, got)
		}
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
	for want, h := range map[string]DeferringHost{
		"is queued until":                   {},
		"using the backup connector spare.": {Backup: "spare"},
		"using the smart host second.":      {LaterHost: "second"},
	} {
		h.Connector, h.Reply, h.Messages = "out", "451 4.3.0 Error", 2
		for _, cause := range []linkstatev1.Degradation{0, linkstatev1.Degradation_DEGRADATION_DEFERRING} {
			out := exitAt("out", cause, h.Reply)
			m := mapWith(out, out, exitAt("spare", 0, ""))
			found := WithDeferringHost(DegradedLinks("a", m), h, m)
			if len(found) != 1 || foldedLines(found...) != "WARN link-degraded SMTPConnector/out" {
				t.Fatalf("%v: %v", cause, found)
			}
			if text := found[0].Text; !strings.Contains(text, h.Reply) || cause == 0 && !strings.Contains(text, want) {
				t.Errorf("%v: %s", cause, text)
			}
		}
	}
}
