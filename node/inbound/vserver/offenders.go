package vserver

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// This file remembers which clients and accounts have recently exceeded a rate limit, for the node's status and for
// alerts.

// Offender is a client or an account that has exceeded a rate limit.
type Offender struct {
	VirtualServer string
	// Per is "client" or "account", and Name says which one.
	Per, Name string
	// Action is RateDefer, RateHold or RateDryRun.
	Action string
	// Limit is the limit in words, such as "200 messages in 1h".
	Limit string
	// Since and Last are the first and the latest time at which mail was above the limit.
	Since, Last time.Time

	// key is perClient or perAccount, and says the same as Per.
	key int
}

const (
	// OffenderLasts is how long an offender is reported after its latest mail above the limit.
	OffenderLasts = 15 * time.Minute
	// maxOffenders bounds the list, and with it the log. Further offenders show only in `top`.
	maxOffenders = 1000
	// offendersInMetric bounds the series of the metric for each combination of Per and Action.
	offendersInMetric = 10
)

// offenders has the recent offenders of one kind, either clients or accounts. The zero value is ready for use, and it
// is safe for many goroutines.
type offenders struct {
	mu sync.Mutex
	// The key of all is the virtual server, the name and the action.
	all       map[[3]string]Offender
	lastSweep time.Time
}

// note records mail above a limit, and reports whether the offender is new. If the list is full, a new offender is not
// recorded and the result is false.
func (l *offenders) note(o Offender, now time.Time) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.all == nil {
		l.all = map[[3]string]Offender{}
	}
	if now.Sub(l.lastSweep) > time.Second {
		l.sweep(now)
	}
	key := [3]string{o.VirtualServer, o.Name, o.Action}
	old, known := l.all[key]
	if !known && len(l.all) >= maxOffenders {
		return false
	}
	o.Since = cmp.Or(old.Since, now)
	o.Last = now
	l.all[key] = o
	return !known
}

// sweep forgets the offenders whose latest offence is OffenderLasts ago. The caller holds the lock.
func (l *offenders) sweep(now time.Time) {
	l.lastSweep = now
	maps.DeleteFunc(l.all, func(_ [3]string, o Offender) bool { return now.Sub(o.Last) >= OffenderLasts })
}

// list returns the recent offenders, the earliest first.
func (l *offenders) list(now time.Time) []Offender {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.sweep(now)
	return slices.SortedFunc(maps.Values(l.all), func(a, b Offender) int { return cmp.Or(a.Since.Compare(b.Since), cmp.Compare(a.Name, b.Name)) })
}

// Offenders lists the accounts and then the clients that have exceeded a rate limit within [OffenderLasts]. Each kind
// is in the order of its first offences.
func (s *Set) Offenders() []Offender {
	now := time.Now()
	return append(s.rates.offenders[perAccount].list(now), s.rates.offenders[perClient].list(now)...)
}

// offenderCollector exports the names of offenders in a metric, so that an alert can name them. The earliest offenders
// keep their series, so a flood of clients makes only a few new series in each OffenderLasts.
type offenderCollector struct {
	s    *Set
	desc *prometheus.Desc
}

// newOffenderCollector returns the collector for the offenders of a Set.
func newOffenderCollector(s *Set) offenderCollector {
	return offenderCollector{s, prometheus.NewDesc("postroad_rate_limit_exceeded",
		"1 for a client or an account that has exceeded a rate limit in the last 15 minutes; at most 10 names for each per and action.",
		[]string{"virtual_server", "per", "name", "action"}, nil)}
}

// Describe implements prometheus.Collector.
func (c offenderCollector) Describe(ch chan<- *prometheus.Desc) { ch <- c.desc }

// Collect implements prometheus.Collector. It exports at most offendersInMetric names for each combination of Per and
// Action.
func (c offenderCollector) Collect(ch chan<- prometheus.Metric) {
	named := map[[2]string]int{}
	for _, o := range c.s.Offenders() {
		kind := [2]string{o.Per, o.Action}
		// XCLIENT and Dovecot can give a name that is not UTF-8, which no label may be.
		m, err := prometheus.NewConstMetric(c.desc, prometheus.GaugeValue, 1, o.VirtualServer, o.Per, o.Name, o.Action)
		if err == nil && named[kind] < offendersInMetric {
			named[kind]++
			ch <- m
		}
	}
}
