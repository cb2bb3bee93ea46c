package view

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/postroad/postroad/internal/phrase"
	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/node/admin/draw"
	"github.com/postroad/postroad/node/admin/verify"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
)

// Route says which way mail to an address takes, and why the other ways lost.
func Route(m *topologyv1.ExplainResponse) string { return explainedRoutes(m, false) }

// WideRoute is [Route] with the hash values that rank the bridgeheads.
func WideRoute(m *topologyv1.ExplainResponse) string { return explainedRoutes(m, true) }

func explainedRoutes(m *topologyv1.ExplainResponse, hashes bool) string {
	w := &strings.Builder{}
	var steps []string
	caveats := m.GetCaveats()
	for _, l := range m.GetCategory() {
		i := slices.IndexFunc(caveats, func(c *topologyv1.RouteCaveat) bool { return c.GetLine() == l })
		switch {
		case i < 0:
			steps = append(steps, l)
		case caveats[i].GetEveryVirtualServer(): // this is the outcome for every SMTP client
			fmt.Fprintf(w, "%s; the route below is for sendmail and pickup\n\n", caveats[i].GetRefusal())
		default:
			steps = append(steps, "depends on the port that the client uses: "+caveats[i].GetRefusal()+"; the route above is for the other virtual servers")
		}
	}
	for _, r := range m.GetRoutes() {
		writeRoute(w, r, m.GetNode())
		if !sendsAlone(r, m.GetNode()) {
			writeBridgeheads(w, r.GetBridgeheads(), hashes)
		}
		fmt.Fprintln(w)
	}
	fmt.Fprintf(w, "Address lookup for %s, seen from %s (%s)\n", m.GetAddress(), m.GetNode(), tableWords(m))
	for _, l := range steps {
		fmt.Fprintf(w, "  %s\n", l)
	}
	return w.String()
}

func writeRoute(w *strings.Builder, r *topologyv1.Route, node string) {
	fmt.Fprintf(w, "%s: %s", r.GetRecipient(), NextHop(r))
	if len(r.GetPath()) > 1 {
		fmt.Fprintf(w, ", cost %d: %s", r.GetCost(), strings.Join(r.GetPath(), " → "))
	}
	if r.GetResult() == "unreachable" {
		fmt.Fprint(w, ", so mail is queued until there is a route")
	}
	fmt.Fprintln(w)
	for _, other := range r.GetSpread() {
		fmt.Fprintf(w, "  spread per message, %d%%: %s\n", other.GetPercent(), NextHop(other))
	}
	reasons := r.GetReasons()
	for i, l := range reasons {
		repeated := i+1 < len(reasons) && strings.HasSuffix(reasons[i+1], "; "+l) // a failover extends the table's reason
		inHeadline := len(r.GetPath()) > 1 && strings.Contains(l, strings.Join(r.GetPath(), " > "))
		if l != "" && !repeated && !inHeadline {
			fmt.Fprintf(w, "  %s\n", OneLine(l))
		}
	}
	if r.GetVirtualServer() != "" {
		fmt.Fprintf(w, "  %s sends it by virtual server %s\n", node, r.GetVirtualServer())
	}
	for _, k := range r.GetCandidates() {
		fmt.Fprintf(w, "  %s %-18s %s\n", chosen(k.GetChosen()), k.GetConnector(), OneLine(candidate(k)))
	}
}

func writeBridgeheads(w *strings.Builder, bridgeheads []*topologyv1.RankedBridgehead, hashes bool) {
	width := 0
	for _, b := range bridgeheads {
		width = max(width, len(b.GetServer()))
	}
	for _, b := range bridgeheads {
		reason := OneLine(b.GetReason())
		if hashes {
			reason = fmt.Sprintf("hash %016x%s", b.GetWeight(), clause("; ", reason))
		}
		fmt.Fprintf(w, "  %s bridgehead %-*s %-4s %s\n", chosen(b.GetChosen()), width, b.GetServer(), upDown(b.GetUp()), reason)
	}
}

// sendsAlone reports whether the node sends the mail out by itself, and had no other server to choose from.
func sendsAlone(r *topologyv1.Route, node string) bool {
	all := r.GetBridgeheads()
	return len(r.GetPath()) <= 1 && len(all) == 1 && all[0].GetServer() == node && all[0].GetUp()
}

// tableWords names the routing table that gave the answer.
func tableWords(m *topologyv1.ExplainResponse) string {
	table := fmt.Sprintf("routing table %d", m.GetTableVersion())
	switch {
	case m.GetFromUnixMs() == 0:
		return fmt.Sprintf("%s, configuration synced %s ago", table, syntax.RoundAge(m.GetCatalogAgeMs()))
	case m.GetUntilUnixMs() == 0:
		return fmt.Sprintf("%s, since %s", table, time.UnixMilli(m.GetFromUnixMs()).Format(time.DateTime))
	}
	return fmt.Sprintf("%s, from %s to %s", table, time.UnixMilli(m.GetFromUnixMs()).Format(time.DateTime),
		time.UnixMilli(m.GetUntilUnixMs()).Format(time.DateTime))
}

// NextHop describes the next hop of a route.
func NextHop(r *topologyv1.Route) string {
	var s string
	switch r.GetResult() {
	case "local":
		return "local delivery"
	case "failed":
		if strings.HasPrefix(r.GetStatus(), "4.") {
			return "temporarily refused"
		}
		return "failed"
	case "unreachable", "held", "discarded", "redirected":
		return r.GetResult()
	case "node":
		s = "to node " + r.GetNextHop()
	default:
		s = "by " + r.GetResult()
		if hop := r.GetNextHop(); phrase.RedirectedTo.Begins(hop) {
			s = hop
		} else if hop != "" && hop != r.GetConnector() {
			s = "by " + hop // which says itself what it is
		}
	}
	return s + clause(" over ", r.GetConnector())
}

func candidate(k *topologyv1.Candidate) string {
	var parts []string
	if k.GetAddressSpace() != "" {
		parts = append(parts, "for "+draw.Pattern(k.GetAddressSpace()))
	}
	if k.GetCost() >= 0 {
		parts = append(parts, fmt.Sprintf("cost %d", k.GetCost()))
	}
	if len(k.GetPath()) > 0 {
		parts = append(parts, strings.Join(k.GetPath(), " → "))
	}
	return strings.Join(append(parts, CandidateReason(k)), "; ")
}

// CandidateReason says why a connector has won or lost. Routing quotes an address space in its written form.
func CandidateReason(k *topologyv1.Candidate) string {
	if space, ok := strings.CutPrefix(k.GetReason(), string(phrase.LessSpecific)); ok {
		return string(phrase.LessSpecific) + draw.Pattern(space)
	}
	return k.GetReason()
}

func chosen(yes bool) string {
	if yes {
		return "✓"
	}
	return "✗"
}

func upDown(up bool) string {
	if up {
		return "UP"
	}
	return "DOWN"
}

// Resolved lists the mail hosts of a domain in the order in which a node tries them, and the
// DNS questions that found them.
func Resolved(m *topologyv1.ResolveResponse) string {
	w := &strings.Builder{}
	fmt.Fprintf(w, "%s, seen from %s%s\n", m.GetDomain(), m.GetNode(), clause("/", m.GetVirtualServer()))
	for _, h := range m.GetHosts() {
		preference := fmt.Sprintf("MX %d", h.GetPreference())
		if h.GetPreference() < 0 {
			preference = "no MX"
		}
		why := clause("  left out: ", h.GetLeftOut())
		fmt.Fprintf(w, "  %s %-8s %s  %s%s\n", chosen(verify.GetsMail(h)), preference, h.GetName(), Dash(strings.Join(h.GetAddresses(), " ")), why)
		for _, p := range h.GetProofs() {
			fmt.Fprintf(w, "      %s\n", proofWords(p))
		}
	}
	if m.GetWarning() != "" {
		fmt.Fprintf(w, "  ! %s\n", m.GetWarning())
	}
	for _, q := range m.GetQuestions() {
		fmt.Fprintf(w, "  ? %-5s %s: %s\n", q.GetType(), q.GetName(), answerWords(q))
	}
	return w.String()
}

// proofWords says which proof of identity an address of a host needs, and which it gave.
func proofWords(p *topologyv1.HostProof) string {
	s := fmt.Sprintf("%s  needs: %s  has: %s", p.GetAddress(), p.GetNeeds(), p.GetHas())
	if p.GetStatus() != "" {
		s += "  gets no mail (" + p.GetStatus() + ")"
	}
	return strings.TrimSpace(s + "  " + OneLine(p.GetDetail()))
}

// answerWords describes the answer to one DNS question.
func answerWords(q *topologyv1.DNSQuestion) string {
	if q.GetError() != "" {
		return q.GetError()
	}
	s := syntax.Count(int(q.GetRecords()), "record")
	if !q.GetExists() {
		s = "the name does not exist"
	}
	if q.GetCached() {
		return fmt.Sprintf("%s, from the cache, %s old, asked again in %s; by %s",
			s, syntax.RoundAge(q.GetAgeMs()), syntax.RoundAge(q.GetLeftMs()), q.GetServer())
	}
	return fmt.Sprintf("%s, kept for %s; by %s", s, syntax.RoundAge(q.GetLeftMs()), q.GetServer())
}
