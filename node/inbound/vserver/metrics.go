package vserver

import (
	"errors"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/zap"
)

// This file has the Prometheus metrics of the virtual servers, and the function refuse, which logs and counts a
// refusal.

// metrics has the counters that all virtual servers of a node share. The values of their labels are bounded by the
// configuration and by the reasons in replies.go.
type metrics struct {
	refused *prometheus.CounterVec
	replies *prometheus.CounterVec

	authenticated *prometheus.CounterVec
}

// newMetrics makes the counters. Unless r is nil, it registers them together with the collectors that read s.
func newMetrics(s *Set, r prometheus.Registerer) *metrics {
	m := &metrics{refused: prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "postroad_smtp_refused_total", Help: "Connections, senders, recipients and messages refused, by reason.",
	}, []string{"virtual_server", "reason"})}
	m.authenticated = prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "postroad_sender_authentication_total", Help: "Messages checked, by method (spf, dkim, dmarc) and result.",
	}, []string{"virtual_server", "method", "result"})
	m.replies = prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "postroad_smtp_error_replies_total", Help: "All 4xx and 5xx replies to SMTP clients, including those for protocol errors, by code.",
	}, []string{"virtual_server", "code"})
	if r != nil {
		r.MustRegister(m.refused, m.replies, m.authenticated, setCollector{s}, newOffenderCollector(s))
	}
	return m
}

// refuse logs and counts a refusal of this virtual server, and returns err for the protocol engine. While the node's
// configuration may be out of date, the line is marked as provisional, because the engine then makes every refusal
// temporary.
func (v *virtual) refuse(log *zap.Logger, event string, err error, fields ...zap.Field) error {
	if v.provisional() {
		log = log.With(zap.Bool("provisional", true))
	}
	return v.metrics.refuse(v.name, log, event, err, fields...)
}

// refuse logs a refusal as the given event, and returns err. A denial is also counted by its reason, and all denials
// are logged with the same keys, so that one search finds them. A temporary denial with a cause, such as a failed
// lookup, is a warning.
func (m *metrics) refuse(virtualServer string, log *zap.Logger, event string, err error, fields ...zap.Field) error {
	d, ok := errors.AsType[*denial](err)
	if !ok {
		log.Info(event, append(fields, zap.Error(err))...)
		return err
	}
	m.refused.WithLabelValues(virtualServer, d.reason).Inc()
	if !log.Core().Enabled(zap.WarnLevel) { // A replay logs nothing, and need not build the fields.
		return err
	}
	fields = append(fields, zap.String("reason", d.reason), zap.Int("code", d.Code), zap.Error(err))
	if d.setting != "" {
		fields = append(fields, zap.String("setting", d.setting))
	}
	if d.milter != "" {
		fields = append(fields, zap.String("milter", d.milter))
	}
	if d.check != "" {
		fields = append(fields, zap.String("check", d.check))
	}
	if d.zone != "" {
		fields = append(fields, zap.String("zone", d.zone))
	}
	if d.cause != nil && d.Code/100 == 4 {
		log.Warn(event, append(fields, zap.NamedError("cause", d.cause))...)
		return err
	}
	log.Info(event, fields...)
	return err
}

// setCollector reports the state and the open connections of each virtual server when metrics are scraped.
type setCollector struct{ s *Set }

// Describe implements prometheus.Collector.
func (c setCollector) Describe(ch chan<- *prometheus.Desc) { prometheus.DescribeByCollect(c, ch) }

// Collect implements prometheus.Collector.
func (c setCollector) Collect(ch chan<- prometheus.Metric) {
	connections := prometheus.NewDesc("postroad_smtp_connections", "Open connections from SMTP clients.", []string{"virtual_server"}, nil)
	state := prometheus.NewDesc("postroad_virtual_server_state", "1 for the virtual server's current state: running, paused, stopped, degraded or failed.",
		[]string{"virtual_server", "state"}, nil)
	for _, st := range c.s.Status() {
		ch <- prometheus.MustNewConstMetric(connections, prometheus.GaugeValue, float64(st.Connections), st.Name)
		ch <- prometheus.MustNewConstMetric(state, prometheus.GaugeValue, 1, st.Name, st.State)
	}
}
