package devices

import (
	"maps"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/postroad/postroad/internal/pace"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
	"github.com/postroad/postroad/store/directory"
)

// Periods, in seconds.
const (
	hour        = 60 * 60
	day         = 24 * hour
	countedDays = 30
	silentAfter = 90 * day
	refusalLife = 7 * day
	senderLife  = 400 * day // a yearly report is still known when it comes again
)

// Bounds of the records of one node.
const (
	maxSenders = 20_000
	maxRefused = 2_000
	maxName    = 100 // bytes of a host name or a sender
	maxReply   = 400
)

// Recorder has the records of one node. It is safe for many goroutines.
type Recorder struct {
	path string
	log  *zap.Logger
	wake chan struct{} // asks for an early save

	mu          sync.Mutex
	senders     map[netip.Addr]*trackingv1.SenderRecord
	refused     map[netip.Addr]*trackingv1.RefusedClient // an entry is replaced, and never changed
	distrusting map[attempt]*trackingv1.RefusedClient    // an entry is replaced, and never changed
	turnedAway  map[netip.Addr]*trackingv1.RefusedClient // an entry is replaced, and never changed
	newcomers   map[netip.Addr]*trackingv1.RefusedClient // like turnedAway, for the clients without a session here
	apiKeys     map[string]*trackingv1.APIKeyUse         // by [directory.APIKey.ID]; an entry is replaced, and never changed
	sessions    sessionTables
	since       map[string]int64         // by [rangeKey]; replaced as a whole
	conf        *directory.Configuration // nil before [Recorder.Follow]
	self        string                   // the name of this node's server
	relaying    []directory.ClientRange  // the addresses that may relay at this node
	servers     []string
	forgotten   int64
	saved       int64
	changed     bool
}

// Accepted counts a message of a client that may relay by its address, and does no I/O. The
// recorder keeps m, which has the time, the size and the names of that one message.
func (r *Recorder) Accepted(ip netip.Addr, m *trackingv1.Sent) {
	m.Hello, m.Sender = clipped(m.Hello, maxName), clipped(m.Sender, maxName)
	r.mu.Lock()
	defer r.mu.Unlock()
	s := r.senders[ip]
	if s == nil {
		lost := makeRoom(r.senders, maxSenders, func(s *trackingv1.SenderRecord) int64 { return s.GetSent().GetLastUnix() })
		s = &trackingv1.SenderRecord{Address: ip.String()}
		r.forgotten = max(r.forgotten, lost)
		r.senders[ip] = s
	}
	last := s.GetSent().GetLastUnix()
	if m.LastUnix-last > day { // after a crash, the file must not make the sender seem silent
		pace.Wake(r.wake)
	}
	m.LastUnix = max(m.LastUnix, last) // the clock may have been set back
	days := m.LastUnix/day - last/day
	s.Sent = m
	s.DailyMessages = shifted(s.DailyMessages, days)
	s.DailyBytes = shifted(s.DailyBytes, days)
	s.DailyMessages[0]++
	s.DailyBytes[0] += m.Bytes
	delete(r.refused, ip)
	r.changed = true
}

// LastSent returns the last message that was relayed for an address, or nil. The caller must not change it.
func (r *Recorder) LastSent(ip netip.Addr) *trackingv1.Sent {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.senders[ip].GetSent()
}

// shifted moves daily counts back by some days, so that the first element is that of today.
func shifted(counts []int64, days int64) []int64 {
	if days < 0 || days >= countedDays || len(counts) == 0 {
		return []int64{0}
	}
	if days == 0 {
		return counts
	}
	return append(make([]int64, days), counts[:min(int64(len(counts)), countedDays-days)]...)
}

// Refused notes a refusal, and does no I/O. The recorder keeps c, and fills in its address and count.
func (r *Recorder) Refused(ip netip.Addr, c *trackingv1.RefusedClient) {
	c.Address = ip.String()
	c.Count = 1
	c.Hello = clipped(c.Hello, maxName)
	c.Sender = clipped(c.Sender, maxName)
	c.Reply = clipped(c.Reply, maxReply)
	r.mu.Lock()
	defer r.mu.Unlock()
	if before := r.refused[ip]; before == nil {
		makeRoom(r.refused, maxRefused, (*trackingv1.RefusedClient).GetLastUnix)
	} else if c.LastUnix-before.LastUnix < refusalLife {
		c.Count += before.Count
	}
	r.refused[ip] = c
	r.changed = true
}

// makeRoom drops the oldest tenth of a full table, and returns the latest time among the dropped.
func makeRoom[K comparable, T any](table map[K]T, most int, last func(T) int64) (lost int64) {
	if len(table) < most {
		return 0
	}
	times := make([]int64, 0, len(table))
	for _, v := range table {
		times = append(times, last(v))
	}
	slices.Sort(times)
	lost = times[len(times)/10]
	maps.DeleteFunc(table, func(_ K, v T) bool { return last(v) <= lost && len(table) > most-most/10 })
	return lost
}

// clipped bounds a client's text, and makes it valid UTF-8, which the file and the API need.
func clipped(s string, most int) string {
	if len(s) > most {
		s = s[:most] + "..."
	}
	return strings.ToValidUTF8(s, "?")
}

func rangeKey(r directory.ClientRange) string { return r.First.String() + "-" + r.Last.String() }

// Follow notes which addresses may relay at this node from now on. A new entry inside an older one
// takes over its time, because the node has recorded those addresses already.
func (r *Recorder) Follow(conf *directory.Configuration, self string, now time.Time) {
	if !conf.HasOrganization() {
		return
	}
	r.forgetWithdrawnKeys(conf, now)
	r.mu.Lock()
	before := r.since
	r.mu.Unlock()
	relaying := relayRanges(conf, self)
	since := inherited(before, relaying, now.Unix())
	var servers []string
	for _, s := range conf.Servers() {
		if len(relayRanges(conf, s.Name)) > 0 {
			servers = append(servers, s.GUID.String())
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.conf = conf
	r.self = self
	r.relaying = relaying
	// A server that is removed takes its records along.
	if slices.ContainsFunc(r.servers, func(guid string) bool {
		return !slices.ContainsFunc(conf.Servers(), func(s directory.Server) bool { return s.GUID.String() == guid })
	}) {
		r.forgotten = now.Unix()
	}
	if !maps.Equal(since, before) || !slices.Equal(servers, r.servers) {
		r.since = since
		r.servers = servers
		r.changed = true
		pace.Wake(r.wake)
	}
}

// inherited gives each range the earliest time of the earlier ranges that cover it, or else now.
func inherited(before map[string]int64, ranges []directory.ClientRange, now int64) map[string]int64 {
	wide := map[directory.ClientRange]int64{}
	for key, at := range before {
		if first, last, _ := strings.Cut(key, "-"); first != last {
			if r, err := directory.ParseClientRange(key); err == nil {
				wide[r] = at
			}
		}
	}
	since := make(map[string]int64, len(ranges))
	for _, r := range ranges {
		key := rangeKey(r)
		at, known := before[key]
		if !known {
			at = now
			for w, began := range wide {
				if w.Contains(r.First) && w.Contains(r.Last) {
					at = min(at, began)
				}
			}
		}
		since[key] = at
	}
	return since
}

// relayRanges lists the addresses that may relay at a server. An entry can occur twice.
func relayRanges(conf *directory.Configuration, server string) (list []directory.ClientRange) {
	for _, v := range conf.VirtualServersOf(server) {
		list = append(list, v.Devices.Ranges()...)
		for _, p := range relayNetworks(v) {
			list = append(list, rangeOf(p))
		}
	}
	return list
}

// Records returns the records with the sums of the last 30 days. The caller may change only those in Distrusting.
func (r *Recorder) Records(now time.Time) *trackingv1.GetDeviceRecordsResponse {
	r.mu.Lock()
	defer r.mu.Unlock()
	all := r.records(func(s *trackingv1.SenderRecord) *trackingv1.SenderRecord {
		m := s.GetSent()
		sum := &trackingv1.Sent{LastUnix: m.GetLastUnix(), Needs: m.GetNeeds(), Hello: m.GetHello(), Sender: m.GetSender(), VirtualServer: m.GetVirtualServer(),
			OwnAddress: m.GetOwnAddress()}
		days := countedDays - (now.Unix()/day - m.GetLastUnix()/day)
		sum.Messages = total(s.DailyMessages, days)
		sum.Bytes = total(s.DailyBytes, days)
		return &trackingv1.SenderRecord{Address: s.Address, Sent: sum}
	})
	all.Distrusting = r.stillDistrusting(now.Unix())
	return all
}

func total(counts []int64, days int64) (sum int64) {
	for _, n := range counts[:min(max(days, 0), int64(len(counts)))] {
		sum += n
	}
	return sum
}

// records needs the lock. export copies a sender, whose record changes with its next message.
func (r *Recorder) records(export func(*trackingv1.SenderRecord) *trackingv1.SenderRecord) *trackingv1.GetDeviceRecordsResponse {
	all := &trackingv1.GetDeviceRecordsResponse{
		Refused: slices.Collect(maps.Values(r.refused)), RecordedSinceUnix: r.since, ForgottenUntilUnix: r.forgotten,
		ApiKeys: maps.Clone(r.apiKeys),
	}
	for _, s := range r.senders {
		all.Senders = append(all.Senders, export(s))
	}
	return all
}
