package queue

import (
	"cmp"
	"context"
	"errors"
	"math"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/rewrite"
	"github.com/postroad/postroad/node/queue/ondisk"
	"github.com/postroad/postroad/node/queue/schedule"
	"github.com/postroad/postroad/store/spool"
)

// A sample lets the review of a change tell what becomes of queued mail. One scan notes the ID and the size of each message,
// sample_strata.go chooses among them, and only the chosen messages are decoded.

const (
	// maxSample bounds the messages of a sample, and sampleBytes its estimated size, because a gRPC response holds at most 4 MiB.
	maxSample   = 12_000
	sampleBytes = 3 << 20
	// sampleRecipients is shared by the messages of a sample. Each entry keeps at least fewestRecipients.
	sampleRecipients = 20_000
	fewestRecipients = 3
	// sampleStepTime bounds the scan, and then the reading of the chosen messages.
	sampleStepTime = 400 * time.Millisecond
)

// Sample stands for all waiting mail.
type Sample struct {
	Messages []SampledMessage
	// Partial says that messages or recipients were left out.
	Partial bool
	// Gaps says that a queue, or its largest message, may be among them.
	Gaps bool
}

// SampledMessage is a message with all of its queues.
type SampledMessage struct {
	// Weight is the number of messages for which it stands.
	Weight   float64
	Envelope *mail.Envelope
	// Entries is empty for a message without a plan.
	Entries []SampledEntry
}

// SampledEntry is a message in one queue.
type SampledEntry struct {
	Queue     *SampledQueue
	Targets   []mail.Target
	Age       time.Duration
	Attempts  int
	LastError string
	State     string
	Exempt    bool // see [ondisk.Tag]
}

// SampledQueue is shared by the entries of one queue.
type SampledQueue struct {
	Key ondisk.Key
	// Extended is the lifetime of its mail while a provider refuses the account, and otherwise 0.
	Extended time.Duration
	place
}

// Sample returns at most limit messages, or maxSample if limit is 0. It leaves out quarantined messages.
func (rd *reader) Sample(ctx context.Context, limit int) (Sample, error) {
	if limit <= 0 || limit > maxSample {
		limit = maxSample
	}
	s := &sampler{reader: rd, ctx: ctx, strata: map[string]*stratum{}, queues: map[string]*SampledQueue{}}
	if err := s.scan(); err != nil {
		return Sample{}, err
	}
	picks, merged := pick(s.strata, limit)
	s.Gaps = s.Gaps || merged
	err := s.read(picks)
	s.Partial = s.Partial || s.Gaps || len(picks) < s.scanned
	return s.Sample, err
}

// sampler is the state of one call of [reader.Sample].
type sampler struct {
	Sample
	reader  *reader
	ctx     context.Context
	strata  map[string]*stratum // by queue name; "" has the messages without a plan
	queues  map[string]*SampledQueue
	scanned int
	bytes   int
}

// scan puts each message into the stratum of its shortest queue, which would otherwise be the likeliest to be left out.
func (s *sampler) scan() error {
	c := s.reader.c
	quarantined := map[spool.ID]bool{}
	for _, id := range c.Store.Aside() {
		quarantined[id] = true
	}
	end := c.Now().Add(sampleStepTime)
	err := c.Store.Walk(spool.ID{}, func(id spool.ID, st *spool.Stored) (bool, error) {
		if quarantined[id] {
			return true, nil
		}
		var shortest *stratum
		for _, e := range st.Entries {
			of := s.stratum(e.Queue)
			of.seen++
			if shortest == nil || of.seen < shortest.seen {
				shortest = of
			}
		}
		if shortest == nil {
			shortest = s.stratum("")
		}
		shortest.members = append(shortest.members, member{id: id, size: st.BodySize, weight: 1})
		s.scanned++
		if s.scanned%1024 != 0 {
			return true, nil
		}
		s.Gaps = c.Now().After(end)
		return !s.Gaps, s.ctx.Err()
	})
	if errors.Is(err, spool.ErrCorrupt) || err == nil && s.Gaps {
		s.Gaps = true
		return s.extrapolate()
	}
	return err
}

func (s *sampler) stratum(queue string) *stratum {
	if s.strata[queue] == nil {
		s.strata[queue] = &stratum{queue: queue}
	}
	return s.strata[queue]
}

// extrapolate makes a scan that ended early stand for all mail. A queue that it has not reached gets its first message.
func (s *sampler) extrapolate() error {
	store := s.reader.c.Store
	heads, err := store.Queues()
	if err != nil {
		return err
	}
	lookups := 0
	for _, h := range heads {
		of := s.stratum(h.Queue)
		if of.seen == 0 && lookups < maxSample {
			lookups++
			first, err := store.Entries(h.Queue, spool.Position{}, 1)
			if err = cmp.Or(err, s.ctx.Err()); err != nil {
				return err
			}
			for _, e := range first {
				of.members, of.seen = append(of.members, member{id: e.ID}), 1
			}
		}
		weight := max(float64(store.Weigh(h.Queue).Entries)/float64(max(of.seen, 1)), 1)
		for i := range of.members {
			of.members[i].weight = weight
		}
	}
	return nil
}

// read decodes the chosen messages. Their order is random, so that those which fit into the limits stand for the others.
func (s *sampler) read(picks []member) error {
	c := s.reader.c
	rand.Shuffle(len(picks), func(i, j int) { picks[i], picks[j] = picks[j], picks[i] })
	end := c.Now().Add(sampleStepTime)
	recipients := max(sampleRecipients/max(len(picks), 1), fewestRecipients)
	for n, p := range picks {
		if s.bytes > sampleBytes || n > 0 && c.Now().After(end) {
			s.Gaps = true
			factor := weightOf(picks) / weightOf(picks[:n])
			for i := range s.Messages {
				s.Messages[i].Weight *= factor
			}
			return nil
		}
		st, err := c.Store.Load(p.id)
		if errors.Is(err, spool.ErrClosed) || s.ctx.Err() != nil {
			return cmp.Or(s.ctx.Err(), err)
		}
		if err == nil { // Otherwise the message has left, or is quarantined in its turn.
			s.add(p, &st, recipients)
		}
	}
	return nil
}

// Estimates of the encoded size of each part of a sample, without its texts.
const sampledMessageBytes, sampledEntryBytes, sampledRecipientBytes = 100, 40, 50

// add keeps at most so many recipients of each entry.
func (s *sampler) add(p member, st *spool.Stored, recipients int) {
	r := &record{now: s.reader.c.Now(), id: mail.ID(p.id), st: st}
	r.decode()
	if r.err != nil {
		return
	}
	env := r.env
	m := SampledMessage{Weight: p.weight, Envelope: routingFacts(env)}
	if st.Plan == nil {
		m.Envelope.Recipients = spread(env.Recipients, recipients)
		s.Partial = s.Partial || len(env.Recipients) > recipients
	}
	for i := range st.Entries {
		e, ok := s.entry(r, &st.Entries[i])
		if !ok {
			continue
		}
		s.Partial = s.Partial || len(e.Targets) > recipients
		e.Targets = spread(e.Targets, recipients)
		for n, t := range e.Targets {
			e.Targets[n] = mail.Target{Address: t.Address, Foreign: t.Foreign, Destination: t.Destination, Recipient: len(m.Envelope.Recipients)}
			m.Envelope.Recipients = append(m.Envelope.Recipients, env.Recipients[t.Recipient])
			s.bytes += len(addressOf(t)) + len(t.Destination.Domain)
		}
		s.bytes += sampledEntryBytes + len(e.LastError)
		m.Entries = append(m.Entries, e)
	}
	for i, to := range m.Envelope.Recipients {
		m.Envelope.Recipients[i] = mail.Recipient{Address: to.Address, OriginalTo: to.OriginalTo}
		s.bytes += sampledRecipientBytes + len(to.Address.Local) + len(to.Address.Domain) + len(to.OriginalTo.Local) + len(to.OriginalTo.Domain)
	}
	s.bytes += sampledMessageBytes + len(env.From.String()) + len(env.Author.String()) + len(env.MessageID) + len(env.Account) + len(env.Authentication)
	if len(m.Envelope.Recipients) > 0 {
		s.Messages = append(s.Messages, m)
	}
}

// entry returns false for an entry that cannot be read, or whose queue has just run empty.
func (s *sampler) entry(r *record, stored *spool.Entry) (e SampledEntry, ok bool) {
	tag, err := ondisk.DecodeTag(stored.Tag, true)
	e.Queue = s.queue(stored.Queue)
	if err != nil || e.Queue == nil {
		return e, false
	}
	r.at, r.entry, r.tag = &e.Queue.place, stored, tag
	mine, _ := targetsOf(schedule.Ref{Tag: stored.Tag}, len(r.targets)) // a tag that does not fit the plan has none
	for _, i := range mine {
		if t := r.targets[i]; t.Recipient < len(r.env.Recipients) {
			e.Targets = append(e.Targets, t)
		}
	}
	aged := r.now
	if tag.Note != nil && e.Queue.Key.Hold != "" {
		aged = time.UnixMilli(tag.Note.At)
	}
	e.Age, e.State, e.Exempt = aged.Sub(r.created()), r.state(), tag.Exempt
	e.Attempts, e.LastError = r.attempts()
	return e, len(e.Targets) > 0
}

// queue takes the dispatcher's lock once for each queue, so that deliveries go on in between.
func (s *sampler) queue(name string) *SampledQueue {
	if q, known := s.queues[name]; known {
		return q
	}
	s.queues[name] = nil
	key, err := ondisk.ParseName(name)
	if err != nil {
		return nil
	}
	d := s.reader.dispatcher
	d.mu.Lock()
	defer d.mu.Unlock()
	now := d.c.now()
	info, exists := d.sched.Info(name, now)
	if !exists {
		return nil
	}
	q := &SampledQueue{Key: key, place: place{Info: info}}
	hop, _ := d.sched.Hop(name, now)
	if lifetime := d.sched.RetryPolicy(hop).Expiration; lifetime > d.sched.RetryPolicy(mail.Hop{VirtualServer: hop.VirtualServer}).Expiration {
		q.Extended = lifetime
	}
	s.bytes += sampledEntryBytes + len(name) + len(info.Kind)
	s.queues[name] = q
	return q
}

// Paused reports whether the queue sends nothing now, whatever its route.
func (q *SampledQueue) Paused() bool {
	return q.Whole || q.Kind == schedule.KindDeferred || q.Key.Blocked()
}

// routingFacts copies the fields that routing and rules read. It names them, so that a new field of the envelope stays on this node.
func routingFacts(e *mail.Envelope) *mail.Envelope {
	facts := &mail.Envelope{
		Origin: e.Origin, MessageID: e.MessageID, Created: e.Created, Size: e.JudgedSize(), SentSize: e.SentSize, Priority: e.Priority,
		From: e.From, Author: e.Author, System: e.System, Account: e.Account, Local: e.Local, Trusted: e.Trusted, Authentication: e.Authentication,
		ClientHost: e.ClientHost, VirtualServer: e.VirtualServer, FromNode: e.FromNode, Entry: e.Entry, Visited: e.Visited, Connector: e.Connector,
		Resolved: e.Resolved, Scanned: e.Scanned, Filtered: e.Filtered, Redirected: e.Redirected, TakenOver: e.TakenOver,
		Screened: e.Screened, ThawedOn: e.ThawedOn, Required: e.Required,
	}
	if e.RewriteTrail != "" { // Require rules also match the sender that the client gave.
		facts.RewriteTrail = rewrite.Shortened(e.RewriteTrail)
	}
	if e.TakenOver && e.Inherited.HasPlan() { // No refuse rule judges it again, and the inherited plan can be large.
		facts.Screened = math.MaxInt64
	}
	return facts
}

// spread returns a copy of at most n elements, from all parts of the list.
func spread[T any](list []T, n int) []T {
	if len(list) <= n {
		return slices.Clone(list)
	}
	chosen := make([]T, n)
	for i := range chosen {
		chosen[i] = list[i*len(list)/n]
	}
	return chosen
}
