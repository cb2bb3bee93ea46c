package view

import (
	"testing"

	"github.com/postroad/postroad/node/admin/doctor"
	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
	linkstatev1 "github.com/postroad/postroad/proto/postroad/linkstate/v1"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
)

func TestAFailoverThatLinkStateDoesNotShow(t *testing.T) {
	k := &topologyv1.Connector{Kind: "SMTPConnector", Name: "internet", Up: true, AddressSpaces: []string{"SMTP:*"},
		Bridgeheads: []*topologyv1.Bridgehead{{Server: "a", Up: true}, {Server: "b", Up: true}}}
	o := Overview{Links: LinkHealthOf(&topologyv1.ShowResponse{Connectors: []*topologyv1.Connector{k}}), Warnings: 1,
		Findings: []*doctorv1.Finding{{Code: doctor.LinkDegraded, Result: doctor.Warn, Object: "SMTPConnector/internet",
			Outcome: usesBackup(), Text: "Mail is using the backup connector ses. The connector internet is degraded: 451 Local error."}}}
	if v := o.Verdict(); v.Sentence != "Mail is using the backup connector ses. Connector internet is degraded." || len(v.Details) > 0 {
		t.Errorf("the verdict is %+v", v)
	}
	if got := o.Figures()[1].Detail; got != "1 degraded" {
		t.Errorf("the connectors are %q", got)
	}
	k.Bridgeheads[0].Degraded = linkstatev1.Degradation_DEGRADATION_REFUSING
	if got := o.Figures()[1].Detail; got != "all up" {
		t.Errorf("with one healthy bridgehead, the connectors are %q", got)
	}
}
