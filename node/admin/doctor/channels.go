package doctor

import (
	channelv1 "github.com/postroad/postroad/proto/postroad/channel/v1"
	"github.com/postroad/postroad/store/directory"
)

// Codes of the checks about the channels that get notices.
const (
	NoChannel    = "no-channel"
	ChannelFails = "channel"
)

// NoChannelInDemo is the text with which the check is skipped although there is no channel.
const NoChannelInDemo = "The node listens on a loopback address, as in a demo."

// NoChannel is not Cheap, or it would raise an alert in each organisation that relies on Prometheus.
var channelChecks = []Check{
	{Code: NoChannel, Area: Cluster, Limit: localLimit, Passed: "The organisation has a channel for alerts.",
		Impact: Advice, Title: "alerts are not set up",
		NextStep: "Set up alerts by adding a channel.",
		Explanation: "The organisation has no Channel, so no alert is sent when a check fails, unless Prometheus watches the nodes. " +
			"[Monitoring](../monitoring.md) shows how to add one."},
	{Code: ChannelFails, Area: World, Limit: localLimit, Cheap: true, Causes: []string{LinkDown, ProviderHold, SmartHost},
		Passed: "No channel has failed.",
		Impact: Endangers, Title: "a channel for alerts does not work",
		Explanation: "A node cannot read the URL of a Channel, or its last alert, test or heartbeat was not accepted. The check sends nothing " +
			"itself. The warning ends when the node next reaches the channel, as with `postroadctl notify test`."},
}

// HasChannel asks for a channel, except in a demo.
func HasChannel(conf *directory.Configuration, demo bool) []Finding {
	switch {
	case len(conf.Channels()) > 0:
		return nil
	case demo:
		return []Finding{Skipped(NoChannel, NoChannelInDemo)}
	}
	const (
		write   = "Write the URL of Slack, Teams or ntfy into a file that the user postroad can read on each host, and apply a Channel like this one."
		steps   = "monitoring.md has the steps, also for mail and heartbeats."
		channel = "{kind: Channel, name: chat, spec: {type: slack, urlFile: /etc/postroad/chat.url}}"
	)
	return []Finding{{Code: NoChannel, Result: Warn, Object: "Organization/" + conf.Organization().Name,
		Text: "Alerts are not set up.",
		Cure: write + " " + manualOnHost + steps, Paste: applyCommand(channel), Remedy: remedy(AddChannel),
		InImage: &Variant{Cure: write + " " + instruction(manualInImage+steps) + " " + addToMountedFile, Paste: channel},
		InPod: &Variant{Cure: "Put the URL of Slack, Teams or ntfy into the key chat.url of a Secret, and list that Secret in secrets. " +
			instruction(manualInImage+steps) + " " + addToValues,
			Paste: "{kind: Channel, name: chat, spec: {type: slack, urlFile: /run/secrets/postroad/SECRET/chat.url}}"}}}
}

// Channels only warns, because mail does not depend on a channel and another node may reach it.
func Channels(results []*channelv1.ChannelResult) (found []Finding) {
	for _, r := range results {
		if r.GetOutcome() == channelv1.Outcome_OUTCOME_UNSPECIFIED {
			found = append(found, Finding{Code: ChannelFails, Result: Skip, Undecided: true, Object: directory.KindChannel + "/" + r.GetChannel(),
				Text: "The node has sent nothing to the channel since the node started or the channel was changed. `postroadctl notify test` tries it."})
		}
		if r.GetOutcome() != channelv1.Outcome_OUTCOME_FAILED {
			continue
		}
		text := "The last attempt to reach the channel has failed: "
		if r.GetAttemptedUnixMs() == 0 {
			text = "The node cannot send to the channel: "
		}
		found = append(found, Finding{Code: ChannelFails, Result: Warn, Object: directory.KindChannel + "/" + r.GetChannel(), DependsOn: r.GetConnectors(),
			Text: text + sentence(r.GetReason()), Cure: instruction(r.GetCure()) + " Then try the channel:",
			Paste: "postroadctl notify test " + shellWord(r.GetChannel())})
	}
	return found
}
