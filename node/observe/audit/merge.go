package audit

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/postroad/postroad/internal/syntax"
	auditv1 "github.com/postroad/postroad/proto/postroad/audit/v1"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// Answer is the records that one node has returned.
type Answer struct {
	*auditv1.ListRecordsResponse
	Node string // as the asker knows it
	// Exposed marks a node in the perimeter. It speaks only for itself, and its records never stand in for others.
	Exposed bool
}

// Merge joins the answers of nodes, whose records it changes. A relayed call becomes a part of the record of the node
// that relayed it. The entries of etcd's log that no record accounts for become records too.
func Merge(req *auditv1.ListRecordsRequest, answers []Answer, entries []*directoryv1.LogEntry) *auditv1.ListRecordsResponse {
	resp := &auditv1.ListRecordsResponse{Incomplete: map[string]string{}, BeginUnixMs: map[string]int64{}}
	trusted := witnesses{calls: map[call][]*auditv1.Record{}, revisions: map[int64][]*auditv1.Record{}}
	for _, a := range answers {
		records := a.checked(req)
		resp.Records = append(resp.Records, records...)
		if why := a.gaps(records); why != "" {
			resp.Incomplete[a.Node] = why
		}
		if begin, late := a.GetBeginUnixMs()[a.Node]; late {
			resp.BeginUnixMs[a.Node] = begin
		}
		if !a.Exposed {
			trusted.add(slices.DeleteFunc(records, func(r *auditv1.Record) bool { return r.GetKeptBy() != "" && !wasInternal(req, r.GetNode()) }))
		}
		if a.GetLimited() {
			resp.Limited = true
			resp.NextBeforeUnixMs = max(resp.GetNextBeforeUnixMs(), a.GetNextBeforeUnixMs())
		}
	}
	resp.Records = slices.DeleteFunc(resp.Records, trusted.absorb)
	for _, e := range entries {
		if r := recordOf(e); matches(req, r) && !slices.ContainsFunc(trusted.revisions[r.GetRevision()], func(o *auditv1.Record) bool { return near(o, r, sameRevision) }) {
			resp.Records = append(resp.Records, r)
		}
	}
	shorten(req, resp)
	return resp
}

// wasInternal reports whether all removed hosts of a name were outside the perimeter.
func wasInternal(req *auditv1.ListRecordsRequest, name string) (internal bool) {
	for _, h := range req.GetInherited() {
		if h.GetName() == name && h.GetPerimeter() {
			return false
		}
		internal = internal || h.GetName() == name
	}
	return internal
}

// checked returns the records that were asked for, bounded and under the name of their node.
func (a Answer) checked(req *auditv1.ListRecordsRequest) (records []*auditv1.Record) {
	for _, r := range a.GetRecords()[:min(len(a.GetRecords()), limitOf(req))] {
		Clean(r)
		r.RelayedTo = nil
		if r.GetKeptBy() == "" || a.Exposed {
			r.Node, r.KeptBy = a.Node, ""
		} else {
			r.KeptBy = a.Node
		}
		if matches(req, r) {
			records = append(records, r)
		}
	}
	return records
}

// gaps says what the node's records lack, or nothing.
func (a Answer) gaps(records []*auditv1.Record) string {
	var causes []string
	if why := a.GetIncomplete()[a.Node]; why != "" {
		causes = append(causes, Text(why))
	}
	lost := 0
	for _, r := range records {
		if r.GetGap() != "" {
			lost += int(r.GetCount())
		}
	}
	if lost != 0 {
		causes = append(causes, fmt.Sprintf("the details of %s were not recorded; see the event admin_change in the node's log", syntax.Count(lost, "call")))
	}
	return strings.Join(causes, "; ")
}

// call is what the node that relays a call and the node that gets it both record.
type call struct{ node, method, command, target, filter, reason string }

func callOf(node string, r *auditv1.Record) call {
	return call{node, r.GetMethod(), r.GetCommand(), r.GetTarget(), r.GetFilter(), r.GetReason()}
}

// witnesses are the records that may stand in for others.
type witnesses struct {
	calls     map[call][]*auditv1.Record
	revisions map[int64][]*auditv1.Record
}

// Two records of one call are at most sameCall apart. With clocks that differ by more, both are listed.
// A revision is used again only after etcd was replaced.
const (
	sameCall     = 5 * time.Minute
	sameRevision = 24 * time.Hour
)

func near(a, b *auditv1.Record, slack time.Duration) bool {
	return a.GetFirstUnixMs() <= b.GetLastUnixMs()+slack.Milliseconds() && b.GetFirstUnixMs() <= a.GetLastUnixMs()+slack.Milliseconds()
}

func (w witnesses) add(records []*auditv1.Record) {
	for _, r := range records {
		if r.GetRevision() != 0 {
			w.revisions[r.GetRevision()] = append(w.revisions[r.GetRevision()], r)
		}
		if r.GetVia()+r.GetGap() == "" {
			w.calls[callOf(r.GetNode(), r)] = append(w.calls[callOf(r.GetNode(), r)], r)
		}
	}
}

// absorb reports whether the node that relayed a call has records that tell all about it, and notes the call in them.
// A record that has changed objects stays, because only the node that writes them knows them.
func (w witnesses) absorb(relayed *auditv1.Record) bool {
	if relayed.GetVia() == "" || relayed.GetObjectCount() > 0 {
		return false
	}
	var origins []*auditv1.Record
	var count int64
	for _, o := range w.calls[callOf(relayed.GetVia(), relayed)] {
		if near(o, relayed, sameCall) && agree(o, relayed) {
			origins = append(origins, o)
			count += o.GetCount()
		}
	}
	if count < relayed.GetCount() {
		return false
	}
	for _, o := range origins {
		if o.GetScope() != "" || len(origins) == 1 {
			o.RelayedTo = slices.Compact(slices.Sorted(slices.Values(append(o.RelayedTo, relayed.GetNode()))))
		}
	}
	return true
}

// agree reports whether two records of the same request tell of the same person, node and outcome.
func agree(origin, relayed *auditv1.Record) bool {
	if !names(origin.GetWho(), relayed.GetWho()) && !names(relayed.GetWho(), origin.GetWho()) {
		return false
	}
	if !slices.Contains([]string{"", AllNodes, relayed.GetNode()}, origin.GetScope()) || slices.Contains(origin.GetSilentNodes(), relayed.GetNode()) {
		return false
	}
	return origin.GetOutcome() == relayed.GetOutcome() ||
		origin.GetOutcome() == auditv1.Outcome_OUTCOME_PARTIAL && relayed.GetOutcome() == auditv1.Outcome_OUTCOME_DONE
}

// AllNodes is the scope of a request for every node.
const AllNodes = "all nodes"

func recordOf(e *directoryv1.LogEntry) *auditv1.Record {
	at, _ := time.Parse(time.RFC3339, e.GetTime())
	r := &auditv1.Record{
		FirstUnixMs: max(at.UnixMilli(), 0), LastUnixMs: max(at.UnixMilli(), 0), Who: e.GetWho(), Origin: auditv1.Origin_ORIGIN_ETCD,
		Command: e.GetCommand(), Objects: e.GetObjects(), ObjectCount: int64(e.GetCreated() + e.GetChanged() + e.GetDeleted()),
		Revision: e.GetRevision(), Reason: e.GetReason(), Outcome: auditv1.Outcome_OUTCOME_DONE,
	}
	Clean(r)
	return r
}
