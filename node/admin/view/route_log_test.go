package view

import (
	"fmt"
	"strings"
	"testing"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
)

func TestTheRoutingHistoryNamesChangesAndAuthors(t *testing.T) {
	type tables = []*topologyv1.TableChange
	table := func(is, was int64, objects ...string) *topologyv1.TableChange {
		return &topologyv1.TableChange{DirectoryRevision: is, Objects: objects, Triggers: []string{fmt.Sprintf("directory revision %d, was %d", is, was)}}
	}
	log := []*directoryv1.LogEntry{
		{Revision: 36, Who: "sync", Command: "apply", Changed: 500, Objects: []string{"Recipient/a", "Recipient/b", "Recipient/c"}},
		{Revision: 35, Who: "eve", Command: "delete", Deleted: 1, Objects: []string{"Server/x"}, Reason: "one\ntwo"},
		{Revision: 34, Who: "bob", Command: "apply", Created: 3, Objects: []string{"Device/a", "Device/b", "Device/c"}},
		{Revision: 33, Who: "sync", Command: "source sync ad", Changed: 1, Objects: []string{"Recipient/ann"}},
		{Revision: 31, Who: "alice", Command: "drain", Changed: 1, Objects: []string{"RoutingGroup/paris"}, Reason: "new switches"},
		{Revision: 30, Changed: 1, Objects: []string{"Organization/o"}},
	}
	const drain, devices = "RoutingGroup/paris changed by alice (drain): new switches", "Device/a, Device/b and 1 more created by bob (apply)"
	var many []*directoryv1.LogEntry
	for revision := int64(38); revision > 30; revision-- {
		many = append(many, &directoryv1.LogEntry{Revision: revision, Who: "al", Changed: 1, Objects: []string{"Server/x"}})
	}
	for name, c := range map[string]struct {
		tables tables
		log    []*directoryv1.LogEntry
		want   string // of the last table
	}{
		"one change":                   {tables{table(31, 30)}, log, drain},
		"several, and a recipient":     {tables{table(34, 30)}, log, devices + "|" + drain},
		"a reason with two lines":      {tables{table(35, 34)}, log, "Server/x deleted by eve (delete): one two"},
		"a change with many objects":   {tables{table(36, 35)}, log, "Recipient/a, Recipient/b and 498 more changed by sync (apply)"},
		"an entry without an author":   {tables{table(30, 29)}, log, "Organization/o changed, author unknown"},
		"etcd is down":                 {tables{table(31, 30, "RoutingGroup/paris")}, nil, "RoutingGroup/paris changed, author unknown"},
		"a node names no objects":      {tables{table(31, 30)}, nil, "configuration changed, author unknown"},
		"the log has dropped it":       {tables{table(20, 19, "Server/x")}, log, "Server/x changed, author unknown"},
		"the log has dropped one":      {tables{table(34, 30)}, log[:4], devices + "|configuration changed, author unknown"},
		"etcd was rebuilt":             {tables{table(4, 90), table(90, 31), table(31, 30, "Server/x")}, log, "Server/x changed, author unknown"},
		"the node was away for a week": {tables{table(38, 30)}, many, strings.Repeat("Server/x changed by al|", 5) + "and 3 earlier changes"},
		"link state":                   {tables{{DirectoryRevision: 31, Triggers: []string{"server a: up"}}}, log, "server a: up"},
	} {
		var got []string
		for _, cause := range RouteCauses(c.tables, c.log)[len(c.tables)-1] {
			got = append(got, cause.Text)
		}
		if got := strings.Join(got, "|"); got != c.want {
			t.Errorf("%s:\n got %s\nwant %s", name, got, c.want)
		}
	}
}

func TestACandidateHasAPatternAndOneCost(t *testing.T) {
	got := candidate(&topologyv1.Candidate{AddressSpace: "SMTP:*;1", Cost: 11, Reason: "less specific than SMTP:*.org;10"})
	if want := "for *; cost 11; less specific than *.org"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
