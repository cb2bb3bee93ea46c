package route

import (
	"slices"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/store/directory"
)

// gate says when a connector (a configured route for mail) may be used. A nil timetable means always.
type gate struct {
	timetable *mail.Timetable
	// Messages of more than oversizeThreshold octets follow oversizeTimetable instead. A threshold of 0 turns that off.
	oversizeTimetable *mail.Timetable
	oversizeThreshold int64
	// remoteTriggered says that mail waits until the other side asks for it, as with ETRN.
	remoteTriggered bool
}

// newGate converts a connector's schedule into the form that hops carry.
func newGate(opening directory.Opening) gate {
	return gate{
		timetable:         timetableOf(opening.Week),
		oversizeTimetable: timetableOf(opening.Oversize),
		oversizeThreshold: opening.Threshold,
		remoteTriggered:   opening.Remote,
	}
}

// timetableOf converts a configured weekly schedule. It returns nil for nil.
func timetableOf(week *directory.Week) *mail.Timetable {
	if week == nil {
		return nil
	}
	return &mail.Timetable{Name: week.Name, Open: week.Open, Location: week.Location}
}

// connectorGUIDs lists the connectors of all kinds.
func connectorGUIDs(config *directory.Configuration) (all []directory.GUID) {
	for _, connector := range config.RoutingGroupConnectors() {
		all = append(all, connector.GUID)
	}
	for _, connector := range config.SMTPConnectors() {
		all = append(all, connector.GUID)
	}
	for _, connector := range config.ForeignConnectors() {
		all = append(all, connector.GUID)
	}
	return all
}

// gatesOf returns a gate for each connector that has a schedule or an oversize threshold, or is remote-triggered.
func gatesOf(config *directory.Configuration) map[mail.GUID]gate {
	gates := make(map[mail.GUID]gate)
	for _, connector := range connectorGUIDs(config) {
		if opening := config.Opening(connector); opening.Week != nil || opening.Threshold > 0 || opening.Remote {
			gates[mail.GUID(connector)] = newGate(opening)
		}
	}
	return gates
}

// Gated is [Route.Hop] with the conditions under which the hop may be used: the connector's schedule, and REQUIRETLS if
// the mail asks for it. It does not look at the clock, because the queue applies the timetable. Oversize mail gets a
// separate hop, so that it can wait while smaller mail flows.
func (r *Route) Gated(dest mail.Destination, class mail.Class, visited []mail.GUID) mail.Hop {
	hop := r.Hop(dest, class, visited)
	switch hop.Kind {
	case mail.HopNode, mail.HopSmartHost, mail.HopMX:
		hop.Options.RequireTLS = class.RequireTLS
	}
	if hop.Connector.IsZero() {
		return hop
	}
	gate, ok := r.current.Load().gates[hop.Connector]
	if !ok {
		return hop
	}
	hop.Options.Timetable = gate.timetable
	hop.Options.Remote = gate.remoteTriggered
	if gate.oversizeThreshold > 0 && class.Size > gate.oversizeThreshold {
		hop.Options.Timetable = gate.oversizeTimetable
		hop.Options.Oversize = true
	}
	return hop
}

// Waiting returns the connectors whose mail waits on purpose, sorted by GUID. These are the remote-triggered connectors,
// and the connectors for whose ordinary timetable isOpen returns false. isOpen must accept nil, which means always open.
func (r *Route) Waiting(isOpen func(*mail.Timetable) bool) []mail.GUID {
	var closed []mail.GUID
	for connector, gate := range r.current.Load().gates {
		if gate.remoteTriggered || !isOpen(gate.timetable) {
			closed = append(closed, connector)
		}
	}
	slices.SortFunc(closed, func(a, b mail.GUID) int { return slices.Compare(a[:], b[:]) })
	return closed
}

// SizeLimits returns the sizes in octets at which the treatment of a message can change: the size limits and the oversize
// thresholds of all connectors. They are sorted and have no duplicates. The caller must not modify the result.
func (r *Route) SizeLimits() []int64 { return r.current.Load().sizeLimits }

// mergeSizeLimits returns the connectors' size limits together with the gates' thresholds, sorted and without duplicates.
func mergeSizeLimits(limits []int64, gates map[mail.GUID]gate) []int64 {
	merged := slices.Clone(limits)
	for _, gate := range gates {
		if gate.oversizeThreshold > 0 {
			merged = append(merged, gate.oversizeThreshold)
		}
	}
	slices.Sort(merged)
	return slices.Compact(merged)
}
