package console

import (
	"time"

	"github.com/postroad/postroad/node/admin/view"
	channelv1 "github.com/postroad/postroad/proto/postroad/channel/v1"
)

// channelList is the last result of each channel on each node.
type channelList struct {
	Table   table
	Absence string
}

func latestChannels(r *request) func() channelList {
	read := latest(r, "channels", live, func(r *request) (*channelv1.ListChannelsResponse, error) {
		return channelv1.NewChannelServiceClient(r.conn).ListChannels(r.Context(), &channelv1.ListChannelsRequest{AllNodes: true})
	})
	return func() channelList {
		answer := read()
		results := answer.Value.GetResults()
		list := channelList{Table: table{Notes: view.ChannelRemarks(results, true)}, Absence: answer.absence()}
		for _, name := range []string{"CHANNEL", "TYPE", "NODE", "LAST RESULT", "LAST ATTEMPT"} {
			list.Table.Columns = append(list.Table.Columns, column{Column: view.Column{Name: name}})
		}
		levels := map[channelv1.Outcome]string{channelv1.Outcome_OUTCOME_ACCEPTED: good, channelv1.Outcome_OUTCOME_FAILED: bad}
		for _, c := range results {
			when := "-"
			if c.GetAttemptedUnixMs() != 0 {
				when = view.RoughSpan(r.now.Sub(time.UnixMilli(c.GetAttemptedUnixMs()))) + " ago"
			}
			list.Table.Rows = append(list.Table.Rows, row{Cells: []cell{{Text: c.GetChannel()}, {Text: c.GetType()},
				{Text: c.GetNode(), Link: nodeLink(c.GetNode())}, {Text: view.ChannelOutcome(c), Level: levels[c.GetOutcome()]}, {Text: when}}})
		}
		return list
	}
}
