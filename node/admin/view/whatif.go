package view

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/node/admin/verify"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
)

// Effects describes what a supposed change would do to mail, in the order in which it is shown.
type Effects struct {
	Degraded    string // which mail would stay on the connectors that are supposed to be degraded
	Bridgeheads string // the connectors that other servers would serve
	Sending     Table  // the settings that change for mail that keeps its way
	Verdict     string // the routing groups and servers that would be cut off, or that no way changes
	Ways        Table
	More        string // how many ways the answer left out
	Total       string // how much mail took the ways that change
	Carried     string // the same as Total, in the console's words
	Loads       Table
	// AsConfigured has the changes that an outage or a drain hides for now. It is nil without any.
	AsConfigured *Effects
}

// WhatIf puts the effects of a supposed change into words.
func WhatIf(m *topologyv1.WhatIfResponse) Effects {
	now := effectsOf(m)
	later := effectsOf(m.GetAsConfigured())
	later.Ways.Rows = slices.DeleteFunc(later.Ways.Rows, func(row []string) bool {
		return slices.ContainsFunc(now.Ways.Rows, func(shown []string) bool { return slices.Equal(row, shown) })
	})
	if len(later.Ways.Rows) == 0 {
		return now
	}
	if !verify.Reroutes(m) {
		now.Verdict = "No mail would take another route at present.\n"
	}
	later.Verdict = "Some servers or connectors are down, degraded or drained. With all of them in service, these routes would change:\n" + later.Verdict
	now.AsConfigured = &later
	return now
}

func effectsOf(m *topologyv1.WhatIfResponse) Effects {
	e := Effects{
		Sending: NewTable("SENDER", "OVER CONNECTOR", "SETTING", "NOW", "THEN"),
		Ways:    NewTable("FROM", "TO", "NOW", "THEN", "LAST 24 H"),
		Loads:   NewTable("CONNECTOR", "LAST 24 H", "MESSAGES", "SIZE"),
	}
	servers := func(names []string) string { return cmp.Or(strings.Join(names, ", "), "no server") }
	for _, k := range m.GetDegraded() {
		e.Degraded += DegradedWords(k) + "\n"
	}
	for _, k := range m.GetTakeovers() {
		side := "sent"
		if k.GetRemote() {
			side = "received"
		}
		e.Bridgeheads += fmt.Sprintf("Mail over %s would be %s by %s (now by %s).\n", k.GetConnector(), side, servers(k.GetAfter()), servers(k.GetBefore()))
	}
	for _, k := range m.GetSending() {
		for _, s := range k.GetSettings() {
			e.Sending.Add(strings.Join(k.GetServers(), ", "), cmp.Or(k.GetConnector(), "any, or none"), s.GetSetting(), s.GetBefore(), s.GetAfter())
		}
	}
	if !verify.Reroutes(m) {
		e.Verdict = "No mail would take another route.\n"
		return e
	}
	for _, k := range m.GetCutOff() {
		e.Verdict += fmt.Sprintf("CUT OFF: group %s %s\n", k.GetGroup(), CutWords(k))
	}
	for _, server := range m.GetCutOffServers() {
		e.Verdict += fmt.Sprintf("CUT OFF: server %s %s\n", server, ServerCutWords)
	}
	for _, k := range m.GetWays() {
		e.Ways.Add(verify.SourceOf(k), k.GetTo(), wayWords(k.GetBefore()), wayWords(k.GetAfter()), Load(k.GetMessages(), k.GetBytes()))
	}
	for _, k := range m.GetSpaces() {
		load := Load(k.GetMessages(), k.GetBytes())
		if isUncounted(k) {
			load = "not counted"
		}
		e.Ways.Add(verify.SourceOf(k), verify.SpaceOf(k), exitWords(k.GetBefore()), exitWords(k.GetAfter()), load)
	}
	if more := int(m.GetMovedWays()+m.GetMovedSpaces()) - len(e.Ways.Rows); more > 0 {
		e.More = fmt.Sprintf("and %d more", more)
	}
	e.Total = fmt.Sprintf("Load moved, by the last 24 hours: %s.\n", MovedLoad(m))
	e.Carried = fmt.Sprintf("In the last 24 hours, the routes that change carried %s.", MovedLoad(m))
	for _, k := range m.GetLoads() {
		e.Loads.Add(k.GetConnector(), Load(k.GetMessages(), k.GetBytes()), fmt.Sprintf("%+d", k.GetMessagesDelta()), signedSize(k.GetBytesDelta()))
	}
	return e
}

// isUncounted reports whether the mail of a route is unknown. Nodes count neither by sender nor for an address space that is new.
func isUncounted(k *topologyv1.SpaceChange) bool { return k.GetSender() != "" || k.GetBytes() < 0 }

// MovedLoad says how much mail has taken the routes that change.
func MovedLoad(m *topologyv1.WhatIfResponse) string {
	switch {
	case !slices.ContainsFunc(m.GetSpaces(), isUncounted):
		return Load(m.GetMessages(), m.GetBytes())
	case m.GetMessages() > 0:
		return "at least " + Load(m.GetMessages(), m.GetBytes())
	}
	return "an unknown amount of mail"
}

// DegradedWords says which mail would stay on a degraded connector. The list of changed routes cannot show that.
func DegradedWords(k *topologyv1.SupposedDegradation) string {
	if k.GetKeptBy() != "" {
		return fmt.Sprintf("Connector %s would only be reported as degraded, because its setting %s keeps mail on it.", k.GetConnector(), k.GetKeptBy())
	}
	return fmt.Sprintf("Mail that has no healthy route would still use the degraded connector %s.", k.GetConnector())
}

// ServerCutWords says what a server that is cut off would lose, as the end of a sentence about it.
const ServerCutWords = "could no longer send to any other routing group"

// CutWords says what a routing group would lose, as the end of a sentence about it.
func CutWords(k *topologyv1.CutOff) string {
	switch {
	case k.GetInbound() && k.GetOutbound():
		return "could neither be reached nor send"
	case k.GetInbound():
		return "could no longer be reached"
	}
	return "could no longer send to any other"
}

func wayWords(w *topologyv1.Way) string {
	if w.GetCost() < 0 {
		return "no route"
	}
	return fmt.Sprintf("%d: %s%s", w.GetCost(), strings.Join(w.GetPath(), " → "), aside(clause("waits for ", w.GetHeldBy())))
}

func exitWords(e *topologyv1.Exit) string {
	if verify.OffTheMap(e) {
		return "no route"
	}
	if e.GetConnector() == "" {
		return e.GetResult() + aside(e.GetReason())
	}
	return fmt.Sprintf("%d: %s over %s%s", e.GetCost(), strings.Join(e.GetPath(), " → "), e.GetConnector(), aside(e.GetReason()))
}

func signedSize(octets int64) string {
	if octets < 0 {
		return "-" + syntax.RoundSize(-octets)
	}
	return "+" + syntax.RoundSize(octets)
}
