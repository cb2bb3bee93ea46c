package audit

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	auditv1 "github.com/postroad/postroad/proto/postroad/audit/v1"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	handoverv1 "github.com/postroad/postroad/proto/postroad/handover/v1"
)

func answerOf(node string, records ...*auditv1.Record) Answer {
	for _, r := range records {
		r.FirstUnixMs += noon.UnixMilli()
		r.LastUnixMs += noon.UnixMilli()
	}
	return Answer{ListRecordsResponse: &auditv1.ListRecordsResponse{Records: records}, Node: node, Exposed: strings.HasPrefix(node, "dmz")}
}

func TestRelayedCallIsOneChange(t *testing.T) {
	const one, two = "[paris[oslo]]", "[oslo[] paris[]]"
	type record = auditv1.Record
	for name, c := range map[string]struct {
		change func(origin, relayed *record)
		want   string
	}{
		"the same call":          {func(_, _ *record) {}, one},
		"signed at a socket":     {func(_, r *record) { r.Who = "ada for olav@desk (uid 0)" }, one},
		"a third node silent":    {func(o, _ *record) { o.Outcome, o.SilentNodes = auditv1.Outcome_OUTCOME_PARTIAL, []string{"rome"} }, one},
		"its answer was lost":    {func(o, _ *record) { o.Outcome, o.SilentNodes = auditv1.Outcome_OUTCOME_PARTIAL, []string{"oslo"} }, two},
		"the relay timed out":    {func(o, _ *record) { o.Outcome = auditv1.Outcome_OUTCOME_UNSPECIFIED }, two},
		"it failed there":        {func(_, r *record) { r.Outcome = auditv1.Outcome_OUTCOME_FAILED }, two},
		"another filter":         {func(_, r *record) { r.Filter = "size>0" }, two},
		"another user":           {func(_, r *record) { r.Who = "bob" }, two},
		"meant for a third":      {func(o, _ *record) { o.Scope = "rome" }, two},
		"more often there":       {func(_, r *record) { r.Count = 2 }, two},
		"it has changed objects": {func(_, r *record) { r.ObjectCount = 1 }, two},
		"an hour later":          {func(_, r *record) { r.FirstUnixMs, r.LastUnixMs = 3600_000, 3600_000 }, two},
	} {
		origin, relayed := purge("ada", "admin", "delete"), purge("ada", "", "delete")
		origin.Scope, relayed.Via = AllNodes, "paris"
		c.change(origin, relayed)
		var got []string
		for _, r := range Merge(&auditv1.ListRecordsRequest{}, []Answer{answerOf("oslo", relayed), answerOf("paris", origin)}, nil).GetRecords() {
			got = append(got, fmt.Sprint(r.GetNode(), r.GetRelayedTo()))
		}
		if fmt.Sprint(got) != c.want {
			t.Errorf("%s: got %v, want %s", name, got, c.want)
		}
	}
}

func TestPerimeterSpeaksOnlyForItself(t *testing.T) {
	relayed, claimed := purge("ada", "", "delete"), purge("ada", "admin", "delete")
	relayed.Via = "dmz"
	claimed.Node, claimed.KeptBy, claimed.Revision, claimed.RelayedTo = "paris", "oslo", 7, []string{"rome"}
	dmz := answerOf("dmz", claimed)
	dmz.Incomplete = map[string]string{"paris": "it lies"}
	m := Merge(&auditv1.ListRecordsRequest{}, []Answer{dmz, answerOf("paris", relayed)}, []*directoryv1.LogEntry{{Revision: 7, Time: noon.Format(time.RFC3339)}})
	if len(m.GetRecords()) != 3 || len(m.GetIncomplete()) > 0 {
		t.Fatalf("%v", m)
	}
	if r := m.GetRecords()[0]; r.GetNode() != "dmz" || r.GetKeptBy() != "" || len(r.GetRelayedTo()) > 0 {
		t.Errorf("%v", r)
	}
}

func TestARemovedHostIsTrustedAsBefore(t *testing.T) {
	for perimeter, want := range map[bool]int{false: 1, true: 3} {
		relayed, inherited := purge("ada", "", "delete"), purge("ada", "admin", "delete")
		relayed.Via = "old"
		inherited.Node, inherited.KeptBy, inherited.Revision = "old", "oslo", 7
		req := &auditv1.ListRecordsRequest{Inherited: []*handoverv1.Inheritance{{Heir: "oslo", Name: "old", Perimeter: perimeter}}}
		m := Merge(req, []Answer{answerOf("oslo", inherited), answerOf("paris", relayed)}, []*directoryv1.LogEntry{{Revision: 7, Time: noon.Format(time.RFC3339)}})
		if len(m.GetRecords()) != want {
			t.Errorf("perimeter %v: %v", perimeter, m)
		}
	}
}

func TestLogOfEtcdAddsWhatNoNodeRecorded(t *testing.T) {
	recorded := purge("ada", "admin", "")
	recorded.Revision = 7
	at := noon.Add(-time.Second).Format(time.RFC3339)
	entries := []*directoryv1.LogEntry{{Revision: 7, Time: at, Who: "ada"}, {Revision: 6, Time: at, Who: "ada"}, {Revision: 5, Time: at, Who: "bob"}}
	var got []int64
	for _, r := range Merge(&auditv1.ListRecordsRequest{User: "ADA"}, []Answer{answerOf("paris", recorded)}, entries).GetRecords() {
		got = append(got, r.GetRevision())
	}
	if !slices.Equal(got, []int64{7, 6}) {
		t.Errorf("revisions %v", got)
	}
}

func TestNames(t *testing.T) {
	const who = "ada for olav@desk (uid 0)"
	for user, want := range map[string]bool{"Ada": true, "olav": true, "olav@desk": true, "uid 0": true, who: true, "ad": false, "for": false, "desk": false} {
		if names(who, user) != want {
			t.Errorf("%q: want %v", user, want)
		}
	}
}
