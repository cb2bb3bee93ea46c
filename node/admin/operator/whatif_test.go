package operator

import (
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/postroad/postroad/node/cluster/load"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
	"github.com/postroad/postroad/routing"
)

// What would change is asked for one kind of message: of a connector that takes small
// mail of high priority by the people of sales only, others would feel it.
func TestWhatIfForAMessage(t *testing.T) {
	p := newOperator(t)
	var link *directoryv1.Object
	for _, o := range p.catalog.Configured() {
		if o.GetMetadata().GetName() == "paris-berlin" {
			link = proto.CloneOf(o)
			link.GetMetadata().Revision = 0
		}
	}
	restricted := func(r *directoryv1.Restrictions) []*directoryv1.Object {
		o := proto.CloneOf(link)
		o.GetRoutingGroupConnector().Restrictions = r
		return []*directoryv1.Object{o}
	}
	small := restricted(&directoryv1.Restrictions{MaxMessageSize: 1000})
	urgent := restricted(&directoryv1.Restrictions{Priorities: []string{"high"}})
	user := restricted(&directoryv1.Restrictions{NoSystemMessages: true})
	for name, k := range map[string]struct {
		req   *topologyv1.WhatIfRequest
		moves bool
	}{
		"plain":           {&topologyv1.WhatIfRequest{Objects: small}, false},
		"just small":      {&topologyv1.WhatIfRequest{Objects: small, Size: 1000}, false},
		"large":           {&topologyv1.WhatIfRequest{Objects: small, Size: 1001}, true},
		"normal":          {&topologyv1.WhatIfRequest{Objects: urgent}, true},
		"high":            {&topologyv1.WhatIfRequest{Objects: urgent, Priority: "high"}, false},
		"a user's":        {&topologyv1.WhatIfRequest{Objects: user}, false},
		"a report":        {&topologyv1.WhatIfRequest{Objects: user, System: true, Sender: "<>"}, true},
		"a sender's":      {&topologyv1.WhatIfRequest{Objects: user, Sender: "olav@example.test"}, false},
		"large and plain": {&topologyv1.WhatIfRequest{Objects: user, Size: 1 << 30}, false},
	} {
		m, err := p.WhatIf(k.req, nil)
		if err != nil || (m.GetMovedWays() > 0) != k.moves {
			t.Errorf("%s: %d ways move (%v), want %v", name, m.GetMovedWays(), err, k.moves)
		}
	}
	for want, req := range map[string]*topologyv1.WhatIfRequest{
		`priority "urgent": must be low, normal or high`: {Priority: "urgent", Down: []string{"paris-berlin"}},
		`sender "nobody"`: {Sender: "nobody", Down: []string{"paris-berlin"}},
	} {
		if _, err := p.WhatIf(req, nil); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %s", err, want)
		}
	}
}

// What was sent weighs what a change moves.
func TestLoadMoves(t *testing.T) {
	p := newOperator(t)
	send := func(n int, to load.Purpose, entered bool) {
		for range n {
			p.stages.Traffic.Sent(to, 1000, entered, time.Now())
		}
	}
	send(3, load.Purpose{Connector: "paris-berlin", Group: "oslo"}, true)
	send(2, load.Purpose{Connector: "paris-berlin", Group: "oslo"}, false) // passed through: it entered elsewhere
	send(4, load.Purpose{Connector: "internet", Space: "SMTP:*"}, true)

	now := p.Traffic()
	if len(now.GetFlows()) != 2 || now.GetGroup() != "paris" {
		t.Fatalf("traffic %v", now)
	}
	for _, f := range now.GetFlows() {
		switch f.GetConnector() {
		case "paris-berlin":
			if f.GetTargetGroup() != "oslo" || f.GetMessages() != 5 || f.GetBytes() != 5000 || f.GetEnteredMessages() != 3 {
				t.Errorf("%v", f)
			}
		case "internet":
			if f.GetAddressSpace() != "SMTP:*" || f.GetMessages() != 4 {
				t.Errorf("%v", f)
			}
		}
	}

	m, err := p.WhatIf(&topologyv1.WhatIfRequest{Down: []string{"paris-berlin"}}, []*topologyv1.TrafficResponse{now})
	if err != nil {
		t.Fatal(err)
	}
	if m.GetMessages() != 3 || m.GetBytes() != 3000 {
		t.Errorf("%d messages of %d octets would move, want 3 of 3000", m.GetMessages(), m.GetBytes())
	}
	var got []string
	for _, k := range m.GetLoads() {
		got = append(got, strings.Join(strings.Fields(k.String()), " "))
	}
	want := map[string]int64{"paris-berlin": -3, "berlin-oslo": -3, "paris-oslo": 3}
	if len(got) != len(want) {
		t.Errorf("loads %q", got)
	}
	for _, k := range m.GetLoads() {
		if k.GetMessagesDelta() != want[k.GetConnector()] || k.GetBytesDelta() != 1000*want[k.GetConnector()] {
			t.Errorf("%v, want %d", k, want[k.GetConnector()])
		}
	}
	// The totals are those of all ways, listed or not.
	if few, err := p.WhatIf(&topologyv1.WhatIfRequest{Down: []string{"paris-berlin"}, Limit: 1}, []*topologyv1.TrafficResponse{now}); err != nil ||
		len(few.GetWays()) != 1 || few.GetMessages() != 3 {
		t.Errorf("%v, %v", few, err)
	}
}

func TestACutListKeepsTheRoutesThatAreLost(t *testing.T) {
	dearer := routing.Move{Before: routing.Way{Cost: 1}, After: routing.Way{Cost: 2}}
	lost := routing.Move{Before: routing.Way{Cost: 1}, After: routing.Way{Cost: -1}}
	m := effects(routing.Effects{Ways: []routing.Move{dearer, dearer, lost}}, names{}, offeredBy(nil), 1)
	if len(m.GetWays()) != 1 || m.GetWays()[0].GetAfter().GetCost() != -1 {
		t.Error(m)
	}
}

func TestWhatIfDegraded(t *testing.T) {
	p := newOperator(t)
	changed := func(change func(*directoryv1.RoutingGroupConnector)) (objs []*directoryv1.Object) {
		for _, o := range p.catalog.Configured() {
			if o.GetMetadata().GetName() == "paris-berlin" {
				o = proto.CloneOf(o)
				o.GetMetadata().Revision = 0
				change(o.GetRoutingGroupConnector())
				objs = append(objs, o)
			}
		}
		return objs
	}
	holds := changed(func(c *directoryv1.RoutingGroupConnector) { c.OnLinkDown = directoryv1.OnLinkDown_ON_LINK_DOWN_HOLD })
	quiet := changed(func(c *directoryv1.RoutingGroupConnector) { c.Detection.SuppressStateChanges = true })
	for name, c := range map[string]struct {
		connector string
		down      []string
		objects   []*directoryv1.Object
		ways      int32
		keptBy    string
	}{
		"a sound way beside it":  {connector: "paris-berlin", ways: 2},
		"the only exit":          {connector: "internet"},
		"the other way is down":  {connector: "paris-berlin", down: []string{"paris-oslo"}},
		"it holds its mail":      {connector: "paris-berlin", objects: holds, keptBy: "onLinkDown"},
		"its state is not taken": {connector: "paris-berlin", objects: quiet, keptBy: "detection.suppressStateChanges"},
	} {
		m, err := p.WhatIf(&topologyv1.WhatIfRequest{Degraded: []string{c.connector, c.connector}, Down: c.down, Objects: c.objects}, nil)
		if err != nil || m.GetMovedWays() != c.ways || m.GetMovedSpaces() != 0 || len(m.GetCutOff()) > 0 {
			t.Errorf("%s: %v, %v; want %d ways to change", name, m, err, c.ways)
		}
		want := &topologyv1.SupposedDegradation{Connector: c.connector, KeptBy: c.keptBy}
		if len(m.GetDegraded()) != 1 || !proto.Equal(m.GetDegraded()[0], want) {
			t.Errorf("%s: the answer confirms %v, want %v", name, m.GetDegraded(), want)
		}
	}
	if _, err := p.WhatIf(&topologyv1.WhatIfRequest{Degraded: []string{"nowhere"}}, nil); err == nil || !strings.Contains(err.Error(), "nowhere") {
		t.Errorf("an unknown connector: %v", err)
	}
}
