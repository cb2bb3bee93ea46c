package webhook

import (
	"cmp"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/postroad/postroad/node/httppost"
	nodev1 "github.com/postroad/postroad/proto/postroad/node/v1"
)

// Status describes each webhook. It does no I/O.
func (s *Set) Status() (all []*nodev1.WebhookStatus) {
	for _, h := range s.all() {
		h.locked(func() {
			b := &h.backlog
			st := &nodev1.WebhookStatus{
				Name: h.settings.Load().Name, Backlog: int64(b.len()), OldestUnixMs: unixMs(b.oldest(time.Now())), FailingSinceUnixMs: unixMs(b.failingSince),
				Sent: h.sent, FailedRequests: h.failed, Dropped: h.dropped, LastDropUnixMs: unixMs(h.lastDrop),
			}
			if b.lastFailure != nil {
				st.LastError, st.Cure = b.lastFailure.Text, b.lastFailure.Cure
			}
			all = append(all, st)
		})
	}
	return all
}

func unixMs(t time.Time) int64 {
	if t.IsZero() {
		return 0
	}
	return t.UnixMilli()
}

// Faults says, by the names of webhooks, what is wrong with them on this node. It reads their files, and sends nothing.
func (s *Set) Faults() map[string]*httppost.Error {
	faults := map[string]*httppost.Error{}
	for _, h := range s.all() {
		w := h.settings.Load()
		_, badURL := readURL(w.Spec)
		_, badKey := readKeys(w.Spec.GetSecretFiles())
		switch {
		case w.invalid != nil:
			faults[w.Name] = &httppost.Error{Text: "its filter cannot be read, so no mail is selected: " + w.invalid.Error(), Cure: "upgrade the node"}
		case h.unreadable != nil:
			faults[w.Name] = &httppost.Error{Text: "its backlog cannot be read: " + h.unreadable.Error(), Cure: "restart the node, which repairs its spool"}
		case badURL != nil || badKey != nil:
			faults[w.Name] = failureOf(cmp.Or(badURL, badKey))
		}
	}
	return faults
}

func descriptions() (backlog, requests, dropped *prometheus.Desc) {
	return prometheus.NewDesc("postroad_webhook_backlog_events", "Events that wait for a webhook's receiver.", []string{"webhook"}, nil),
		prometheus.NewDesc("postroad_webhook_requests_total", "Requests to a webhook's receiver, by result: sent or failed.", []string{"webhook", "result"}, nil),
		prometheus.NewDesc("postroad_webhook_dropped_events_total", "Events that a webhook's receiver will never get.", []string{"webhook"}, nil)
}

// Describe implements [prometheus.Collector].
func (s *Set) Describe(ch chan<- *prometheus.Desc) {
	backlog, requests, dropped := descriptions()
	ch <- backlog
	ch <- requests
	ch <- dropped
}

// Collect implements [prometheus.Collector].
func (s *Set) Collect(ch chan<- prometheus.Metric) {
	backlog, requests, dropped := descriptions()
	for _, w := range s.Status() {
		ch <- prometheus.MustNewConstMetric(backlog, prometheus.GaugeValue, float64(w.GetBacklog()), w.GetName())
		ch <- prometheus.MustNewConstMetric(requests, prometheus.CounterValue, float64(w.GetSent()), w.GetName(), "sent")
		ch <- prometheus.MustNewConstMetric(requests, prometheus.CounterValue, float64(w.GetFailedRequests()), w.GetName(), "failed")
		ch <- prometheus.MustNewConstMetric(dropped, prometheus.CounterValue, float64(w.GetDropped()), w.GetName())
	}
}
