package main

import (
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
)

func TestWhatIfRequest(t *testing.T) {
	got, err := whatIfRequest([]string{"a"}, []string{"b=7", "c=100"}, []string{"s-1", "s-2=soft", "k=hard"})
	want := &topologyv1.WhatIfRequest{
		Down:   []string{"a"},
		Costs:  []*topologyv1.NewCost{{Connector: "b", Cost: 7}, {Connector: "c", Cost: 100}},
		Drains: []*topologyv1.NewDrain{{Name: "s-1"}, {Name: "s-2", Mode: "soft"}, {Name: "k", Mode: "hard"}},
	}
	if err != nil || !proto.Equal(got, want) {
		t.Errorf("%v, %v; want %v", got, err, want)
	}
	for _, cost := range []string{"b", "b=", "=7", "b=0", "b=101", "b=x", "b=-1", "b=99999999999"} {
		if _, err := whatIfRequest(nil, []string{cost}, nil); err == nil {
			t.Errorf("--cost %s is taken", cost)
		}
	}
	for _, drain := range []string{"", "=soft", "s=", "s=gently"} {
		if _, err := whatIfRequest(nil, nil, []string{drain}); err == nil {
			t.Errorf("--drain %s is taken", drain)
		}
	}
}

func TestEffects(t *testing.T) {
	m := &topologyv1.WhatIfResponse{
		Takeovers: []*topologyv1.Takeover{
			{Connector: "paris-berlin", Before: []string{"paris-1", "paris-2"}, After: []string{"paris-1"}},
			{Connector: "berlin-paris", Remote: true, Before: []string{"paris-1", "paris-2"}, After: []string{"paris-1"}},
		},
		CutOff: []*topologyv1.CutOff{{Group: "oslo", Inbound: true}, {Group: "rome", Inbound: true, Outbound: true}, {Group: "bern", Outbound: true}},
		Ways: []*topologyv1.WayChange{
			{From: "paris", To: "oslo", Before: &topologyv1.Way{Cost: 20, Path: []string{"paris", "berlin", "oslo"}}, After: &topologyv1.Way{Cost: -1}},
			{
				From: "paris", To: "berlin", Before: &topologyv1.Way{Cost: 10, Path: []string{"paris", "berlin"}},
				After: &topologyv1.Way{Cost: 10, Path: []string{"paris", "berlin"}, HeldBy: "paris-berlin"}, Messages: 1, Bytes: 1000,
			},
		},
		Spaces: []*topologyv1.SpaceChange{{
			From: "oslo", AddressSpace: "SMTP:*",
			Before: &topologyv1.Exit{Result: "node", Connector: "internet", Cost: 21, Path: []string{"oslo", "paris"}},
			After:  &topologyv1.Exit{Result: "unreachable", Cost: -1, Reason: "connector internet: down"},
		}},
		Sending: []*topologyv1.SendingChange{
			{Servers: []string{"paris-1"}, Settings: []*topologyv1.SettingChange{{Setting: "virtualServer", Before: "a", After: "b"}, {Setting: "retry.expiration", Before: "48h", After: "6h"}}},
			{Servers: []string{"paris-1", "paris-2"}, Connector: "internet", Settings: []*topologyv1.SettingChange{{Setting: "tls", Before: "opportunistic", After: "required"}}},
		},
		MovedWays: 5, MovedSpaces: 1, Messages: 41, Bytes: 5 << 20,
		Loads: []*topologyv1.LoadChange{
			{Connector: "paris-berlin", Messages: 100, Bytes: 2 << 20, MessagesDelta: -40, BytesDelta: -(5 << 20)},
			{Connector: "paris-oslo", MessagesDelta: 40, BytesDelta: 5 << 20},
		},
	}
	const want = `Mail over paris-berlin would be sent by paris-1 (now by paris-1, paris-2).
Mail over berlin-paris would be received by paris-1 (now by paris-1, paris-2).
SENDER            OVER CONNECTOR        SETTING           NOW            THEN
paris-1           any, or none          virtualServer     a              b
paris-1           any, or none          retry.expiration  48h            6h
paris-1, paris-2  internet              tls               opportunistic  required

CUT OFF: group oslo could no longer be reached
CUT OFF: group rome could neither be reached nor send
CUT OFF: group bern could no longer send to any other
FROM   TO      NOW                              THEN                                         LAST 24 H
paris  oslo    20: paris → berlin → oslo        no route                                     no mail
paris  berlin  10: paris → berlin               10: paris → berlin (waits for paris-berlin)  1 message, 1000 B
oslo   SMTP:*  21: oslo → paris over internet   unreachable (connector internet: down)       no mail
and 3 more; --limit shows them

Load moved, by the last 24 hours: 41 messages, 5.0 MiB.
CONNECTOR     LAST 24 H              MESSAGES  SIZE
paris-berlin  100 messages, 2.0 MiB  -40       -5.0 MiB
paris-oslo    no mail                +40       +5.0 MiB
`
	var b strings.Builder
	if err := (&printer{format: "table"}).printEffects(&b, m); err != nil || strings.Join(strings.Fields(b.String()), " ") != strings.Join(strings.Fields(want), " ") {
		t.Errorf("%v\n%s", err, b.String())
	}
	b.Reset()
	if err := (&printer{format: "table"}).printEffects(&b, &topologyv1.WhatIfResponse{}); err != nil || b.String() != "No mail would take another route.\n" {
		t.Errorf("nothing changes: %v %q", err, b.String())
	}
}

func TestAHarmlessEditDoesNotReadLikeADryRun(t *testing.T) {
	harmless := &topologyv1.WhatIfResponse{}
	for how, want := range map[editing]bool{{}: false, {dryRun: true}: true, {mayCut: true}: true} {
		if got := how.shows(harmless); got != want {
			t.Errorf("%+v: the effects are shown: %t, want %t", how, got, want)
		}
	}
}
