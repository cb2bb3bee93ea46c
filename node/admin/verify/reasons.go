package verify

import (
	"slices"
	"strings"

	linkstatev1 "github.com/postroad/postroad/proto/postroad/linkstate/v1"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
)

// Reasons puts whole reasons in the place of those that link state has shortened. Its keys are the short texts.
type Reasons map[string][]linkReason

// linkReason is the longest known reason of one link.
type linkReason struct{ connector, server, text string }

// ReasonsOf collects the reasons of a table.
func ReasonsOf(table *linkstatev1.ListResponse) Reasons {
	r := Reasons{}
	for _, e := range table.GetEntries() {
		for _, c := range e.GetConnectors() {
			if short := c.GetReason(); short != "" {
				r[short] = append(r[short], linkReason{c.GetConnector(), e.GetServer(), FullReason(c)})
			}
		}
	}
	return r
}

// FullReason returns the whole reason of a link if link state has cut off its end or its beginning, and else that of link state.
func FullReason(c *linkstatev1.ConnectorEntry) string {
	short, whole := c.GetReason(), c.GetWholeReason()
	if whole != "" && (strings.HasSuffix(short, "…") || strings.HasSuffix(whole, short)) {
		return whole
	}
	return short
}

// CompleteMap completes the reasons of connectors and their bridgeheads. Each connector's texts are searched only for the
// reasons of its own links, because thousands of links may be down.
func (r Reasons) CompleteMap(m *topologyv1.ShowResponse) {
	of := r.byConnector()
	for _, k := range m.GetConnectors() {
		own := of[k.GetName()]
		own.complete(&k.Reason, k.GetName())
		for _, b := range k.GetBridgeheads() {
			own.complete(&b.Reason, k.GetName(), b.GetServer())
		}
	}
}

func (r Reasons) byConnector() map[string]Reasons {
	of := map[string]Reasons{}
	for short, links := range r {
		for _, l := range links {
			if of[l.connector] == nil {
				of[l.connector] = Reasons{}
			}
			of[l.connector][short] = append(of[l.connector][short], l)
		}
	}
	return of
}

// CompleteRoutes completes the reasons that routing has quoted in its explanations.
func (r Reasons) CompleteRoutes(routes []*topologyv1.Route) {
	for _, route := range routes {
		r.complete(&route.WaitsFor, route.GetConnector())
		for i := range route.GetReasons() {
			r.complete(&route.Reasons[i], route.GetConnector())
		}
		for _, c := range route.GetCandidates() {
			r.complete(&c.Reason, c.GetConnector())
		}
		for _, b := range route.GetBridgeheads() {
			r.complete(&b.Reason, route.GetConnector(), b.GetServer())
		}
		r.CompleteRoutes(route.GetSpread())
	}
}

// CompleteText completes the reasons in a sentence about mail for a connector.
func (r Reasons) CompleteText(text *string, connector string) { r.complete(text, connector) }

// complete replaces each short reason in a text that is about the named objects. It never searches the replies that it has put in.
func (r Reasons) complete(text *string, names ...string) {
	done, rest := "", *text
	for short := r.firstIn(rest); short != ""; short = r.firstIn(rest) {
		before, after, _ := strings.Cut(rest, short)
		names = append(names, strings.FieldsFunc(before, func(c rune) bool { return strings.ContainsRune(" ,;:()", c) })...)
		links := lastNamed(r[short], names, func(l linkReason) string { return l.connector })
		links = lastNamed(links, names, func(l linkReason) string { return l.server })
		whole := links[0].text
		if strings.Contains(*text, whole) || slices.ContainsFunc(links, func(l linkReason) bool { return l.text != whole }) {
			whole = short // The text is complete already, or does not say which link it quotes.
		}
		done, rest = done+before+whole, after
	}
	if done != "" {
		*text = done + rest
	}
}

// firstIn returns the short reason that a text quotes first, or "".
func (r Reasons) firstIn(text string) (first string) {
	at := len(text)
	for short := range r {
		if i := strings.Index(text, short); i >= 0 && i < at || i == at && len(short) > len(first) {
			at, first = i, short
		}
	}
	return first
}

// lastNamed keeps the links that the last matching name selects, because different replies can have the same short form.
func lastNamed(links []linkReason, names []string, nameOf func(linkReason) string) []linkReason {
	for _, name := range slices.Backward(names) {
		if named := slices.DeleteFunc(slices.Clone(links), func(l linkReason) bool { return nameOf(l) != name }); len(named) > 0 {
			return named
		}
	}
	return links
}
