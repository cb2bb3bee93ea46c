package view

import (
	"fmt"
	"slices"

	"github.com/postroad/postroad/node/admin/verify"
	channelv1 "github.com/postroad/postroad/proto/postroad/channel/v1"
)

// Channels lists how each node fares with each channel.
func Channels(results []*channelv1.ChannelResult) Table {
	t := NewTable("CHANNEL", "TYPE", "NODE", "RESULT")
	for _, r := range results {
		t.Add(r.GetChannel(), r.GetType(), r.GetNode(), ChannelOutcome(r))
	}
	return t
}

// ChannelOutcome returns a result in a few words.
func ChannelOutcome(r *channelv1.ChannelResult) string {
	switch r.GetOutcome() {
	case channelv1.Outcome_OUTCOME_ACCEPTED:
		return "accepted"
	case channelv1.Outcome_OUTCOME_FAILED:
		return "failed"
	case channelv1.Outcome_OUTCOME_ELSEWHERE:
		return "skipped: another node sends this mail"
	}
	return "not tried yet"
}

// ChannelRemarks explains the failures, and says what an accepted message does not prove. complete says
// that the results are those of all channels.
func ChannelRemarks(results []*channelv1.ChannelResult, complete bool) (remarks []string) {
	for _, r := range results {
		switch {
		case r.GetOutcome() == channelv1.Outcome_OUTCOME_FAILED:
			remarks = append(remarks, fmt.Sprintf("%s on %s: %s; %s.", r.GetChannel(), r.GetNode(), r.GetReason(), r.GetCure()))
		case r.GetOutcome() == channelv1.Outcome_OUTCOME_ACCEPTED && r.GetType() == "teams":
			remarks = append(remarks, r.GetChannel()+": Teams accepts a message before its workflow runs. Check in Teams that the card has appeared.")
		}
	}
	if connector := verify.SoleConnector(results); complete && connector != "" {
		remarks = append(remarks, "Every channel is mail through "+connector+", so no alert arrives when that connector fails. Add a channel of another type.")
	}
	return slices.Compact(remarks)
}
