// Package sizes remembers the size limits that smart hosts announce, and the messages that they refuse for their size.
package sizes

import (
	"encoding/json"
	"maps"
	"strconv"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/postroad/postroad/internal/pace"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/codes"
	"github.com/postroad/postroad/store/counts"
)

const (
	// AskEvery is how often a silent smart host is asked for its size limit. Mail that is
	// refused opens no connection, so a raised limit would otherwise go unnoticed.
	AskEvery = time.Hour
	// RefusalLasts is how long doctor tells of a message that was refused for its size.
	RefusalLasts = 7 * 24 * time.Hour
)

// Refusal is a message that a smart host has refused for its size, although it announces more.
type Refusal struct {
	Size  int64
	Reply string
	At    time.Time
}

// Limits has the size limits that the smart hosts of this node announce in their EHLO replies.
// Link state carries them to the other nodes, so that each node can refuse a larger message.
type Limits struct {
	// Changed is woken when a limit changes.
	Changed chan struct{}
	path    string
	log     *zap.Logger

	mu      sync.Mutex
	limits  map[string]int64     // by hostKey; 0: the host has no limit
	asked   map[string]time.Time // by hostKey: when the host last answered or was asked
	refused map[mail.GUID]Refusal
	dirty   bool
}

func hostKey(host string, defaultPort int) string { return host + " " + strconv.Itoa(defaultPort) }

// Open restores the limits from the file at path.
func Open(path string, log *zap.Logger) *Limits {
	s := &Limits{Changed: make(chan struct{}, 1), path: path, log: log}
	s.limits = map[string]int64{}
	s.asked = map[string]time.Time{}
	s.refused = map[mail.GUID]Refusal{}
	_ = counts.Restore(s, path, time.Now()) // The next connection learns the limit again.
	return s
}

// Save writes the limits to disk if they have changed.
func (s *Limits) Save() {
	if err := counts.Save(s, s.path, time.Now()); err != nil {
		s.log.Warn("provider_usage_not_saved", zap.String("path", s.path), zap.Error(err))
	}
}

// Hear notes the limit that a host has announced.
func (s *Limits) Hear(host string, defaultPort int, limit int64) {
	key := hostKey(host, defaultPort)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.asked[key] = time.Now()
	if old, known := s.limits[key]; !known || old != limit {
		s.limits[key] = limit
		s.dirty = s.dirty || old != limit
		pace.Wake(s.Changed)
	}
}

// Of returns the largest limit of a hop's hosts, because any of them may get the message. It is 0
// if a host has no limit, or if no host has answered yet.
func (s *Limits) Of(h mail.Hop) (most int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, host := range h.Hosts {
		limit, known := s.limits[hostKey(host, h.Options.Port)]
		if known && limit == 0 {
			return 0
		}
		most = max(most, limit)
	}
	return most
}

// Due says whether a host of the hop is to be asked now, and notes that it is.
func (s *Limits) Due(h mail.Hop, now time.Time) (due bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, host := range h.Hosts {
		if key := hostKey(host, h.Options.Port); now.Sub(s.asked[key]) >= AskEvery {
			s.asked[key] = now
			due = true
		}
	}
	return due
}

// KeepOnly forgets the hosts that have left the configuration.
func (s *Limits) KeepOnly(hops []mail.Hop) {
	used := map[string]bool{}
	for _, h := range hops {
		for _, host := range h.Hosts {
			used[hostKey(host, h.Options.Port)] = true
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.limits, func(key string, _ int64) bool { return !used[key] })
	maps.DeleteFunc(s.asked, func(key string, _ time.Time) bool { return !used[key] })
}

// NoteRefusal keeps the smallest recent message that the smart host of a connector found too large.
func (s *Limits) NoteRefusal(h *mail.Hop, t *mail.Transaction, outcomes []mail.Outcome) {
	for _, o := range outcomes {
		if o.Result != mail.Failed || o.Reply == nil || h.Kind != mail.HopSmartHost {
			continue
		}
		if !codes.Read(*o.Reply, o.Command).Is(codes.TooLarge) {
			continue
		}
		s.mu.Lock()
		if old := s.refused[h.Connector]; t.Envelope.Size < old.Size || time.Since(old.At) >= RefusalLasts {
			s.refused[h.Connector] = Refusal{t.Envelope.Size, o.Text, time.Now()}
		}
		s.mu.Unlock()
	}
}

func (s *Limits) File(time.Time) ([]byte, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.dirty {
		return nil, nil
	}
	s.dirty = false
	return json.Marshal(s.limits)
}

func (s *Limits) Restore(file []byte, _ time.Time) error {
	var limits map[string]int64
	err := json.Unmarshal(file, &limits)
	maps.Copy(s.limits, limits)
	return err
}

func (s *Limits) Unsaved() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.dirty = true
}

// Refused returns the smallest message that the smart host of a connector has lately refused for its size.
func (s *Limits) Refused(connector mail.GUID) (Refusal, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	r := s.refused[connector]
	return r, time.Since(r.At) < RefusalLasts
}
