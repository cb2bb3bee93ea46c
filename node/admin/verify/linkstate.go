package verify

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/postroad/postroad/internal/syntax"
	linkstatev1 "github.com/postroad/postroad/proto/postroad/linkstate/v1"
)

// Unanswered returns the nodes that gave no digest, each with the reason.
func Unanswered(m *linkstatev1.ListResponse) map[string]string {
	all := make(map[string]string)
	for _, n := range m.GetNodes() {
		if n.GetError() != "" {
			all[n.GetNode()] = n.GetError()
		}
	}
	return all
}

// Unheard returns the configured servers of which link state has no record.
func Unheard(m *linkstatev1.ListResponse) []string {
	known := make(map[string]bool)
	for _, e := range m.GetEntries() {
		known[e.GetServer()] = true
	}
	var names []string
	for _, n := range m.GetNodes() {
		if !known[n.GetNode()] {
			names = append(names, n.GetNode())
		}
	}
	return names
}

// SameTable returns an error if the link state tables of two nodes differ.
func SameTable(m *linkstatev1.DiffResponse) error {
	switch n := len(m.GetDifferences()); {
	case n > 0:
		return fmt.Errorf("%s and %s differ in %s", m.GetNodeA(), m.GetNodeB(), syntax.Count(n, "statement"))
	case m.GetDigestA() != m.GetDigestB():
		return fmt.Errorf("%s and %s differ in what only a newer version can read", m.GetNodeA(), m.GetNodeB())
	}
	return nil
}

// AllPassed returns an error if a check did not pass.
func AllPassed(m *linkstatev1.ValidateResponse) error {
	failed := 0
	for _, k := range m.GetChecks() {
		if k.GetResult() != linkstatev1.CheckResult_CHECK_RESULT_PASS {
			failed++
		}
	}
	if failed > 0 {
		return fmt.Errorf("%d of %d checks failed, as %s sees it", failed, len(m.GetChecks()), m.GetNode())
	}
	return nil
}

// Diff lists where the tables of two nodes differ, by server and connector. What
// depends on the reader, such as the age of a record, is not compared.
func Diff(a, b *linkstatev1.ListResponse) []*linkstatev1.Difference {
	ofA, ofB := statements(a), statements(b)
	var out []*linkstatev1.Difference
	for _, k := range keys(ofA, ofB) {
		if ofA[k] != ofB[k] {
			out = append(out, &linkstatev1.Difference{
				Server: k.server, Connector: k.connector, Field: fieldNames[k.field], ValueA: ofA[k], ValueB: ofB[k],
			})
		}
	}
	return out
}

// field orders the statements on one server or connector.
type field int

const (
	status field = iota
	incarnation
	sequence
	accuser
	drain
	refusal
	version
	since
	state
	reason
	suppressedUntil
	degradation
)

var fieldNames = [...]string{
	status: "status", incarnation: "incarnation", sequence: "sequence", accuser: "accuser", drain: "drain", version: "version",
	refusal: "refusal", since: "since", state: "state", reason: "reason", suppressedUntil: "suppressed until", degradation: "degradation",
}

type statement struct {
	server, connector string
	field             field
}

func (s statement) compare(o statement) int {
	return cmp.Or(cmp.Compare(s.server, o.server), cmp.Compare(s.connector, o.connector), cmp.Compare(s.field, o.field))
}

func keys(a, b map[statement]string) []statement {
	all := slices.AppendSeq(slices.Collect(maps.Keys(a)), maps.Keys(b))
	slices.SortFunc(all, statement.compare)
	return slices.Compact(all)
}

// statements takes a table apart; what has no value is no statement.
func statements(l *linkstatev1.ListResponse) map[statement]string {
	out := make(map[statement]string)
	for _, e := range l.GetEntries() {
		put := func(connector string, f field, value string) {
			if value != "" {
				out[statement{e.GetServer(), connector, f}] = value
			}
		}
		r := e.GetRecord()
		put("", status, word(r.GetStatus().String(), "STATUS_"))
		put("", incarnation, strconv.FormatUint(r.GetIncarnation(), 10))
		put("", sequence, strconv.FormatUint(r.GetSequence(), 10))
		put("", accuser, Accuser(l, r))
		if d := r.GetDrain(); d == linkstatev1.Drain_DRAIN_UNSPECIFIED {
			put("", drain, "none")
		} else {
			put("", drain, word(d.String(), "DRAIN_"))
		}
		put("", refusal, r.GetRefusal())
		put("", version, r.GetVersion())
		put("", since, moment(r.GetSinceUnixMs()))
		for _, c := range e.GetConnectors() {
			put(c.GetConnector(), state, map[bool]string{true: "up", false: "down"}[c.GetUp()])
			put(c.GetConnector(), since, moment(c.GetSinceUnixMs()))
			put(c.GetConnector(), reason, c.GetReason())
			put(c.GetConnector(), suppressedUntil, moment(c.GetSuppressedUntilUnixMs()))
			put(c.GetConnector(), degradation, DegradationWord(c.GetDegraded()))
		}
	}
	return out
}

// Accuser is the name of the server that asserted a record's suspect or down;
// empty if nobody did or it has left the table.
func Accuser(l *linkstatev1.ListResponse, r *linkstatev1.Record) string {
	for _, e := range l.GetEntries() {
		if len(r.GetAccuser()) > 0 && string(e.GetRecord().GetServer()) == string(r.GetAccuser()) {
			return e.GetServer()
		}
	}
	return ""
}

func word(enum, prefix string) string { return strings.ToLower(strings.TrimPrefix(enum, prefix)) }

func moment(ms int64) string {
	if ms == 0 {
		return ""
	}
	return time.UnixMilli(ms).UTC().Format("2006-01-02T15:04:05.000Z")
}
