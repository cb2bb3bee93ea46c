package verify

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	channelv1 "github.com/postroad/postroad/proto/postroad/channel/v1"
)

// ChannelsTested returns an error if a node has failed to reach a channel, or if no node has sent to one.
func ChannelsTested(results []*channelv1.ChannelResult) error {
	if len(results) == 0 {
		return errors.New("no node that answered has a Channel to send to; the manual's page monitoring.md shows how to add one")
	}
	var failed []string
	for _, r := range results {
		reached := slices.ContainsFunc(results, func(other *channelv1.ChannelResult) bool {
			return other.GetChannel() == r.GetChannel() && other.GetOutcome() == channelv1.Outcome_OUTCOME_ACCEPTED
		})
		if !reached || r.GetOutcome() == channelv1.Outcome_OUTCOME_FAILED {
			failed = append(failed, r.GetChannel())
		}
	}
	if len(failed) > 0 {
		return fmt.Errorf("the test has failed for %s", strings.Join(slices.Compact(failed), ", "))
	}
	return nil
}

// SoleConnector returns a connector on which all these channels depend, or "". Nobody is told when it fails.
func SoleConnector(results []*channelv1.ChannelResult) string {
	if len(results) == 0 {
		return ""
	}
	for _, connector := range results[0].GetConnectors() {
		if !slices.ContainsFunc(results, func(r *channelv1.ChannelResult) bool { return !slices.Contains(r.GetConnectors(), connector) }) {
			return connector
		}
	}
	return ""
}
