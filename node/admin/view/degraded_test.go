package view

import (
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/node/admin/connector"
	linkstatev1 "github.com/postroad/postroad/proto/postroad/linkstate/v1"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
)

const (
	lossy  = linkstatev1.Degradation_DEGRADATION_LOSSY
	losses = "loses 30 % of packets"
)

func TestStatusNamesADegradedConnector(t *testing.T) {
	degraded := func(name, reason string) *topologyv1.Connector {
		return &topologyv1.Connector{Name: name, Up: true, Degraded: true,
			Bridgeheads: []*topologyv1.Bridgehead{{Up: true}, {Up: true, Degraded: lossy, Reason: reason}}}
	}
	type list = []*topologyv1.Connector
	for _, c := range []struct {
		connectors              list
		failing                 map[string]string
		level, sentence, figure string
	}{
		{list{degraded("out", losses)}, nil, Warning, "Connector out is degraded.", "1 degraded"},
		{list{degraded("out", strings.Repeat("long ", 40))}, nil, Warning, "Connector out is degraded.", "1 degraded"},
		{list{degraded("out", losses), degraded("far", losses)}, nil, Warning, "2 connectors are degraded.", "2 degraded"},
		{list{degraded("out", losses), {Name: "far"}}, nil, Bad, "Connector far is down, and connector out is degraded.", "1 down"},
		{list{degraded("out", losses)}, map[string]string{"out": "421"}, Warning, "Connector out is failing.", "1 failing"},
	} {
		o := Overview{Links: LinkHealthOf(&topologyv1.ShowResponse{Connectors: c.connectors}), Waiting: Waiting{Connectors: connector.Queues{Failing: c.failing}}, Complete: true}
		if v, f := o.Verdict(), o.Figures()[1]; v.Level != c.level || v.Sentence != c.sentence || f.Detail != c.figure {
			t.Errorf("got %s %q and %q, want %s %q and %q", v.Level, v.Sentence, f.Detail, c.level, c.sentence, c.figure)
		}
	}
}

func TestLinkStateShowsADegradedLink(t *testing.T) {
	const alive, down = linkstatev1.Status_STATUS_ALIVE, linkstatev1.Status_STATUS_DOWN
	for _, c := range []struct {
		server        linkstatev1.Status
		link          *linkstatev1.ConnectorEntry
		state, reason string
	}{
		{alive, &linkstatev1.ConnectorEntry{Up: true, Degraded: lossy, Avoided: true, Reason: losses}, "DEGRADED", losses},
		{alive, &linkstatev1.ConnectorEntry{Up: true, Degraded: lossy, Reason: losses}, "DEGRADED", losses + "; failover is turned off for it"},
		{alive, &linkstatev1.ConnectorEntry{Up: true, Degraded: linkstatev1.Degradation_DEGRADATION_ON_TRIAL, Reason: "on trial"}, "UP", "on trial"},
		{down, &linkstatev1.ConnectorEntry{Up: true, Degraded: lossy, Avoided: true, Reason: losses}, "was DEGRADED", losses},
	} {
		row := LinkState(&linkstatev1.ListResponse{Entries: []*linkstatev1.TableEntry{
			{Record: &linkstatev1.Record{Status: c.server}, Connectors: []*linkstatev1.ConnectorEntry{c.link}}}}, time.Now()).Rows[1]
		if row[2] != c.state || row[4] != c.reason {
			t.Errorf("got %q, want %q and %q", row, c.state, c.reason)
		}
	}
}
