package node

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/pprof"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"go.uber.org/zap"

	"github.com/postroad/postroad/internal/requestlimit"
	"github.com/postroad/postroad/node/admin/operator"
	"github.com/postroad/postroad/node/authority/trust"
	"github.com/postroad/postroad/node/observe/pressure"
	"github.com/postroad/postroad/node/pipeline"
	"github.com/postroad/postroad/store/catalog"
	"github.com/postroad/postroad/store/spool"
)

// observatory is where a node can be watched from: /metrics for Prometheus,
// /healthz (the process works) and /readyz (it takes mail) for balancers and
// supervisors.
type observatory struct {
	node     *Node
	registry *prometheus.Registry
	ledger   *accountant // once there is a spool
	// refused says why the node does not follow etcd's directory; set before it is ready.
	refused func() string
}

// newObservatory listens first of all, so that a supervisor can see a node that
// is still booting. Metrics "off" listens nowhere.
func newObservatory(n *Node, p *parts) (*observatory, error) {
	o := &observatory{node: n, registry: prometheus.NewRegistry(), refused: func() string { return "" }}
	o.registry.MustRegister(
		collectors.NewGoCollector(),
		collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "postroad_info", Help: "Always 1. The labels give the node's name and version.",
			ConstLabels: prometheus.Labels{"node": n.cfg.Name, "version": n.deps.Version},
		}, func() float64 { return 1 }),
	)
	if n.cfg.Metrics == metricsOff {
		return o, nil
	}
	l, err := net.Listen("tcp", n.cfg.Metrics)
	if err != nil {
		return nil, fmt.Errorf("metrics cannot listen: %w; stop the other program, or set metrics to another address or to off", err)
	}
	p.port(func() { _ = l.Close() })
	s := &http.Server{Handler: o.handler(), ReadHeaderTimeout: 5 * time.Second, ReadTimeout: 10 * time.Second, MaxHeaderBytes: 16 << 10,
		WriteTimeout: time.Minute, ErrorLog: zap.NewStdLog(n.log.Named("metrics"))}
	requestlimit.Guard(s)
	p.run("metrics", func(ctx context.Context) error {
		stop := context.AfterFunc(ctx, func() { _ = s.Close() })
		defer stop()
		if err := s.Serve(new(requestlimit.Lobby).Listener(l)); !errors.Is(err, http.ErrServerClosed) {
			return err
		}
		return nil
	})
	return o, nil
}

// maxScrapes bounds the copies of all metrics that are in memory. Anybody who reaches the port can ask for one.
const maxScrapes = 8

// handler takes no body, because the pages of pprof would parse it as a form.
func (o *observatory) handler() http.Handler { return http.MaxBytesHandler(o.routes(), 0) }

func (o *observatory) routes() *http.ServeMux {
	mux := http.NewServeMux()
	mux.Handle("/metrics", promhttp.HandlerFor(o.registry, promhttp.HandlerOpts{MaxRequestsInFlight: maxScrapes}))
	mux.HandleFunc("/healthz", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, "ok") })
	mux.HandleFunc("/readyz", o.readyz)
	if o.node.cfg.Pprof {
		mux.HandleFunc("/debug/pprof/", pprof.Index)
		mux.HandleFunc("/debug/pprof/profile", pprof.Profile)
		mux.HandleFunc("/debug/pprof/trace", pprof.Trace)
	}
	return mux
}

func (o *observatory) readyz(w http.ResponseWriter, _ *http.Request) {
	// The phase is read first, so that an answer never pairs the phase Started with a reason of the boot.
	phase := o.node.phase()
	r := o.node.readiness()
	if r.Clients == "" {
		phase = Started
	}
	w.Header().Set(PhaseHeader, string(phase))
	if r.Clients != "" {
		http.Error(w, r.Clients, http.StatusServiceUnavailable)
		return
	}
	fmt.Fprintln(w, "ready")
	// All nodes may refuse the same directory at once and take mail as before: a
	// balancer that left them out would turn an accident of etcd into an outage.
	if why := o.refused(); why != "" {
		fmt.Fprintln(w, "with its last good configuration:", why)
	}
	for _, v := range r.Closed {
		fmt.Fprintf(w, "except at VirtualServer/%s: %s\n", v.VirtualServer, v.Clients)
	}
}

// watch adds what the stages can tell at any moment.
func (o *observatory) watch(p *pipeline.Pipeline, op *operator.Operator, s *spool.Spool, c *catalog.Catalog, pressed *pressure.Sampler) {
	o.watchLinkState(p, op)
	o.watchCertificate()
	o.gauge("postroad_spool_messages", "Queued messages: accepted, and not yet finished for all recipients.",
		func() float64 { return float64(s.Stats().Messages) })
	o.gauge("postroad_spool_quarantined_messages", "Messages in quarantine, because they cannot be read or caused a crash.",
		func() float64 { return float64(s.Stats().Aside) })
	o.gauge("postroad_spool_lost_messages",
		"Messages that were lost with an earlier spool of this node or by its return to a snapshot, according to other nodes. "+
			"'postroadctl node accept-loss' resets it.", func() float64 {
			rolledBack, _ := p.Rollbacks.Loss()
			return float64(p.Links.LostMail() + rolledBack.Messages)
		})
	o.gauge("postroad_spool_bytes", "Total size of the queued messages.", func() float64 { return float64(s.Stats().Bytes) })
	o.gauge("postroad_spool_disk_free_bytes", "Free space on the spool's disk.", func() float64 { return float64(s.Stats().DiskFree) })
	o.gauge("postroad_spool_disk_wait_seconds", "How long the oldest unfinished operation on the spool's disk has been running.",
		func() float64 { return s.Stats().DiskWait.Seconds() })
	o.gauge("postroad_back_pressure_level", "Back pressure on the node: 0 normal, 1 medium (outside mail is slowed down), 2 high (mail is refused with 452).",
		func() float64 { level, _ := pressed.Level(); return float64(level) })
	for i, r := range pressure.Resources() {
		o.registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "postroad_pressure_level", Help: "Back pressure by resource: 0 normal, 1 medium, 2 high.",
			ConstLabels: prometheus.Labels{"resource": r.String()},
		}, func() float64 { return float64(pressed.States()[i].Level) }))
	}
	o.gauge("postroad_catalog_age_seconds", "Time since etcd last confirmed that the node's copy of the configuration is current.",
		func() float64 { return c.Age(time.Now()).Seconds() })
	o.gauge("postroad_directory_refused", "1 while the node keeps its last good configuration, because etcd has a different one, an older one or none.",
		func() float64 {
			if o.refused() != "" {
				return 1
			}
			return 0
		})
	o.gauge("postroad_catalog_revision", "Revision of the node's copy of the configuration.", func() float64 { return float64(c.Revision()) })
	o.gauge("postroad_routing_table_version", "Version of the routing table in use. A restart does not reset it.",
		func() float64 { return float64(p.Table.Newest()) })
	o.gauge("postroad_outbound_connections", "Open connections to other hosts.", func() float64 { return float64(p.Queues.Connections().Open) })
	o.gauge("postroad_outbound_connections_limit", "Limit on the open connections to other hosts; 0 means no limit.", func() float64 {
		return float64(p.Queues.Connections().Limit)
	})
	o.gauge("postroad_links_waiting", "Next hops whose mail needs another connection, which a connection limit prevents.", func() float64 {
		return float64(p.Queues.Connections().Waiting)
	})
	for kind := range op.Stalls() {
		o.registry.MustRegister(prometheus.NewCounterFunc(prometheus.CounterOpts{
			Name: "postroad_queue_stalls_total", Help: "Times that the watchdog restarted a stuck connection, link or queue.",
			ConstLabels: prometheus.Labels{"kind": kind},
		}, func() float64 { return float64(op.Stalls()[kind]) }))
	}
	o.registry.MustRegister(prometheus.CollectorFunc(func(ch chan<- prometheus.Metric) {
		collectQueues(op, ch)
		collectStopped(op, ch)
		collectCopies(op, ch)
		collectDegraded(op.DegradedLinks(), ch)
	}))
	for action := range op.Acted() {
		o.registry.MustRegister(prometheus.NewCounterFunc(prometheus.CounterOpts{
			Name: "postroad_admin_actions_total", Help: "Messages that administrators froze, thawed, deleted, redirected or retried.",
			ConstLabels: prometheus.Labels{"action": action},
		}, func() float64 { return float64(op.Acted()[action]) }))
	}
}

// watchLinkState registers the metrics of gossip and of what it has found.
func (o *observatory) watchLinkState(p *pipeline.Pipeline, op *operator.Operator) {
	o.gauge("postroad_links_down", "Bridgeheads whose connector is down, according to this node's link state.", func() float64 { return float64(op.LinksDown()) })
	o.gauge("postroad_servers_down", "Servers that are down or suspected of being down, according to this node's link state.",
		func() float64 { return float64(op.ServersDown()) })
	o.gauge("postroad_linkstate_diverged_neighbours", "Neighbours whose link state has differed from this node's for longer than divergedAfter.",
		func() float64 { return float64(p.Links.Diverged()) })
	for _, carrier := range []string{"grpc", "smtp"} {
		o.registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "postroad_gossip_streams", Help: "Link state connections to neighbours, by carrier: grpc (the gossip port) or smtp.",
			ConstLabels: prometheus.Labels{"carrier": carrier},
		}, func() float64 { return float64(op.GossipStreams()[carrier]) }))
	}
	for kind := range p.Links.Sent() {
		o.registry.MustRegister(prometheus.NewCounterFunc(prometheus.CounterOpts{
			Name: "postroad_gossip_sent_bytes_total", Help: "Bytes of link state sent to neighbours, by kind of frame.",
			ConstLabels: prometheus.Labels{"frame": kind},
		}, func() float64 { return float64(p.Links.Sent()[kind]) }))
	}
}

// watchCertificate registers the metrics of the node's own certificate.
func (o *observatory) watchCertificate() {
	o.gauge("postroad_certificate_expires_timestamp_seconds", "When the node's own certificate expires, as a Unix time.", func() float64 {
		return float64(o.node.identity.NotAfter().Unix())
	})
	o.gauge("postroad_certificate_issued_timestamp_seconds", "When the node's own certificate was issued, as a Unix time.", func() float64 {
		return float64(trust.IssuedAt(o.node.identity.Certificate().Leaf).Unix())
	})
	o.gauge("postroad_certificate_renewal_failing", "1 while the node's certificate is due for renewal and the issuer does not renew it.", func() float64 {
		if o.node.renewer.Status().GetFault() != "" {
			return 1
		}
		return 0
	})
}

func (o *observatory) gauge(name, help string, value func() float64) {
	o.registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, value))
}

// collectStopped reports what an administrator or a rule holds back.
func collectStopped(op *operator.Operator, ch chan<- prometheus.Metric) {
	gauge := func(name, help string, value float64) {
		ch <- prometheus.MustNewConstMetric(prometheus.NewDesc(name, help, nil, nil), prometheus.GaugeValue, value)
	}
	now := op.Stopped()
	gauge("postroad_frozen_queues", "Queues that are frozen as a whole.", float64(now.Queues))
	off := 0.0
	if now.Outbound {
		off = 1
	}
	gauge("postroad_outbound_disabled", "1 while the node's outbound mail is disabled.", off)
	held := prometheus.NewDesc("postroad_frozen_messages", "Messages that are frozen individually, not as part of a frozen queue.", []string{"by"}, nil)
	for by, n := range now.Messages {
		ch <- prometheus.MustNewConstMetric(held, prometheus.GaugeValue, float64(n), by)
	}
}

// collectDegraded reports only the node's own links, so that each has one series however many nodes are scraped.
func collectDegraded(causes map[string]string, ch chan<- prometheus.Metric) {
	degraded := prometheus.NewDesc("postroad_link_degraded",
		"1 while a connector is degraded at this node. The cause is refusing, silent, lossy, deferring, hanging, mute or forbidden.", []string{"connector", "cause"}, nil)
	for connector, cause := range causes {
		ch <- prometheus.MustNewConstMetric(degraded, prometheus.GaugeValue, 1, connector, cause)
	}
}

// collectCopies reports second copies, the node's own and those that it keeps.
func collectCopies(op *operator.Operator, ch chan<- prometheus.Metric) {
	gauge := func(name, help string, value int64) {
		ch <- prometheus.MustNewConstMetric(prometheus.NewDesc(name, help, nil, nil), prometheus.GaugeValue, float64(value))
	}
	counter := func(name, help string, value int64) {
		ch <- prometheus.MustNewConstMetric(prometheus.NewDesc(name, help, nil, nil), prometheus.CounterValue, float64(value))
	}
	s := op.SecondCopy()
	var unavailable, orphaned int64
	if s.GetProblem() != "" {
		unavailable = 1
	}
	for _, o := range s.GetOwners() {
		if !o.GetConnected() {
			orphaned += o.GetCopies()
		}
	}
	gauge("postroad_second_copy_copied_messages", "Waiting messages that have a second copy on a connected node.", s.GetCopied())
	gauge("postroad_second_copy_missing_messages", "Waiting messages that should have a second copy and have none at present.", s.GetWithout())
	gauge("postroad_second_copy_unavailable", "1 while second copies are turned on and no other node can store them.", unavailable)
	gauge("postroad_second_copy_kept_messages", "Second copies kept for other nodes.", s.GetKept())
	gauge("postroad_second_copy_kept_bytes", "Bytes of the second copies kept for other nodes.", s.GetKeptBytes())
	gauge("postroad_second_copy_orphaned_messages", "Second copies kept for nodes that are not connected.", orphaned)
	counter("postroad_second_copy_accepted_without_total", "Messages accepted without a second copy, in the mode prefer.", s.GetAcceptedWithout())
	counter("postroad_second_copy_refused_total", "Messages refused because no second copy could be stored, in the mode require.", s.GetRefused())
}

// collectQueues reports queues by kind: names of destinations would be labels
// without bound.
func collectQueues(op *operator.Operator, ch chan<- prometheus.Metric) {
	messages := prometheus.NewDesc("postroad_queue_messages", "Waiting messages, by kind of queue.", []string{"kind"}, nil)
	oldest := prometheus.NewDesc("postroad_queue_oldest_seconds", "Age of the oldest waiting message, by kind of queue.", []string{"kind"}, nil)
	for kind, t := range op.QueueTotals() {
		ch <- prometheus.MustNewConstMetric(messages, prometheus.GaugeValue, float64(t.Messages), kind)
		ch <- prometheus.MustNewConstMetric(oldest, prometheus.GaugeValue, t.Oldest.Seconds(), kind)
	}
}
