package doctor

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/linkstate"
	"github.com/postroad/postroad/node/admin/verify"
	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
	linkstatev1 "github.com/postroad/postroad/proto/postroad/linkstate/v1"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
)

// Codes of the checks about links that half work.
const (
	LinkDegraded = "link-degraded"
	SpareRefuses = "spare-refuses"
)

var linkDegradedCheck = Check{Code: LinkDegraded, Area: Cluster, Limit: localLimit, Cheap: true,
	Causes: []string{HostHidden, NodeSilent, PortClosed, NodeRefusesMail, PathMTU, NodeTakesNoMail, DiskSlow, CertExpired, LinkDown,
		SmartHostName, SmartHost, SmartHostTLS, SmartHostLogin, LMTP, ProviderHold},
	Passed: "No link is degraded.",
	Impact: Endangers, Title: "a connector is degraded",
	Explanation: "A connector is up, but mail makes poor progress over it at one bridgehead. The WAN link loses packets, or the next host " +
		"refuses connections, is silent, defers all mail or does not reply to the end of a message. " +
		"It may also refuse authentication, or deny the account the permission to send. The finding gives the last error or the packet loss. " +
		"Mail fails over to a healthy route if there is one, unless the connector has `onLinkDown: hold` or `suppressStateChanges`. The bridgehead " +
		"probes the link, and uses it again when it recovers. If a smart host defers new messages, " +
		"the warning lasts until it accepts one."}

var spareRefusesCheck = Check{Code: SpareRefuses, Area: Cluster, Limit: localLimit, Cheap: true,
	Passed: "No backup has refused mail.",
	Impact: Endangers, Title: "a backup refuses mail",
	Explanation: "Mail failed over to a backup connector or to a later entry of `smartHosts`, and that host refused it. The mail was not " +
		"bounced. It returns to its usual connector or smart host, and stays queued while that is down. The warning ends " +
		"a day after the last refusal, or when the node restarts. It also ends if the backup accepts such mail an hour or more after that refusal."}

// DegradedLinks judges the connectors over which a node sends.
func DegradedLinks(node string, m *topologyv1.ShowResponse) (found []Finding) {
	for _, k := range m.GetConnectors() {
		i := slices.IndexFunc(k.GetBridgeheads(), func(b *topologyv1.Bridgehead) bool {
			return b.GetServer() == node && b.GetDegraded() != linkstatev1.Degradation_DEGRADATION_UNSPECIFIED
		})
		// The map lists a connector once for each routing group to which it leads.
		if i < 0 || slices.ContainsFunc(found, func(f Finding) bool { return f.Object == connector(k) }) {
			continue
		}
		b := k.GetBridgeheads()[i]
		if !verify.IsDegraded(b.GetDegraded()) {
			// The trial may still fail, so notices must not give the all-clear yet.
			f := Undecided(LinkDegraded, fmt.Sprintf("The connector %s is being probed at %s. The next message shows whether it works again.", k.GetName(), node))
			f.Object = connector(k)
			found = append(found, f)
			continue
		}
		f := Finding{Code: LinkDegraded, Result: Warn, Object: connector(k), Outcome: new(doctorv1.Outcome),
			Fault: degradationFault(k, b.GetDegraded()),
			Text: fmt.Sprintf("The connector %s is degraded: %s This began on %s.",
				k.GetName(), sentence(b.GetReason()), date(time.UnixMilli(b.GetSinceUnixMs()))),
			Cure:  cmp.Or(fixForTLS(b.GetReason()), degradedCure(b.GetDegraded())) + " " + probedUntilUp,
			Paste: "postroadctl linkstate list", Remedy: remedy(ShowMap)}
		if hosts := k.GetSmartHosts(); len(hosts) > 0 { // A timeout names neither the host nor the port.
			f.Text += " The connector sends to " + firstFew(hosts) + "."
		}
		for _, remote := range k.GetRemoteBridgeheads() {
			f.DependsOn = append(f.DependsOn, server(remote))
		}
		found = append(found, f)
	}
	return found
}

// degradationFault names the fault behind a degraded connector. A host that defers mail is the same fault as the mail that stalls
// there, which [Queues] names after the connector.
func degradationFault(k *topologyv1.Connector, cause linkstatev1.Degradation) string {
	if cause == linkstatev1.Degradation_DEGRADATION_DEFERRING {
		return k.GetName()
	}
	return connector(k) + " " + cause.String()
}

// DeferringHost is a connector whose first smart host has accepted none of its latest new messages.
type DeferringHost struct {
	Connector, Reply string
	Messages         int
}

// WithDeferringHost adds a host to the findings of [DegradedLinks]. It passes probes, so link state has it as healthy or on trial
// most of the time.
func WithDeferringHost(found []Finding, h DeferringHost, m *topologyv1.ShowResponse) []Finding {
	i := slices.IndexFunc(m.GetConnectors(), func(k *topologyv1.Connector) bool { return k.GetName() == h.Connector })
	if i < 0 || !isHealthyAnywhere(m.GetConnectors()[i]) {
		return found
	}
	object := connector(m.GetConnectors()[i])
	if slices.ContainsFunc(found, func(f Finding) bool { return f.Object == object && f.Result == Warn }) {
		return found
	}
	return append(slices.DeleteFunc(found, func(f Finding) bool { return f.Object == object }), Finding{
		Code: LinkDegraded, Result: Warn, Object: object, Outcome: new(doctorv1.Outcome),
		Fault: degradationFault(m.GetConnectors()[i], linkstatev1.Degradation_DEGRADATION_DEFERRING),
		Text: fmt.Sprintf("The connector %s is degraded: %s That host has deferred %s, and accepted none since.",
			h.Connector, sentence(h.Reply), syntax.Count(h.Messages, "new message")),
		Cure: "Check the status page or the log of that host, or send the error to its operator. The warning ends when the host accepts a message.",
	})
}

// isHealthyAnywhere reports whether link state knows no fault of a connector at one of its bridgeheads.
func isHealthyAnywhere(k *topologyv1.Connector) bool {
	if !k.GetUp() || k.GetDisabled() || k.GetBeyondPartition() || k.GetDrain() == "hard" {
		return false
	}
	failsAll := func(b *topologyv1.Bridgehead) bool {
		return b.GetAvoided() && linkstate.Degradation(b.GetDegraded()).OfAllBridgeheads()
	}
	healthy := func(b *topologyv1.Bridgehead) bool { return b.GetUp() && !verify.IsDegraded(b.GetDegraded()) }
	return !slices.ContainsFunc(k.GetBridgeheads(), failsAll) && slices.ContainsFunc(k.GetBridgeheads(), healthy)
}

const (
	probedUntilUp = "Postroad probes the connector, and returns it to service when it recovers."
	muteHostFix   = "The next host accepts connections, but its mail service does not reply. Check its load, its DNS and its filters, or tell its operator."
)

func degradedCure(cause linkstatev1.Degradation) string {
	switch cause {
	case linkstatev1.Degradation_DEGRADATION_LOSSY:
		return "Find where the network loses packets, for example with mtr from the bridgehead to the next host, and report it to the network's operator."
	case linkstatev1.Degradation_DEGRADATION_REFUSING:
		return "Check that the name of the next host resolves, that its mail service runs, and that no firewall or connection limit blocks it. " +
			"If the host refuses authentication, correct the connector's credentials."
	case linkstatev1.Degradation_DEGRADATION_MUTE:
		return muteHostFix
	case linkstatev1.Degradation_DEGRADATION_FORBIDDEN:
		return "Give the connector's account the permission to send at the provider. The refusal applies to all bridgeheads."
	case linkstatev1.Degradation_DEGRADATION_DEFERRING:
		return "The next host answers with a temporary server error. Check its status page or its log, or send its reply to its operator."
	case linkstatev1.Degradation_DEGRADATION_HANGING:
		return "The next host receives messages and does not confirm them. Check its content filter and its disk, or tell its operator."
	}
	return "Check that no firewall, tunnel or hosting provider blocks the port, and that the next host is not overloaded."
}

// RefusingSpare is a backup connector, or a later entry of smartHosts, that has refused mail.
type RefusingSpare struct {
	// Connector is empty for mail that leaves without a connector, and Around if the usual connector has been deleted.
	Connector, Around string
	NextHop           string
	// LaterHost says that the backup is a later entry of the smart hosts of Connector.
	LaterHost bool
	// Reply and At are those of the latest refusal, and Refused counts recipients.
	Reply   string
	At      time.Time
	Refused int
	// Sender is that of the latest refused message, if it is outside our domains and nothing replaces it.
	Sender string
}

// RefusingSpares judges the spare exits of a node. Their findings are no effects of the degraded link, because they need a cure of their own.
func RefusingSpares(node string, spares []RefusingSpare, m *topologyv1.ShowResponse) (found []Finding) {
	for _, s := range spares {
		object, spare, usual := server(node), s.NextHop, "its usual connector"
		if s.Connector != "" {
			spare = s.Connector + " (" + s.NextHop + ")"
		}
		if i := slices.IndexFunc(m.GetConnectors(), func(k *topologyv1.Connector) bool { return k.GetName() == s.Connector }); i >= 0 {
			object = connector(m.GetConnectors()[i])
		}
		if s.Around != "" {
			usual = "the connector " + s.Around
		}
		backup := "the backup " + spare
		if s.LaterHost {
			backup, usual = "a later smart host of "+spare, "an earlier smart host"
		}
		found = append(found, Finding{Code: SpareRefuses, Result: Warn, Object: object,
			Text: fmt.Sprintf("Mail was refused by %s. The mail, for %s, was not bounced. It returns to %s, and stays queued while that is down. "+
				"The last refusal was on %s: %s", backup, syntax.Count(s.Refused, "recipient"), usual, date(s.At), sentence(s.Reply)),
			Cure: fmt.Sprintf("Allow the IP address of %s, the sender and the size of such mail at the backup. "+
				"Otherwise the backup cannot send that mail during an outage.", node)})
		suggestSenderPolicy(&found[len(found)-1], s.Connector, s.Sender)
	}
	return found
}
