package flow

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/postroad/postroad/node/mail"
	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
)

// Recent is how long a delivery shows where mail goes. It is the period of the figures of `status`.
const Recent = time.Hour

// Recorder has the last deliveries of each connector. The zero value is ready for use, and is safe for many goroutines.
type Recorder struct {
	mu         sync.Mutex
	connectors map[string]*record
}

// record is what one connector has done.
type record struct {
	// sent is the last delivery of its own mail by a first smart host, and sentByLater that by laterHost.
	sent, sentByLater time.Time
	laterHost         string
	// inPlaceOf has the last delivery for each connector whose backup it was.
	inPlaceOf map[mail.GUID]time.Time
	// refused has the messages that were not accepted since the last delivery, up to mostRefused. refusedAt is the latest.
	refused   []mail.ID
	refusedAt time.Time
}

// mostRefused is enough to tell one troublesome message from a connector that accepts none.
const mostRefused = 3

// Note records an attempt at a host outside the cluster, and ignores other events.
func (r *Recorder) Note(e *mail.Event) {
	if e.Connector == "" || e.Tally.Counts&mail.CountsOut == 0 {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	c := r.recordOf(e.Connector)
	switch e.Kind {
	case mail.EventSend, mail.EventDeliver:
		c.delivered(e)
	case mail.EventDefer, mail.EventFail:
		c.refusedAt = e.At
		if len(c.refused) < mostRefused && !slices.Contains(c.refused, e.ID) {
			c.refused = append(c.refused, e.ID)
		}
	}
}

func (r *Recorder) recordOf(connector string) *record {
	c := r.connectors[connector]
	if c == nil {
		if r.connectors == nil {
			r.connectors = map[string]*record{}
		}
		c = &record{inPlaceOf: map[mail.GUID]time.Time{}}
		r.connectors[connector] = c
	}
	return c
}

func (c *record) delivered(e *mail.Event) {
	c.refused = c.refused[:0]
	switch {
	case !e.Tally.InPlaceOf.IsZero():
		c.inPlaceOf[e.Tally.InPlaceOf] = e.At
	case e.Tally.LaterHost:
		c.sentByLater = e.At
		c.laterHost, _, _ = strings.Cut(e.Peer, " ") // The address follows the name.
	default:
		c.sent = e.At
	}
}

// Forget drops all records. After a change of the connectors, earlier deliveries no longer show where mail goes.
func (r *Recorder) Forget() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.connectors = nil
}

// Flows returns the connectors that have had mail recently, ordered by name. nameOf returns false for a connector that was deleted.
func (r *Recorder) Flows(now time.Time, nameOf func(mail.GUID) (string, bool)) []*doctorv1.ConnectorFlow {
	flows := map[string]*doctorv1.ConnectorFlow{}
	of := func(name string) *doctorv1.ConnectorFlow {
		flows[name] = cmp.Or(flows[name], &doctorv1.ConnectorFlow{Connector: name})
		return flows[name]
	}
	age := func(at time.Time) (ms int64, recent bool) {
		return max(now.Sub(at).Milliseconds(), 0), !at.IsZero() && now.Sub(at) < Recent
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, name := range slices.Sorted(maps.Keys(r.connectors)) {
		c := r.connectors[name]
		if ms, recent := age(c.sent); recent {
			of(name).SentAgoMs = &ms
		}
		if _, recent := age(c.refusedAt); recent && len(c.refused) > 0 || len(c.refused) == mostRefused {
			of(name).Refused = int64(len(c.refused))
		}
		if ms, recent := age(c.sentByLater); recent {
			of(name).Failovers = append(of(name).Failovers, &doctorv1.Failover{Connector: name, SmartHost: c.laterHost, AgoMs: ms})
		}
		for guid, at := range c.inPlaceOf {
			own, exists := nameOf(guid)
			if ms, recent := age(at); recent && exists {
				of(own).Failovers = append(of(own).Failovers, &doctorv1.Failover{Connector: name, AgoMs: ms})
			}
		}
	}
	return slices.SortedFunc(maps.Values(flows), func(a, b *doctorv1.ConnectorFlow) int { return cmp.Compare(a.GetConnector(), b.GetConnector()) })
}
