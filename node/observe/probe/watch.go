package probe

import (
	"crypto/rand"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/postroad/postroad/node/mail"
	probev1 "github.com/postroad/postroad/proto/postroad/probe/v1"
	"github.com/postroad/postroad/store/directory"
)

const (
	// watchPrefix begins the Message-IDs of the continuous test.
	watchPrefix = "watch."
	idDomain    = "@postroad.invalid"
	// watchRate is the most probes per second that the whole organisation sends in the continuous test.
	watchRate = 10
	// watchLifetime is how long such a probe may take.
	watchLifetime = time.Minute
)

// site is a routing group with the two servers that stand for it. The first server that is up
// sends and the last one receives, so all nodes choose alike without talking to each other.
type site struct {
	name             string
	guid             mail.GUID
	sender, receiver directory.Server
}

// round is the continuous test as the configuration and link state define it now.
type round struct {
	self   site
	place  int // This is the index of self among all routing groups.
	others []site
	period time.Duration // It is zero if the test is off.
}

func (p *Prober) round() (r round) {
	conf := p.c.Directory()
	interval := conf.Organization().Spec.GetProbeInterval().AsDuration()
	if interval <= 0 {
		return r
	}
	members := map[string][]directory.Server{}
	for _, s := range conf.Servers() {
		members[s.Spec.GetRoutingGroup()] = append(members[s.Spec.GetRoutingGroup()], s)
	}
	self, _ := conf.ServerByGUID(p.c.Self)
	for _, g := range conf.Groups() {
		list := members[g.Name]
		if up := slices.DeleteFunc(slices.Clone(list), func(s directory.Server) bool { return p.c.Down(s.GUID) }); len(up) > 0 {
			list = up
		}
		if len(list) == 0 {
			continue
		}
		s := site{g.Name, g.GUID, list[0], list[len(list)-1]}
		if g.Name == self.Spec.GetRoutingGroup() {
			r.self = s
			r.place = len(r.others)
		} else {
			r.others = append(r.others, s)
		}
	}
	// Each routing group begins with its successor, so that no receiver gets all probes at once.
	r.others = slices.Concat(r.others[r.place:], r.others[:r.place])
	n := len(r.others)
	r.period = max(interval, time.Duration(2*n*(n+1))*time.Second/watchRate)
	return r
}

func (r *round) lifetime() time.Duration { return min(r.period, watchLifetime) }

// way is what a receiver tells apart.
type way struct {
	from  mail.GUID // This is the routing group that sent the probe.
	large bool
}

// watch is the state of the continuous test. Prober.mu guards it.
type watch struct {
	// looked is when the node last sent the probes that were due.
	looked time.Time
	// since is when the node became the receiver of its routing group with this period.
	since  time.Time
	period time.Duration
	// last has the latest probe of each way. It is nil unless the node is the receiver.
	last map[way]*stay
}

func (w *watch) arrived(s *stay) {
	if w.last != nil && strings.HasPrefix(s.messageID, watchPrefix) {
		w.last[s.way] = s
	}
}

// sendDue sends the probes whose turn has come. The turns are spread evenly over the period.
func (p *Prober) sendDue(now time.Time) {
	r := p.round()
	p.mu.Lock()
	w := &p.watch
	looked := w.looked
	w.looked = now
	if r.self.receiver.GUID != p.c.Self {
		w.last = nil
	} else if w.last == nil || w.period != r.period {
		w.last = map[way]*stay{}
		w.since = now
		w.period = r.period
	}
	p.mu.Unlock()
	turns := int64(2 * len(r.others))
	if r.self.sender.GUID != p.c.Self || turns == 0 || looked.IsZero() {
		return
	}
	gap := int64(r.period) / turns
	shift := gap * int64(r.place) / int64(len(r.others)+1) // The routing groups do not all send at the same moment.
	last := (now.UnixNano() + shift) / gap
	for turn := max((looked.UnixNano()+shift)/gap, last-turns) + 1; turn <= last; turn++ {
		to := r.others[turn%turns/2]
		// A probe that is not sent does not arrive, which the receiver's metric shows.
		_ = p.send(&probev1.Order{MessageId: watchPrefix + rand.Text() + idDomain, ToNode: to.receiver.Name, Large: turn%2 == 1}, r.lifetime())
	}
}

func descriptions() (up, transit *prometheus.Desc) {
	return prometheus.NewDesc("postroad_probe_up", "Whether the latest test message from another routing group has arrived in time (1) or not (0).",
			[]string{"from", "to", "size"}, nil),
		prometheus.NewDesc("postroad_probe_transit_seconds", "How long the latest test message from another routing group took, by the clocks of both nodes.",
			[]string{"from", "to", "size"}, nil)
}

func (p *Prober) Describe(out chan<- *prometheus.Desc) {
	up, transit := descriptions()
	out <- up
	out <- transit
}

// Collect implements prometheus.Collector. Only the receiver of a routing group has these metrics.
func (p *Prober) Collect(out chan<- prometheus.Metric) {
	r := p.round()
	now := time.Now()
	up, transit := descriptions()
	for _, from := range r.others {
		for _, size := range []string{"small", "large"} {
			p.mu.Lock()
			s := p.watch.last[way{from.guid, size == "large"}]
			since := p.watch.since
			receives := p.watch.last != nil
			p.mu.Unlock()
			gauge := func(d *prometheus.Desc, v float64) {
				out <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, v, from.name, r.self.name, size)
			}
			switch overdue := now.Add(-r.period - r.lifetime()); {
			case s != nil && s.received.After(overdue):
				gauge(up, 1)
				gauge(transit, s.took.Seconds())
			case receives && since.Before(overdue):
				gauge(up, 0)
			}
		}
	}
}
