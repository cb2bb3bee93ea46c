package probe

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/postroad/postroad/internal/pace"
	"github.com/postroad/postroad/node/mail"
	probev1 "github.com/postroad/postroad/proto/postroad/probe/v1"
	"github.com/postroad/postroad/store/directory"
)

const (
	// largeBody fills more than one packet even where jumbo frames of 9,000 bytes are used.
	largeBody = 16 << 10
	// maxLifetime limits how long a probe stays in the queues.
	maxLifetime = maxWait + waitMargin
	// linger is how long a node remembers a probe after its deadline.
	linger = 10 * time.Second
	// maxStays bounds the probes that a node remembers. A hub of 60 routing groups sees 7,200 in one test.
	maxStays = 50_000
)

// Config connects a Prober to its node.
type Config struct {
	Self      mail.GUID
	Directory func() *directory.Configuration
	// Down says whether link state considers a server down.
	Down func(server mail.GUID) bool
	// Submit accepts a message, or says why the node takes none.
	Submit func(*mail.Submission, io.Reader) error
	// Why gives the next hop of a queued message and what it waits for. It may take a few seconds.
	Why func(mail.ID) (nextHop, reason string)
	// Discard deletes messages from the queues.
	Discard func(context.Context, []mail.ID)
}

// Prober sends and observes the probes of one node. It is safe for concurrent use.
type Prober struct {
	c Config

	mu      sync.Mutex
	stays   map[mail.ID]*stay
	changes uint64
	watch   watch
}

// stay is the visit of one probe to this node.
type stay struct {
	messageID       string
	position        int
	received, until time.Time
	state           probev1.State
	nextHop, reason string
	change          uint64 // This is the value of Prober.changes at the last change.
	way             way
	took            time.Duration // The clocks of two nodes have measured it.
}

// New returns a Prober that does nothing by itself until Run is called.
func New(c Config) *Prober { return &Prober{c: c, stays: map[mail.ID]*stay{}} }

// Send puts probes into the queues.
func (p *Prober) Send(req *probev1.SendRequest) *probev1.SendResponse {
	resp := &probev1.SendResponse{Refused: map[string]string{}}
	lifetime := time.Duration(min(req.GetLifetimeMs(), maxLifetime.Milliseconds())) * time.Millisecond
	for _, o := range req.GetOrders() {
		if err := p.send(o, lifetime); err != nil {
			resp.Refused[o.GetMessageId()] = err.Error()
		}
	}
	return resp
}

func (p *Prober) send(o *probev1.Order, lifetime time.Duration) error {
	conf := p.c.Directory()
	self, _ := conf.ServerByGUID(p.c.Self)
	to, known := conf.Server(o.GetToNode())
	p.mu.Lock()
	full := len(p.stays) >= maxStays
	p.mu.Unlock()
	switch {
	case !known:
		return fmt.Errorf("%s knows no server %q", self.Name, o.GetToNode())
	case !validID(o.GetMessageId()):
		return errors.New("the Message-ID must consist of at most 100 letters, digits, dots and hyphens, with one @")
	case lifetime < time.Second:
		return errors.New("the lifetime must be one second or more")
	case full:
		return errors.New("too many probes are under way")
	}
	now := time.Now()
	rcpt := mail.ProbeTo(to.Spec.GetFqdn())
	text := fmt.Sprintf("From: <%s>\r\nTo: <%s>\r\nDate: %s\r\nMessage-ID: <%s>\r\nSubject: Probe\r\nAuto-Submitted: auto-generated\r\n\r\n",
		mail.ProbeSender, rcpt, now.Format(time.RFC1123Z), o.GetMessageId())
	if o.GetLarge() {
		const line = "This line makes the probe large enough to fill several packets.\r\n"
		text += strings.Repeat(line, largeBody/len(line)+1)
	}
	return p.c.Submit(&mail.Submission{By: self.Spec.GetFqdn(), Envelope: &mail.Envelope{
		From: mail.ProbeFrom(), Recipients: []mail.Recipient{{Address: rcpt, Notify: mail.NotifyNever}},
		System: true, DeliverBy: mail.DeliverBy{Deadline: now.Add(lifetime), Return: true},
	}}, strings.NewReader(text))
}

func validID(id string) bool {
	const allowed = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-@"
	return len(id) <= 100 && strings.Count(id, "@") == 1 && strings.Trim(id, allowed) == ""
}

// Received notes a probe that the node has accepted. It must be called before the probe is queued.
func (p *Prober) Received(e *mail.Envelope) {
	now := time.Now()
	s := &stay{
		messageID: e.MessageID, position: e.Hops, received: now, until: e.DeliverBy.Deadline.Add(linger),
		state: probev1.State_STATE_WAITING, took: max(now.Sub(e.Created), 0),
	}
	if e.FromNode.IsZero() {
		s.received = e.Received // The first write to disk is part of the way.
	}
	if len(e.Visited) > 0 {
		s.way = way{from: e.Visited[0], large: e.Size > largeBody}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.stays) < maxStays {
		p.changes++
		s.change = p.changes
		p.stays[e.ID] = s
	}
}

// Note follows a probe by its tracking events.
func (p *Prober) Note(e *mail.Event) {
	p.mu.Lock()
	defer p.mu.Unlock()
	s := p.stays[e.ID]
	if s == nil {
		return
	}
	switch e.Kind {
	case mail.EventRoute:
		s.nextHop = e.Peer
	case mail.EventDefer:
		s.reason = e.Detail
	case mail.EventSend:
		s.state = probev1.State_STATE_HANDED_ON
		s.nextHop = e.Peer
		s.reason = ""
	case mail.EventDeliver:
		s.state = probev1.State_STATE_ARRIVED
		p.watch.arrived(s)
	case mail.EventFail:
		s.state = probev1.State_STATE_FAILED
		s.reason = e.Detail
		if e.Status == mail.StatusNotCapable.String() {
			s.state = probev1.State_STATE_UNTESTED
		}
	default:
		return
	}
	p.changes++
	s.change = p.changes
}

// Sightings lists what this node has seen of the probes of one test.
func (p *Prober) Sightings(req *probev1.SightingsRequest) *probev1.SightingsResponse {
	resp := &probev1.SightingsResponse{NowUnixUs: time.Now().UnixMicro()}
	explain := slices.Sorted(slices.Values(req.GetExplain()))
	waiting := map[mail.ID]*probev1.Sighting{}
	p.mu.Lock()
	resp.Cursor = p.changes
	restarted := req.GetCursor() > p.changes
	for id, s := range p.stays {
		_, asked := slices.BinarySearch(explain, s.messageID)
		alreadyReported := s.change <= req.GetCursor() && !asked && !restarted
		if !strings.HasPrefix(s.messageID, req.GetPrefix()) || alreadyReported {
			continue
		}
		seen := &probev1.Sighting{
			MessageId: s.messageID, Position: int32(s.position), ReceivedUnixUs: s.received.UnixMicro(), State: s.state, NextHop: s.nextHop, Reason: s.reason,
		}
		resp.Sightings = append(resp.Sightings, seen)
		if asked && s.state == probev1.State_STATE_WAITING {
			waiting[id] = seen
		}
	}
	p.mu.Unlock()
	var asking sync.WaitGroup
	for id, seen := range waiting { // The queues call Note, so they are asked without the lock.
		asking.Go(func() {
			if nextHop, reason := p.c.Why(id); reason != "" {
				seen.NextHop, seen.Reason = nextHop, reason
			}
		})
	}
	asking.Wait()
	return resp
}

// Run sends the probes of the continuous test, and clears up after all probes, until ctx ends.
func (p *Prober) Run(ctx context.Context) {
	pace.Every(ctx, time.Second, func() {
		if left := p.forget(time.Now()); len(left) > 0 {
			p.c.Discard(ctx, left)
		}
		p.sendDue(time.Now())
	})
}

// forget drops the probes whose time is over, and returns those that are still queued. Mail that is
// frozen before routing does not expire, so these probes would pile up.
func (p *Prober) forget(now time.Time) (left []mail.ID) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for id, s := range p.stays {
		if now.Before(s.until) {
			continue
		}
		if s.state == probev1.State_STATE_WAITING {
			left = append(left, id)
		}
		delete(p.stays, id)
	}
	return left
}
