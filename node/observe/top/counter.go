package top

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/zap"

	"github.com/postroad/postroad/internal/pace"
	"github.com/postroad/postroad/node/mail"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
)

// Reach is the longest period for which all tables are kept.
const Reach = 48 * time.Hour

// saveAfter is how long counts gather in memory. A node that is killed loses them.
const saveAfter = 250 * time.Millisecond

// Counter has the counts of one node. It is safe for many goroutines.
type Counter struct {
	log     *zap.Logger
	metrics *metrics
	wake    chan struct{}

	mu      sync.Mutex
	pending *period // nil: all counts are saved
	seen    seenRows

	// disk is held while files are read or written. Count never waits for it.
	disk                 sync.Mutex
	minutes, hours, days series
	failing              bool
}

// New returns a Counter that continues the counts in a folder. r may be nil.
func New(dir string, r prometheus.Registerer, log *zap.Logger) *Counter {
	g := grains()
	return &Counter{
		log: log, metrics: newMetrics(r), wake: make(chan struct{}, 1),
		minutes: series{dir: dir, layout: "2006-01-02T1504.minute", grain: g[0]},
		hours:   series{dir: dir, layout: "2006-01-02T15.hour", grain: g[1]},
		days:    daysIn(dir, g[2]),
	}
}

// Count counts a batch of tracking events. It leaves out probes and the end of obsolete delay notices, and does no I/O.
func (c *Counter) Count(events []mail.Event) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.begin()
	before := c.pending.totals
	for i := range events {
		if e := &events[i]; !e.IsProbe() && e.Source != mail.SourceObsolete {
			c.pending.count(e, &c.seen)
			c.metrics.count(e)
		}
	}
	c.metrics.grown(&before, &c.pending.totals)
}

// Add adds to a row of a table that tracking events do not fill. It leaves the totals alone, and
// does no I/O.
func (c *Counter) Add(table trackingv1.TopTableKind, name string, counts *trackingv1.TopCounts) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.begin()
	c.pending.add(int(table)-1, name, countsOf(counts))
}

// begin makes sure that there are pending counts, and that Run will save them.
func (c *Counter) begin() {
	if c.pending == nil {
		c.pending = &period{room: fileRoom}
		pace.Wake(c.wake)
	}
}

// Run saves counts as they come, and a last time when ctx ends.
func (c *Counter) Run(ctx context.Context) error {
	c.save(time.Now())
	// A node without mail also has to remove old addresses, and to note that it has counted the day.
	for hourly := time.Tick(time.Hour); ctx.Err() == nil; {
		select {
		case <-ctx.Done():
		case <-hourly:
			c.save(time.Now())
			c.expire(time.Now())
		case <-c.wake:
			if pace.Sleep(ctx, saveAfter) {
				c.save(time.Now())
			}
		}
	}
	c.save(time.Now())
	c.disk.Lock()
	defer c.disk.Unlock()
	c.report(c.days.leave(time.Now()))
	return nil
}

func (c *Counter) expire(now time.Time) {
	c.disk.Lock()
	defer c.disk.Unlock()
	c.report(errors.Join(c.minutes.expire(now), c.hours.expire(now), c.days.expire(now)))
}

// save adds the pending counts to the files of the current minute, hour and day. A day without mail gets a file too,
// which tells it from a day without counts.
func (c *Counter) save(now time.Time) {
	c.disk.Lock()
	defer c.disk.Unlock()
	c.mu.Lock()
	p := c.pending
	c.pending = nil
	c.mu.Unlock()
	if p != nil {
		frame := p.frame()
		p.fitDay()
		c.report(errors.Join(c.days.append(p.frame(), now), c.minutes.append(frame, now), c.hours.append(frame, now)))
	} else if c.days.open != c.days.path(now) {
		c.report(c.days.append(nil, now))
	}
}

// report logs the first of a run of failures.
func (c *Counter) report(err error) {
	if err != nil && !c.failing {
		c.log.Warn("top_not_saved", zap.Error(err))
	}
	c.failing = err != nil
}
