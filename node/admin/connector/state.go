package connector

import (
	"cmp"
	"slices"

	"github.com/postroad/postroad/node/admin/doctor"
	"github.com/postroad/postroad/node/admin/verify"
	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
	linkstatev1 "github.com/postroad/postroad/proto/postroad/linkstate/v1"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
)

// Status is the word that every screen has for a connector.
type Status string

// The statuses. Link state alone never gives Failing.
const (
	Disabled Status = "disabled"
	Pending  Status = "pending"   // No server at one of its ends has joined yet.
	NoServer Status = "no server" // A routing group at one of its ends is empty.
	Unknown  Status = "unknown"   // Its servers are beyond a partition.
	Drained  Status = "drained"
	Down     Status = "down"
	Failing  Status = "failing" // Routing has it as up, but the next host does not take its mail.
	Degraded Status = "degraded"
	Up       Status = "up"
)

// Fate says what becomes of the outbound mail of a connector that has a fault. It is empty if the facts do not show that.
type Fate string

// The fates.
const (
	Rerouted       Fate = "rerouted"
	PartlyRerouted Fate = "partly rerouted" // The rest is deferred.
	Queued         Fate = "queued"
	Stopped        Fate = "stopped" // The connector is down, and has no mail.
)

// Facts are the answers of a node. Only Map is required.
type Facts struct {
	Map      *topologyv1.ShowResponse
	Findings []*doctorv1.Finding
	Queues
}

// Queues is what the queues of all nodes say about the connectors, by their names.
type Queues struct {
	// Failing has the last error of each connector whose next hop has failed and is tried again.
	Failing map[string]string
	// Queued has the connectors that have mail, and Deferred those whose last attempt for it has failed.
	Queued, Deferred map[string]bool
	// Unrouted says that some mail has no route. It belongs to no connector.
	Unrouted bool
}

// State is the judgement on one connector.
type State struct {
	*topologyv1.Connector
	// Link is the status by link state alone, which is all that routing knows. Status also counts the findings and the queues.
	Link, Status Status
	Cause        Cause
	// Finding tells of the cause, and Route of the way that the mail takes instead. Either may be nil.
	Finding, Route *doctorv1.Finding
	// LastError comes from link state or the queues. It is empty if the connector is down only because a node is.
	LastError string
	// Faulty says that a fault is known, even if a drain decides the status.
	Faulty bool
	// OnTrial says that the connector takes mail again after a failure which only a real message can rule out.
	OnTrial bool
	Fate    Fate
}

// IsOutbound reports whether the connector is an exit for some domains.
func (s State) IsOutbound() bool { return len(s.GetAddressSpaces()) > 0 && !s.GetDisabled() }

func decide(table []rule, e evidence) rule {
	for _, r := range table {
		if r.holds(e) {
			return r
		}
	}
	return rule{status: Up}
}

// States judges the connectors of a map, in its order.
func States(facts Facts) []State {
	findings := make(map[string]map[Cause][]*doctorv1.Finding)
	routes := make(map[string]*doctorv1.Finding)
	failedBackups := make(map[string]bool)
	for _, f := range facts.Findings {
		if doctor.Rerouted(f) != "" {
			routes[f.GetObject()] = cmp.Or(routes[f.GetObject()], f)
		} else if f.GetOutcome().GetKind() == doctor.Queued {
			for _, name := range f.GetOutcome().GetConnectors() {
				failedBackups[name] = true
			}
		}
		if name, cause := CauseOf(f); cause != "" {
			if findings[name] == nil {
				findings[name] = make(map[Cause][]*doctorv1.Finding)
			}
			findings[name][cause] = append(findings[name][cause], f)
		}
	}
	table, sites := rules(), indexSites(facts.Map)
	all := make([]State, 0, len(facts.Map.GetConnectors()))
	for _, k := range facts.Map.GetConnectors() {
		lastError, failing := facts.Failing[k.GetName()]
		link := evidence{Connector: k, ends: sites.endsOf(k), servers: sites.servers}
		e := link
		e.findings, e.defers = findings[k.GetName()], failing || failedBackups[k.GetName()]
		r := decide(table, e)
		s := State{Connector: k, Link: decide(table, link).status, Status: r.status, Cause: r.cause, Finding: e.worst(r.cause), Route: routes[objectOf(k)]}
		s.Faulty = r.cause != "" || slices.ContainsFunc(table, func(r rule) bool { return r.cause != "" && r.status != Down && r.holds(e) })
		s.OnTrial = s.Link == Up && slices.ContainsFunc(k.GetBridgeheads(), isOnTrial)
		s.LastError, s.Fate = s.lastError(e, lastError), s.fate(facts.Queues)
		all = append(all, s)
	}
	return all
}

func isOnTrial(b *topologyv1.Bridgehead) bool {
	return b.GetUp() && b.GetDegraded() == linkstatev1.Degradation_DEGRADATION_ON_TRIAL
}

func (s State) lastError(e evidence, ofQueue string) (text string) {
	if s.Link == Degraded {
		text = verify.DegradedReason(s.Connector)
	}
	text = cmp.Or(text, ofQueue)
	for _, b := range s.GetBridgeheads() {
		if !b.GetUp() && s.Faulty && s.IsOutbound() && e.servers[b.GetServer()].GetState() != "down" {
			text = cmp.Or(text, b.GetReason())
		}
	}
	return text
}

// fate weighs the queues against the findings, because they were read at different moments.
func (s State) fate(q Queues) Fate {
	route := s.Route.GetOutcome()
	stuck := q.Deferred[s.GetName()] || route.GetSomeDeferred()
	switch {
	case !s.Faulty || !s.IsOutbound():
	case route != nil && !stuck && !q.Unrouted:
		return Rerouted
	case route.GetKind() == doctor.Sent:
		return PartlyRerouted
	case s.Cause == Bounces: // Its queue has mail only until the next attempt.
	case stuck, q.Queued[s.GetName()]:
		return Queued
	case !s.GetUp():
		return Stopped
	}
	return ""
}
