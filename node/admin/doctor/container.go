package doctor

import "fmt"

// Codes of the checks for hosts that run in a container.
const (
	ConfigNotApplied   = "config-not-applied"
	SpoolNotPersistent = "spool-not-persistent"
	Steward            = "steward"
)

var containerChecks = []Check{
	{Code: ConfigNotApplied, Area: Host, Limit: localLimit, Cheap: true, Causes: []string{EtcdUnreachable},
		Passed: "No mounted file and no changed flag waits to be applied.",
		Impact: Endangers, Title: "a change of the configuration is not applied",
		Explanation: "`postroad init --foreground` could not apply the [mounted file](../containers.md#mount-configuration-files), a changed " +
			"flag or `node.yaml`. The host keeps running with its earlier configuration."},
	{Code: SpoolNotPersistent, Area: Host, Limit: localLimit, Cheap: true, Passed: "The spool outlives the node's container, if it has one.",
		Impact: Endangers, Title: "the spool would be lost with its container",
		Explanation: "The node runs in Postroad's image, and its spool is on no volume, on an anonymous volume, on an `emptyDir` or in memory. " +
			"Mail that the node has accepted is lost when the container is replaced."},
	{Code: Steward, Area: Host, Limit: localLimit, Cheap: true, Passed: "No steward of a pod is in trouble.",
		Impact: Endangers, Title: "the steward of a pod is in trouble",
		Explanation: "In Kubernetes, the steward of a pod does not run, or keeps failing at a task: it cannot join, apply the chart's values, " +
			"remove a surplus pod, publish ca.crt or copy a backup into its Secret. The check also warns for a day after mail may have been lost " +
			"with a volume, and when a pod has left mail on its volume that no other pod has."},
}

// NotApplied returns the finding for a file or a flag that the configuration does not follow.
func NotApplied(source, reason, cure string) Finding {
	return Finding{Code: ConfigNotApplied, Result: Fail, Object: source, Cure: cure,
		Text: "This is not applied: " + reason}
}

// TransientSpool returns the finding for a data folder that goes with its container. where is like "on no volume".
func TransientSpool(data, where string) Finding {
	return Finding{Code: SpoolNotPersistent, Result: Warn, Object: data,
		Text:  fmt.Sprintf("The spool is %s. Queued mail is lost when the container is removed or replaced.", where),
		Cure:  fmt.Sprintf("Wait until `postroadctl queue list` shows no mail. Then make a new container with a named volume, as in `-v postroad:%s`.", data),
		InPod: advise("Wait until `postroadctl queue list` shows no mail. Then install the chart again with a persistence.storageClass that keeps its volumes.")}
}
