package top

import (
	"cmp"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/postroad/postroad/node/mail"
)

// metrics count by the same rules as the tables, so their sum over all nodes has each message once.
type metrics struct {
	entered                           prometheus.Counter
	delivered, sent, deferred, failed prometheus.Counter
	connectors, errors, deliveries    *prometheus.CounterVec
	delay                             prometheus.Histogram
}

func newMetrics(r prometheus.Registerer) *metrics {
	with := promauto.With(r)
	outcomes := with.NewCounterVec(prometheus.CounterOpts{
		Name: "postroad_recipients_total", Help: "Recipients by outcome: delivered (to a mailbox), sent (to an outside host), " +
			"deferred (at the first attempt) or failed. Hand-overs between nodes do not count.",
	}, []string{"outcome"})
	return &metrics{
		entered: with.NewCounter(prometheus.CounterOpts{
			Name: "postroad_entered_messages_total",
			Help: "Messages that entered the organisation at this node, including bounces. Mail from other nodes does not count.",
		}),
		delivered: outcomes.WithLabelValues("delivered"), sent: outcomes.WithLabelValues("sent"),
		deferred: outcomes.WithLabelValues("deferred"), failed: outcomes.WithLabelValues("failed"),
		connectors: with.NewCounterVec(prometheus.CounterOpts{
			Name: "postroad_connector_recipients_total", Help: "Recipients whose mail was handed over a connector.",
		}, []string{"connector"}),
		deliveries: with.NewCounterVec(prometheus.CounterOpts{
			Name: "postroad_deliveries_total",
			Help: "Recipients handed to an outside host, a mailbox or another node, by connector and by the TLS of that hop: " +
				"none (clear text), encrypted, verified, or local (no network, as for a maildir).",
		}, []string{"connector", "tls"}),
		errors: with.NewCounterVec(prometheus.CounterOpts{
			Name: "postroad_delivery_errors_total",
			Help: "Recipients that failed, or were deferred at the first attempt, by the first two numbers of the status code, such as 5.1.",
		}, []string{"status"}),
		delay: with.NewHistogram(prometheus.HistogramOpts{
			Name:    "postroad_delivery_delay_seconds",
			Help:    "Time from the acceptance of a message by the first node to each hand-over to a mailbox or an outside host.",
			Buckets: []float64{0.1, 0.3, 1, 3, 10, 30, 60, 300, 900, 3600, 4 * 3600, 24 * 3600},
		}),
	}
}

func (m *metrics) grown(from, to *totals) {
	m.entered.Add(float64(to.counts[messages] - from.counts[messages]))
	m.delivered.Add(float64(to.delivered - from.delivered))
	m.sent.Add(float64(to.sent - from.sent))
	m.deferred.Add(float64(to.counts[deferred] - from.counts[deferred]))
	m.failed.Add(float64(to.counts[failed] - from.counts[failed]))
}

func (m *metrics) count(e *mail.Event) {
	n := float64(len(e.Recipients))
	switch {
	case e.Kind == mail.EventSend, e.Kind == mail.EventDeliver:
		m.deliveries.WithLabelValues(cmp.Or(e.Connector, noConnector), e.TLS.Level()).Add(n)
		if name := connectorOf(e); name != "" {
			m.connectors.WithLabelValues(name).Add(n)
		}
		if e.Tally.Counts&mail.CountsOut != 0 {
			m.delay.Observe(max(e.At.Sub(e.Origin.Time()), 0).Seconds())
		}
	case e.Kind == mail.EventFail, e.Kind == mail.EventDefer && e.Tally.Counts&mail.CountsDeferral != 0:
		m.errors.WithLabelValues(subjectOf(e.Status)).Add(n)
	}
}

// subjectOf returns the class and subject of a status code. Other hosts choose the code, so only
// the 16 pairs of RFC 3463 become labels.
func subjectOf(status string) string {
	if len(status) <= 3 || status[1] != '.' || status[3] != '.' {
		return "other"
	}
	failureClass := status[0] == '4' || status[0] == '5'
	knownSubject := '0' <= status[2] && status[2] <= '7'
	if failureClass && knownSubject {
		return status[:3]
	}
	return "other"
}
