package console

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/postroad/postroad/node/admin/connector"
	"github.com/postroad/postroad/node/admin/doctor"
	"github.com/postroad/postroad/node/admin/verify"
	"github.com/postroad/postroad/node/admin/view"
	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
)

// Doctor asks DNS and signs in at smart hosts, so an open console repeats all of it rarely. The checks of connectors do neither, and
// run more often, because mail can bounce or fail over without a change in link state or in the queues.
const (
	doctorWhenWell    = 5 * time.Minute
	doctorWhenFailing = time.Minute
	doctorAfterChange = 10 * time.Second
)

// examination is an answer of doctor, with the situation in which it was asked. Several pages share it, so none may change it.
type examination struct {
	*doctorv1.ExamineResponse
	links    string
	revision int64
	// frozen has the queues that its findings about frozen mail quote.
	frozen *queuev1.ListResponse
}

func latestExamination(r *request, m *topologyv1.ShowResponse, age time.Duration) func() reading[examination] {
	return latest(r, "doctor", age, examine(m, nil))
}

func latestConnectorChecks(r *request, m *topologyv1.ShowResponse) func() reading[examination] {
	age := doctorWhenFailing // All nodes are asked, also over slow WAN links.
	if slices.ContainsFunc(m.GetConnectors(), leadsToProvider) {
		age = doctorAfterChange
	}
	return latest(r, "connector checks", age, examine(m, doctor.ConnectorCodes()))
}

func examine(m *topologyv1.ShowResponse, checks []string) func(*request) (examination, error) {
	links, revision := linksKey(m), m.GetDirectoryRevision()
	return func(r *request) (examination, error) {
		answer, err := doctorv1.NewDoctorServiceClient(r.conn).Examine(r.Context(), &doctorv1.ExamineRequest{AllNodes: true, Checks: checks})
		e := examination{ExamineResponse: answer, links: links, revision: revision}
		if slices.ContainsFunc(answer.GetFindings(), isAboutFrozenMail) {
			e.frozen, _ = someQueues(r, "state = frozen and messages > 0") // the overview reports a failure of the list elsewhere
		}
		return e, err
	}
}

// linksKey is equal for two readings of link state unless the health of a node, a connector or a bridgehead differs.
func linksKey(m *topologyv1.ShowResponse) string {
	var key strings.Builder
	for _, g := range m.GetGroups() {
		for _, s := range g.GetServers() {
			_, word := view.ServerState(s)
			fmt.Fprintln(&key, s.GetName(), word)
		}
	}
	for _, k := range connector.States(connector.Facts{Map: m}) {
		fmt.Fprintln(&key, k.GetName(), k.Link)
		for _, b := range k.GetBridgeheads() {
			fmt.Fprintln(&key, verify.IsDegraded(b.GetDegraded()))
		}
	}
	return key.String()
}

// findingsAt leaves out the findings about link state if that has moved since, because they would contradict the rest of the page.
func (e examination) findingsAt(m *topologyv1.ShowResponse) (findings []*doctorv1.Finding) {
	ofLinks := []string{doctor.HostHidden, doctor.NetworkPartition, doctor.NodeSilent, doctor.NodeNotReached, doctor.NodeRefusesMail,
		doctor.Drained, doctor.LinkDown, doctor.LinkDegraded, doctor.ServerDown, doctor.GroupCutOff, doctor.NoWayOut, doctor.SmartHostRecovered}
	moved := e.links != linksKey(m)
	for _, g := range doctor.Groups(e.GetFindings()) {
		if !moved || !slices.Contains(ofLinks, g.Cause.GetCode()) {
			findings = append(findings, g.Findings()...)
		}
	}
	return findings
}

// withRecent replaces the checks of connectors with their latest results, and returns copies for a screen. If all is outdated,
// its failures of smart hosts go too: the nodes remember those that last, and one host that hangs delays the next run of all checks.
func withRecent(all []*doctorv1.Finding, outdated bool, recent reading[examination], m *topologyv1.ShowResponse) []*doctorv1.Finding {
	repeated := func(f *doctorv1.Finding) bool {
		return recent.absence() == "" && slices.Contains(doctor.ConnectorCodes(), f.GetCode())
	}
	// A session that worked minutes ago disproves no new fault.
	all = slices.DeleteFunc(all, func(f *doctorv1.Finding) bool {
		replaced := outdated && recent.absence() == "" && doctor.OfSmartHost(f) && f.GetResult() == doctor.Fail
		return repeated(f) || replaced || f.GetCode() == doctor.SmartHostRecovered && f.GetResult() < doctor.Warn
	})
	for _, f := range recent.Value.findingsAt(m) {
		known := func(other *doctorv1.Finding) bool {
			return other.GetCode() == f.GetCode() && other.GetObject() == f.GetObject() && other.GetResult() >= f.GetResult()
		}
		if repeated(f) || doctor.OfSmartHost(f) && f.GetResult() >= doctor.Warn && !slices.ContainsFunc(all, known) {
			all = append(all, f)
		}
	}
	return doctor.Condense(doctor.Fold(all))
}
