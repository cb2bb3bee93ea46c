package view

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/node/admin/doctor"
	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
)

// The levels of a verdict, a remark or a figure.
const (
	Good    = "good"
	Warning = "warning"
	Bad     = "bad"
	Idle    = "idle" // paused, drained, frozen or unknown
)

// Verdict is the sentence that says whether all is well.
type Verdict struct {
	Level, Sentence string
	// Remarks are the facts that did not fit into the sentence.
	Remarks []Remark
}

// Remark is a clause of a verdict.
type Remark struct {
	Level string `json:"level"`
	Text  string `json:"text"`
	// Link is the console's page that says more.
	Link string `json:"-"`
}

// LinkHealth sorts the nodes and connectors by their link state.
type LinkHealth struct {
	nodes, connectors                         int
	down, suspect, unknown, refusing, drained []string
	broken, resting                           []string // connectors that are down, and those that are drained
	beyond                                    []string // connectors whose state a partition hides
	up                                        []string // the other connectors
}

// LinkHealthOf reads the link state of one node.
func LinkHealthOf(m *topologyv1.ShowResponse) (h LinkHealth) {
	for _, g := range m.GetGroups() {
		for _, s := range g.GetServers() {
			h.nodes++
			lists := map[string]*[]string{"down": &h.down, "suspect": &h.suspect, "unknown": &h.unknown, "refuses mail": &h.refusing,
				"drained hard": &h.drained, "drained soft": &h.drained}
			_, word := ServerState(s)
			if list := lists[word]; list != nil {
				*list = append(*list, s.GetName())
			}
		}
	}
	for _, c := range m.GetConnectors() {
		if c.GetDisabled() {
			continue
		}
		h.connectors++
		switch {
		case c.GetBeyondPartition():
			h.beyond = append(h.beyond, c.GetName())
		case c.GetDrain() != "", !c.GetUp() && hasDrainedEnd(c, h.drained):
			h.resting = append(h.resting, c.GetName())
		case !c.GetUp():
			h.broken = append(h.broken, c.GetName())
		default:
			h.up = append(h.up, c.GetName())
		}
	}
	return h
}

// hasDrainedEnd reports whether all bridgeheads at one end are drained, so that a connector is down by intent.
func hasDrainedEnd(c *topologyv1.Connector, drained []string) bool {
	all := func(servers []string) bool {
		return len(servers) > 0 && !slices.ContainsFunc(servers, func(name string) bool { return !slices.Contains(drained, name) })
	}
	var local []string
	for _, b := range c.GetBridgeheads() {
		local = append(local, b.GetServer())
	}
	return all(local) || all(c.GetRemoteBridgeheads())
}

// ServerState says what link state knows of a server.
func ServerState(s *topologyv1.Server) (level, word string) {
	switch {
	case s.GetBeyondPartition():
		return Warning, "unknown"
	case s.GetState() == "down":
		return Bad, "down"
	case s.GetState() != "up":
		return Warning, s.GetState()
	case s.GetRefusal() != "":
		return Bad, "refuses mail"
	case s.GetDrain() != "":
		return Idle, "drained " + s.GetDrain()
	}
	return Good, "up"
}

// silent lists the nodes that are not declared down, but of which link state or a question got no word.
func (h LinkHealth) silent(missing map[string]string) []string {
	names := slices.Concat(h.suspect, h.unknown)
	for name := range missing {
		if !slices.Contains(names, name) && !slices.Contains(h.down, name) {
			names = append(names, name)
		}
	}
	return names
}

// NodeFigure counts the nodes that are up. missing has the nodes that did not answer a question.
func (h LinkHealth) NodeFigure(missing map[string]string) Figure {
	away := len(h.down) + len(h.silent(missing))
	f := Figure{Name: "Nodes", Value: fmt.Sprintf("%d of %d", h.nodes-away, h.nodes), Level: Good, Detail: "all up", Link: "/nodes"}
	switch {
	case len(h.down) > 0:
		f.Level, f.Detail = Bad, fmt.Sprint(len(h.down), " down")
	case len(h.refusing) > 0:
		f.Level, f.Detail = Bad, fmt.Sprint(len(h.refusing), " refusing mail")
	case away > 0:
		f.Level, f.Detail = Warning, fmt.Sprint(away, " silent")
	case len(h.drained) > 0:
		f.Level, f.Detail = Idle, fmt.Sprint(len(h.drained), " drained")
	}
	return f
}

// failing lists the connectors that are up in link state, but cannot hand over their mail.
func (h LinkHealth) failing(w Waiting) []string {
	return slices.DeleteFunc(slices.Clone(h.up), func(name string) bool {
		_, fails := w.Failing[name]
		return !fails
	})
}

func (h LinkHealth) connectorFigure(w Waiting) Figure {
	failing := len(h.failing(w))
	f := Figure{Name: "Connectors", Value: fmt.Sprintf("%d of %d", len(h.up)-failing, h.connectors), Level: Good, Detail: "all up", Link: "/map"}
	switch {
	case h.connectors == 0:
		f.Value, f.Level, f.Detail = "0", "", "none configured"
	case len(h.broken) > 0:
		f.Level, f.Detail = Bad, fmt.Sprint(len(h.broken), " down")
	case failing > 0:
		f.Level, f.Detail = Warning, fmt.Sprint(failing, " failing, mail waits")
	case len(h.beyond) > 0:
		f.Level, f.Detail = Warning, fmt.Sprint(len(h.beyond), " unknown")
	case len(h.resting) > 0:
		f.Level, f.Detail = Idle, fmt.Sprint(len(h.resting), " drained")
	}
	return f
}

// Verdict words the state of the organisation. Link state and queues come first, because doctor may
// not have seen their last change.
func (o Overview) Verdict() Verdict {
	h, w := o.Links, o.Waiting
	var all []Remark
	name := func(level, link string, names []string, noun, one, many string) {
		if len(names) == 1 {
			all = append(all, Remark{level, noun + " " + names[0] + " " + one, link})
		} else if len(names) > 1 {
			all = append(all, Remark{level, syntax.Count(len(names), noun) + " " + many, link})
		}
	}
	count := func(level, link string, n int64, one, many string) {
		if n == 1 {
			all = append(all, Remark{level, "1 " + one, link})
		} else if n > 1 {
			all = append(all, Remark{level, Thousands(n) + " " + many, link})
		}
	}
	name(Bad, "/nodes", h.down, "node", "is down", "are down")
	name(Bad, "/nodes", h.refusing, "node", "refuses mail", "refuse mail")
	name(Bad, "/map", h.broken, "connector", "is down", "are down")
	all = append(all, o.failedChecks(len(all) == 0)...)
	messages := func(level string, n int64, one, many string) {
		if count(level, "/queues", n, "message "+one, "messages "+many); n > 1 && w.AtMost {
			all[len(all)-1].Text = "up to " + all[len(all)-1].Text
		}
	}
	name(Warning, "/nodes", h.silent(w.Missing), "node", "does not answer", "do not answer")
	messages(Warning, w.Unreachable, "has no route", "have no route")
	count(Warning, "/queues", w.Late, "queue has been retrying for over an hour", "queues have been retrying for over an hour")
	if o.QueuesFailed {
		all = append(all, Remark{Warning, "the queues cannot be read", "/queues"})
	}
	troubles, failing := len(all), h.failing(w)
	name(Warning, "/map", failing, "connector", "cannot hand over its mail", "cannot hand over their mail")
	name(Idle, "/nodes", h.drained, "node", "is drained", "are drained")
	name(Idle, "/map", h.resting, "connector", "is drained", "are drained")
	messages(Idle, w.Frozen, "is frozen", "are frozen")
	messages(Idle, w.Retrying, "waits for another attempt", "wait for another attempt")
	count(Idle, "/queues", w.Files, "file waits to be picked up", "files wait to be picked up")
	notes := len(all) - troubles
	from := " from " + cmp.Or(o.DoctorName, "doctor")
	count(Warning, "#doctor", o.Warnings, "warning"+from, "warnings"+from)

	switch said := min(troubles, 2); {
	case said > 0:
		return Verdict{all[0].Level, sentence(all[:said]), all[said:]}
	case o.Warnings > 0:
		return Verdict{Good, o.firstWarning(), all}
	case notes > 0 && o.Complete && len(failing) == 0:
		return Verdict{Good, "Nothing is broken, and " + all[0].Text + ".", all[1:]}
	case notes > 0:
		return Verdict{Good, sentence(all[:1]), all[1:]}
	case o.Complete:
		return Verdict{Good, "All is well.", all}
	}
	return Verdict{Good, "All nodes and connectors are up.", all}
}

// longestHeadline bounds the sentence of a finding that a verdict quotes.
const longestHeadline = 120

// headline returns the first sentence of a finding without its full stop, or nothing if it does not fit into a verdict.
func headline(text string) string {
	text, _, _ = strings.Cut(text, ". ")
	if text = strings.TrimSuffix(text, "."); len(text) > longestHeadline || strings.Contains(text, "\n") {
		return ""
	}
	return text
}

// firstWarning quotes a warning without its details, because a verdict must not call all well above one.
func (o Overview) firstWarning() string {
	for _, f := range o.Findings {
		if f.GetResult() == doctor.Warn && f.GetCausedBy() == "" {
			text, _, _ := strings.Cut(f.GetText(), " (")
			return "Warning: " + cmp.Or(headline(text), "The check "+f.GetCode()+" needs attention") + "."
		}
	}
	return "A check needs attention."
}

// failedChecks says what has failed, because a bare number tells nobody how bad it is. It names a failure of etcd,
// and otherwise quotes the first failure if no other trouble leads the verdict.
func (o Overview) failedChecks(leads bool) (all []Remark) {
	failed := func(wanted func(*doctorv1.Finding) bool) *doctorv1.Finding {
		if i := slices.IndexFunc(o.Findings, func(f *doctorv1.Finding) bool { return f.GetResult() == doctor.Fail && wanted(f) }); i >= 0 {
			return o.Findings[i]
		}
		return nil
	}
	text, f := "", failed(func(f *doctorv1.Finding) bool { return f.GetCode() == doctor.EtcdDown })
	if f != nil {
		text = "the configuration cannot be changed because etcd is down"
	} else if f = failed(func(f *doctorv1.Finding) bool { return f.GetCausedBy() == "" }); f != nil && leads {
		text = cmp.Or(headline(f.GetText()), "the check "+f.GetCode()+" has failed")
	}
	rest, check := o.Failures, "check"
	if text != "" {
		if all = append(all, Remark{Bad, text, "#doctor"}); f.GetCausedBy() == "" {
			rest, check = rest-1, "other check"
		}
	}
	if rest == 1 {
		return append(all, Remark{Bad, "1 " + check + " has failed", "#doctor"})
	} else if rest > 1 {
		return append(all, Remark{Bad, Thousands(rest) + " " + check + "s have failed", "#doctor"})
	}
	return all
}

func sentence(clauses []Remark) string {
	var texts []string
	for _, c := range clauses {
		texts = append(texts, c.Text)
	}
	s := strings.Join(texts, ", and ")
	return strings.ToUpper(s[:1]) + s[1:] + "."
}
