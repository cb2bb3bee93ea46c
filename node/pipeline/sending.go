package pipeline

import (
	"cmp"
	"context"
	"net/netip"
	"syscall"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/outbound/deliver"
	"github.com/postroad/postroad/node/queue"
	"github.com/postroad/postroad/node/queue/providers"
	"github.com/postroad/postroad/node/queue/schedule"
	"github.com/postroad/postroad/store/directory"
)

// sendersOf has the retry policy and connection limits of each virtual server of a server.
func sendersOf(conf *directory.Configuration, server string) schedule.Senders {
	all := schedule.Senders{Default: termsOf(conf.SendsBy(server, mail.Hop{})), Own: map[mail.GUID]schedule.Terms{}}
	for _, v := range conf.VirtualServersOf(server) {
		all.Own[v.GUID] = termsOf(v)
	}
	s, _ := conf.Server(server)
	all.Connections = cmp.Or(int(s.Spec.GetOutbound().GetMaxConnections()), outboundShare())
	all.Bandwidths = bandwidthsOf(conf)
	all.Accounts = providers.Accounts(conf, server)
	return all
}

func termsOf(v directory.VirtualServer) schedule.Terms {
	return schedule.Terms{Retry: retryPolicyOf(v), Limits: limitsOf(v), Sites: sitesOf(v)}
}

// settingsOf has the delivery settings of a virtual server.
func settingsOf(v directory.VirtualServer) deliver.Settings {
	o := v.Spec.GetOutbound()
	t := o.GetTimeouts()
	s := deliver.Settings{
		Hostname: cmp.Or(o.GetHeloName(), v.Spec.GetFqdn()), MaxTransactions: int(o.GetMaxMessagesPerConnection()),
		Timeouts: deliver.Timeouts{
			Connect: t.GetConnect().AsDuration(), Greeting: t.GetGreeting().AsDuration(), Mail: t.GetMail().AsDuration(),
			Rcpt: t.GetRecipient().AsDuration(), Data: t.GetData().AsDuration(), Block: t.GetBlock().AsDuration(),
			End: t.GetEnd().AsDuration(), Idle: o.GetIdleTimeout().AsDuration(),
		},
	}
	for _, a := range o.GetSourceAddresses() {
		if ip, err := netip.ParseAddr(a); err == nil { // validated when it was written
			s.Sources = append(s.Sources, ip)
		}
	}
	s.Masquerade.Domain = o.GetMasqueradeDomain()
	return s
}

// limitsOf has the connection limits of a virtual server. More connections to one host than
// the default pay only if each is slow, so the administrator decides.
func limitsOf(v directory.VirtualServer) schedule.Limits {
	o := v.Spec.GetOutbound()
	return schedule.Limits{
		Connections: int(o.GetMaxConnections()), PerLink: int(o.GetMaxConnectionsPerLink()), PerDomain: int(o.GetMaxConnectionsPerDomain()),
	}
}

// retryPolicyOf is the retry policy of a virtual server.
func retryPolicyOf(v directory.VirtualServer) schedule.RetryPolicy {
	t := directory.Retry(v.Spec.GetRetry())
	c := schedule.DefaultRetryPolicy()
	c.First = t.First
	c.Second = t.Second
	c.Third = t.Third
	c.Subsequent = t.Subsequent
	c.DelayNotice, c.Expiration = t.DelayNotice, t.Expiration
	c.Stalled = t.StalledAfter
	c.Stuck = max(c.Stuck, longestSilence(settingsOf(v).Timeouts))
	c.LocalDelayNotice, c.LocalExpiration = t.LocalDelayNotice, t.LocalExpiration
	c.High = schedule.Lifetimes{DelayNotice: t.HighDelayNotice, Expiration: t.HighExpiration}
	c.Low = schedule.Lifetimes{DelayNotice: t.LowDelayNotice, Expiration: t.LowExpiration}
	// Where no connector says how a glitch is retried (inside a group, the local
	// store), waiting longer for that than for the first real retry is no sense.
	c.GlitchWait = min(c.GlitchWait, c.First)
	if r := v.Spec.GetRetry(); cmp.Or(r.GetFirst(), r.GetSecond(), r.GetThird(), r.GetSubsequent()) != nil {
		c.Early = false
	}
	return c
}

// longestSilence is how long a delivery with these timeouts can go without progress: every
// timeout once, doubled because several hosts may be tried in a row.
func longestSilence(t deliver.Timeouts) time.Duration {
	return 2 * (t.Connect + t.Greeting + t.Mail + t.Rcpt + t.Data + t.Block + t.End)
}

// descriptors is how many files and connections the process may have open; 0: unknown.
func descriptors() int {
	var l syscall.Rlimit
	if syscall.Getrlimit(syscall.RLIMIT_NOFILE, &l) != nil {
		return 0
	}
	return int(min(l.Cur, 1<<30))
}

// inboundShare and outboundShare are the parts of them for clients, and for connections
// to other hosts. The rest is for the spool and for nodes: a store that cannot open its
// files stands still.
func inboundShare() int  { return descriptors() / 4 * 3 }
func outboundShare() int { return descriptors() / 8 }

// sitesOf has the site rules of a virtual server.
func sitesOf(v directory.VirtualServer) (rules []schedule.SiteRule) {
	for _, s := range v.Spec.GetOutbound().GetSites() {
		mx, _ := directory.SitePattern(s.GetMx()) // validated when it was written
		rules = append(rules, schedule.SiteRule{
			MX: mx, Connections: int(s.GetMaxConnections()), PerHour: int(s.GetMaxMessagesPerHour()), Bandwidth: directory.Bandwidth(s.GetBandwidth()),
		})
	}
	return rules
}

// bandwidthsOf has the connectors with a bandwidth.
func bandwidthsOf(conf *directory.Configuration) map[mail.GUID]int64 {
	all := map[mail.GUID]int64{}
	add := func(connector directory.GUID, text string) {
		if n := directory.Bandwidth(text); n > 0 {
			all[connector] = n
		}
	}
	for _, c := range conf.RoutingGroupConnectors() {
		add(c.GUID, c.Spec.GetBandwidth())
	}
	for _, c := range conf.SMTPConnectors() {
		add(c.GUID, c.Spec.GetBandwidth())
	}
	return all
}

func (p *Pipeline) hosts(ctx context.Context, hop mail.Hop) ([]string, error) {
	names, err := p.Agent.Hosts(ctx, hop)
	return names, verdict(err)
}

// siteMetrics sums sites up by their rule: the names of sites are chosen by strangers.
type siteMetrics struct{ queues *queue.Runner }

func (m siteMetrics) Describe(ch chan<- *prometheus.Desc) { prometheus.DescribeByCollect(m, ch) }

func (m siteMetrics) Collect(ch chan<- prometheus.Metric) {
	t := m.queues.Throttling()
	slowed := map[string]int{schedule.AnyMX: 0}
	waiting := map[string]int{}
	for _, s := range t.Sites {
		slowed[s.Rule] += min(s.Slowed, 1)
		waiting[s.Rule] += s.Waiting
	}
	sites := prometheus.NewDesc("postroad_sites_slowed",
		"Destination sites that are slowed down because they asked for less mail, by the mx pattern in outbound.sites.", []string{"mx"}, nil)
	links := prometheus.NewDesc("postroad_site_links_waiting",
		"Next hops whose mail waits because of a limit of their destination site, by the mx pattern in outbound.sites.", []string{"mx"}, nil)
	for mx := range slowed {
		ch <- prometheus.MustNewConstMetric(sites, prometheus.GaugeValue, float64(slowed[mx]), mx)
		ch <- prometheus.MustNewConstMetric(links, prometheus.GaugeValue, float64(waiting[mx]), mx)
	}
	ch <- prometheus.MustNewConstMetric(prometheus.NewDesc("postroad_site_slowdowns_total", "Times that the limits of a destination site were halved.",
		nil, nil), prometheus.CounterValue, float64(t.Slowdowns))
	ch <- prometheus.MustNewConstMetric(prometheus.NewDesc("postroad_bandwidth_wait_seconds_total",
		"Time that connections waited because of the bandwidth limit of a destination site or connector.", nil, nil),
		prometheus.CounterValue, t.Paced.Seconds())
}
