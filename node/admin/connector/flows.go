package connector

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/postroad/postroad/node/admin/doctor"
	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
	linkstatev1 "github.com/postroad/postroad/proto/postroad/linkstate/v1"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
)

// Routes asks the routing table. Its answers may be nil.
type Routes interface {
	// RouteAround says where the mail of a connector goes while that connector fails.
	RouteAround(connector string) *doctorv1.Outcome
	// DefaultRoute says where mail goes for a domain that no address space names.
	DefaultRoute() *doctorv1.Outcome
}

// Flows decides what becomes of mail, for all findings and headlines. Deliveries count first, then the queues, and routing
// speaks only where no mail has shown anything. The flows of all nodes are needed, because a backup may be at another site.
type Flows struct {
	ByNode map[string][]*doctorv1.ConnectorFlow
	Map    *topologyv1.ShowResponse
	Routes Routes
}

// refusalsToDoubt is how many messages in a row a backup must refuse before it no longer counts as carrying mail. One is enough
// while mail is deferred, and otherwise it may have been mistyped.
const refusalsToDoubt = 2

// refusalsToFail is how many it takes until a connector is no longer named as a way out. Nodes stop counting there.
const refusalsToFail = 3

// Explain completes the outcomes of unfolded findings, and begins their texts with them. A text without an outcome stays.
func (s Flows) Explain(findings []*doctorv1.Finding) {
	faults := faultsIn(findings)
	decided := make(map[string]*doctorv1.Outcome)
	for _, f := range faults {
		k := s.connectorOf(f.GetObject())
		if k == nil || f.GetOutcome() == nil || f.GetOutcome().GetKind() == doctor.Failing {
			continue
		}
		if decided[k.GetName()] == nil {
			decided[k.GetName()] = s.outcomeOf(k, faults)
		}
		outcome := decided[k.GetName()]
		known := f.GetOutcome().GetKind() != doctorv1.OutcomeKind_OUTCOME_KIND_UNSPECIFIED
		if known && outcome.GetKind() != doctor.Sent { // The text says what its node has seen, and only a delivery overrules that.
			continue
		}
		f.Outcome = proto.CloneOf(outcome)
		if text := doctor.OutcomeText(f); text != "" {
			f.Text = text + ". " + f.GetText()
		}
	}
}

func faultsIn(findings []*doctorv1.Finding) []*doctorv1.Finding {
	return slices.DeleteFunc(slices.Clone(findings), func(f *doctorv1.Finding) bool { return f.GetResult() < doctor.Warn })
}

func (s Flows) connectorOf(object string) *topologyv1.Connector {
	kind, name, _ := strings.Cut(object, "/")
	all := s.Map.GetConnectors()
	if i := slices.IndexFunc(all, func(k *topologyv1.Connector) bool { return k.GetName() == name && k.GetKind() == kind }); i >= 0 {
		return all[i]
	}
	return nil
}

func (s Flows) connectorNamed(name string) *topologyv1.Connector {
	all := s.Map.GetConnectors()
	if i := slices.IndexFunc(all, func(k *topologyv1.Connector) bool { return k.GetName() == name }); i >= 0 {
		return all[i]
	}
	return nil
}

// outcomeOf decides what becomes of the mail of a connector that fails.
func (s Flows) outcomeOf(k *topologyv1.Connector, faults []*doctorv1.Finding) *doctorv1.Outcome {
	name := k.GetName()
	outcome := s.failedOver(name, faults)
	if outcome == nil {
		outcome = s.confirmed(cmp.Or(proto.CloneOf(s.Routes.RouteAround(name)), new(doctorv1.Outcome)), faults)
	}
	deferred := s.deferred(name) > 0
	backupDefers := slices.ContainsFunc(outcome.GetConnectors(), func(backup string) bool { return outcome.GetBackup() && s.deferred(backup) > 0 })
	switch kind := outcome.GetKind(); {
	case !deferred && k.GetUp() && len(outcome.GetConnectors()) == 0 && shows(faults, name, Bounces):
		return &doctorv1.Outcome{Kind: doctor.Failing, Connectors: []string{name}}
	case kind == doctor.Held, kind == doctor.Slow, kind == doctor.Queued:
	case kind == doctor.Sent, outcome.GetTargetGroup() != "":
		outcome.SomeDeferred = deferred || backupDefers
	case deferred, backupDefers: // Whatever routing offers, no mail has left that way.
		return &doctorv1.Outcome{Kind: doctor.Queued, Connectors: s.failedBackups(outcome)}
	}
	isDoubtful := func(other string) bool {
		unproven := outcome.GetKind() == doctor.Routed && s.isInDoubt(other)
		return other != name && (unproven || s.hasFault(other, faults))
	}
	carried := outcome.GetKind() == doctor.Sent || outcome.GetKind() == doctor.Routed
	switch sound := slices.DeleteFunc(slices.Clone(outcome.GetConnectors()), isDoubtful); {
	case !carried, outcome.GetTargetGroup() != "":
	case len(sound) == 0:
		outcome.Kind, outcome.SentAgoMs = doctor.BackupFails, 0
	case outcome.GetKind() == doctor.Routed: // As in Outbound, a connector that fails is not named as a way out.
		outcome.Connectors = sound
	}
	return outcome
}

// failedBackups returns the backups of a route that turn all mail away. That mail waits at its own connector, so no queue shows them.
func (s Flows) failedBackups(route *doctorv1.Outcome) []string {
	refusesAll := func(f *doctorv1.ConnectorFlow) bool { return f.GetRefused() >= refusalsToFail }
	return slices.DeleteFunc(slices.Clone(route.GetConnectors()), func(name string) bool {
		return !route.GetBackup() || !s.refusesEverywhere(name, refusesAll)
	})
}

// failedOver returns the backups that have delivered the mail of a connector since it last did so itself, or nil.
func (s Flows) failedOver(name string, faults []*doctorv1.Finding) (outcome *doctorv1.Outcome) {
	own := s.sentAgo(name)
	var backups []string
	var latest *doctorv1.Failover
	for node := range s.ByNode {
		for _, f := range s.at(node, name).GetFailovers() {
			if f.GetAgoMs() >= own || !s.stillCarries(node, name, f, faults) {
				continue
			}
			if f.GetSmartHost() == "" {
				backups = append(backups, f.GetConnector())
			}
			if latest == nil || f.GetAgoMs() < latest.GetAgoMs() {
				latest = f
			}
		}
	}
	switch {
	case latest == nil:
		return nil
	case latest.GetSmartHost() != "":
		return &doctorv1.Outcome{Kind: doctor.Sent, Connectors: []string{name}, SmartHost: latest.GetSmartHost(), SentAgoMs: latest.GetAgoMs()}
	}
	return &doctorv1.Outcome{Kind: doctor.Sent, Connectors: union(backups, nil), Backup: true, SentAgoMs: latest.GetAgoMs()}
}

// stillCarries reports whether nothing has stopped a backup on a node since it last delivered the mail of the connector own.
func (s Flows) stillCarries(node, own string, f *doctorv1.Failover, faults []*doctorv1.Finding) bool {
	k := s.connectorNamed(f.GetConnector())
	refused := s.at(node, f.GetConnector()).GetRefused()
	stuck := refused > 0 && s.deferred(own)+s.deferred(f.GetConnector()) > 0
	if !k.GetUp() || k.GetDisabled() || stuck || refused >= refusalsToDoubt {
		return false
	}
	if f.GetSmartHost() != "" { // The connector's finding may be about its first host alone, but link state speaks of all.
		return !k.GetDegraded()
	}
	return !slices.ContainsFunc(faults, func(fault *doctorv1.Finding) bool {
		here := len(fault.GetNodes()) == 0 || slices.Contains(fault.GetNodes(), node)
		return here && fault.GetObject() == objectOf(k) && fault.GetOutcome() != nil && !s.laterHostCarries(node, k.GetName())
	})
}

// laterHostCarries reports whether a backup whose first smart host fails has delivered mail since its last refusal.
func (s Flows) laterHostCarries(node, name string) bool {
	return len(s.connectorNamed(name).GetSmartHosts()) > 1 && s.at(node, name).GetRefused() == 0 && s.deferred(name) == 0
}

// confirmed turns a route into a fact if it is the mail's usual one, or another bridgehead of it, and mail has recently left that way.
func (s Flows) confirmed(route *doctorv1.Outcome, faults []*doctorv1.Finding) *doctorv1.Outcome {
	if route.GetKind() != doctor.Routed || route.GetBackup() {
		return route
	}
	var connectors, bridgeheads []string
	ago := int64(math.MaxInt64)
	for node := range s.ByNode {
		if len(route.GetBridgeheads()) > 0 && !slices.Contains(route.GetBridgeheads(), node) {
			continue
		}
		for _, name := range route.GetConnectors() {
			flow := s.at(node, name)
			if flow.SentAgoMs != nil && !s.isOnTrial(node, name) && s.stillCarries(node, name, &doctorv1.Failover{Connector: name}, faults) {
				connectors, bridgeheads = append(connectors, name), append(bridgeheads, node)
				ago = min(ago, flow.GetSentAgoMs())
			}
		}
	}
	if len(connectors) == 0 {
		return route
	}
	sent := &doctorv1.Outcome{Kind: doctor.Sent, Connectors: union(connectors, nil), SentAgoMs: ago}
	if len(route.GetBridgeheads()) > 0 {
		sent.Bridgeheads = union(bridgeheads, nil)
	}
	return sent
}

// hasFault reports whether a check has seen a connector fail. Link state has a backup as up until mail has tried it, and knows nothing of a quota.
func (s Flows) hasFault(name string, faults []*doctorv1.Finding) bool {
	return slices.ContainsFunc(faults, func(f *doctorv1.Finding) bool {
		disproved := f.GetCode() == doctor.SpareRefuses && s.carriesAsBackup(name) // It refuses only some mail.
		of, cause := CauseOf(f)
		return of == name && cause != PoorLink && !disproved
	})
}

// carriesAsBackup reports whether the last attempt of a connector on some node was a delivery in the place of another.
func (s Flows) carriesAsBackup(name string) bool {
	for node, flows := range s.ByNode {
		for _, flow := range flows {
			delivered := slices.ContainsFunc(flow.GetFailovers(), func(f *doctorv1.Failover) bool { return f.GetConnector() == name })
			if delivered && s.at(node, name).GetRefused() < refusalsToDoubt {
				return true
			}
		}
	}
	return false
}

// Outbound names the connectors for all domains that have recently delivered mail. Without any, it gives the answer of routing. It leaves
// out those that have failed and have accepted no mail since, and is nil if none remains.
func (s Flows) Outbound(findings []*doctorv1.Finding) *doctorv1.Outcome {
	out := s.delivering(faultsIn(findings))
	if len(out.GetConnectors()) == 0 {
		out = proto.CloneOf(s.Routes.DefaultRoute())
	}
	if out.GetKind() == doctor.Routed {
		out.Connectors = slices.DeleteFunc(out.GetConnectors(), s.hasFailed)
	}
	if len(out.GetConnectors()) == 0 {
		return nil
	}
	out.SomeDeferred = slices.ContainsFunc(out.GetConnectors(), s.isInDoubt)
	return out
}

// delivering names the connectors for all domains, or their backups, whose deliveries still stand for the present.
func (s Flows) delivering(faults []*doctorv1.Finding) *doctorv1.Outcome {
	sent := &doctorv1.Outcome{Kind: doctor.Sent, SentAgoMs: math.MaxInt64}
	for _, k := range s.Map.GetConnectors() {
		if k.GetTargetGroup() != "" || !slices.ContainsFunc(k.GetAddressSpaces(), doctor.IsAll) {
			continue
		}
		names, ago := []string{k.GetName()}, s.sentAgo(k.GetName())
		fails := slices.ContainsFunc(faults, func(f *doctorv1.Finding) bool { return f.GetObject() == objectOf(k) && f.GetOutcome() != nil })
		switch backups := s.failedOver(k.GetName(), faults); {
		case backups == nil && (!s.acceptsMail(k.GetName(), faults) || s.hasFailed(k.GetName())):
			continue
		case backups == nil:
		case fails || backups.GetSmartHost() != "":
			names, ago = backups.GetConnectors(), backups.GetSentAgoMs()
		default: // The connector has recovered, and has had no mail since.
			continue
		}
		if ago < math.MaxInt64 {
			sent.Connectors, sent.SentAgoMs = union(sent.GetConnectors(), names), min(sent.GetSentAgoMs(), ago)
		}
	}
	return sent
}

// acceptsMail reports whether a connector has recently delivered its mail on some node, and has not begun to refuse mail there since.
// A few wrong addresses in a row are everyday, so refusals count only if a check has found a fault too.
func (s Flows) acceptsMail(name string, faults []*doctorv1.Finding) bool {
	object := objectOf(s.connectorNamed(name))
	faulty := slices.ContainsFunc(faults, func(f *doctorv1.Finding) bool { return f.GetObject() == object || f.GetFault() == name })
	for node := range s.ByNode {
		flow := s.at(node, name)
		refuses := faulty && flow.GetRefused() >= refusalsToDoubt
		if flow.SentAgoMs != nil && !refuses && !s.isOnTrial(node, name) {
			return true
		}
	}
	return false
}

// hasFailed reports whether a connector turns all mail away. Fewer messages may be greylisted, and bounces may be the dead addresses of a list.
func (s Flows) hasFailed(name string) bool {
	return s.refusesEverywhere(name, func(f *doctorv1.ConnectorFlow) bool {
		return f.GetRefused() >= refusalsToFail && (f.GetDeferred() > 0 || len(f.GetFailovers()) > 0)
	})
}

// isInDoubt is the stricter test for a connector that would be offered in the place of another.
func (s Flows) isInDoubt(name string) bool {
	return s.refusesEverywhere(name, func(f *doctorv1.ConnectorFlow) bool {
		return f.GetRefused() >= refusalsToDoubt || f.GetDeferred() > 0 && (f.GetRefused() > 0 || f.SentAgoMs == nil)
	})
}

// refusesEverywhere reports whether a connector refuses mail or is on trial on some node, and has lately delivered on no other.
func (s Flows) refusesEverywhere(name string, refuses func(*doctorv1.ConnectorFlow) bool) (somewhere bool) {
	for node := range s.ByNode {
		switch flow := s.at(node, name); {
		case refuses(flow), s.isOnTrial(node, name):
			somewhere = true
		case flow.SentAgoMs != nil:
			return false
		}
	}
	return somewhere
}

// shows reports whether a finding gives a connector this cause.
func shows(findings []*doctorv1.Finding, name string, cause Cause) bool {
	return slices.ContainsFunc(findings, func(f *doctorv1.Finding) bool {
		of, its := CauseOf(f)
		return of == name && its == cause
	})
}

// isOnTrial reports whether a connector has failed on a node since its last delivery there. A host that hangs refuses no message.
func (s Flows) isOnTrial(node, name string) bool {
	return slices.ContainsFunc(s.connectorNamed(name).GetBridgeheads(), func(b *topologyv1.Bridgehead) bool {
		return b.GetServer() == node && b.GetDegraded() == linkstatev1.Degradation_DEGRADATION_ON_TRIAL
	})
}

// at returns the flow of a connector on a node, which is empty if it has had no mail there.
func (s Flows) at(node, name string) *doctorv1.ConnectorFlow {
	if i := slices.IndexFunc(s.ByNode[node], func(f *doctorv1.ConnectorFlow) bool { return f.GetConnector() == name }); i >= 0 {
		return s.ByNode[node][i]
	}
	return new(doctorv1.ConnectorFlow)
}

// sentAgo returns the age of the last delivery of a connector's own mail on any node, or the highest number.
func (s Flows) sentAgo(name string) int64 {
	ago := int64(math.MaxInt64)
	for node := range s.ByNode {
		if flow := s.at(node, name); flow.SentAgoMs != nil {
			ago = min(ago, flow.GetSentAgoMs())
		}
	}
	return ago
}

func (s Flows) deferred(name string) (messages int64) {
	for node := range s.ByNode {
		messages += s.at(node, name).GetDeferred()
	}
	return messages
}

func objectOf(k *topologyv1.Connector) string { return k.GetKind() + "/" + k.GetName() }

func union(a, b []string) []string {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(a, b))))
}
