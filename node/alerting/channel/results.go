package channel

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/postroad/postroad/node/httppost"
	channelv1 "github.com/postroad/postroad/proto/postroad/channel/v1"
	"github.com/postroad/postroad/store/directory"
)

// Results says how this node fares with each channel to which it may send. It uses no network.
func (s *Sender) Results() (all []*channelv1.ChannelResult) {
	for _, ch := range s.cfg.Directory().ChannelsOf(s.cfg.Server) {
		all = append(all, s.result(ch))
	}
	return all
}

// Test tries the channel of that name, or without a name all channels, if this node may send to them.
func (s *Sender) Test(ctx context.Context, name string) []*channelv1.ChannelResult {
	channels := slices.DeleteFunc(s.cfg.Directory().ChannelsOf(s.cfg.Server), func(ch directory.Channel) bool { return name != "" && ch.Name != name })
	all := make([]*channelv1.ChannelResult, len(channels))
	var trying sync.WaitGroup
	for i, ch := range channels {
		trying.Go(func() {
			// The result has the error, and also that of a single recipient among several.
			if directory.IsHeartbeat(ch) {
				_ = s.Beat(ctx, ch)
			} else {
				_ = s.Send(ctx, ch, []Notice{{Code: "channel", Object: directory.KindChannel + "/" + ch.Name, Result: Test,
					Text: "This is a test. Alerts will arrive here."}})
			}
			all[i] = s.result(ch)
		})
	}
	trying.Wait()
	return all
}

func (s *Sender) result(ch directory.Channel) *channelv1.ChannelResult {
	r := &channelv1.ChannelResult{Channel: ch.Name, Type: directory.ChannelTypeName(ch.Spec), Node: s.cfg.Server}
	ways, err := s.prepare(ch)
	for _, w := range ways {
		if c, ok := s.cfg.Directory().SMTPConnector(w.Hop.Exit); ok && !slices.Contains(r.Connectors, directory.KindSMTPConnector+"/"+c.Name) {
			r.Connectors = append(r.Connectors, directory.KindSMTPConnector+"/"+c.Name)
		}
	}
	if last, ok := s.lastAttempt(ch); ok && err == nil {
		r.Outcome = channelv1.Outcome_OUTCOME_ACCEPTED
		r.AttemptedUnixMs = last.time.UnixMilli()
		err = last.err
	}
	if e, ok := errors.AsType[*httppost.Error](err); ok {
		r.Outcome = channelv1.Outcome_OUTCOME_FAILED
		r.Reason = e.Text
		r.Cure = e.Cure
	}
	if _, ok := errors.AsType[elsewhere](err); ok {
		r.Outcome = channelv1.Outcome_OUTCOME_ELSEWHERE
		r.Cure = ""
	}
	return r
}
