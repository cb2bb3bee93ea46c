package view

import (
	"fmt"
	"slices"

	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/node/admin/connector"
)

// Connectors judges each connector by the facts of the overview.
func (o Overview) Connectors() []connector.State {
	return connector.States(connector.Facts{Map: o.Links.shown, Findings: o.Findings, Queues: o.Waiting.Connectors})
}

// ConnectorLevel says how serious the state of a connector is.
func ConnectorLevel(s connector.State) string {
	switch s.Status {
	case connector.Up:
		return Good
	case connector.Down:
		return Bad
	case connector.Failing:
		if s.Finding != nil { // Deferred mail alone may pass at the next attempt.
			return Bad
		}
		return Warning
	case connector.Degraded, connector.Unknown:
		return Warning
	}
	return Idle
}

type connectorStates []connector.State

func (all connectorStates) with(statuses ...connector.Status) connectorStates {
	return all.where(func(s connector.State) bool { return slices.Contains(statuses, s.Status) })
}

func (all connectorStates) where(wanted func(connector.State) bool) connectorStates {
	return slices.DeleteFunc(slices.Clone(all), func(s connector.State) bool { return !wanted(s) })
}

// names has each connector once, although the map lists it for each routing group to which it leads.
func (all connectorStates) names() (names []string) {
	for _, s := range all {
		if !slices.Contains(names, s.GetName()) {
			names = append(names, s.GetName())
		}
	}
	return names
}

func connectorsNamed(names []string) string {
	switch len(names) {
	case 1:
		return "the connector " + names[0]
	case 2:
		return "the connectors " + names[0] + " and " + names[1]
	}
	return syntax.Count(len(names), "connector")
}

// figure counts the connectors that take mail, and those that have the worst status.
func (all connectorStates) figure() Figure {
	f := Figure{Name: "Connectors", Value: "0", Detail: "none configured", Link: "/map"}
	working := len(all.with(connector.Up, connector.Degraded))
	if total := len(all) - len(all.with(connector.Disabled, connector.Pending, connector.NoServer)); total > 0 {
		f.Value, f.Level, f.Detail = fmt.Sprintf("%d of %d", working, total), Good, "all up"
	}
	for _, status := range []connector.Status{connector.Down, connector.Failing, connector.Degraded, connector.Unknown, connector.Drained} {
		if worst := all.with(status); len(worst) > 0 {
			f.Level, f.Detail = ConnectorLevel(worst[0]), fmt.Sprint(len(worst), " ", status)
			if slices.ContainsFunc(worst, func(s connector.State) bool { return ConnectorLevel(s) == Bad }) {
				f.Level = Bad
			}
			break
		}
	}
	return f
}
