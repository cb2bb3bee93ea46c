package connector

import (
	"cmp"
	"slices"
	"strings"

	"github.com/postroad/postroad/node/admin/doctor"
	"github.com/postroad/postroad/node/admin/verify"
	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
)

// Cause says why a connector is not simply up. It is empty for one that is.
type Cause string

// The causes. A connector that is disabled, drained, unknown or without a server has none.
const (
	// Unreachable: the smart host cannot be found, or does not answer.
	Unreachable Cause = "unreachable"
	// Refused: the smart host does not accept our TLS, account or sender, and the mail is kept.
	Refused Cause = "refused"
	// Bounces: the mail of trusted clients fails as a whole.
	Bounces Cause = "bounces"
	// Deferred: the last attempt has failed for a reason that holds for all mail of the connector.
	Deferred Cause = "deferred"
	// Stalled: mail has waited long, and the next host is to blame.
	Stalled Cause = "stalled"
	// PoorLink: the link is up, but mail makes poor progress over it.
	PoorLink Cause = "poor-link"
	// PartlyRefused: the smart host refuses one bridgehead, or the mail that has failed over to it, or a limit holds some mail.
	PartlyRefused Cause = "partly-refused"
)

// rule gives a status to each connector for which it holds.
type rule struct {
	status Status
	cause  Cause
	holds  func(evidence) bool
}

// rules is the table that decides. The first rule that holds wins, so what the administrator has chosen comes before any fault.
func rules() []rule {
	return []rule{
		{Disabled, "", func(e evidence) bool { return e.GetDisabled() }},
		{Pending, "", func(e evidence) bool { return verify.AwaitsHost(e.ends, e.Connector) }},
		{NoServer, "", func(e evidence) bool { return verify.EmptyEnd(e.ends, e.Connector) != "" }},
		{Unknown, "", func(e evidence) bool { return e.GetBeyondPartition() }},
		{Drained, "", func(e evidence) bool { return e.GetDrain() != "" || !e.GetUp() && e.hasDrainedEnd() }},
		{Down, Unreachable, func(e evidence) bool { return !e.GetUp() }},
		{Failing, Unreachable, foundEverywhere(Unreachable)},
		{Failing, Refused, foundEverywhere(Refused)},
		{Failing, Bounces, found(Bounces)}, // No other bridgehead gets mail that has bounced.
		{Failing, Stalled, func(e evidence) bool { return e.worst(Stalled).GetResult() == doctor.Fail }},
		{Failing, Deferred, func(e evidence) bool { return e.defers }},
		{Degraded, PoorLink, func(e evidence) bool { return e.GetDegraded() }},
		// A host that defers all mail passes the probes of link state. A bridgehead that link state knows as degraded has a healthy partner here.
		{Degraded, PoorLink, func(e evidence) bool { return found(PoorLink)(e) && !e.isDegradedSomewhere() }},
		{Degraded, Unreachable, found(Unreachable)},
		{Degraded, Refused, found(Refused)},
		{Degraded, PartlyRefused, found(PartlyRefused)},
		{Degraded, Stalled, found(Stalled)},
	}
}

// CauseOf returns the connector whose mail a finding is about, and the cause that it shows. Both are empty for other findings.
func CauseOf(f *doctorv1.Finding) (name string, cause Cause) {
	kind, name, _ := strings.Cut(f.GetObject(), "/")
	failure := f.GetResult() == doctor.Fail
	switch code := f.GetCode(); {
	case f.GetResult() < doctor.Warn:
	case code == doctor.MailStalled && f.GetFault() != "" && f.GetLastError() != "": // Its object is a queue, and its fault the connector.
		return f.GetFault(), Stalled
	case !strings.HasSuffix(kind, "Connector"):
	case (code == doctor.SmartHost || code == doctor.SmartHostName) && failure: // With a warning, its other smart hosts work.
		return name, Unreachable
	case (doctor.OfSmartHost(f) || code == doctor.ProviderHold) && failure:
		return name, Refused
	case code == doctor.MailFailing:
		return name, Bounces
	case code == doctor.ProviderHold, code == doctor.SpareRefuses:
		return name, PartlyRefused
	case code == doctor.LinkDegraded && !f.GetUndecided():
		return name, PoorLink
	}
	return "", ""
}

// evidence is all that is known of one connector.
type evidence struct {
	*topologyv1.Connector
	ends     *topologyv1.ShowResponse // has only the routing groups at its ends
	servers  map[string]*topologyv1.Server
	findings map[Cause][]*doctorv1.Finding
	// defers says that the next host defers all mail, by the queues or by the mail that has tried it as a backup.
	defers bool
}

// worst returns the first of the most serious findings for a cause, or nil.
func (e evidence) worst(c Cause) *doctorv1.Finding {
	if len(e.findings[c]) == 0 {
		return nil
	}
	return slices.MaxFunc(e.findings[c], func(a, b *doctorv1.Finding) int { return cmp.Compare(a.GetResult(), b.GetResult()) })
}

func found(c Cause) func(evidence) bool {
	return func(e evidence) bool { return len(e.findings[c]) > 0 }
}

// foundEverywhere holds if no bridgehead is left that may send without the fault.
func foundEverywhere(c Cause) func(evidence) bool {
	return func(e evidence) bool {
		isSpared := func(b *topologyv1.Bridgehead) bool {
			return b.GetUp() && !slices.ContainsFunc(e.findings[c], func(f *doctorv1.Finding) bool {
				return len(f.GetNodes()) == 0 || slices.Contains(f.GetNodes(), b.GetServer())
			})
		}
		return found(c)(e) && !slices.ContainsFunc(e.GetBridgeheads(), isSpared)
	}
}

func (e evidence) isDegradedSomewhere() bool {
	return slices.ContainsFunc(e.GetBridgeheads(), func(b *topologyv1.Bridgehead) bool { return verify.IsDegraded(b.GetDegraded()) })
}

// hasDrainedEnd reports whether all bridgeheads at one end are drained, so that a connector is down by intent.
func (e evidence) hasDrainedEnd() bool {
	inService := func(name string) bool {
		s := e.servers[name]
		return s.GetDrain() == "" || s.GetState() != "up" || s.GetRefusal() != ""
	}
	drained := func(servers []string) bool { return len(servers) > 0 && !slices.ContainsFunc(servers, inService) }
	var local []string
	for _, b := range e.GetBridgeheads() {
		local = append(local, b.GetServer())
	}
	return drained(local) || drained(e.GetRemoteBridgeheads())
}

// sites finds the routing groups and servers of a map by name, so that judging a connector costs the same in an organisation of any size.
type sites struct {
	groups  map[string]*topologyv1.Group
	servers map[string]*topologyv1.Server
}

func indexSites(m *topologyv1.ShowResponse) sites {
	index := sites{map[string]*topologyv1.Group{}, map[string]*topologyv1.Server{}}
	for _, g := range m.GetGroups() {
		index.groups[g.GetName()] = g
		for _, s := range g.GetServers() {
			index.servers[s.GetName()] = s
		}
	}
	return index
}

func (index sites) endsOf(k *topologyv1.Connector) *topologyv1.ShowResponse {
	ends := &topologyv1.ShowResponse{}
	for _, name := range []string{k.GetSourceGroup(), k.GetTargetGroup()} {
		if g := index.groups[name]; g != nil {
			ends.Groups = append(ends.Groups, g)
		}
	}
	return ends
}
