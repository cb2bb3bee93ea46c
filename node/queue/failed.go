package queue

import (
	"bytes"
	"slices"
	"time"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/header"
	"github.com/postroad/postroad/node/queue/schedule"
)

// FailedMatcher returns a function that matches a filter against recipient i of a failed message, which is no longer in the
// spool. outcomes[i] belongs to targets[i].
func (r *Runner) FailedMatcher(f *filter.Filter, node string, destination func(schedule.Info) string,
	env *mail.Envelope, targets []mail.Target, outcomes []mail.Outcome, content mail.Content) func(i int) bool {
	d := &details{c: r.c, id: env.ID}
	now := time.Now()
	if slices.ContainsFunc(f.Comparisons(), func(c filter.Compare) bool { return c.Field == filter.Header }) {
		if fields, err := header.Of(content); err == nil { // after an error, details tries the spool and the verdict is unknown
			d.content = bytes.NewReader(fields.Bytes())
		}
	}
	all := make([]string, len(targets))
	for i, t := range targets {
		all[i] = addressOf(t)
	}
	shared := newEntryFacts()
	return func(i int) bool {
		it := &Item{Envelope: env, Target: targets[i], Created: env.Created.UnixMilli(), details: d, shared: shared}
		it.Queue = schedule.Info{ID: mail.QueueFailed, Destination: targets[i].Destination, Connector: outcomes[i].Connector}
		// As in [Matcher], the message has to match as a whole, and with this recipient alone.
		rec := &itemRecord{it, QueueRecord{node, &it.Queue, destination}, all, []string{outcomes[i].Explained()}, now}
		if !f.Match(failedRecord{rec}) {
			return false
		}
		rec.to = all[i : i+1]
		return f.Match(failedRecord{rec})
	}
}

// failedRecord is an itemRecord whose state is always mail.QueueFailed.
type failedRecord struct{ *itemRecord }

func (r failedRecord) Text(f filter.Field) ([]string, bool) {
	if f == filter.State {
		return []string{mail.QueueFailed}, true
	}
	return r.itemRecord.Text(f)
}
