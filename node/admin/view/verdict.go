package view

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/node/admin/connector"
	"github.com/postroad/postroad/node/admin/doctor"
	"github.com/postroad/postroad/node/admin/verify"
	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
	issuerv1 "github.com/postroad/postroad/proto/postroad/issuer/v1"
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
	// Details are sentences that name the default route or an unconfirmed recovery, or quote the last errors of connectors in full.
	Details []string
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

// LinkHealth sorts the nodes by their link state.
type LinkHealth struct {
	nodes                                     int
	down, suspect, unknown, refusing, drained []string
	slow                                      []string // nodes whose disk is slow
	// pending has the hosts that may still join. No host that has never joined is counted among the nodes.
	pending []*issuerv1.NewHost
	shown   *topologyv1.ShowResponse
}

// LinkHealthOf reads the link state of one node.
func LinkHealthOf(m *topologyv1.ShowResponse) (h LinkHealth) {
	h.shown = m
	apart := verify.Apart(m)
	for _, g := range m.GetGroups() {
		for _, s := range g.GetServers() {
			if host := s.GetNewHost(); host != nil {
				if !host.GetTokenExpired() { // Doctor reports the others.
					h.pending = append(h.pending, host)
				}
				continue
			}
			h.nodes++
			lists := map[string]*[]string{"down": &h.down, "suspect": &h.suspect, "unknown": &h.unknown, "refuses mail": &h.refusing,
				"drained hard": &h.drained, "drained soft": &h.drained, "slow disk": &h.slow}
			_, word := ServerState(s)
			outOfEarshot := word == "unknown" && slices.Contains(apart, s.GetName()) // Only a question shows whether it answers.
			if list := lists[word]; list != nil && !outOfEarshot {
				*list = append(*list, s.GetName())
			}
		}
	}
	return h
}

// ServerState says what link state knows of a server.
func ServerState(s *topologyv1.Server) (level, word string) {
	switch {
	case s.GetNewHost().GetTokenExpired():
		return Bad, verify.NewHostState(s.GetNewHost())
	case s.GetNewHost() != nil:
		return Idle, verify.NewHostState(s.GetNewHost())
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
	case s.GetSlowDisk():
		return Bad, "slow disk"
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
		f.Level = Bad
		f.Detail = fmt.Sprint(len(h.down), " down")
	case len(h.refusing) > 0:
		f.Level = Bad
		f.Detail = fmt.Sprint(len(h.refusing), " refusing mail")
	case len(h.slow) > 0:
		f.Level = Bad
		f.Detail = fmt.Sprint(len(h.slow), " with a slow disk")
	case away > 0:
		f.Level = Warning
		f.Detail = fmt.Sprint(away, " not answering")
	case len(h.drained) > 0:
		f.Level = Idle
		f.Detail = fmt.Sprint(len(h.drained), " drained")
	}
	if len(h.pending) > 0 {
		f.Detail += fmt.Sprint(", ", len(h.pending), " pending")
	}
	return f
}

// drains names the drained routing groups, and the running nodes that have a drain of their own.
func (h LinkHealth) drains() (groups, nodes []string) {
	for _, g := range h.shown.GetGroups() {
		if g.GetDrain() != "" {
			groups = append(groups, g.GetName())
		}
		for _, s := range g.GetServers() {
			if !s.GetDrainedWithGroup() && slices.Contains(h.drained, s.GetName()) {
				nodes = append(nodes, s.GetName())
			}
		}
	}
	return groups, nodes
}

// awaited words the hosts that are pending.
func (h LinkHealth) awaited() []Remark {
	if len(h.pending) == 0 {
		return nil
	}
	first := slices.MinFunc(h.pending, func(a, b *issuerv1.NewHost) int {
		return cmp.Compare(a.GetTokenExpiresUnixMs(), b.GetTokenExpiresUnixMs())
	})
	text := "host " + verify.JoinNote(first)
	if len(h.pending) > 1 {
		text = fmt.Sprintf("%d hosts have not joined yet (the first token expires at %s)", len(h.pending), verify.TokenEnd(first))
	}
	return []Remark{{Idle, text, "/nodes"}}
}

// emptyGroups names the routing groups without servers that have a connector.
func (h LinkHealth) emptyGroups(connectors connectorStates) (names []string) {
	for _, s := range connectors.with(connector.NoServer) {
		names = append(names, verify.EmptyEnd(h.shown, s.Connector))
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// Verdict says what happens to mail, and then why.
func (o Overview) Verdict() (v Verdict) {
	all := connectorStates(o.Connectors())
	v.Level, v.Sentence, v.Remarks = o.state(all)
	if outcome := o.outcome(all); outcome != "" && v.Level != Good {
		v.Sentence = outcome + " " + v.Sentence
	}
	v.Details = append(v.Details, o.routeDetails(all)...)
	for _, e := range all.lastErrors() {
		v.Details = append(v.Details, e.String())
	}
	return v
}

// state words the state of the organisation, and begins with what hurts mail now. Of that, link state
// comes first, because doctor may not have seen its last change. Standing advice is never quoted.
func (o Overview) state(connectors connectorStates) (level, text string, all []Remark) {
	h, w := o.Links, o.Waiting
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
	name(Bad, "/nodes", h.slow, "node", "has a slow disk", "have slow disks")
	name(Bad, "/map", connectors.with(connector.Down).names(), "connector", "is down", "are down")
	faults, advice := doctor.Faults(o.Findings)
	advice, steps := doctor.SplitSteps(advice)
	hurts := len(faults) > 0 && faults[0].Impact() == doctor.Hurts
	failureHurts := hurts && faults[0].Cause.GetResult() == doctor.Fail
	if failureHurts {
		all = append(all, o.failedChecks(faults, len(all) == 0)...)
	}
	messages := func(level string, n int64, one, many string) {
		count(level, "/queues", n, "message "+one, "messages "+many)
		if n > 1 && w.AtMost {
			all[len(all)-1].Text = "up to " + all[len(all)-1].Text
		}
	}
	noRoute, drained := Bad, connectors.with(connector.Drained).names()
	if len(h.drained)+len(drained) > 0 { // a drain makes mail wait by intent
		noRoute = Warning
	}
	messages(noRoute, w.Unreachable, "has no route", "have no route")
	name(Warning, "/nodes", h.silent(w.Missing), "node", "does not answer", "do not answer")
	count(Warning, "/queues", w.Late, "queue has been retrying for over an hour", "queues have been retrying for over an hour")
	gaps, blocked := w.blockRemarks()
	all = append(all, gaps...)
	if o.QueuesFailed {
		all = append(all, Remark{Warning, "the queues cannot be read", "/queues"})
	}
	if o.DoctorFailed {
		all = append(all, Remark{Warning, "there is no answer from " + cmp.Or(o.DoctorName, "doctor"), "#doctor"})
	}
	// A finding says more than the status, but that of a poor link begins with where the mail goes, which the headline has said.
	unexplained := connectors.where(func(s connector.State) bool { return s.Finding == nil || s.Cause == connector.PoorLink })
	name(Warning, "/map", unexplained.with(connector.Failing).names(), "connector", "is failing", "are failing")
	name(Warning, "/map", unexplained.with(connector.Degraded).names(), "connector", "is degraded", "are degraded")
	level = Warning
	if len(all) > 0 {
		level = all[0].Level
	}
	if o.Failures > 0 && !failureHurts {
		level = Bad
		if hurts && len(all) == 0 {
			all = append(all, Remark{Warning, warningHeadline(faults[0].Cause), "#doctor"})
		}
		all = append(all, o.failedChecks(faults, len(all) == 0)...)
	}
	troubles := len(all)
	all = append(all, h.awaited()...)
	drainedGroups, drainedNodes := h.drains()
	name(Idle, "/nodes", drainedGroups, "routing group", "is drained", "are drained")
	name(Idle, "/nodes", drainedNodes, "node", "is drained", "are drained")
	name(Idle, "/map", drained, "connector", "is drained", "are drained")
	name(Idle, "/map", h.emptyGroups(connectors), "routing group", "has no server", "have no server")
	name(Idle, "/devices", blocked, "client", "is blocked", "are blocked")
	messages(Idle, w.Frozen, "is frozen", "are frozen")
	messages(Idle, w.Retrying, "is deferred", "are deferred")
	count(Idle, "/queues", w.Files, "file waits to be picked up", "files wait to be picked up")
	notes := len(all) - troubles
	untested := slices.ContainsFunc(o.Findings, doctor.IsUntested)
	if untested && troubles+len(faults) > 0 {
		all = append(all, Remark{Idle, notTested, "#doctor"})
	}
	from := " from " + cmp.Or(o.DoctorName, "doctor")
	count(Warning, "#doctor", o.Warnings-int64(len(steps)), "warning"+from, "warnings"+from)

	complete := o.Complete && !w.Partial
	switch said := min(troubles, 2); {
	case said > 0:
		return level, sentence(all[:said]), all[said:]
	case len(faults) > 0:
		return Warning, "Warning: " + warningHeadline(faults[0].Cause) + ".", all
	case untested:
		return Warning, "No fault was found, but " + notTested + ".", all
	case slices.ContainsFunc(o.Findings, doctor.IsPending):
		return Warning, "No fault was found, but there is no answer yet from a smart host.", all
	case o.Unknown > 0:
		return Warning, "No fault was found, but " + syntax.Count(o.Unknown, "check") + " could not be made.", all
	case notes > 0 && complete:
		return Good, "Nothing is broken, and " + all[0].Text + ".", all[1:]
	case notes > 0:
		return Good, sentence(all[:1]), all[1:]
	case len(advice) > 0 && complete:
		return Good, "Nothing is broken, but there is standing advice.", all
	case complete && len(o.Refused) > 0:
		return Good, "All is well, except that " + syntax.CountOf(len(o.Refused), "client was", "clients were") + " refused in the last hour.", all
	case complete:
		return Good, "All is well.", all
	}
	return Good, "All nodes and connectors are up.", all
}

const notTested = "authentication at a smart host is not tested yet"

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

// warningHeadline quotes a warning without its details, because a verdict must not call all well above one.
func warningHeadline(f *doctorv1.Finding) string {
	text, _, _ := strings.Cut(f.GetText(), " (")
	return cmp.Or(headline(text), "The check "+f.GetCode()+" needs attention")
}

// failedChecks says what has failed, because a bare number tells nobody how bad it is. It quotes the first
// failure if no other trouble leads the verdict, and it always names a lost majority of etcd.
func (o Overview) failedChecks(faults []doctor.Group, leads bool) (all []Remark) {
	rest := o.Failures
	check := "check"
	say := func(f *doctorv1.Finding, text string) {
		all = append(all, Remark{Bad, text, "#doctor"})
		if f.GetCausedBy() == "" {
			rest--
			check = "other check"
		}
	}
	first := slices.IndexFunc(faults, func(g doctor.Group) bool { return g.Cause.GetResult() == doctor.Fail })
	if leads && first >= 0 && faults[first].Cause.GetCode() != doctor.EtcdDown && !doctor.IsFailover(faults[first].Cause) {
		f := faults[first].Cause
		say(f, cmp.Or(headline(f.GetText()), checkTitle(f)))
	} else if first >= 0 && faults[first].Cause.GetCode() == doctor.DiskFull { // Link state says only that the node refuses mail.
		say(faults[first].Cause, checkTitle(faults[first].Cause))
	}
	if i := slices.IndexFunc(o.Findings, doctor.IsFailover); i >= 0 {
		say(o.Findings[i], "the usual smart host refuses mail")
	}
	lostMajority := func(f *doctorv1.Finding) bool { return f.GetCode() == doctor.EtcdDown && f.GetResult() == doctor.Fail }
	if i := slices.IndexFunc(o.Findings, lostMajority); i >= 0 {
		say(o.Findings[i], "etcd has lost its quorum, which stops configuration changes but not mail")
	}
	if rest == 1 {
		return append(all, Remark{Bad, "1 " + check + " has failed", "#doctor"})
	} else if rest > 1 {
		return append(all, Remark{Bad, Thousands(rest) + " " + check + "s have failed", "#doctor"})
	}
	return all
}

func checkTitle(f *doctorv1.Finding) string {
	check, _ := doctor.Lookup(f.GetCode())
	return cmp.Or(check.Title, "the check "+f.GetCode()+" has failed")
}

func sentence(clauses []Remark) string {
	var texts []string
	for _, c := range clauses {
		texts = append(texts, c.Text)
	}
	s := strings.Join(texts, ", and ")
	if strings.HasPrefix(s, doctor.Etcd) { // This name has no capital.
		return s + "."
	}
	return strings.ToUpper(s[:1]) + s[1:] + "."
}
